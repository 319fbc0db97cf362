//! Backups in S3-compatible storage: SeaweedFS, on loopback.

use std::fs::File;
use std::io::{ErrorKind, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

use anyhow::{Result, ensure};
use tests::ports::Ports;

use super::{Location, answers_of, cambium, eventually, refused, run, single_node};

const IDENTITIES: &str = r#"{"identities": [{"name": "test", "actions": ["Admin", "Read", "Write", "List"],
    "credentials": [{"accessKey": "key", "secretKey": "secret"}]}]}"#;
/// Each listens on two consecutive ports: HTTP and gRPC.
const SERVICES: [&str; 4] = ["s3", "filer", "master", "volume"];

struct Seaweed {
    process: Child,
    ports: Ports,
}

/// Where `scripts/install tests` puts the program, or else its name.
fn weed() -> PathBuf {
    let cache = || Some(Path::new(&std::env::var_os("HOME")?).join(".cache/cambium/seaweedfs"));
    let folder = std::env::var_os("CAMBIUM_SEAWEEDFS").map(PathBuf::from).or_else(cache);
    let installed = folder.map(|folder| folder.join("bin/weed"));
    installed.filter(|path| path.exists()).unwrap_or_else(|| "weed".into())
}

impl Seaweed {
    /// Starts a server with the bucket `backups`.
    async fn start(directory: &Path) -> Result<Seaweed> {
        let ports = Ports::reserve(2 * SERVICES.len() as u16)?;
        std::fs::write(directory.join("s3.json"), IDENTITIES)?;
        let mut command = Command::new(weed());
        command.current_dir(directory).env("HOME", directory);
        command.args(["-logtostderr", "server", "-dir=.", "-s3", "-s3.config=s3.json"]);
        command.args(["-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false"]);
        command.args(["-master.peers=none", "-master.volumeSizeLimitMB=64", "-volume.max=32"]);
        command.args(["-volume.minFreeSpace=0", "-s3.port.iceberg=0"]);
        command.args(["-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock"]);
        for (service, port) in SERVICES.iter().zip((ports.first()..).step_by(2)) {
            command.args([
                format!("-{service}.port={port}"),
                format!("-{service}.port.grpc={}", port + 1),
            ]);
        }
        let log = File::create(directory.join("weed.log"))?;
        let process = command.stdout(log.try_clone()?).stderr(log).spawn()?;
        let server = Seaweed { process, ports };
        eventually(async || {
            TcpStream::connect(("127.0.0.1", server.ports.first()))?;
            server.ask_filer("POST", "/buckets/backups/")
        })
        .await?;
        Ok(server)
    }

    fn ask_filer(&self, method: &str, path: &str) -> Result<()> {
        let mut stream = TcpStream::connect(("127.0.0.1", self.ports.first() + 2))?;
        write!(stream, "{method} {path} HTTP/1.0\r\ncontent-length: 0\r\n\r\n")?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer)?;
        ensure!(answer.starts_with("HTTP/1.0 20"), "{answer}");
        Ok(())
    }

    fn run(&self, mut command: Command, secret: &str) -> Result<String> {
        command.env("AWS_ENDPOINT_URL", format!("http://127.0.0.1:{}", self.ports.first()));
        run(command.envs([("AWS_ACCESS_KEY_ID", "key"), ("AWS_SECRET_ACCESS_KEY", secret)]))
    }
}

impl Drop for Seaweed {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
        // It has no option for the place of these.
        for (service, port) in SERVICES.iter().zip((self.ports.first() + 1..).step_by(2)) {
            let _ = std::fs::remove_file(format!("/tmp/seaweedfs-{service}-grpc-{port}.sock"));
        }
    }
}

#[tokio::test]
async fn full_and_incremental_backups_go_to_a_bucket_and_come_back() -> Result<()> {
    if tests::is_missing("SeaweedFS (weed)", Command::new(weed()).arg("version")) {
        return Ok(());
    }
    let directory = tempfile::tempdir()?;
    let s3 = Seaweed::start(directory.path()).await?;
    let (cluster, client, _) = single_node(&[]).await?;
    let (location, port) = (Location("s3://backups/bank/east".into()), cluster.http_port(1));
    // Enough for several pages, batches and files.
    let table = "CREATE TABLE t AS SELECT n, repeat(md5(n::text), 10000) AS filler FROM generate_series(1, 16) n";
    client.batch_execute(table).await?;
    refused(s3.run(location.backup_command(port, &[])?, "wrong"), "403")?;
    s3.run(location.backup_command(port, &[])?, "secret")?;
    client.batch_execute("DELETE FROM t WHERE n % 2 = 0").await?;
    let output = s3.run(location.backup_command(port, &["--incremental"])?, "secret")?;
    ensure!(output.contains("Backup 2 (incremental"), "{output}");

    let verify = || {
        s3.run(
            cambium(&["backup", "verify", "--from", "s3://backups/bank/east/"])?,
            "secret",
        )
    };
    assert_eq!(verify()?, "Backup 1 is intact\nBackup 2 is intact\n");
    let data = cluster.directory().join("restored");
    s3.run(location.restore_command(&data, &[])?, "secret")?;
    let read = ["SELECT sum(n), bool_and(filler = repeat(md5(n::text), 10000)) FROM t"];
    assert_eq!(answers_of(&data, &read).await?, ["64|t"]);

    s3.ask_filer("DELETE", "/buckets/backups/bank/east/000002.manifest")?;
    refused(verify(), "s3://backups/bank/east/000002.manifest: the file is missing")?;
    cluster.finish().await
}

/// The endpoint and the metadata service are both a socket of this test, which nobody may call.
#[test]
fn without_credentials_the_metadata_service_is_not_asked() -> Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    listener.set_nonblocking(true)?;
    let url = format!("http://{}", listener.local_addr()?);
    let mut command = cambium(&["backup", "list", "--from", "s3://backups"])?;
    command.envs([("AWS_ENDPOINT_URL", &url), ("AWS_METADATA_ENDPOINT", &url)]);
    refused(run(&mut command), "no credentials for S3")?;
    ensure!(
        listener
            .accept()
            .is_err_and(|error| error.kind() == ErrorKind::WouldBlock)
    );
    Ok(())
}
