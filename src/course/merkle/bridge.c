/* Forwards the functions of merkle.h to a solution in another language. */
#include "course/bridge/bridge.h"
#include "course/merkle/remote_tree.h"

BRIDGE_STRUCT(ROW, FIELD(row_summary, key, NUMBER), FIELD(row_summary, version, NUMBER));
BRIDGE_STRUCT(DIFFERENCE, FIELD(row_difference, key, NUMBER), FIELD(row_difference, kind, NUMBER));

void merkle_build(const uint64_t *leaves, size_t leaf_count, uint64_t *tree)
{
    BRIDGE_CALL(IN_LIST(leaves, leaf_count, NUMBER), OUT_LIST(tree, 2 * leaf_count, NUMBER));
}

/* The solution gets the peer's whole tree, and its reply ends with the indexes that the student's code has read. */
size_t merkle_diff_leaves(const uint64_t *tree, size_t leaf_count, struct remote_tree *remote, size_t *out)
{
    size_t count =
        BRIDGE_CALL(IN_LIST(tree, 2 * leaf_count, NUMBER), IN_LIST(remote->hashes, 2 * leaf_count, NUMBER),
                    OUT_LIST(out, leaf_count, NUMBER));
    while (bridge_has_more())
        remote_hash(remote, (size_t)bridge_take_number("index", UINT32_MAX));
    return count;
}

size_t merkle_diff_rows(const struct row_summary *local, size_t local_count, const struct row_summary *remote,
                        size_t remote_count, struct row_difference *out)
{
    return BRIDGE_CALL(IN_LIST(local, local_count, ROW), IN_LIST(remote, remote_count, ROW),
                       OUT_LIST(out, local_count + remote_count, DIFFERENCE));
}
