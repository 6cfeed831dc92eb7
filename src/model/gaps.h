/* Gaps: the runs of tokens in which a store has lost rows to damage, and therefore may not say that a key is
 * absent. A store keeps them on disk; the node compares these runs with their other homes and closes them.
 *
 * Sorted, disjoint, not even adjacent. Past GAPS_MAX runs the two that are nearest to each other become one:
 * a gap that is too wide costs a comparison, one that is forgotten loses rows. */
#ifndef MODEL_GAPS_H
#define MODEL_GAPS_H

#include "base/buf.h"
#include "model/key.h"

#define GAPS_MAX 256u

/* Both ends included, so that all tokens can be one run. */
struct token_run {
    uint64_t first, last;
};

/* All tokens of some partitions. */
static inline struct token_run partitions_run(uint32_t first, uint32_t last, uint32_t partitions)
{
    return (struct token_run){partition_first_token(first, partitions),
                              partition_first_token(last + 1, partitions) - 1};
}

struct gaps {
    uint32_t count;
    struct token_run runs[GAPS_MAX + 1]; /* one more while two are being joined */
};

/* A store finds its gaps by copying what it can read of its damaged tables. */
struct table_repair {
    enum tables_state { TABLES_SOUND, TABLES_BEING_COPIED, TABLES_NEED_SPACE } state;
    uint64_t lacking_bytes; /* TABLES_NEED_SPACE: the copy begins when so much more of the disk is free. */
};

void gaps_add(struct gaps *g, struct token_run run);
void gaps_remove(struct gaps *g, struct token_run run);

/* The first gap that has a token of the run; NULL: it is whole. */
const struct token_run *gaps_in(const struct gaps *g, struct token_run run);

static inline bool gaps_has(const struct gaps *g, uint64_t token)
{
    return g->count && gaps_in(g, (struct token_run){token, token}) != NULL;
}

/* | first 8 | last 8 | for each, big-endian. KV_E_NO_MEMORY; KV_E_CORRUPT: these are no gaps. */
int gaps_encode(const struct gaps *g, struct buf *out);
int gaps_decode(struct bytes in, struct gaps *out);

#endif
