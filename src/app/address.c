#include "app/address.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <uv.h>

#include "kv_error.h"
#include "model/addr.h"

int address_parse(const char *text, struct sockaddr_storage *out)
{
    char host[64] = "127.0.0.1", *end;
    const char *colon = strrchr(text, ':');
    size_t len = colon ? (size_t)(colon - text) : 0;
    unsigned long port = strtoul(colon ? colon + 1 : text, &end, 10);
    if (end == text || *end || end == colon + 1 || port == 0 || port > 65535 || len >= sizeof host)
        return KV_E_INVALID;
    if (colon) {
        bool bracketed = len > 1 && text[0] == '[' && text[len - 1] == ']';
        snprintf(host, sizeof host, "%.*s", (int)(bracketed ? len - 2 : len), text + bracketed);
    }
    if (strcmp(host, "localhost") == 0)
        snprintf(host, sizeof host, "127.0.0.1");
    return uv_ip4_addr(host, (int)port, (struct sockaddr_in *)out) == 0 ||
                   uv_ip6_addr(host, (int)port, (struct sockaddr_in6 *)out) == 0
               ? KV_OK
               : KV_E_INVALID;
}

bool address_is_loopback(const struct sockaddr *at)
{
    const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)at;
    if (at->sa_family == AF_INET6) /* where a port takes both, 127.0.0.1 comes as ::ffff:127.0.0.1 */
        return IN6_IS_ADDR_LOOPBACK(&v6->sin6_addr) ||
               (IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr) && v6->sin6_addr.s6_addr[12] == 127);
    return ntohl(((const struct sockaddr_in *)at)->sin_addr.s_addr) >> 24 == 127;
}

static bool is_ours(const struct addrinfo *a)
{
    int fd = socket(a->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool is = fd >= 0 && bind(fd, a->ai_addr, a->ai_addrlen) == 0;
    if (fd >= 0)
        (void)close(fd);
    return is;
}

static const struct addrinfo *choose(const struct addrinfo *list, enum address_use use)
{
    const struct addrinfo *best = NULL;
    for (const struct addrinfo *a = list; a && use == ADDRESS_TO_LISTEN; a = a->ai_next)
        if (is_ours(a) && (!best || (address_is_loopback(best->ai_addr) && !address_is_loopback(a->ai_addr))))
            best = a;
    return best ? best : list;
}

const char *address_resolve(const char *text, enum address_use use, struct address_found *out)
{
    static const struct addrinfo HINTS = {.ai_socktype = SOCK_STREAM};
    struct sockaddr_storage at = {0};
    struct addrinfo *list = NULL;
    struct addr named;
    *out = (struct address_found){0};
    if (strlen(text) < sizeof out->text && address_parse(text, &at) == KV_OK) {
        (void)snprintf(out->text, sizeof out->text, "%s", text);
        out->is_loopback = address_is_loopback((struct sockaddr *)&at);
        return NULL;
    }
    /* The resolver would read a mistyped address such as 10.0.1 or 0 in the notation of inet_aton. */
    if (addr_parse(text, &named) != KV_OK || strchr(named.host, ':') || inet_aton(named.host, NULL) ||
        !named.host[strspn(named.host, "0123456789.")])
        return "expected PORT or HOST:PORT";
    int rc = getaddrinfo(named.host, NULL, &HINTS, &list);
    if (rc != 0)
        return rc == EAI_AGAIN ? "the host name cannot be looked up, because the resolver does not answer"
                               : "there is no host of that name";
    const struct addrinfo *chosen = choose(list, use);
    memcpy(&at, chosen->ai_addr, chosen->ai_addrlen);
    freeaddrinfo(list);
    ((struct sockaddr_in *)&at)->sin_port =
        htons(named.port); /* Both families have the port at this place. */
    (void)address_text((struct sockaddr *)&at, out->text);
    (void)snprintf(out->name, sizeof out->name, "%s", named.host);
    out->is_loopback = address_is_loopback((struct sockaddr *)&at);
    return NULL;
}

int address_listen(const struct sockaddr_storage *at)
{
    const int on = 1, off = 0;
    int fd = socket(at->ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -errno;
    if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
        (at->ss_family == AF_INET6 && setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off) != 0) ||
        bind(fd, (const struct sockaddr *)at, sizeof *at) != 0 || listen(fd, SOMAXCONN) != 0) {
        int error = errno;
        (void)close(fd);
        return -error;
    }
    return fd;
}

bool address_same_host(const struct sockaddr *a, const struct sockaddr *b)
{
    if (a->sa_family != b->sa_family)
        return false;
    if (a->sa_family == AF_INET6)
        return memcmp(&((const struct sockaddr_in6 *)a)->sin6_addr,
                      &((const struct sockaddr_in6 *)b)->sin6_addr, sizeof(struct in6_addr)) == 0;
    return ((const struct sockaddr_in *)a)->sin_addr.s_addr ==
           ((const struct sockaddr_in *)b)->sin_addr.s_addr;
}

const char *address_text(const struct sockaddr *at, char out[ADDRESS_TEXT_MAX])
{
    char host[INET6_ADDRSTRLEN] = "";
    bool v6 = at->sa_family == AF_INET6;
    uint16_t port =
        v6 ? ((const struct sockaddr_in6 *)at)->sin6_port : ((const struct sockaddr_in *)at)->sin_port;
    (void)uv_ip_name(at, host, sizeof host);
    (void)snprintf(out, ADDRESS_TEXT_MAX, v6 ? "[%s]:%u" : "%s:%u", host, (unsigned)ntohs(port));
    return out;
}
