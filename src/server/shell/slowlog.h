/* The slow-request log: times each request from outside the core, and keeps the latest slow ones.
 *
 * A reply is an effect of the event that the request waited for last, so that event explains the request's latency:
 * either a job of the local storage or the reply of another replica, which reports its own queue and disk time. What
 * happened before that job or message began is not broken down.
 *
 * The shell does the timing, so the core and the simulator are unaffected. The rest of a replica's round
 * trip counts as network time. Only durations travel, so the clocks need not agree. The fast path reads
 * no additional clock per request. */
#ifndef UV_SLOWLOG_H
#define UV_SLOWLOG_H

#include "model/activity.h"
#include "model/event.h"

#define SLOWLOG_PENDING 2048u /* Coordinated requests that are timed at once. */
#define SLOWLOG_SENT    1024u /* Recent messages to replicas whose departure is remembered. */

/* The event of one step. */
struct slow_cause {
    uint64_t now_us;
    uint64_t arrived_us;           /* When the message reached the socket, or the job's request did. */
    const struct message *message; /* NULL unless the event is a message. */
    bool is_job;
    uint32_t disk_us; /* Of a job. */
    struct bytes key; /* Of a job. */
};

struct slow_key {
    uint32_t size; /* Of the whole key. */
    uint8_t data[ACTIVITY_KEY_BYTES];
};

struct slow_pending {
    uint64_t conn; /* 0: the slot is free. */
    uint64_t id;
    uint64_t arrived_us;
    uint32_t socket_us;
    enum slow_op op;
    struct slow_key key;
};

struct slow_sent {
    uint64_t id;
    uint64_t sent_us;
    uint32_t peer;
};

struct slow_entry {
    struct slow_request request; /* Its key and `waited_for` are left empty. */
    uint32_t peer;               /* The member that the request waited for, or 0. */
    struct slow_key key;
};

struct slowlog {
    uint64_t threshold_us; /* 0 disables the log; replies still report their replica_time. */
    uint64_t count;        /* Of all slow requests so far. */
    struct slow_entry entries[ACTIVITY_SLOW_MAX];
    struct slow_pending pending[SLOWLOG_PENDING];
    struct slow_sent sent[SLOWLOG_SENT];
};

/* Begins to time the cause's message if it is a request to coordinate. */
void slowlog_received(struct slowlog *log, uint64_t conn, const struct slow_cause *cause);

/* Examines a message that the step sends, and fills in the replica_time of a replica's reply. Returns the new entry
 * if the message completes a slow request, and otherwise NULL. */
struct slow_entry *slowlog_sent(struct slowlog *log, struct endpoint to, struct message *m,
                                const struct slow_cause *cause);

static inline struct bytes slow_key_bytes(const struct slow_key *key)
{
    return bytes_of(key->data, key->size < ACTIVITY_KEY_BYTES ? key->size : ACTIVITY_KEY_BYTES);
}

#endif
