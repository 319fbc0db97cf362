//! Authenticate: trust on loopback, SCRAM-SHA-256 everywhere else.
//!
//! pgwire's SCRAM core does the exchange from the verifier the catalog keeps (PostgreSQL's text form), so that no password
//! is ever on the server. A role that does not exist or has no password goes through the same exchange with a made-up
//! verifier: an outsider cannot tell the difference.

use bytes::Bytes;
use pgwire::api::auth::sasl::scram::ScramServerAuth;
use pgwire::messages::startup::Authentication;
use planner::catalog::Role;
use planner::{SqlResult, SqlState};

use super::startup::{Client, fatal};
use super::{Stopped, Work};
use crate::server::Server;
use crate::server::credentials::{self, Verifier};
use crate::wire::Body;
use crate::wire::body::violation;

const MECHANISM: &str = "SCRAM-SHA-256";
const MECHANISM_PLUS: &str = "SCRAM-SHA-256-PLUS";

/// Makes sure a client is who it says. AuthenticationOk is in the outbox afterwards.
///
/// # Errors
/// Fatal 28P01 for a wrong password, 28000 for a role trust cannot find, 08P01 for a broken exchange.
pub async fn authenticate(client: &mut Client, role: Option<&Role>, user: &str, server: &Server) -> Work<()> {
    if credentials::is_trusted(server, client.address, role) {
        if role.is_none() {
            credentials::may_log_in(role, user).map_err(Stopped::Fatal)?;
        }
    } else {
        scram(client, role, user).await?;
    }
    client.outbox.output.authentication(Authentication::Ok);
    Ok(())
}

async fn scram(client: &mut Client, role: Option<&Role>, user: &str) -> Work<()> {
    let verifier = Verifier::of(role, user);
    let is_known = verifier.is_known;
    let mut mechanisms = vec![MECHANISM.to_owned()];
    let mut core = ScramServerAuth::new();
    // A certificate that allows no channel binding was logged when it was read.
    if let Some(certificate) = &client.certificate
        && core.configure_certificate(certificate).is_ok()
    {
        mechanisms.insert(0, MECHANISM_PLUS.to_owned());
    }
    client
        .outbox
        .output
        .authentication(Authentication::SASL(mechanisms.clone()));
    let first = password_message(client).await?;
    let (mechanism, data) = initial_response(first).map_err(Stopped::Fatal)?;
    if !mechanisms.contains(&mechanism) {
        return Err(fatal(
            SqlState::PROTOCOL_VIOLATION,
            "client selected an invalid SASL authentication mechanism",
        ));
    }
    if (mechanism == MECHANISM_PLUS) != data.starts_with(b"p=") {
        let detail = "The channel binding flag does not match the selected mechanism.";
        return Err(Stopped::Fatal(violation("malformed SCRAM message").detail(detail)));
    }
    let malformed = |_| fatal(SqlState::PROTOCOL_VIOLATION, "malformed SCRAM message");
    let (challenge, exchange) = core
        .on_client_first_message_with_secret(&data, verifier.into_secret())
        .map_err(malformed)?;
    client
        .outbox
        .output
        .authentication(Authentication::SASLContinue(challenge.into()));
    let last = password_message(client).await?;
    match exchange.on_client_final_message(&last) {
        Ok(proof) if is_known => {
            client
                .outbox
                .output
                .authentication(Authentication::SASLFinal(proof.into()));
            Ok(())
        }
        _ => Err(Stopped::Fatal(credentials::wrong_password(user))),
    }
}

async fn password_message(client: &mut Client) -> Work<Bytes> {
    client.outbox.flush().await?;
    // The tag is checked before the body is read: other messages may be 1 GiB long, and this one 64 KiB.
    client.reader.await_input().await?;
    match client.reader.next_tag().unwrap_or_default() {
        b'p' => Ok(client.reader.frame().await?.body),
        tag => Err(fatal(
            SqlState::PROTOCOL_VIOLATION,
            format!("expected SASL response, got message type {tag}"),
        )),
    }
}

/// SASLInitialResponse: the mechanism and the client's first message.
fn initial_response(body: Bytes) -> SqlResult<(String, Bytes)> {
    let mut body = Body::new(body);
    let mechanism = body.text()?;
    let size = usize::try_from(body.i32()?).map_err(|_| violation("malformed SCRAM message"))?;
    let data = body.bytes(size)?;
    body.end()?;
    Ok((mechanism, data))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn broken_initial_responses_are_violations() {
        assert!(initial_response(Bytes::from_static(b"SCRAM-SHA-256\0\xff\xff\xff\xff")).is_err());
        assert!(initial_response(Bytes::from_static(b"SCRAM")).is_err());
    }
}
