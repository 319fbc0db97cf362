//! A TLS session in the words of `pg_stat_ssl`.

use planner::system::Encryption;
use tokio_rustls::rustls::ServerConnection;

/// The version and cipher suite of a finished handshake.
pub(super) fn describe(connection: &ServerConnection) -> Encryption {
    let version = connection.protocol_version().and_then(|version| version.as_str());
    let suite = connection
        .negotiated_cipher_suite()
        .and_then(|suite| suite.suite().as_str());
    Encryption::Tls {
        // rustls spells them `TLSv1_3` and `TLS13_AES_256_GCM_SHA384`.
        version: version.unwrap_or_default().replace('_', "."),
        cipher: suite.unwrap_or_default().replace("TLS13_", "TLS_"),
    }
}
