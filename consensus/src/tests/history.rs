//! A replica against logs that it must not follow, and memberships that it must not believe.

use std::collections::BTreeSet;
use std::sync::Arc;

use openraft::entry::RaftEntry;
use openraft::raft::AppendEntriesRequest;
use parking_lot::Mutex;

use super::{Alone, Counting, options, serving};
use crate::types::{Entry, LogId, Payload, Vote, log_id};
use crate::{ConsensusError, Group, GroupId, GroupsOptions, Members, Request, Role, recover};

const GROUP: GroupId = GroupId(1);

async fn open(node: &Alone) -> Arc<Group> {
    let opened = node
        .groups
        .open_group(GROUP, Arc::new(Counting::default()), Members::Unknown);
    opened.await.unwrap()
}

fn voters(id: LogId, voters: &[u64]) -> Entry {
    let voters: BTreeSet<u64> = voters.iter().copied().collect();
    Entry::new(
        id,
        Payload::Membership(openraft::Membership::new_with_defaults(vec![voters.clone()], voters)),
    )
}

/// An append of node 2.
fn append(term: u64, prev_log_id: Option<LogId>, entry: Entry, committed: LogId) -> Request {
    Request::Append(AppendEntriesRequest {
        vote: Vote::new_committed(term, 2),
        prev_log_id,
        entries: vec![entry],
        leader_commit: Some(committed),
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn r6_a_new_replica_does_not_lead_by_a_membership_of_long_ago() {
    let directory = tempfile::tempdir().unwrap();
    let node = Alone::open(directory.path());
    let group = open(&node).await;
    let first = append(5, None, voters(log_id(0, 0), &[1]), log_id(5, 900));
    node.groups.handle(GROUP, first).await.unwrap();
    node.close().await;
    drop(group);

    let node = Alone::open(directory.path());
    let group = open(&node).await;
    assert!(group.voters() == BTreeSet::from([1]) && group.is_catching_up());
    group.campaign().await.unwrap();
    // Answered after any election that was asked for.
    let term = group
        .raft
        .with_raft_state(|state| state.vote_ref().leader_id.term)
        .await;
    assert_eq!(term.unwrap(), 5);
    node.groups.shutdown(true).await.unwrap();

    assert!(recover::is_incomplete(&node.engine, GROUP).unwrap());
    assert_eq!(recover::make_sole_voter(&node.engine, GROUP, 1).unwrap(), 0);
    let group = open(&node).await;
    assert_eq!(serving(&group).await.role, Role::Serving);
    node.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn r4_committed_entries_are_not_given_up_for_a_leader_that_lacks_them() {
    let directory = tempfile::tempdir().unwrap();
    let failure = Arc::new(Mutex::new(None));
    let told = failure.clone();
    let options = GroupsOptions {
        on_fatal: Arc::new(move |error| *told.lock() = Some(error)),
        ..options(1)
    };
    let node = Alone::open_with(directory.path(), options);
    let group = open(&node).await;
    let (first, second) = (log_id(0, 0), log_id(1, 1));
    let blank = |id| Entry::new(id, Payload::Blank);
    for request in [
        append(1, None, voters(first, &[1, 2, 3]), first),
        append(1, Some(first), blank(second), second),
    ] {
        node.groups.handle(GROUP, request).await.unwrap();
    }
    assert!(group.wait_applied(1, super::PATIENCE).await && failure.lock().is_none());

    let fork = append(2, Some(first), blank(log_id(2, 1)), first);
    assert!(node.groups.handle(GROUP, fork).await.is_err());
    assert!(matches!(*failure.lock(), Some(ConsensusError::Diverged(1))));
    assert_eq!(group.log.ends().1, Some(second));
    node.close().await;
}
