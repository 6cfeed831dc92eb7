/* Messages that are signed with a secret which both sides have (TSIG, RFC 8945). */
#ifndef CMD_KVDNS_TSIG_H
#define CMD_KVDNS_TSIG_H

#include "dns/server/tsig_keys.h"
#include "dns/zone/message.h"
#include "net/tls/hmac.h"

#define TSIG_BADSIG   16u
#define TSIG_BADTRUNC 22u
#define TSIG_ROOM     700u /* that a signature may take in an answer */

/* What the answer to a message needs to be signed. */
struct tsig {
    const struct tsig_key *key; /* NULL: unknown, or there was no signature */
    uint8_t name[DNS_NAME_MAX]; /* as the client has it */
    size_t name_len;
    uint8_t algorithm[DNS_NAME_MAX];
    size_t algorithm_len;
    unsigned error; /* of the signature: DNS_NOERROR, TSIG_BADSIG, DNS_BADKEY, DNS_BADTIME, TSIG_BADTRUNC */
    uint8_t mac[HMAC_BYTES_MAX]; /* of the message before */
    size_t mac_len;
    uint64_t time_s; /* by the client's clock */
    bool follows;    /* another message of the same answer was signed */
};

/* DNS_NOERROR: it is signed by one of the keys, or not at all (then out->name_len is 0). */
unsigned tsig_check(const struct tsig_keys *keys, struct bytes in, const struct dns_question *q,
                    uint64_t now_s, struct tsig *out);

/* Signs an answer of `len` bytes, behind which there are TSIG_ROOM more. Its new length. */
size_t tsig_sign(struct tsig *t, uint8_t *answer, size_t len, uint64_t now_s);

/* What is needed to check the answer to a request of this server. */
struct tsig_request {
    const struct tsig_key *key;
    uint8_t mac[HMAC_BYTES_MAX];
    size_t mac_len;
};

/* As tsig_sign, for a request. The caller sets request->key. */
size_t tsig_sign_request(struct tsig_request *request, uint8_t *message, size_t len, uint64_t now_s);

/* Whether the last record of `in`, whose records begin at `at`, signs it as the answer to the request. */
bool tsig_answers(const struct tsig_keys *keys, const struct tsig_request *request, struct bytes in,
                  size_t at, uint64_t now_s);

#endif
