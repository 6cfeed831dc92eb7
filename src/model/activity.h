/* What a node reports about its recent requests: the slow ones, and the busiest keys. The shell measures both
 * (server/shell/activity.h); the core of a node never sees them. */
#ifndef MODEL_ACTIVITY_H
#define MODEL_ACTIVITY_H

#include "base/bytes.h"

#define ACTIVITY_SLOW_MAX  128u /* Entries of the slow-request log. */
#define ACTIVITY_HOT_MAX   64u  /* Keys in one report. */
#define ACTIVITY_KEY_BYTES 256u /* A longer key is truncated. Every certificate's key prefix is shorter. */

/* How long a replica took to reply, so that the coordinator can distinguish this time from the network's. */
struct replica_time {
    uint32_t queue_us;
    uint32_t disk_us;
};

enum slow_op {
    SLOW_UNKNOWN, /* An operation that a later release has added. */
    SLOW_GET,
    SLOW_PUT,
    SLOW_DELETE,
    SLOW_UPDATE,
    SLOW_SCAN,
    SLOW_REPLICA_READ,
    SLOW_REPLICA_WRITE,
    SLOW_OPS,
};

static inline const char *slow_op_word(enum slow_op op)
{
    static const char *const WORDS[SLOW_OPS] = {"unknown", "get",  "put",          "delete",
                                                "update",  "scan", "replica_read", "replica_write"};
    return WORDS[op];
}

struct slow_request {
    uint64_t id; /* Counts from 1 since the node started. */
    uint64_t wall_ms;
    enum slow_op op;
    int32_t status;
    struct bytes key;  /* Empty if the reader may not see the key. */
    uint32_t key_size; /* Of the whole key. */
    uint32_t queue_us, network_us, disk_us, other_us;
    const char *waited_for; /* The member whose reply completed the request, or "". */
};

struct hot_key {
    struct bytes key;
    uint32_t key_size;      /* Of the whole key. */
    uint64_t token;         /* Distinguishes truncated keys. */
    uint64_t reads, writes; /* Requests per 1,000 seconds. */
};

struct activity_report {
    uint32_t slow_threshold_ms; /* 0: the log is disabled. */
    uint32_t slow_count;
    const struct slow_request *slow; /* The oldest comes first. */
    uint32_t hot_window_ms;
    uint32_t hot_hidden; /* Keys that were left out because the reader may not see them. */
    uint32_t hot_count;
    const struct hot_key *hot; /* The busiest comes first. */
};

#endif
