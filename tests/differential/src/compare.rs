//! Compares two answers, and names the differences that are expected.

use crate::history::{Effect, Isolation};
use crate::wire::{FIRST_USER_OID, Reply};

/// An expected difference. `docs/verification.md` lists them; the summary of a run counts them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rule {
    /// The subject raises 0A000. The reference does not run the statement.
    Unsupported,
    /// Both fail on the data, or on ON CONFLICT, with different errors: the order of rows and of checks is not promised.
    FirstError,
    /// Both fail, and the subject names the missing privilege: it checks that before constants and a stale result type.
    PrivilegeFirst,
    /// PostgreSQL tells a domain from its base type: in the type of an array, and when it refuses a prepared statement
    /// whose columns look the same to the client.
    DomainType,
    /// Only one waits, and the statement fails on both: the other met the error before the lock.
    ErrorBeforeWait,
    /// Only one Cambium waits, while a SERIALIZABLE transaction is open: its reads take locks, and its plan decides which.
    SerializableWait,
    /// Only the subject waits, for an update that assigned the primary key: it locks the key even if the value stays.
    KeyAssigned,
    /// Only the subject waits, reading a number that it and another transaction increment. Its plan decides what it reads.
    IncrementRead,
    /// Under REPEATABLE READ PostgreSQL shows both a concurrently deleted row and the new one with its primary key.
    ReusedKey,
    /// A statement waits for a row that is deleted and inserted again. PostgreSQL skips it; the subject takes the new row.
    ReplacedRow,
    /// Outside a transaction block, a statement whose row has moved to another partition is run again instead of failing.
    MovedRow,
    /// A path write does not wait, or does not fail with 40001, where PostgreSQL locks the row.
    PathLocks,
    /// ON CONFLICT DO NOTHING skips a row without regard to updates that leave its key alone.
    SkippedConflict,
    /// ON CONFLICT DO NOTHING waits for a row that is locked for an update and not changed.
    LockedConflict,
    /// PostgreSQL checks a parameter against a domain when it is bound, even if the statement does not store it.
    UnusedParameter,
    /// Before it waits for a row, PostgreSQL computes new values from the old version, and fails on those.
    OldVersion,
    /// PostgreSQL's indexes and checks keep the casts that a column's old type needed. They overflow, or miss ON CONFLICT.
    KeptCast,
    /// Under REPEATABLE READ a foreign key is checked against the newest state.
    NewestForeignKey,
    /// A COMMIT with deferred checks waits while another statement does. The history ends (D3).
    SecondWait,
}

/// One server's part in a statement.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    pub reply: Reply,
    pub has_waited: bool,
}

/// The circumstances of a statement.
#[derive(Clone, Copy, Debug)]
pub struct Situation {
    pub effect: Effect,
    /// Level of its transaction block.
    pub isolation: Option<Isolation>,
    /// Whether any session was in a SERIALIZABLE transaction.
    pub has_serializable: bool,
    /// Whether the reference is Cambium too.
    pub is_self_comparison: bool,
    /// Whether another session has committed a write since its transaction began.
    pub is_stale: bool,
    /// Whether another open transaction has assigned a primary key.
    pub is_key_assigned: bool,
    /// Whether another open transaction may have locked a row for an update without changing it.
    pub is_row_only_locked: bool,
    /// Whether its transaction and another open one have both written paths.
    pub shares_paths: bool,
    /// Whether its transaction has taken a key after another has committed a write that may have freed one.
    pub may_reuse_key: bool,
    /// Whether the reference has an index or a check that casts a column of a changed type, in a way that explains its error.
    pub has_kept_cast: bool,
    /// Whether it is an UPDATE, or has one, and a transaction that it waited for was committed.
    pub has_new_version: bool,
    /// Whether a transaction that it waited for has both freed and taken primary keys, and was committed.
    pub may_meet_replacement: bool,
    /// Whether it has ON CONFLICT DO NOTHING.
    pub skips_conflicts: bool,
    /// Whether it is a MERGE or an upsert, which evaluates only one of its actions for a row.
    pub has_branches: bool,
}

/// The result of a comparison.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    Same,
    /// The servers still hold the same state.
    Explained(Rule),
    /// The statement failed on only one server, so the transaction has to be rolled back on both (D2).
    Diverged(Rule),
    /// What differs, in words that stay the same while a history shrinks.
    Differs(String),
}

/// Compares the subject's outcome with the reference's.
pub fn compare(situation: Situation, subject: &Outcome, reference: &Outcome) -> Verdict {
    let codes = (subject.reply.code(), reference.reply.code());
    let is_stale_snapshot = situation.isolation == Some(Isolation::RepeatableRead) && situation.is_stale;
    let waits = (subject.has_waited, reference.has_waited);
    let may_leave_values_unused = situation.has_branches || subject.reply.tag.ends_with(" 0");
    match codes {
        (Some(code), _) if code.starts_with("XX") => Verdict::Differs(format!("internal error {code}")),
        (None, None) => match mismatch(situation.effect, &subject.reply, &reference.reply) {
            Some("other rows") if is_stale_snapshot && situation.may_reuse_key => Verdict::Diverged(Rule::ReusedKey),
            Some("other rows")
                if situation.may_meet_replacement
                    && waits == (true, true)
                    && row_count(&subject.reply) > row_count(&reference.reply) =>
            {
                Verdict::Diverged(Rule::ReplacedRow)
            }
            Some(what) => Verdict::Differs(what.into()),
            None if subject.reply.columns != reference.reply.columns => Verdict::Explained(Rule::DomainType),
            None => compare_waits(situation, subject, reference),
        },
        (Some(ours), Some(theirs)) if ours == theirs => match subject.has_waited == reference.has_waited {
            true => Verdict::Same,
            false => Verdict::Explained(Rule::ErrorBeforeWait),
        },
        (Some(ours), Some(theirs)) if is_data_error(ours) && is_data_error(theirs) => {
            Verdict::Explained(Rule::FirstError)
        }
        (Some("42P10"), Some("42703")) if situation.has_branches => Verdict::Explained(Rule::FirstError),
        (Some("42501"), Some(theirs)) if theirs.starts_with("22") || reference.reply.is_stale_plan() => {
            Verdict::Explained(Rule::PrivilegeFirst)
        }
        (Some("42501"), Some("23514" | "23502")) if reference.reply.is_refused_at_bind => {
            Verdict::Explained(Rule::PrivilegeFirst)
        }
        (None, Some("0A000")) if reference.reply.is_stale_plan() => Verdict::Diverged(Rule::DomainType),
        (None, Some("40001")) if is_stale_snapshot && situation.effect == Effect::PathWrite => {
            Verdict::Diverged(Rule::PathLocks)
        }
        (None, Some("40001")) if is_stale_snapshot && situation.skips_conflicts && waits == (false, true) => {
            Verdict::Diverged(Rule::SkippedConflict)
        }
        (None, Some("40001")) if situation.isolation.is_none() && waits == (true, true) && has_moved(reference) => {
            Verdict::Diverged(Rule::MovedRow)
        }
        (None, Some("23514" | "23502")) if reference.reply.is_refused_at_bind && may_leave_values_unused => {
            Verdict::Diverged(Rule::UnusedParameter)
        }
        (None, Some(theirs)) if waits == (true, true) && situation.has_new_version && is_value_error(theirs) => {
            Verdict::Diverged(Rule::OldVersion)
        }
        (Some(ours), None) if waits == (true, true) && situation.may_meet_replacement && is_value_error(ours) => {
            Verdict::Diverged(Rule::ReplacedRow)
        }
        (None, Some("22003" | "42P10")) if situation.has_kept_cast => Verdict::Diverged(Rule::KeptCast),
        (Some(_), Some("42P10")) if situation.has_kept_cast => Verdict::Explained(Rule::KeptCast),
        // Only a deferred foreign key, whose parent has changed since the snapshot, makes PostgreSQL's COMMIT fail so.
        (None, Some("40001")) if is_stale_snapshot && subject.reply.tag == "COMMIT" => {
            Verdict::Diverged(Rule::NewestForeignKey)
        }
        (None, Some("23503")) | (Some("23503"), None) if is_stale_snapshot => Verdict::Diverged(Rule::NewestForeignKey),
        (ours, theirs) => {
            let (ours, theirs) = (ours.unwrap_or("success"), theirs.unwrap_or("success"));
            Verdict::Differs(format!("{ours} instead of {theirs}"))
        }
    }
}

fn compare_waits(situation: Situation, subject: &Outcome, reference: &Outcome) -> Verdict {
    match (subject.has_waited, reference.has_waited) {
        (true, true) | (false, false) => Verdict::Same,
        (true, false) if situation.has_serializable => Verdict::Explained(Rule::SerializableWait),
        (true, false) if situation.is_key_assigned => Verdict::Explained(Rule::KeyAssigned),
        (true, false) if situation.shares_paths && situation.effect.is_read() => {
            Verdict::Explained(Rule::IncrementRead)
        }
        (true, false) if situation.skips_conflicts && situation.is_row_only_locked => {
            Verdict::Explained(Rule::LockedConflict)
        }
        (true, false) => Verdict::Differs("a needless wait".into()),
        (false, true) if situation.effect == Effect::PathWrite => Verdict::Explained(Rule::PathLocks),
        (false, true) if situation.skips_conflicts => Verdict::Explained(Rule::SkippedConflict),
        (false, true) if situation.has_serializable && situation.is_self_comparison => {
            Verdict::Explained(Rule::SerializableWait)
        }
        (false, true) => Verdict::Differs("a missing wait".into()),
    }
}

fn has_moved(outcome: &Outcome) -> bool {
    let error = outcome.reply.error.as_ref();
    error.is_some_and(|(_, message)| message.contains("already moved to another partition"))
}

/// The number in a command tag.
fn row_count(reply: &Reply) -> Option<u64> {
    reply.tag.rsplit(' ').next()?.parse().ok()
}

/// Whether an error comes from a row: cardinality, a value, a constraint, a view's CHECK OPTION or a concurrent update.
fn is_data_error(code: &str) -> bool {
    ["21", "22", "23", "44", "40001"]
        .iter()
        .any(|class| code.starts_with(class))
}

/// Whether an error comes from computing or checking the values of one row.
fn is_value_error(code: &str) -> bool {
    code.starts_with("22") || ["23502", "23514", "44000"].contains(&code)
}

/// Names the first part in which two successful replies differ.
pub fn mismatch(effect: Effect, subject: &Reply, reference: &Reply) -> Option<&'static str> {
    let sorted = |reply: &Reply| {
        let mut rows = reply.rows.clone();
        rows.sort();
        rows
    };
    let is_alike = |((name, oid), other): (&(String, u32), &(String, u32))| {
        *name == other.0 && (*oid == other.1 || other.1 == FIRST_USER_OID)
    };
    if subject.columns.len() != reference.columns.len() || !subject.columns.iter().zip(&reference.columns).all(is_alike)
    {
        Some("other columns")
    } else if subject.rows != reference.rows && sorted(subject) != sorted(reference) || subject.tag != reference.tag {
        Some("other rows")
    } else if effect == Effect::OrderedRead && subject.rows != reference.rows {
        Some("another order")
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rows(values: &[Option<&str>]) -> Outcome {
        let mut outcome = Outcome::default();
        outcome.reply.rows = values.iter().map(|value| vec![value.map(String::from)]).collect();
        outcome
    }

    fn error(code: &str) -> Outcome {
        let mut outcome = Outcome::default();
        outcome.reply.error = Some((code.into(), String::new()));
        outcome
    }

    fn alone(effect: Effect) -> Situation {
        Situation {
            effect,
            isolation: None,
            has_serializable: false,
            is_self_comparison: false,
            is_stale: false,
            is_key_assigned: false,
            is_row_only_locked: false,
            shares_paths: false,
            may_reuse_key: false,
            has_kept_cast: false,
            has_new_version: false,
            may_meet_replacement: false,
            skips_conflicts: false,
            has_branches: false,
        }
    }

    fn differs(situation: Situation, subject: &Outcome, reference: &Outcome) -> bool {
        matches!(compare(situation, subject, reference), Verdict::Differs(_))
    }

    #[test]
    fn order_counts_only_where_it_is_promised() {
        let (up, down) = (rows(&[Some("1"), Some("2")]), rows(&[Some("2"), Some("1")]));
        assert_eq!(compare(alone(Effect::Read), &up, &down), Verdict::Same);
        assert!(differs(alone(Effect::OrderedRead), &up, &down));
    }

    #[test]
    fn duplicates_nulls_tags_and_types_count() {
        let (read, one, two) = (alone(Effect::Read), Some("1"), Some("2"));
        assert!(differs(read, &rows(&[one, one, two]), &rows(&[one, two, two])));
        assert!(differs(read, &rows(&[None]), &rows(&[Some("NULL")])));
        let (mut tagged, mut typed) = (rows(&[]), rows(&[]));
        tagged.reply.tag = "UPDATE 1".into();
        typed.reply.columns.push(("n".into(), 20));
        assert!(differs(read, &tagged, &rows(&[])) && differs(read, &typed, &rows(&[])));
    }

    #[test]
    fn only_errors_of_the_data_may_come_in_another_order() {
        let write = alone(Effect::Write);
        assert_eq!(
            compare(write, &error("23505"), &error("22003")),
            Verdict::Explained(Rule::FirstError)
        );
        assert!(differs(write, &error("42501"), &error("23505")));
        assert!(!differs(write, &error("42501"), &error("22003")));
        assert!(differs(write, &error("22003"), &error("42501")));
        assert!(differs(write, &error("22003"), &rows(&[])));
        assert!(differs(write, &error("XX000"), &error("XX000")));
    }

    #[test]
    fn a_parameter_may_escape_its_domain_only_if_it_is_not_stored() {
        let updated = |count: u32| {
            let mut outcome = Outcome::default();
            outcome.reply.tag = format!("UPDATE {count}");
            outcome
        };
        let (write, mut at_bind) = (alone(Effect::Write), error("23514"));
        at_bind.reply.is_refused_at_bind = true;
        assert_eq!(
            compare(write, &updated(0), &at_bind),
            Verdict::Diverged(Rule::UnusedParameter)
        );
        assert!(differs(write, &updated(1), &at_bind));
        assert!(differs(write, &updated(0), &error("23514")));
    }

    #[test]
    fn a_moved_row_is_explained_only_outside_a_block() {
        let [mut passed, mut moved] = [rows(&[]), error("40001")];
        (passed.has_waited, moved.has_waited) = (true, true);
        assert!(differs(alone(Effect::Write), &passed, &moved));
        moved.reply.error = Some(("40001".into(), "already moved to another partition".into()));
        assert!(!differs(alone(Effect::Write), &passed, &moved));
        let in_block = Situation {
            isolation: Some(Isolation::ReadCommitted),
            ..alone(Effect::Write)
        };
        assert!(differs(in_block, &passed, &moved));
    }

    #[test]
    fn an_error_of_the_old_version_needs_a_new_one() {
        let waited = |outcome| Outcome {
            has_waited: true,
            ..outcome
        };
        let (passed, overflow) = (waited(rows(&[])), waited(error("22003")));
        let overtaken = Situation {
            has_new_version: true,
            ..alone(Effect::Write)
        };
        assert_eq!(
            compare(overtaken, &passed, &overflow),
            Verdict::Diverged(Rule::OldVersion)
        );
        assert!(differs(alone(Effect::Write), &passed, &overflow));
        assert!(differs(overtaken, &passed, &waited(error("23505"))));
        assert!(differs(overtaken, &overflow, &passed));
    }

    #[test]
    fn a_replaced_row_explains_only_more_rows_after_a_wait() {
        let updated = |count: u32, has_waited| {
            let mut outcome = Outcome::default();
            (outcome.reply.tag, outcome.has_waited) = (format!("UPDATE {count}"), has_waited);
            outcome
        };
        let replaced = Situation {
            may_meet_replacement: true,
            ..alone(Effect::Write)
        };
        let (one, none) = (updated(1, true), updated(0, true));
        assert_eq!(compare(replaced, &one, &none), Verdict::Diverged(Rule::ReplacedRow));
        assert!(differs(replaced, &none, &one) && differs(alone(Effect::Write), &one, &none));
        assert!(differs(replaced, &updated(1, false), &none));
    }

    #[test]
    fn only_path_writes_may_pass_a_row_lock() {
        let (passed, mut waited) = (rows(&[]), rows(&[]));
        waited.has_waited = true;
        assert_eq!(
            compare(alone(Effect::PathWrite), &passed, &waited),
            Verdict::Explained(Rule::PathLocks)
        );
        assert!(differs(alone(Effect::Write), &passed, &waited));
        assert!(differs(alone(Effect::PathWrite), &waited, &passed));
        let stale = |effect| Situation {
            isolation: Some(Isolation::RepeatableRead),
            is_stale: true,
            ..alone(effect)
        };
        let conflict = error("40001");
        assert_eq!(
            compare(stale(Effect::PathWrite), &passed, &conflict),
            Verdict::Diverged(Rule::PathLocks)
        );
        assert!(differs(stale(Effect::Write), &passed, &conflict));
    }
}
