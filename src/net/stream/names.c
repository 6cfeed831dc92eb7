/* See names.h. A lookup's thread shares no memory with the event loop: it owns its request and a duplicate of the socket for
 * the answer. So the table can end, and the process can fork, at any moment. */
#include "net/stream/names.h"

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/hash.h"
#include "kv_error.h"

#define HOST_BYTES 256U

struct name {
    char host[HOST_BYTES];
    uint16_t port;
    bool running;
    bool doubted;
    uint64_t asked_us;         /* When the last lookup began; 0 before the first one. */
    struct names_answer known; /* A lookup that fails changes only its error. */
};

struct reply {
    uint64_t key; /* In the table. */
    struct names_answer answer;
};

struct request {
    uint64_t key;
    char host[HOST_BYTES];
    uint16_t port;
    int socket;
};

static uint64_t now_us(void)
{
    return uv_hrtime() / 1000;
}

void names_init(struct names *n, uv_loop_t *loop)
{
    *n = (struct names){.loop = loop};
    map_init(&n->table);
    list_init(&n->waiters);
}

bool names_numeric(const char *host, uint16_t port, struct sockaddr_storage *out)
{
    return uv_ip4_addr(host, port, (struct sockaddr_in *)out) == 0 ||
           uv_ip6_addr(host, port, (struct sockaddr_in6 *)out) == 0;
}

static bool answer_numeric(const char *host, uint16_t port, struct names_answer *out)
{
    out->error = 0;
    out->count = names_numeric(host, port, &out->addrs[0]) ? 1 : 0;
    return out->count > 0;
}

/* ---- The resolver ---- */

static int error_of(int resolver_error)
{
    switch (resolver_error) {
    case EAI_NONAME: return UV_EAI_NONAME;
    case EAI_NODATA: return UV_EAI_NODATA;
    case EAI_AGAIN: return UV_EAI_AGAIN;
    default: return UV_EAI_FAIL;
    }
}

static bool has_address(const struct names_answer *a, const struct sockaddr_storage *at, uint32_t *index)
{
    for (*index = 0; *index < a->count; ++*index)
        if (memcmp((const char *)&a->addrs[*index], (const char *)at, sizeof(struct sockaddr_in6)) == 0)
            return true;
    return false;
}

bool names_resolve_now(const char *host, uint16_t port, struct names_answer *out)
{
    /* AI_ADDRCONFIG is not set, because `localhost` may mean a family for which the machine has no route. */
    static const struct addrinfo HINTS = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    char service[sizeof "65535"];
    struct addrinfo *found = NULL;
    if (answer_numeric(host, port, out))
        return true;
    (void)snprintf(service, sizeof service, "%u", port);
    int rc = getaddrinfo(host, service, &HINTS, &found);
    for (const struct addrinfo *a = found; a && out->count < NAMES_ADDRS_MAX; a = a->ai_next) {
        struct sockaddr_storage at = {0};
        uint32_t index = 0;
        memcpy(&at, a->ai_addr, a->ai_addrlen);
        if (!has_address(out, &at, &index))
            out->addrs[out->count++] = at;
    }
    if (found)
        freeaddrinfo(found);
    out->error = out->count ? 0 : error_of(rc);
    return out->count > 0;
}

static void *run_lookup(void *arg)
{
    /* The program may fork as soon as it has the reply, and its child would have no thread that frees the request. */
    const struct request r = *(struct request *)arg;
    free(arg);
    struct reply reply;
    memset(&reply, 0, sizeof reply);
    reply.key = r.key;
    (void)names_resolve_now(r.host, r.port, &reply.answer);
    (void)send(r.socket, &reply, sizeof reply, MSG_NOSIGNAL); /* This fails if the table has ended. */
    (void)close(r.socket);
    return NULL;
}

/* The thread blocks all signals, because they belong to the program that has linked this library. */
static bool start_thread(struct request *r)
{
    sigset_t all;
    sigset_t before;
    pthread_t thread;
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    bool started = pthread_create(&thread, NULL, run_lookup, r) == 0;
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (started)
        (void)pthread_detach(thread);
    return started;
}

/* The thread writes its reply to a copy of `reply_socket`. */
static bool ask_thread(int reply_socket, const char *host, uint16_t port, uint64_t key)
{
    struct request *r = strlen(host) < HOST_BYTES ? malloc(sizeof *r) : NULL;
    if (!r)
        return false;
    *r = (struct request){.key = key, .port = port, .socket = fcntl(reply_socket, F_DUPFD_CLOEXEC, 0)};
    memcpy(r->host, host, strlen(host) + 1);
    if (r->socket >= 0 && start_thread(r))
        return true;
    if (r->socket >= 0)
        (void)close(r->socket);
    free(r);
    return false;
}

bool names_resolve_within(const char *host, uint16_t port, int timeout_ms, struct names_answer *out)
{
    int sockets[2];
    struct reply reply;
    if (answer_numeric(host, port, out))
        return true;
    out->error = UV_EAI_AGAIN;
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, sockets) != 0)
        return false;
    if (ask_thread(sockets[1], host, port, 0) &&
        poll(&(struct pollfd){.fd = sockets[0], .events = POLLIN}, 1, timeout_ms) == 1 &&
        recv(sockets[0], &reply, sizeof reply, MSG_DONTWAIT) == (ssize_t)sizeof reply)
        *out = reply.answer;
    (void)close(sockets[0]);
    (void)close(sockets[1]);
    return out->count > 0;
}

/* ---- Lookups ---- */

static void rotate(struct names_answer *a, uint32_t steps)
{
    struct names_answer before = *a;
    for (uint32_t i = 0; i < a->count; i++)
        a->addrs[i] = before.addrs[(i + steps) % a->count];
}

static void take_reply(struct names *n, struct reply *reply)
{
    struct name *it = map_get(&n->table, reply->key);
    uint32_t first = 0;
    KV_ASSERT(it && it->running && n->lookups > 0);
    n->lookups--;
    it->running = false;
    it->doubted = false;
    it->known.error = reply->answer.error;
    if (reply->answer.count == 0)
        return;
    if (it->known.count && has_address(&reply->answer, &it->known.addrs[0], &first))
        rotate(&reply->answer, first);
    it->known = reply->answer;
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
    struct names *n = container_of(poll, struct names, poll);
    struct reply reply;
    struct list woken;
    (void)status;
    (void)events;
    while (recv(n->sockets[0], &reply, sizeof reply, MSG_DONTWAIT) == (ssize_t)sizeof reply)
        take_reply(n, &reply);
    list_init(&woken);
    list_splice(&woken, &n->waiters); /* A waiter may add itself again. */
    for (struct list *link = list_pop_front(&woken); link; link = list_pop_front(&woken)) {
        struct names_waiter *w = container_of(link, struct names_waiter, link);
        w->wake(w);
    }
}

static bool open_sockets(struct names *n)
{
    if (n->state != NAMES_UNUSED)
        return n->state == NAMES_OPEN;
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, n->sockets) != 0)
        return false;
    if (uv_poll_init(n->loop, &n->poll, n->sockets[0]) != 0) {
        (void)close(n->sockets[0]);
        (void)close(n->sockets[1]);
        return false;
    }
    n->state = NAMES_OPEN;
    (void)uv_poll_start(&n->poll, UV_READABLE, on_readable);
    uv_unref((uv_handle_t *)&n->poll);
    return true;
}

static uint64_t key_of(const char *host, uint16_t port)
{
    return hash64_seeded(bytes_str(host), port);
}

static void look_up_if_due(struct names *n, struct name *it)
{
    uint64_t pause_us = it->doubted || !it->known.count ? NAMES_RETRY_US : NAMES_REFRESH_US;
    if (it->running || n->lookups == NAMES_LOOKUPS_MAX ||
        (it->asked_us && now_us() - it->asked_us < pause_us))
        return;
    it->asked_us = now_us();
    it->running =
        open_sockets(n) && ask_thread(n->sockets[1], it->host, it->port, key_of(it->host, it->port));
    if (it->running)
        n->lookups++;
    else
        it->known.error = UV_EAI_MEMORY;
}

/* ---- The table ---- */

/* Returns NULL as well if another name has the same key. */
static struct name *find(const struct names *n, const char *host, uint16_t port)
{
    struct name *it = map_get(&n->table, key_of(host, port));
    return it && it->port == port && strcmp(it->host, host) == 0 ? it : NULL;
}

static struct name *add(struct names *n, const char *host, uint16_t port)
{
    uint64_t key = key_of(host, port);
    bool fits = map_count(&n->table) < NAMES_MAX && !map_get(&n->table, key) && strlen(host) < HOST_BYTES;
    struct name *it = fits ? calloc(1, sizeof *it) : NULL;
    if (!it || map_set(&n->table, key, it) != KV_OK) {
        free(it);
        return NULL;
    }
    (void)snprintf(it->host, sizeof it->host, "%s", host);
    it->port = port;
    return it;
}

/* Writes what is known to `out`. Returns NULL for a numeric address, and if the table has no room. */
static struct name *use(struct names *n, const char *host, uint16_t port, struct names_answer *out)
{
    if (answer_numeric(host, port, out))
        return NULL;
    struct name *it = find(n, host, port);
    if (!it)
        it = add(n, host, port);
    if (!it) {
        out->error = UV_EAI_MEMORY;
        return NULL;
    }
    look_up_if_due(n, it);
    *out = it->known;
    return it;
}

static bool is_worth_waiting(const struct names *n, const struct name *it)
{
    if (it->known.count)
        return it->running && it->doubted && now_us() - it->asked_us < NAMES_PATIENCE_US;
    return it->running || n->lookups == NAMES_LOOKUPS_MAX;
}

int names_resolve(struct names *n, const char *host, uint16_t port, struct names_answer *out)
{
    const struct name *it = use(n, host, port, out);
    if (it && is_worth_waiting(n, it))
        return KV_E_AGAIN;
    return out->count ? KV_OK : KV_E_NO_NODE;
}

bool names_peek(struct names *n, const char *host, uint16_t port, struct names_answer *out)
{
    (void)use(n, host, port, out);
    return out->count > 0;
}

void names_rotate(struct names *n, const char *host, uint16_t port, uint32_t steps)
{
    struct name *it = find(n, host, port);
    if (it)
        rotate(&it->known, steps);
}

void names_doubt(struct names *n, const char *host, uint16_t port)
{
    struct name *it = find(n, host, port);
    if (it)
        it->doubted = true;
}

/* ---- The end ---- */

bool names_end(struct names *n, uv_close_cb closed)
{
    bool was_open = n->state == NAMES_OPEN;
    n->state = NAMES_ENDED;
    if (!was_open)
        return false;
    uv_close((uv_handle_t *)&n->poll, closed);
    (void)close(n->sockets[0]);
    (void)close(n->sockets[1]);
    return true;
}

void names_deinit(struct names *n)
{
    KV_ASSERT(n->state != NAMES_OPEN && list_empty(&n->waiters));
    map_deinit_freeing(&n->table);
}
