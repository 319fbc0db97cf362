/* A parallel commit: the client is told COMMITTED once three shards have logged their votes, before any decision.
 *
 * The network is a set of flags. A message that was sent may arrive at any later time, any number of times, or never, so a
 * coordinator that dies is one that takes no further step. Shard 0 is the anchor.
 *
 * Seeded faults, each of which must be found: -DFAULT_NO_POLL (the anchor aborts when it is asked), -DFAULT_NO_TOMBSTONE (a
 * shard that was polled may still vote), -DFAULT_IMPATIENT (the coordinator aborts by itself). Run by
 * txn/tests/verification/spin.rs.
 */

#define SHARDS 3
#define ALL(flags) (flags[0] && flags[1] && flags[2])
#define SOME(flags) (flags[0] || flags[1] || flags[2])

mtype = { NONE, COMMITTED, ABORTED };

/* What is logged. */
bool voted[SHARDS], tombstone[SHARDS], committed[SHARDS], aborted[SHARDS];
mtype decision = NONE;
/* What was sent. */
bool yes[SHARDS], polled_yes[SHARDS], polled_never[SHARDS];
bool conclude_commit, conclude_abort, ask, poll;
mtype told = NONE;

active proctype coordinator() {
end:
  if
  :: atomic { ALL(yes) -> told = COMMITTED; conclude_commit = true }
#ifdef FAULT_IMPATIENT
  :: told = ABORTED
#else
  :: conclude_abort = true;
end_abandoning:
     atomic { decision != NONE -> told = decision }
#endif
  fi
}

active proctype anchor() {
end:
  do
  :: atomic { decision == NONE && conclude_commit -> decision = COMMITTED }
  :: atomic { decision == NONE && conclude_abort -> decision = ABORTED }
#ifdef FAULT_NO_POLL
  :: atomic { decision == NONE && ask -> decision = ABORTED }
#else
  :: atomic { decision == NONE && ask && !poll -> poll = true }
#endif
  :: atomic { decision == NONE && ALL(polled_yes) -> decision = COMMITTED }
  :: atomic { decision == NONE && SOME(polled_never) -> decision = ABORTED }
  od
}

proctype shard(byte self) {
  bool has_locks = true;
end:
  do
  :: atomic { has_locks && !voted[self] && !tombstone[self] -> voted[self] = true; yes[self] = true }
     /* Another leader, before the vote is logged. */
  :: atomic { has_locks && !voted[self] -> has_locks = false }
  :: atomic { voted[self] && !ask -> ask = true }
  :: atomic { poll && voted[self] && !polled_yes[self] -> polled_yes[self] = true }
  :: atomic { poll && !voted[self] && !polled_never[self] ->
#ifndef FAULT_NO_TOMBSTONE
     tombstone[self] = true;
#endif
     polled_never[self] = true }
  :: atomic { decision == COMMITTED && !committed[self] -> assert(voted[self]); committed[self] = true }
  :: atomic { decision == ABORTED && !aborted[self] -> tombstone[self] = true; aborted[self] = true }
  od
}

/* Every step sets a flag for good, so all runs are finite. Where none is left, whoever voted has finished. */
active proctype monitor() {
end:
  timeout -> assert(!SOME(voted) || ALL(committed) || ALL(aborted))
}

init {
  atomic {
    run shard(0);
    run shard(1);
    run shard(2)
  }
}

ltl nobody_lies { [] !((told == COMMITTED && SOME(aborted)) || (told == ABORTED && SOME(committed))) }
