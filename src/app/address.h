/* Where a server listens, as people type it. */
#ifndef CMD_SHARED_ADDRESS_H
#define CMD_SHARED_ADDRESS_H

#include <stdbool.h>
#include <sys/socket.h>

/* [HOST:]PORT; HOST is 127.0.0.1 if none is said. KV_E_INVALID. */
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

#endif
