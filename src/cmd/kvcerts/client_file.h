/* A client file: all that a program needs to use the cluster under one identity.
 *
 *     cluster = NAME                     user = NAME, for HTTP and Redis
 *     nodes = HOST:PORT,...              password = TEXT
 *     gateways = https://HOST:PORT,...   expires = TIME, of the certificate
 *
 * The PEM blocks follow: the certificate, its key, the CAs and the CRL. In this order, OpenSSL accepts the same file as a
 * certificate, as a key and as a CA file. */
#ifndef CMD_KVCERTS_CLIENT_FILE_H
#define CMD_KVCERTS_CLIENT_FILE_H

#include "cmd/kvcerts/cluster.h"

struct client_file {
    const char *addresses; /* The first three settings. */
    const char *password, *certificate, *private_key, *authorities, *crl;
};

const char *client_file_text(const struct client_file *f);

/* `machine` comes first among the addresses, even if it is not a member yet. It may be NULL. */
const char *client_file_addresses(const struct authority *a, const struct cluster *c, const char *machine);

const char *new_password(void);
const char *user_line_of(const char *name, const char *role, const char *prefix, const char *password);

/* Issues the certificate of a client file, and adds its user. Returns the certificate. */
const char *client_file_register(struct authority *a, const char *user_line, struct bytes public_key,
                                 uint32_t days);

#endif
