/* One key's value in memory, for commands that are worked out here and written as one step. It does what libkv does of a
 * key, by the same structs, but at once. */
#ifndef GATE_CELL_H
#define GATE_CELL_H

#include "base/arena.h"
#include "kv_update.h"

struct cell {
    struct arena *arena; /* of its values; none is freed before that */
    struct bytes key;    /* data NULL: there is none */
    bool resp2;          /* how a script wants its answers */
    bool there;
    struct bytes value;
    uint64_t ttl_ms; /* 0: for ever */
    bool until;      /* that is a time, not a span: KV_UNTIL */
    bool same_ttl;   /* as in the store */
    bool changed;
    uint64_t version;
};

/* What happens to it: as kv_update, but `done` is called before this returns. `until`: how the caller gives and wants
 * times to live. */
int cell_update(struct cell *cell, const struct kv_update *u, bool until, uint64_t now_ms, kv_result_fn done,
                void *arg);

#endif
