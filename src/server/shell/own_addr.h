/* Where others reach a node that listens on all addresses of its machine. */
#ifndef UV_OWN_ADDR_H
#define UV_OWN_ADDR_H

#include <uv.h>

#include "model/addr.h"

/* The address that this machine has on its way to one of `others`, the first that there is a way to, with the
 * port of `listen`. Other machines come first. Nothing is sent for that. Without any: loopback. */
struct addr own_addr(const struct addr *listen, const struct addr *others, uint32_t count);

/* Whether `listen` is a host name other than `localhost` that has only loopback addresses here. Debian and Ubuntu map a
 * machine's own name to 127.0.1.1. The first of the addresses is written to `loopback`. */
bool own_name_is_loopback(const struct addr *listen, char loopback[INET6_ADDRSTRLEN]);

#endif
