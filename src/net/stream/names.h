/* A table that translates host names into addresses without blocking the event loop.
 *
 * A numeric address needs no entry. A name is looked up when it is first used, and again when it is used after
 * NAMES_REFRESH_US. It may have several addresses, as `localhost` has, and the table remembers which of them to try first.
 *
 * A resolver that fails or hangs must not take a running cluster with it. A name therefore keeps its last addresses until a
 * lookup succeeds, and a caller that has doubted them waits only NAMES_PATIENCE_US for better ones. Lookups run on detached
 * threads instead of libuv's pool: getaddrinfo cannot be cancelled, so it would delay disk reads and the end of the process. */
#ifndef STREAM_NAMES_H
#define STREAM_NAMES_H

#include <uv.h>

#include "base/list.h"
#include "base/map.h"

#define NAMES_MAX         2048U
#define NAMES_LOOKUPS_MAX 8U /* Further lookups wait until one of these has ended. */
#define NAMES_ADDRS_MAX   8U /* Further addresses of a name are ignored. */
#define NAMES_REFRESH_US  UINT64_C(5000000)
#define NAMES_RETRY_US \
    UINT64_C(300000) /* The pause between two lookups of a name that is unknown or doubted. */
#define NAMES_PATIENCE_US UINT64_C(200000)

enum names_state { NAMES_UNUSED, NAMES_OPEN, NAMES_ENDED };

struct names {
    uv_loop_t *loop;
    enum names_state state; /* The sockets are opened for the first lookup. */
    struct map table;       /* The hash of host and port -> struct name. */
    int sockets[2];         /* The loop reads from the first one what the threads write to the second one. */
    uv_poll_t poll;
    uint32_t lookups;
    struct list waiters;
};

/* The addresses of a name, in the order in which they should be tried. */
struct names_answer {
    uint32_t count;
    int error; /* libuv's code for the last lookup; 0 if that lookup succeeded. */
    struct sockaddr_storage addrs[NAMES_ADDRS_MAX];
};

/* A waiter is removed from the list and woken when the next lookup of any name ends. */
struct names_waiter {
    struct list link;
    void (*wake)(struct names_waiter *w);
};

void names_init(struct names *n, uv_loop_t *loop);

/* Whether `host` is an IP address, which is then written to `out`. */
bool names_numeric(const char *host, uint16_t port, struct sockaddr_storage *out);

/* Returns KV_E_AGAIN if the caller should wait for a lookup and ask again, and KV_E_NO_NODE if the name has no address. */
int names_resolve(struct names *n, const char *host, uint16_t port, struct names_answer *out);

/* The same for a caller that cannot wait: it also gets addresses that are doubted. Returns false if there is none. */
bool names_peek(struct names *n, const char *host, uint16_t port, struct names_answer *out);

/* Moves the address that is tried first by `steps` places. */
void names_rotate(struct names *n, const char *host, uint16_t port, uint32_t steps);

/* Asks for a new lookup before the addresses are used again, because the host may have moved. */
void names_doubt(struct names *n, const char *host, uint16_t port);

/* Blocks until the resolver answers, so it is only for the start of a program. Returns false if there is no address. */
bool names_resolve_now(const char *host, uint16_t port, struct names_answer *out);

/* The same, but abandons the lookup after `timeout_ms`. */
bool names_resolve_within(const char *host, uint16_t port, int timeout_ms, struct names_answer *out);

/* Abandons all lookups. Returns true if it has closed `poll`, for which libuv will call `closed`. */
bool names_end(struct names *n, uv_close_cb closed);
void names_deinit(struct names *n);

#endif
