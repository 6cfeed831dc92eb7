/* The definition of every statistic of a node: X(name, kind, value, help).
 *
 * `kvcli stats` shows the name, and the gateway derives the Prometheus series from it. The value is an expression in the
 * function that expands the group: in server/node/status.c, or in server/shell/effects.c for the last two. A name ends with its unit, and
 * never changes once it is released. `make manual` copies the rows into docs/reference/metrics.md. */
#ifndef MODEL_STATS_H
#define MODEL_STATS_H

/* A few statistics are also exported as a deprecated series of the wrong type. */
enum stat_kind { STAT_COUNTER, STAT_GAUGE, STAT_GAUGE_ONCE_COUNTER, STAT_COUNTER_ONCE_GAUGE };

/* clang-format off */

/* The node as a replica and as a server. */
#define NODE_STATS(X) \
    X(rows_written, COUNTER, r->rows_written, "Rows that this node stored as a replica.") \
    X(rows_read, COUNTER, r->reads, "Rows that this node read as a replica.") \
    X(pages_read, COUNTER, r->pages, "Scan pages that this node read as a replica.") \
    X(replica_refused, COUNTER, r->refused, "Replica reads and writes that this node refused.") \
    X(replica_stale, COUNTER, r->stale, "Replica writes refused because their request was too old.") \
    X(replica_wrong_ring, COUNTER, r->wrong_ring, \
      "Replica requests refused because the sender had a different ring epoch.") \
    X(replica_rewrites, COUNTER, acceptor_status(n->acceptor).rewrites, \
      "Background rewrites that this node asked for, of rows for which it cannot vouch.") \
    X(storage_ops_in_flight, GAUGE, r->active, \
      "Replica reads and writes that are waiting for the storage engine.") \
    X(bytes_in_flight, GAUGE, requests_bytes(n), "Bytes held by requests in progress.") \
    X(disk_full, GAUGE, r->full, "1 if this node refuses writes because its disk is full.") \
    X(requests_refused, COUNTER, n->asked.refused, \
      "Client requests refused before coordination, as invalid or because of overload.") \
    X(requests_unavailable, COUNTER, n->asked.unavailable, \
      "Client requests refused because this node was not ready to serve.") \
    X(stamps_refused, COUNTER, n->asked.invalid_stamps, \
      "Writes refused because their timestamp was out of range.") \
    X(gets_local, COUNTER, n->asked.local_gets, "Gets that asked for this node's own copy only.") \
    X(scan_pages, COUNTER, n->asked.scans, "Scan pages that clients requested from this node.") \
    X(messages_misplaced, COUNTER, n->misplaced, \
      "Messages of a type that their sender is not allowed to send.") \
    X(clients, GAUGE, n->conns.clients, "Client connections that are open.") \
    X(generation, GAUGE, n->generation, "A number that increases, by a random amount, with each start of this node.") \
    X(ring_epoch, GAUGE, adopt_epoch(n), "Epoch of the ring that this node uses.") \
    X(ring_partitions_owned, GAUGE, n->ring && n->self ? ring_owned(n->ring, n->self) : 0, \
      "Partitions of which this node is a replica.") \
    X(clock_ahead_ms, GAUGE, n->hlc.ahead_ms > 0 ? (uint64_t)n->hlc.ahead_ms : 0, \
      "How far this node's wall clock is ahead of the median of its peers.") \
    X(clock_behind_ms, GAUGE, n->hlc.ahead_ms < 0 ? (uint64_t)-n->hlc.ahead_ms : 0, \
      "How far this node's wall clock is behind the median of its peers.") \
    X(clocks_refused, COUNTER, n->hlc.refused, \
      "Clock values from peers or clients that were ignored as too far ahead.") \
    X(cluster_time_ahead_ms, GAUGE, n->hlc.cluster_ahead_ms, \
      "How far the time of new timestamps is ahead of the wall clocks.")

/* Requests that the node coordinates, watches and hints. */
#define COORDINATOR_STATS(X) \
    X(ops_get_ok, COUNTER, c.gets[OUTCOME_OK], "Gets that returned a value.") \
    X(ops_get_not_found, COUNTER, c.gets[OUTCOME_NOT_FOUND], "Gets that found no value.") \
    X(ops_get_unavailable, COUNTER, c.gets[OUTCOME_UNAVAILABLE], \
      "Gets that failed because too few replicas were reachable.") \
    X(ops_get_timeout, COUNTER, c.gets[OUTCOME_TIMEOUT], "Gets that timed out.") \
    X(ops_get_overloaded, COUNTER, c.gets[OUTCOME_OVERLOADED], "Gets refused because of overload.") \
    X(ops_get_refused, COUNTER, c.gets[OUTCOME_REFUSED], "Gets refused as invalid or not permitted.") \
    X(ops_put_ok, COUNTER, c.puts[OUTCOME_OK], "Puts and deletes that were acknowledged.") \
    X(ops_put_unavailable, COUNTER, c.puts[OUTCOME_UNAVAILABLE], \
      "Puts and deletes that failed because too few replicas were reachable.") \
    X(ops_put_timeout, COUNTER, c.puts[OUTCOME_TIMEOUT], \
      "Puts and deletes that timed out with an unknown outcome.") \
    X(ops_put_overloaded, COUNTER, c.puts[OUTCOME_OVERLOADED], \
      "Puts and deletes refused because of overload or a full disk.") \
    X(ops_put_refused, COUNTER, c.puts[OUTCOME_REFUSED], \
      "Puts and deletes refused as invalid, too large or not permitted.") \
    X(hedges, COUNTER, c.hedges, "Extra reads sent because a replica was slower than usual.") \
    X(write_backs, COUNTER, c.write_backs, "Read repair writes sent to replicas.") \
    X(hinted, COUNTER, c.hinted, "Hints that other nodes stored for writes that this node coordinated.") \
    X(replans, COUNTER, c.replans, "Requests in progress that were planned again under a new ring.") \
    X(late_answers, COUNTER, c.late_answers, \
      "Replica responses that arrived after their request had ended.") \
    X(updates_ok, COUNTER, u.ok, "Conditional writes that succeeded.") \
    X(updates_refused, COUNTER, u.refused, \
      "Conditional writes refused, including those whose condition did not hold.") \
    X(updates_unavailable, COUNTER, u.unavailable, "Conditional writes that failed for lack of a quorum.") \
    X(updates_unknown, COUNTER, u.unknown, "Conditional writes that ended with an unknown outcome.") \
    X(update_rounds, COUNTER, u.rounds, "Two-phase CASPaxos rounds that this node began.") \
    X(update_single_rounds, COUNTER, u.single, "CASPaxos rounds that skipped the prepare phase.") \
    X(puts_confirmed, COUNTER, u.puts, "Puts and deletes that needed a CASPaxos round to be ordered.") \
    X(update_rounds_again, COUNTER, u.again, "CASPaxos rounds that had to be retried.") \
    X(locks_acquired, COUNTER, u.locks, \
      "Locks that this node granted to transactions.") \
    X(lock_commits, COUNTER, u.commits, \
      "Commits of multi-key transactions that this node recorded.") \
    X(lock_waits, COUNTER, u.lock_waits, \
      "Requests that had to wait for the lock of a transaction.") \
    X(lock_wait_timeouts, COUNTER, u.lock_wait_timeouts, \
      "Requests whose time ran out while they waited for a lock.") \
    X(locks_resolved_committed, COUNTER, u.resolved_commits, \
      "Committed transactions that this node finished for a dead or slow client.") \
    X(locks_resolved_aborted, COUNTER, u.resolved_aborts, \
      "Transactions that this node aborted because their client was dead or slow.") \
    X(locks_held, GAUGE, locks.count, \
      "Keys whose replica on this node is locked by a transaction. Hints and private primaries do not count.") \
    X(lock_oldest_age_ms, GAUGE, locks.oldest_age_ms, \
      "Age of the oldest lock on this node, or 0.") \
    X(locks_swept, COUNTER, n->lock_sweep.swept, \
      "Attempts to resolve an old lock for which no request was waiting.") \
    X(causal_writes_ok, COUNTER, n->actors.counters.ok, \
      "Writes to causal keys, counters and sets that succeeded.") \
    X(causal_writes_refused, COUNTER, n->actors.counters.refused, \
      "Writes to mergeable keys that were refused for a wrong type, a bad context or a limit.") \
    X(causal_writes_unavailable, COUNTER, n->actors.counters.unavailable, \
      "Writes to mergeable keys that were not applied, for lack of a quorum, time or space.") \
    X(causal_writes_unknown, COUNTER, n->actors.counters.unknown, \
      "Writes to mergeable keys that ended with an unknown outcome.") \
    X(causal_batches, COUNTER, n->actors.counters.batches, "Puts that replicated one or more writes to mergeable keys.") \
    X(causal_resends, COUNTER, n->actors.counters.resends, \
      "Writes to mergeable keys that arrived again, and were not applied again.") \
    X(causal_sibling_warnings, COUNTER, n->actors.counters.sibling_warnings, \
      "Causal puts that left a key with 25 siblings or more.") \
    X(causal_support, GAUGE, SUPPORT_ALL, "Deprecated. Always 2.") \
    X(ordering_support, GAUGE, SUPPORT_ALL, "Deprecated. Always 2.") \
    X(large_support, GAUGE, support_large_level(&n->support), \
      "Deprecated. 2, and 3 once paged collections or transactions of over 100 writes have existed.") \
    X(sealing_support, GAUGE, SUPPORT_ALL, "Deprecated. Always 2.") \
    X(fencing_support, GAUGE, SUPPORT_ALL, "Deprecated. Always 2.") \
    X(requests_in_flight, GAUGE, n->coord ? coord_in_flight(n->coord) : 0, \
      "Gets and puts being coordinated, including answered puts that are still replicating.") \
    X(requests_unanswered, GAUGE, n->coord ? coord_unanswered(n->coord) : 0, \
      "Gets and puts whose clients are waiting for a response.") \
    X(scans_active, GAUGE, n->scans ? scans_active(n->scans) : 0, "Scan pages being coordinated.") \
    X(followers, GAUGE, n->follow.count, "Watch subscriptions on this node.") \
    X(followers_changes, COUNTER, n->follow.changes, "Change notifications sent to watchers.") \
    X(followers_behind, COUNTER, n->follow.behind, \
      "Times that a watcher fell behind and had to resynchronise.") \
    X(hints_waiting, GAUGE, n->hints ? hints_waiting(n->hints, 0) : 0, \
      "Hints that this node keeps for other nodes (an upper bound).") \
    X(hints_bytes, GAUGE, n->hints ? hints_bytes(n->hints) : 0, \
      "Size of the hinted rows that this node keeps (an upper bound).") \
    X(hints_handed_over, COUNTER, n->hints ? hints_handed_over(n->hints) : 0, \
      "Hints delivered to their replicas.") \
    X(hints_unreadable, GAUGE_ONCE_COUNTER, n->hints ? hints_unreadable(n->hints) : 0, \
      "Hints whose rows could not be read in the latest delivery pass.")

/* Membership by gossip. */
#define SWIM_STATS(X) \
    X(swim_probes, COUNTER, s.probes, "SWIM probes sent.") \
    X(swim_acks, COUNTER, s.acks, "Acknowledgements received for SWIM probes.") \
    X(swim_nacks, COUNTER, s.nacks, "Negative acknowledgements received for indirect SWIM probes.") \
    X(swim_indirect_probes, COUNTER, s.indirect_probes, \
      "Indirect SWIM probes requested from other members.") \
    X(swim_suspicions, COUNTER, s.suspicions, "Times that a member became suspect in this node's view.") \
    X(swim_deaths, COUNTER, s.deaths, "Times that a member became dead in this node's view.") \
    X(swim_refutations, COUNTER, s.refutations, \
      "Times that this node refuted a report that it was suspect or dead.") \
    X(swim_syncs, COUNTER, s.syncs, "Exchanges of the full membership table.") \
    X(swim_ignored, COUNTER, s.ignored, "Gossip ignored because it came from or concerned an unknown node.") \
    X(swim_awareness, GAUGE, s.awareness, \
      "Lifeguard local health score; 0 is healthy, and more means that this node seems slow.")

/* Membership in the topologies that have a hub. */
#define HUB_STATS(X) \
    X(hub_heartbeats, COUNTER, h.heartbeats, "Heartbeats between members and the hub.") \
    X(hub_acks, COUNTER, h.acks, "Heartbeat acknowledgements between the hub and members.") \
    X(hub_calls, COUNTER, h.calls, "Requests by the hub for an immediate heartbeat.") \
    X(hub_suspicions, COUNTER, h.suspicions, "Times that the hub suspected a member.") \
    X(hub_deaths, COUNTER, h.deaths, "Times that the hub declared a member dead.") \
    X(hub_lists, COUNTER, h.lists, "Membership lists sent by the hub or adopted from it.") \
    X(hub_list_version, GAUGE, h.version, "Version of the membership list that this node uses.") \
    X(hub_ignored, COUNTER, h.ignored, \
      "Hub messages ignored because they were outdated or came from an unknown node.") \
    X(hub_clients_sent_there, COUNTER, n->centre_refused, "Client requests redirected to the hub.")

/* Consensus on ring changes. */
#define PAXOS_STATS(X) \
    X(paxos_rounds, COUNTER, c.rounds, "Paxos rounds that this node began for ring changes.") \
    X(paxos_promises, COUNTER, c.promises, "Paxos promises for ring changes.") \
    X(paxos_acceptances, COUNTER, c.acceptances, "Paxos acceptances for ring changes.") \
    X(paxos_preempted, COUNTER, c.preempted, \
      "Paxos rounds for ring changes that a higher ballot preempted.") \
    X(paxos_decisions, COUNTER, c.decisions, "Ring changes whose Paxos round this node completed.")

/* The replicas of the whole cluster, as the node sees them. */
#define REPLICATION_STATS(X) \
    X(nodes_may_die, GAUGE, least ? least - 1 : 0, \
      "How many more nodes may fail without data loss, in this node's view.") \
    X(partitions_short_of_copies, GAUGE, s.copy_count ? n->partitions - s.copies[s.copy_count - 1] : 0, \
      "Partitions with fewer complete replicas than the replication factor.") \
    X(copies_due, GAUGE, s.copies_due, "Partitions of which this node must hold a temporary replica.") \
    X(copies_made, GAUGE, s.copies_made, "Temporary replicas on this node that are complete.")

/* The problems of all members, as the node sees them. */
#define MEMBER_STATS(X) \
    X(members_down, GAUGE, down, "Members that this node considers dead or stopped.") \
    X(members_catching_up, GAUGE, members_with(n, PROBLEM_CATCHING_UP), \
      "Members that are catching up on missed writes.") \
    X(members_disk_full, GAUGE, members_with(n, PROBLEM_DISK_FULL), "Members whose disk is full.") \
    X(members_damaged, GAUGE, members_with(n, PROBLEM_DAMAGED), \
      "Members that are repairing damaged partitions.") \
    X(members_hints_pending, GAUGE, members_with(n, PROBLEM_HINTS_PENDING), \
      "Members that are up but have hints that are more than two seconds overdue.") \
    X(members_suspected, GAUGE, members_with(n, PROBLEM_SUSPECTED), \
      "Members that the failure detector suspects.") \
    X(members_unreachable, GAUGE, members_with(n, PROBLEM_UNREACHABLE), \
      "Members that are alive but do not respond to this node.") \
    X(members_verifying, GAUGE, members_with(n, PROBLEM_VERIFYING), \
      "Members that are verifying replicas after a failure.") \
    X(members_clock_skew, GAUGE, members_with(n, PROBLEM_CLOCK_SKEW), \
      "Members whose wall clock differs from those of their peers.") \
    X(members_clock_ahead, GAUGE, members_with(n, PROBLEM_CLOCK_AHEAD), \
      "Members that issue timestamps ahead of the real time.") \
    X(members_udp_blocked, GAUGE, members_with(n, PROBLEM_UDP_BLOCKED), \
      "Members that receive the probes of some member only over TCP.") \
    X(probes_over_tcp, COUNTER, n->probe_paths.copies_sent, \
      "Membership messages that were also sent over TCP, because UDP went unanswered.")

/* Streaming and rebalancing. */
#define STREAMING_STATS(X) \
    X(transfer_partitions_done, GAUGE, p.partitions_done, \
      "Partitions that this node has received in the current ring change.") \
    X(transfer_partitions_total, GAUGE, p.partitions_total, \
      "Partitions that this node gains in the current ring change.") \
    X(transfer_rate_bytes, GAUGE, c.rate_bytes, \
      "Recent streaming rate into this node, in bytes per second.") \
    X(transfer_pages, COUNTER, c.pages, "Pages received by streaming.") \
    X(transfer_rows, COUNTER, c.rows, "Rows received by streaming.") \
    X(transfer_bytes, COUNTER, c.bytes, "Bytes received by streaming.") \
    X(transfer_refused, COUNTER, c.refused, "Streaming requests that a source refused.") \
    X(transfer_timeouts, COUNTER, c.timeouts, "Streaming requests that a source did not answer.") \
    X(transfer_damaged, COUNTER, c.damaged, "Streaming responses that were invalid.") \
    X(transfer_partitions_lost, COUNTER, n->gains.lost, \
      "Partitions gained from too few surviving replicas to prove them complete.") \
    X(transfer_pages_given, COUNTER, c.pages_given, "Pages streamed to other nodes.") \
    X(transfer_bytes_given, COUNTER, c.bytes_given, "Bytes streamed to other nodes.") \
    X(transfer_pulls_refused, COUNTER, c.denied, \
      "Streaming requests of other nodes that this node refused.") \
    X(rows_dropped, COUNTER, n->drop ? drop_rows(n->drop) : 0, \
      "Rows deleted because this node no longer holds their partition.") \
    X(rows_dropping, GAUGE, n->drop && drop_active(n->drop), \
      "1 while this node may have rows of other nodes' partitions to delete.")

/* Anti-entropy. */
#define ENTROPY_STATS(X) \
    X(entropy_rounds, COUNTER, c.rounds, "Completed anti-entropy rounds.") \
    X(entropy_last_round_us, GAUGE, c.last_round_us, "Duration of the latest anti-entropy round.") \
    X(entropy_partitions_compared, COUNTER, c.compared, \
      "Comparisons of a partition with one other replica.") \
    X(entropy_partitions_differed, COUNTER, c.differed, "Partition comparisons that found a difference.") \
    X(entropy_partitions_scrubbed, COUNTER, c.scrubbed, \
      "Partitions whose Merkle tree was rebuilt from the rows on disk.") \
    X(entropy_sessions, COUNTER, c.sessions, "Anti-entropy sessions that this node began.") \
    X(entropy_sessions_failed, COUNTER, c.sessions_failed, "Anti-entropy sessions that did not finish.") \
    X(entropy_questions, COUNTER, c.served, "Anti-entropy requests received from peers.") \
    X(entropy_questions_refused, COUNTER, c.refused, \
      "Anti-entropy requests of peers that this node refused.") \
    X(entropy_malformed, COUNTER, c.malformed, "Anti-entropy responses that were invalid.") \
    X(entropy_rows_sent, COUNTER, c.rows_sent, "Rows sent by anti-entropy.") \
    X(entropy_rows_received, COUNTER, c.rows_received, "Rows received by anti-entropy.") \
    X(entropy_rows_young, COUNTER, c.rows_young, \
      "Rows that anti-entropy skipped because they had just been written.") \
    X(entropy_bytes_sent, COUNTER, c.bytes_sent, "Approximate bytes sent by anti-entropy.") \
    X(entropy_bytes_received, COUNTER, c.bytes_received, "Approximate bytes received by anti-entropy.") \
    X(entropy_repair_left, GAUGE, c.repair_left, \
      "Partitions that the running kvcli repair has yet to compare.") \
    X(entropy_repair_missed, GAUGE, c.repair_missed, \
      "Comparisons that the latest kvcli repair had to skip.") \
    X(partitions_damaged, GAUGE, damaged_partitions(n), \
      "Partitions in which this node may have lost rows that are not yet repaired.")

/* Tombstone garbage collection. */
#define PURGE_STATS(X) \
    X(purge_rounds, COUNTER, c.rounds, "Tombstone garbage collection rounds begun.") \
    X(purge_rounds_done, COUNTER, c.ends[PURGE_DONE], "Tombstone garbage collection rounds completed.") \
    X(purge_rounds_stopped, COUNTER, stopped, "Tombstone garbage collection rounds abandoned.") \
    X(purge_rows_seen, COUNTER, c.seen, "Tombstones and expired rows examined for garbage collection.") \
    X(purge_rows_purged, COUNTER, c.purged, "Tombstones and expired rows removed from this node.") \
    X(purge_keys_differed, COUNTER, c.differed, \
      "Tombstones kept because another replica had a different row.") \
    X(purge_keys_found_elsewhere, COUNTER, c.found, \
      "Tombstones kept because a node that is no replica had a row or hint for the key.") \
    X(purge_keys_watched, GAUGE, c.watched, "Keys that garbage collection is monitoring for new writes.") \
    X(purge_partitions_marked, GAUGE, c.marked, "Partitions that are waiting for garbage collection.") \
    X(expired_values_dropped, COUNTER, n->expiry.dropped, \
      "Expired values that became tombstones because they were not collected within ten minutes.") \
    X(garbage_overdue, GAUGE, expiry_garbage_cause(n), \
      "Why dead rows are overdue: 0 none is, 1 a member is missing, 2 a ring change, 3 another cause.")

#define PRUNE_STATS(X) \
    X(vectors_pruned, COUNTER, pruning.pruned, "Mergeable keys whose version vector this node has pruned.") \
    X(vectors_abandoned, COUNTER, pruning.abandoned, "Attempts to prune a version vector that will be repeated.") \
    X(vectors_pruning, GAUGE, pruning.in_progress, "Mergeable keys whose version vector this node is pruning.")

/* The background scheduler. */
#define SCHEDULER_STATS(X) \
    X(background_share_percent, GAUGE, scheduler_share(&scheduler, shell_now_us()), \
      "Share of time that background work may use; 100 means no limit.") \
    X(background_backoffs, COUNTER, scheduler.backoffs, \
      "Times that background work backed off because request latency had risen.") \
    X(background_backlog_percent, GAUGE, scheduler.backlog, \
      "The backlog of flushes and compaction. At 100, writes are about to stall.") \
    X(foreground_latency_us, GAUGE, scheduler.latency_us, \
      "Recent mean time of a replica read or write on this node.") \
    X(foreground_baseline_us, GAUGE, scheduler.baseline_us, \
      "Mean time of a replica read or write while background work is paused.") \
    X(background_urgent_us, COUNTER, scheduler.accounts[WORK_URGENT].busy_us, \
      "Time spent on repairing partitions that have one replica left.") \
    X(background_streaming_us, COUNTER, scheduler.accounts[WORK_STREAMING].busy_us, \
      "Time spent on streaming and re-replication.") \
    X(background_hints_us, COUNTER, scheduler.accounts[WORK_HINTS].busy_us, \
      "Time spent on hinted handoff.") \
    X(background_anti_entropy_us, COUNTER, scheduler.accounts[WORK_ANTI_ENTROPY].busy_us, \
      "Time spent on anti-entropy.") \
    X(background_scrubbing_us, COUNTER, scheduler.accounts[WORK_SCRUBBING].busy_us, \
      "Time spent on scrubbing.") \
    X(background_cleanup_us, COUNTER, scheduler.accounts[WORK_CLEANUP].busy_us, \
      "Time spent on removing tombstones and partitions that have moved.") \
    X(background_loading_us, COUNTER, scheduler.accounts[WORK_LOADING].busy_us, \
      "Time spent on loading rows into memory.") \
    X(background_counting_us, COUNTER, scheduler.accounts[WORK_COUNTING].busy_us, \
      "Time spent on counting rows on disk.") \
    X(background_flush_us, COUNTER, scheduler.accounts[WORK_FLUSH].busy_us, \
      "Time spent on flushing write buffers.") \
    X(background_compaction_us, COUNTER, scheduler.accounts[WORK_COMPACTION].busy_us, \
      "Time spent on compaction.")

/* Network and storage. The last row must stay last, because it is left out without TLS. */
#define SHELL_STATS(X) \
    X(connections, GAUGE, c->connections, "TCP connections that are open.") \
    X(tcp_bytes_in, COUNTER, s->streams.bytes_in, "Bytes received over TCP.") \
    X(tcp_bytes_out, COUNTER, s->streams.bytes_out, "Bytes sent over TCP.") \
    X(udp_bytes_in, COUNTER, c->udp_bytes_in, "Bytes received over UDP.") \
    X(udp_bytes_out, COUNTER, c->udp_bytes_out, "Bytes sent over UDP.") \
    X(udp_packets_in, COUNTER, c->udp_packets_in, "UDP packets received.") \
    X(udp_packets_out, COUNTER, c->udp_packets_out, "UDP packets sent.") \
    X(control_messages_in, COUNTER, control->messages_in, "Membership messages received.") \
    X(control_messages_out, COUNTER, control->messages_out, "Membership messages sent.") \
    X(control_bytes_in, COUNTER, control->bytes_in, "Bytes of membership messages received.") \
    X(control_bytes_out, COUNTER, control->bytes_out, "Bytes of membership messages sent.") \
    X(control_probes_out, COUNTER, c->control_out[CONTROL_PROBE], \
      "SWIM probes sent, including those for other members.") \
    X(control_acks_out, COUNTER, c->control_out[CONTROL_ACK], "Acknowledgements of SWIM probes sent.") \
    X(control_indirect_out, COUNTER, c->control_out[CONTROL_INDIRECT], \
      "Requests for indirect SWIM probes and negative acknowledgements sent.") \
    X(control_gossip_out, COUNTER, c->control_out[CONTROL_GOSSIP], "Messages sent only to spread gossip.") \
    X(control_syncs_out, COUNTER, c->control_out[CONTROL_SYNC], \
      "Messages sent to compare membership tables.") \
    X(control_heartbeats_out, COUNTER, c->control_out[CONTROL_HEARTBEAT], "Heartbeats sent to the hub.") \
    X(control_heartbeat_acks_out, COUNTER, c->control_out[CONTROL_HEARTBEAT_ACK], \
      "Heartbeat acknowledgements and calls sent by the hub.") \
    X(control_lists_out, COUNTER, c->control_out[CONTROL_LIST], \
      "The hub's membership lists and requests for them sent.") \
    X(ring_messages_in, COUNTER, ring->messages_in, "Messages about ring changes received.") \
    X(ring_messages_out, COUNTER, ring->messages_out, "Messages about ring changes sent.") \
    X(ring_bytes_in, COUNTER, ring->bytes_in, "Bytes of messages about ring changes received.") \
    X(ring_bytes_out, COUNTER, ring->bytes_out, "Bytes of messages about ring changes sent.") \
    X(repair_messages_in, COUNTER, repair->messages_in, \
      "Streaming, anti-entropy and garbage collection messages received.") \
    X(repair_messages_out, COUNTER, repair->messages_out, \
      "Streaming, anti-entropy and garbage collection messages sent.") \
    X(repair_bytes_in, COUNTER, repair->bytes_in, \
      "Bytes of streaming, anti-entropy and garbage collection messages received.") \
    X(repair_bytes_out, COUNTER, repair->bytes_out, \
      "Bytes of streaming, anti-entropy and garbage collection messages sent.") \
    X(frames_in, COUNTER, c->frames_in, "Messages received over TCP.") \
    X(frames_out, COUNTER, c->frames_out, "Messages sent over TCP.") \
    X(socket_reads, COUNTER, s->streams.reads, "Reads from TCP sockets.") \
    X(socket_writes, COUNTER, s->streams.writes, "Writes to TCP sockets.") \
    X(connections_in_the_clear, GAUGE, c->clear, \
      "Open connections without TLS on a node that has a certificate.") \
    X(malformed, COUNTER, c->malformed, "Frames and datagrams that could not be decoded.") \
    X(refused_connections, COUNTER, c->refused_connections, "Connections that this node refused.") \
    X(slow_readers_closed, COUNTER, c->slow_readers, \
      "Connections closed because the other side read too slowly.") \
    X(answers_refused, COUNTER, c->answers_refused, \
      "Responses replaced by an error because too much output was queued.") \
    X(stalled_closed, COUNTER, c->stalled, "Connections closed because they had stalled.") \
    X(receive_bytes, GAUGE, shell_receive_bytes(s), \
      "Bytes in receive buffers.") \
    X(held_bytes, GAUGE, s->held_bytes, "Bytes of received messages that are waiting to be processed.") \
    X(output_bytes, GAUGE, s->output_bytes, "Bytes queued for sending to clients.") \
    X(rows, GAUGE, rowcount_rows(&s->rows, &st), "Rows on this node's disk, tombstones included.") \
    X(page_rows, GAUGE, rowcount_pages(&s->rows, &st), "Pages of large collections, tombstones included.") \
    X(rows_uncounted, GAUGE, rowcount_behind(&s->rows, &st), \
      "Writes since the rows were last counted; 0 if that count is exact.") \
    X(dead_rows, GAUGE, s->dead_rows.published.dead, \
      "Tombstones and expired rows on this node that await garbage collection.") \
    X(dead_rows_oldest_ms, GAUGE, dead_rows_oldest_ms(&s->dead_rows, shell_now(s).wall_ms), \
      "Time since the oldest dead row was deleted or expired, or written if its value was dropped.") \
    X(store_batches, COUNTER, st.batches, "Write batches given to the storage engine.") \
    X(store_rows_written, COUNTER, st.rows, "Rows written by the storage engine, repair included.") \
    X(store_rows_deleted, COUNTER, st.rows_deleted, "Rows deleted by the storage engine.") \
    X(store_tree_leaves, COUNTER_ONCE_GAUGE, st.tree_leaves, "Merkle tree leaves that were hashed again.") \
    X(store_syncs, COUNTER, st.syncs, "Syncs of the write-ahead log.") \
    X(store_inline_writes, COUNTER, st.inline_writes, \
      "Write batches executed on the event loop instead of the storage thread.") \
    X(store_cached_reads, COUNTER, st.cached_reads, "Reads served from the page cache on the event loop.") \
    X(store_row_cache_hits, COUNTER, st.row_cache_hits, "Reads served from the rows in memory.") \
    X(store_cold_reads, COUNTER, st.cold_reads, "Reads that waited for the disk in a worker thread.") \
    X(memory_rows, GAUGE_ONCE_COUNTER, st.rows_held, "Rows held in memory.") \
    X(memory_rows_bytes, GAUGE_ONCE_COUNTER, st.rows_bytes, "Memory used by the rows in memory.") \
    X(key_order_state, GAUGE, st.key_order_state, \
      "State of the keys that are sorted in memory for ranges: 0 never needed, 1 sorting, 2 ready, 3 too large.") \
    X(key_order_bytes, GAUGE, st.key_order_bytes, \
      "Memory for the keys that are sorted for ranges.") \
    X(memory_rows_whole, GAUGE_ONCE_COUNTER, st.rows_whole, \
      "Percentage of the token space that is completely loaded into memory.") \
    X(store_pages, COUNTER, st.pages, "Pages read from the store for scans and repair.") \
    X(store_last_sync_us, GAUGE, st.last_sync_us, "Duration of the latest sync.") \
    X(store_slow_writes, COUNTER, st.slow_writes, "Write batches that took one second or more.") \
    X(store_rows_mended, COUNTER, st.mended, "Rows salvaged from damaged table files.") \
    X(store_repair_lacks_bytes, GAUGE, storage_table_repair(s->storage).lacking_bytes, \
      "Disk space that must be freed before the node can repair a damaged table file.") \
    X(store_full, GAUGE, storage_full(s->storage), "1 if the storage engine has run out of disk space.") \
    X(index_state, GAUGE, indexing_status(s->storage).state, \
      "State of the index of keys on disk: 0 none, 1 being built, 2 in use.") \
    X(index_percent, GAUGE, indexing_status(s->storage).percent, "Percentage of the token space that is indexed.") \
    X(index_waits, GAUGE, indexing_obstacle(s->storage), \
      "Why the build of the index waits: 0 it does not, 2 the disk is nearly full.") \
    X(index_bytes, GAUGE, indexing_status(s->storage).bytes, "Size of the index's table files.") \
    X(slow_requests, COUNTER, activity_slow_requests(s->activity), \
      "Requests and replica operations that took longer than --log-slow.") \
    X(faults_dropped, COUNTER, s->faults.dropped, "Messages dropped by fault injection.") \
    X(faults_delayed, COUNTER, s->faults.delayed, "Messages delayed by fault injection.") \
    X(faults_duplicated, COUNTER, s->faults.duplicated, "Messages duplicated by fault injection.") \
    X(keys_end_ms, GAUGE, s->options.keys ? (uint64_t)tls_keys_end_s(s->options.keys) * 1000 : 0, \
      "Unix time at which the first of this node's TLS certificates expires.")

/* One series for each other data centre, named datacenter_NAME_ and then as below. */
#define DATACENTER_STATS(X) \
    X(lag_ms, GAUGE, links_lag_ms(n, d), \
      "Age of the oldest local-quorum write that the data centre is not known to have.") \
    X(relay_queued, GAUGE, link.queued, "Writes that wait at this node for the data centre.") \
    X(relay_queued_bytes, GAUGE, link.queued_bytes, "Size of the writes that wait for the data centre.") \
    X(relay_delivered, COUNTER, link.delivered, "Relayed writes that the data centre has acknowledged.") \
    X(relay_dropped, COUNTER, link.dropped, "Writes that the relay has left to anti-entropy.") \
    X(bytes_out, COUNTER, link.bytes_out, "Bytes sent to the members of the data centre over TCP.") \
    X(bytes_in, COUNTER, link.bytes_in, "Bytes received from the members of the data centre over TCP.")

/* The same for every data centre, including the node's own, if there are several. */
#define DATACENTER_HEALTH_STATS(X) \
    X(nodes_up, GAUGE, health_members_up(n, d), \
      "Members of the data centre that respond to this node.") \
    X(failures_tolerated, GAUGE, tolerated, \
      "Further node failures that the data centre's local quorums tolerate.") \
    X(dispensable, GAUGE, health.dispensable, \
      "1 if every partition keeps a global quorum without the data centre.")

#define ALL_STATS(X) \
    NODE_STATS(X) COORDINATOR_STATS(X) SWIM_STATS(X) HUB_STATS(X) PAXOS_STATS(X) REPLICATION_STATS(X) \
    MEMBER_STATS(X) STREAMING_STATS(X) ENTROPY_STATS(X) PURGE_STATS(X) PRUNE_STATS(X) \
    SCHEDULER_STATS(X) SHELL_STATS(X)

/* clang-format on */

#endif
