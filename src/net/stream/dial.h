/* Connects to a host name at the first of its addresses that answers, as in "Happy Eyeballs" (RFC 8305).
 *
 * A firewall that drops one address family gives no error, and a distant host answers late, so no timeout can tell the two
 * apart. The next address is therefore tried after DIAL_STAGGER_MS, while the earlier attempts continue.
 *
 * Each dial begins behind the last address that the previous dial has tried. A name may stand for several nodes, and one that
 * accepts connections but does not serve them would otherwise get every dial. */
#ifndef STREAM_DIAL_H
#define STREAM_DIAL_H

#include "net/stream/names.h"

#define DIAL_STAGGER_MS 200U

struct dial;

/* `socket` is a connected socket, which the callee owns, or a negative error of libuv. The dial is over by then. */
typedef void dial_fn(int socket, void *arg);

/* Returns NULL if memory ran out. `done` is called from the event loop, and `host` must stay valid until then. A dial has no
 * timeout, and does not keep the loop alive. */
struct dial *dial_start(struct names *names, const char *host, uint16_t port, dial_fn *done, void *arg);

/* `done` is not called. The memory is freed when the loop next closes its handles. */
void dial_cancel(struct dial *d);

#endif
