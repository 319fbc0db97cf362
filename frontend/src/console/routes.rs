//! The console's HTTP routes.
//!
//! ```text
//!   GET    /, /console/NAME                      the page and its files
//!   POST   /console/api/login                    {"role", "password"}; sets the cookie
//!   GET    /console/api/login                    who is logged in, on which node;  DELETE logs out
//!   POST   /console/api/sessions                 {"database"}; opens a SQL session
//!   POST   /console/api/sessions/ID/query        {"sql"}; answers when it has run
//!   POST   /console/api/sessions/ID/cancel       DELETE /console/api/sessions/ID closes it
//!   GET    /console/api/cluster                  nodes, shards, replicas and moves
//!   GET    /console/api/latencies                the node's histograms of durations, in Prometheus's format
//! ```

use std::net::SocketAddr;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use axum::extract::rejection::JsonRejection;
use axum::extract::{ConnectInfo, DefaultBodyLimit, FromRequestParts, Path, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::IntoResponse;
use axum::routing::{delete, get, post};
use axum::{Json, Router, middleware};
use parking_lot::Mutex;
use planner::catalog::Role;
use planner::{SqlError, SqlState};
use serde::Deserialize;
use serde_json::{Value, json};
use txn::cluster::Overview;

use super::answer::Answer;
use super::logins::{Login, Logins, Token};
use super::refusal::Refusal;
use super::session::{Session, SessionId};
use super::{assets, origin};
use crate::server::http::Pages;
use crate::server::{Server, credentials};

/// Largest body of a request.
pub(super) const BODY_BYTES_MAX: usize = 1 << 20;
const SWEEP_INTERVAL: Duration = Duration::from_secs(5);

type Body<T> = Result<Json<T>, JsonRejection>;

/// What the routes share.
struct Console {
    pages: Pages,
    logins: Mutex<Logins>,
}

/// The routes. Starts a task that ends expired logins for as long as the router lives.
pub fn router(pages: &Pages) -> Router<Pages> {
    let console = Arc::new(Console {
        pages: pages.clone(),
        logins: Mutex::default(),
    });
    tokio::spawn(sweep(Arc::downgrade(&console)));
    Router::new()
        .route("/console/api/login", get(identity).post(log_in).delete(log_out))
        .route("/console/api/sessions", post(open_session))
        .route("/console/api/sessions/{id}", delete(close_session))
        .route("/console/api/sessions/{id}/query", post(query))
        .route("/console/api/sessions/{id}/cancel", post(cancel))
        .route("/console/api/cluster", get(cluster))
        .route("/console/api/latencies", get(latencies))
        .route_layer(middleware::from_fn(origin::require_same_origin))
        .route_layer(DefaultBodyLimit::max(BODY_BYTES_MAX))
        .route("/", get(assets::index))
        .route("/console/{name}", get(assets::file))
        .route_layer(middleware::map_response(origin::protect))
        .with_state(console)
}

async fn sweep(console: Weak<Console>) {
    loop {
        tokio::time::sleep(SWEEP_INTERVAL).await;
        let Some(console) = console.upgrade() else { return };
        if console.logins.lock().is_empty() {
            continue;
        }
        if let Ok(server) = console.server()
            && let Ok(catalog) = server.services.planner.catalog().await
        {
            console.logins.lock().sweep(&catalog, Instant::now());
        }
    }
}

impl Console {
    fn server(&self) -> Result<Arc<Server>, SqlError> {
        let starting = || SqlError::new(SqlState::CANNOT_CONNECT_NOW, "the node is starting or stopping");
        self.pages.server().ok_or_else(starting)
    }
}

/// The sender of a request, whose login is valid (B1, B2).
struct Caller {
    console: Arc<Console>,
    server: Arc<Server>,
    token: Token,
    role: Role,
}

impl FromRequestParts<Arc<Console>> for Caller {
    type Rejection = Refusal;

    async fn from_request_parts(parts: &mut Parts, console: &Arc<Console>) -> Result<Caller, Refusal> {
        let token = token(&parts.headers).ok_or_else(Refusal::not_logged_in)?;
        let server = console.server()?;
        let catalog = server.services.planner.catalog().await?;
        let mut logins = console.logins.lock();
        let Some(role) = logins.get(token, Instant::now()).and_then(|login| login.role(&catalog)) else {
            logins.remove(token);
            return Err(Refusal::not_logged_in());
        };
        Ok(Caller {
            console: console.clone(),
            server,
            token,
            role: role.clone(),
        })
    }
}

impl Caller {
    fn with_login<T>(&self, action: impl FnOnce(&mut Login) -> T) -> Result<T, Refusal> {
        let mut logins = self.console.logins.lock();
        let login = logins.get(self.token, Instant::now());
        login.map(action).ok_or_else(Refusal::not_logged_in)
    }

    fn session(&self, id: SessionId) -> Result<Arc<Session>, Refusal> {
        self.with_login(|login| login.session(id))?
            .ok_or_else(Refusal::session_ended)
    }
}

fn token(headers: &HeaderMap) -> Option<Token> {
    Token::parse(origin::cookie(headers)?)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct LoginRequest {
    role: String,
    password: String,
}

async fn log_in(
    State(console): State<Arc<Console>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    headers: HeaderMap,
    body: Body<LoginRequest>,
) -> Result<impl IntoResponse, Refusal> {
    let Json(request) = body?;
    let server = console.server()?;
    let role = authenticate(&server, peer, &headers, &request).await?;
    let mut logins = console.logins.lock();
    if let Some(previous) = token(&headers) {
        logins.remove(previous);
    }
    let token = logins.add(role.id, role.password.clone(), Instant::now());
    let cookie = origin::set_cookie(&headers, Some(&token.encode()));
    Ok(([(header::SET_COOKIE, cookie)], describe(&server, &role)))
}

/// The role that a request proves to be, with the verifier that it was checked against.
async fn authenticate(
    server: &Server,
    peer: SocketAddr,
    headers: &HeaderMap,
    request: &LoginRequest,
) -> Result<Role, SqlError> {
    let before = server.services.planner.catalog().await?;
    let checked = credentials::check(server, peer, headers, &request.role, &request.password).await?;
    let after = server.services.planner.catalog().await?;
    // A password that was changed during the check must not yield a login under the new one.
    let is_unchanged = |role: &Role| {
        before
            .roles
            .get(&role.id)
            .is_none_or(|old| old.password == role.password)
    };
    match after.roles.get(&checked.role) {
        Some(role) if is_unchanged(role) && (role.password.is_some() || origin::is_local_host(headers)) => {
            Ok(role.clone())
        }
        _ => Err(credentials::wrong_password(&request.role)),
    }
}

async fn identity(caller: Caller) -> Json<Value> {
    describe(&caller.server, &caller.role)
}

fn describe(server: &Server, role: &Role) -> Json<Value> {
    Json(json!({
        "role": role.name,
        "node": server.services.planner.node.id(),
        "version": env!("CARGO_PKG_VERSION"),
    }))
}

async fn log_out(State(console): State<Arc<Console>>, headers: HeaderMap) -> impl IntoResponse {
    if let Some(token) = token(&headers) {
        console.logins.lock().remove(token);
    }
    let cookie = origin::set_cookie(&headers, None);
    (StatusCode::NO_CONTENT, [(header::SET_COOKIE, cookie)])
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SessionRequest {
    database: String,
}

async fn open_session(
    caller: Caller,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    body: Body<SessionRequest>,
) -> Result<Json<Value>, Refusal> {
    let Json(request) = body?;
    let session = Session::open(caller.server.clone(), &caller.role, &request.database, peer).await?;
    let id = session.id();
    caller.with_login(|login| login.add_session(session, Instant::now()))??;
    Ok(Json(json!({ "id": id })))
}

async fn close_session(caller: Caller, Path(id): Path<SessionId>) -> Result<StatusCode, Refusal> {
    caller.with_login(|login| login.close_session(id))?;
    Ok(StatusCode::NO_CONTENT)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct QueryRequest {
    sql: String,
}

async fn query(caller: Caller, Path(id): Path<SessionId>, body: Body<QueryRequest>) -> Result<Json<Answer>, Refusal> {
    let Json(request) = body?;
    let session = caller.session(id)?;
    session.query(&request.sql).await.map(Json)
}

async fn cancel(caller: Caller, Path(id): Path<SessionId>) -> Result<StatusCode, Refusal> {
    let session = caller.session(id)?;
    session.cancel(&caller.server).await;
    Ok(StatusCode::NO_CONTENT)
}

/// What every role can read in the `cambium` views. Those need a quorum, as all queries do, and this does not.
async fn cluster(caller: Caller) -> Result<Json<Overview>, Refusal> {
    let overview = caller.server.services.planner.node.cluster_overview().await;
    Ok(Json(overview.map_err(SqlError::from)?))
}

/// Like `pg_stat_database`, these are totals that tell nothing of any role's data, so every login may read them.
async fn latencies(caller: Caller) -> String {
    let page = caller.console.pages.metrics.render();
    let buckets = page.split_inclusive('\n');
    buckets.filter(|line| line.contains("_seconds_bucket{")).collect()
}
