/* A datagram socket that is connected has been given its own address by the routing table. */
#include "server/shell/own_addr.h"

#include <stdio.h>
#include <unistd.h>

#include "server/shell/listeners.h"

static bool on_the_way_to(const struct sockaddr_storage *to, struct addr *out)
{
    struct sockaddr_storage own = {0};
    socklen_t len = sizeof own;
    socklen_t to_len = to->ss_family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);
    int fd = socket(to->ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool found = fd >= 0 && connect(fd, (const struct sockaddr *)to, to_len) == 0 &&
                 getsockname(fd, (struct sockaddr *)&own, &len) == 0 &&
                 uv_ip_name((struct sockaddr *)&own, out->host, sizeof out->host) == 0 && !addr_is_any(out);
    if (fd >= 0)
        close(fd);
    return found;
}

enum scope { ANY_HOST, OTHER_MACHINES };

static bool find_route(const struct addr *others, uint32_t count, enum scope scope, struct addr *own)
{
    for (uint32_t i = 0; i < count; i++) {
        struct names_answer found;
        if (addr_is_any(&others[i]) || !names_resolve_now(others[i].host, others[i].port, &found))
            continue;
        for (uint32_t k = 0; k < found.count; k++)
            if ((scope == ANY_HOST || !sockaddr_is_loopback(&found.addrs[k])) &&
                on_the_way_to(&found.addrs[k], own))
                return true;
    }
    return false;
}

struct addr own_addr(const struct addr *listen, const struct addr *others, uint32_t count)
{
    struct addr own = {.port = listen->port};
    if (!find_route(others, count, OTHER_MACHINES, &own) && !find_route(others, count, ANY_HOST, &own))
        snprintf(own.host, sizeof own.host, "%s", strchr(listen->host, ':') ? "::1" : "127.0.0.1");
    return own;
}

bool own_name_is_loopback(const struct addr *listen, char loopback[INET6_ADDRSTRLEN])
{
    struct names_answer found;
    if (addr_is_loopback(listen) || !names_resolve_now(listen->host, listen->port, &found))
        return false;
    for (uint32_t i = 0; i < found.count; i++)
        if (!sockaddr_is_loopback(&found.addrs[i]))
            return false;
    return uv_ip_name((const struct sockaddr *)&found.addrs[0], loopback, INET6_ADDRSTRLEN) == 0;
}
