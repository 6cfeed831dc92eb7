/* The sockets on which a node listens: one for TCP and one for UDP at each address of --listen.
 *
 * A host name may have several addresses on this machine, and peers choose among them, so the node listens on all of them. A
 * UDP socket can send only within its address family, and a loopback socket only to this machine. Datagrams for a peer that no
 * listener can reach leave through a spare socket, which also receives the answers. */
#ifndef SHELL_LISTENERS_H
#define SHELL_LISTENERS_H

#include "net/stream/names.h"

#define LISTENERS_MAX (NAMES_ADDRS_MAX + 1U) /* The addresses of the name, and shell_options.listen_also. */

struct shell;

/* The `data` of every handle is the shell. */
struct listener {
    struct sockaddr_storage at;
    uv_tcp_t tcp;
    uv_udp_t udp;
    bool
        accept_owed; /* Memory ran out, and libuv reports no further connection until this one is accepted. */
};

struct listeners {
    uint32_t count;
    struct listener all[LISTENERS_MAX];
    uv_udp_t spares[2]; /* For IPv4 and IPv6. Each is opened when it is first needed. */
};

/* `error` gets a sentence. */
int listeners_open(struct shell *s, char error[256]);

/* Returns the socket from which a datagram can reach `to`, or NULL. */
uv_udp_t *listeners_sender(struct shell *s, const struct sockaddr_storage *to);

void listeners_close(struct listeners *l);

bool sockaddr_is_loopback(const struct sockaddr_storage *at);

#endif
