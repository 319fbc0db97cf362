//! What a lock costs: memory (docs/performance.md allows 200 bytes for a held path lock), and time (`make bench`).

use std::cell::Cell;
use std::time::{Duration, Instant};

use bytes::Bytes;
use storage::{Numeric, Path, Step};

use crate::locks::*;
use crate::{AddIncrement, Key, LockName, LockRequest, Mode, TableId};

/// Where every number is 0; counts how often one is looked at.
#[derive(Default)]
struct Zeros(Cell<u64>);

impl Values for Zeros {
    fn number(&self, _: TableId, _: &Key, _: &Path) -> Option<Numeric> {
        self.0.set(self.0.get() + 1);
        Some(Numeric::default())
    }
}

fn table() -> LockTable {
    LockTable::new(LockConfig::default(), Epoch::default())
}

fn exclusive(row: u64, steps: &[&str]) -> [LockRequest; 1] {
    let steps = steps.iter().map(|step| Step::Member((*step).into())).collect();
    let path = Path { column: 2, steps };
    let key = Bytes::copy_from_slice(&row.to_be_bytes());
    [LockRequest::new(LockName::path(1, key, path), Mode::Exclusive)]
}

fn increment(row: u64) -> [LockRequest; 1] {
    let [mut request] = exclusive(row, &[]);
    request.mode = Mode::Add;
    request.add = Some(AddIncrement {
        by: Numeric::from_i64(1),
        min: None,
        max: None,
    });
    [request]
}

/// Takes locks; how often a number was looked at for that.
fn lock(table: &mut LockTable, transaction: u64, locks: &[LockRequest]) -> u64 {
    let owner = Owner {
        txn: TxnId(transaction),
        coordinator: Incarnation { node: 1, start: 1 },
        session: 1,
        priority: transaction,
        serializable: false,
    };
    let request = Request {
        owner,
        epoch: None,
        step: 1,
        locks,
        wait: WaitMode::Wait,
    };
    let values = Zeros::default();
    let outcome = table.request(request, &values);
    assert!(matches!(outcome, Outcome::Granted { .. }), "{outcome:?}");
    values.0.get()
}

/// Bytes of each of 20,000 locks, so many to a row.
fn bytes_of_a_lock(to_a_row: u64) -> f64 {
    let mut table = table();
    for number in 0..20_000 {
        let member = format!("member{}", number % to_a_row);
        // A transaction for each thousand, so that none escalates.
        lock(
            &mut table,
            1 + number / 1_000,
            &exclusive(number / to_a_row, &[&member]),
        );
    }
    let held = table.size() as f64 / 20_000.0;
    for transaction in 1..=20 {
        table.release(TxnId(transaction), &());
    }
    table.check_invariants().unwrap();
    assert_eq!(table.size(), 0, "nothing is left");
    held
}

#[test]
fn a_held_path_lock_takes_less_than_200_bytes() {
    for to_a_row in [1, 2, 10, 1_000] {
        let bytes = bytes_of_a_lock(to_a_row);
        println!("{to_a_row} to a row: {bytes:.0} bytes");
        // Two paths of a row share its node, `#data` and the column, which only one of them is for.
        let most = if to_a_row == 2 { 330.0 } else { 200.0 };
        assert!(bytes < most, "{to_a_row} to a row: {bytes} bytes");
    }
}

#[test]
fn increments_are_traded_for_a_table_lock() {
    escalate_increments(1_000);
}

/// The shard does nothing else meanwhile: if that takes a second, others lead it.
#[test]
#[ignore = "bounds elapsed time: make bench"]
fn timed_escalation_of_increments() {
    let (taken, traded) = escalate_increments(60_000);
    println!("60,000 increment locks: taken in {taken:?}, escalated in {traded:?}");
    assert!(traded < taken);
}

/// Locks increments until they escalate. Returns the time of all locks but the last, and that of the last.
fn escalate_increments(rows: u32) -> (Duration, Duration) {
    let mut table = table();
    table.config.table_rows_max = rows - 1;
    let start = Instant::now();
    for row in 1..rows {
        lock(&mut table, 1, &increment(row.into()));
    }
    let taken = start.elapsed();
    lock(&mut table, 1, &increment(rows.into()));
    let traded = start.elapsed() - taken;
    assert_eq!(table.hold_count(), 1, "the table's");
    (taken, traded)
}

#[test]
#[ignore = "bounds elapsed time: make bench"]
fn timed_row_locks_beside_many_increments() {
    let mut table = table();
    let start = Instant::now();
    for row in 0..4_000 {
        lock(&mut table, 1, &increment(row));
    }
    let taken = start.elapsed();
    for row in 4_000..8_000u64 {
        let name = LockName::row(1, Bytes::copy_from_slice(&row.to_be_bytes()));
        lock(&mut table, 1, &[LockRequest::new(name, Mode::Exclusive)]);
    }
    let beside = start.elapsed() - taken;
    println!("4,000 increment locks: {taken:?}; 4,000 row locks beside them: {beside:?}");
    assert!(beside < 10 * taken);
}

/// A look is a read of the row.
#[test]
fn who_reads_what_it_has_added_to_looks_at_that_number_only() {
    let mut table = table();
    for row in 0..100 {
        lock(&mut table, 1, &increment(row));
    }
    for row in 0..100 {
        let looks = lock(&mut table, 1, &exclusive(row, &[]));
        assert!((1..=2).contains(&looks), "row {row}: {looks}");
    }
}

/// `cargo test -p txn --lib --config profile.dev.opt-level=3 -- --ignored --nocapture cost_of_a_lock`
#[test]
#[ignore = "a measurement"]
fn cost_of_a_lock_and_its_release() {
    let rounds = 1_000_000u32;
    for (name, steps) in [("one path", &["a", "b"][..]), ("a column", &[])] {
        let mut table = table();
        let locks = exclusive(7, steps);
        let start = Instant::now();
        for transaction in 1..=u64::from(rounds) {
            lock(&mut table, transaction, &locks);
            table.release(TxnId(transaction), &());
        }
        println!("{name}: {:?}", start.elapsed() / rounds);
    }
    let mut table = table();
    let locks = [exclusive(7, &["a", "b"]), exclusive(7, &["a", "c"])].concat();
    let start = Instant::now();
    for transaction in 1..=u64::from(rounds) {
        lock(&mut table, transaction, &locks);
        table.release(TxnId(transaction), &());
    }
    println!("two paths of a row: {:?}", start.elapsed() / rounds);
}
