/* Data centres and their replication factors.
 *
 * Every member belongs to one data centre, and each data centre has its own replication factor. A cluster whose nodes
 * name no data centre has a single one, "default". */
#ifndef KV_DATACENTER_H
#define KV_DATACENTER_H

#include "kv.h"

#ifdef __cplusplus
extern "C" {
#endif
#ifdef __GNUC__
#pragma GCC visibility push(default)
#endif

/* How one node sees a data centre. Only kv_status fills this in, and only in a cluster with several data centres. */
struct kv_datacenter_health {
    uint32_t complete; /* The fewest complete, reachable replicas that any partition has here. */
    uint32_t quorum;   /* The size of a default local quorum. */
    bool dispensable;  /* Every partition keeps a global quorum of complete replicas elsewhere. */
    uint64_t lag_ms;   /* The age of the oldest local-quorum write that it may lack, or 0. */
};

struct kv_datacenter {
    const char *name;
    uint32_t members;
    uint32_t replicas;   /* The factor in force. It moves towards `target` by one replica at a time. */
    uint32_t target;     /* Equal to `replicas` unless a change of the factor has been requested. */
    bool serves_locally; /* False while it holds nothing, is being filled or is being drained. */
    bool retiring;       /* Its members leave the cluster once it holds nothing. */
    struct kv_datacenter_health health;
};

/* The field `datacenters` of kv_status, kv_ring and kv_where. It is never NULL after success. */
struct kv_datacenters {
    uint32_t count; /* 0 in the status of a node that has no ring yet. */
    const struct kv_datacenter *list;
    /* The name of each member's data centre, or "" if it is not known. The order is that of `members`; in kv_where, that
     * of `homes` followed by `fallbacks`. */
    const char *const *of_members;
    const char *const *former_names; /* For each of `list`, its name before the last renaming, or "". */
};

enum kv_datacenter_change_kind {
    KV_SET_REPLICATION = 1,   /* Sets `factors`. Data centres that are not named keep theirs. */
    KV_RETIRE_DATACENTER = 2, /* Drains the data centre `name`. Its nodes then leave the cluster and exit. */
    KV_RENAME_DATACENTER = 3, /* Renames `name` to `new_name`. No data moves. */
    KV_PLAN_JOIN = 4,         /* Plans the join `join` into the data centre `name`. */
};

struct kv_datacenter_change {
    uint8_t kind;        /* enum kv_datacenter_change_kind */
    const char *factors; /* "eu=3,us=3", or just "5" if only one data centre stores data. At most 7 in all. */
    const char *name;
    const char *new_name;
    const struct kv_change *join;
    bool plan; /* Changes nothing, and reports what would move. */
    /* A retirement waits while most of the data centre is unreachable. With `dead` it goes on, and the local-quorum writes
     * that only this data centre has are lost. */
    bool dead;
};

/* Works as kv_change. */
int kv_datacenter_change(struct kv *kv, const struct kv_datacenter_change *change,
                         const struct kv_request *request, kv_change_fn done, void *arg);

#ifdef __GNUC__
#pragma GCC visibility pop
#endif
#ifdef __cplusplus
}
#endif

#endif
