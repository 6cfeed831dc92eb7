/* Where others reach a node that listens on all addresses of its machine. */
#ifndef UV_OWN_ADDR_H
#define UV_OWN_ADDR_H

#include <uv.h>

#include "model/addr.h"

/* The address that this machine has on its way to one of `others`, the first that there is a way to, with the
 * port of `listen`. Nothing is sent for that. Without any: loopback. */
struct addr own_addr(uv_loop_t *loop, const struct addr *listen, const struct addr *others, uint32_t count);

#endif
