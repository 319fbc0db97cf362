//! A SQL session of the console: a client of the wire protocol, connected to this node by a pipe in memory.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use axum::http::StatusCode;
use bytes::BytesMut;
use planner::catalog::Role;
use planner::{SqlError, SqlState};
use postgres_protocol::message::backend::Message;
use postgres_protocol::message::frontend;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader, DuplexStream, ReadHalf, WriteHalf};
use tokio::sync::Mutex;
use tokio_util::sync::CancellationToken;

use super::answer::{Answer, Report, Status};
use super::refusal::Refusal;
use crate::connection::startup::Client;
use crate::connection::{self, Outbox, Reader};
use crate::server::Server;
use crate::session::shared::{Shared, Stop};

/// A session without a statement for this long is closed, so that a page that is gone does not keep its locks.
const IDLE_MAX: Duration = Duration::from_secs(15 * 60);
const PIPE_BYTES: usize = 64 * 1024;
/// A message's tag and length.
const HEADER_BYTES: usize = 5;

/// A session's `pg_backend_pid()`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Deserialize, Serialize)]
pub(super) struct SessionId(u32);

/// What a cancel request names.
#[derive(Clone, Copy, Default)]
struct Key {
    id: SessionId,
    secret: [u8; 4],
}

/// An open session. Dropping it rolls back its transaction.
pub(super) struct Session {
    key: Key,
    /// Locked while a statement runs; `None` once the session has ended.
    pipe: Mutex<Option<Pipe>>,
    closed: CancellationToken,
    shared: Weak<Shared>,
}

/// Terminates a session when dropped. A statement that blocks its thread, as `pg_sleep` does, would not notice that
/// the pipe is closed, and would keep its locks.
struct Abandon<'a>(&'a Weak<Shared>);

impl Drop for Abandon<'_> {
    fn drop(&mut self) {
        if let Some(shared) = self.0.upgrade() {
            shared.stop(Stop::Terminate);
        }
    }
}

struct Pipe {
    incoming: Incoming,
    outgoing: WriteHalf<DuplexStream>,
    used: Instant,
}

struct Incoming {
    reader: BufReader<ReadHalf<DuplexStream>>,
    key: Key,
}

impl Session {
    /// Opens a session of a role that has been authenticated.
    pub(super) async fn open(
        server: Arc<Server>,
        role: &Role,
        database: &str,
        peer: SocketAddr,
    ) -> Result<Session, Refusal> {
        let (ours, theirs) = tokio::io::duplex(PIPE_BYTES);
        let (read, write) = tokio::io::split(theirs);
        let client = Client {
            reader: Reader::new(Box::new(read)),
            outbox: Outbox::new(Box::new(write)),
            address: peer,
            local: (Ipv4Addr::UNSPECIFIED, 0).into(),
            certificate: None,
            encryption: planner::system::Encryption::Plain,
            authenticated_role: Some(role.id),
        };
        let parameters = [
            ("user", role.name.as_str()),
            ("database", database),
            ("application_name", "cambium console"),
            ("client_encoding", "UTF8"),
        ];
        let parameters = parameters.map(|(name, value)| (name.to_owned(), value.to_owned()));
        tokio::spawn(connection::serve_in_process(client, parameters.into(), server.clone()));

        let (read, outgoing) = tokio::io::split(ours);
        let mut incoming = Incoming {
            reader: BufReader::new(read),
            key: Key::default(),
        };
        if let Some(error) = incoming.answer().await.error {
            return Err(error.into());
        }
        let shared = server.services.registry.get(incoming.key.id.0);
        Ok(Session {
            shared: shared.as_ref().map_or_else(Weak::new, Arc::downgrade),
            key: incoming.key,
            pipe: Mutex::new(Some(Pipe {
                incoming,
                outgoing,
                used: Instant::now(),
            })),
            closed: CancellationToken::new(),
        })
    }

    pub(super) fn id(&self) -> SessionId {
        self.key.id
    }

    /// Runs a text of SQL as a simple query. If the caller stops waiting, the session ends.
    pub(super) async fn query(&self, sql: &str) -> Result<Answer, Refusal> {
        let request = encode(sql)?;
        let Ok(mut slot) = self.pipe.try_lock() else {
            let message = "the session is running another statement";
            return Err(Refusal::new(StatusCode::CONFLICT, SqlState("55006"), message));
        };
        // Taken out, so that a pipe with half an answer in it is never used again.
        let mut pipe = slot.take().ok_or_else(Refusal::session_ended)?;
        let (started, abandon) = (Instant::now(), Abandon(&self.shared));
        // Both at once: the server may be blocked on notifications that nobody has read. A write fails only if the
        // session has ended, and then the answer says why.
        let exchange = async { tokio::join!(pipe.outgoing.write_all(&request), pipe.incoming.answer()).1 };
        let Some(mut answer) = self.closed.run_until_cancelled(exchange).await else {
            let message = "the session was closed while the statement ran";
            return Err(Refusal::new(StatusCode::GONE, SqlState::CONNECTION_FAILURE, message));
        };
        std::mem::forget(abandon);
        answer.elapsed_ms = started.elapsed().as_secs_f64() * 1000.0;
        if answer.status != Status::Closed {
            pipe.used = Instant::now();
            *slot = Some(pipe);
        }
        Ok(answer)
    }

    /// Cancels the running statement, if there is one.
    pub(super) async fn cancel(&self, server: &Server) {
        crate::peers::cancel(&server.services, self.key.id.0, &self.key.secret).await;
    }

    /// Interrupts the running statement, whose request would otherwise keep the session alive.
    pub(super) fn close(&self) {
        self.closed.cancel();
    }

    pub(super) fn is_running(&self) -> bool {
        self.pipe.try_lock().is_err()
    }

    /// Whether it has ended, or has been idle for too long.
    pub(super) fn is_expired(&self, now: Instant) -> bool {
        let is_stale = |pipe: &Pipe| now.duration_since(pipe.used) > IDLE_MAX;
        self.pipe
            .try_lock()
            .is_ok_and(|slot| slot.as_ref().is_none_or(is_stale))
    }
}

/// A Query, and a CopyFail that ends a COPY FROM STDIN in it and is otherwise ignored.
fn encode(sql: &str) -> Result<BytesMut, SqlError> {
    let mut request = BytesMut::new();
    frontend::query(sql, &mut request)
        .and_then(|()| frontend::copy_fail("the console has no standard input", &mut request))
        .map_err(|_| {
            let message = "invalid byte sequence for encoding \"UTF8\": 0x00";
            SqlError::new(SqlState::CHARACTER_NOT_IN_REPERTOIRE, message)
        })?;
    Ok(request)
}

impl Incoming {
    /// Reads up to ReadyForQuery, or to the end of the session. In the second case the answer has an error.
    async fn answer(&mut self) -> Answer {
        let mut answer = Answer::default();
        if self.collect(&mut answer).await.is_err() && answer.error.is_none() {
            answer.error = Some(Report::error(SqlState::CONNECTION_FAILURE, "the session has ended"));
        }
        answer
    }

    async fn collect(&mut self, answer: &mut Answer) -> io::Result<()> {
        while answer.status == Status::Closed {
            match self.message(answer).await? {
                Some(Message::BackendKeyData(body)) => {
                    self.key = Key {
                        id: SessionId(body.process_id() as u32),
                        secret: body.secret_key().to_be_bytes(),
                    };
                }
                Some(Message::ParameterStatus(body))
                    if body.name()? == "client_encoding" && body.value()? != "UTF8" =>
                {
                    let message = "the console supports only the client encoding UTF8, and has closed the session";
                    answer.error = Some(Report::error(SqlState::FEATURE_NOT_SUPPORTED, message));
                    break;
                }
                Some(message) => answer.add(message)?,
                None => {}
            }
        }
        Ok(())
    }

    /// The next message; `None` if the answer has no room for it.
    async fn message(&mut self, answer: &mut Answer) -> io::Result<Option<Message>> {
        let mut header = [0; HEADER_BYTES];
        self.reader.read_exact(&mut header).await?;
        let [tag, length @ ..] = header;
        let size = (u32::from_be_bytes(length) as usize).saturating_sub(length.len());
        if !answer.admit(tag, size) {
            return self.skip(size).await.map(|()| None);
        }
        let mut frame = BytesMut::from(&header[..]);
        frame.resize(HEADER_BYTES + size, 0);
        self.reader.read_exact(&mut frame[HEADER_BYTES..]).await?;
        Message::parse(&mut frame)
    }

    async fn skip(&mut self, mut size: usize) -> io::Result<()> {
        while size > 0 {
            let step = self.reader.fill_buf().await?.len().min(size);
            if step == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            self.reader.consume(step);
            size -= step;
        }
        Ok(())
    }
}
