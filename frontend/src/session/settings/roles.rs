//! The settings `role` and `session_authorization`, which decide the current role.
//!
//! ```text
//!   authenticated ─ SET SESSION AUTHORIZATION ─► session ─ SET ROLE ─► chosen ─ REFRESH ─► owner
//!                                                session_user          current_user: the last one that is set
//! ```
//! They are kept with the other [`Values`], so COMMIT, ROLLBACK and savepoints treat them like any setting.
//!
//! Invariants
//!  R1  A session holds only OIDs. Names and attributes are looked up in the catalog of each statement.
//!  R2  While an operation runs as an owner, no role can be changed, and no change of a setting outlasts it.

use std::sync::Arc;

use planner::catalog::{Catalog, Role};
use planner::{SqlError, SqlResult, SqlState};

use super::{Saved, Scope, Settings, Values, position_of, value};

/// The settings whose text follows the roles.
pub(super) const SHOWN_IN: [&str; 3] = ["is_superuser", "role", "session_authorization"];

/// The OIDs of a session's roles.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Roles {
    /// The role that logged in.
    pub authenticated: u32,
    /// `session_user`
    pub session: u32,
    chosen: Option<u32>,
    /// The owner of a function with SECURITY DEFINER, or of a view that is refreshed.
    pub(super) owner: Option<u32>,
}

impl Roles {
    /// The role whose privileges count.
    pub fn current(&self) -> u32 {
        self.owner.or(self.chosen).unwrap_or(self.session)
    }
}

impl Values {
    /// Brings the settings of [`SHOWN_IN`] in line with the roles.
    fn name_roles(&mut self, catalog: &Catalog) {
        let name = |id: u32| catalog.roles.get(&id).map(|role| Arc::from(role.name.as_str()));
        let is_superuser = if catalog.is_superuser(self.roles.current()) {
            "on"
        } else {
            "off"
        };
        let texts = [
            Some(Arc::from(is_superuser)),
            self.roles.chosen.and_then(name),
            name(self.roles.session),
        ];
        for (setting, text) in SHOWN_IN.into_iter().zip(texts) {
            self.put(position_of(setting), text);
        }
    }
}

impl Settings {
    /// The default settings of a role that has logged in.
    pub fn of_role(role: u32, catalog: &Catalog) -> Settings {
        let mut values = Values::default();
        (values.roles.authenticated, values.roles.session) = (role, role);
        values.name_roles(catalog);
        let values = Arc::new(values);
        Settings {
            current: values.clone(),
            lasting: values.clone(),
            base: values,
            ..Settings::default()
        }
    }

    /// SET ROLE, to a role that the session user is a member of.
    pub(super) fn set_role(&mut self, name: Option<&str>, scope: Scope, catalog: &Catalog) -> SqlResult<()> {
        self.check_unrestricted("role")?;
        let session = self.current.roles.session;
        let chosen = match name {
            // The role that the session started with may be none of a later session user's.
            None => self.base.roles.chosen.filter(|role| catalog.is_member(session, *role)),
            Some("none") => None,
            Some(name) => match find(catalog, name)?.id {
                role if catalog.is_member(session, role) => Some(role),
                _ => return Err(denied(format!("permission denied to set role \"{name}\""))),
            },
        };
        self.change(scope, |values| {
            values.roles.chosen = chosen;
            values.name_roles(catalog);
        });
        Ok(())
    }

    /// SET SESSION AUTHORIZATION, which also ends SET ROLE. Only a superuser's session may go on as another role.
    pub(super) fn set_authorization(&mut self, name: Option<&str>, scope: Scope, catalog: &Catalog) -> SqlResult<()> {
        self.check_unrestricted("session_authorization")?;
        let first = self.base.roles;
        let (session, chosen) = match name {
            None => (
                first.session,
                first.chosen.filter(|role| catalog.is_member(first.session, *role)),
            ),
            Some(name) => match find(catalog, name)?.id {
                role if role == first.authenticated || catalog.is_superuser(first.authenticated) => (role, None),
                _ => {
                    let message = format!("permission denied to set session authorization \"{name}\"");
                    return Err(denied(message));
                }
            },
        };
        self.change(scope, |values| {
            (values.roles.session, values.roles.chosen) = (session, chosen);
            values.name_roles(catalog);
        });
        Ok(())
    }

    /// Makes an object's owner the current role until [`Self::leave_owner`].
    pub fn enter_owner(&mut self, owner: u32) {
        // Otherwise the first `set_config` inside would take the owner's state for the one to roll back to.
        self.begin_once();
        self.before_owner.push(Saved {
            current: self.current.clone(),
            lasting: self.lasting.clone(),
        });
        Arc::make_mut(&mut self.current).roles.owner = Some(owner);
    }

    /// Restores all settings as they were at the matching [`Self::enter_owner`] (R2).
    pub fn leave_owner(&mut self) {
        let saved = self.before_owner.pop().expect("each call follows one of enter_owner");
        (self.current, self.lasting) = (saved.current, saved.lasting);
    }

    fn check_unrestricted(&self, setting: &str) -> SqlResult<()> {
        match self.current.roles.owner {
            None => Ok(()),
            Some(_) => Err(denied(format!(
                "cannot set parameter \"{setting}\" within security-restricted operation"
            ))),
        }
    }
}

fn find<'a>(catalog: &'a Catalog, name: &str) -> SqlResult<&'a Role> {
    let missing = || value::invalid(format!("role \"{name}\" does not exist"));
    catalog.role(name).ok_or_else(missing)
}

fn denied(message: String) -> SqlError {
    SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, message)
}
