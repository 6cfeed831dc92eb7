/* Assignment "merkle". The header describes each function. */
#include "course/merkle/merkle.h"

void merkle_build(const uint64_t *leaves, size_t leaf_count, uint64_t *tree)
{
    (void)leaves, (void)leaf_count, (void)tree;
}

size_t merkle_diff_leaves(const uint64_t *tree, size_t leaf_count, struct remote_tree *remote, size_t *out)
{
    (void)tree, (void)leaf_count, (void)remote, (void)out;
    return 0;
}

size_t merkle_diff_rows(const struct row_summary *local, size_t local_count, const struct row_summary *remote,
                        size_t remote_count, struct row_difference *out)
{
    (void)local, (void)local_count, (void)remote, (void)remote_count, (void)out;
    return 0;
}
