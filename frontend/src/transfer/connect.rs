//! How the import and export tools reach a node's SQL port.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use bytes::BytesMut;
use clap::Args;
use rustls_pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_postgres::{Client, Config, NoTls};

use crate::server::http_port::host_of;
use crate::server::secrets;
use crate::tools::http_client::{PASSWORD_VARIABLE, connector};

const TIMEOUT: Duration = Duration::from_secs(20);

/// Where to connect, and as whom.
#[derive(Debug, Args)]
pub(super) struct Connect {
    /// SQL port of any node.
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:5432")]
    sql: String,
    /// The database.
    #[arg(long, value_name = "NAME", default_value = "cambium")]
    database: String,
    /// The role to log in as.
    #[arg(long, value_name = "ROLE", default_value = "cambium")]
    user: String,
    /// A file with that role's password [default: $CAMBIUM_PASSWORD]
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Connects with TLS, and trusts this PEM file: the node's --tls-cert, or the authority that signed it.
    #[arg(long, value_name = "FILE")]
    tls_ca: Option<PathBuf>,
}

impl Connect {
    /// Opens a session whose output formats are the standard ones, whatever the role's settings are.
    pub(super) async fn open(&self) -> Result<Client> {
        let opened = tokio::time::timeout(TIMEOUT, Box::pin(self.log_in())).await;
        let client = opened.with_context(|| self.silence())??;
        let formats = "SET DateStyle = ISO; SET IntervalStyle = postgres; SET extra_float_digits = 1";
        client.batch_execute(formats).await.map_err(server_error)?;
        Ok(client)
    }

    async fn log_in(&self) -> Result<Client> {
        let mut config = Config::new();
        config
            .user(&self.user)
            .dbname(&self.database)
            .application_name("cambium");
        if let Some(password) = secrets::line(self.password_file.as_deref(), secrets::read, PASSWORD_VARIABLE)? {
            config.password(password);
        }
        let mut stream = TcpStream::connect(&self.sql).await.with_context(|| self.silence())?;
        stream.set_nodelay(true)?;
        let Some(authority) = &self.tls_ca else {
            return start(&config, stream).await;
        };
        let mut request = BytesMut::new();
        postgres_protocol::message::frontend::ssl_request(&mut request);
        stream.write_all(&request).await?;
        ensure!(stream.read_u8().await? == b'S', "{} does not offer TLS", self.sql);
        let name = ServerName::try_from(host_of(&self.sql).unwrap_or_default())?;
        let stream = connector(authority)?.connect(name, stream).await;
        let stream = stream.with_context(|| format!("no TLS connection to {}", self.sql))?;
        start(&config, stream).await
    }

    fn silence(&self) -> String {
        format!(
            "no node answers at {}; name the SQL port of one with --sql HOST:PORT",
            self.sql
        )
    }
}

async fn start(config: &Config, stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static) -> Result<Client> {
    let started = config.connect_raw(stream, NoTls).await.map_err(server_error);
    let (client, connection) =
        started.context("cannot log in (see --database, --user, --password-file and --tls-ca)")?;
    tokio::spawn(connection);
    Ok(client)
}

/// An error of the server as its message, detail and SQLSTATE.
pub(super) fn server_error(error: tokio_postgres::Error) -> anyhow::Error {
    let Some(report) = error.as_db_error() else {
        return error.into();
    };
    let detail = report.detail().map(|detail| format!(". {detail}")).unwrap_or_default();
    anyhow!("{}{detail} ({})", report.message(), report.code().code())
}
