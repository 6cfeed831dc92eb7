/* A blocking TLS client for servers outside the cluster. It verifies the server as a browser does: against a set of
 * certificate authorities, and by the host name. */
#ifndef TLS_CLIENT_H
#define TLS_CLIENT_H

#include <sys/types.h>

#include "base/bytes.h"

struct tls_client;

/* Paths of PEM files. Each may be NULL. */
struct tls_client_files {
    const char *authority; /* By default, the authorities of the operating system are trusted. */
    const char *certificate;
    const char *private_key; /* By default, it is read from the certificate's file. */
};

struct tls_client_failure {
    bool
        in_handshake; /* The handshake broke off. Otherwise a file or the server's certificate is at fault. */
    char text[400];
};

/* Performs the handshake on a connected socket, which remains the caller's. Returns NULL and writes the reason to `why` if
 * that fails. */
struct tls_client *tls_client_start(int fd, const char *host, const struct tls_client_files *files,
                                    struct tls_client_failure *why);
void tls_client_free(struct tls_client *c); /* Accepts NULL. */

/* Both work like read(2) and write(2). EPROTO stands for an error of the TLS layer. */
ssize_t tls_client_read(struct tls_client *c, void *to, size_t len);
ssize_t tls_client_write(struct tls_client *c, struct bytes from);

/* Describes the error after EPROTO. */
const char *tls_client_error(void);

#endif
