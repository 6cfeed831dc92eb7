/* What the adapter and the checks share, and the student does not see. */
#ifndef COURSE_MERKLE_REMOTE_TREE_H
#define COURSE_MERKLE_REMOTE_TREE_H

#include "course/merkle/merkle.h"

struct remote_tree {
    const uint64_t *hashes;
    size_t leaf_count;
    size_t calls;                                                  /* of remote_hash */
    void (*on_call)(size_t index, uint64_t hash, const void *arg); /* may be NULL */
    const void *arg;
};

/* The number of leaves and rows that the student's functions have reported in this process. */
extern uint64_t adapter_differences;

#endif
