/* Zone transfers as the server sees them: who asks, and who has received which state of a zone. */
#ifndef CMD_KVDNS_TRANSFERS_H
#define CMD_KVDNS_TRANSFERS_H

#include "dns/server/kvdns.h"
#include "dns/zone/transfer.h"

/* What to pass to dns_journal_confirm when the client has received all of an answer. */
struct transfer_receipt {
    uint64_t checkpoint; /* 0: the answer transfers no state. */
    uint64_t peer;
};

/* Appends the unsigned answer to a client that may transfer the zone, each message behind its length. `receipt` is NULL
 * over UDP, where delivery cannot be confirmed. KV_E_NO_MEMORY. */
int transfers_answer(struct server *s, const struct sockaddr *from, struct bytes in,
                     const struct dns_question *q, const struct tsig *tsig, struct buf *out,
                     struct transfer_receipt *receipt);

/* Must be called for each stored change that the cluster reports, with the time of its write. */
void transfers_note_arrival(struct server *s, struct kv_stamp written);

#endif
