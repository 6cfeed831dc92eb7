/* The puts of one key take effect in the order in which a handle issued them. A confirmation can give a put a new version
 * (put.c), so only one put of a key is in flight: the leader. The others wait behind it.
 *
 * Of consecutive waiting puts with the same options, only the last is sent. The others are its passengers: they take effect
 * just before it, where no read can see them, and share its result.
 *
 * A confirmation takes much longer than its callers need to issue their next puts. So the put after it waits briefly for them, as in
 * a group commit. Without that wait they would split into two groups, each of which waits for the other. */
#ifndef CLIENT_PUT_QUEUE_H
#define CLIENT_PUT_QUEUE_H

#include <stdint.h>

#include "base/list.h"

#define PUT_QUEUE_BUCKETS 4096u

struct client;
struct client_request;

/* The puts that are expected soon for the key whose put was confirmed last. */
struct put_group {
    uint64_t token, until_us;
    uint32_t size;
};

struct put_queues {
    struct client_request *leaders[PUT_QUEUE_BUCKETS];
    struct put_group group;
};

/* The lists are initialised only in a leader. */
struct put_queue {
    uint64_t token;
    struct client_request *next_leader;
    struct list passengers, waiting;
    uint32_t
        awaited; /* The leader enters its window when so many more puts have come, or at its `retry_us`. */
};

/* Returns true if the put has to wait. It enters its window when it becomes the leader. A put that finds no leader becomes one
 * only if it `leads`. */
bool put_queue_holds(struct client *c, uint64_t now_us, struct client_request *r, bool leads);

/* The timer of a waiting put has expired. A leader stops waiting for its group, and any other put may get more time. */
void put_queue_overdue(struct client *c, uint64_t now_us, struct client_request *r);

/* The request has its result. If it is a leader, its passengers end too, and the next put takes over. */
void put_queue_ended(struct client *c, uint64_t now_us, struct client_request *r, bool confirmed);

#endif
