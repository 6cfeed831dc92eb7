/* Whose certificate it is. An authority says so in a URI beside the name:
 *
 *     gureum:member                    a node, under the certificate's common name
 *     gureum:client:read:app/          reads keys that begin with app/
 *     gureum:client:write:             reads and writes all keys
 *     gureum:client:admin:             the same, and changes the cluster
 */
#ifndef TLS_IDENTITY_H
#define TLS_IDENTITY_H

#include "base/bytes.h"

#define IDENTITY_NAME_MAX   63u
#define IDENTITY_PREFIX_MAX 255u

enum identity_role { IDENTITY_NONE, IDENTITY_READER, IDENTITY_WRITER, IDENTITY_ADMIN, IDENTITY_MEMBER };

struct identity {
    enum identity_role role; /* each may do what those before it may */
    char name[IDENTITY_NAME_MAX + 1];
    char prefix[IDENTITY_PREFIX_MAX + 1]; /* of the keys that a client may use; a NUL cannot be in it */
    bool names_host;                      /* The certificate has a DNS name or an IP address. */
};

/* Whether the CA issued the certificate to a node or a gateway, rather than to an application or a person. */
static inline bool identity_is_server(const struct identity *who)
{
    return who->role == IDENTITY_MEMBER || (who->role != IDENTITY_NONE && who->names_host);
}

/* KV_E_INVALID: the URI says nothing of the kind, or too much. */
int identity_parse(struct bytes name, struct bytes uri, struct identity *out);

/* Whether it may read or write this key; `writes`: its role too. */
bool identity_may(const struct identity *who, bool writes, struct bytes key);

const char *identity_role_word(enum identity_role role);

#endif
