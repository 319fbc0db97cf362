//! Replicas that people move: they go where they are told and stay there, and shares stay even.

use super::world::World;
use crate::reconcile::{Limits, Step, plan, relocate};
use crate::types::{GroupId, NodeId};

const SHARDS: u64 = 4;

/// So many nodes, with everything in place.
fn grown(nodes: u64) -> World {
    let mut world = World::new(SHARDS, Limits::default());
    for _ in 1..nodes {
        world.add(None);
    }
    assert!(world.settle(1000));
    world
}

#[test]
fn a_replica_goes_where_it_is_told_and_stays() {
    let mut world = grown(4);
    for group in (1..=SHARDS).map(GroupId) {
        let held = world.cluster.groups[&group].voters.clone();
        let from = *held.first().unwrap();
        let to = (1..=4).find(|node| !held.contains(node)).unwrap();
        let placement = relocate(&world.cluster, group, Some(from), Some(to)).unwrap();
        world.carry_out(&Step::Want(placement));
        assert!(world.settle(1000));
        let held = &world.cluster.groups[&group].voters;
        assert!(held.contains(&to) && !held.contains(&from), "{group}: {held:?}");
        let share = |node: NodeId| {
            let shards = world.cluster.groups.iter().filter(|(id, _)| **id != GroupId::META);
            shards.filter(|(_, group)| group.voters.contains(&node)).count()
        };
        assert_eq!([1, 2, 3, 4].map(share), [3; 4]);
    }
}

#[test]
fn who_gives_or_takes_is_chosen_if_nobody_is_named() {
    let world = grown(4);
    let held = world.cluster.groups[&GroupId(1)].voters.clone();
    let leaving = *held.last().unwrap();
    let after = |from, to| {
        relocate(&world.cluster, GroupId(1), from, to)
            .unwrap()
            .remove(&GroupId(1))
    };
    assert!(!after(Some(leaving), None).unwrap().replicas.contains(&leaving));
    let spare = (1..=4).find(|node| !held.contains(node)).unwrap();
    assert!(after(None, Some(spare)).unwrap().replicas.contains(&spare));
}

#[test]
fn what_cannot_be_moved_is_refused_with_the_reason() {
    let refusal = |world: &World, group, from, to| relocate(&world.cluster, GroupId(group), from, to).unwrap_err();
    let three = grown(3);
    assert!(refusal(&three, 1, Some(1), None).contains("no node can take"));
    assert!(refusal(&three, 1, Some(9), None).contains("no replica on node 9"));
    assert!(refusal(&three, 1, None, Some(2)).contains("has a replica on node 2"));
    assert!(refusal(&three, 0, Some(1), None).contains("meta group"));
    assert!(refusal(&three, 99, None, None).contains("no shard 99"));
}

#[test]
fn a_move_that_waits_for_transactions_holds_up_no_other() {
    let mut world = grown(3);
    world.cluster.limits.moves_max = 1;
    world.add(None);
    let moved_shard = |step: &Step| match step {
        Step::Begin(moved) if moved.group != GroupId::META => Some(moved.group),
        _ => None,
    };
    let mut first = None;
    for _ in 0..1000 {
        let steps = plan(&world.cluster);
        first = steps.iter().find_map(moved_shard);
        steps.iter().for_each(|step| world.carry_out(step));
        if first.is_some() {
            break;
        }
        world.tick(1000);
    }
    let begun = |world: &World| plan(&world.cluster).iter().filter_map(moved_shard).count();
    assert_eq!(begun(&world), 0);
    world.cluster.postponed.insert(first.unwrap());
    assert_eq!(begun(&world), 1);
}
