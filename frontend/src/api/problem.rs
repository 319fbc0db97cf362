//! Errors of the API: an HTTP status, and a SQLSTATE with a message as JSON.

use axum::Json;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use planner::{SqlError, SqlState};
use serde::Serialize;

use crate::server::authorize::CHALLENGE;

pub(super) type Outcome<T> = Result<T, Problem>;

/// Why a request failed. Nothing of it was committed, unless the code is 40003.
#[derive(Debug, Serialize)]
pub(super) struct Problem {
    #[serde(skip)]
    status: StatusCode,
    code: String,
    message: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    detail: Option<String>,
    /// The operation of a batch that failed, from 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    operation: Option<usize>,
}

/// The status that goes with a SQLSTATE.
fn status_of(code: &str) -> StatusCode {
    match (code, &code[..2]) {
        ("3D000" | "42P01" | "42703" | "P0002", _) => StatusCode::NOT_FOUND,
        ("42501" | "25006", _) => StatusCode::FORBIDDEN,
        ("23505" | "23503" | "2203A" | "P0004" | "40001" | "40P01" | "55P03", _) => StatusCode::CONFLICT,
        (_, "23" | "44") => StatusCode::UNPROCESSABLE_ENTITY,
        (_, "28") => StatusCode::UNAUTHORIZED,
        (_, "08" | "40" | "53" | "57" | "58") => StatusCode::SERVICE_UNAVAILABLE,
        (_, "XX") => StatusCode::INTERNAL_SERVER_ERROR,
        _ => StatusCode::BAD_REQUEST,
    }
}

impl Problem {
    pub(super) fn new(code: SqlState, message: impl Into<String>) -> Problem {
        Problem::of(code.0, message.into(), None)
    }

    fn of(code: &str, message: String, detail: Option<String>) -> Problem {
        Problem {
            status: status_of(code),
            code: code.to_owned(),
            message,
            detail,
            operation: None,
        }
    }

    pub(super) fn invalid(message: impl Into<String>) -> Problem {
        Problem::new(SqlState::INVALID_PARAMETER_VALUE, message)
    }

    pub(super) fn not_found(message: &str) -> Problem {
        Problem::new(SqlState("P0002"), message)
    }

    pub(super) fn not_serving() -> Problem {
        Problem::new(SqlState::CANNOT_CONNECT_NOW, "the node is starting or stopping")
    }

    pub(super) fn precondition_failed() -> Problem {
        Problem::new(SqlState("55000"), "the precondition does not hold").with(StatusCode::PRECONDITION_FAILED)
    }

    /// The same with another status than its code's.
    pub(super) fn with(self, status: StatusCode) -> Problem {
        Problem { status, ..self }
    }

    pub(super) fn in_operation(self, index: usize) -> Problem {
        Problem {
            operation: Some(index),
            ..self
        }
    }

    pub(super) fn has_code(&self, code: &str) -> bool {
        self.code == code
    }

    /// Whether the transaction was rolled back for the sake of another, and may be run again.
    pub(super) fn is_retryable(&self) -> bool {
        self.has_code("40001") || self.has_code("40P01")
    }
}

impl From<SqlError> for Problem {
    fn from(error: SqlError) -> Problem {
        let fields = error.fields();
        Problem::of(error.code().0, fields.message.clone(), fields.detail.clone())
    }
}

impl From<tokio_postgres::Error> for Problem {
    fn from(error: tokio_postgres::Error) -> Problem {
        match error.as_db_error() {
            Some(report) => {
                let detail = report.detail().map(str::to_owned);
                Problem::of(report.code().code(), report.message().to_owned(), detail)
            }
            None => Problem::new(SqlState::CONNECTION_FAILURE, "the session has ended"),
        }
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let mut response = (self.status, Json(serde_json::json!({ "error": self }))).into_response();
        let headers = response.headers_mut();
        if self.status == StatusCode::UNAUTHORIZED {
            headers.insert(header::WWW_AUTHENTICATE, CHALLENGE);
        } else if self.status == StatusCode::SERVICE_UNAVAILABLE {
            headers.insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
        }
        response
    }
}
