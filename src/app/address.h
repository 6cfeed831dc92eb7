/* Where a server listens, as people type it. */
#ifndef CMD_SHARED_ADDRESS_H
#define CMD_SHARED_ADDRESS_H

#include <stdbool.h>
#include <sys/socket.h>

/* [HOST:]PORT; HOST is an IP address or `localhost`, and 127.0.0.1 if none is said. KV_E_INVALID. */
int address_parse(const char *text, struct sockaddr_storage *out);
bool address_is_loopback(const struct sockaddr *at);

/* Returns a non-blocking TCP socket that listens on `at`, or a negative errno. An IPv6 socket accepts IPv4
 * too. libmicrohttpd can open its own socket, but does not report why that failed. */
int address_listen(const struct sockaddr_storage *at);

/* Whatever the ports are. */
bool address_same_host(const struct sockaddr *a, const struct sockaddr *b);

/* Writes HOST:PORT, with an IPv6 address in brackets, and returns `out`. */
#define ADDRESS_TEXT_MAX 64u
const char *address_text(const struct sockaddr *at, char out[ADDRESS_TEXT_MAX]);

enum address_use { ADDRESS_TO_LISTEN, ADDRESS_TO_CONNECT };

struct address_found {
    char text[ADDRESS_TEXT_MAX]; /* What address_parse takes. */
    char name[256];              /* The host name that was looked up, or "". */
    bool is_loopback;
};

/* Takes [HOST:]PORT with any host name, and blocks for the resolver. Of several addresses, a listener gets one that this
 * machine has, and loopback only if there is no other. Returns NULL, or the reason for the failure. */
const char *address_resolve(const char *text, enum address_use use, struct address_found *out);

#endif
