//! SessionView: what binding and evaluation may know of the session, which includes its catalog.

use std::sync::Arc;

pub use planner_types::session::{FORMATS, FixedSession, SessionFacts};

use crate::catalog::Catalog;

/// The facts of a session, and the catalog that its running statement sees.
pub trait SessionView: SessionFacts {
    /// The catalog the running statement sees, for functions that describe objects.
    fn catalog(&self) -> Option<Arc<Catalog>> {
        None
    }

    /// Says which one that is from now on.
    fn see(&self, catalog: &Arc<Catalog>) {
        let _ = catalog;
    }
}

impl SessionView for FixedSession {}
