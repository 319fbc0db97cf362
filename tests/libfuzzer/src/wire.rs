//! The decoders of startup packets, protocol messages and parameter values.

use bytes::BytesMut;
use frontend_codec::wire::frame::next_frame;
use frontend_codec::wire::message::Message;
use frontend_codec::wire::startup::{self, Startup};
use planner_types::Type;
use planner_types::encoding::Encoding;
use planner_types::session::FixedSession;

/// Decodes a stream, both as the start of a connection and as messages. The first byte selects the client's encoding.
pub fn check(input: &[u8]) {
    let Some((selector, stream)) = input.split_first() else {
        return;
    };
    if let Ok(Some(Startup::Session { parameters, .. })) = startup::next_startup(&mut BytesMut::from(stream)) {
        for (_, value) in parameters {
            let _ = startup::options(&value);
        }
    }
    let encoding = Encoding::from_number(i32::from(*selector)).and_then(|encoding| encoding.supported().ok());
    let mut stream = BytesMut::from(stream);
    let mut types = Vec::new();
    while let Ok(Some(frame)) = next_frame(&mut stream) {
        match Message::decode(frame, encoding.unwrap_or_default()) {
            Ok(Message::Query(text)) => assert!(!text.contains('\0')),
            Ok(Message::Parse(parse)) => types = parse.types,
            Ok(Message::Bind(bind)) => {
                for (oid, value) in types.iter().zip(bind.parameters.iter().flatten()) {
                    check_parameter(Type::new(*oid), value);
                }
            }
            _ => {}
        }
    }
}

/// Reads a value in the binary format. Whatever is accepted is also written in both formats.
fn check_parameter(ty: Type, bytes: &[u8]) {
    planner_functions::install();
    let session = FixedSession::default();
    if let Ok(value) = planner_types::binary_input(ty, bytes, &session) {
        let _ = planner_types::binary_output(ty, &value, &session, &mut Vec::new());
        let _ = planner_types::to_text(ty, &value, &session);
    }
}
