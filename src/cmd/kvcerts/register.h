/* The authority's register of certificates: issuing them, and revoking them by name.
 *
 * A machine NAME has the certificates NAME (its node), NAME-gate (its gateway), NAME-admin (its operator's client file) and
 * NAME.invite (its invitations). */
#ifndef CMD_KVCERTS_REGISTER_H
#define CMD_KVCERTS_REGISTER_H

#include "cmd/kvcerts/authority.h"

#define GATEWAY_SUFFIX "-gate"
#define ADMIN_SUFFIX   "-admin"
#define MEMBER_URI     "gureum:member"
#define LOCAL_HOSTS    "localhost 127.0.0.1"

struct key_pair {
    const char *private_key, *public_key;
};

struct key_pair new_key_pair(void);
const char *client_uri(const char *role, const char *prefix);

/* When a certificate of so many days ends. With 0 days, it ends with the authority. */
int64_t end_after_days(const struct authority *a, uint32_t days);

/* Signs a certificate without a record of it. The order needs no serial number. */
const char *sign_certificate(const struct authority *a, struct ca_order order);

/* Also records the certificate in the list. */
const char *register_issue(struct authority *a, struct ca_order order);

/* Writes the files of a --tls-dir. Without a private key, it is only a copy of the certificate for `list`. */
void write_credentials(const char *dir, const char *authorities, const char *certificate,
                       const char *private_key);

/* Returns the invited machine to which a name belongs, or NULL. */
const char *register_machine_of(const struct authority *a, const char *name);

/* Counts the certificates of a name: all of them, or those that are not revoked. */
uint32_t register_count(const struct authority *a, const char *name);
uint32_t register_count_valid(const struct authority *a, const char *name);

void register_revoke_serial(struct authority *a, const char *serial);

/* Revokes the certificates of a name, and removes a user that is paired with them. Returns their serial numbers as words. */
const char *register_revoke_name(struct authority *a, const char *name);

/* Revokes all certificates of a machine, including those that an authority from a backup does not know. */
void register_revoke_machine(struct authority *a, const char *machine);

#endif
