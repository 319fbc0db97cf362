//! Crashes between the steps of a commit over several shards.

use super::*;

/// Starts a transfer over all shards, lets its coordinator die at a crash point, and opens what the crash left.
async fn crash_at(point: &'static str) -> Fixture {
    let fixture = Fixture::new().await;
    let names: Vec<String> = (0..20).map(|number| format!("row{number}")).collect();
    let rows: Vec<(&str, i64)> = names.iter().map(|name| (name.as_str(), 1)).collect();
    fixture.put(&rows).await;
    *fixture.node.inner.crash_at.lock() = Some(point);
    let transaction = fixture.begin();
    for name in &names {
        add(&transaction, name, 1).await.unwrap();
    }
    commit_until_crash_point(&fixture.node, &transaction).await;
    fixture.crash().await
}

async fn total(fixture: &Fixture) -> i64 {
    let mut sum = 0;
    for number in 0..20 {
        sum += fixture.value(&format!("row{number}")).await.unwrap();
    }
    sum
}

#[tokio::test]
async fn a_coordinator_that_dies_before_the_decision_has_done_nothing() {
    let fixture = crash_at("prepared").await;
    assert_eq!(total(&fixture).await, 20);
    fixture.check().await;
    let fixture = fixture.crash().await;
    assert_eq!(total(&fixture).await, 20);
}

#[tokio::test]
async fn a_coordinator_that_dies_after_the_decision_has_done_everything() {
    let fixture = crash_at("decided").await;
    assert_eq!(total(&fixture).await, 40);
    fixture.check().await;
    let fixture = fixture.crash().await;
    assert_eq!(total(&fixture).await, 40);
    fixture.check().await;
}

/// They hold A on the same numbers: whoever leads next has to find room for both.
#[tokio::test]
async fn additions_to_one_number_may_be_prepared_side_by_side() {
    let fixture = Fixture::new().await;
    let names = ["a", "b", "c", "d", "e"];
    fixture.put(&names.map(|name| (name, 1))).await;
    let transactions = [fixture.begin(), fixture.begin()];
    for transaction in &transactions {
        *fixture.node.inner.crash_at.lock() = Some("prepared");
        for name in names {
            super::hand_over::add_to(transaction, name, 1).await.unwrap();
        }
        commit_until_crash_point(&fixture.node, transaction).await;
    }
    let opened = tokio::time::timeout(HANG, fixture.crash()).await;
    let fixture = opened.expect("the shards are led again");
    for name in names {
        assert_eq!(fixture.value(name).await, Some(1));
    }
    fixture.check().await;
}

#[tokio::test]
async fn a_reader_waits_for_the_decision_of_what_it_would_see() {
    let fixture = Fixture::new().await;
    fixture.put(&[("a", 1), ("b", 1), ("c", 1), ("d", 1), ("e", 1)]).await;
    *fixture.node.inner.crash_at.lock() = Some("prepared");
    let transaction = fixture.begin();
    for name in ["a", "b", "c", "d", "e"] {
        add(&transaction, name, 1).await.unwrap();
    }
    let before = fixture.begin();
    before.begin_statement(true).await.unwrap();
    commit_until_crash_point(&fixture.node, &transaction).await;
    // A snapshot from before the first Prepare does not wait, a later one does: it cannot know.
    for name in ["a", "b", "c", "d", "e"] {
        assert_eq!(value_of(before.get(TABLE, &key(name)).await.unwrap()), Some(1));
    }
    let after = fixture.begin();
    after.begin_statement(true).await.unwrap();
    let mut waiting = 0;
    for name in ["a", "b", "c", "d", "e"] {
        let key = key(name);
        let get = after.get(TABLE, &key);
        tokio::pin!(get);
        waiting += usize::from(futures::poll!(&mut get).is_pending());
    }
    assert!(waiting > 0);
}

/// The coordinator dies and its node does not: its participants ask, the anchor decides ABORT, and the locks are free.
#[tokio::test]
async fn what_a_dead_coordinator_prepared_is_aborted_by_its_anchor() {
    let fixture = Fixture::new().await;
    let names = ["a", "b", "c", "d", "e"];
    fixture.put(&names.map(|name| (name, 1))).await;
    *fixture.node.inner.crash_at.lock() = Some("prepared");
    let transaction = fixture.begin();
    for name in names {
        add(&transaction, name, 1).await.unwrap();
    }
    commit_until_crash_point(&fixture.node, &transaction).await;
    *fixture.node.inner.crash_at.lock() = None;
    fixture
        .node
        .inner
        .live
        .coordinated(crate::locks::TxnId(transaction.id()));
    let next = fixture.begin();
    for name in names {
        add(&next, name, 10).await.unwrap();
    }
    next.commit().await.unwrap();
    for name in names {
        assert_eq!(fixture.value(name).await, Some(11));
    }
    fixture.check().await;
}

/// Records of decisions go once the horizon has passed their transactions.
#[tokio::test]
async fn decisions_are_forgotten_behind_the_horizon() {
    use crate::replica::machine::records::{Record, all};
    let fixture = Fixture::new().await;
    let names = ["a", "b", "c", "d", "e"];
    fixture.put(&names.map(|name| (name, 1))).await;
    let decisions = || {
        let count = |shard: &Arc<crate::replica::shard::Shard>| all(&shard.view(), Record::Decision).unwrap().len();
        fixture.node.inner.local_leaders().iter().map(count).sum::<usize>()
    };
    assert_eq!(decisions(), 1);
    fixture.check().await;
    for shard in &fixture.node.inner.local_leaders() {
        shard.move_horizon(crate::timestamp::oracle::clock_ms() + 1).unwrap();
        // The horizon is applied, then what it lets go of is proposed.
        shard.settle().await;
        shard.settle().await;
    }
    assert_eq!(decisions(), 0);
    fixture.check().await;
}

/// Leaders keep few decisions in memory, however far back the horizon lies.
#[tokio::test]
async fn a_decision_that_its_leader_forgot_can_still_be_asked_for() {
    use crate::TransactionOutcome::Committed;
    use crate::replica::machine::records::{Record, all};
    let fixture = Fixture::new().await;
    let names = ["a", "b", "c", "d", "e"];
    fixture.put(&names.map(|name| (name, 1))).await;
    let transaction = fixture.begin();
    for name in names {
        add(&transaction, name, 1).await.unwrap();
    }
    transaction.commit().await.unwrap();
    // The participants have finished, and said so.
    fixture.check().await;
    for shard in &fixture.node.inner.local_leaders() {
        shard.forget_decisions(crate::timestamp::oracle::clock_ms() + 2 * crate::commit::RESEND_AFTER_MS);
        shard.settle().await;
        assert!(all(&shard.view(), Record::Decision).unwrap().is_empty());
    }
    let id = transaction.id();
    assert_eq!(fixture.node.outcome(id).await.unwrap(), Some(Committed));
    let fixture = fixture.crash().await;
    assert_eq!(fixture.node.outcome(id).await.unwrap(), Some(Committed));
    fixture.check().await;
}

#[tokio::test]
async fn what_became_of_a_commit_can_be_asked_until_the_horizon() {
    use crate::TransactionOutcome::{Aborted, Committed, InProgress};
    use crate::replica::machine::records::{Record, all};
    let fixture = Fixture::new().await;
    let names = ["a", "b", "c", "d", "e"];
    fixture.put(&names.map(|name| (name, 1))).await;
    let [alone, over_shards, rolled_back, open] = [fixture.begin(), fixture.begin(), fixture.begin(), fixture.begin()];
    let ids = [&alone, &over_shards, &rolled_back].map(Transaction::id);
    add(&alone, "a", 1).await.unwrap();
    alone.commit().await.unwrap();
    for name in names {
        add(&over_shards, name, 1).await.unwrap();
    }
    over_shards.commit().await.unwrap();
    add(&rolled_back, "b", 1).await.unwrap();
    rolled_back.rollback().await;
    let outcomes = async |fixture: &Fixture| {
        let asked = ids.map(|id| fixture.node.outcome(id));
        futures::future::try_join_all(asked).await.unwrap()
    };
    assert_eq!(fixture.node.outcome(open.id()).await.unwrap(), Some(InProgress));
    drop(open);
    let known = [Some(Committed), Some(Committed), Some(Aborted)];
    assert_eq!(outcomes(&fixture).await, known);

    let fixture = fixture.crash().await;
    assert_eq!(outcomes(&fixture).await, known);
    assert!(fixture.begin().id() > ids[2], "numbers are never used twice");
    for shard in &fixture.node.inner.local_leaders() {
        shard
            .move_horizon(crate::timestamp::oracle::clock_ms() + 60_000)
            .unwrap();
        shard.settle().await;
        shard.settle().await;
        assert!(all(&shard.view(), Record::Committed).unwrap().is_empty());
    }
    assert_eq!(outcomes(&fixture).await, [None; 3]);
    // What begins to commit behind the horizon is refused: nobody would know whether it is a repetition.
    let late = fixture.begin();
    add(&late, "a", 1).await.unwrap();
    assert!(is_serialization(&late.commit().await));
    assert_eq!(fixture.value("a").await, Some(3));
}
