//! The logins of this node's console, and the sessions of each. They live in memory, and end with the process.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use planner::catalog::{Catalog, Role};
use planner::{SqlError, SqlResult, SqlState};

use super::session::{Session, SessionId};

const LOGINS_MAX: usize = 128;
const SESSIONS_MAX: usize = 16;
/// A login ends after this long without a request or a running statement.
const IDLE_MAX: Duration = Duration::from_secs(30 * 60);
const LIFETIME_MAX: Duration = Duration::from_secs(12 * 60 * 60);

/// The secret in a login's cookie.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Token([u8; 32]);

impl Token {
    pub(super) fn parse(text: &str) -> Option<Token> {
        URL_SAFE_NO_PAD.decode(text).ok()?.try_into().ok().map(Token)
    }

    pub(super) fn encode(self) -> String {
        URL_SAFE_NO_PAD.encode(self.0)
    }
}

/// A browser that has proved to be a role.
pub(super) struct Login {
    role: u32,
    /// The role's verifier at the time.
    verifier: Option<String>,
    started: Instant,
    used: Instant,
    sessions: HashMap<SessionId, Arc<Session>>,
}

impl Login {
    /// Its role, unless that may no longer log in with what the browser gave (B2).
    pub(super) fn role<'a>(&self, catalog: &'a Catalog) -> Option<&'a Role> {
        let role = catalog.roles.get(&self.role)?;
        (role.login && role.password == self.verifier).then_some(role)
    }

    pub(super) fn session(&self, id: SessionId) -> Option<Arc<Session>> {
        self.sessions.get(&id).cloned()
    }

    pub(super) fn add_session(&mut self, session: Session, now: Instant) -> SqlResult<()> {
        self.expire_sessions(now);
        if self.sessions.len() >= SESSIONS_MAX {
            let message = format!("a console login may have at most {SESSIONS_MAX} sessions; close a tab or log out");
            return Err(SqlError::new(SqlState::TOO_MANY_CONNECTIONS, message));
        }
        self.sessions.insert(session.id(), Arc::new(session));
        Ok(())
    }

    pub(super) fn close_session(&mut self, id: SessionId) {
        if let Some(session) = self.sessions.remove(&id) {
            session.close();
        }
    }

    fn expire_sessions(&mut self, now: Instant) {
        self.sessions.retain(|_, session| !session.is_expired(now));
    }

    fn is_expired(&self, now: Instant) -> bool {
        now.duration_since(self.used) > IDLE_MAX || now.duration_since(self.started) > LIFETIME_MAX
    }
}

impl Drop for Login {
    fn drop(&mut self) {
        self.sessions.values().for_each(|session| session.close());
    }
}

/// All logins; at most [`LOGINS_MAX`].
#[derive(Default)]
pub(super) struct Logins(HashMap<Token, Login>);

impl Logins {
    /// Adds a login of a role with this verifier, in place of another if there is no room.
    pub(super) fn add(&mut self, role: u32, verifier: Option<String>, now: Instant) -> Token {
        if self.0.len() >= LOGINS_MAX {
            self.evict();
        }
        let token = Token(rand::random());
        let login = Login {
            role,
            verifier,
            started: now,
            used: now,
            sessions: HashMap::new(),
        };
        self.0.insert(token, login);
        assert!(self.0.len() <= LOGINS_MAX);
        token
    }

    /// Ends the least recently used login of the role that has most, so that one role cannot log the others out.
    fn evict(&mut self) {
        let mut counts: HashMap<u32, usize> = HashMap::new();
        for login in self.0.values() {
            *counts.entry(login.role).or_default() += 1;
        }
        let rank = |login: &Login| (std::cmp::Reverse(counts[&login.role]), login.used);
        let victim = self.0.iter().min_by_key(|(_, login)| rank(login));
        if let Some(token) = victim.map(|(token, _)| *token) {
            self.remove(token);
        }
    }

    /// A login that has not expired. This counts as a use.
    pub(super) fn get(&mut self, token: Token, now: Instant) -> Option<&mut Login> {
        let login = self.0.get_mut(&token).filter(|login| !login.is_expired(now))?;
        login.used = now;
        Some(login)
    }

    pub(super) fn remove(&mut self, token: Token) {
        self.0.remove(&token);
    }

    /// Ends the logins and sessions that have expired, and the logins whose role has changed.
    pub(super) fn sweep(&mut self, catalog: &Catalog, now: Instant) {
        self.0.retain(|_, login| {
            login.expire_sessions(now);
            if login.sessions.values().any(|session| session.is_running()) {
                login.used = now;
            }
            !login.is_expired(now) && login.role(catalog).is_some()
        });
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn an_unused_login_expires() {
        let (mut logins, start) = (Logins::default(), Instant::now());
        let token = logins.add(10, None, start);
        assert!(logins.get(token, start + IDLE_MAX).is_some());
        assert!(logins.get(token, start + 2 * IDLE_MAX + SECOND).is_none());
    }

    #[test]
    fn use_does_not_extend_the_lifetime() {
        let (mut logins, start) = (Logins::default(), Instant::now());
        let token = logins.add(10, None, start);
        let mut now = start;
        while now <= start + LIFETIME_MAX {
            assert!(logins.get(token, now).is_some());
            now += IDLE_MAX;
        }
        assert!(logins.get(token, now).is_none());
    }

    #[test]
    fn a_role_that_fills_the_table_evicts_its_own_oldest_login() {
        let (mut logins, start) = (Logins::default(), Instant::now());
        let other = logins.add(10, None, start);
        let own: Vec<Token> = (1..=LOGINS_MAX as u32)
            .map(|count| logins.add(11, None, start + count * SECOND))
            .collect();
        let now = start + IDLE_MAX;
        assert!(logins.get(other, now).is_some());
        assert!(logins.get(own[0], now).is_none());
        assert!(own[1..].iter().all(|token| logins.get(*token, now).is_some()));
    }
}
