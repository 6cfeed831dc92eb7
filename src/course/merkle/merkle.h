/* Assignment "merkle": finding the rows that differ between two replicas.
 *
 * A replica divides the keys of a partition among the leaves of a Merkle tree. The store maintains a hash of the rows
 * in each leaf. Your functions build the tree, find the leaves that differ from the peer's, and then find the rows that
 * differ within those leaves.
 *
 * A tree with `leaf_count` leaves is an array of 2 * leaf_count hashes. `leaf_count` is a power of two, and may be 1.
 *
 *                 1              Element 0 is unused, and element 1 is the root.
 *            2         3         The children of element i are the elements 2i and 2i + 1.
 *          4   5     6   7       Leaf number k is element leaf_count + k.
 *
 * Keep no state between calls, because the simulator runs many nodes in one process. */
#ifndef COURSE_MERKLE_MERKLE_H
#define COURSE_MERKLE_MERKLE_H

#include <stddef.h>
#include <stdint.h>

/* The other replica's tree, which has the same shape as yours. Only remote_hash can read it. */
struct remote_tree;

/* What a replica reports about one row, instead of sending the value. */
struct row_summary {
    uint64_t key;     /* a hash of the key */
    uint64_t version; /* a hash of the version: equal for the same write, but not ordered by age */
};

enum difference_kind {
    ONLY_LOCAL,     /* The peer lacks the key. */
    ONLY_REMOTE,    /* This replica lacks the key. */
    VERSIONS_DIFFER /* Both have the key. The nodes will compare the full versions, and the later write wins. */
};

struct row_difference {
    uint64_t key;
    enum difference_kind kind;
};

/* Provided: the hash of an inner node. The order of the arguments matters. You may assume that it has no collisions. */
uint64_t hash_children(uint64_t left, uint64_t right);

/* Provided: returns element `index` of the peer's tree, for an index from 1 to 2 * leaf_count - 1. Treat each call as
 * network traffic; the grader counts the calls. */
uint64_t remote_hash(struct remote_tree *remote, size_t index);

/* Milestone 1. Fills the elements 1 to 2 * leaf_count - 1 of `tree`. Leaf k is `leaves[k]`, and every inner node is
 * hash_children(its left child, its right child). An empty leaf has the hash 0 and needs no special treatment. */
void merkle_build(const uint64_t *leaves, size_t leaf_count, uint64_t *tree);

/* Milestone 2. Writes the numbers (0 to leaf_count - 1) of all leaves that differ between `tree` and `remote` to `out`,
 * each once and in any order, and returns their count. `out` has room for `leaf_count` numbers.
 *
 * If d leaves differ, you may call remote_hash at most 2 + 2 * d * log2(leaf_count) times. */
size_t merkle_diff_leaves(const uint64_t *tree, size_t leaf_count, struct remote_tree *remote, size_t *out);

/* Milestone 3. Compares this replica's rows with the peer's. Each list is in strictly ascending order of key, and may
 * be empty. Writes one difference to `out` for every key that is in only one list or has two different versions, in any
 * order, and returns their count. `out` has room for `local_count + remote_count` differences. */
size_t merkle_diff_rows(const struct row_summary *local, size_t local_count, const struct row_summary *remote,
                        size_t remote_count, struct row_difference *out);

#endif
