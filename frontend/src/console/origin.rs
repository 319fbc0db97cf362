//! What keeps other sites out (B4): the checks on a request, the cookie, and the headers of every response.

use std::net::IpAddr;

use axum::extract::Request;
use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::middleware::Next;
use axum::response::Response;
use planner::SqlState;

use super::refusal::Refusal;

/// A page of another origin can set this header only after a CORS preflight, which is never granted.
const MARKER: &str = "x-cambium-console";

const RESPONSE_HEADERS: [(&str, &str); 6] = [
    (
        "content-security-policy",
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
         base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'",
    ),
    ("x-content-type-options", "nosniff"),
    ("cross-origin-opener-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    ("referrer-policy", "same-origin"),
    ("cache-control", "no-store"),
];

/// Adds the security headers.
pub(super) async fn protect(mut response: Response) -> Response {
    for (name, value) in RESPONSE_HEADERS {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}

/// Refuses a request that a page of another origin may have caused.
pub(super) async fn require_same_origin(request: Request, next: Next) -> Result<Response, Refusal> {
    let headers = request.headers();
    let is_host = |origin: &str| {
        origin
            .split_once("://")
            .is_some_and(|(_, host)| Some(host) == text(headers, "host"))
    };
    let is_same_origin = headers.contains_key(MARKER)
        && text(headers, "sec-fetch-site").is_none_or(|site| site == "same-origin")
        && text(headers, "origin").is_none_or(is_host);
    if !is_same_origin {
        let message = "only the console's own page may call this; a proxy must pass the Host header on unchanged";
        return Err(Refusal::new(
            StatusCode::FORBIDDEN,
            SqlState::INSUFFICIENT_PRIVILEGE,
            message,
        ));
    }
    Ok(next.run(request).await)
}

/// Whether the browser asked for a loopback address. A login without a password needs this besides a loopback peer,
/// which may also be a page of another site whose name was made to resolve to loopback.
pub(crate) fn is_local_host(headers: &HeaderMap) -> bool {
    host(headers).is_some_and(|host| {
        let address = host.host().trim_matches(['[', ']']).parse::<IpAddr>();
        host.host().eq_ignore_ascii_case("localhost") || address.is_ok_and(|address| address.is_loopback())
    })
}

/// The value of the login cookie.
pub(super) fn cookie(headers: &HeaderMap) -> Option<&str> {
    let name = cookie_name(headers);
    let lines = headers.get_all("cookie").into_iter();
    lines
        .filter_map(|line| line.to_str().ok())
        .flat_map(|line| line.split(';'))
        .find_map(|pair| pair.trim().strip_prefix(name.as_str())?.strip_prefix('='))
}

/// The `Set-Cookie` value that stores the login cookie, or removes it for `None`.
pub(super) fn set_cookie(headers: &HeaderMap, value: Option<&str>) -> String {
    let is_https = text(headers, "origin").is_some_and(|origin| origin.starts_with("https:"));
    format!(
        "{}={}; Path=/console/api; HttpOnly; SameSite=Strict{}{}",
        cookie_name(headers),
        value.unwrap_or_default(),
        if is_https { "; Secure" } else { "" },
        if value.is_none() { "; Max-Age=0" } else { "" },
    )
}

/// Browsers share cookies between the ports of a host, so nodes on one machine need different names.
fn cookie_name(headers: &HeaderMap) -> String {
    let port = host(headers).and_then(|host| host.port_u16());
    format!("cambium_console_{}", port.unwrap_or(0))
}

fn host(headers: &HeaderMap) -> Option<Authority> {
    text(headers, "host")?.parse().ok()
}

/// A header; one that is not ASCII counts as empty, not as absent.
fn text<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name).map(|value| value.to_str().unwrap_or_default())
}
