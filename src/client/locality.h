/* The handle's data centre (kv_locality.h): how it is found in the ring, and which requests and watches are confined to it.
 *
 * A confined request is not sent before the handle has found its data centre. From then on only local members are
 * candidates, so even a global request reaches other data centres only through its coordinator. Private to this folder. */
#ifndef CLIENT_LOCALITY_H
#define CLIENT_LOCALITY_H

#include "client/client.h"
#include "model/ring_value.h"

struct client_node;
struct client_request;

enum locality_state {
    LOCALITY_UNUSED,    /* Nothing has needed the data centre yet. */
    LOCALITY_SEARCHING, /* The ring has not arrived, or the seed that decides the name has not answered. */
    LOCALITY_FOUND,
    LOCALITY_UNKNOWN, /* No ring has had this name. */
    LOCALITY_RETIRED, /* An earlier ring had it. */
};

struct client_locality {
    enum locality_state state;
    bool confined; /* All requests and watches stay, not only the requests with KV_LOCAL_QUORUM. */
    bool local_quorum, allow_remote;
    char name[NAME_MAX_BYTES + 1]; /* Empty until the program or a seed has supplied it. */
    uint32_t index;                /* LOCALITY_FOUND: the data centre's number in the current ring. */
};

/* ---- locality.c ---- */

/* Call this before `next` replaces the ring, and client_locality_resolve afterwards. */
void client_locality_follow_rename(struct client *c, const struct ring_value *next);
/* Looks for the data centre in the current ring. */
void client_locality_resolve(struct client *c);
/* The same, and dials the seeds whose answer is needed. Returns whether confined requests can be routed. */
bool client_locality_seek(struct client *c, uint64_t now_us);
/* Forgets the clocks of remote nodes, which are late by the latency of the link, if a local clock is known. */
void client_locality_prefer_clocks(struct client *c);

/* Whether the handle has found its data centre, and the cluster has others. */
bool client_spans_datacenters(const struct client *c);
bool client_member_is_local(const struct client *c, uint32_t member);
/* The number of replicas that a local quorum counts, or 0 while a local quorum is the same as a global one. */
uint32_t client_local_replicas(struct client *c);
/* False until the handle has looked for its data centre in a ring, and in a cluster with only one. */
bool client_node_is_remote(const struct client *c, const struct client_node *p);
/* Whether a confined handle has no use for the node, apart from requests that name it. */
bool client_node_is_excluded(const struct client *c, const struct client_node *p);

/* Whether the request asks for a local quorum. Its coordinator may still use a global one. */
bool client_wants_local_quorum(const struct client_request *r);
bool client_request_is_confined(const struct client *c, const struct client_request *r);
/* Whether a confined request makes its coordinator wait for other data centres. */
bool client_request_crosses_link(struct client *c, const struct client_request *r);
/* Whether the request, which is confined, may go to a remote node now. */
bool client_request_may_leave(const struct client *c, uint64_t now_us, const struct client_request *r);
bool client_watch_may_use(const struct client *c, const struct client_node *p);

/* The number of replicas that R and W count. */
uint32_t client_request_replicas(struct client *c, const struct client_request *r);
bool client_quorum_exceeds_factor(struct client *c, const struct client_request *r);

/* ---- locality_why.c: explanations, in the request's arena. NULL means that data centres are not the reason. ---- */

const char *client_locality_why(struct client *c, struct client_request *r, int status);
void client_locality_log_absence(struct client *c); /* Logs it if the ring lacks the handle's data centre. */
const char *client_watch_locality_why(struct client *c, char *out, size_t size);
/* Adds the data centres to `counted`, the sentence that says which replicas have answered. */
const char *client_locality_counted(struct client *c, struct client_request *r,
                                    const struct client_node *coordinator, const struct msg_response *m,
                                    const char *counted);

#endif
