//! What the expressions of one run share, and how that is sent to another node.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use storage::Datum;
use tokio_util::sync::CancellationToken;

use crate::SqlResult;
use crate::eval::session::FORMATS;
use crate::eval::{EvalContext, SessionFacts, SessionView, portable};
use crate::relational::runtime::{Frame, Runtime, cancelled};
use crate::types::Style;

/// What the expressions of one run share.
pub struct RunContext {
    /// The session.
    pub session: Arc<dyn SessionView>,
    /// Parameter values.
    pub parameters: Arc<[Datum]>,
    /// Values of outer columns.
    pub outer: Arc<[Datum]>,
    /// Ends the run.
    pub cancel: CancellationToken,
}

impl RunContext {
    /// What a plan looks at in a frame of its statement.
    pub fn of(runtime: &Runtime, frame: &Frame) -> Self {
        Self {
            session: runtime.session.clone(),
            parameters: runtime.parameters.clone(),
            outer: frame.outer.clone(),
            cancel: runtime.cancel.clone(),
        }
    }

    /// What programs may look at.
    pub fn eval_context(&self) -> EvalContext<'_> {
        EvalContext {
            session: &*self.session,
            parameters: &self.parameters,
            outer: &self.outer,
        }
    }

    /// Fails if the statement was cancelled.
    pub fn check(&self) -> SqlResult<()> {
        match self.cancel.is_cancelled() {
            true => Err(cancelled()),
            false => Ok(()),
        }
    }
}

/// What programs of another node's statement may look at beside their rows.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Manner {
    /// Settings that formats depend on.
    formats: Vec<(String, String)>,
    transaction_began: i64,
    statement_began: i64,
    #[serde(with = "portable::row")]
    parameters: Arc<[Datum]>,
    #[serde(with = "portable::row")]
    outer: Arc<[Datum]>,
}

impl Manner {
    /// What the programs of a run look at.
    pub fn of(context: &RunContext) -> Self {
        let session = &context.session;
        let format = |name: &&str| Some(((*name).to_owned(), session.setting(name)?));
        Self {
            formats: FORMATS.iter().filter_map(format).collect(),
            transaction_began: session.transaction_timestamp(),
            statement_began: session.statement_timestamp(),
            parameters: context.parameters.clone(),
            outer: context.outer.clone(),
        }
    }

    /// The same on another node.
    pub fn into_context(self) -> RunContext {
        let mut style = Style::default();
        for (name, value) in &self.formats {
            // Accepted by the session's node.
            let _ = style.set(name, value);
        }
        let (parameters, outer) = (self.parameters.clone(), self.outer.clone());
        RunContext {
            session: Arc::new(Guest {
                style: Arc::new(style),
                manner: self,
            }),
            parameters,
            outer,
            // Whoever asks goes away instead, and the run with him.
            cancel: CancellationToken::new(),
        }
    }
}

/// The session of a statement of another node, as far as portable programs look at it.
struct Guest {
    manner: Manner,
    style: Arc<Style>,
}

impl SessionView for Guest {}

impl SessionFacts for Guest {
    fn setting(&self, name: &str) -> Option<String> {
        let formats = &self.manner.formats;
        let found = formats.iter().find(|(known, _)| known.eq_ignore_ascii_case(name));
        found.map(|(_, value)| value.clone())
    }

    fn style(&self) -> Arc<Style> {
        self.style.clone()
    }

    fn transaction_timestamp(&self) -> i64 {
        self.manner.transaction_began
    }

    fn statement_timestamp(&self) -> i64 {
        self.manner.statement_began
    }

    // Functions that ask for these do not travel.
    fn current_database(&self) -> String {
        String::new()
    }

    fn current_user(&self) -> String {
        String::new()
    }
}
