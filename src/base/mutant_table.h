/* The names and descriptions of the planted bugs (base/mutant.h). Only code that lists or enables bugs includes this header, so
 * a new bug does not recompile the files that contain other bugs. */
#ifndef BASE_MUTANT_TABLE_H
#define BASE_MUTANT_TABLE_H

#include "base/mutant.h"

#define MUTANT_TABLE(X)                                                                                     \
    X(ack_before_sync, "a replica acknowledges a write before it is on disk")                               \
    X(double_ack, "a second acknowledgement of one member counts again")                                    \
    X(transfer_unreported, "a node does not report the progress of a large value")                          \
    X(transfer_overdue, "a coordinator bypasses a replica that is still receiving the value")               \
    X(transfer_hedged, "a coordinator asks another replica while a large value is arriving")                \
    X(transfer_round_repeated, "a round begins anew while its large row is still on its way")               \
    X(transfer_backfilled, "a decided row is sent again to a replica that is still receiving it")           \
    X(transfer_resent, "libkv sends a large request to a second node although the first makes progress")    \
    X(transfer_unforeseen, "a node that handles large values reports no progress to a new client")          \
    X(transfer_unbounded, "a node reads large values for which it has no room")                             \
    X(transfer_served_late, "a node works on a large write that can no longer finish in time")              \
    X(transfer_hides_stall, "a node whose disk has stalled goes on reporting progress")                     \
    X(transfer_hides_partition, "a node that is cut off from the replicas goes on reporting progress")      \
    X(quorum_off_by_one, "a put is answered one acknowledgement early")                                     \
    X(drop_write_back, "a get answers without writing the newest row back")                                 \
    X(absence_without_holder, "fallback nodes report a key absent")                                         \
    X(absence_while_catching_up, "a replica that is catching up reports a key absent")                      \
    X(strict_counts_fallbacks, "strict requests count fallbacks too")                                       \
    X(forget_hint, "a fallback acknowledges a row and keeps no hint")                                       \
    X(handoff_refused, "a hint is forgotten though the replica refused the row")                            \
    X(resurrect_tombstone, "a get takes a tombstone for nothing at all")                                    \
    X(expiry_before_winner, "a get drops expired rows before it picks the winner")                          \
    X(arrival_order, "the row that comes last wins, whatever its timestamp")                                \
    X(clock_back, "the clock's floor is forgotten over a restart")                                          \
    X(retry_new_stamp, "a retry of a put mints a new timestamp")                                            \
    X(no_stamp_round, "a strict put skips its version round and its confirmation")                          \
    X(timeout_is_failure, "a put that timed out is said to have done nothing")                              \
    X(wrong_store, "a wiped store is taken for the member that it was")                                     \
    X(stale_incarnation, "gossip of an older incarnation is believed")                                      \
    X(no_tcp_probe, "a probe that UDP leaves unanswered is not repeated over TCP")                          \
    X(no_refutation, "a suspect says nothing")                                                              \
    X(request_never_ends, "an answered put is kept for ever")                                               \
    X(stale_epoch, "a replica takes requests of any ring")                                                  \
    X(overtaken_ack, "a replica acknowledges under a ring what came under another")                         \
    X(forget_dual_write, "a slot that moves is written at its old replica only")                            \
    X(two_as_two, "the two replicas of a slot that moves count as two")                                     \
    X(read_before_whole, "new replicas are read before they hold their partitions")                         \
    X(no_switch_fence, "a change ends before displaced replicas know of SWITCH")                            \
    X(drop_early, "displaced replicas drop their rows in SWITCH")                                           \
    X(old_snapshot, "a source gives pages before it knows that the ring changes")                           \
    X(generation_repeats, "two starts from one copy of a store have the same generation")                   \
    X(copy_starts_again, "a store may start twice at one sequence number")                                  \
    X(restored_votes, "a store put back to an older copy goes on as it was")                                \
    X(purge_blind, "a purge overlooks rows and hints of members that are no replicas")                      \
    X(purge_no_wait, "a purge does not wait until what is under way is too old")                            \
    X(waits_to_be_told,                                                                                     \
      "a node that was partitioned or paused takes its rows for the newest until it is told")               \
    X(believes_itself, "a node that was down takes its rows for the newest at once")                        \
    X(last_copy_dropped, "copies made for a member that is down are dropped at once")                       \
    X(aside_loses, "a member is evicted though some of its partitions lack a majority")                     \
    X(aside_on_edge, "members are evicted until two are left")                                              \
    X(aside_loops, "an eviction begins though a member that would receive the data is down")                \
    X(salvage_awaits_dead, "a ring change waits forever for a dead source of its salvage")                  \
    X(lossy_reads_one, "after the loss of a majority, one survivor is read instead of every member")        \
    X(nothing_salvaged, "after the loss of a majority, the copies on other nodes are not collected")        \
    X(aside_unheard, "a member that was evicted comes back before it has handed over")                      \
    X(aside_drops, "a member that is evicted drops what it has")                                            \
    X(late_returns, "rows are purged that a member which is evicted may bring back")                        \
    X(gap_closed_early, "a store that has lost rows is taken for whole at once")                            \
    X(direct_counts_twice, "a client counts an acknowledgement twice")                                      \
    X(direct_old_ring, "a client's rows are taken and counted under any ring")                              \
    X(direct_any_answer, "a client takes answers that differ for agreement")                                \
    X(direct_stamps, "a replica takes any timestamp from a client, and believes it is new")                 \
    X(late_home_forgotten, "no hint is kept for a replica that is late after the answer")                   \
    X(idle_hub_not_dialled, "libkv knows the hub's new address, but does not dial it")                      \
    X(moved_node_not_sought, "a request fails before libkv has asked where the lost node lives now")        \
    X(update_minority, "a conditional write is decided by one replica")                                     \
    X(update_blind, "a conditional write that failed is made again, whatever came between")                 \
    X(update_unrecalled, "a conditional write that comes again is made again")                              \
    X(update_not_copied, "a conditional write reaches neither temporary replicas nor hints")                \
    X(health_trusts_all, "health counts every node that is up as a complete replica")                       \
    X(health_trusts_returning, "health counts a returning member before it has reported")                   \
    X(health_ignores_lost_hints, "health counts the survivors of a failure before their audit")             \
    X(health_ignores_dead_client, "no audit follows when a client dies with an unsettled put")              \
    X(health_ignores_silent_client, "no audit follows when a client falls silent with an unsettled put")    \
    X(settle_too_early, "a client declares its puts settled before the last replica has answered")          \
    X(settle_hides_failure, "a client that cannot settle a put does not ask for an audit")                  \
    X(settle_never_sent, "a client that exits or becomes idle starts an audit")                             \
    X(stand_in_bypassed, "health counts a temporary replica that a write has bypassed")                     \
    X(no_promise, "a replica accepts conditional writes below what it has promised")                        \
    X(streak_overtaken, "a node goes on with one round though another has come between")                    \
    X(promise_forgotten, "a replica forgets its promises when it is restarted")                             \
    X(promise_evicted, "a promise that leaves its table is forgotten")                                      \
    X(promise_table_refuses, "a full table of promises refuses the rounds of other keys")                   \
    X(promise_not_passed_on, "a new replica streams rows without the promises of its sources")              \
    X(promise_skips_successor, "only one node of a moving slot is asked for a promise")                     \
    X(rejection_forgotten, "a replica vouches for the rows that it rejected before a restart")              \
    X(rejection_evicted, "a rejection that leaves its table is forgotten")                                  \
    X(floor_lapses, "the floor of a partition ends after a minute")                                         \
    X(verdict_evicted, "a put whose verdict has left its table passes for unread")                          \
    X(deed_evicted, "a request that has left the deduplication table passes for new")                       \
    X(accept_without_deeds, "a proposer without memory sends an accept without its requests")               \
    X(restart_unreserved, "a restart ends the reservations of a replica")                                   \
    X(repair_ignores_old_promise, "rows that are repaired pass a promise after a minute")                   \
    X(repair_postponed_once, "an operator's repair omits a partition that is busy twice")                   \
    X(repair_ignores_promise, "rows that are repaired pass a promise")                                      \
    X(fallback_for_slow_home,                                                                               \
      "a fallback counts toward a quorum in the place of a replica that is only slow")                      \
    X(slow_update_resent, "libkv resends a slow conditional write to another coordinator")                  \
    X(late_peer_awaited, "a node keeps waiting for peers whose answers come seconds late")                  \
    X(late_peer_never_awaited, "a strict get gives up on a late replica that could answer in time")         \
    X(far_proposer_tries, "a proposer takes a request for which its replicas are too far away")             \
    X(late_proposer_kept, "libkv stays with a proposer whose answers come seconds late")                    \
    X(new_ring_taken_for_rival, "a proposer backs off when a new ring has spoiled its round")               \
    X(forwarded_only_once, "a former proposer keeps a request that an older ring has routed")               \
    X(rivals_duel, "rival coordinators on a slow network go on preempting each other")                      \
    X(timestamps_never_retracted, "libkv keeps timestamps that the cluster time has never reached")         \
    X(lone_clock_trusted, "a node that starts alone trusts its own wall clock")                             \
    X(disputed_time_trusted, "a node begins TTLs although the only two wall clocks that it knows disagree") \
    X(sleep_unnoticed, "a node that has slept keeps its streaks and rounds")                                \
    X(sleep_keeps_time, "a node that has slept does not ask for the time")                                  \
    X(sleep_serves_early, "a node that has slept serves requests before it knows the time")                 \
    X(sleep_welcomes_early, "a node that has slept gives a new client its old time")                        \
    X(sleep_proposes_early, "a node that has slept begins a round before it knows the time")                \
    X(sleep_client_keeps_time, "a client that has slept goes on with its old time")                         \
    X(scan_one_home, "a scan is complete with one replica of each partition")                               \
    X(scan_full_ends, "a page of a scan that is full says that it is the last")                             \
    X(given_up_forgets_hints, "a node that starts while it is given up forgets its hints")                  \
    X(hints_wait_for_expired, "hints wait for an evicted member that may no longer return")                 \
    X(founder_ignores_caller, "a wiped founder asks only the other founders for the ring")                  \
    X(rejoin_at_old_addresses, "a node that returns too late looks for members at their first addresses")   \
    X(old_time_believed, "a paused node believes the time in an answer that has waited")                    \
    X(follower_keeps_lost_delete, "a watcher never gives up a delete that the cluster has lost")            \
    X(follower_skips_search, "a watcher gives up a write that is still on its way to the replicas")         \
    X(follower_lists_once, "a replica that follows one which died does not list what there is")             \
    X(follower_takes_older, "a watcher is notified of an older version after a newer one")                  \
    X(follower_misses_expiry, "a watcher is not notified that a key has expired")

/* Of what there is only where the topology has a hub. */
#define MUTANT_HUB_TABLE(X)                                                            \
    X(hub_judges_at_once, "a hub that has just started judges before it has listened") \
    X(hub_buries_nobody, "a member whose heartbeats stop is suspect for ever")         \
    X(list_with_gap, "a member takes a list that is pushed though it has missed one")  \
    X(any_coordinates, "a node that is not the hub takes requests, too")

/* Bugs of causal keys, counters and sets. */
#define MUTANT_CAUSAL_TABLE(X)                                                                       \
    X(actor_survives_restart, "an actor continues from the row on disk after a restart")             \
    X(actor_survives_damage, "an actor continues although its store may have lost rows")             \
    X(actor_forgets_unsaved, "an actor continues although its own store missed its last write")      \
    X(resend_applies_again, "a node applies an operation again when libkv resends it")               \
    X(resend_elsewhere, "libkv resends an operation of unknown outcome to another node")             \
    X(unknown_is_refused, "a write that missed its quorum is reported as not applied")               \
    X(removal_reads_no_quorum, "a removal observes only the row of the node that applies it")        \
    X(read_takes_newest, "a read returns the state with the larger timestamp, not the merge")        \
    X(handoff_trusts_timestamp, "a hint is dropped although its row has changed since the delivery") \
    X(repair_skips_conflicts, "anti-entropy leaves two different states of a key as they are")       \
    X(prune_never_offered, "version vectors are never pruned")                                       \
    X(causal_drops_sibling, "a merge keeps only the values of the row with the latest operation")    \
    X(causal_keeps_replaced, "a merge keeps values that the other row has replaced or removed")      \
    X(causal_replaces_lock, "a state and a lock replace each other")                                 \
    X(counter_sums_replicas, "a merge adds up two totals of the same actor")                         \
    X(prune_skips_fallbacks, "a version vector is pruned without asking the fallback nodes")

/* Bugs that only the workload of sessions can show. */
#define MUTANT_SESSION_TABLE(X)                                                                           \
    X(session_forgets_reads, "a session does not remember the versions that it has read")                 \
    X(session_forgets_deletes, "a session does not remember a tombstone that it has read")                \
    X(session_trusts_stamps, "a session takes a mergeable row with a larger timestamp for a newer one")   \
    X(session_believes_absence, "a session takes any missing row for a collected tombstone")              \
    X(session_skips_silent, "a session concludes that a version is gone although a member is silent")     \
    X(session_no_summary, "a key that falls out of a session token leaves no trace")                      \
    X(session_settles_blindly, "a version falls out of a session token before a majority has it")         \
    X(session_counts_fallbacks, "a session counts fallback nodes toward the majority that has its write") \
    X(session_ignores_lock, "a session with a small R misses a committed write that it has seen")         \
    X(session_ignores_clock, "a session's write may get an older timestamp than a version that it has seen")

/* Bugs that need several data centres, or a replication factor that changes. */
#define MUTANT_DATACENTER_TABLE(X)                                                            \
    X(new_replica_read_early, "an added replica is read before it has copied its partitions") \
    X(factor_in_one_step, "the replication factor jumps to its target in one pass")           \
    X(remote_counts_as_local, "replicas of another data centre count toward a local quorum")  \
    X(local_waits_for_remote, "a local quorum waits for the other data centres")              \
    X(lower_without_copy, "a replica is removed before the others have read it")

/* Bugs of multi-key transactions. */
#define MUTANT_TXN_TABLE(X)                                                                                  \
    X(txn_commit_ignores_id, "a commit succeeds although its primary lock is gone")                          \
    X(txn_primary_released_early, "the primary lock is released together with the other locks")              \
    X(txn_reads_before_locks, "a transaction reads its unlocked keys before it locks the others")            \
    X(txn_timeout_ignores_window, "a transaction's timeout assumes the widest window")                       \
    X(txn_single_read, "a read of several keys does not read them a second time")                            \
    X(txn_reader_ignores_lock, "a linearizable read returns the old value of a locked key")                  \
    X(batch_drops_locked, "a reply in a batch does not report that its key is locked")                       \
    X(txn_resolver_forgets_gaps, "a node removes a commit record although it could not apply all its locks") \
    X(txn_resolver_applies_unrecorded, "a node applies a lock that the commit record does not list")         \
    X(txn_passes_overlap, "the last read of a key precedes the first reads of other keys")                   \
    X(txn_locks_in_parallel, "a secondary lock is requested before the primary lock exists")                 \
    X(txn_lock_id_reused, "a late copy of a lock request revives the id of its lock")                        \
    X(txn_discards_after_commit, "a client discards its locks although its commit may have arrived")         \
    X(txn_read_unvalidated, "a read that takes locks does not check that it kept them")

/* Bugs that need stalled clients, rival proposers or rounds on a minority, as in `--workload commit`. */
#define MUTANT_COMMIT_TABLE(X)                                                                            \
    X(txn_abort_unsealed, "a node removes a primary lock without sealing it first")                       \
    X(txn_seal_undecided, "a node removes a lock because an undecided row shows a seal")                  \
    X(txn_commit_ignores_seal, "a commit succeeds on a sealed lock")                                      \
    X(txn_read_ignores_seal, "a read takes its sealed lock for held")                                     \
    X(txn_prelock_overtaken, "a prelock is claimed although its own client has tried to remove it early") \
    X(txn_publishes_uncommitted, "a client publishes its writes although its commit may have failed")     \
    X(txn_publish_restamped, "a published write gets a new version instead of its lock id")               \
    X(update_answers_undecided, "a prepare answers with a row that no majority holds")                    \
    X(update_refusal_unrecorded,                                                                          \
      "a repeated write is refused without a record, so its first copy can apply")                        \
    X(update_answers_latecomer, "a prepare answers a request that arrived after it")                      \
    X(streak_answers_alone, "a proposer reads or refuses without asking the replicas")                    \
    X(streak_leaves_gap, "a round without a prepare jumps over the ballots of rivals")                    \
    X(version_lost_in_recall, "a repeated write reports another version than it had")                     \
    X(version_lost_in_retry, "a write that is proposed again gets a second version")

/* Bugs in the ordering of puts, which `--workload ordering` finds. */
#define MUTANT_ORDER_TABLE(X)                                                                    \
    X(get_ignores_lock, "a plain get returns the old value of a committed transaction's lock")   \
    X(get_takes_undecided_commit, "a plain get relies on a commit record that a minority holds") \
    X(get_takes_unrecorded, "a plain get returns a lock that the commit record does not list")   \
    X(get_skips_second_read, "a plain get takes a missing primary lock for an abort")            \
    X(get_takes_undecided_row, "a plain get returns a conditional write that a minority holds")  \
    X(txn_replies_at_commit, "a transaction succeeds before its locks are released")             \
    X(txn_claim_ignores_id, "a claim takes a new lock in place of its prelock")                  \
    X(version_shared_in_batch, "all answers of a batch have the same version")                   \
    X(version_lost_in_rewrite, "a round that only reads gives the value a new version")          \
    X(version_lost_to_newer_put, "a newer put hides the version of a repeated put")              \
    X(floors_overtaken, "a disk takes a rejected row after it has refused the floors")           \
    X(order_ignores_newer, "a put is in order below a version that the replica holds")           \
    X(order_ignores_promise, "a put is in order below a promise and under a reservation")        \
    X(order_ignores_lock, "a put is in order beside a lock")                                     \
    X(order_unreserved, "a put preempts a round")                                                \
    X(order_read_put_withdrawn, "a put is applied again after a read has returned it")           \
    X(order_withdrawal_unawaited, "a confirmation waits for no withdrawal")                      \
    X(order_switch_unannounced, "an idle client hears nothing of a ring's switch")               \
    X(order_resize_ignored, "half of the replicas withdraw a put from before a resize")          \
    X(order_read_ignores_move, "a read trusts a replica without its verdicts")                   \
    X(order_ring_erases_verdicts, "any ring change makes a replica forget its verdicts")         \
    X(order_plain_put_superseded, "a put yields to an earlier put with a faster clock")          \
    X(order_put_replaces_lock, "a put replaces a lock or a ballot")                              \
    X(order_abort_discards_put, "a round that changes nothing discards an older put")            \
    X(order_release_discards_put, "a release overwrites the put beside its lock")                \
    X(order_put_applied_twice, "a round does not record the put that it absorbs")                \
    X(order_unknown_applied, "a put that may have been chosen is applied again")                 \
    X(order_old_put_not_late, "an old put counts although it has bypassed a promise")            \
    X(order_read_ignores_verdict, "a strict read returns a put that was rejected")               \
    X(order_counts_fallbacks, "a put that needed fallback nodes counts as ordered")              \
    X(order_delete_leaves_nothing, "a delete of an absent key writes no tombstone")              \
    X(order_puts_overtake, "a client sends a put before its previous put of the key has ended")

/* Each of these bugs breaks one rule of collection/pager/pager.h. */
#define MUTANT_PAGE_TABLE(X)                                                              \
    X(page_majority, "a page counts as stored when one node has it")                      \
    X(page_fresh, "two writers of one version choose the same page ids")                  \
    X(page_one_attempt, "pages are offered again under another version")                  \
    X(page_ticket, "a write without a version needs no ticket")                           \
    X(page_owner, "a copy of a collection shares the pages of the original")              \
    X(page_unknown, "a ticket counts as revoked after a timeout")                         \
    X(page_guard, "the collector takes old pages for garbage although their guard holds") \
    X(page_order, "the collector reads the root before the tickets")                      \
    X(page_strict, "the collector reads from one replica")                                \
    X(page_locks, "the collector reads the root without waiting for its lock")            \
    X(page_bury, "the collector believes that a root has expired")                        \
    X(page_fence_buries_now, "the collector's tombstone has the present time")            \
    X(page_fence_rewrites_now, "the collector's rewrite of a root has the present time")  \
    X(page_fence_keeps_version, "a fence need not exceed the stored version")             \
    X(page_fence_ignores_guard, "a fence need not exceed the abandoned guards")           \
    X(page_fence_passes_ballot, "the version of a fence may exceed its ballot")           \
    X(page_fence_shares_version, "two fences above one guard get the same version")       \
    X(page_whole_walk, "the collector passes over an inner page that is missing")         \
    X(page_missing, "a read takes a missing page for an empty one")                       \
    X(page_closure, "a restarted read combines a new root with the pages that it has")

/* Each of these bugs breaks one condition of model/garbage/expired.h or server/node/recovery/expiry.h. */
#define MUTANT_EXPIRY_TABLE(X)                                                                              \
    X(expiry_no_wait, "a payload is dropped as soon as it has expired")                                     \
    X(expiry_trusts_own_clock, "a node drops payloads although no majority has reached their expiry")       \
    X(expiry_uses_old_ring, "a tick counts a majority for expiry, and then adopts a larger ring")           \
    X(expiry_ignores_own_clock, "a node drops payloads whose expiry its own durable clock has not reached") \
    X(expiry_ignores_renewal, "a payload is dropped although its key was renewed after the listing")        \
    X(expiry_drops_wrapped, "a wrapped row loses its payload, and with it its version")                     \
    X(expiry_drops_lock, "an old lock is dropped like an expired payload")                                  \
    X(expiry_drops_root, "the expired root of a paged collection becomes a tombstone")                      \
    X(expiry_restamps, "the tombstone of an expired payload gets a newer timestamp")                        \
    X(expiry_forgets_round, "the tombstone of an expired conditional write passes for a put")               \
    X(expiry_empties_value, "an expired payload becomes an empty value instead of a tombstone")

/* Each of these bugs lets a reader report an expiry that its question did not follow, or misjudges a write's time. */
#define MUTANT_LEASE_TABLE(X)                                                                      \
    X(expiry_late_in_get, "a coordinator judges an expiry when the replicas have answered")        \
    X(expiry_late_in_client, "libkv judges an expiry when the replicas have answered")             \
    X(expiry_late_in_scan, "a scan judges an expiry when the members have answered")               \
    X(expiry_late_in_session, "a session judges an expiry when its reads have ended")              \
    X(expiry_late_in_round, "a linearizable read judges an expiry after its prepare")              \
    X(expiry_late_in_refusal, "a write is refused for an expiry that followed its prepare")        \
    X(expiry_late_in_field, "a gateway judges the expiry of a hash field when its read has ended") \
    X(expiry_unasked_in_watch, "a watcher reports an expiry without a read")                       \
    X(expiry_inside_txn, "a transaction keeps a value that has expired under its lock")            \
    X(streak_keeps_old_time, "a write on the one-round path has a version that is seconds old")

#define MUTANT_LOCK_TABLE(X)                                                                                 \
    X(lock_lease_from_answer, "a lock's holder counts its lease from the answer, not from the sending")      \
    X(lock_renewal_unnoticed, "a waiter does not count a lock's lease anew after a renewal")                 \
    X(lock_timeout_is_refusal, "a contender for a lock assumes that a write has failed after a timeout")     \
    X(lock_release_unconditional, "a lock is released without a condition")                                  \
    X(lock_token_from_clock, "a fencing token is only the cluster's time")                                   \
    X(lock_lease_from_timestamp, "a newcomer replaces a lease that only its timestamp has ended")            \
    X(lock_dead_holder_is_busy, "a contender that does not wait never outlasts a dead holder")               \
    X(lock_creator_keeps_token, "a contender that creates a lock keeps the token that it had chosen before") \
    X(lock_expires_in_hold, "a released lock expires although its hold is running")                          \
    X(lock_expires_before_token, "a released lock expires while its token is ahead of the cluster's time")   \
    X(lock_waiter_ignores_queue, "a waiter takes a free lock although others are ahead of it")               \
    X(lock_waiter_leaves_silently, "a waiter that gives up does not tell its successor")                     \
    X(lock_dead_waiter_blocks, "a waiter never overtakes a dead one")                                        \
    X(lock_overtaken_waiter_stays, "a waiter that was overtaken does not join the queue again")

/* Each of these bugs breaks one rule of server/coord/scan_order.h or of client/prefix/. */
#define MUTANT_PREFIX_TABLE(X)                                                                        \
    X(range_ignores_frontier, "a page of a range has rows that not all members have covered")         \
    X(range_forgets_skipped, "a page goes on although a member has skipped a level for a stale key")  \
    X(range_checks_one_partition, "a page of a range is complete if one partition has a majority")    \
    X(range_resumes_in_level, "the page after a level begins inside that level")                      \
    X(listing_unconfirmed, "a consistent listing ends without a scan after its reads")                \
    X(listing_ignores_new_keys, "a consistent listing ignores the keys that its last scan has found") \
    X(listing_ignores_locks, "a consistent listing takes a locked key for unchanged")                 \
    X(listing_ignores_dead_keys, "a consistent listing overlooks a key that was created and deleted") \
    X(listing_ignores_expiry, "a consistent listing keeps a key that has expired since its read")     \
    X(listing_accepts_minority, "a consistent listing accepts an incomplete scan")                    \
    X(listing_renews_any_value, "a watcher's listing takes a new value with a TTL for a renewal")

/* Each of these bugs breaks one rule of client/lock/spare.h. */
#define MUTANT_SPARE_TABLE(X)                                                                    \
    X(spare_lease_by_timestamp, "a bulk command takes a held lock with an old version for free") \
    X(spare_unconditional, "a bulk command changes a free lock without a condition")             \
    X(spare_token_lowered, "a restore replaces a free lock that has a higher token")             \
    X(spare_hold_revived, "a restored lock counts its hold from the restore")

/* Each of these bugs breaks one rule of round/rounds.h. */
#define MUTANT_ROUND_TABLE(X)                                                        \
    X(round_used_keys, "a commit has no condition on a key that was only read")      \
    X(round_version, "a commit requires only the presence of a value that was used") \
    X(round_confirm, "a read is answered from a remembered value")                   \
    X(round_snapshot, "separate reads of several keys pass for a snapshot")          \
    X(round_added_keys, "keys that were added to a snapshot are not validated")      \
    X(round_in_time, "a late command joins an old read")                             \
    X(round_follower, "a pipelined command joins an old read")                       \
    X(round_joins_prelock, "a late command joins a prelocked round")                 \
    X(round_old_time, "a late command sees a hash field that had expired before it") \
    X(round_order, "commands leave a round in reverse order")                        \
    X(round_undo, "a refused or postponed command keeps its changes")                \
    X(round_unknown, "a commit is repeated after an unknown outcome")                \
    X(round_ticket, "the commit of one key ignores its ticket")                      \
    X(round_root, "a root overwrites its key without a condition")                   \
    X(round_expiry, "a value is remembered without its TTL")                         \
    X(round_watch, "a commit has no condition on a watched key")                     \
    X(round_tombstone, "WATCH misses a key that was written and removed again")      \
    X(round_turns, "a new attempt keeps the turns of the added keys")

/* The simulator replaces the storage engine, so store_index_test must find these bugs. */
#define MUTANT_INDEX_TABLE(BUG)                                                                    \
    BUG(index_merges_by_stamp, "the index keeps the higher stamp although the payloads decide")    \
    BUG(index_overlooks_batch, "a row replaces its entry although the same batch has a newer row") \
    BUG(index_keeps_deleted, "a deleted row keeps its entry")                                      \
    BUG(index_keeps_expired, "a row whose payload is dropped keeps its old entry")                 \
    BUG(index_skips_sorter, "the build misses the rows that wait in the sorter")                   \
    BUG(index_used_half_built, "reads use an index that is not complete")                          \
    BUG(index_survives_damage, "the index outlives the rows that were lost to damage")             \
    BUG(index_ignores_gap, "a listing passes over a range whose rows were lost")                   \
    BUG(index_forgets_lock, "the sweep removes the entry of a row that is still locked")           \
    BUG(index_rounds_up, "an expiring row is filed after its expiry")                              \
    BUG(index_sweep_passes_entry, "the sweep misses an entry that is filed before its position")   \
    BUG(index_keeps_sum, "a leaf's sum outlives a write to the leaf")

/* store_disk_test must find these bugs of the storage engine. */
#define MUTANT_DISK_TABLE(DISK_BUG)                                                                \
    DISK_BUG(synced_ignored, "a log that ends before its last synced write is accepted")           \
    DISK_BUG(synced_runs_ahead, "a write that was not synced is recorded as synced")               \
    DISK_BUG(synced_trusts_foreign, "the record of another store's log counts")                    \
    DISK_BUG(synced_trusts_damaged, "a damaged record of the log's end counts")                    \
    DISK_BUG(synced_refuses_garbled, "a garbled last page is refused instead of repaired")         \
    DISK_BUG(synced_forgets_promises, "a garbled log is repaired although it has lost metadata")   \
    DISK_BUG(synced_counts_dropped, "the record counts writes to a column family that is dropped") \
    DISK_BUG(presence_unchecked, "a store goes on without its data directory")                     \
    DISK_BUG(presence_by_name, "a copy passes for the data directory that it has replaced")

/* store_repair_test must find these bugs of the storage engine. */
#define MUTANT_FILES_TABLE(FILES_BUG)                                                                    \
    FILES_BUG(log_may_be_missing, "a store opens without its oldest log")                                \
    FILES_BUG(log_may_be_empty, "a store opens although its oldest log has been emptied")                \
    FILES_BUG(log_ignores_flush, "a log that a flush has synced is cut like one that was never synced")  \
    FILES_BUG(log_is_not_rescued, "a running store does not save the content of a deleted log")          \
    FILES_BUG(manifest_may_be_short, "a MANIFEST that has lost its end passes for an earlier state")     \
    FILES_BUG(log_may_be_of_other_run, "an old copy opens with the log of a later run")                  \
    FILES_BUG(manifest_may_be_outdated, "an old copy opens, and deletes the tables of a later run")      \
    FILES_BUG(damage_spreads, "a damaged table of any family makes the store copy its rows")             \
    FILES_BUG(mend_drops_intact_tables, "a repair drops what the intact tables hold of a damaged range") \
    FILES_BUG(view_revives_rows, "a replica keeps rows that its damaged table may have deleted")         \
    FILES_BUG(mend_begins_without_room, "a repair begins although its copy cannot fit")                  \
    FILES_BUG(mend_keeps_failed_copy, "a repair that has run out of space keeps its copy")

/* rows_table_test must find these bugs of the row cache. */
#define MUTANT_CACHE_TABLE(CACHE_BUG)                                                                        \
    CACHE_BUG(filter_misses_write, "the filter of keys lacks a new key")                                     \
    CACHE_BUG(filter_used_half_filled, "the filter of keys answers before the pass that fills it has ended") \
    CACHE_BUG(filter_trusts_failed_pass, "the filter of keys answers after a pass that has failed")          \
    CACHE_BUG(filter_inherits_pass, "a new filter of keys counts as filled by the pass of its predecessor")  \
    CACHE_BUG(filter_survives_forgetting, "the filter of keys answers after a refused write or a gap")

/* clang-format off */
#define MUTANT_EVERY_TABLE(X)                                                                     \
    MUTANT_TABLE(X) MUTANT_HUB_TABLE(X) MUTANT_CAUSAL_TABLE(X) MUTANT_SESSION_TABLE(X)            \
    MUTANT_DATACENTER_TABLE(X) MUTANT_TXN_TABLE(X) MUTANT_COMMIT_TABLE(X) MUTANT_ORDER_TABLE(X)   \
    MUTANT_PAGE_TABLE(X) MUTANT_EXPIRY_TABLE(X) MUTANT_ROUND_TABLE(X) MUTANT_LEASE_TABLE(X)       \
    MUTANT_LOCK_TABLE(X) MUTANT_SPARE_TABLE(X) MUTANT_PREFIX_TABLE(X)                             \
    MUTANT_INDEX_TABLE(X) MUTANT_DISK_TABLE(X) MUTANT_FILES_TABLE(X) MUTANT_CACHE_TABLE(X)
/* clang-format on */

#define MUTANT_ENUM(name, text) MUTANT_##name,
enum mutant { MUTANT_none, MUTANT_EVERY_TABLE(MUTANT_ENUM) };
#undef MUTANT_ENUM

#endif
