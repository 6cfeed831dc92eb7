/* The table of host names; see names.h. An entry whose look-up runs belongs to libuv until its callback. */
#include "server/shell/names.h"

#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "kv_error.h"

struct name {
    struct addr addr;
    bool running;
    bool doubted; /* no node answered there: it must be looked up anew before it is used */
    uint64_t asked_us;
    uint32_t count; /* 0: not known */
    uint32_t first; /* the one that is tried first */
    struct sockaddr_storage addrs[NAMES_ADDRS_MAX];
    uv_getaddrinfo_t request;
};

/* No AI_ADDRCONFIG: where only one family has a route, `localhost` may still mean the other. */
static const struct addrinfo ANY_STREAM = {.ai_socktype = SOCK_STREAM};

static bool numeric(const struct addr *addr, struct sockaddr_storage *out)
{
    return uv_ip4_addr(addr->host, addr->port, (struct sockaddr_in *)out) == 0 ||
           uv_ip6_addr(addr->host, addr->port, (struct sockaddr_in6 *)out) == 0;
}

static uint32_t take_found(const struct addrinfo *found, uint16_t port,
                           struct sockaddr_storage out[NAMES_ADDRS_MAX])
{
    uint32_t count = 0;
    for (; found && count < NAMES_ADDRS_MAX; found = found->ai_next) {
        struct sockaddr_storage a = {0};
        memcpy(&a, found->ai_addr, found->ai_addrlen);
        if (a.ss_family == AF_INET)
            ((struct sockaddr_in *)&a)->sin_port = htons(port);
        else if (a.ss_family == AF_INET6)
            ((struct sockaddr_in6 *)&a)->sin6_port = htons(port);
        else
            continue;
        out[count++] = a;
    }
    return count;
}

void names_init(struct names *n, uv_loop_t *loop)
{
    *n = (struct names){.loop = loop};
    map_init(&n->table);
}

/* ---- looking up ---- */

static void on_found(uv_getaddrinfo_t *request, int status, struct addrinfo *found)
{
    struct name *it = request->data;
    struct sockaddr_storage addrs[NAMES_ADDRS_MAX];
    uint32_t count = status == 0 ? take_found(found, it->addr.port, addrs) : 0;
    it->running = false;
    it->doubted = false;
    uv_freeaddrinfo(found);
    if (count == 0)
        return;
    uint32_t first = 0;
    for (uint32_t i = 0; i < count && it->count; i++)
        if (memcmp(&addrs[i], &it->addrs[it->first], sizeof addrs[i]) == 0)
            first = i;
    memcpy(it->addrs, addrs, sizeof addrs);
    it->count = count;
    it->first = first;
}

static void look_up(struct names *n, struct name *it)
{
    uint64_t now_us = uv_hrtime() / 1000;
    uint64_t rest_us = it->doubted || !it->count ? NAMES_RETRY_US : NAMES_REFRESH_US;
    if (it->running || n->ended || (it->asked_us && now_us - it->asked_us < rest_us))
        return;
    it->asked_us = now_us;
    it->request.data = it;
    it->running = uv_getaddrinfo(n->loop, &it->request, on_found, it->addr.host, NULL, &ANY_STREAM) == 0;
}

/* ---- the table ---- */

static uint64_t hash_of(const struct addr *addr)
{
    return hash64_seeded(bytes_str(addr->host), addr->port);
}

/* NULL: not there, or in the place of another. */
static struct name *find(const struct names *n, const struct addr *addr)
{
    struct name *it = map_get(&n->table, hash_of(addr));
    return it && addr_eq(&it->addr, addr) ? it : NULL;
}

static struct name *name_add(struct names *n, const struct addr *addr)
{
    struct name *it =
        map_count(&n->table) < NAMES_MAX && !map_get(&n->table, hash_of(addr)) ? calloc(1, sizeof *it) : NULL;
    if (!it || map_set(&n->table, hash_of(addr), it) != KV_OK) {
        free(it);
        return NULL;
    }
    it->addr = *addr;
    return it;
}

int names_resolve(struct names *n, const struct addr *addr, uint32_t attempt, struct sockaddr_storage *out)
{
    if (numeric(addr, out))
        return KV_OK;
    struct name *it = find(n, addr);
    if (!it)
        it = name_add(n, addr);
    if (!it)
        return KV_E_OVERLOADED;
    look_up(n, it);
    if (it->running && (it->doubted || !it->count))
        return KV_E_AGAIN;
    if (!it->count)
        return KV_E_NO_NODE;
    *out = it->addrs[(it->first + attempt) % it->count];
    return KV_OK;
}

uint32_t names_count(const struct names *n, const struct addr *addr)
{
    const struct name *it = find(n, addr);
    return it && it->count ? it->count : 1;
}

void names_found(struct names *n, const struct addr *addr, uint32_t attempt)
{
    struct name *it = find(n, addr);
    if (it && it->count)
        it->first = (it->first + attempt) % it->count;
}

void names_doubt(struct names *n, const struct addr *addr)
{
    struct name *it = find(n, addr);
    if (it)
        it->doubted = true;
}

uint32_t names_resolve_now(uv_loop_t *loop, const struct addr *addr,
                           struct sockaddr_storage out[NAMES_ADDRS_MAX])
{
    if (numeric(addr, out))
        return 1;
    uv_getaddrinfo_t request;
    if (uv_getaddrinfo(loop, &request, NULL, addr->host, NULL, &ANY_STREAM) != 0)
        return 0;
    uint32_t count = take_found(request.addrinfo, addr->port, out);
    uv_freeaddrinfo(request.addrinfo);
    return count;
}

/* ---- the end ---- */

static void cancel(uint64_t key, void *value, void *arg)
{
    (void)key;
    (void)arg;
    struct name *it = value;
    if (it->running)
        uv_cancel((uv_req_t *)&it->request); /* or it ends by itself */
}

void names_end(struct names *n)
{
    n->ended = true;
    map_each(&n->table, cancel, NULL);
}

void names_deinit(struct names *n)
{
    map_deinit_freeing(&n->table);
}
