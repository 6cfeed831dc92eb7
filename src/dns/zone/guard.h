/* Who asks over UDP. An address there can be anybody's: an answer that is larger than its question would hit the one
 * whose address was used. A client that gives back the cookie which it was sent is at its address (RFC 7873, 9018); all
 * others of a network together get so many answers a second, and for the rest they have to come over TCP. */
#ifndef DNS_GUARD_H
#define DNS_GUARD_H

#include "base/rate.h"
#include "dns/zone/message.h"

#define DNS_NETWORKS 4096u /* that are told apart; of more, some share what they get */

struct dns_guard {
    uint64_t secret[2];
    uint32_t per_second; /* answers to a network (/24, /56) without cookies; 0: any number */
    uint32_t date_s;     /* since 1970 */
    uint64_t now_us;
    uint32_t turned_away;
    struct rate networks[DNS_NETWORKS];
};

struct dns_client {
    bool tcp;
    bool near;        /* on this machine: no other can forge its address */
    uint8_t ip_bytes; /* 4 or 16 */
    uint8_t ip[16];
};

enum dns_pass {
    DNS_PASS,
    DNS_PASS_TCP, /* it is told to come that way, which takes no more bytes than it sent */
    DNS_PASS_NOT,
};

/* Decides, and puts the cookie into `q` that the client is to have from now on. */
enum dns_pass dns_guard_judge(struct dns_guard *g, const struct dns_client *client, struct dns_question *q);

#endif
