/* Requests that belong to a session (kv_session.h). The application's request is held while the session makes requests of
 * its own: for the ring, for a version that is new enough, or to settle an entry of its token. A write is launched when
 * it may begin. A read is never launched, and receives the result of a lookup (session_lookup.h). */
#ifndef CLIENT_SESSION_H
#define CLIENT_SESSION_H

#include "base/heap.h"
#include "base/list.h"
#include "base/map.h"
#include "client/client.h"
#include "client/session/session_token.h"

struct client_request;

struct kv_session {
    struct session_token token;
    uint32_t refs;
    uint32_t pending;            /* requests, all of them on `client` */
    const struct client *client; /* only compared */
    uint32_t tidying;            /* requests that are settling an older entry */
    size_t reserved_bytes;       /* The room in the token that is kept for writes in flight. */
};

/* Receives a finished request in place of the application, and then owns it. It is called from client_tick, so it may
 * make further requests. */
struct session_waiter {
    void (*answered)(struct client *c, uint64_t now_us, struct session_waiter *waiter,
                     struct client_request *r);
};

/* A handle's part. */
struct client_sessions {
    struct list ops;
    struct list lookups;
    struct list answered; /* finished requests that have a waiter */
    struct heap timers;   /* of ops */
    struct map last_of_key;
    uint32_t count; /* of ops */
    size_t bytes;   /* of their keys and values */
};

/* KV_E_INVALID, KV_E_NO_MEMORY. */
int session_open(struct bytes text, struct kv_session **out);
struct kv_session *session_ref(struct kv_session *session);
void session_unref(struct kv_session *session);

/* Returns why the order's session cannot take it, or NULL if it can or if there is no session. */
const char *client_session_refusal(const struct client *c, const struct client_order *o);

/* Takes over a request for one key that has not been launched. KV_E_OVERLOADED and KV_E_NO_MEMORY leave it with the caller. */
int client_session_hold(struct client *c, uint64_t now_us, struct kv_session *session,
                        struct client_request *r);

/* What a default timeout grows by for the farthest connected node. */
uint64_t client_distance_us(const struct client *c);

void client_sessions_init(struct client_sessions *s);
void client_sessions_deinit(struct client *c);
uint64_t client_sessions_deadline_us(const struct client_sessions *s);
void client_sessions_tick(struct client *c, uint64_t now_us);

/* Ends all held requests of a closed handle, after its launched requests have ended. */
void client_sessions_shutdown(struct client *c, uint64_t now_us);

#endif
