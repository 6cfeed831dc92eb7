/* The leaves of the Merkle trees (tree.c), hashed from the index. A bucket mixes the keys of its partitions, so one read of it
 * yields the sums of all their leaves. The sums wait in memory until their partitions are asked for.
 *
 * A leaf counts as `summed` from before that read until a write to the leaf is reported (tree_committed). A write that the read
 * has missed is reported afterwards, and either clears the bit in time or makes the leaf dirty again. */
#include "server/storage/engine/engine.h"

#include <stdlib.h>

struct summing {
    struct store *store;
    const struct store_tree *tree;
    uint32_t first, count; /* The partitions of the bucket. */
    struct buf storage;
};

/* Under the tree's lock. NULL: the trees have been forgotten since the leaves were taken. */
static struct tree_part *parts_of(const struct summing *b)
{
    const struct tree *t = &b->store->tree;
    return t->life == b->tree->life && t->partitions ? t->parts : NULL;
}

static void set_summed(const struct summing *b, uint64_t leaves)
{
    pthread_mutex_lock(&b->store->tree.lock);
    struct tree_part *parts = parts_of(b);
    for (uint32_t i = 0; parts && i < b->count; i++)
        parts[b->first + i].summed = leaves;
    pthread_mutex_unlock(&b->store->tree.lock);
}

/* Returns the summed leaves of the tree's partition. `*lacking` counts the leaves that the whole bucket still needs. */
static uint64_t get_summed(const struct summing *b, uint64_t *lacking)
{
    pthread_mutex_lock(&b->store->tree.lock);
    const struct tree_part *parts = parts_of(b);
    uint64_t summed = parts ? parts[b->tree->partition].summed : 0;
    *lacking = 0;
    for (uint32_t i = b->first; parts && i < b->first + b->count; i++)
        *lacking += (uint64_t)__builtin_popcountll((parts[i].dirty | parts[i].reading) & ~parts[i].summed);
    pthread_mutex_unlock(&b->store->tree.lock);
    return summed;
}

static int add_entry(void *arg, struct cursor at, struct bytes entry)
{
    struct summing *b = arg;
    struct row head;
    int status = index_resolve(b->store, at, 0, &entry, &b->storage);
    if (status == KV_OK && row_decode_header(entry, &head) == KV_OK)
        b->store->index.sums.leaves[token_partition(at.token, b->tree->partitions * TREE_LEAVES)] +=
            row_digest(at.key, head.stamp);
    return status;
}

static bool make_room(struct sums *sums, uint32_t partitions)
{
    if (sums->partitions < partitions) {
        free(sums->leaves);
        sums->leaves = calloc(partitions, sizeof(uint64_t[TREE_LEAVES]));
        sums->partitions = sums->leaves ? partitions : 0;
    }
    return sums->leaves != NULL;
}

static void sum_bucket(struct summing *b)
{
    struct store *s = b->store;
    pthread_rwlock_rdlock(&s->gate);
    if (index_is_usable(s) && make_room(&s->index.sums, b->tree->partitions)) {
        uint64_t token = partition_first_token(b->first, b->tree->partitions);
        memset(s->index.sums.leaves + (size_t)b->first * TREE_LEAVES, 0,
               b->count * sizeof(uint64_t[TREE_LEAVES]));
        set_summed(b, UINT64_MAX);
        if (index_walk_bucket(s, token, &(struct store_run){.keys = KEYS_ALL}, add_entry, b) != KV_OK)
            set_summed(b, 0);
    }
    pthread_rwlock_unlock(&s->gate);
    buf_deinit(&b->storage);
}

static bool is_cheaper_than_tables(const struct store *s, uint32_t partitions, uint64_t leaves)
{
    uint64_t leaf_bytes = s->data_bytes / partitions / TREE_LEAVES + INDEX_BLOCK_BYTES;
    return s->index.preferred || s->index.bytes / INDEX_BUCKETS < leaves * leaf_bytes;
}

/* The scrub reads the tables anyway, and compares whichever sums are at hand. It reads a bucket only with the bucket's first
 * leaf, and thus the whole index once in each pass. */
uint64_t index_sums(struct store *s, const struct store_tree *tree, uint64_t sums[TREE_LEAVES])
{
    if (s->index.state != INDEX_READY || store_damaged(s) || tree->partitions < INDEX_BUCKETS)
        return 0;
    struct summing b = {.store = s, .tree = tree, .count = tree->partitions / INDEX_BUCKETS};
    b.first = tree->partition - tree->partition % b.count;
    pthread_mutex_lock(&s->index.sums.lock);
    uint64_t lacking, summed = get_summed(&b, &lacking);
    if (tree->scrubs ? tree->partition == b.first && tree->leaves & 1
                     : tree->leaves & ~summed && is_cheaper_than_tables(s, tree->partitions, lacking)) {
        sum_bucket(&b);
        summed = get_summed(&b, &lacking);
    }
    if (summed)
        memcpy(sums, s->index.sums.leaves + (size_t)tree->partition * TREE_LEAVES,
               sizeof(uint64_t[TREE_LEAVES]));
    pthread_mutex_unlock(&s->index.sums.lock);
    return summed & tree->leaves;
}
