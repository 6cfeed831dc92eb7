/* Walks over the cluster's keys, for commands on all of them. The order is that of the keys' tokens, so a
 * cursor is a place in it: any gate takes the cursor of any other, and nothing is kept between pages. */
#ifndef GATE_WALK_H
#define GATE_WALK_H

#include "base/buf.h"
#include "gate/redis/cluster/slots.h"
#include "model/collection/database.h"
#include "gate/gate.h"

/* Some clients keep a cursor as a fraction, which is exact up to 53 bits. */
#define WALK_PLACE_SHIFT 11u

/* A walk that never pauses ends with KV_E_TOO_LARGE when its keys exceed this size. 10,000 of the longest keys fit. */
#define WALK_KEYS_MAX_MIB 40u

struct walk_size {
    uint64_t keys, expiring;
    double ttl_ms; /* of those that expire, together */
};

/* The result of the last DBSIZE, which INFO reports. */
struct key_counts {
    struct walk_size sizes[DATABASES];
    uint64_t counted_ms; /* 0: there is no result. */
};

struct walk {
    /* Set before walk_begin. */
    struct gate *gate;
    uint32_t database;       /* or DATABASE_EVERY */
    struct bytes pattern;    /* its data NULL: all keys. Valid until the end */
    uint64_t place;          /* where to begin; 0: at the first key */
    uint64_t most;           /* keys to look at before there is a pause */
    uint64_t wanted_most;    /* that match: more are an error */
    struct walk_size *sizes; /* of DATABASES: keys are counted, and not kept */
    bool by_slot;            /* Only the keys in `slots` are visited. */
    struct slot_set slots;
    void (*end)(struct walk *w, int status, const char *message);
    void *arg;
    /* Its result. */
    uint64_t seen;   /* looked at */
    uint64_t wanted; /* of them match */
    uint64_t next;   /* where to go on; 0: there are no more */
    struct buf keys; /* of those that match, as they are stored: each behind its kind and length (walk_key) */
    /* Private. */
    uint64_t begun_us;
    uint32_t pages;
    struct { /* what there was before the keys of the last place */
        uint64_t place, seen, wanted;
        size_t keys_len;
    } last;
};

/* `end` is called once, later or at once. */
void walk_begin(struct walk *w);
void walk_go_on(struct walk *w); /* where it paused: only what is found from there on is its result */
void walk_deinit(struct walk *w);

/* Corrects the result of a walk that has ended for a change that is not stored yet. Returns false if memory has run out. */
bool walk_amend(struct walk *w, struct bytes key, bool exists);

/* Takes the next key from the front of `keys`, which is a copy of w->keys as bytes; false: there is none. */
bool walk_key(struct bytes *keys, struct bytes *out);

/* The kind of the key that walk_key takes next. */
enum kv_kind walk_next_kind(struct bytes keys);
bool walk_next_may_be_lock(struct bytes keys); /* As spare_may_be_lock. */

#endif
