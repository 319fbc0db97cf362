//! Errors of the console's API: an HTTP status, and a SQLSTATE with a message as JSON.

use axum::Json;
use axum::extract::rejection::JsonRejection;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use planner::{SqlError, SqlState};

use super::answer::Report;

/// Why a request was not carried out. A statement that fails is no refusal: its error is part of the answer.
#[derive(Debug)]
pub(super) struct Refusal {
    status: StatusCode,
    report: Box<Report>,
}

impl Refusal {
    pub(super) fn new(status: StatusCode, code: SqlState, message: impl Into<String>) -> Refusal {
        Refusal {
            status,
            report: Box::new(Report::error(code, message)),
        }
    }

    pub(super) fn not_logged_in() -> Refusal {
        let code = SqlState::INVALID_AUTHORIZATION_SPECIFICATION;
        Refusal::new(StatusCode::UNAUTHORIZED, code, "not logged in, or the login has ended")
    }

    pub(super) fn session_ended() -> Refusal {
        let message = "the session has ended, and the statement was not run";
        Refusal::new(StatusCode::GONE, SqlState("08003"), message)
    }
}

impl From<Report> for Refusal {
    fn from(report: Report) -> Refusal {
        let status = match report.code.get(..2) {
            Some("28") => StatusCode::UNAUTHORIZED,
            Some("42") => StatusCode::FORBIDDEN,
            Some("08" | "40" | "53" | "57" | "58") => StatusCode::SERVICE_UNAVAILABLE,
            Some("XX") => StatusCode::INTERNAL_SERVER_ERROR,
            _ => StatusCode::BAD_REQUEST,
        };
        Refusal {
            status,
            report: Box::new(report),
        }
    }
}

impl From<SqlError> for Refusal {
    fn from(error: SqlError) -> Refusal {
        Report::error(error.code(), error.fields().message.as_str()).into()
    }
}

impl From<JsonRejection> for Refusal {
    fn from(rejection: JsonRejection) -> Refusal {
        match rejection.status() {
            status @ StatusCode::PAYLOAD_TOO_LARGE => {
                let message = format!("a request may have at most {} bytes", super::routes::BODY_BYTES_MAX);
                Refusal::new(status, SqlState::PROGRAM_LIMIT_EXCEEDED, message)
            }
            status => Refusal::new(status, SqlState::PROTOCOL_VIOLATION, rejection.body_text()),
        }
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        (self.status, Json(serde_json::json!({ "error": self.report }))).into_response()
    }
}
