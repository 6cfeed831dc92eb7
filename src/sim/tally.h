/* How often what has happened in a run, or in many: a fault that never fired has tested nothing. */
#ifndef SIM_TALLY_H
#define SIM_TALLY_H

#include <stdint.h>

/* name, word, text. First what the faults did, then the rare branches of the product. */
#define TALLY_TABLE(X)                                                                         \
    X(DELAYED, "delayed", "messages far later than usual")                                     \
    X(LOST, "lost", "datagrams lost")                                                          \
    X(DUPLICATED, "duplicated", "datagrams delivered twice")                                   \
    X(REORDERED, "reordered", "datagrams that overtook an earlier one")                        \
    X(CUT_DATAGRAM, "cut_datagrams", "datagrams dropped by a network partition")               \
    X(CUT_STREAM, "cut_streams", "TCP packets held back by a network partition")               \
    X(CLOGGED, "clogged", "TCP packets held back by a clogged link")                           \
    X(STREAM_BROKEN, "streams_broken", "TCP connections that broke after being held back")     \
    X(DISK_SLOW, "disk_slow", "storage operations on a slow disk")                             \
    X(DISK_FULL, "disk_full", "writes refused by a full disk")                                 \
    X(DISK_REFUSED, "disk_refused", "starts refused because the store did not open")           \
    X(WRITE_TORN, "writes_torn", "writes cut short by a crash")                                \
    X(WRITE_LOST, "writes_lost", "acknowledged writes lost because they were unsynced")        \
    X(STORE_WIPED, "stores_wiped", "stores lost")                                              \
    X(ROWS_TORN, "rows_torn", "rows lost with blocks that could not be read")                  \
    X(CLOCK_OFFSET, "clock_offsets", "wall clocks given an offset")                            \
    X(CLOCK_DRIFT, "clock_drifts", "wall clocks that ran too fast or slow")                    \
    X(CLOCK_JUMP, "clock_jumps", "wall clocks that jumped, also backwards")                    \
    X(CRASH, "crashes", "processes killed")                                                    \
    X(POWER_CUT, "power_cuts", "machines that lost power")                                     \
    X(ZONE_OUTAGE, "zone_outages", "processes killed together with their zone")                \
    X(STOP, "stops", "processes stopped gracefully")                                           \
    X(PAUSE, "pauses", "processes paused")                                                     \
    X(SLEEP, "sleeps", "sleeps of a node's machine")                                           \
    X(CLIENT_SLEEP, "client_sleeps", "sleeps of a machine with clients")                       \
    X(CLUSTER_SLEEP, "cluster_sleeps", "sleeps of the whole cluster")                          \
    X(CLOCK_RATE, "clock_rates", "monotonic clocks that ran too fast or slow")                 \
    X(LONE_ACCEPT, "lone_accepts", "proposers killed before their accept had left")            \
    X(RESTART, "restarts", "processes started again")                                          \
    X(MOVED, "moved", "processes started at another address")                                  \
    X(HEDGE, "hedges", "reads hedged")                                                         \
    X(BATCH_REQUESTS, "request_batches", "batches of several requests")                        \
    X(BATCH_REPLIES, "reply_batches", "batches of several replies")                            \
    X(STEP_MESSAGES, "message_steps", "steps of a node that took several messages")            \
    X(STEP_JOBS, "storage_steps", "steps of a node that took several storage results")         \
    X(WRITE_BACK, "write_backs", "read repairs")                                               \
    X(UPDATE_PAIR, "update_pairs", "Paxos rounds with a prepare and an accept phase")          \
    X(UPDATE_AGAIN, "update_again", "... that retried a failed round")                         \
    X(UPDATE_SINGLE, "update_singles", "Paxos rounds that skipped the prepare phase")          \
    X(HINT, "hints", "hints stored")                                                           \
    X(HANDED_OVER, "handed_over", "rows delivered by hinted handoff")                          \
    X(LATE_ANSWER, "late_answers", "replies that arrived after their request had ended")       \
    X(PUT_UNAVAILABLE, "unavailable", "requests that failed as unavailable")                   \
    X(TIMEOUT, "timeouts", "requests that timed out")                                          \
    X(OVERLOADED, "overloaded", "requests refused by an overloaded node")                      \
    X(RETRY, "retries", "client requests sent to more than one node")                          \
    X(STAMP_REFUSED, "stamps_refused", "writes refused for a timestamp in the future")         \
    X(CLOCK_REFUSED, "clocks_refused", "clock readings ignored as too far in the future")      \
    X(SUSPICION, "suspicions", "members suspected")                                            \
    X(DEATH, "deaths", "members declared dead")                                                \
    X(REFUTATION, "refutations", "suspicions refuted")                                         \
    X(INDIRECT, "indirect_probes", "indirect probes")                                          \
    X(SYNC, "syncs", "push-pulls of the member table")                                         \
    X(RING, "rings", "epochs of the ring")                                                     \
    X(JOIN, "joins", "nodes that were started to join")                                        \
    X(LEAVE, "leaves", "members asked to leave")                                               \
    X(REMOVE, "removals", "removals of dead members requested")                                \
    X(WEIGHT, "weights", "members given another weight")                                       \
    X(FACTOR, "factors", "changes of a replication factor requested")                          \
    X(RETIRE, "retirements", "retirements of data centres requested")                          \
    X(ABANDONED, "abandoned", "machines that stayed dead without being removed")               \
    X(RECOVERY, "forced_recoveries", "recoveries that an operator forced")                     \
    X(SITE_LOST, "sites_lost", "data centres that stayed dead")                                \
    X(SNAPSHOTS, "snapshot_starts", "clusters started from snapshots")                         \
    X(ASIDE, "set_aside", "members evicted after a long downtime")                             \
    X(TAKEN_BACK, "taken_back", "... that are members again")                                  \
    X(TOO_LATE, "too_late", "... that were down for too long to return")                       \
    X(RESTORED, "restores", "stores rolled back, by the fault 'snapshots' or 'restore'")       \
    X(RESTORE_HEARD, "restores_heard", "... that sent more than a handshake")                  \
    X(PURGED, "purged", "tombstones and expired rows garbage-collected")                       \
    X(PURGE_SPARED, "purges_spared", "tombstones kept since a node had another version")       \
    X(PAYLOAD_DROPPED, "payloads_dropped", "expired values replaced by tombstones")            \
    X(PRUNED, "pruned", "version vectors pruned")                                              \
    X(PAGE_WRITTEN, "pages_written", "pages of collections stored")                            \
    X(PAGE_DELETED, "pages_deleted", "deletions of pages")                                     \
    X(PAGE_MISSED, "pages_missed", "operations that met a collected page")                     \
    X(TXN_COMMIT, "txn_commits", "transactions committed")                                     \
    X(TXN_RESTART, "txn_restarts", "transactions that libkv had to start again")               \
    X(TXN_DUPLICATE, "txn_duplicates", "steps of transactions delivered again later")          \
    X(STRANDED, "stranded_accepts", "accepts that reached only one replica")                   \
    X(SHARED_ROUND, "shared_rounds", "rounds of a gateway that answered several commands")     \
    X(CLIENT_CRASH, "client_crashes", "clients killed during an operation")                    \
    X(CLIENT_PAUSE, "client_pauses", "clients paused during an operation")                     \
    X(OP, "ordering_ops", "operations of the ordering workload")                               \
    X(OP_ORDERED, "ordered", "... that were ordered")                                          \
    X(OP_UNORDERED, "unordered", "... that were unordered writes")                             \
    X(OP_UNKNOWN, "unknown", "... whose outcome is unknown")                                   \
    X(OP_FAILED, "not_applied", "... that failed without an effect")                           \
    X(MAJORITY_READ, "majority_reads", "... that were plain reads within reach of a majority") \
    X(SLOPPY_READ, "sloppy_reads", "... that were other plain reads")                          \
    X(OP_JUDGED, "judged", "... whose place in the order was checked")                         \
    X(RECREATED, "recreated", "mergeable keys written under faults after their collection")

enum tally_item {
#define TALLY_ENUM(name, word, text) TALLY_##name,
    TALLY_TABLE(TALLY_ENUM)
#undef TALLY_ENUM
        TALLY_COUNT
};

struct tally {
    uint64_t counts[TALLY_COUNT];
};

void tally_add(struct tally *sum, const struct tally *t);
const char *tally_word(enum tally_item item);
const char *tally_text(enum tally_item item);

#endif
