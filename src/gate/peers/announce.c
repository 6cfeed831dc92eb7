#include "gate/peers/announce.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "gate/gate.h"
#include "tls/hmac.h"

bool announce_host_is_valid(const char *host)
{
    static const char NAME_CHARACTERS[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_";
    struct in6_addr v6;
    size_t len = strlen(host);
    if (strchr(host, ':'))
        return !strchr(host, '%') && uv_inet_pton(AF_INET6, host, &v6) == 0;
    return len > 0 && len <= PEER_HOST_MAX && strspn(host, NAME_CHARACTERS) == len;
}

static uint16_t port_of(const char *address)
{
    const char *colon = address ? strrchr(address, ':') : NULL;
    return address ? (uint16_t)strtoul(colon ? colon + 1 : address, NULL, 10) : 0;
}

/* Connecting a datagram socket sends nothing, but makes the kernel choose the source address for that destination. */
static bool source_address_towards(const struct addrinfo *to, char *host, size_t size)
{
    struct sockaddr_storage own = {0};
    socklen_t len = sizeof own;
    int fd = socket(to->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return false;
    bool found = connect(fd, to->ai_addr, to->ai_addrlen) == 0 &&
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
    for (const char *at = nodes; *at && !found; at += strcspn(at, ","), at += *at == ',') {
        char node[PEER_HOST_MAX + sizeof "[]:65535"];
        (void)snprintf(node, sizeof node, "%.*s", (int)strcspn(at, ","), at);
        char *colon = strrchr(node, ':');
        if (!colon)
            continue;
        *colon = 0;
        node[strcspn(node, "]")] = 0;
        struct addrinfo hints = {.ai_family = family, .ai_socktype = SOCK_DGRAM}, *list = NULL;
        if (getaddrinfo(node + (node[0] == '['), colon + 1, &hints, &list) != 0)
            continue;
        for (const struct addrinfo *a = list; a && !found; a = a->ai_next)
            found = source_address_towards(a, host, size);
        freeaddrinfo(list);
    }
    return found;
}

static void default_host(const struct gate_options *o, char *host, size_t size)
{
    struct sockaddr_storage listener = {0};
    (void)address_parse(o->redis, &listener);
    (void)uv_ip_name((struct sockaddr *)&listener, host, size);
    bool any_v4 = strcmp(host, "0.0.0.0") == 0, any_v6 = strcmp(host, "::") == 0;
    if ((any_v4 || any_v6) && !address_towards_nodes(o->nodes, any_v4 ? AF_INET : AF_UNSPEC, host, size))
        (void)snprintf(host, size, "%s", any_v4 ? "127.0.0.1" : "::1");
}

bool announce_host_is_loopback(const char *host)
{
    struct sockaddr_storage at = {0};
    bool numeric = uv_ip4_addr(host, 0, (struct sockaddr_in *)&at) == 0 ||
                   uv_ip6_addr(host, 0, (struct sockaddr_in6 *)&at) == 0;
    return numeric ? address_is_loopback((struct sockaddr *)&at) : strcmp(host, "localhost") == 0;
}

/* A loopback address is unique only on its machine, so the machine's name is part of such an id. */
static void derive_id(struct peer *self)
{
    char machine[UV_MAXHOSTNAMESIZE] = "", text[sizeof machine + PEER_HOST_MAX + sizeof "  65535"];
    size_t size = sizeof machine;
    uint8_t digest[HMAC_BYTES_MAX] = {0};
    if (announce_host_is_loopback(self->host))
        (void)uv_os_gethostname(machine, &size);
    (void)snprintf(text, sizeof text, "%s %s %u", machine, self->host, self->redis_port);
    (void)hmac_of("sha256", bytes_str("gureum gateway id"), bytes_str(text), digest);
    for (size_t i = 0; i < PEER_ID_DIGITS / 2; i++)
        (void)snprintf(self->id + 2 * i, 3, "%02x", digest[i]);
}

void announce_describe(const struct gate *g, struct peer *self)
{
    const struct gate_options *o = g->o;
    *self = (struct peer){
        .redis_port = o->announce.redis_port ? o->announce.redis_port : port_of(o->redis),
        .cluster_port = o->announce.cluster_port ? o->announce.cluster_port : port_of(o->redis_cluster),
        .self = true,
        .substitute = true,
    };
    if (o->announce.host)
        (void)snprintf(self->host, sizeof self->host, "%s", o->announce.host);
    else
        default_host(o, self->host, sizeof self->host);
    if (g->keys)
        memcpy(self->prefix, tls_keys_own(g->keys)->prefix, sizeof self->prefix);
    derive_id(self);
}
