/* Which zones, names and types each TSIG key may use. The policy is a list of grants, one per line:
 *
 *     KEY update   ZONE NAMES TYPES
 *     KEY transfer ZONE
 *
 * Whatever no grant allows is refused. docs/reference/dns.md describes the patterns. */
#ifndef DNS_POLICY_H
#define DNS_POLICY_H

#include "base/buf.h"
#include "dns/zone/name.h"

struct dns_policy {
    struct buf grants;
};

enum dns_action { DNS_ACTION_UPDATE, DNS_ACTION_TRANSFER };

/* Adds the grant in `line`; an empty line or a comment adds nothing. KV_E_INVALID: `why` names the mistake. */
int dns_policy_add(struct dns_policy *policy, struct bytes line, char *why, size_t why_size);
void dns_policy_deinit(struct dns_policy *policy);

size_t dns_policy_count(const struct dns_policy *policy);
struct bytes dns_policy_key(const struct dns_policy *policy, size_t grant);

/* All names are in lower case. */
bool dns_policy_allows(const struct dns_policy *policy, struct bytes key, enum dns_action action,
                       struct bytes zone);

/* DNS_ANY, which deletes all records of a name, needs a grant for every type. */
bool dns_policy_allows_change(const struct dns_policy *policy, struct bytes key, struct bytes zone,
                              struct bytes owner, uint16_t type);

/* Converts a fully qualified name without escapes to lower-case wire format. Returns the length, or 0 if it is invalid. */
size_t dns_policy_name(struct bytes text, uint8_t out[DNS_NAME_MAX]);

#endif
