/* Commands that are functions of values. Each is a function from what its key has to what it has then, and to an
 * answer: it knows no cluster, and may be called again with a newer value.
 *
 *     type.c           what commands have in common
 *     hash.c list.c set.c sorted.c    the commands of each type
 *     stream.c hyperloglog.c sort.c lcs.c
 *     range.c          parts of sorted sets
 *     draw.c           random members
 *     several.c        SINTER, ZUNION and their kin
 *     move.c           LMOVE and SMOVE
 *
 * A command that misses a page (collection/page.h) runs to its end on placeholders. The caller discards the reply and the items,
 * and calls it again with `random` in the same state.
 */
#ifndef GATE_TYPES_TYPE_H
#define GATE_TYPES_TYPE_H

#include "base/prng.h"
#include "gate/redis/command_info.h"
#include "gate/redis/conn/reply.h"
#include "collection/items.h"

/* A key's value, as it was read. */
struct type_value {
    bool there;
    struct bytes bytes;
};

struct stream_cursor;

struct type_call {
    const struct command_info *info;
    const struct bytes *words; /* the name, the key, and so on */
    uint32_t count;
    struct bytes key; /* as the client calls it */
    struct type_value value;
    bool shares_items;               /* Later commands of the same step get the decoded `items`. */
    const struct type_value *others; /* of commands on several keys: all of them, in order */
    uint32_t other_count;
    bool
        stores; /* The command leaves its result in `items` for the caller to store. With CMD_STORES, `words` starts at the destination. */
    struct type_call
        *target; /* The destination of a move, which is this call itself if the keys are the same. */
    struct type_call *
        *calls; /* For XREADGROUP: `other_count` calls, one for each key. Equal keys share a call. */
    struct stream_cursor *cursor; /* Of an XREAD or XREADGROUP that may block. */
    /* For the patterns of SORT: reads a string, or a field of a hash unless `field` is empty. */
    struct type_value (*lookup)(struct type_call *t, struct bytes key, struct bytes field);
    struct reply *reply;
    struct prng *random;
    uint64_t now_ms;       /* the Unix time against which hash fields expire */
    bool time_may_be_late; /* That time may yet step forward, which would shorten a new TTL. */
    /* What it leaves behind: */
    bool lacks_keys;     /* `lookup` has yet to fetch a key, so the reply and the items are void. */
    bool changed;        /* the items are the new value; without any, the key goes */
    struct items items;  /* The caller sets the arena and the page source. */
    struct bytes string; /* The new value of a HyperLogLog, in that arena; otherwise empty. */
};

/* How Redis would keep such a value, with its own settings. */
const char *type_encoding(struct bytes value);

/* Finds the ends of the lists that LMOVE or a related command uses. Returns false after a syntax error. */
bool type_parse_ends(const struct command_info *info, const struct bytes *words, bool *from_left,
                     bool *to_left);

/* Whether a SORT has patterns that name other keys. */
bool type_sort_looks_up(const struct bytes *words, uint32_t count);

/* ---- for the commands ---- */

#define TYPE_ANSWER_MAX_BYTES (16u << 20) /* of members that may be drawn again and again */
#define TYPE_UNION_MAX_BYTES  (64u << 20) /* The reply of a command on several keys. */

/* These answer with an error where they return false. The key may be missing: then there are no items. */
bool type_is(struct type_call *t, enum collection_kind kind);   /* or there is no such key */
bool type_open(struct type_call *t, enum collection_kind kind); /* the same, and reads the items */
/* As type_open, for a read that only looks up the words after its key. `items` may lack all other items. */
bool type_open_named(struct type_call *t, enum collection_kind kind);
bool type_value_is(struct type_call *t, struct type_value value, enum collection_kind kind);
bool type_number(struct type_call *t, uint32_t i, int64_t *out);
bool type_count(struct type_call *t, uint32_t i, int64_t *out); /* not negative */
bool type_double(struct type_call *t, uint32_t i, double *out);

/* Returns zeroed memory, or NULL after marking the items as failed, which the caller of the command reports. */
void *type_allocate(struct type_call *t, size_t size);

/* Returns `count` different places in random order, or NULL as type_allocate does. */
const uint32_t *type_draw_places(struct type_call *t, uint32_t count);

void type_syntax(struct type_call *t);
void type_arity(struct type_call *t);

/* Returns the kind of collection that the command's group works on. */
enum collection_kind type_kind(const struct type_call *t);

/* Places of a range as Redis counts them: from the end if negative. False: it is empty. */
bool type_range(int64_t from, int64_t to, uint32_t count, uint32_t *first, uint32_t *last);

/* ---- the commands ---- */

void type_hset(struct type_call *t);
void type_hsetnx(struct type_call *t);
void type_hget(struct type_call *t);
void type_hmget(struct type_call *t);
void type_hgetall(struct type_call *t);
void type_hincrby(struct type_call *t);
void type_hincrbyfloat(struct type_call *t);
void type_hexpire(struct type_call *t);
void type_httl(struct type_call *t);
void type_hpersist(struct type_call *t);
void type_size_of(struct type_call *t);
void type_remove(struct type_call *t);
void type_scan(struct type_call *t);
void type_draw(struct type_call *t);

void type_sadd(struct type_call *t);
void type_sismember(struct type_call *t);
void type_smembers(struct type_call *t);
void type_set_move(struct type_call *t);
void type_spop(struct type_call *t);
void type_combine(struct type_call *t);
void type_count_common(struct type_call *t);

void type_push(struct type_call *t);
void type_pop(struct type_call *t);
void type_blocking_pop(struct type_call *t);
void type_list_move(struct type_call *t);
void type_lindex(struct type_call *t);
void type_lrange(struct type_call *t);
void type_lset(struct type_call *t);
void type_linsert(struct type_call *t);
void type_lrem(struct type_call *t);
void type_ltrim(struct type_call *t);
void type_lpos(struct type_call *t);

void type_zadd(struct type_call *t);
void type_zscore(struct type_call *t);
void type_zrank(struct type_call *t);
void type_zpop(struct type_call *t);
void type_zrange(struct type_call *t);
void type_zcount(struct type_call *t);

void type_pfadd(struct type_call *t);
void type_pfcount(struct type_call *t);
void type_pfmerge(struct type_call *t);
void type_sort(struct type_call *t);
void type_lcs(struct type_call *t);

#endif
