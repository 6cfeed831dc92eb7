/* See listeners.h. */
#include "server/shell/listeners.h"

#include <stdio.h>
#include <unistd.h>

#include "base/assert.h"
#include "kv_error.h"
#include "server/shell/shell.h"

#define BACKLOG 1024

static const struct in6_addr *ipv6_of(const struct sockaddr_storage *at)
{
    return &((const struct sockaddr_in6 *)at)->sin6_addr;
}

bool sockaddr_is_loopback(const struct sockaddr_storage *at)
{
    if (at->ss_family == AF_INET6)
        return IN6_IS_ADDR_LOOPBACK(ipv6_of(at));
    return ntohl(((const struct sockaddr_in *)at)->sin_addr.s_addr) >> 24U == IN_LOOPBACKNET;
}

/* ---- Opening ---- */

/* Whether this machine has the address. */
static bool is_ours(const struct sockaddr_storage *at)
{
    struct sockaddr_storage any_port = *at;
    if (at->ss_family == AF_INET)
        ((struct sockaddr_in *)&any_port)->sin_port = 0;
    else
        ((struct sockaddr_in6 *)&any_port)->sin6_port = 0;
    int fd = socket(at->ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool is = fd >= 0 && bind(fd, (struct sockaddr *)&any_port, sizeof any_port) == 0;
    if (fd >= 0)
        (void)close(fd);
    return is;
}

/* libuv opens a TCP socket for both families, but leaves a UDP socket to the system's setting net.ipv6.bindv6only. If no socket
 * can be made here, the bind reports the reason. */
static void init_udp(struct shell *s, uv_udp_t *udp, sa_family_t family)
{
    const int off = 0;
    uv_os_fd_t fd;
    if (uv_udp_init_ex(s->loop, udp, family) != 0)
        (void)uv_udp_init(s->loop, udp);
    else if (family == AF_INET6 && uv_fileno((uv_handle_t *)udp, &fd) == 0)
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
    udp->data = s;
}

static int open_udp(struct shell *s, uv_udp_t *udp, const struct sockaddr_storage *at)
{
    init_udp(s, udp, at->ss_family);
    int rc = uv_udp_bind(udp, (const struct sockaddr *)at, 0);
    return rc ? rc : udp_start(udp);
}

static int open_one(struct shell *s, const struct addr *said, const struct sockaddr_storage *at,
                    char error[256])
{
    KV_ASSERT(s->listeners.count < LISTENERS_MAX);
    struct listener *l = &s->listeners.all[s->listeners.count++];
    char text[ADDR_TEXT_MAX];
    const char *protocol = "";
    l->at = *at;
    (void)uv_tcp_init(s->loop, &l->tcp);
    l->tcp.data = s;
    int rc = uv_tcp_bind(&l->tcp, (const struct sockaddr *)at, 0);
    if (rc == 0)
        rc = uv_listen((uv_stream_t *)&l->tcp, BACKLOG, tcp_on_connection);
    if (rc == 0) {
        protocol = "UDP address ";
        rc = open_udp(s, &l->udp, at);
    }
    if (rc == 0)
        return KV_OK;
    (void)snprintf(error, 256, "cannot listen on %s%.180s: %s", protocol, addr_format(said, text),
                   uv_strerror(rc));
    return rc == UV_EADDRINUSE ? KV_E_BUSY : KV_E_IO;
}

int listeners_open(struct shell *s, char error[256])
{
    const struct addr *listen = &s->options.listen;
    const struct addr *also = &s->options.listen_also;
    struct names_answer found;
    char text[ADDR_TEXT_MAX];
    if (!names_resolve_now(listen->host, listen->port, &found)) {
        (void)snprintf(error, 256, "cannot listen on %.200s: %s", addr_format(listen, text),
                       found.error == UV_EAI_AGAIN ? "the resolver does not answer" : "no such host");
        return KV_E_INVALID;
    }
    int rc = KV_OK;
    for (uint32_t i = 0; i < found.count && rc == KV_OK; i++)
        if (is_ours(&found.addrs[i]))
            rc = open_one(s, listen, &found.addrs[i], error);
    if (s->listeners.count == 0) /* This fails with the system's reason. */
        rc = open_one(s, listen, &found.addrs[0], error);
    if (rc == KV_OK && also->port && names_numeric(also->host, also->port, &found.addrs[0]))
        rc = open_one(s, also, &found.addrs[0], error);
    return rc;
}

/* ---- Sending ---- */

static bool reaches(const struct listener *l, const struct sockaddr_storage *to)
{
    if (l->at.ss_family == AF_INET6 && IN6_IS_ADDR_UNSPECIFIED(ipv6_of(&l->at)))
        return true; /* Such a socket is open for both families. */
    return l->at.ss_family == to->ss_family && (!sockaddr_is_loopback(&l->at) || sockaddr_is_loopback(to));
}

/* A node that listens only on loopback must not become reachable through its spare socket. */
static uv_udp_t *spare_for(struct shell *s, sa_family_t family)
{
    uv_udp_t *spare = &s->listeners.spares[family == AF_INET6];
    if (spare->data)
        return spare;
    bool loopback = true;
    for (uint32_t i = 0; i < s->listeners.count; i++)
        loopback = loopback && sockaddr_is_loopback(&s->listeners.all[i].at);
    struct sockaddr_storage at;
    const char *ipv4 = loopback ? "127.0.0.1" : "0.0.0.0";
    const char *ipv6 = loopback ? "::1" : "::";
    (void)names_numeric(family == AF_INET6 ? ipv6 : ipv4, 0, &at);
    if (!is_ours(&at))
        return NULL; /* The machine lacks this family. */
    (void)open_udp(s, spare, &at);
    return spare;
}

uv_udp_t *listeners_sender(struct shell *s, const struct sockaddr_storage *to)
{
    for (uint32_t i = 0; i < s->listeners.count; i++)
        if (reaches(&s->listeners.all[i], to))
            return &s->listeners.all[i].udp;
    return spare_for(s, to->ss_family);
}

void listeners_close(struct listeners *l)
{
    for (uint32_t i = 0; i < l->count; i++) {
        uv_close((uv_handle_t *)&l->all[i].tcp, NULL);
        uv_close((uv_handle_t *)&l->all[i].udp, NULL);
    }
    for (size_t i = 0; i < sizeof l->spares / sizeof *l->spares; i++)
        if (l->spares[i].data)
            uv_close((uv_handle_t *)&l->spares[i], NULL);
}
