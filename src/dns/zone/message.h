/* Messages (RFC 1035, section 4): reading a question, writing an answer. */
#ifndef DNS_MESSAGE_H
#define DNS_MESSAGE_H

#include "dns/zone/rdata.h"

#define DNS_HEADER_BYTES 12u
#define DNS_MESSAGE_MAX  UINT16_MAX
#define DNS_UDP_LEAST    512u   /* that every client takes (RFC 1035, 4.2.1) */
#define DNS_UDP_MOST     1232u  /* The default limit of a UDP response, which avoids IP fragmentation. */
#define DNS_UDP_MAX      65507u /* The largest payload of a UDP datagram over IPv4. */
#define DNS_CLASS_IN     1u
#define DNS_COOKIE_OWN   8u  /* bytes that a client made up */
#define DNS_COOKIE_BYTES 24u /* with those that a server gave it (RFC 9018) */
#define DNS_CLASS_NONE   254u
#define DNS_CLASS_ANY    255u

enum dns_rcode {
    DNS_NOERROR = 0,
    DNS_FORMERR = 1,
    DNS_SERVFAIL = 2,
    DNS_NXDOMAIN = 3,
    DNS_NOTIMP = 4,
    DNS_REFUSED = 5,
    DNS_YXDOMAIN = 6,
    DNS_YXRRSET = 7,
    DNS_NXRRSET = 8,
    DNS_NOTAUTH = 9,
    DNS_NOTZONE = 10,
    DNS_BADVERS = 16, /* and BADSIG */
    DNS_BADKEY = 17,
    DNS_BADTIME = 18,
    DNS_BADCOOKIE = 23,
};

enum dns_opcode { DNS_OP_QUERY = 0, DNS_OP_NOTIFY = 4, DNS_OP_UPDATE = 5 };

struct dns_question {
    uint16_t type, class;
    uint8_t opcode;
    uint8_t name[DNS_NAME_MAX]; /* in lower case */
    uint8_t name_len;           /* 0: there is no question to give back */
    bool edns;
    bool dnssec;        /* is asked for, which is only to be repeated: there are no signatures */
    uint16_t size;      /* that the client takes over UDP; the program says so for TCP (DNS_MESSAGE_MAX) */
    uint16_t offered;   /* The UDP size of the client, before the server's limit. */
    uint8_t rcode;      /* that the question itself has earned, whatever there is */
    size_t signature;   /* where its TSIG record begins; 0: there is none */
    uint8_t cookie_len; /* 0: none; DNS_COOKIE_OWN: it has none of a server; DNS_COOKIE_BYTES */
    uint8_t cookie[DNS_COOKIE_BYTES];
    bool server_cookie; /* The client sent a server cookie, valid or not. */
    uint32_t rotation;  /* The server sets a random number, which selects the first address of each set. */
};

/* Reads what a client sent. False: it gets no answer. */
bool dns_question_read(struct bytes in, struct dns_question *q);

/* Replaces DNS_UDP_MOST as the limit of the response. The client's own limit still applies. */
static inline void dns_question_limit_udp(struct dns_question *q, uint16_t limit_bytes)
{
    q->size = q->offered < limit_bytes ? q->offered : limit_bytes;
}

/* A record of a message, whose data may have compressed names. */
struct dns_wire_record {
    size_t begin; /* in the message */
    uint8_t owner_len;
    uint8_t owner[DNS_NAME_MAX];
    uint16_t type, class;
    uint32_t ttl;
    struct bytes data;
};

/* The one at `*at`, which moves behind it. False: it is not whole. */
bool dns_wire_record_read(struct bytes in, size_t *at, struct dns_wire_record *out);

static inline struct bytes dns_question_name(const struct dns_question *q)
{
    return bytes_of(q->name, q->name_len);
}

/* A query without a question asks only for a server cookie (RFC 7873, section 5.4). */
static inline bool dns_is_cookie_query(const struct dns_question *q)
{
    return q->name_len == 0 && q->rcode == DNS_NOERROR;
}

#define DNS_PLACES_MAX 48u

enum dns_section { DNS_ANSWER, DNS_AUTHORITY, DNS_ADDITIONAL, DNS_SECTIONS };

/* How far an answer is. */
struct dns_mark {
    size_t len;
    uint32_t place_count;
    uint16_t records[DNS_SECTIONS];
};

/* An answer in the making. */
struct dns_writer {
    uint8_t *data;
    size_t limit;
    struct dns_mark at;              /* kept and put back, it undoes what was written since */
    uint16_t places[DNS_PLACES_MAX]; /* of names that later ones may point to */
};

/* Begins the answer to `in` in `data`, of q->size bytes: its header, and its question as it was typed. */
void dns_writer_begin(struct dns_writer *w, struct bytes in, const struct dns_question *q, uint8_t *data);

/* False: no room, and nothing was written. */
bool dns_writer_add(struct dns_writer *w, enum dns_section section, struct bytes owner, uint16_t type,
                    uint32_t ttl, struct bytes data);

void dns_writer_authoritative(struct dns_writer *w);
void dns_writer_truncated(struct dns_writer *w);

/* Sets the rcode, and adds EDNS where the client speaks it. The answer's length. */
size_t dns_writer_end(struct dns_writer *w, const struct dns_question *q, unsigned rcode);

#endif
