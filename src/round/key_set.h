/* The distinct keys of a transaction, a script or a command. */
#ifndef ROUND_KEY_SET_H
#define ROUND_KEY_SET_H

#include "base/arena.h"

struct hashed_key {
    struct bytes key;
    uint64_t hash;
};

/* A zeroed set is empty. */
struct key_set {
    struct hashed_key *at; /* In the order in which they were added, until key_set_sort. */
    uint32_t *slots;       /* A hash table of 2 * `room` positions that count from 1. A small set has none. */
    uint32_t count, room;
    bool overflowed; /* More than KV_TXN_LARGE_KEYS_MAX keys were added, and the set lacks the excess. */
};

/* Copies a new key into the arena, which must be the same in every call. Returns false if memory has run out. */
bool key_set_add(struct key_set *set, struct arena *arena, struct bytes key);

bool key_set_has(const struct key_set *set, struct hashed_key key);
bool key_set_includes(const struct key_set *set, const struct key_set *subset);

/* Sorts by hash, which is the order in which every command enters the lines of its keys (line.h). */
void key_set_sort(struct key_set *set);

#endif
