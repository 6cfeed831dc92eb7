/* The prefixes that clients track with CLIENT TRACKING ... BCAST, indexed so that a change visits only the clients that
 * want it. */
#ifndef GATE_REDIS_BROADCAST_H
#define GATE_REDIS_BROADCAST_H

#include "base/list.h"
#include "gate/watch/prefix_index.h"

/* Of all clients. {0} is empty. */
struct broadcasts {
    struct prefix_index index;
    uint64_t visits;
};

/* Of one client. */
struct broadcast {
    struct broadcasts *all;
    void *owner;
    struct list prefixes; /* struct broadcast_prefix, oldest first. */
    uint32_t count;
    size_t bytes;
    uint64_t visited;
};

/* Whether the expiry times of the keys under a prefix are known; see expiry_scan.h. */
enum prefix_state { PREFIX_NEW, PREFIX_SCANNING, PREFIX_SCANNED };

struct broadcast_prefix {
    struct prefix_entry entry;
    struct list link;
    struct broadcast *broadcast;
    enum prefix_state state;
    uint8_t text[];
};

struct broadcast *broadcast_create(struct broadcasts *all,
                                   void *owner); /* Returns NULL if memory runs out. */
void broadcast_destroy(struct broadcast *b);     /* Accepts NULL. */

/* Adding a prefix again changes nothing. Returns KV_OK, KV_E_TOO_LARGE or KV_E_NO_MEMORY. */
int broadcast_add(struct broadcast *b, struct bytes prefix);
void broadcast_truncate(struct broadcast *b, uint32_t count); /* Keeps the oldest `count` prefixes. */
bool broadcast_matches(const struct broadcast *b, struct bytes key);

bool broadcast_is_scanned(const struct broadcast *b); /* Whether all its prefixes are. */

/* Changes the state of the prefixes that are in the state `from`. Returns whether there were any. */
bool broadcast_move(struct broadcast *b, enum prefix_state from, enum prefix_state to);

/* Calls `visit` once for each client that has a prefix of `key`, even if its prefixes overlap. */
void broadcasts_visit(struct broadcasts *all, struct bytes key, void (*visit)(void *owner, void *arg),
                      void *arg);

#endif
