//! Authorize: who may use the admin routes and the metrics.
//!
//! Where the node demands passwords, a request names a database role by HTTP Basic authentication. Any role that may log in
//! may look; changes and digests need a superuser. Elsewhere anybody may look, and the rest is for programs on this machine.
//!
//! A browser adds a password that it remembers to the requests of any page, so web pages never make changes.

use std::net::SocketAddr;

use axum::extract::{ConnectInfo, Request, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use planner::SqlState;

use super::Authentication;
use super::admin::{DIGESTS, Refusal};
use super::credentials::{self, Login, PROXY_HEADERS};
use super::http::Pages;

/// What browsers add to the requests of web pages. Where a page only looks, it has no origin.
pub(crate) const BROWSER_HEADERS: [&str; 2] = ["origin", "sec-fetch-site"];
pub(crate) const CHALLENGE: HeaderValue = HeaderValue::from_static("Basic realm=\"Cambium\", charset=\"UTF-8\"");

/// Middleware that lets a request pass or answers it with 401, 403 or 503.
pub(super) async fn authorize(
    State(pages): State<Pages>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    request: Request,
    next: Next,
) -> Response {
    // Digests read all the data there is.
    let is_privileged = !request.method().is_safe() || request.uri().path() == DIGESTS;
    let headers = request.headers().clone();
    let checked = match pages.authentication {
        Authentication::Trust if is_privileged && !is_local_program(peer, &headers) => Err(forbidden(
            "changes and digests are for programs on the node's own machine, not for web pages or proxies; \
             elsewhere use SQL: SELECT cambium.drain_node(1)",
        )),
        Authentication::Trust => Ok(()),
        Authentication::Scram => check_role(&pages, peer, &headers, is_privileged).await,
    };
    let Err(refusal) = checked else {
        return next.run(request).await;
    };
    let mut response = refusal.into_response();
    if response.status() == StatusCode::UNAUTHORIZED {
        response.headers_mut().insert(header::WWW_AUTHENTICATE, CHALLENGE);
    }
    response
}

async fn check_role(pages: &Pages, peer: SocketAddr, headers: &HeaderMap, is_privileged: bool) -> Result<(), Refusal> {
    if is_privileged && has_any(headers, BROWSER_HEADERS) {
        return Err(forbidden("changes and digests are not for web pages"));
    }
    let login = log_in(pages, peer, headers).await?;
    if is_privileged && !login.is_superuser {
        let text = format!("role \"{}\" must be superuser for changes and digests", login.name);
        credentials::log_failure(peer, &text);
        return Err(forbidden(&text));
    }
    Ok(())
}

async fn log_in(pages: &Pages, peer: SocketAddr, headers: &HeaderMap) -> Result<Login, Refusal> {
    let Some((user, password)) = headers.get(header::AUTHORIZATION).and_then(basic_credentials) else {
        credentials::log_failure(peer, "no role and password");
        let text = "this node demands the name and password of a role (HTTP Basic authentication)";
        return Err(Refusal(StatusCode::UNAUTHORIZED, text.into()));
    };
    let starting = || {
        Refusal(
            StatusCode::SERVICE_UNAVAILABLE,
            "the node is starting or stopping".into(),
        )
    };
    let server = pages.server().ok_or_else(starting)?;
    let checked = credentials::check(&server, peer, headers, &user, &password).await;
    checked.map_err(|error| {
        let status = match error.code() == SqlState::INVALID_PASSWORD {
            true => StatusCode::UNAUTHORIZED,
            false => StatusCode::SERVICE_UNAVAILABLE,
        };
        Refusal(status, error.fields().message.clone())
    })
}

/// Reads `Basic base64(user:password)` (RFC 7617).
pub(crate) fn basic_credentials(value: &HeaderValue) -> Option<(String, String)> {
    let (scheme, encoded) = value.to_str().ok()?.split_once(' ')?;
    let decoded = STANDARD.decode(encoded.trim()).ok();
    let text = String::from_utf8(decoded.filter(|_| scheme.eq_ignore_ascii_case("basic"))?).ok()?;
    let (user, password) = text.split_once(':')?;
    Some((user.to_owned(), password.to_owned()))
}

/// Whether a program on this machine asks: not a web page that is open there, and nobody behind a proxy.
fn is_local_program(peer: SocketAddr, headers: &HeaderMap) -> bool {
    // Who listens at [::] sees 127.0.0.1 as ::ffff:127.0.0.1.
    peer.ip().to_canonical().is_loopback() && !has_any(headers, BROWSER_HEADERS) && !has_any(headers, PROXY_HEADERS)
}

fn has_any(headers: &HeaderMap, names: [&str; 2]) -> bool {
    names.iter().any(|name| headers.contains_key(*name))
}

fn forbidden(text: &str) -> Refusal {
    Refusal(StatusCode::FORBIDDEN, text.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_programs_on_this_machine_are_local() {
        let from = |address: [u8; 4]| SocketAddr::from((address, 40_000));
        let mut headers = HeaderMap::new();
        headers.insert("host", HeaderValue::from_static("127.0.0.1:8080"));
        assert!(is_local_program(from([127, 0, 0, 1]), &headers));
        assert!(is_local_program("[::ffff:127.0.0.1]:40000".parse().unwrap(), &headers));
        assert!(!is_local_program(from([10, 0, 0, 9]), &headers));
        for name in BROWSER_HEADERS.into_iter().chain(PROXY_HEADERS) {
            let mut headers = headers.clone();
            headers.insert(name, HeaderValue::from_static("null"));
            assert!(!is_local_program(from([127, 0, 0, 1]), &headers), "{name}");
        }
    }
}
