/* The names of all scenarios. Each is a `const struct scenario scenario_NAME` in one of scenario_*.c. */
#ifndef SIM_SCENARIO_TABLE_H
#define SIM_SCENARIO_TABLE_H

#include "sim/scenarios/scenario.h"

#define SCENARIO_TABLE(X)            \
    X(two_die_one_returns)           \
    X(rolling_restart)               \
    X(pause_and_refute)              \
    X(two_catch_up)                  \
    X(back_before_they_know)         \
    X(found_by_minority)             \
    X(homes_die_one_by_one)          \
    X(homes_stand_still)             \
    X(all_lose_power)                \
    X(moved_one_by_one)              \
    X(idle_client_finds_node)        \
    X(all_move_at_once)              \
    X(all_behind_one_name)           \
    X(split_brain_heals)             \
    X(cut_off_homes)                 \
    X(flaky_link)                    \
    X(udp_is_blocked)                \
    X(udp_is_blocked_one_way)        \
    X(silent_members_are_detected)   \
    X(one_way_link)                  \
    X(restart_behind_a_cut)          \
    X(ring_of_neighbours)            \
    X(clogged_link)                  \
    X(clock_runs_ahead)              \
    X(clock_jumps_back)              \
    X(clocks_set_right)              \
    X(repair_under_overload)         \
    X(large_put_bypasses_faults)     \
    X(slow_disk)                     \
    X(full_disk)                     \
    X(disk_wiped)                    \
    X(deleted_while_away)            \
    X(join_under_load)               \
    X(leave_under_load)              \
    X(three_joins_at_once)           \
    X(remove_dead)                   \
    X(half_of_the_disks_are_lost)    \
    X(replace_wiped)                 \
    X(snapshots_of_all_disks)        \
    X(snapshot_with_a_hint)          \
    X(two_are_removed)               \
    X(joiner_and_member_die)         \
    X(new_site_dies)                 \
    X(salvage_source_dies)           \
    X(leave_is_cancelled)            \
    X(retirement_is_cancelled)       \
    X(even_factor_is_levelled)       \
    X(outgrown_factor_is_levelled)   \
    X(lost_majority_returns)         \
    X(snapshots_across_a_change)     \
    X(cold_copy_is_refused)          \
    X(cold_copy_of_idle_node)        \
    X(store_restored)                \
    X(one_to_five_and_back)          \
    X(partition_during_join)         \
    X(joiner_dies)                   \
    X(source_dies)                   \
    X(proposer_dies)                 \
    X(displaced_home_dies_in_switch) \
    X(switch_half_known)             \
    X(given_up_and_joiner_lost)      \
    X(last_but_one_leaves)           \
    X(snapshots_during_a_join)       \
    X(snapshots_without_disowned)    \
    X(given_up_and_another_lost)     \
    X(joiner_decides)                \
    X(source_behind)                 \
    X(old_epoch_reader)              \
    X(killed_at_message)             \
    X(damaged_store_repaired)        \
    X(doubted_homes_read)            \
    X(torn_home_refilled)            \
    X(torn_home_alone)               \
    X(torn_home_waits)               \
    X(torn_source)                   \
    X(watched_key_lost)              \
    X(watched_version_lost)          \
    X(watched_hints_late)            \
    X(watched_holder_dies)           \
    X(watched_node_hangs)            \
    X(torn_leaver)                   \
    X(tombstones_purged)             \
    X(purge_waits_for_the_absent)    \
    X(home_misses_delete)            \
    X(clients_miss_a_home)           \
    X(promiser_restarts)             \
    X(undecided_row_repaired)        \
    X(old_put_meets_round)           \
    X(session_waits_for_lock)        \
    X(update_reaches_stand_in)       \
    X(client_bypasses_stand_in)      \
    X(full_disk_is_reported)         \
    X(hint_dies_with_node)           \
    X(member_returns_unheard)        \
    X(only_temporary_replicas)       \
    X(update_comes_again)            \
    X(read_decides_write)            \
    X(timeout_is_fenced)             \
    X(timeout_is_repeated)           \
    X(fence_meets_future_guard)      \
    X(fence_stays_undecided)         \
    X(slow_replica_is_read)          \
    X(far_conditional_writes)        \
    X(proposer_is_late)              \
    X(proposer_is_far)               \
    X(proposer_answers_late)         \
    X(needed_replica_is_late)        \
    X(announcer_is_prompt)           \
    X(rival_coordinators)            \
    X(forwarded_requests)            \
    X(new_ring_spoils_round)         \
    X(old_ring_routes_request)       \
    X(late_lock_after_commit)        \
    X(absence_needs_holder)          \
    X(fallbacks_prove_nothing)       \
    X(expiry_needs_holder)           \
    X(session_finds_expired_copy)    \
    X(absence_after_refill)          \
    X(absence_while_behind)          \
    X(get_meets_locks)               \
    X(client_asks_for_stored_row)    \
    X(get_lacks_primary)             \
    X(commit_outlives_primary)       \
    X(session_meets_commit)          \
    X(get_meets_late_lock)           \
    X(get_is_overtaken)              \
    X(get_meets_undecided_commit)    \
    X(get_meets_losing_write)        \
    X(gets_watch_duels)              \
    X(put_beside_lock)               \
    X(delete_of_unseen_put)          \
    X(forgotten_verdicts)            \
    X(put_behind_proposer)           \
    X(addition_after_unseen_put)     \
    X(deleted_total_stays_deleted)   \
    X(put_after_newer_state)         \
    X(put_beside_full_disks)         \
    X(state_beside_lock)             \
    X(strict_put_keeps_version)      \
    X(strict_put_is_superseded)      \
    X(read_put_loses_a_verdict)      \
    X(withdrawal_comes_late)         \
    X(strict_put_races_a_new_factor) \
    X(idle_client_after_a_switch)    \
    X(addition_as_its_actor_leaves)  \
    X(put_outlasts_a_ring)           \
    X(puts_across_ring_changes)      \
    X(read_put_outlasts_a_replica)   \
    X(old_promise_meets_repair)      \
    X(rejected_put_outlasts_a_move)  \
    X(nearby_rivals)                 \
    X(races_without_a_verdict)       \
    X(wrong_clock_of_three)          \
    X(wrong_clock_of_five)           \
    X(cold_start_wrong_clock)        \
    X(cluster_is_ahead)              \
    X(time_stops_in_outage)          \
    X(time_stops_in_sleep)           \
    X(idle_client_outlasts_sleep)    \
    X(proposer_sleeps)               \
    X(cluster_sleeps)                \
    X(round_outlasts_sleep)          \
    X(all_clocks_step)               \
    X(slow_home_is_updated)          \
    X(one_replica_answers)           \
    X(moving_slot_counts_once)       \
    X(hint_outlives_delete)          \
    X(accept_is_overtaken)           \
    X(abort_on_minority)             \
    X(seal_on_minority)              \
    X(prelock_is_overtaken)          \
    X(command_joins_prelock)         \
    X(lease_at_slow_node)            \
    X(lease_at_paused_client)        \
    X(lease_at_late_watcher)         \
    X(lock_taken_during_flush)       \
    X(lock_returns_from_backup)      \
    X(stale_key_hides_level)         \
    X(key_expires_during_listing)    \
    X(field_at_paused_gateway)       \
    X(expiry_between_two_keys)       \
    X(increment_starts_ttl)          \
    X(write_after_unordered_put)     \
    X(slow_txn_beside_put)           \
    X(refused_write_comes_late)      \
    X(floors_are_refused)            \
    X(publication_comes_late)        \
    X(read_joins_old_prepare)        \
    X(reader_loses_lock)             \
    X(rejected_put_is_read)          \
    X(given_up_with_hints)           \
    X(second_source_dies)            \
    X(undone_joiner_returns)         \
    X(stop_outlasts_faults)          \
    X(last_founder_wiped)            \
    X(slow_replica_in_change)        \
    X(paused_twice)                  \
    X(watched_delete_lost)           \
    X(watched_hint_meets_lock)       \
    X(watched_round_superseded)      \
    X(watched_doubt_ends)            \
    X(watched_on_both_sides)         \
    X(promise_outlasts_a_move)       \
    X(accept_without_memory)         \
    X(put_after_restarts)            \
    X(reads_after_a_join)            \
    TINY_TABLES_SCENARIO_TABLE(X)    \
    EXPIRY_SCENARIO_TABLE(X)         \
    KVD_TIMERS_SCENARIO_TABLE(X)     \
    MERGEABLE_SCENARIO_TABLE(X)

/* In these, each table of consensus has SCENARIO_TABLE_MAX entries. */
#define SCENARIO_TABLE_MAX 4u
#define TINY_TABLES_SCENARIO_TABLE(X) \
    X(large_txn_loses_client)         \
    X(large_txn_loses_resolvers)      \
    X(large_txn_lacks_majorities)     \
    X(distant_narrow_txn)             \
    X(lone_accepts)                   \
    X(promise_table_fills)            \
    X(deed_table_fills)               \
    X(verdict_table_fills)

/* In these, an expired row keeps its payload for SCENARIO_KEEP_EXPIRED_MS. */
#define SCENARIO_KEEP_EXPIRED_MS 3000u
#define EXPIRY_SCENARIO_TABLE(X) \
    X(payloads_expire_in_outage) \
    X(fallback_drops_payload)    \
    X(minority_runs_ahead)       \
    X(full_disk_stops_clock)     \
    X(renewal_meets_drop)        \
    X(ring_grows_before_drop)    \
    X(expired_put_beside_lock)

/* These run with the default timers of kvd. All other runs shorten the timers of repair. */
#define KVD_TIMERS_SCENARIO_TABLE(X) \
    X(large_puts_share_links)        \
    X(large_updates_share_links)     \
    X(large_gets_share_links)        \
    X(large_gets_of_new_clients)     \
    X(large_put_to_slow_replica)     \
    X(large_put_lags_behind)         \
    X(large_puts_level_off)          \
    X(stale_replica_is_read)         \
    X(session_changes_sides)         \
    X(factor_falls_and_rises)        \
    X(repair_meets_promise)          \
    X(repair_is_postponed)           \
    X(quorum_member_dies)            \
    X(client_dies_during_put)        \
    X(client_pauses_during_put)      \
    X(client_cannot_settle)          \
    X(clients_start_no_audit)        \
    X(bound_datacenters)             \
    X(bound_link_repair)             \
    X(bound_restarting_member)       \
    X(bound_many_tombstones)         \
    X(local_beside_global)           \
    X(lone_site_starts)              \
    X(scan_merges_states)            \
    X(bound_node_down)               \
    X(bound_anti_entropy)            \
    X(bound_tombstones)              \
    X(bound_ring_change)             \
    X(bound_timeout)                 \
    X(bound_alone)                   \
    X(bound_locks)                   \
    X(bound_watch)

#define MERGEABLE_SCENARIO_TABLE(X) \
    X(both_sides_write)             \
    X(read_merges_replicas)         \
    X(actor_loses_its_row)          \
    X(actor_crashes_unsaved)        \
    X(actor_gets_an_old_copy)       \
    X(fallback_acts_twice)          \
    X(write_arrives_in_handoff)     \
    X(recreated_after_collection)   \
    X(removal_overtakes_addition)   \
    X(delete_races_addition)        \
    X(pruning_waits_for_fallback)   \
    X(addition_is_resent)           \
    X(siblings_exceed_the_limit)    \
    X(backup_is_merged_twice)       \
    X(metadata_stays_bounded)

/* Those of a topology with a hub. */
#define HUB_SCENARIO_TABLE(X)                     \
    X(hub_coordinates_no_more, TOPOLOGY_CENTRAL)  \
    X(hub_moves, TOPOLOGY_CENTRAL)                \
    X(idle_hub_is_dialled, TOPOLOGY_DIRECTORY)    \
    X(idle_client_finds_hub, TOPOLOGY_CENTRAL)    \
    X(node_bypasses_stand_in, TOPOLOGY_DIRECTORY) \
    X(bound_hub_restart, TOPOLOGY_DIRECTORY)      \
    X(udp_is_blocked_at_hub, TOPOLOGY_DIRECTORY)  \
    X(hub_tells_no_more, TOPOLOGY_DIRECTORY)

/* Those in which members that are away are set aside: after how many seconds, and for how many they may come back with
 * what they have. The last has the limits of kvd. */
#define AWAY_SCENARIO_TABLE(X)          \
    X(set_aside_and_back, 10, 600)      \
    X(aside_hands_over, 10, 600)        \
    X(two_homes_stay, 10, 600)          \
    X(zone_is_evicted, 5, 600)          \
    X(zone_fails, 5, 600)               \
    X(halves_evict_nobody, 1, 600)      \
    X(cut_site_is_not_evicted, 1, 600)  \
    X(three_stay, 10, 600)              \
    X(death_in_eviction, 10, 600)       \
    X(away_for_too_long, 10, 40)        \
    X(hints_for_expired_member, 10, 20) \
    X(all_moved_before_return, 10, 20)  \
    X(rollback_to_old_ring, 20, 600)    \
    X(evicted_outlives_delete, 10, 600) \
    X(watched_holder_evicted, 10, 600)  \
    X(lone_accept_is_evicted, 150, 600) \
    X(away_for_days, 600, 259200)

#define SCENARIO_DECLARE(name, ...) extern const struct scenario scenario_##name;
SCENARIO_TABLE(SCENARIO_DECLARE)
HUB_SCENARIO_TABLE(SCENARIO_DECLARE)
AWAY_SCENARIO_TABLE(SCENARIO_DECLARE)
#undef SCENARIO_DECLARE

#endif
