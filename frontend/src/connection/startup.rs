//! Startup: from the first byte to a session that is ready — TLS, cancel requests, parameters, authentication.

use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use planner::catalog::{Catalog, Role, acl};
use planner::system::Encryption;
use planner::{SqlError, SqlResult, SqlState};
use tokio::io::{AsyncRead, AsyncWrite};

use super::client::{Outbox, Reader};
use super::{Stopped, Work, authenticate};
use crate::server::tls::Tls;
use crate::server::{Server, credentials};
use crate::session::registry::Registry;
use crate::session::settings::{SETTINGS, Settings, Source};
use crate::session::shared::{Identity, Shared, now};
use crate::wire::body::violation;
use crate::wire::startup::{self, Startup};

/// Both halves of a client's socket.
pub struct Client {
    /// What it says.
    pub reader: Reader,
    /// What it is told.
    pub outbox: Outbox,
    /// Its address.
    pub address: SocketAddr,
    /// Our address as it sees it.
    pub local: SocketAddr,
    /// The certificate its TLS session was opened with, as PEM, for channel binding.
    pub certificate: Option<Arc<[u8]>>,
    /// What `pg_stat_ssl` shows.
    pub encryption: Encryption,
    /// The role that a client inside the process has already proved to be.
    pub authenticated_role: Option<u32>,
}

/// A place in the registry, given back when the connection ends however it ends.
pub struct Place {
    registry: Arc<Registry>,
    /// Number of the session.
    pub id: u32,
}

impl Drop for Place {
    fn drop(&mut self) {
        self.registry.leave(self.id);
    }
}

/// Reads startup packets until one says what the client wants.
///
/// # Errors
/// [`Stopped::Lost`], or a fatal error to tell.
pub async fn negotiate<S>(
    stream: S,
    addresses: (SocketAddr, SocketAddr),
    tls: Option<&Tls>,
) -> Result<(Client, Wish), (Option<Client>, Stopped)>
where
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    let mut client = plain(stream, addresses);
    if tls.is_some()
        && client
            .reader
            .begins_with_tls()
            .await
            .map_err(|stopped| (None, stopped))?
    {
        let has_protocol;
        (client, has_protocol) = encrypt(client, tls).await.map_err(|stopped| (None, stopped))?;
        // Without an SSLRequest only ALPN shows that the client meant to reach a database.
        if !has_protocol {
            let message = "received direct SSL connection request without ALPN protocol negotiation extension";
            return Err((Some(client), fatal(SqlState::PROTOCOL_VIOLATION, message)));
        }
    }
    loop {
        match step(&mut client, tls).await {
            Ok(Step::Again) => {}
            Ok(Step::Encrypt) => (client, _) = encrypt(client, tls).await.map_err(|stopped| (None, stopped))?,
            Ok(Step::Wish(wish)) => return Ok((client, wish)),
            Err(stopped) => return Err((Some(client), stopped)),
        }
    }
}

/// What a client connects for.
pub enum Wish {
    /// A session with these parameters.
    Session(Vec<(String, String)>),
    /// To cancel what another session is doing.
    Cancel {
        /// Session.
        session: u32,
        /// Its secret.
        secret: Bytes,
    },
}

enum Step {
    Again,
    Encrypt,
    Wish(Wish),
}

fn plain<S>(stream: S, (address, local): (SocketAddr, SocketAddr)) -> Client
where
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    let (read, write) = tokio::io::split(stream);
    Client {
        reader: Reader::new(Box::new(read)),
        outbox: Outbox::new(Box::new(write)),
        address,
        local,
        certificate: None,
        encryption: Encryption::Plain,
        authenticated_role: None,
    }
}

async fn step(client: &mut Client, tls: Option<&Tls>) -> Work<Step> {
    match client.reader.startup().await? {
        Startup::Ssl => {
            let is_offered = tls.is_some() && client.certificate.is_none();
            // Bytes sent before the answer would slip in front of the encrypted ones.
            if client.reader.has_input() {
                return Err(fatal(
                    SqlState::PROTOCOL_VIOLATION,
                    "received unencrypted data after SSL request",
                ));
            }
            client.outbox.output.byte(if is_offered { b'S' } else { b'N' });
            client.outbox.flush().await?;
            Ok(if is_offered { Step::Encrypt } else { Step::Again })
        }
        Startup::Gss => {
            client.outbox.output.byte(b'N');
            client.outbox.flush().await?;
            Ok(Step::Again)
        }
        Startup::Cancel { session, secret } => Ok(Step::Wish(Wish::Cancel { session, secret })),
        Startup::Unsupported { major, minor } => Err(fatal(
            SqlState::FEATURE_NOT_SUPPORTED,
            format!("unsupported frontend protocol {major}.{minor}: server supports 3.0 to 3.0"),
        )),
        // Cancel requests are exempt: libpq 15 never encrypts them.
        Startup::Session { .. } if client.certificate.is_none() && tls.is_some_and(|tls| tls.is_required) => {
            let error = SqlError::new(
                SqlState::INVALID_AUTHORIZATION_SPECIFICATION,
                "this server requires TLS",
            );
            Err(Stopped::Fatal(error.hint("Connect with sslmode=require or stricter.")))
        }
        Startup::Session { minor, parameters } => {
            let unknown: Vec<&str> = parameters
                .iter()
                .map(|(name, _)| name.as_str())
                .filter(|name| name.starts_with("_pq_."))
                .collect();
            if minor > 0 || !unknown.is_empty() {
                client.outbox.output.negotiate_version(&unknown);
            }
            Ok(Step::Wish(Wish::Session(parameters)))
        }
    }
}

/// Does the TLS handshake. Also says whether ALPN selected our protocol.
async fn encrypt(client: Client, tls: Option<&Tls>) -> Work<(Client, bool)> {
    let Some(tls) = tls else {
        return Err(Stopped::Lost);
    };
    let stream = tokio::io::join(client.reader.into_half(), client.outbox.into_half());
    let offer = tls.offer();
    let stream = offer.sql.accept(stream).await.inspect_err(|error| {
        super::log::refusal(
            client.address,
            &violation(format!("could not accept SSL connection: {error}")),
        );
    })?;
    let has_protocol = stream.get_ref().1.alpn_protocol().is_some();
    let encryption = super::encryption::describe(stream.get_ref().1);
    let mut encrypted = plain(stream, (client.address, client.local));
    encrypted.encryption = encryption;
    encrypted.certificate = Some(offer.certificate.clone());
    Ok((encrypted, has_protocol))
}

/// Authenticates a client and makes its session known; the answer up to ReadyForQuery is in the outbox.
///
/// # Errors
/// Fatal errors to tell the client.
pub async fn open(
    client: &mut Client,
    parameters: Vec<(String, String)>,
    server: &Server,
) -> Work<(Arc<Shared>, Place)> {
    let wanted = Wanted::new(parameters).map_err(Stopped::Fatal)?;
    let registry = server.services.registry.clone();
    registry.check_room().map_err(Stopped::Fatal)?;
    let planner = &server.services.planner;
    let mut catalog = planner.catalog().await.map_err(Stopped::Fatal)?;
    if catalog.role(&wanted.user).is_none() || catalog.database(&wanted.database).is_none() {
        // They may have been made on another node a moment ago.
        catalog = planner.newest_catalog().await.map_err(Stopped::Fatal)?;
    }
    let named = catalog.role(&wanted.user);
    match client.authenticated_role {
        None => authenticate::authenticate(client, named, &wanted.user, server).await?,
        Some(id) if named.is_some_and(|role| role.id == id) => {}
        Some(_) => return Err(Stopped::Fatal(credentials::wrong_password(&wanted.user))),
    }
    let role = check_role(&catalog, &wanted).map_err(Stopped::Fatal)?;
    // Only now: clients that never finish their login must not use up the sessions.
    let reserved = match role.superuser {
        true => registry.reserve_for_superuser(),
        false => registry.reserve(),
    };
    let place = Place {
        id: reserved.map_err(Stopped::Fatal)?,
        registry: registry.clone(),
    };
    let settings = wanted.settings(role, &catalog, server).map_err(Stopped::Fatal)?;
    let identity = Identity {
        id: place.id,
        secret: rand::random(),
        database: wanted.database,
        client: Some(client.address),
        server: Some(client.local),
        started: now(),
    };
    let shared = Arc::new(Shared::new(
        identity,
        settings,
        catalog.clone(),
        Arc::downgrade(&server.services),
    ));
    registry.enter(shared.clone());
    client.outbox.output.encoding = shared.settings.lock().current().style.encoding;
    for setting in SETTINGS.iter().filter(|setting| setting.is_reported) {
        client
            .outbox
            .output
            .parameter_status(setting.name, &shared.show(setting.name).unwrap_or_default());
    }
    client.outbox.output.backend_key(place.id, &shared.identity.secret);
    Ok((shared, place))
}

/// What a startup packet asks for.
struct Wanted {
    user: String,
    database: String,
    settings: Vec<(String, String)>,
}

impl Wanted {
    fn new(parameters: Vec<(String, String)>) -> SqlResult<Wanted> {
        let (mut user, mut database, mut settings) = (None, None, Vec::new());
        for (name, value) in parameters {
            match name.as_str() {
                "user" => user = Some(value),
                "database" => database = Some(value).filter(|name| !name.is_empty()),
                "options" => settings.extend(startup::options(&value)?),
                "replication" if matches!(value.as_str(), "false" | "off" | "no" | "0") => {}
                "replication" => return Err(SqlError::unsupported("replication")),
                name if name.starts_with("_pq_.") => {}
                _ => settings.push((name, value)),
            }
        }
        let user = user.filter(|name| !name.is_empty()).ok_or_else(|| {
            SqlError::new(
                SqlState::INVALID_AUTHORIZATION_SPECIFICATION,
                "no PostgreSQL user name specified in startup packet",
            )
        })?;
        Ok(Wanted {
            database: database.unwrap_or_else(|| user.clone()),
            user,
            settings,
        })
    }

    fn settings(&self, role: &Role, catalog: &Catalog, server: &Server) -> SqlResult<Settings> {
        let mut settings = Settings::of_role(role.id, catalog);
        settings.set_base("max_connections", &server.services.registry.count_max().to_string());
        let reserved_count = server.services.registry.reserved_count();
        settings.set_base("superuser_reserved_connections", &reserved_count.to_string());
        settings.set_base(
            "authentication_timeout",
            &server.authentication_timeout.as_secs().to_string(),
        );
        settings.set_base("ssl", if server.tls.is_some() { "on" } else { "off" });
        // The last one counts.
        let database = catalog.database(&self.database);
        let stored = [
            (Source::Database, database.map(|database| &database.settings)),
            (Source::Role, role.settings.get(&0)),
            (
                Source::RoleInDatabase,
                database.and_then(|database| role.settings.get(&database.id)),
            ),
        ];
        for (source, list) in stored {
            for (name, value) in list.into_iter().flatten() {
                // They were checked when they were made; one that is refused now must not lock everybody out.
                if let Err(error) = settings.set_startup(name, value, source, catalog) {
                    tracing::warn!(%error, setting = %name, "a setting of a role or database is left out");
                }
            }
        }
        for (name, value) in &self.settings {
            settings.set_startup(name, value, Source::Client, catalog)?;
        }
        Ok(settings)
    }
}

fn check_role<'a>(catalog: &'a Catalog, wanted: &Wanted) -> SqlResult<&'a Role> {
    let role = credentials::may_log_in(catalog.role(&wanted.user), &wanted.user)?;
    let database = &wanted.database;
    let Some(found) = catalog.database(database) else {
        return Err(SqlError::new(
            SqlState::INVALID_CATALOG_NAME,
            format!("database \"{database}\" does not exist"),
        ));
    };
    if !catalog.may(role.id, found.guarded(), acl::CONNECT) {
        let message = format!("permission denied for database \"{database}\"");
        return Err(
            SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, message).detail("User does not have CONNECT privilege.")
        );
    }
    Ok(role)
}

/// A fatal error.
pub fn fatal(code: SqlState, message: impl Into<String>) -> Stopped {
    Stopped::Fatal(SqlError::new(code, message))
}
