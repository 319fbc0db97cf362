//! The kinds of write that a statement or a transaction has made, as far as the rules of comparison depend on them.

use crate::history::Effect;
use crate::wire::{Reply, Request};

/// What was written. The generator calls every primary key `id`.
#[derive(Clone, Copy, Debug, Default)]
pub struct Writes {
    pub has_rows: bool,
    pub has_paths: bool,
    pub assigns_key: bool,
    /// Whether a row may have been locked for an update and left as it was.
    pub may_only_lock: bool,
    pub may_free_key: bool,
    pub may_take_key: bool,
    /// How many rows may have freed or taken a key.
    key_changes: u64,
}

impl Writes {
    /// What one statement has written.
    pub fn of(effect: Effect, request: &Request, reply: &Reply) -> Writes {
        let has = |words: &str| request.text.contains(words);
        let is_conditional_upsert = request
            .text
            .split_once("DO UPDATE")
            .is_some_and(|(_, rest)| rest.contains(" WHERE "));
        let may_only_lock = has("FOR UPDATE") || has("FOR NO KEY UPDATE") || is_conditional_upsert;
        if !matches!(effect, Effect::Write | Effect::PathWrite) || reply.tag.ends_with(" 0") {
            return Writes {
                may_only_lock,
                ..Writes::default()
            };
        }
        let assigns_key = has("SET id = ") || has(", id = ");
        let kinds = [assigns_key, has("DELETE"), has("INSERT")].map(u64::from);
        let rows = reply.tag.rsplit(' ').next().and_then(|count| count.parse().ok());
        Writes {
            key_changes: kinds.iter().sum::<u64>() * rows.unwrap_or(1),
            has_rows: true,
            has_paths: effect == Effect::PathWrite,
            assigns_key,
            may_only_lock,
            may_free_key: assigns_key || has("DELETE"),
            may_take_key: assigns_key || has("INSERT"),
        }
    }

    /// What both have written.
    pub fn and(self, other: Writes) -> Writes {
        Writes {
            has_rows: self.has_rows || other.has_rows,
            has_paths: self.has_paths || other.has_paths,
            assigns_key: self.assigns_key || other.assigns_key,
            may_only_lock: self.may_only_lock || other.may_only_lock,
            may_free_key: self.may_free_key || other.may_free_key,
            may_take_key: self.may_take_key || other.may_take_key,
            key_changes: self.key_changes + other.key_changes,
        }
    }

    /// Whether one row may have taken the key that another has freed. One row with a new key replaces none.
    pub fn may_replace_row(self) -> bool {
        self.may_free_key && self.may_take_key && self.key_changes > 1
    }
}
