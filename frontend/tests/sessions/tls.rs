//! Encrypted connections. The certificate beside this file is for this test alone: self-signed, for localhost.

#![allow(clippy::unwrap_used, reason = "a test: a panic is how it fails")]

use std::path::Path;
use std::sync::Arc;

use crate::client::{Client, Node};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, ServerName};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

fn file(name: &str) -> String {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/sessions/tls")
        .join(name)
        .display()
        .to_string()
}

/// A checkout gives the key a mode that the server refuses, so it gets a copy.
async fn node_with_tls(more: &[&str]) -> Node {
    let folder = tempfile::tempdir().unwrap();
    let key = std::fs::read_to_string(file("key.pem")).unwrap();
    let key = crate::secured::file(folder.path(), "key.pem", &key, 0o600).unwrap();
    Node::start_with(&[&["--tls-cert", &file("cert.pem"), "--tls-key", &key], more].concat()).await
}

fn connector(protocols: &[&str]) -> TlsConnector {
    let mut roots = RootCertStore::empty();
    roots
        .add(CertificateDer::from_pem_file(file("cert.pem")).unwrap())
        .unwrap();
    let mut config = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    config.alpn_protocols = protocols.iter().map(|name| name.as_bytes().to_vec()).collect();
    TlsConnector::from(Arc::new(config))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_can_be_encrypted() {
    let node = node_with_tls(&[]).await;
    let mut client = Client::open(node.running.sql).await;
    client
        .write(&[&8_u32.to_be_bytes()[..], &80_877_103_u32.to_be_bytes()].concat())
        .await;
    assert_eq!(client.stream.read_u8().await.unwrap(), b'S');
    let name = ServerName::try_from("localhost").unwrap();
    let mut stream = connector(&[]).connect(name, client.stream).await.unwrap();
    let parameters = b"\0\x03\0\0user\0cambium\0\0";
    stream
        .write_all(&[&(parameters.len() as u32 + 4).to_be_bytes()[..], parameters].concat())
        .await
        .unwrap();
    let mut answer = [0; 9];
    stream.read_exact(&mut answer).await.unwrap();
    assert_eq!(&answer, b"R\0\0\0\x08\0\0\0\0");
}

#[tokio::test(flavor = "multi_thread")]
async fn bytes_before_encryption_are_refused() {
    let node = node_with_tls(&[]).await;
    let mut client = Client::open(node.running.sql).await;
    client
        .write(&[&8_u32.to_be_bytes()[..], &80_877_103_u32.to_be_bytes(), b"early"].concat())
        .await;
    let error = client.read().await.unwrap();
    assert_eq!((error.tag, error.text().as_str()), ('E', "08P01"));
}

#[tokio::test(flavor = "multi_thread")]
async fn tls_can_begin_directly_with_alpn() {
    let node = node_with_tls(&[]).await;
    for (protocols, first_tag) in [
        (&["http/1.1", "postgresql"][..], Some(b'R')),
        (&[], Some(b'E')),
        (&["http/1.1"], None),
    ] {
        let client = Client::open(node.running.sql).await;
        let name = ServerName::try_from("localhost").unwrap();
        let Ok(mut stream) = connector(protocols).connect(name, client.stream).await else {
            assert_eq!(first_tag, None, "{protocols:?}");
            continue;
        };
        if first_tag == Some(b'R') {
            assert_eq!(stream.get_ref().1.alpn_protocol(), Some(&b"postgresql"[..]));
            stream
                .write_all(b"\0\0\0\x16\0\x03\0\0user\0cambium\0\0")
                .await
                .unwrap();
        }
        assert_eq!(Some(stream.read_u8().await.unwrap()), first_tag, "{protocols:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn channel_binding_that_was_chosen_is_not_left_out() {
    let node = node_with_tls(&["--auth", "scram"]).await;
    for (mechanism, flag) in [
        ("SCRAM-SHA-256-PLUS", "n"),
        ("SCRAM-SHA-256", "y"),
        ("SCRAM-SHA-256", "p=tls-server-end-point"),
    ] {
        let client = Client::open(node.running.sql).await;
        let name = ServerName::try_from("localhost").unwrap();
        let mut stream = connector(&["postgresql"]).connect(name, client.stream).await.unwrap();
        let first = format!("{flag},,n=,r=abcdefghijklmnopqrstuvwx");
        let length = (first.len() as u32).to_be_bytes();
        let response = [mechanism.as_bytes(), b"\0", &length, first.as_bytes()].concat();
        let startup = b"\0\0\0\x16\0\x03\0\0user\0cambium\0\0";
        let sent = [&startup[..], &crate::client::frame(b'p', &response)].concat();
        stream.write_all(&sent).await.unwrap();
        let mut answer = Vec::new();
        stream.read_to_end(&mut answer).await.unwrap();
        let answer = String::from_utf8_lossy(&answer);
        assert!(
            answer.contains("SCRAM-SHA-256-PLUS") && answer.contains("C08P01"),
            "{flag}: {answer}"
        );
    }
}
