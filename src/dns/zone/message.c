#include "dns/zone/message.h"

#define OPT_BYTES     11u
#define OPTION_BYTES  4u /* number and length of one in it */
#define COOKIE        10u
#define COOKIE_LEAST  16u /* with what a server gave */
#define COOKIE_MOST   40u
#define RECORD_FIXED  10u /* type, class, ttl, length */
#define POINTER       0xc000u
#define POINTER_LIMIT 0x4000u

enum {
    FLAG_QR = 0x80,
    FLAG_AA = 0x04,
    FLAG_TC = 0x02,
    FLAG_RD = 0x01,
    FLAG_CD = 0x10,
    OPCODE = 0x78,
    FLAG_DO = 0x8000
};

/* ---- reading ---- */

static int read_options(struct dns_question *q, struct bytes in)
{
    while (in.len > 0) {
        size_t len = in.len < OPTION_BYTES ? in.len : be16_get(in.data + 2);
        if (in.len < OPTION_BYTES + len)
            return DNS_FORMERR;
        if (be16_get(in.data) == COOKIE && q->cookie_len == 0) {
            if (len != DNS_COOKIE_OWN && (len < COOKIE_LEAST || len > COOKIE_MOST))
                return DNS_FORMERR;
            q->cookie_len = len == DNS_COOKIE_BYTES ? DNS_COOKIE_BYTES : DNS_COOKIE_OWN;
            q->server_cookie = len > DNS_COOKIE_OWN;
            memcpy(q->cookie, in.data + OPTION_BYTES, q->cookie_len);
        }
        in = bytes_of(in.data + OPTION_BYTES + len, in.len - OPTION_BYTES - len);
    }
    return DNS_NOERROR;
}

bool dns_wire_record_read(struct bytes in, size_t *at, struct dns_wire_record *r)
{
    r->begin = *at;
    r->owner_len = (uint8_t)dns_name_read(in, at, r->owner);
    if (r->owner_len == 0 || *at + RECORD_FIXED > in.len)
        return false;
    const uint8_t *fixed = in.data + *at;
    r->type = be16_get(fixed);
    r->class = be16_get(fixed + 2);
    r->ttl = be32_get(fixed + 4);
    r->data = bytes_of(fixed + RECORD_FIXED, be16_get(fixed + 8));
    *at += RECORD_FIXED + r->data.len;
    return *at <= in.len;
}

/* EDNS: its class is the size that the client takes; its ttl has 8 bits of the rcode, the version, and flags. */
static int read_opt(struct dns_question *q, const struct dns_wire_record *r)
{
    if (q->edns || r->owner_len != 1)
        return DNS_FORMERR;
    q->edns = true;
    q->dnssec = r->ttl & FLAG_DO;
    q->offered = r->class < DNS_UDP_LEAST ? DNS_UDP_LEAST : r->class;
    dns_question_limit_udp(q, DNS_UDP_MOST);
    int rcode = read_options(q, r->data);
    return rcode ? rcode : r->ttl >> 16 & 0xff ? DNS_BADVERS : DNS_NOERROR;
}

/* What follows the question: of it only EDNS and a signature count, but all has to be whole. */
static int read_records(struct dns_question *q, struct bytes in, size_t at, unsigned count,
                        unsigned additional)
{
    int rcode = DNS_NOERROR;
    for (; count > 0; count--) {
        struct dns_wire_record r;
        if (!dns_wire_record_read(in, &at, &r) || (count > additional && r.type == DNS_OPT) ||
            (count > 1 && r.type == DNS_TSIG))
            return DNS_FORMERR;
        if (r.type == DNS_TSIG)
            q->signature = r.begin;
        int opt = r.type == DNS_OPT ? read_opt(q, &r) : rcode;
        if (opt == DNS_FORMERR)
            return opt;
        rcode = opt;
    }
    return at == in.len ? rcode : DNS_FORMERR;
}

static int read_question(struct bytes in, struct dns_question *q)
{
    q->opcode = (in.data[2] & OPCODE) >> 3;
    if (q->opcode != DNS_OP_QUERY && q->opcode != DNS_OP_UPDATE)
        return DNS_NOTIMP;
    unsigned questions = be16_get(in.data + 4), additional = be16_get(in.data + 10);
    unsigned records = be16_get(in.data + 6) + be16_get(in.data + 8) + additional;
    size_t at = DNS_HEADER_BYTES;
    if (questions == 0 && q->opcode == DNS_OP_QUERY) {
        int rcode = read_records(q, in, at, records, additional);
        return rcode == DNS_NOERROR && q->cookie_len == 0 ? DNS_FORMERR : rcode;
    }
    if (questions != 1)
        return DNS_FORMERR;
    size_t len = dns_name_read(in, &at, q->name);
    /* No name in front that it could point to. */
    if (len == 0 || at != DNS_HEADER_BYTES + len || at + 4 > in.len)
        return DNS_FORMERR;
    dns_name_lower(q->name, len);
    q->name_len = (uint8_t)len;
    q->type = be16_get(in.data + at);
    q->class = be16_get(in.data + at + 2);
    return read_records(q, in, at + 4, records, additional);
}

bool dns_question_read(struct bytes in, struct dns_question *q)
{
    q->name_len = q->cookie_len = 0;
    q->type = q->class = 0;
    q->edns = q->dnssec = q->server_cookie = false;
    q->rotation = 0;
    q->signature = 0;
    q->size = q->offered = DNS_UDP_LEAST;
    if (in.len < DNS_HEADER_BYTES || in.data[2] & FLAG_QR)
        return false;
    q->rcode = (uint8_t)read_question(in, q);
    return true;
}

/* ---- writing ---- */

static size_t opt_bytes(const struct dns_question *q)
{
    return !q->edns ? 0 : OPT_BYTES + (q->cookie_len ? OPTION_BYTES + q->cookie_len : 0);
}

void dns_writer_begin(struct dns_writer *w, struct bytes in, const struct dns_question *q, uint8_t *data)
{
    w->data = data;
    w->limit = q->size - opt_bytes(q);
    w->at = (struct dns_mark){.len = DNS_HEADER_BYTES};
    memset(data, 0, DNS_HEADER_BYTES);
    memcpy(data, in.data, 2);
    data[2] = (uint8_t)(FLAG_QR | (in.data[2] & (OPCODE | FLAG_RD)));
    data[3] = in.data[3] & FLAG_CD;
    if (q->name_len == 0)
        return;
    data[5] = 1;
    memcpy(data + DNS_HEADER_BYTES, in.data + DNS_HEADER_BYTES, q->name_len + 4u);
    for (size_t at = 0; q->name[at] && w->at.place_count < DNS_PLACES_MAX; at += q->name[at] + 1u)
        w->places[w->at.place_count++] = (uint16_t)(DNS_HEADER_BYTES + at);
    w->at.len += q->name_len + 4u;
}

/* Whether `name` is what was written at `at`. */
static bool is_written(const struct dns_writer *w, size_t at, struct bytes name)
{
    for (;;) {
        while (w->data[at] >= POINTER >> 8)
            at = be16_get(w->data + at) & (POINTER_LIMIT - 1);
        size_t label = name.data[0] + 1u;
        if (w->data[at] != name.data[0] ||
            !dns_name_equal(bytes_of(w->data + at, label), bytes_of(name.data, label)))
            return false;
        if (label == 1)
            return true;
        name = dns_name_parent(name);
        at += label;
    }
}

static bool put_bytes(struct dns_writer *w, struct bytes bytes)
{
    if (w->at.len + bytes.len > w->limit)
        return false;
    memcpy(w->data + w->at.len, bytes.data, bytes.len);
    w->at.len += bytes.len;
    return true;
}

static bool put_name(struct dns_writer *w, struct bytes name)
{
    uint32_t known = w->at.place_count; /* this name's own places have no end yet */
    for (; name.data[0]; name = dns_name_parent(name)) {
        for (uint32_t i = 0; i < known; i++)
            if (is_written(w, w->places[i], name)) {
                uint8_t pointer[2];
                be16_put(pointer, POINTER | w->places[i]);
                return put_bytes(w, bytes_of(pointer, 2));
            }
        if (w->at.len < POINTER_LIMIT && w->at.place_count < DNS_PLACES_MAX)
            w->places[w->at.place_count++] = (uint16_t)w->at.len;
        if (!put_bytes(w, bytes_of(name.data, name.data[0] + 1u)))
            return false;
    }
    return put_bytes(w, name);
}

static bool put_data(struct dns_writer *w, uint16_t type, struct bytes data)
{
    struct dns_rdata_names names = dns_rdata_names(type);
    size_t at = names.skip;
    if (!put_bytes(w, bytes_of(data.data, at)))
        return false;
    for (; names.count > 0; names.count--) {
        struct bytes rest = bytes_of(data.data + at, data.len - at);
        size_t len = dns_name_length(rest);
        if (!put_name(w, bytes_of(rest.data, len)))
            return false;
        at += len;
    }
    return put_bytes(w, bytes_of(data.data + at, data.len - at));
}

bool dns_writer_add(struct dns_writer *w, enum dns_section section, struct bytes owner, uint16_t type,
                    uint32_t ttl, struct bytes data)
{
    struct dns_mark before = w->at;
    uint8_t fixed[RECORD_FIXED] = {(uint8_t)(type >> 8), (uint8_t)type, 0, DNS_CLASS_IN};
    be32_put(fixed + 4, ttl);
    if (put_name(w, owner) && put_bytes(w, bytes_of(fixed, sizeof fixed))) {
        size_t begin = w->at.len;
        if (put_data(w, type, data)) {
            be16_put(w->data + begin - 2, (unsigned)(w->at.len - begin));
            w->at.records[section]++;
            return true;
        }
    }
    w->at = before;
    return false;
}

void dns_writer_authoritative(struct dns_writer *w)
{
    w->data[2] |= FLAG_AA;
}

void dns_writer_truncated(struct dns_writer *w)
{
    w->data[2] |= FLAG_TC;
}

size_t dns_writer_end(struct dns_writer *w, const struct dns_question *q, unsigned rcode)
{
    w->data[3] |= rcode & 0xf;
    if (q->edns) {
        uint8_t *opt = w->data + w->at.len;
        size_t len = opt_bytes(q);
        memset(opt, 0, OPT_BYTES);
        be16_put(opt + 1, DNS_OPT);
        be16_put(opt + 3, DNS_UDP_MOST);
        opt[5] = (uint8_t)(rcode >> 4);
        opt[7] = q->dnssec ? FLAG_DO >> 8 : 0;
        be16_put(opt + 9, (unsigned)(len - OPT_BYTES));
        if (q->cookie_len) {
            be16_put(opt + OPT_BYTES, COOKIE);
            be16_put(opt + OPT_BYTES + 2, q->cookie_len);
            memcpy(opt + OPT_BYTES + OPTION_BYTES, q->cookie, q->cookie_len);
        }
        w->at.records[DNS_ADDITIONAL]++;
        w->at.len += len;
    }
    for (unsigned i = 0; i < DNS_SECTIONS; i++)
        be16_put(w->data + 6 + 2 * i, w->at.records[i]);
    return w->at.len;
}
