//! Sessions that the server opens for statements of its own. They have no client, and are not listed.

use std::sync::Arc;

use planner::SqlResult;
use planner::catalog::{BOOTSTRAP_ROLE, Catalog};

use crate::session::notify::Notifier;
use crate::session::settings::Settings;
use crate::session::shared::{Identity, Shared, now};
use crate::session::{Body, Services, Session};

/// A session of the bootstrap superuser. It must be closed.
pub(super) struct OwnSession(Session);

impl OwnSession {
    pub(super) fn open(services: &Arc<Services>, catalog: &Arc<Catalog>, database: &str) -> SqlResult<OwnSession> {
        let identity = Identity {
            id: services.registry.reserve_for_superuser()?,
            secret: rand::random(),
            database: database.to_owned(),
            client: None,
            server: None,
            started: now(),
        };
        let settings = Settings::of_role(BOOTSTRAP_ROLE, catalog);
        let shared = Shared::new(identity, settings, catalog.clone(), Arc::downgrade(services));
        let (sender, _queue) = Notifier::queue();
        Ok(OwnSession(Session::new(Arc::new(shared), services.clone(), sender)))
    }

    pub(super) fn id(&self) -> u32 {
        self.0.shared.identity.id
    }

    /// Runs statements that the planner answers, and that give no rows.
    pub(super) async fn run(&mut self, text: &str) -> SqlResult<()> {
        for statement in self.0.parse(text)? {
            let Body::Query(parsed) = &statement.body else {
                unreachable!("{text} is a statement for the planner");
            };
            let prepared = Box::pin(self.0.bind(parsed, 0, &[])).await?;
            Box::pin(self.0.run(parsed, &prepared, [].into())).await?;
        }
        Ok(())
    }

    /// Commits if the work went well, and ends the session.
    pub(super) async fn close(mut self, work: SqlResult<()>) -> SqlResult<()> {
        let result = match work {
            Ok(()) => Box::pin(self.0.end_implicit()).await,
            failed => failed,
        };
        Box::pin(self.0.close()).await;
        self.0.services().registry.leave(self.id());
        result
    }
}

/// A name as an identifier in a statement.
pub(super) fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}
