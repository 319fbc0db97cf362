//! A blocking client that sends a statement and collects its answer separately, since the statement may wait for a lock.
//!
//! tokio-postgres hides command tags and the transaction status, and cannot leave a parameter's type to the server and
//! still send it as text. So this uses the message codec below it.

use std::collections::HashMap;
use std::fmt;
use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail, ensure};
use bytes::BytesMut;
use fallible_iterator::FallibleIterator;
use postgres_protocol::IsNull;
use postgres_protocol::message::backend::{ErrorResponseBody, Message};
use postgres_protocol::message::frontend;
use tests::PATIENCE;

use crate::history::Protocol;

/// Types from here on are defined by users, and have other OIDs on each server.
pub const FIRST_USER_OID: u32 = 16384;

/// A bound parameter.
#[derive(Clone, Debug, PartialEq)]
pub struct Parameter {
    /// Declared type, or 0.
    pub oid: u32,
    pub value: Option<String>,
}

impl Parameter {
    /// Integers travel in binary, as psycopg and JDBC send them.
    fn binary(&self) -> Option<Vec<u8>> {
        let value = self.value.as_deref()?;
        match self.oid {
            20 => Some(value.parse::<i64>().ok()?.to_be_bytes().into()),
            21 => Some(value.parse::<i16>().ok()?.to_be_bytes().into()),
            23 => Some(value.parse::<i32>().ok()?.to_be_bytes().into()),
            _ => None,
        }
    }

    fn type_name(&self) -> String {
        let name = match self.oid {
            0 => "unknown",
            16 => "bool",
            20 => "int8",
            21 => "int2",
            23 => "int4",
            25 => "text",
            114 => "json",
            701 => "float8",
            1007 => "int4[]",
            1009 => "text[]",
            1043 => "varchar",
            1082 => "date",
            1114 => "timestamp",
            1184 => "timestamptz",
            1186 => "interval",
            1700 => "numeric",
            3802 => "jsonb",
            other => return format!("oid_{other}"),
        };
        name.into()
    }
}

/// A statement as it is sent.
#[derive(Clone, Debug, PartialEq)]
pub struct Request {
    pub text: String,
    pub parameters: Vec<Parameter>,
    pub protocol: Protocol,
}

/// SQL that psql can run. The extended protocol is shown as PREPARE and EXECUTE.
impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.protocol == Protocol::Simple {
            return write!(f, "{};", self.text);
        }
        let list = |item: fn(&Parameter) -> String| match self.parameters.as_slice() {
            [] => String::new(),
            all => format!(" ({})", all.iter().map(item).collect::<Vec<_>>().join(", ")),
        };
        let types = list(Parameter::type_name);
        let values = list(|parameter| match &parameter.value {
            Some(value) => format!("'{}'", value.replace('\'', "''")),
            None => "NULL".into(),
        });
        let (text, protocol) = (&self.text, self.protocol);
        write!(
            f,
            "PREPARE p{types} AS {text}; EXECUTE p{values}; DEALLOCATE p; /* {protocol:?} Parse and Bind */"
        )
    }
}

/// The answer to a statement.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Reply {
    /// Names and type OIDs.
    pub columns: Vec<(String, u32)>,
    pub rows: Vec<Vec<Option<String>>>,
    pub tag: String,
    /// SQLSTATE and message.
    pub error: Option<(String, String)>,
    /// Whether the error came in the extended protocol before BindComplete.
    pub is_refused_at_bind: bool,
}

impl Reply {
    /// Whether a prepared statement was refused because its columns have changed. That is 0A000 too.
    pub fn is_stale_plan(&self) -> bool {
        self.error
            .as_ref()
            .is_some_and(|(_, message)| message.starts_with("cached plan"))
    }

    /// The SQLSTATE, if the statement failed.
    pub fn code(&self) -> Option<&str> {
        self.error.as_ref().map(|(code, _)| code.as_str())
    }
}

impl fmt::Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some((code, message)) = &self.error {
            return write!(f, "ERROR {code} {message}");
        }
        write!(f, "{}", self.tag)?;
        for (name, oid) in &self.columns {
            write!(f, " {name}:{oid}")?;
        }
        for row in &self.rows {
            let values: Vec<_> = row.iter().map(|value| value.as_deref().unwrap_or("NULL")).collect();
            write!(f, "\n    {}", values.join(" | "))?;
        }
        Ok(())
    }
}

/// Transaction status.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    Idle,
    Open,
    Failed,
}

/// A session.
pub struct Connection {
    pub pid: i32,
    /// As of the last complete reply.
    pub status: Status,
    stream: TcpStream,
    input: BytesMut,
    reply: Reply,
    /// Names of prepared statements, by text and parameter types.
    prepared: HashMap<(String, Vec<u32>), String>,
    /// The named statement whose Parse is not answered yet.
    parsing: Option<((String, Vec<u32>), String)>,
    /// Whether a Bind is not answered yet.
    is_binding: bool,
    /// The name of the running statement, or nothing.
    running: String,
    /// The columns of each named statement. They must never change, since clients keep their description.
    columns: HashMap<String, Vec<(String, u32)>>,
}

impl Connection {
    /// Connects with the parameters of a startup message.
    pub fn open(port: u16, parameters: &[(&str, &str)]) -> Result<Connection> {
        let mut stream = TcpStream::connect(("127.0.0.1", port))?;
        stream.set_nodelay(true)?;
        let mut output = BytesMut::new();
        frontend::startup_message(parameters.iter().copied(), &mut output)?;
        stream.write_all(&output)?;
        let mut connection = Connection {
            pid: 0,
            status: Status::Idle,
            stream,
            input: BytesMut::new(),
            reply: Reply::default(),
            prepared: HashMap::new(),
            parsing: None,
            is_binding: false,
            running: String::new(),
            columns: HashMap::new(),
        };
        connection.receive(PATIENCE)?.context("no answer to a new connection")?;
        Ok(connection)
    }

    /// Runs a simple query that has to succeed without waiting.
    pub fn execute(&mut self, text: &str) -> Result<Reply> {
        self.send(&Request {
            text: text.into(),
            parameters: Vec::new(),
            protocol: Protocol::Simple,
        })?;
        match self.receive(PATIENCE)? {
            Some(reply) if reply.error.is_none() => Ok(reply),
            Some(reply) => bail!("{text}: {reply}"),
            None => bail!("{text}: no answer"),
        }
    }

    /// Sends a statement.
    pub fn send(&mut self, request: &Request) -> Result<()> {
        let mut output = BytesMut::new();
        match request.protocol {
            Protocol::Simple => frontend::query(&request.text, &mut output)?,
            Protocol::Unnamed | Protocol::Named => self.extended(request, &mut output)?,
        }
        Ok(self.stream.write_all(&output)?)
    }

    fn extended(&mut self, request: &Request, output: &mut BytesMut) -> Result<()> {
        let types: Vec<u32> = request.parameters.iter().map(|parameter| parameter.oid).collect();
        let key = (request.text.clone(), types.clone());
        let name = match (request.protocol, self.prepared.get(&key)) {
            (Protocol::Named, Some(name)) => name.clone(),
            (Protocol::Named, None) => {
                let name = format!("s{}", self.prepared.len());
                frontend::parse(&name, &request.text, types, output)?;
                self.parsing = Some((key, name.clone()));
                name
            }
            (Protocol::Simple | Protocol::Unnamed, _) => {
                frontend::parse("", &request.text, types, output)?;
                String::new()
            }
        };
        let parameters = &request.parameters;
        let formats = parameters.iter().map(|value| i16::from(value.binary().is_some()));
        let write = |parameter: &Parameter, output: &mut BytesMut| {
            let Some(text) = &parameter.value else {
                return Ok(IsNull::Yes);
            };
            output.extend_from_slice(parameter.binary().as_deref().unwrap_or(text.as_bytes()));
            Ok(IsNull::No)
        };
        frontend::bind("", &name, formats, parameters, write, None, output).map_err(|_| anyhow!("Bind is too long"))?;
        frontend::describe(b'P', "", output)?;
        frontend::execute("", 0, output)?;
        frontend::sync(output);
        self.running = name;
        self.is_binding = true;
        Ok(())
    }

    /// Returns the reply to what was sent, or `None` if the server is silent for so long. It can then be called again.
    pub fn receive(&mut self, silence_max: Duration) -> Result<Option<Reply>> {
        self.stream.set_read_timeout(Some(silence_max))?;
        let mut chunk = [0; 8192];
        loop {
            while let Some(message) = Message::parse(&mut self.input)? {
                if let Some(reply) = self.take(message)? {
                    return Ok(Some(reply));
                }
            }
            match self.stream.read(&mut chunk) {
                Ok(0) => bail!("the server closed the connection; {}", self.reply),
                Ok(size) => self.input.extend_from_slice(&chunk[..size]),
                Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => {
                    return Ok(None);
                }
                Err(error) => return Err(error.into()),
            }
        }
    }

    fn take(&mut self, message: Message) -> Result<Option<Reply>> {
        match message {
            Message::BackendKeyData(key) => self.pid = key.process_id(),
            Message::ParseComplete => self.prepared.extend(self.parsing.take()),
            Message::BindComplete => self.is_binding = false,
            Message::RowDescription(description) => {
                let builtin = |oid| if oid < FIRST_USER_OID { oid } else { FIRST_USER_OID };
                let fields = description.fields();
                self.reply.columns = fields
                    .map(|field| Ok((field.name().to_owned(), builtin(field.type_oid()))))
                    .collect()?;
                if !self.running.is_empty() {
                    let first = self
                        .columns
                        .entry(self.running.clone())
                        .or_insert_with(|| self.reply.columns.clone());
                    ensure!(
                        *first == self.reply.columns,
                        "a prepared statement that changes its columns"
                    );
                }
            }
            Message::DataRow(row) => {
                let text = |range: std::ops::Range<usize>| String::from_utf8_lossy(&row.buffer()[range]).into_owned();
                let values = row.ranges().map(|range| Ok(range.map(text))).collect()?;
                self.reply.rows.push(values);
            }
            Message::CommandComplete(body) => self.reply.tag = body.tag()?.into(),
            Message::ErrorResponse(body) => self.reply.error = Some((field(&body, b'C')?, field(&body, b'M')?)),
            Message::ReadyForQuery(body) => {
                self.parsing = None;
                self.reply.is_refused_at_bind = std::mem::take(&mut self.is_binding);
                self.running.clear();
                self.status = match body.status() {
                    b'T' => Status::Open,
                    b'E' => Status::Failed,
                    _ => Status::Idle,
                };
                return Ok(Some(std::mem::take(&mut self.reply)));
            }
            _ => {}
        }
        Ok(None)
    }
}

fn field(error: &ErrorResponseBody, kind: u8) -> Result<String> {
    let field = error.fields().find(|field| Ok(field.type_() == kind))?;
    Ok(String::from_utf8_lossy(field.context("an error lacks a field")?.value_bytes()).into_owned())
}
