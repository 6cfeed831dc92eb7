#include "gate/peers/announce.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/hash.h"
#include "gate/gate.h"
#include "net/stream/names.h"
#include "net/tls/digest.h"

/* For all seeds together. A resolver repeats a lost query after 5 s, and a gateway should not change its address for that. */
#define RESOLVER_PATIENCE_MS UINT64_C(6000)

static uint16_t port_of(const char *address)
{
    const char *colon = address ? strrchr(address, ':') : NULL;
    return address ? (uint16_t)strtoul(colon ? colon + 1 : address, NULL, 10) : 0;
}

/* Connecting a datagram socket sends nothing, but makes the kernel choose the source address for that destination. */
static bool source_address_towards(const struct sockaddr_storage *to, char *host, size_t size)
{
    struct sockaddr_storage own = {0};
    socklen_t len = sizeof own;
    int fd = socket(to->ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return false;
    bool found = connect(fd, (const struct sockaddr *)to, sizeof *to) == 0 &&
                 getsockname(fd, (struct sockaddr *)&own, &len) == 0 &&
                 !address_is_loopback((struct sockaddr *)&own) &&
                 uv_ip_name((struct sockaddr *)&own, host, size) == 0;
    close(fd);
    return found;
}

/* Finds this machine's address on the route to the first seed node that is not on loopback. */
static bool address_towards_nodes(const char *nodes, int family, char *host, size_t size)
{
    bool found = false;
    uint64_t until_ns = uv_hrtime() + RESOLVER_PATIENCE_MS * 1000000;
    for (const char *at = nodes; *at && !found; at += strcspn(at, ","), at += *at == ',') {
        char node[PEER_HOST_MAX + sizeof "[]:65535"];
        (void)snprintf(node, sizeof node, "%.*s", (int)strcspn(at, ","), at);
        char *colon = strrchr(node, ':');
        if (!colon)
            continue;
        *colon = 0;
        node[strcspn(node, "]")] = 0;
        struct names_answer known;
        uint64_t now_ns = uv_hrtime();
        int left_ms = now_ns < until_ns ? (int)((until_ns - now_ns) / 1000000) : 0;
        if (!names_resolve_within(node + (node[0] == '['), port_of(colon + 1), left_ms, &known))
            continue;
        for (const struct sockaddr_storage *a = known.addrs; a < known.addrs + known.count && !found; a++)
            found = (family == AF_UNSPEC || family == a->ss_family) && source_address_towards(a, host, size);
    }
    return found;
}

static bool first_interface_address(int family, char *host, size_t size)
{
    uv_interface_address_t *list = NULL;
    int count = 0;
    bool found = false;
    if (uv_interface_addresses(&list, &count) != 0)
        return false;
    for (int i = 0; i < count && !found; i++) {
        const struct sockaddr *at = (const struct sockaddr *)&list[i].address;
        bool link_local =
            at->sa_family == AF_INET6 && IN6_IS_ADDR_LINKLOCAL(&list[i].address.address6.sin6_addr);
        found = !list[i].is_internal && !link_local && (family == AF_UNSPEC || family == at->sa_family) &&
                uv_ip_name(at, host, size) == 0;
    }
    uv_free_interface_addresses(list, count);
    return found;
}

static void find_listener_host(const struct gate_options *o, char *host, size_t size)
{
    struct sockaddr_storage listener = {0};
    (void)address_parse(o->redis, &listener);
    (void)uv_ip_name((struct sockaddr *)&listener, host, size);
    if (strcmp(host, "0.0.0.0") != 0 && strcmp(host, "::") != 0)
        return;
    int family = listener.ss_family == AF_INET ? AF_INET : AF_UNSPEC;
    if (!address_towards_nodes(o->nodes, family, host, size) && !first_interface_address(family, host, size))
        (void)snprintf(host, size, "%s", family == AF_INET ? "127.0.0.1" : "::1");
}

static bool is_loopback(const char *host)
{
    struct sockaddr_storage at = {0};
    bool numeric = uv_ip4_addr(host, 0, (struct sockaddr_in *)&at) == 0 ||
                   uv_ip6_addr(host, 0, (struct sockaddr_in6 *)&at) == 0;
    return numeric ? address_is_loopback((struct sockaddr *)&at) : strcmp(host, "localhost") == 0;
}

/* A loopback address is unique only on its machine, so the machine's name is part of such an id. */
static bool derive_id(struct registration *self)
{
    char machine[UV_MAXHOSTNAMESIZE] = "", text[sizeof machine + PEER_HOST_MAX + sizeof "  65535"];
    size_t size = sizeof machine;
    if (is_loopback(self->host))
        (void)uv_os_gethostname(machine, &size);
    (void)snprintf(text, sizeof text, "%s %s %u", machine, self->host, self->redis_port);
    static_assert(sizeof self->id == DIGEST_BYTES, "an id is a digest");
    return digest_of(bytes_str(text), self->id) == KV_OK;
}

/* A client that is sent from one gateway to another must keep its login, its rights and its consistency guarantees, and
 * must be able to reach the address. */
static uint64_t profile_of(const struct gate *g, const char *host)
{
    const struct identity *who = g->keys ? tls_keys_own(g->keys) : NULL;
    const uint8_t settings[] = {who != NULL,
                                !who || who->role >= IDENTITY_WRITER,
                                g->users != NULL,
                                g->o->strict,
                                g->o->r,
                                g->o->w,
                                is_loopback(host),
                                gate_uses_local_quorums(g->o),
                                g->o->locality && g->o->locality->allow_remote};
    return hash64_seeded(bytes_str(who ? who->prefix : ""), hash64(bytes_of(settings, sizeof settings)));
}

bool announce_register(const struct gate *g, struct registration *self)
{
    const struct gate_options *o = g->o;
    *self = (struct registration){
        .started_ms = gate_wall_ms(),
        .node_hash = hash64(bytes_str(g->own_node)),
        .tls = g->keys != NULL,
        .redis_port = o->announce.redis_port ? o->announce.redis_port : port_of(o->redis),
        .cluster_port = o->announce.cluster_port ? o->announce.cluster_port : port_of(o->redis_cluster),
        .sentinel_port = o->announce.sentinel_port ? o->announce.sentinel_port : port_of(o->sentinel),
        .listener_port = port_of(o->redis),
    };
    find_listener_host(o, self->listener_host, sizeof self->listener_host);
    (void)snprintf(self->host, sizeof self->host, "%s",
                   o->announce.host ? o->announce.host : self->listener_host);
    self->profile = profile_of(g, self->host);
    if (uv_random(NULL, NULL, self->token, sizeof self->token, 0, NULL) != 0 ||
        uv_random(NULL, NULL, &self->instance, sizeof self->instance, 0, NULL) != 0)
        return false;
    self->instance |= 1;
    return derive_id(self);
}

void announce_to_peer(const struct registration *r, struct peer *out)
{
    *out = (struct peer){.redis_port = r->redis_port,
                         .cluster_port = r->cluster_port,
                         .sentinel_port = r->sentinel_port,
                         .state = PEER_UNREACHABLE};
    memcpy(out->host, r->host, sizeof out->host);
    for (size_t i = 0; i < sizeof r->id; i++)
        (void)snprintf(out->id + 2 * i, 3, "%02x", r->id[i]);
}
