//! SQL sessions of the API, connected to this node by a pipe in memory, and kept for a moment between requests.

use std::error::Error;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use bytes::BytesMut;
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::task::JoinHandle;
use tokio_postgres::types::{Format, IsNull, ToSql, Type, to_sql_checked};
use tokio_postgres::{Client, Config, NoTls, Row, RowStream};

use super::caller::Caller;
use super::problem::{Outcome, Problem};
use crate::connection::{self, Outbox, Reader, startup};
use crate::server::Server;

const PIPE_BYTES: usize = 64 << 10;
/// How long after its start a session takes requests. That bounds how long it keeps its place among the connections, and how
/// late ALTER ROLE … SET takes effect.
const AGE_MAX: Duration = Duration::from_secs(1);

/// An open session. Dropping it rolls back its transaction, even while a statement waits.
pub(super) struct Session {
    /// Weak, or an idle session would keep a stopping node from closing its storage.
    server: Weak<Server>,
    pub(super) database: String,
    client: Client,
    connection: JoinHandle<Result<(), tokio_postgres::Error>>,
    owner: (u32, IpAddr),
    started: Instant,
}

impl Drop for Session {
    fn drop(&mut self) {
        self.connection.abort();
    }
}

/// A parameter as text, of whatever type the statement needs.
#[derive(Debug)]
struct Untyped<'a>(&'a str);

impl ToSql for Untyped<'_> {
    fn to_sql(&self, _: &Type, out: &mut BytesMut) -> Result<IsNull, Box<dyn Error + Sync + Send>> {
        out.extend_from_slice(self.0.as_bytes());
        Ok(IsNull::No)
    }

    fn accepts(_: &Type) -> bool {
        true
    }

    fn encode_format(&self, _: &Type) -> Format {
        Format::Text
    }

    to_sql_checked!();
}

impl Session {
    async fn open(caller: &Caller, database: &str) -> Outcome<Session> {
        let (ours, theirs) = tokio::io::duplex(PIPE_BYTES);
        let parameters = [
            ("user", caller.login.name.as_str()),
            ("database", database),
            ("application_name", "cambium document API"),
            ("client_encoding", "UTF8"),
            // Keys are listed as text, which must name the same row for every role.
            ("DateStyle", "ISO"),
            ("extra_float_digits", "1"),
        ];
        let parameters = parameters.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let (server, peer, role) = (caller.server.clone(), caller.peer, caller.login.role);
        tokio::spawn(async move {
            let Ok(stream) = past_startup(theirs).await else { return };
            let (read, write) = tokio::io::split(stream);
            let client = startup::Client {
                reader: Reader::new(Box::new(read)),
                outbox: Outbox::new(Box::new(write)),
                address: peer,
                local: (Ipv4Addr::UNSPECIFIED, 0).into(),
                certificate: None,
                encryption: planner::system::Encryption::Plain,
                authenticated_role: Some(role),
            };
            Box::pin(connection::serve_in_process(client, parameters.into(), server)).await;
        });
        let (client, connection) = Config::new().user("api").connect_raw(ours, NoTls).await?;
        Ok(Session {
            server: Arc::downgrade(&caller.server),
            database: database.to_owned(),
            client,
            connection: tokio::spawn(connection),
            owner: (role, peer.ip()),
            started: Instant::now(),
        })
    }

    pub(super) fn server(&self) -> Outcome<Arc<Server>> {
        self.server.upgrade().ok_or_else(Problem::not_serving)
    }

    /// Starts a statement.
    pub(super) async fn rows(&self, statement: &str, parameters: &[&str]) -> Outcome<RowStream> {
        let parameters = parameters.iter().map(|text| (Untyped(text), Type::UNKNOWN));
        let parameters: Vec<_> = parameters.collect();
        Ok(self.client.query_typed_raw(statement, parameters).await?)
    }

    /// Runs a statement that gives at most one row.
    pub(super) async fn row(&self, statement: &str, parameters: &[&str]) -> Outcome<Option<Row>> {
        let mut rows: Vec<Row> = futures::TryStreamExt::try_collect(self.rows(statement, parameters).await?).await?;
        Ok(rows.pop())
    }

    /// Runs BEGIN, COMMIT or ROLLBACK.
    pub(super) async fn control(&self, statement: &'static str) -> Outcome<()> {
        Ok(self.client.batch_execute(statement).await?)
    }

    fn is_usable(&self) -> bool {
        !self.client.is_closed() && self.started.elapsed() < AGE_MAX
    }
}

/// Skips the client library's startup message, and answers it with AuthenticationOk. The server begins after both.
async fn past_startup(mut stream: DuplexStream) -> std::io::Result<DuplexStream> {
    let mut message = vec![0; stream.read_u32().await? as usize - size_of::<u32>()];
    stream.read_exact(&mut message).await?;
    stream.write_all(b"R\0\0\0\x08\0\0\0\0").await?;
    Ok(stream)
}

/// The sessions that wait for a request.
#[derive(Default)]
pub(super) struct Pool(Mutex<Vec<Session>>);

impl Pool {
    /// Starts a task that closes old sessions for as long as the pool lives.
    pub(super) fn start() -> Arc<Pool> {
        let pool = Arc::new(Pool::default());
        let weak: Weak<Pool> = Arc::downgrade(&pool);
        tokio::spawn(async move {
            loop {
                tokio::time::sleep(AGE_MAX / 4).await;
                let Some(pool) = weak.upgrade() else { return };
                pool.0.lock().retain(Session::is_usable);
            }
        });
        pool
    }

    /// A session of the caller's in a database.
    pub(super) async fn take(&self, caller: &Caller, database: &str) -> Outcome<Session> {
        let owner = (caller.login.role, caller.peer.ip());
        let is_fit = |session: &Session| session.owner == owner && session.database == database && session.is_usable();
        let kept = {
            let mut idle = self.0.lock();
            idle.iter().position(is_fit).map(|at| idle.swap_remove(at))
        };
        match kept {
            Some(session) => Ok(session),
            None => Box::pin(Session::open(caller, database)).await,
        }
    }

    /// Keeps a session that is in no transaction (A2).
    pub(super) fn give_back(&self, session: Session) {
        if session.is_usable() {
            self.0.lock().push(session);
        }
    }
}
