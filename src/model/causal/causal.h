/* Mergeable keys: causal keys with siblings, counters and add-wins sets. The payload of such a row is the
 * key's whole state, and two states merge into one that includes both.
 * docs/internals/requests.md#mergeable-keys explains the design.
 *
 * Every function is pure. Those that take a `struct row_view` share no blob with their arguments, so the storage
 * thread may call them.
 *
 * Limits apply to operations and never to merges. Otherwise two replicas that are each within a limit
 * could not be repaired.
 *
 * A counter keeps one total for each actor, so it cannot split a total at a reset. An actor that goes on
 * adding before it has received a plain write keeps its whole total. A plain delete could thus be undone,
 * so kvcli and the gateways look at the type of a key first, and give a counter its own kind of delete.
 * After that delete an actor restarts its total at zero, so that deleted additions cannot return. */
#ifndef MODEL_CAUSAL_H
#define MODEL_CAUSAL_H

#include "base/buf.h"
#include "model/row.h"

#define CAUSAL_SIBLINGS_WARN   25u
#define CAUSAL_SIBLINGS_MAX    100u
#define CAUSAL_STATE_MAX_BYTES (1u << 20)
/* A larger plain value does not become a sibling. This is an eighth of the smallest --value-max. */
#define CAUSAL_PLAIN_SIBLING_MAX_BYTES (128u << 10)
/* The margin to 64 bits lets hundreds of partitioned replicas reach this limit at once without an overflow. */
#define CAUSAL_COUNTER_MAX ((INT64_C(1) << 53) - 1)

/* One node's uninterrupted run of operations on one key. */
struct causal_actor {
    uint64_t born_hlc; /* the time of its first operation */
    uint64_t nonce;
    uint32_t member_id;
};

/* An actor's entry in a version vector: its first `count` operations. */
struct causal_entry {
    struct causal_actor actor;
    uint64_t count;
    uint64_t last_hlc;
    uint64_t total; /* of a counter: the sum of these operations, modulo 2^64 */
};

/* The pruned part of a version vector: all operations of all actors that were born up to `born_hlc`. */
struct causal_floor {
    uint64_t born_hlc; /* 0: nothing is pruned */
    uint64_t count;
    uint64_t last_hlc;
    uint64_t total;
    uint64_t prunings; /* makes the stamp of a pruned row larger than before */
};

struct causal_vector {
    struct causal_floor floor;
    struct causal_entry *entries; /* in the order of birth, all above the floor */
    size_t len;
};

/* A sibling or a member of a set, with its dot (`actor`, `count`). */
struct causal_value {
    struct bytes bytes;
    struct causal_actor actor;
    uint64_t count;
    uint64_t hlc;
};

/* The latest write of another kind. It has replaced all operations up to its time. */
struct causal_reset {
    struct stamp stamp;
    bool is_sibling; /* it was a plain put, and no context has covered `value` yet */
    struct bytes value;
};

/* A decoded row. It borrows its values from the row's payload. */
struct causal_state {
    uint8_t kind; /* enum row_kind */
    struct causal_reset reset;
    uint64_t
        sealed_hlc; /* actors born up to this time must not continue; 0 once the floor has replaced them */
    struct causal_vector seen;
    struct causal_vector cancelled; /* of a counter: the part of `seen` that deletes have observed */
    /* Ordered by bytes, then by dot. A member of a set appears once for each concurrent addition. */
    struct causal_value *values;
    size_t value_count;
    struct blob *inflated; /* owns `reset.value` if the plain row was compressed */
};

/* A row whose payload lies in memory that someone else owns. `head.payload` is ignored. */
struct row_view {
    struct row head;
    struct bytes payload;
};

static inline struct row_view row_view_of(const struct row *r)
{
    return (struct row_view){*r, blob_bytes(r->payload)};
}

/* Merging. */

enum merge_result {
    MERGE_FIRST,  /* the first row includes the second, or they are equal */
    MERGE_SECOND, /* the second row includes the first */
    MERGE_NEW,    /* neither includes the other */
};

/* The merge law for rows of all kinds, absent ones included. model/row.h states its properties. Only
 * MERGE_NEW fills `*merged`. A payload that cannot be decoded loses. KV_E_NO_MEMORY. */
int causal_merge(struct row_view a, struct row_view b, enum merge_result *result, struct row *merged);

/* As causal_merge, for rows that are not guarded. */
int causal_merge_values(struct row_view a, struct row_view b, enum merge_result *result, struct row *merged);

/* Merges `other` into `*row`, which may then share the payload of `other`. `result` may be NULL. KV_E_NO_MEMORY leaves
 * `*row` as it was. */
int row_merge(struct row *row, const struct row *other, enum merge_result *result);

/* Whether the payload of a mergeable row is a state, and the header is the one that this state yields. KV_E_INVALID,
 * KV_E_NO_MEMORY. */
int causal_check(struct row_view row);

/* Operations. */

enum causal_verb {
    CAUSAL_PUT,    /* ROW_CAUSAL: adds `values[0]`, and replaces what `context` covers */
    CAUSAL_ADD,    /* ROW_COUNTER: adds `amount`. ROW_SET: adds `values` */
    CAUSAL_REMOVE, /* ROW_SET: removes the observed additions of `values` */
    CAUSAL_DELETE, /* removes what `context` covers (ROW_CAUSAL), or without one all that was observed */
};

struct causal_op {
    uint8_t kind; /* enum row_kind */
    uint8_t verb; /* enum causal_verb */
    struct bytes key;
    struct bytes context; /* binary; empty: none */
    const struct bytes *values;
    size_t value_count;
    int64_t amount;
};

/* The node that applies an operation. */
struct causal_author {
    uint32_t member_id;
    uint64_t nonce; /* must change whenever the node may have forgotten its latest state of the key */
    uint64_t hlc;   /* the node's clock */
    uint32_t state_max_bytes;
    uint64_t read_hlc; /* When the rows were read. A value that expires later may have been renewed. */
};

enum causal_refusal {
    CAUSAL_ACCEPTED,
    CAUSAL_BAD_OPERATION,     /* KV_E_INVALID */
    CAUSAL_BAD_CONTEXT,       /* KV_E_INVALID: damaged, of another key or kind, or from the future */
    CAUSAL_WRONG_TYPE,        /* KV_E_WRONG_TYPE */
    CAUSAL_TOO_MANY_SIBLINGS, /* KV_E_SIBLINGS */
    CAUSAL_STATE_TOO_LARGE,   /* KV_E_TOO_LARGE */
    CAUSAL_OUT_OF_RANGE,      /* KV_E_TOO_LARGE: CAUSAL_COUNTER_MAX */
};

struct causal_outcome {
    struct row
        row; /* the caller releases it; absent if there was nothing and the operation changed nothing */
    enum causal_refusal refusal;
    /* The siblings that a causal key now has, the value of a counter, or the members that a set gained or lost. After a
     * delete it is 1 if the key had a value, and otherwise 0. */
    int64_t number;
};

/* Applies `op` to the merge of the author's `own` row and of `observed`, which a read quorum returned and which may be
 * NULL. The author's actor continues only if `own` holds its latest entry; otherwise a new one is born. KV_E_NO_MEMORY,
 * KV_E_CORRUPT, or the code of `out->refusal`. */
int causal_apply(const struct row *own, const struct row *observed, const struct causal_op *op,
                 const struct causal_author *author, struct causal_outcome *out);

/* Makes a row that replaces everything in `live`, a row of any kind, by the values of the mergeable row `saved`. Its actor
 * belongs to no member and is derived from the two rows, so two clients that do the same do not count twice.
 * KV_E_CORRUPT, KV_E_NO_MEMORY. */
int causal_supersede(struct row_view live, struct row_view saved, struct row *out);

/* Pruning. */

/* Seals the actors born up to `born_hlc`, or keeps the row's seal if it has one. `*sealed_hlc` is the time of the seal.
 * KV_E_NOT_FOUND if no actor is that old, KV_E_CORRUPT, KV_E_NO_MEMORY. */
int causal_seal(struct row_view row, uint64_t born_hlc, struct row *out, uint64_t *sealed_hlc);

bool causal_is_sealed(struct row_view row, uint64_t born_hlc);

/* Replaces the entries of all actors born up to `born_hlc` by a floor. The caller has established that `row` includes
 * every operation of those actors, and that they make no more. KV_E_CORRUPT, KV_E_NO_MEMORY. */
int causal_prune(struct row_view row, uint64_t born_hlc, struct row *out);

/* Whether the floor of either state stands for actors that the other state has by name, or under another floor. The merge
 * of such states is right only if both come from one cluster, since a floor knows only the actors of its own cluster. */
bool causal_floors_overlap(const struct causal_state *a, const struct causal_state *b);

/* Reading. */

/* Decodes a mergeable row. KV_E_CORRUPT, KV_E_NO_MEMORY. */
int causal_decode(struct row_view row, struct causal_state *out);

/* Decodes any row as a state of `kind`. A row of another kind yields a state that has only a reset. */
int causal_decode_as(struct row_view row, uint8_t kind, struct causal_state *out);

void causal_state_deinit(struct causal_state *s);

/* The siblings of a causal key (`reset.value` included), or the distinct members of a set. */
size_t causal_size(const struct causal_state *s);

int64_t causal_counter_value(const struct causal_state *s);

/* What a client that knows only plain rows sees of a mergeable row: the newest sibling, the decimal value, or the
 * members with a newline between them. The result is a ROW_REGISTER with the same stamp. KV_E_CORRUPT,
 * KV_E_NO_MEMORY. */
int causal_flatten(struct row_view row, struct row *out);

/* Contexts. */

/* Appends the binary context of a read of `key` that returned `row`, which may be of any kind or absent. KV_E_CORRUPT,
 * KV_E_NO_MEMORY. */
int causal_context(struct bytes key, struct row_view row, struct buf *out);

/* Whether `row`, of any kind, includes every write that the context covers, or a write that replaced it. KV_E_INVALID
 * for a bad context, KV_E_CORRUPT, KV_E_NO_MEMORY. */
int causal_includes(struct bytes key, struct row_view row, struct bytes context, bool *includes);

/* The text form of a context is base64url without padding, and never begins with a hyphen. Both functions append,
 * and the text is followed by a NUL.
 * KV_E_INVALID, KV_E_NO_MEMORY. */
int causal_context_to_text(struct bytes context, struct buf *out);
int causal_context_from_text(struct bytes text, struct buf *out);

#endif
