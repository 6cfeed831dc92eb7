/* How an invited machine gets its certificates, without a private key of its own ever leaving it.
 *
 * An invitation holds a certificate that lasts a day and may read no key. The machine creates its keys, and signs a request
 * with the invitation's key. A member relays the request (server/shell/mailbox.h) to `serve`, which runs on the authority's
 * machine while an invitation is open. `serve` issues the certificates, and then revokes the invitation.
 *
 * A request is signed text. It has the public keys of the node and the gateway, and the invitation's certificate. If the
 * operator wants a client file, it has a third key and the setting `user`. A machine that renews its certificates also states
 * when its present one began, in the setting `since`.
 *
 * A grant has a certificate for each key, and the addresses for the client file; or else the setting `refused`, and
 * `remedy` if a new invitation would not help. */
#ifndef CMD_KVCERTS_ENROLMENT_H
#define CMD_KVCERTS_ENROLMENT_H

#include "cmd/kvcerts/cluster.h"

#define ENROLMENT_FIRST_LINE "gureum enrolment request 1\n"
#define INVITATION_S         DAY_S

enum enrolment_key { KEY_OF_NODE, KEY_OF_GATEWAY, KEY_OF_ADMIN, ENROLMENT_KEYS };

struct grant {
    const char *text;
    const char
        *invitation; /* The serial number to revoke once the machine has the grant; NULL after a refusal. */
    const char *machine;
};

/* Judges a request, and records its certificates in the authority's list. */
struct grant enrolment_grant(struct authority *a, const struct cluster *c, const char *request);

#endif
