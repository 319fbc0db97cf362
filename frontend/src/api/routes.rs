//! The API's HTTP routes.
//!
//! ```text
//!   GET                      /v1/openapi.json
//!   POST                     /v1/{database}                               a batch
//!   GET                      /v1/{database}/{table}                       a list
//!   GET, PUT, PATCH, DELETE  /v1/{database}/{table}/{key}[/json/pointer]
//! ```

use std::net::SocketAddr;
use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::{ConnectInfo, Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderName, HeaderValue, Method, StatusCode, header};
use axum::middleware::map_response;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use planner::{SqlError, SqlState};
use storage::Jsonb;

use super::address::{Address, decode};
use super::caller::Caller;
use super::operation::{Action, Operation, Reply};
use super::problem::{Outcome, Problem};
use super::session::{Pool, Session};
use super::{batch, list};
use crate::server::http::Pages;

/// Most bytes of a request's body, and of the values that a batch reads. A page of a list ends once it has as many.
pub(super) const BODY_BYTES_MAX: usize = 16 << 20;
/// How often a transaction is run that conflicts with others.
const ATTEMPT_COUNT_MAX: usize = 4;

const JSON: &str = "application/json";
const MERGE_PATCH: &str = "application/merge-patch+json";
const JSON_PATCH: &str = "application/json-patch+json";

#[derive(Clone)]
struct Api {
    pages: Pages,
    pool: Arc<Pool>,
}

/// The routes.
pub fn router(pages: &Pages) -> Router<Pages> {
    let document = || get(document).put(document).patch(document).delete(document);
    Router::new()
        .route("/v1/openapi.json", get(async || json(include_str!("openapi.json"))))
        .route("/v1/{database}", post(run_batch))
        .route("/v1/{database}/{table}", get(list))
        .route("/v1/{database}/{table}/{*address}", document())
        .route_layer(map_response(protect))
        .with_state(Api {
            pages: pages.clone(),
            pool: Pool::start(),
        })
}

/// Keeps a browser from showing a document as anything but JSON, and a shared cache from keeping it.
async fn protect(mut response: Response) -> Response {
    let headers = response.headers_mut();
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("private, no-cache"));
    response
}

fn json(text: impl IntoResponse) -> Response {
    ([(header::CONTENT_TYPE, JSON)], text).into_response()
}

/// The query parameters of a request.
pub(super) struct Query(Vec<(String, String)>);

impl Query {
    fn parse(parts: &Parts, known: &[&str]) -> Outcome<Query> {
        let mut query = Query(Vec::new());
        for pair in parts.uri.query().unwrap_or_default().split_terminator('&') {
            let pair = pair.replace('+', " ");
            let (name, value) = pair.split_once('=').unwrap_or((&pair, ""));
            let name = decode(name)?;
            if !known.contains(&name.as_str()) || query.get(&name).is_some() {
                return Err(Problem::invalid(format!(
                    "query parameter \"{name}\" is unknown or repeated"
                )));
            }
            query.0.push((name, decode(value)?));
        }
        Ok(query)
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        let (_, value) = self.0.iter().find(|(known, _)| known == name)?;
        Some(value)
    }
}

/// The database of a URL, and the rest of its path, still encoded.
fn split_path(parts: &Parts) -> Outcome<(String, &str)> {
    let path = parts.uri.path().strip_prefix("/v1/").unwrap_or_default();
    let (database, rest) = path.split_at(path.find('/').unwrap_or(path.len()));
    Ok((decode(database)?, rest))
}

/// All lines of a header, joined. What is not ASCII matches nothing.
fn header_text(parts: &Parts, name: HeaderName) -> Option<String> {
    let lines = parts.headers.get_all(name).into_iter();
    let lines: Vec<&str> = lines.map(|line| line.to_str().unwrap_or_default()).collect();
    (!lines.is_empty()).then(|| lines.join(","))
}

/// Reads a body of one of some media types, and tells which it has.
async fn read_body(parts: &Parts, body: Body, types: &[&'static str]) -> Outcome<(&'static str, Jsonb)> {
    let given = header_text(parts, header::CONTENT_TYPE).unwrap_or_default();
    let given = given.split(';').next().unwrap_or_default().trim();
    let Some(media_type) = types.iter().find(|known| known.eq_ignore_ascii_case(given)) else {
        let message = format!("Content-Type must be {}", types.join(" or "));
        return Err(Problem::invalid(message).with(StatusCode::UNSUPPORTED_MEDIA_TYPE));
    };
    let too_large = || {
        let message = format!("a body may have at most {BODY_BYTES_MAX} bytes");
        Problem::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message).with(StatusCode::PAYLOAD_TOO_LARGE)
    };
    let length = header_text(parts, header::CONTENT_LENGTH).and_then(|text| text.parse::<u64>().ok());
    if length.is_some_and(|length| length > BODY_BYTES_MAX as u64) {
        return Err(too_large());
    }
    let bytes = axum::body::to_bytes(body, BODY_BYTES_MAX)
        .await
        .map_err(|_| too_large())?;
    let not_text = |_| Problem::new(SqlState::CHARACTER_NOT_IN_REPERTOIRE, "a body must be UTF-8");
    let text = str::from_utf8(&bytes).map_err(not_text)?;
    let value = Jsonb::parse(text.strip_prefix('\u{feff}').unwrap_or(text)).map_err(SqlError::from)?;
    // A number such as 1e100000 is stored in a few bytes, and printed in many.
    match std::fmt::write(&mut Room(4 * BODY_BYTES_MAX), format_args!("{value}")) {
        Ok(()) => Ok((media_type, value)),
        Err(_) => Err(too_large()),
    }
}

/// Counts down the bytes that are written to it, and fails beyond them.
struct Room(usize);

impl std::fmt::Write for Room {
    fn write_str(&mut self, text: &str) -> std::fmt::Result {
        self.0 = self.0.checked_sub(text.len()).ok_or(std::fmt::Error)?;
        Ok(())
    }
}

async fn document(
    State(api): State<Api>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    request: Request,
) -> Outcome<Response> {
    let (parts, body) = request.into_parts();
    let caller = Caller::of(&api.pages, peer, &parts.headers).await?;
    let (database, path) = split_path(&parts)?;
    let operation = Operation {
        address: Address::parse(path)?,
        column: Query::parse(&parts, &["column"])?.get("column").map(str::to_owned),
        if_match: header_text(&parts, header::IF_MATCH),
        if_none_match: header_text(&parts, header::IF_NONE_MATCH),
        action: match parts.method {
            Method::PUT => Action::Put(read_body(&parts, body, &[JSON]).await?.1),
            Method::PATCH => match read_body(&parts, body, &[MERGE_PATCH, JSON_PATCH]).await? {
                (MERGE_PATCH, patch) => Action::MergePatch(patch),
                (_, patch) => Action::Patch(patch),
            },
            Method::DELETE => Action::Delete,
            _ => Action::Get,
        },
    };
    let session = api.pool.take(&caller, &database).await?;
    let reply = match operation.is_write() {
        true => transact(&session, &[operation])
            .await
            .map(|mut replies| replies.remove(0)),
        false => operation.run(&session).await.map_err(|problem| (None, problem)),
    };
    api.pool.give_back(session);
    let Reply { status, etag, body } = reply.map_err(|(_, problem)| problem)?;
    let etag = etag.map(|etag| [(header::ETAG, etag)]);
    Ok((status, etag, body.map_or_else(|| ().into_response(), json)).into_response())
}

async fn run_batch(
    State(api): State<Api>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    request: Request,
) -> Outcome<Response> {
    let (parts, body) = request.into_parts();
    let caller = Caller::of(&api.pages, peer, &parts.headers).await?;
    Query::parse(&parts, &[])?;
    let operations = batch::parse(&read_body(&parts, body, &[JSON]).await?.1)?;
    let session = api.pool.take(&caller, &split_path(&parts)?.0).await?;
    let replies = transact(&session, &operations).await;
    api.pool.give_back(session);
    match replies {
        Ok(replies) => Ok(json(batch::print(&replies))),
        Err((Some(index), problem)) => Err(problem.in_operation(index)),
        Err((None, problem)) => Err(problem),
    }
}

async fn list(State(api): State<Api>, ConnectInfo(peer): ConnectInfo<SocketAddr>, parts: Parts) -> Outcome<Response> {
    let caller = Caller::of(&api.pages, peer, &parts.headers).await?;
    let (query, (database, path)) = (Query::parse(&parts, &list::PARAMETERS)?, split_path(&parts)?);
    let session = api.pool.take(&caller, &database).await?;
    let page = list::page(&session, &decode(&path[1..])?, &query).await?;
    // Otherwise the server may still be sending rows.
    if page.len() < BODY_BYTES_MAX {
        api.pool.give_back(session);
    }
    Ok(json(page))
}

/// What failed, with the index of its operation unless it was the commit.
type Failure = (Option<usize>, Problem);

/// Runs operations in one transaction (A2), and again if that conflicts with another.
async fn transact(session: &Session, operations: &[Operation]) -> Result<Vec<Reply>, Failure> {
    // Several reads see one state of the database.
    let begin = match operations.iter().any(Operation::is_write) {
        true => "BEGIN",
        false => "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY",
    };
    let mut attempt_count = 1;
    loop {
        let failure = match attempt(session, begin, operations).await {
            Ok(replies) => return Ok(replies),
            Err(failure) => failure,
        };
        let is_rolled_back = failure.0.is_none() || session.control("ROLLBACK").await.is_ok();
        if !is_rolled_back || !failure.1.is_retryable() || attempt_count == ATTEMPT_COUNT_MAX {
            return Err(failure);
        }
        attempt_count += 1;
    }
}

async fn attempt(session: &Session, begin: &'static str, operations: &[Operation]) -> Result<Vec<Reply>, Failure> {
    session.control(begin).await.map_err(|problem| (None, problem))?;
    let (mut replies, mut bytes) = (Vec::with_capacity(operations.len()), 0);
    for (index, operation) in operations.iter().enumerate() {
        let reply = operation.run(session).await.map_err(|problem| (Some(index), problem))?;
        bytes += reply.body.as_ref().map_or(0, String::len);
        if bytes > BODY_BYTES_MAX {
            let message = format!("a batch may read at most {BODY_BYTES_MAX} bytes");
            return Err((Some(index), Problem::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message)));
        }
        replies.push(reply);
    }
    session
        .control("COMMIT")
        .await
        .map_err(|problem| match problem.has_code(SqlState::CONNECTION_FAILURE.0) {
            true => (
                None,
                Problem::new(SqlState("40003"), "the session ended during the commit"),
            ),
            false => (None, problem),
        })?;
    Ok(replies)
}
