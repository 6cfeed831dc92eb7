/* The encoding of a ring value (see ring_value.h), big-endian: one header, then every member in order of id,
 * then the changes asked for. A text is one byte of length and its bytes.
 *
 *     0         1       2       3       4       12      20             28  32  36        40
 *     | version | phase | flags | queue | epoch | since | source epoch | Q | N | next_id | count |
 *
 *     hub:     | id |     with FLAG_CENTRAL or FLAG_DIRECTORY only
 *
 *     data centres: | count | and for each: | factor | old factor | state | name | former name     with FLAG_DATACENTERS only
 *
 *     member:  0    4          12       16           20      21     23
 *              | id | store_id | weight | old weight | flags | port | name | zone | old zone | host
 *              | aside_ms | aside weight |     with FLAG_ASIDE only
 *              | data centre |                 with FLAG_DATACENTERS only
 *
 *     change:  0      1        5          13       17     19
 *              | kind | member | store_id | weight | port | name | zone | host
 *              | data centre's name                          with FLAG_DATACENTERS only
 *              | count | and for each: | factor | name       RING_REPLICATION only
 *              | dead                                        RING_RETIRE only
 *
 * The plain encoding, which clients receive, leaves out members that are set aside. While the ring
 * changes for that, it shows a removal. So does a forced recovery.
 *
 * Each value has exactly one encoding: decoding refuses what ring_value_check refuses, flags that do not
 * exist, and bytes that are left over. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/hash.h"
#include "kv_error.h"
#include "model/ring_value.h"

#define VALUE_VERSION      2u
#define VALUE_HEADER_BYTES 44u
#define VALUE_HUB_BYTES    4u
#define MEMBER_FIXED_BYTES 23u
#define MEMBER_MIN_BYTES   (MEMBER_FIXED_BYTES + 4 + 1) /* only the name cannot be empty */
#define MEMBER_ASIDE_BYTES 12u
#define MEMBER_MAX_BYTES \
    (MEMBER_FIXED_BYTES + 4 + 3 * NAME_MAX_BYTES + HOST_MAX_BYTES + MEMBER_ASIDE_BYTES + 1)
#define CHANGE_FIXED_BYTES 19u
#define CHANGE_MAX_BYTES   (CHANGE_FIXED_BYTES + 4 + 3 * NAME_MAX_BYTES + HOST_MAX_BYTES)
#define DATACENTERS_BYTES  (1 + DATACENTERS_MAX * (5 + 2 * NAME_MAX_BYTES))
#define HEADER_MAX_BYTES   (VALUE_HEADER_BYTES + VALUE_HUB_BYTES + DATACENTERS_BYTES)
_Static_assert(1 + DATACENTERS_MAX * (2 + NAME_MAX_BYTES) <= HOST_MAX_BYTES,
               "the factors of a change fit where others have a host");

#define FLAG_UNDO        1u /* of the value */
#define FLAG_SWITCHED    2u
#define FLAG_CENTRAL     4u
#define FLAG_DIRECTORY   8u
#define FLAG_DATACENTERS 16u
#define FLAGS_ALL        (FLAG_UNDO | FLAG_SWITCHED | FLAG_CENTRAL | FLAG_DIRECTORY | FLAG_DATACENTERS)
#define FLAG_DEAD        1u /* of a member */
#define FLAG_ASIDE       2u

/* ---- encoding -------------------------------------------------------------------------------- */

/* What an encoding includes. */
struct form {
    bool aside;
    bool datacenters;
};

static uint8_t encode_flags(const struct ring_value *v, struct form form)
{
    static const uint8_t topologies[] = {0, FLAG_CENTRAL, FLAG_DIRECTORY};
    KV_ASSERT(v->topology <= TOPOLOGY_DIRECTORY);
    return (uint8_t)((v->undo ? FLAG_UNDO : 0) | (v->switched ? FLAG_SWITCHED : 0) | topologies[v->topology] |
                     (form.datacenters ? FLAG_DATACENTERS : 0));
}

static uint32_t count_members(const struct ring_value *v, struct form form)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < v->member_count; i++)
        count += form.aside || !ring_value_aside(&v->members[i]);
    return count;
}

static uint8_t *put_text(uint8_t *at, const char *text)
{
    size_t len = strlen(text);
    KV_ASSERT(len <= UINT8_MAX);
    *at++ = (uint8_t)len;
    memcpy(at, text, len);
    return at + len;
}

static uint8_t *put_datacenters(uint8_t *at, const struct ring_value *v)
{
    KV_ASSERT(v->datacenter_count <= DATACENTERS_MAX);
    *at++ = (uint8_t)v->datacenter_count;
    for (uint32_t i = 0; i < v->datacenter_count; i++) {
        const struct datacenter *d = &v->datacenters[i];
        *at++ = d->replicas;
        *at++ = d->old_replicas;
        *at++ = d->state;
        at = put_text(at, d->name);
        at = put_text(at, d->former_name);
    }
    return at;
}

static uint8_t *put_replication(uint8_t *at, const struct replication *r)
{
    KV_ASSERT(r->count <= DATACENTERS_MAX);
    *at++ = r->count;
    for (uint32_t i = 0; i < r->count; i++) {
        *at++ = r->factors[i].replicas;
        at = put_text(at, r->factors[i].name);
    }
    return at;
}

/* Each returns the bytes written. */

static size_t encode_header(const struct ring_value *v, struct form form, uint8_t out[HEADER_MAX_BYTES])
{
    out[0] = VALUE_VERSION;
    out[1] = v->phase;
    out[2] = encode_flags(v, form);
    KV_ASSERT(v->queue_count <= RING_QUEUE_MAX);
    out[3] = (uint8_t)v->queue_count;
    be64_put(out + 4, v->epoch);
    be64_put(out + 12, v->since);
    be64_put(out + 20, v->source_epoch);
    be32_put(out + 28, v->partitions);
    be32_put(out + 32, v->replicas);
    be32_put(out + 36, v->next_id);
    be32_put(out + 40, count_members(v, form));
    uint8_t *at = out + VALUE_HEADER_BYTES;
    if (v->topology != TOPOLOGY_RING) {
        be32_put(at, v->hub);
        at += VALUE_HUB_BYTES;
    }
    return (size_t)((form.datacenters ? put_datacenters(at, v) : at) - out);
}

static size_t encode_member(const struct member *m, struct form form, uint8_t out[MEMBER_MAX_BYTES])
{
    bool aside = m->aside_ms && form.aside;
    if (!form.aside && ring_value_aside(m))
        return 0;
    be32_put(out, m->id);
    be64_put(out + 4, m->store_id);
    be32_put(out + 12, m->weight);
    be32_put(out + 16, m->old_weight);
    out[20] = (uint8_t)((m->dead ? FLAG_DEAD : 0) | (aside ? FLAG_ASIDE : 0));
    be16_put(out + 21, m->addr.port);
    uint8_t *at = put_text(out + MEMBER_FIXED_BYTES, m->name);
    at = put_text(at, m->zone);
    at = put_text(at, m->old_zone);
    at = put_text(at, m->addr.host);
    if (aside) {
        be64_put(at, m->aside_ms);
        be32_put(at + 8, m->aside_weight);
        at += MEMBER_ASIDE_BYTES;
    }
    if (form.datacenters)
        *at++ = m->datacenter;
    return (size_t)(at - out);
}

static size_t encode_change(const struct ring_change *c, struct form form, uint8_t out[CHANGE_MAX_BYTES])
{
    bool factors = c->kind == RING_REPLICATION;
    out[0] = !form.aside && (c->kind == RING_ASIDE || c->kind == RING_RECOVER) ? RING_REMOVE : c->kind;
    be32_put(out + 1, c->member);
    be64_put(out + 5, c->store_id);
    be32_put(out + 13, c->weight);
    be16_put(out + 17, factors ? 0 : c->addr.port);
    uint8_t *at = put_text(out + CHANGE_FIXED_BYTES, c->name);
    at = put_text(at, c->zone);
    at = put_text(at, factors ? "" : c->addr.host);
    if (form.datacenters)
        at = put_text(at, c->datacenter);
    if (c->kind == RING_RETIRE)
        *at++ = c->dead;
    return (size_t)((factors ? put_replication(at, &c->replication) : at) - out);
}

static int encode(const struct ring_value *v, struct form form, struct buf *out)
{
    /* All the room first: no half value is left behind when memory runs out. */
    size_t most = HEADER_MAX_BYTES + (size_t)v->member_count * MEMBER_MAX_BYTES +
                  (size_t)v->queue_count * CHANGE_MAX_BYTES;
    int status = buf_reserve(out, most);
    if (status != KV_OK)
        return status;
    uint8_t piece[HEADER_MAX_BYTES];
    _Static_assert(sizeof piece >= MEMBER_MAX_BYTES && sizeof piece >= CHANGE_MAX_BYTES, "any piece fits");
    status = buf_append(out, bytes_of(piece, encode_header(v, form, piece)));
    for (uint32_t i = 0; status == KV_OK && i < v->member_count; i++)
        status = buf_append(out, bytes_of(piece, encode_member(&v->members[i], form, piece)));
    for (uint32_t i = 0; status == KV_OK && i < v->queue_count; i++)
        status = buf_append(out, bytes_of(piece, encode_change(&v->queue[i], form, piece)));
    return status;
}

int ring_value_encode(const struct ring_value *v, struct buf *out)
{
    return encode(v, (struct form){.aside = true, .datacenters = ring_value_has_datacenters(v)}, out);
}

int ring_value_encode_plain(const struct ring_value *v, struct buf *out)
{
    return encode(v, (struct form){.datacenters = ring_value_has_datacenters(v)}, out);
}

uint64_t ring_value_hash(const struct ring_value *v)
{
    struct form form = {.datacenters = ring_value_has_datacenters(v)};
    uint8_t piece[HEADER_MAX_BYTES];
    uint64_t hash = hash64(bytes_of(piece, encode_header(v, form, piece)));
    for (uint32_t i = 0; i < v->member_count; i++)
        if (!ring_value_aside(&v->members[i]))
            hash = hash64_seeded(bytes_of(piece, encode_member(&v->members[i], form, piece)), hash);
    for (uint32_t i = 0; i < v->queue_count; i++)
        hash = hash64_seeded(bytes_of(piece, encode_change(&v->queue[i], form, piece)), hash);
    return hash;
}

/* ---- decoding -------------------------------------------------------------------------------- */

/* A hub that is no member fails ring_value_check. */
static int decode_topology(struct bytes *in, uint8_t flags, struct ring_value *v)
{
    struct bytes hub;
    if (!(flags & (FLAG_CENTRAL | FLAG_DIRECTORY)))
        return KV_OK;
    if ((flags & FLAG_CENTRAL) && (flags & FLAG_DIRECTORY))
        return KV_E_MALFORMED;
    int status = bytes_take(in, VALUE_HUB_BYTES, &hub);
    if (status != KV_OK)
        return status;
    v->topology = flags & FLAG_CENTRAL ? TOPOLOGY_CENTRAL : TOPOLOGY_DIRECTORY;
    v->hub = be32_get(hub.data);
    return KV_OK;
}

static int decode_header(struct bytes *in, struct ring_value *v, bool *datacenters)
{
    struct bytes h;
    int status = bytes_take(in, VALUE_HEADER_BYTES, &h);
    if (status != KV_OK)
        return status;
    if (h.data[0] != VALUE_VERSION || (h.data[2] & ~FLAGS_ALL) != 0)
        return KV_E_MALFORMED;
    v->phase = h.data[1];
    v->undo = h.data[2] & FLAG_UNDO;
    v->switched = h.data[2] & FLAG_SWITCHED;
    *datacenters = h.data[2] & FLAG_DATACENTERS;
    v->queue_count = h.data[3];
    v->epoch = be64_get(h.data + 4);
    v->since = be64_get(h.data + 12);
    v->source_epoch = be64_get(h.data + 20);
    v->partitions = be32_get(h.data + 28);
    v->replicas = be32_get(h.data + 32);
    v->next_id = be32_get(h.data + 36);
    v->member_count = be32_get(h.data + 40);
    if (v->queue_count > RING_QUEUE_MAX || v->member_count > MEMBERS_MAX)
        return KV_E_MALFORMED;
    return decode_topology(in, h.data[2], v);
}

static int take_text(struct bytes *in, size_t max, char *out)
{
    uint8_t len;
    struct bytes text;
    if (bytes_take_byte(in, &len) != KV_OK || len > max || bytes_take(in, len, &text) != KV_OK)
        return KV_E_MALFORMED;
    if (len == 0)
        return KV_OK; /* what it belongs to was zeroed */
    /* A NUL inside would shorten the text: two encodings of one value. */
    if (memchr(text.data, '\0', len))
        return KV_E_MALFORMED;
    memcpy(out, text.data, len);
    return KV_OK;
}

static int decode_member(struct bytes *in, struct member *m)
{
    struct bytes fixed;
    int status = bytes_take(in, MEMBER_FIXED_BYTES, &fixed);
    if (status != KV_OK)
        return status;
    if ((fixed.data[20] & ~(FLAG_DEAD | FLAG_ASIDE)) != 0)
        return KV_E_MALFORMED;
    m->id = be32_get(fixed.data);
    m->store_id = be64_get(fixed.data + 4);
    m->weight = be32_get(fixed.data + 12);
    m->old_weight = be32_get(fixed.data + 16);
    m->dead = fixed.data[20] & FLAG_DEAD;
    m->addr.port = be16_get(fixed.data + 21);
    if ((status = take_text(in, NAME_MAX_BYTES, m->name)) != KV_OK ||
        (status = take_text(in, NAME_MAX_BYTES, m->zone)) != KV_OK ||
        (status = take_text(in, NAME_MAX_BYTES, m->old_zone)) != KV_OK)
        return status;
    if ((status = take_text(in, HOST_MAX_BYTES, m->addr.host)) != KV_OK || !(fixed.data[20] & FLAG_ASIDE))
        return status;
    if ((status = bytes_take(in, MEMBER_ASIDE_BYTES, &fixed)) != KV_OK)
        return status;
    m->aside_ms = be64_get(fixed.data);
    m->aside_weight = be32_get(fixed.data + 8);
    return m->aside_ms ? KV_OK : KV_E_MALFORMED;
}

static int decode_change(struct bytes *in, struct ring_change *c)
{
    struct bytes fixed;
    int status = bytes_take(in, CHANGE_FIXED_BYTES, &fixed);
    if (status != KV_OK)
        return status;
    c->kind = fixed.data[0];
    c->member = be32_get(fixed.data + 1);
    c->store_id = be64_get(fixed.data + 5);
    c->weight = be32_get(fixed.data + 13);
    c->addr.port = be16_get(fixed.data + 17);
    if ((status = take_text(in, NAME_MAX_BYTES, c->name)) != KV_OK ||
        (status = take_text(in, NAME_MAX_BYTES, c->zone)) != KV_OK)
        return status;
    return take_text(in, HOST_MAX_BYTES, c->addr.host);
}

static int decode_datacenters(struct bytes *in, struct ring_value *v)
{
    uint8_t count;
    if (bytes_take_byte(in, &count) != KV_OK || count > DATACENTERS_MAX)
        return KV_E_MALFORMED;
    v->datacenter_count = count;
    for (uint32_t i = 0; i < count; i++) {
        struct datacenter *d = &v->datacenters[i];
        if (bytes_take_byte(in, &d->replicas) != KV_OK || bytes_take_byte(in, &d->old_replicas) != KV_OK ||
            bytes_take_byte(in, &d->state) != KV_OK || take_text(in, NAME_MAX_BYTES, d->name) != KV_OK ||
            take_text(in, NAME_MAX_BYTES, d->former_name) != KV_OK)
            return KV_E_MALFORMED;
    }
    return KV_OK;
}

static int decode_retirement(struct bytes *in, struct ring_change *c)
{
    uint8_t dead;
    if (bytes_take_byte(in, &dead) != KV_OK || dead > 1)
        return KV_E_MALFORMED;
    c->dead = dead;
    return KV_OK;
}

static int decode_factors(struct bytes *in, struct ring_change *c)
{
    struct replication *r = &c->replication;
    if (c->addr.host[0] != '\0' || c->addr.port != 0 || bytes_take_byte(in, &r->count) != KV_OK ||
        r->count > DATACENTERS_MAX)
        return KV_E_MALFORMED;
    for (uint32_t i = 0; i < r->count; i++)
        if (bytes_take_byte(in, &r->factors[i].replicas) != KV_OK ||
            take_text(in, NAME_MAX_BYTES, r->factors[i].name) != KV_OK)
            return KV_E_MALFORMED;
    return KV_OK;
}

static int decode_change_datacenters(struct bytes *in, struct ring_change *c)
{
    int status = take_text(in, NAME_MAX_BYTES, c->datacenter);
    if (status == KV_OK && c->kind == RING_REPLICATION)
        return decode_factors(in, c);
    return status == KV_OK && c->kind == RING_RETIRE ? decode_retirement(in, c) : status;
}

int ring_value_decode(struct bytes in, struct ring_value *out)
{
    struct ring_value v = {0};
    *out = v;
    bool datacenters = false;
    int status = decode_header(&in, &v, &datacenters);
    if (status == KV_OK && datacenters)
        status = decode_datacenters(&in, &v);
    if (status != KV_OK)
        return status;
    /* No more is allocated than the bytes that came can fill. */
    if (v.member_count == 0 || in.len < (size_t)v.member_count * MEMBER_MIN_BYTES)
        return KV_E_MALFORMED;
    v.members = calloc(v.member_count, sizeof *v.members);
    if (!v.members)
        return KV_E_NO_MEMORY;
    for (uint32_t i = 0; status == KV_OK && i < v.member_count; i++) {
        status = decode_member(&in, &v.members[i]);
        if (status == KV_OK && datacenters)
            status = bytes_take_byte(&in, &v.members[i].datacenter);
    }
    for (uint32_t i = 0; status == KV_OK && i < v.queue_count; i++) {
        status = decode_change(&in, &v.queue[i]);
        if (status == KV_OK && datacenters)
            status = decode_change_datacenters(&in, &v.queue[i]);
    }
    if (status == KV_OK &&
        (in.len > 0 || datacenters != ring_value_has_datacenters(&v) || ring_value_check(&v) != KV_OK))
        status = KV_E_MALFORMED;
    if (status == KV_OK)
        *out = v;
    else
        ring_value_deinit(&v);
    return status;
}
