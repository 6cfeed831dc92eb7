/* Assignment "vectors": dotted version vectors.
 *
 * An actor is a node that applies writes to a key. Each actor numbers its writes 1, 2, 3 and so on. Clients are not
 * actors. A client reads the siblings of a key together with the key's version vector, and passes that vector back as the
 * context of its next write.
 *
 * Several threads call these functions in one process, so keep no global or static variables. */
#ifndef COURSE_VECTORS_VECTORS_H
#define COURSE_VECTORS_VECTORS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define MAX_ACTORS   32
#define MAX_SIBLINGS 256

/* Names one write: write number `count` of `actor`. */
struct dot {
    unsigned actor; /* below MAX_ACTORS */
    uint64_t count; /* at least 1 */
};

/* Names a set of writes: the first `count[a]` writes of each actor a. */
struct version_vector {
    uint64_t count[MAX_ACTORS];
};

struct sibling {
    struct dot dot;
    unsigned value; /* stands for the bytes that were written */
};

/* What one replica stores for one key. `seen` covers every write that the replica knows of, whether that write is still
 * a sibling or has been replaced. No two siblings have the same dot, and their order does not matter. */
struct causal_key {
    struct version_vector seen;
    size_t sibling_count;
    struct sibling siblings[MAX_SIBLINGS];
};

enum vector_order {
    VECTOR_EQUAL,
    VECTOR_BEFORE,     /* The second vector covers all writes of the first, and more. */
    VECTOR_AFTER,      /* The first vector covers all writes of the second, and more. */
    VECTOR_CONCURRENT, /* Each vector covers a write that the other does not. */
};

/* Milestone 1. Returns true if `dot` is one of the writes that `vector` names. */
bool vv_covers(const struct version_vector *vector, struct dot dot);

/* Milestone 1. */
enum vector_order vv_compare(const struct version_vector *first, const struct version_vector *second);

/* Milestone 1. Changes `*vector` so that it covers the writes of both vectors, and no others. */
void vv_merge(struct version_vector *vector, const struct version_vector *other);

/* Milestone 2. `actor` applies a client's write to its own replica `*key`. The write replaces exactly the siblings that
 * `context` covers, and `value` becomes a sibling with the actor's next dot. Afterwards `key->seen` covers what it covered
 * before, the context, and the new dot.
 *
 * A client that has not read the key passes a context of zeros. The context may come from another replica, so it can cover
 * writes that this replica lacks, even earlier writes of `actor` that a damaged disk has lost. The array of siblings has
 * room for one more. */
void key_put(struct causal_key *key, const struct version_vector *context, unsigned actor, unsigned value);

/* Milestone 3. Merges `*other` into `*key`. A sibling is dropped if one of the two states covers its dot without having
 * it as a sibling. All other siblings of both states remain. Afterwards `key->seen` covers what either state had seen.
 * States arrive late, twice and in any order, and all replicas must still end with the same siblings.
 *
 * A delete arrives as a state that has its context as the vector, and no siblings. Two states with equal vectors can
 * therefore have different siblings. The two states have at most MAX_SIBLINGS siblings together. */
void key_merge(struct causal_key *key, const struct causal_key *other);

#endif
