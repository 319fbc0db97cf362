//! MongoDB, and a load generator for it that costs as little as pgbench. A driver would take much of the shared processors.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use super::{PATIENCE, free_port, peer_program};

const OP_MSG: i32 = 2013;
/// The member `n: 1` of a reply: one document was written.
const ONE_WRITTEN: &[u8] = b"\x10n\0\x01\0\0\0";

/// The values of BSON that the workloads need.
pub enum Bson {
    Int(i32),
    Bool(bool),
    Text(String),
    Object(Vec<(String, Bson)>),
    Array(Vec<Bson>),
}

impl Bson {
    /// An object with these members, in this order.
    pub fn object<K: Into<String>>(members: impl IntoIterator<Item = (K, Bson)>) -> Bson {
        Bson::Object(members.into_iter().map(|(name, value)| (name.into(), value)).collect())
    }

    /// The type byte and the payload.
    fn encode(self) -> (u8, Vec<u8>) {
        let size = |bytes: usize| (bytes as i32).to_le_bytes();
        match self {
            Bson::Int(number) => (0x10, number.to_le_bytes().into()),
            Bson::Bool(truth) => (0x08, vec![truth.into()]),
            Bson::Text(text) => (0x02, [&size(text.len() + 1)[..], text.as_bytes(), &[0]].concat()),
            Bson::Array(elements) => (
                0x04,
                Bson::object((0..).map(|at: usize| at.to_string()).zip(elements))
                    .encode()
                    .1,
            ),
            Bson::Object(members) => {
                let mut body = Vec::new();
                for (name, value) in members {
                    let (kind, payload) = value.encode();
                    body.extend([&[kind][..], name.as_bytes(), &[0], &payload].concat());
                }
                (0x03, [&size(body.len() + 5)[..], &body, &[0]].concat())
            }
        }
    }
}

/// A running server with default settings.
pub struct MongoDb {
    process: Child,
    port: u16,
}

impl MongoDb {
    /// Starts it on an empty directory below `data`.
    ///
    /// # Errors
    /// If it is not installed or does not become ready.
    pub fn start(data: &Path) -> Result<MongoDb> {
        let (directory, port) = (data.join("mongodb"), free_port()?);
        std::fs::create_dir(&directory)?;
        let mut command = Command::new(peer_program("mongodb", "mongod")?);
        command.args([
            "--bind_ip",
            "127.0.0.1",
            "--nounixsocket",
            "--port",
            &port.to_string(),
            "--dbpath",
        ]);
        let process = command.arg(directory).stdout(Stdio::null()).spawn()?;
        let (server, started) = (MongoDb { process, port }, Instant::now());
        while server.connect().is_err() {
            ensure!(started.elapsed() < PATIENCE, "MongoDB does not start");
            std::thread::sleep(Duration::from_millis(100));
        }
        Ok(server)
    }

    /// Inserts a document.
    ///
    /// # Errors
    /// If it is refused.
    pub fn insert(&self, collection: &str, document: Bson) -> Result<()> {
        write(&mut self.connect()?, ("insert", collection), "documents", document)
    }

    /// The rate of updates of some clients. `update` gives the `_id` and the operators for a client's number and a counter.
    ///
    /// # Errors
    /// If one does not find its document.
    pub fn rate(
        &self,
        collection: &str,
        clients: i32,
        seconds: u64,
        update: &(dyn Fn(i32, i32) -> (i32, Bson) + Sync),
    ) -> Result<f64> {
        let streams = (0..clients).map(|_| self.connect()).collect::<Result<Vec<_>>>()?;
        let started = Instant::now();
        let work = |client: i32, mut stream: TcpStream| -> Result<i32> {
            let mut count = 0;
            while started.elapsed().as_secs() < seconds {
                let (id, operators) = update(client, count);
                let statement = Bson::object([("q", Bson::object([("_id", Bson::Int(id))])), ("u", operators)]);
                write(&mut stream, ("update", collection), "updates", statement)?;
                count += 1;
            }
            Ok(count)
        };
        let total = std::thread::scope(|scope| {
            let threads: Vec<_> = (0..)
                .zip(streams)
                .map(|(client, stream)| scope.spawn(move || work(client, stream)))
                .collect();
            threads
                .into_iter()
                .map(|thread| thread.join().expect("a client does not panic"))
                .sum::<Result<i32>>()
        })?;
        Ok(f64::from(total) / started.elapsed().as_secs_f64())
    }

    fn connect(&self) -> Result<TcpStream> {
        let stream = TcpStream::connect(("127.0.0.1", self.port))?;
        stream.set_nodelay(true)?;
        Ok(stream)
    }
}

/// Writes one document, and waits until the journal is on disk.
fn write(stream: &mut TcpStream, (verb, collection): (&str, &str), list: &str, item: Bson) -> Result<()> {
    let (_, command) = Bson::object([
        (verb, Bson::Text(collection.into())),
        (list, Bson::Array(vec![item])),
        (
            "writeConcern",
            Bson::object([("w", Bson::Int(1)), ("j", Bson::Bool(true))]),
        ),
        ("$db", Bson::Text("bench".into())),
    ])
    .encode();
    // Size, request id, answered id, operation, flags; then the kind of the only section.
    let header = [command.len() as i32 + 21, 1, 0, OP_MSG, 0]
        .map(i32::to_le_bytes)
        .concat();
    stream.write_all(&[&header[..], &[0], &command].concat())?;
    let mut size = [0; 4];
    stream.read_exact(&mut size)?;
    let mut reply = vec![0; (u32::from_le_bytes(size) as usize).saturating_sub(size.len())];
    stream.read_exact(&mut reply)?;
    let has = |part: &[u8]| reply.windows(part.len()).any(|window| window == part);
    ensure!(
        has(ONE_WRITTEN) && !has(b"errmsg"),
        "MongoDB: {}",
        String::from_utf8_lossy(&reply)
    );
    Ok(())
}

impl Drop for MongoDb {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
