/* A datagram socket that is connected has been given its own address by the routing table. */
#include "server/shell/own_addr.h"

#include <stdio.h>
#include <unistd.h>

#include "server/shell/names.h"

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

struct addr own_addr(uv_loop_t *loop, const struct addr *listen, const struct addr *others, uint32_t count)
{
    struct addr own = {.port = listen->port};
    for (uint32_t i = 0; i < count; i++) {
        struct sockaddr_storage found[NAMES_ADDRS_MAX];
        uint32_t ways = addr_is_any(&others[i]) ? 0 : names_resolve_now(loop, &others[i], found);
        for (uint32_t k = 0; k < ways; k++)
            if (on_the_way_to(&found[k], &own))
                return own;
    }
    snprintf(own.host, sizeof own.host, "%s", strchr(listen->host, ':') ? "::1" : "127.0.0.1");
    return own;
}
