/* From a question to its answer (RFC 1034, 4.3.2; RFC 4592), out of the zones in memory alone. */
#ifndef DNS_ANSWER_H
#define DNS_ANSWER_H

#include "dns/zone/message.h"
#include "dns/zone/zones.h"

/* Answers the message `in`, which was read into `q`, in `out`, of q->size bytes; an update only by q->rcode. The answer's
 * length. */
size_t dns_answer(const struct dns_zones *zones, struct bytes in, const struct dns_question *q, uint8_t *out);

/* The same with nothing in it but that there is more to say over TCP. */
size_t dns_answer_by_tcp(struct bytes in, const struct dns_question *q, uint8_t *out);

/* Whether it is a whole zone that is asked for: an answer of many messages. */
static inline bool dns_is_transfer(const struct dns_question *q)
{
    return q->rcode == DNS_NOERROR && q->opcode == DNS_OP_QUERY &&
           (q->type == DNS_AXFR || q->type == DNS_IXFR);
}

#endif
