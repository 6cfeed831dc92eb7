/* Decides who may update and transfer zones, and logs each decision with the key and the client. */
#ifndef CMD_KVDNS_ACCESS_H
#define CMD_KVDNS_ACCESS_H

#include <sys/socket.h>

#include "base/log.h"
#include "dns/server/tsig.h"
#include "dns/zone/policy.h"

struct server;
struct dns_options;

struct dns_access {
    struct tsig_keys keys;
    struct dns_policy policy; /* applies only with --update-policy */
    struct log_rate bad_signatures, refused_updates, refused_transfers;
};

/* Reads the key file and the policy file. If either has a mistake, nothing changes, and `why` explains it. */
int access_load(struct dns_access *access, const struct dns_options *o, char *why, size_t why_size);
void access_deinit(struct dns_access *access);

/* Logs weak keys, and keys that the policy never mentions. */
void access_warn(const struct server *s);
void access_reload(struct server *s);

/* As tsig_check, with the server's keys. */
unsigned access_check_signature(struct server *s, const struct sockaddr *from, struct bytes in,
                                const struct dns_question *q, struct tsig *out);

bool access_may_transfer(struct server *s, const struct sockaddr *from, const struct dns_question *q,
                         const struct tsig *tsig);

/* Checks the client and every change in the update `in`. */
bool access_may_update(struct server *s, const struct sockaddr *from, struct bytes in,
                       const struct dns_question *q, const struct tsig *tsig);

/* Logs the outcome of an update that access_may_update allowed. */
void access_log_update(const struct server *s, const struct sockaddr *from, struct bytes in,
                       const struct dns_question *q, const struct tsig *tsig, unsigned rcode);

#endif
