//! Credentials: who is trusted without a password, and whether a clear password is that of a role.
//!
//! The SQL port and the HTTP port share these rules. The SQL port never sees a password, and runs a SCRAM exchange with
//! the `Verifier`. An HTTP client sends the password itself, and [`check`] derives the same key from it.
//!
//! A role that does not exist, may not log in or has no password gets a made-up verifier. The work and the error are then
//! those of a wrong password, so that a client learns nothing about which roles there are.

use std::hash::{BuildHasher, RandomState};
use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::sync::LazyLock;

use axum::http::HeaderMap;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use pgwire::api::auth::sasl::scram::{ScramSecret, gen_salted_password};
use planner::catalog::Role;
use planner::{SqlError, SqlResult, SqlState};
use tokio::sync::Semaphore;

use super::{Authentication, Server};

/// Iterations of made-up verifiers; PostgreSQL's default, so that they look like real ones.
const ITERATIONS: usize = 4096;
/// Most iterations that the server computes for a clear password. Any role can store a verifier with more.
const ITERATIONS_MAX: usize = 1_000_000;
/// Headers by which a proxy says that its client is elsewhere.
pub(super) const PROXY_HEADERS: [&str; 2] = ["forwarded", "x-forwarded-for"];
/// Characters of a client's text that reach the log.
const LOGGED_CHARS_MAX: usize = 200;

/// Bounds the cores that guessing passwords can keep busy.
static HASHING: Semaphore = Semaphore::const_new(2);

/// A role that has logged in over HTTP.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Login {
    /// The role's OID.
    pub role: u32,
    /// Its name at the time of the login.
    pub name: String,
    /// Whether it was a superuser then.
    pub is_superuser: bool,
}

/// Checks a role name and a clear password of an HTTP request as the SQL port would, and logs a failure.
///
/// Where the SQL port trusts the client, any password is accepted. A request that came through a proxy is never trusted.
/// The right to connect to a database is not checked.
///
/// # Errors
/// 28P01 for a wrong password or role, 28000 where a trusted client names a role that is missing or may not log in, and
/// what reading the catalog reports.
pub async fn check(
    server: &Server,
    client: SocketAddr,
    headers: &HeaderMap,
    user: &str,
    password: &str,
) -> SqlResult<Login> {
    let planner = &server.services.planner;
    let mut catalog = planner.catalog().await?;
    if catalog.role(user).is_none() {
        // It may have been made on another node a moment ago. A node that is cut off answers as for a known role.
        catalog = planner.newest_catalog().await.unwrap_or(catalog);
    }
    let role = catalog.role(user);
    let is_direct = !PROXY_HEADERS.iter().any(|name| headers.contains_key(*name));
    let is_trusted = is_direct && is_trusted(server, client, role);
    let checked = match is_trusted || Verifier::of(role, user).accepts(password).await {
        true => may_log_in(role, user),
        false => Err(wrong_password(user)),
    };
    let role = checked.inspect_err(|error| log_failure(client, &error.fields().message))?;
    Ok(Login {
        role: role.id,
        name: role.name.clone(),
        is_superuser: role.superuser,
    })
}

/// Logs and counts a failed login on the HTTP port.
pub(super) fn log_failure(client: SocketAddr, text: &str) {
    let text: String = text.chars().take(LOGGED_CHARS_MAX).collect();
    metrics::counter!("cambium_failed_logins_total", "port" => "http").increment(1);
    tracing::warn!(%client, text = text.as_str(), "HTTP login refused");
}

/// Whether a client needs no password to be this role.
pub(crate) fn is_trusted(server: &Server, client: SocketAddr, role: Option<&Role>) -> bool {
    let has_password = role.is_some_and(|role| role.password.is_some());
    server.authentication == Authentication::Trust && client.ip().to_canonical().is_loopback() && !has_password
}

/// Returns the role of an authenticated client.
///
/// # Errors
/// 28000 if it does not exist or may not log in.
pub(crate) fn may_log_in<'a>(role: Option<&'a Role>, user: &str) -> SqlResult<&'a Role> {
    let invalid = |message: String| SqlError::new(SqlState::INVALID_AUTHORIZATION_SPECIFICATION, message);
    match role {
        None => Err(invalid(format!("role \"{user}\" does not exist"))),
        Some(role) if !role.login => Err(invalid(format!("role \"{user}\" is not permitted to log in"))),
        Some(role) => Ok(role),
    }
}

/// 28P01
pub(crate) fn wrong_password(user: &str) -> SqlError {
    SqlError::new(
        SqlState::INVALID_PASSWORD,
        format!("password authentication failed for user \"{user}\""),
    )
}

/// What a password is checked against.
pub(crate) struct Verifier {
    /// False if it is made up.
    pub(crate) is_known: bool,
    salt: Vec<u8>,
    iterations: usize,
    stored_key: Vec<u8>,
    server_key: Vec<u8>,
}

impl Verifier {
    /// The verifier of a role that may log in with a password, or a made-up one.
    pub(crate) fn of(role: Option<&Role>, user: &str) -> Verifier {
        role.filter(|role| role.login)
            .and_then(|role| Verifier::parse(role.valid_password(crate::session::shared::now())?))
            .unwrap_or_else(|| Verifier::made_up(user))
    }

    /// Reads `SCRAM-SHA-256$4096:salt$stored-key:server-key`.
    fn parse(text: &str) -> Option<Verifier> {
        let (parameters, keys) = text.strip_prefix("SCRAM-SHA-256$")?.split_once('$')?;
        let (iterations, salt) = parameters.split_once(':')?;
        let (stored_key, server_key) = keys.split_once(':')?;
        let decode = |text: &str| STANDARD.decode(text).ok();
        Some(Verifier {
            is_known: true,
            salt: decode(salt)?,
            iterations: iterations.parse::<NonZeroU32>().ok()?.get() as usize,
            stored_key: decode(stored_key)?,
            server_key: decode(server_key)?,
        })
    }

    /// A verifier nobody has the password of. The salt depends on the name alone, as a stored one would.
    fn made_up(user: &str) -> Verifier {
        static SEED: LazyLock<RandomState> = LazyLock::new(RandomState::new);
        let key: [u8; 32] = rand::random();
        Verifier {
            is_known: false,
            salt: [1, 2].map(|half| SEED.hash_one((user, half)).to_be_bytes()).concat(),
            iterations: ITERATIONS,
            stored_key: key.to_vec(),
            server_key: key.to_vec(),
        }
    }

    /// The form that a SCRAM exchange needs.
    pub(crate) fn into_secret(self) -> ScramSecret {
        ScramSecret::Verifier {
            salt: self.salt,
            iterations: self.iterations,
            stored_key: self.stored_key,
            server_key: self.server_key,
        }
    }

    /// Whether it was made from this password. The hash runs on a blocking thread.
    async fn accepts(self, password: &str) -> bool {
        let Ok(turn) = HASHING.acquire().await else {
            return false;
        };
        let password = password.to_owned();
        let hashed = tokio::task::spawn_blocking(move || {
            // The turn lasts as long as the work, also if the client has left.
            let _turn = turn;
            self.is_made_from(&password)
        });
        hashed.await.unwrap_or(false)
    }

    fn is_made_from(&self, password: &str) -> bool {
        if self.iterations > ITERATIONS_MAX {
            return false;
        }
        let salted = gen_salted_password(password, &self.salt, self.iterations);
        let derived = ScramSecret::verifier_from_salted_password(Vec::new(), salted, self.iterations);
        // Both sides are salted hashes, so the time of the comparison says nothing about the password.
        matches!(derived, ScramSecret::Verifier { stored_key, .. } if stored_key == self.stored_key) && self.is_known
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_verifier_accepts_its_password_only() {
        let text = planner::scram::verifier("pässword");
        let verifier = Verifier::parse(&text).unwrap();
        assert_eq!((verifier.iterations, verifier.salt.len()), (4096, 16));
        assert!(verifier.is_made_from("pässword"));
        assert!(!verifier.is_made_from("password") && !verifier.is_made_from(""));
        assert!(!Verifier::made_up("nobody").is_made_from(""));
    }

    #[test]
    fn malformed_verifiers_are_not_read() {
        assert!(Verifier::parse("md5abcdef").is_none());
        let text = planner::scram::verifier("password").replace("$4096:", "$0:");
        assert!(Verifier::parse(&text).is_none());
    }
}
