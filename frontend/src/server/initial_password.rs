//! The first password of the superuser, so that a new node can demand passwords from its first start.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, bail};
use planner::SqlResult;
use planner::catalog::BOOTSTRAP_ROLE;

use super::access::Access;
use super::own_session::{OwnSession, quoted};
use super::run::is_passing;
use super::secrets;
use crate::session::Services;

const VARIABLE: &str = "CAMBIUM_INITIAL_PASSWORD";
/// Pause before the change is tried again: nodes that start together may all make it.
const RETRY: Duration = Duration::from_millis(200);

/// The SCRAM verifier of the password that the operator gave.
pub(super) struct InitialPassword(String);

impl InitialPassword {
    /// Reads it from the file or the environment.
    pub(super) fn read(access: &Access) -> Result<Option<InitialPassword>> {
        let password = secrets::line(access.initial_password_file.as_deref(), secrets::read, VARIABLE)?;
        Ok(password.map(|password| InitialPassword(planner::scram::verifier(&password))))
    }

    /// Gives it to the bootstrap superuser unless that has a password. Any start may do so, and so a crash during the first
    /// one locks nobody out.
    pub(super) async fn apply(&self, services: &Arc<Services>) -> Result<()> {
        loop {
            match Box::pin(self.try_apply(services)).await {
                Ok(()) => return Ok(()),
                Err(error) if is_passing(error.code()) => {
                    tracing::warn!(%error, "the initial password cannot be set yet");
                    tokio::time::sleep(RETRY).await;
                }
                Err(error) => bail!("cannot set the initial password: {error}"),
            }
        }
    }

    async fn try_apply(&self, services: &Arc<Services>) -> SqlResult<()> {
        let catalog = services.planner.newest_catalog().await?;
        let role = catalog.roles.get(&BOOTSTRAP_ROLE);
        let Some(role) = role.filter(|role| role.password.is_none()) else {
            return Ok(());
        };
        // A verifier has no quotes.
        let text = format!("ALTER ROLE {} PASSWORD '{}'", quoted(&role.name), self.0);
        let database = catalog.databases.values().next();
        let mut session = OwnSession::open(services, &catalog, database.map_or("", |database| &database.name))?;
        let work = session.run(&text).await;
        session.close(work).await
    }
}

/// Warns if passwords are demanded and no superuser has one.
pub(super) fn warn_if_locked_out(services: &Services) {
    let Some(catalog) = services.planner.last_catalog() else {
        return;
    };
    let mut superusers = catalog.roles.values().filter(|role| role.superuser && role.login);
    if !superusers.any(|role| role.password.is_some()) {
        tracing::warn!(
            "passwords are demanded and no superuser has one: start with --initial-password-file FILE or {VARIABLE}"
        );
    }
}
