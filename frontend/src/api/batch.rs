//! Batches: several operations in one transaction, as JSON.

use std::fmt::Write;

use storage::Jsonb;
use storage::jsonb::JsonRef;

use super::address::Address;
use super::operation::{Action, Operation, Reply};
use super::problem::{Outcome, Problem};

/// Most operations of a batch.
const OPERATION_COUNT_MAX: usize = 1000;

/// Reads `{"operations": [{"method": …, "path": …}, …]}`.
pub(super) fn parse(body: &Jsonb) -> Outcome<Vec<Operation>> {
    let operations = body.view().get("operations");
    let operations = operations.filter(|it| it.is_array() && body.view().len() == 1 && it.len() <= OPERATION_COUNT_MAX);
    let Some(operations) = operations else {
        let message = format!("a batch must be {{\"operations\": […]}}, with at most {OPERATION_COUNT_MAX} of them");
        return Err(Problem::invalid(message));
    };
    let parse = |(index, value)| parse_operation(value).map_err(|problem| problem.in_operation(index));
    operations.elements().enumerate().map(parse).collect()
}

fn parse_operation(value: JsonRef<'_>) -> Outcome<Operation> {
    let text = |name: &str| match value.get(name).map(JsonRef::as_str) {
        Some(None) => Err(Problem::invalid(format!("\"{name}\" must be a string"))),
        text => Ok(text.flatten().map(str::to_owned)),
    };
    let member = |name: &'static str| value.get(name).map(|member| (name, member.to_owned()));
    let content = member("body").or_else(|| member("merge")).or_else(|| member("patch"));
    let content_name = content.as_ref().map(|(name, _)| *name);
    let action = match (text("method")?.as_deref(), content) {
        (Some("GET"), None) => Action::Get,
        (Some("DELETE"), None) => Action::Delete,
        (Some("PUT"), Some(("body", body))) => Action::Put(body),
        (Some("PATCH"), Some(("merge", patch))) => Action::MergePatch(patch),
        (Some("PATCH"), Some(("patch", patch))) => Action::Patch(patch),
        _ => {
            let message = "\"method\" must be GET, DELETE, PUT with \"body\", or PATCH with \"merge\" or \"patch\"";
            return Err(Problem::invalid(message));
        }
    };
    let is_known = |name: &str| {
        ["method", "path", "column", "if_match", "if_none_match"].contains(&name) || Some(name) == content_name
    };
    if let Some((name, _)) = value.members().find(|(name, _)| !is_known(name)) {
        return Err(Problem::invalid(format!(
            "this operation cannot have a member \"{name}\""
        )));
    }
    Ok(Operation {
        address: Address::parse(&text("path")?.unwrap_or_default())?,
        column: text("column")?,
        action,
        if_match: text("if_match")?,
        if_none_match: text("if_none_match")?,
    })
}

/// Writes `{"results": [{"status": …, "etag": …, "body": …}, …]}`.
pub(super) fn print(replies: &[Reply]) -> String {
    let print = |reply: &Reply| {
        let mut text = format!("{{\"status\": {}", reply.status.as_u16());
        if let Some(etag) = &reply.etag {
            let _ = write!(text, ", \"etag\": {}", Jsonb::string(etag));
        }
        if let Some(body) = &reply.body {
            let _ = write!(text, ", \"body\": {body}");
        }
        text + "}"
    };
    format!(
        "{{\"results\": [{}]}}",
        replies.iter().map(print).collect::<Vec<_>>().join(", ")
    )
}
