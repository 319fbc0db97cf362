//! The console's files, which `build.rs` embeds from `console/dist`.

use axum::extract::Path;
use axum::http::{StatusCode, header};
use axum::response::{Html, IntoResponse, Response};

/// Names and contents; empty if the bundle was not built.
const FILES: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/console.rs"));

const NOT_BUILT: &str = "<!doctype html><html lang=\"en\"><meta charset=\"utf-8\"><title>Cambium</title>\
    <h1>Cambium is running</h1><p>This binary was built without the web console. To include it, run \
    <code>make console</code> in the source folder and build again. <code>make run</code> does both.</p></html>";

/// The page at `/`.
pub(super) async fn index() -> Response {
    find("index.html").unwrap_or_else(|| Html(NOT_BUILT).into_response())
}

/// A file that the page refers to.
pub(super) async fn file(Path(name): Path<String>) -> Response {
    find(&name).unwrap_or_else(|| StatusCode::NOT_FOUND.into_response())
}

fn find(name: &str) -> Option<Response> {
    let (_, content) = FILES.iter().find(|(known, _)| *known == name)?;
    let media_type = match name.rsplit('.').next() {
        Some("html") => "text/html; charset=utf-8",
        Some("js") => "text/javascript; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("svg") => "image/svg+xml",
        _ => "text/plain; charset=utf-8",
    };
    Some(([(header::CONTENT_TYPE, media_type)], *content).into_response())
}
