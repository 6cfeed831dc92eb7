/* Clients of a cluster that spans several data centres.
 *
 *     kv_open(loop, &options, &kv);
 *     struct kv_locality locality = {.datacenter = "eu", .local_quorum = true};
 *     if (kv_use_datacenter(kv, &locality) != KV_OK)                   // before the first request
 *         fprintf(stderr, "%s\n", kv_reason());
 *
 * A request with a local quorum waits only for replicas in the handle's data centre, and R and W count those replicas. Its
 * write reaches the other data centres in the background, so their clients see the write later. Local quorums apply to
 * gets, puts, deletes, scans and the requests of kv_causal.h. Strict requests, conditional writes and transactions always
 * need a majority of the replicas of all data centres.
 *
 * While the handle's data centre has no replicas, is being filled or is being drained, its nodes use a global quorum in
 * place of a local one. In a cluster with one data centre, the two quorums are the same.
 *
 * A watch needs replicas in the handle's data centre, or `allow_remote`. With local quorums it stays ready
 * while the link is down, and reports the writes of other data centres when they arrive.
 *
 * The addresses in kv_options.nodes may be in any data centre, because any node supplies the ring. A running
 * handle follows a renaming of its data centre, and a new handle accepts the previous name. Requests in a
 * retired data centre end with KV_E_INVALID, but with `allow_remote` a running handle leaves it. */
#ifndef KV_LOCALITY_H
#define KV_LOCALITY_H

#include "kv.h"

#ifdef __cplusplus
extern "C" {
#endif
#ifdef __GNUC__
#pragma GCC visibility push(default)
#endif

/* Bits for kv_request.flags, beside those of enum kv_flag. They cannot be combined with each other. */
enum kv_quorum_flag {
    KV_LOCAL_QUORUM = 1 << 6,  /* Use a local quorum, whatever the handle's default is. */
    KV_GLOBAL_QUORUM = 1 << 7, /* Count the replicas of all data centres, whatever the handle's default is. */
};

struct kv_locality {
    /* The handle's data centre. NULL selects the data centre of the first address in kv_options.nodes, even while that node
     * is down. The next address decides only if the first one neither answers nor appears in the ring. */
    const char *datacenter;
    bool local_quorum; /* Requests use a local quorum unless they have KV_GLOBAL_QUORUM. */
    /* A request may go to another data centre if its own cannot serve it. A local quorum then counts the replicas of that
     * data centre, which may lack writes that this handle has had acknowledged. The request leaves if no
     * local node is up, or if the local nodes report that they have no local quorum, but not for overload. */
    bool allow_remote;
};

/* Keeps the handle's requests and watches on the nodes of one data centre. Only a request with `via`, and a request that
 * needs the hub, goes to the node concerned wherever that node is. A handle without this call uses all nodes, except for
 * its requests with KV_LOCAL_QUORUM, which stay in the data centre that NULL selects.
 *
 * Returns KV_E_INVALID for a malformed name, or if the handle has already been used. The name is looked up when the ring
 * arrives: if the cluster has no such data centre, requests end with KV_E_INVALID and a message that lists the names. */
int kv_use_datacenter(struct kv *kv, const struct kv_locality *locality);

/* Returns the name of the handle's data centre, or "" until the handle has found it in the ring. The name follows a
 * renaming of the data centre, and is valid until the loop runs again. */
const char *kv_own_datacenter(const struct kv *kv);

#ifdef __GNUC__
#pragma GCC visibility pop
#endif
#ifdef __cplusplus
}
#endif

#endif
