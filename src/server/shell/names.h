/* Host names to addresses, without ever blocking the loop: numeric ones at once, others from a table that is
 * filled, and refreshed when used, by look-ups in libuv's pool. A name may mean several addresses, as
 * `localhost` does: all of them are tried, the one that answered last first. A name that cannot be looked up
 * any more keeps its last addresses. */
#ifndef UV_NAMES_H
#define UV_NAMES_H

#include <uv.h>

#include "base/map.h"
#include "model/addr.h"

#define NAMES_MAX        1024u
#define NAMES_REFRESH_US UINT64_C(5000000)
#define NAMES_RETRY_US   UINT64_C(300000) /* where it was in vain, a name is looked up again after this */
#define NAMES_ADDRS_MAX  8u               /* that one name stands for; more are not tried */

struct names {
    uv_loop_t *loop;
    struct map table; /* hash of host and port -> struct name */
    bool ended;
};

void names_init(struct names *n, uv_loop_t *loop);

/* One of its addresses: `attempt` 0 is the one to begin with, names_count says how many there are. KV_E_AGAIN:
 * it is being looked up, ask again. KV_E_NO_NODE: there is no such name, as far as is known.
 * KV_E_OVERLOADED: the table is full. */
int names_resolve(struct names *n, const struct addr *addr, uint32_t attempt, struct sockaddr_storage *out);
uint32_t names_count(const struct names *n, const struct addr *addr);

/* A node answers at the address of that attempt; or none does at any of them, and before the next attempt the
 * name is looked up anew: it may have moved. */
void names_found(struct names *n, const struct addr *addr, uint32_t attempt);
void names_doubt(struct names *n, const struct addr *addr);

/* Waits for the resolver: at start only. Returns how many addresses there are; 0: none. */
uint32_t names_resolve_now(uv_loop_t *loop, const struct addr *addr,
                           struct sockaddr_storage out[NAMES_ADDRS_MAX]);

/* Cancels what runs; the loop returns when that has ended. Then names_deinit. */
void names_end(struct names *n);
void names_deinit(struct names *n);

#endif
