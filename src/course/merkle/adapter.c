/* Replaces server/repair/merkle.c: the student's functions decide which partitions, leaves and rows anti-entropy and streaming
 * transfer. The protocol sends all leaves of a differing partition in one message, so the adapter rebuilds the peer's
 * tree from them, and remote_hash reads that copy. */
#include "course/merkle/remote_tree.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/assert.h"
#include "course/harness/student.h"
#include "server/repair/digest.h"

uint64_t adapter_differences;

/* ---- trees ---- */

uint64_t hash_children(uint64_t left, uint64_t right)
{
    const uint64_t odd = UINT64_C(0x9e3779b97f4a7c15); /* Without it, two empty children would hash to 0. */
    return hash64_mix(hash64_mix(left + odd) + right);
}

uint64_t remote_hash(struct remote_tree *remote, size_t index)
{
    if (index < 1 || index >= 2 * remote->leaf_count)
        student_error(
            "The root is element 1, and a leaf has no children.",
            "remote_hash was called for element %zu, but a tree with %zu leaves has the elements 1 to %zu",
            index, remote->leaf_count, 2 * remote->leaf_count - 1);
    remote->calls++;
    if (remote->on_call)
        remote->on_call(index, remote->hashes[index], remote->arg);
    return remote->hashes[index];
}

uint64_t tree_root(const uint64_t leaves[TREE_LEAVES])
{
    static const uint64_t empty[TREE_LEAVES];
    if (memcmp(leaves, empty, sizeof empty) == 0)
        return 0; /* The protocol reserves this root for an empty partition. */
    uint64_t tree[2 * TREE_LEAVES] = {0};
    merkle_build(leaves, TREE_LEAVES, tree);
    return tree[1];
}

uint64_t tree_differing_leaves(const uint64_t mine[TREE_LEAVES], const uint64_t theirs[TREE_LEAVES])
{
    uint64_t own[2 * TREE_LEAVES] = {0}, peer[2 * TREE_LEAVES] = {0}, differing = 0;
    size_t leaves[TREE_LEAVES] = {0};
    merkle_build(mine, TREE_LEAVES, own);
    merkle_build(theirs, TREE_LEAVES, peer);
    size_t count = merkle_diff_leaves(
        own, TREE_LEAVES, &(struct remote_tree){.hashes = peer, .leaf_count = TREE_LEAVES}, leaves);
    if (count > TREE_LEAVES)
        student_error("Report each leaf that differs once. In C, return their number.",
                      "merkle_diff_leaves returned %zu for a tree with %u leaves", count, TREE_LEAVES);
    for (size_t i = 0; i < count; i++) {
        if (leaves[i] >= TREE_LEAVES)
            student_error("Report a leaf's number, not its index among the elements of the tree.",
                          "merkle_diff_leaves reported leaf %zu, but the leaves are numbered from 0 to %u",
                          leaves[i], TREE_LEAVES - 1);
        differing |= UINT64_C(1) << leaves[i];
    }
    adapter_differences += count;
    return differing;
}

/* ---- rows ---- */

/* A summary and the position of its row in the page, or of its digest in the peer's set. */
struct source {
    struct row_summary summary;
    uint32_t position;
};

/* One replica's rows. `rows` is the list that the student gets, and `sources` is in the same order. */
struct side {
    struct source *sources;
    struct row_summary *rows;
    size_t count;
};

static struct side side_create(size_t capacity)
{
    struct side side = {calloc(capacity + 1, sizeof *side.sources), calloc(capacity + 1, sizeof *side.rows),
                        0};
    KV_ASSERT(side.sources && side.rows);
    return side;
}

static void side_destroy(struct side *side)
{
    free(side->sources);
    free(side->rows);
}

static void side_add(struct side *side, uint32_t key, uint32_t stamp, uint32_t position)
{
    side->sources[side->count++] = (struct source){{(uint64_t)key << 32, stamp}, position};
}

static int compare_keys(const void *a, const void *b)
{
    const struct row_summary *x = a, *y = b;
    return (x->key > y->key) - (x->key < y->key);
}

static int compare_sources(const void *a, const void *b)
{
    const struct row_summary *x = &((const struct source *)a)->summary,
                             *y = &((const struct source *)b)->summary;
    return x->key != y->key ? compare_keys(x, y) : (x->version > y->version) - (x->version < y->version);
}

/* The student is promised distinct keys, so keys whose 32-bit digests collide are numbered in the low bits. */
static void side_sort(struct side *side)
{
    qsort(side->sources, side->count, sizeof *side->sources, compare_sources);
    for (size_t i = 0; i < side->count; i++) {
        side->rows[i] = side->sources[i].summary;
        if (i > 0 && side->rows[i].key <= side->rows[i - 1].key)
            side->rows[i].key = side->rows[i - 1].key + 1;
    }
}

static uint32_t position_of(const struct side *side, uint64_t key, const char *list)
{
    const struct row_summary wanted = {key, 0};
    const struct row_summary *row = bsearch(&wanted, side->rows, side->count, sizeof wanted, compare_keys);
    if (!row)
        student_error(
            "Check which list has the key, and choose the kind accordingly.",
            "merkle_diff_rows reported a difference which implies that the %s list has the key %" PRIu64
            ", but it does not",
            list, key);
    return side->sources[row - side->rows].position;
}

static void apply(struct row_difference d, const struct side *local, const struct side *remote,
                  struct digest_set *set, enum digest_verdict *verdicts, uint32_t *indexes)
{
    switch (d.kind) {
    case ONLY_LOCAL: verdicts[position_of(local, d.key, "local")] = DIGEST_MISSING; return;
    case ONLY_REMOTE: set->digests[position_of(remote, d.key, "remote")].seen = false; return;
    case VERSIONS_DIFFER: {
        uint32_t row = position_of(local, d.key, "local");
        verdicts[row] = DIGEST_CONFLICT;
        indexes[row] = set->digests[position_of(remote, d.key, "remote")].index;
        return;
    }
    }
    student_error("Set the kind of every difference that you report.",
                  "merkle_diff_rows reported the kind %d, which does not exist", (int)d.kind);
}

/* The rows arrive page by page. A digest of the peer that one page lacks is offered again with the next page. */
void digest_set_judge(struct digest_set *set, const struct page_entry *entries, uint32_t count, uint64_t salt,
                      uint64_t until_hlc, enum digest_verdict *verdicts, uint32_t *indexes)
{
    struct side local = side_create(count), remote = side_create(set->count);
    for (uint32_t i = 0; i < count; i++) {
        side_add(&local, digest_key(key_token(entries[i].key), salt),
                 digest_stamp(entries[i].row.stamp, salt), i);
        verdicts[i] = DIGEST_SAME;
    }
    for (uint32_t i = 0; i < set->count; i++) {
        if (!set->digests[i].seen)
            side_add(&remote, set->digests[i].key, set->digests[i].stamp, i);
        set->digests[i].seen = true;
    }
    side_sort(&local);
    side_sort(&remote);

    size_t room = local.count + remote.count;
    struct row_difference *differences = calloc(room + 1, sizeof *differences);
    KV_ASSERT(differences);
    size_t found = merkle_diff_rows(local.rows, local.count, remote.rows, remote.count, differences);
    if (found > room)
        student_error("Report each key at most once. In C, return the number of differences.",
                      "merkle_diff_rows returned %zu for lists of %zu and %zu rows", found, local.count,
                      remote.count);
    adapter_differences += found;
    for (size_t i = 0; i < found; i++)
        apply(differences[i], &local, &remote, set, verdicts, indexes);

    /* The write of a young row may still be in flight, so anti-entropy leaves that row alone. */
    for (uint32_t i = 0; i < count; i++)
        if (entries[i].row.stamp.hlc > until_hlc)
            verdicts[i] = DIGEST_SAME;
    free(differences);
    side_destroy(&local);
    side_destroy(&remote);
}
