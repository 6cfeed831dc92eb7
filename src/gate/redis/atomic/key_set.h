/* The distinct keys of a transaction, a script or a command, in the order in which a command enters their lines (step.h). */
#ifndef GATE_REDIS_KEY_SET_H
#define GATE_REDIS_KEY_SET_H

#include "base/arena.h"

struct hashed_key {
    struct bytes key;
    uint64_t hash;
};

/* A zeroed set is empty. */
struct key_set {
    struct hashed_key *at; /* Sorted by hash, and then by key. */
    uint32_t count, room;
    bool overflowed; /* More than KV_TXN_KEYS_MAX keys were added, and the set lacks the excess. */
};

/* Copies a new key into the arena, which must be the same in every call. Returns false if memory has run out. */
bool key_set_add(struct key_set *set, struct arena *arena, struct bytes key);

bool key_set_includes(const struct key_set *set, const struct key_set *subset);

#endif
