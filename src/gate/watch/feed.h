/* The last change of each key that clients of this gate follow: what one follower of the cluster was told, for any number
 * of readers.
 *
 * A reader is a place in the order of changes, and has no buffer: one that is slow finds of each key the last change
 * only. A delete is kept for FEED_DEAD_MS. A reader whose place is older, or in another feed's order, begins anew: it is
 * told so, and then all that there is. */
#ifndef GATE_FEED_H
#define GATE_FEED_H

#include "base/buf.h"
#include "base/map.h"
#include "kv_follow.h"

#define FEED_DEAD_MS 600000u

struct feed_change {
    struct map_link same; /* token */
    uint64_t token, serial;
    enum kv_event_kind kind;
    int status; /* As in struct kv_event. */
    struct kv_stamp stamp;
    uint64_t at_ms, ends_ms; /* by the gate's clock; when its time to live passes, 0: never */
    uint64_t asked_ms;       /* As in struct kv_event. */
    uint32_t key_len, value_len;
    uint8_t key_kind; /* As in struct kv_event. */
    uint8_t bytes[];  /* key, value */
};

struct feed_place {
    uint64_t serial;
    struct feed_change *change; /* NULL: another one of this key came later */
};

struct feed {
    uint64_t id;        /* places in another one's order mean nothing here */
    uint64_t serial;    /* of the last change */
    uint64_t forgotten; /* the last delete that is not kept any more */
    struct map tokens;
    struct feed_place *order;
    size_t count, cap, live;
    size_t bytes; /* of changes */
};

struct feed_reader {
    uint64_t seen;   /* the serial of the last change that was read */
    uint64_t before; /* deletes up to this one are none of its business: it knew nothing then */
};

void feed_init(struct feed *f, uint64_t id);
void feed_deinit(struct feed *f);

/* A put, delete or expiry. KV_E_NO_MEMORY. */
int feed_add(struct feed *f, const struct kv_event *e, uint64_t now_ms);

/* An estimate of all that the feed has allocated. */
size_t feed_memory(const struct feed *f);

void feed_begin(const struct feed *f, struct feed_reader *r); /* with all that there is */
bool feed_resume(const struct feed *f, struct feed_reader *r, uint64_t id,
                 uint64_t seen); /* false: it cannot */

/* The next change; NULL: none. `*lost`: it has to begin anew. */
const struct feed_change *feed_next(const struct feed *f, struct feed_reader *r, bool *lost);

#endif
