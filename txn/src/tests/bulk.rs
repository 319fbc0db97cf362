//! Bulk loads: sorting in runs, conflicts, and commits that are ingested as table files.

use rand::SeedableRng;
use rand::seq::SliceRandom;

use super::*;
use crate::{LoadTarget, RowNumber, Sorted};

fn name(number: u64) -> String {
    format!("{number:07}")
}

/// Sorts rows in runs so small that merging takes two passes. They are numbered from 0 as they come.
async fn sorted(transaction: &Transaction, numbers: &[u64]) -> Sorted {
    let mut sorter = transaction.sorter(LoadTarget::Rows(TABLE)).with_runs_of(4000);
    for (position, number) in (0..).zip(numbers) {
        let name = name(*number);
        sorter
            .push_row(&key(&name), &row(&name, *number as i64), RowNumber(position))
            .unwrap();
    }
    sorter.finish().await.unwrap()
}

async fn begin_load(fixture: &Fixture) -> Transaction {
    let transaction = fixture.begin();
    transaction.begin_statement(true).await.unwrap();
    let request = LockRequest::new(LockName::Table(TABLE), Mode::TableExclusive);
    assert!(transaction.lock(vec![request], LockWait::Skip).await.unwrap());
    transaction
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_in_any_order_come_out_sorted() {
    let fixture = Fixture::new().await;
    let transaction = begin_load(&fixture).await;
    let ascending: Vec<u64> = (0..10_000).collect();
    let mut shuffled = ascending.clone();
    shuffled.shuffle(&mut rand::rngs::StdRng::seed_from_u64(1));
    for numbers in [&ascending, &shuffled] {
        let load = sorted(&transaction, numbers).await;
        let found = load.rows().map(Result::unwrap).map(|(position, found, _)| {
            let number = numbers[position.0 as usize];
            assert_eq!(found, key(&name(number)));
            number
        });
        assert_eq!(found.collect::<Vec<_>>(), ascending);
        assert_eq!(transaction.first_conflict(&load).await.unwrap(), None);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_conflict_is_the_one_that_inserting_in_turn_would_meet() {
    let fixture = Fixture::new().await;
    fixture.put(&[(&name(700), 0), (&name(9999), 0)]).await;
    let transaction = begin_load(&fixture).await;
    let mut numbers: Vec<u64> = (0..1000).rev().collect();
    numbers.extend([900, 3, 900]);
    let load = sorted(&transaction, &numbers).await;
    assert_eq!(transaction.first_duplicate(&load).await.unwrap(), Some(RowNumber(1000)));
    assert_eq!(transaction.first_conflict(&load).await.unwrap(), Some(RowNumber(299)));
}
