/* The reference solution of the assignment "merkle". */
#include "course/merkle/merkle.h"

void merkle_build(const uint64_t *leaves, size_t leaf_count, uint64_t *tree)
{
    for (size_t k = 0; k < leaf_count; k++)
        tree[leaf_count + k] = leaves[k];
    for (size_t i = leaf_count - 1; i >= 1; i--)
        tree[i] = hash_children(tree[2 * i], tree[2 * i + 1]);
}

/* Returns the number of differing leaves below element `index`, which it has written to `out`. */
static size_t descend(const uint64_t *tree, size_t leaf_count, struct remote_tree *remote, size_t index,
                      size_t *out)
{
    if (tree[index] == remote_hash(remote, index))
        return 0;
    if (index >= leaf_count) {
        *out = index - leaf_count;
        return 1;
    }
    size_t left = descend(tree, leaf_count, remote, 2 * index, out);
    return left + descend(tree, leaf_count, remote, 2 * index + 1, out + left);
}

size_t merkle_diff_leaves(const uint64_t *tree, size_t leaf_count, struct remote_tree *remote, size_t *out)
{
    return descend(tree, leaf_count, remote, 1, out);
}

size_t merkle_diff_rows(const struct row_summary *local, size_t local_count, const struct row_summary *remote,
                        size_t remote_count, struct row_difference *out)
{
    size_t i = 0, k = 0, count = 0;
    while (i < local_count || k < remote_count) {
        if (k == remote_count || (i < local_count && local[i].key < remote[k].key)) {
            out[count++] = (struct row_difference){local[i++].key, ONLY_LOCAL};
        } else if (i == local_count || remote[k].key < local[i].key) {
            out[count++] = (struct row_difference){remote[k++].key, ONLY_REMOTE};
        } else {
            if (local[i].version != remote[k].version)
                out[count++] = (struct row_difference){local[i].key, VERSIONS_DIFFER};
            i++;
            k++;
        }
    }
    return count;
}
