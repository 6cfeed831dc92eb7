/* The stored form of a mergeable row. Equal states have equal bytes. A `number` is an unsigned LEB128 integer, and a
 * `u64` is big-endian.
 *
 *     state    = reset number(seal) actors vector(seen) [vector(cancelled), of a counter] [values, of the other kinds]
 *     reset    = 0 | 1 u64(hlc) u64(origin) | 2 u64(hlc) u64(origin) string(sibling)
 *     actors   = number {u64(born) number(member id) u64(nonce)}
 *     vector   = floor number {number(index of the actor) number(count) number(last - born) [total]}
 *     floor    = 0 | number(count) u64(born) number(last - born) number(prunings) [total]
 *     values   = number {number(index of the actor) number(count) number(hlc - born) string}
 *     total    = number, zigzag-encoded; only in a counter
 *     string   = number(length) bytes
 */
#include "model/causal/causal_internal.h"

#include "kv_error.h"

#include <stdlib.h>

enum reset_tag { RESET_NONE, RESET_STAMP, RESET_SIBLING };

#define NUMBER_MAX_BYTES ((size_t)10)
#define FIELDS_MAX_BYTES (8 * NUMBER_MAX_BYTES) /* of a floor, an entry or a value, with its actor */
#define ACTOR_MIN_BYTES  17u
#define ITEM_MIN_BYTES   3u
#define STAMP_HASH_BITS  40

int value_cmp(const struct causal_value *a, const struct causal_value *b)
{
    int order = bytes_cmp(a->bytes, b->bytes);
    if (order == 0)
        order = actor_cmp(&a->actor, &b->actor);
    return order ? order : u64_cmp(a->count, b->count);
}

/* Encoding. The buffer is reserved once, so the functions that write cannot fail. */

struct actors {
    struct causal_actor *at;
    size_t len;
};

static size_t actors_position(const struct actors *t, const struct causal_actor *actor)
{
    size_t low = 0, high = t->len;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (actor_cmp(&t->at[middle], actor) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void actors_add(struct actors *t, const struct causal_actor *actor)
{
    size_t i = actors_position(t, actor);
    if (i < t->len && actor_cmp(&t->at[i], actor) == 0)
        return;
    memmove(&t->at[i + 1], &t->at[i], (t->len - i) * sizeof *t->at);
    t->at[i] = *actor;
    t->len++;
}

static void put_number(struct buf *out, uint64_t n)
{
    for (; n >= 0x80; n >>= 7)
        out->data[out->len++] = (uint8_t)(n | 0x80);
    out->data[out->len++] = (uint8_t)n;
}

static void put_u64(struct buf *out, uint64_t n)
{
    be64_put(out->data + out->len, n);
    out->len += 8;
}

static void put_string(struct buf *out, struct bytes s)
{
    put_number(out, s.len);
    if (s.len)
        memcpy(out->data + out->len, s.data, s.len);
    out->len += s.len;
}

static void put_total(struct buf *out, uint8_t kind, uint64_t total)
{
    if (kind == ROW_COUNTER)
        put_number(out, total << 1 ^ (0 - (total >> 63)));
}

static void put_reset(struct buf *out, const struct causal_reset *r)
{
    put_number(out, r->stamp.hlc == 0 ? RESET_NONE : r->is_sibling ? RESET_SIBLING : RESET_STAMP);
    if (r->stamp.hlc == 0)
        return;
    put_u64(out, r->stamp.hlc);
    put_u64(out, r->stamp.origin);
    if (r->is_sibling)
        put_string(out, r->value);
}

static void put_vector(struct buf *out, uint8_t kind, const struct causal_vector *v, const struct actors *t)
{
    put_number(out, v->floor.count);
    if (v->floor.count) {
        put_u64(out, v->floor.born_hlc);
        put_number(out, v->floor.last_hlc - v->floor.born_hlc);
        put_number(out, v->floor.prunings);
        put_total(out, kind, v->floor.total);
    }
    put_number(out, v->len);
    for (size_t i = 0; i < v->len; i++) {
        const struct causal_entry *e = &v->entries[i];
        put_number(out, actors_position(t, &e->actor));
        put_number(out, e->count);
        put_number(out, e->last_hlc - e->actor.born_hlc);
        put_total(out, kind, e->total);
    }
}

static void put_values(struct buf *out, const struct causal_state *s, const struct actors *t)
{
    put_number(out, s->value_count);
    for (size_t i = 0; i < s->value_count; i++) {
        const struct causal_value *v = &s->values[i];
        put_number(out, actors_position(t, &v->actor));
        put_number(out, v->count);
        put_number(out, v->hlc - v->actor.born_hlc);
        put_string(out, v->bytes);
    }
}

int state_encode(const struct causal_state *s, struct buf *out)
{
    size_t items = s->seen.len + s->cancelled.len + s->value_count;
    size_t bytes = (items + 3) * FIELDS_MAX_BYTES + s->reset.value.len;
    for (size_t i = 0; i < s->value_count; i++)
        bytes += s->values[i].bytes.len;
    struct actors t = {.at = malloc((items + 1) * sizeof *t.at)};
    if (!t.at || buf_reserve(out, bytes) != KV_OK) {
        free(t.at);
        return KV_E_NO_MEMORY;
    }
    for (size_t i = 0; i < s->seen.len; i++)
        actors_add(&t, &s->seen.entries[i].actor);
    for (size_t i = 0; i < s->cancelled.len; i++)
        actors_add(&t, &s->cancelled.entries[i].actor);
    for (size_t i = 0; i < s->value_count; i++)
        actors_add(&t, &s->values[i].actor);

    put_reset(out, &s->reset);
    put_number(out, s->sealed_hlc);
    put_number(out, t.len);
    for (size_t i = 0; i < t.len; i++) {
        put_u64(out, t.at[i].born_hlc);
        put_number(out, t.at[i].member_id);
        put_u64(out, t.at[i].nonce);
    }
    put_vector(out, s->kind, &s->seen, &t);
    if (s->kind == ROW_COUNTER)
        put_vector(out, s->kind, &s->cancelled, &t);
    else
        put_values(out, s, &t);
    free(t.at);
    return KV_OK;
}

/* A counter's `cancelled` is part of `seen`, so equal counts mean that deletes have observed everything. */
bool state_is_live(const struct causal_state *s)
{
    if (s->kind == ROW_COUNTER)
        return vector_sum(&s->seen, UINT64_MAX).count > vector_sum(&s->cancelled, UINT64_MAX).count;
    return s->value_count > 0 || s->reset.is_sibling;
}

/* A key that each of three replicas has written once is not worth a round of messages to every member. */
static bool is_prunable(const struct causal_state *s)
{
    return s->seen.len > 1 && s->seen.len + s->cancelled.len > 3;
}

/* The number of changes comes before the hash so that a merge of two concurrent rows, whose time is that of the
 * later one, has a larger stamp than both. Watchers rely on that to notice the merge. */
struct row state_header(const struct causal_state *s, struct bytes encoded)
{
    struct causal_floor sum = vector_sum(&s->seen, UINT64_MAX);
    uint64_t changes = sum.count + 2 * sum.prunings + (s->sealed_hlc != 0);
    uint64_t hash = hash64_seeded(encoded, s->kind) >> (64 - STAMP_HASH_BITS);
    return (struct row){
        .kind = s->kind,
        .flags = !state_is_live(s) ? ROW_TOMBSTONE
                 : is_prunable(s)  ? ROW_PRUNABLE
                                   : 0,
        .raw_size = (uint32_t)encoded.len,
        .stamp = {.hlc = sum.last_hlc, .origin = changes << STAMP_HASH_BITS | hash},
    };
}

int state_to_row(const struct causal_state *s, struct row *out)
{
    struct buf encoded = {0};
    struct blob *payload = state_encode(s, &encoded) == KV_OK ? blob_copy(buf_bytes(&encoded)) : NULL;
    buf_deinit(&encoded);
    *out = payload ? state_header(s, blob_bytes(payload)) : row_absent();
    out->payload = payload;
    return payload ? KV_OK : KV_E_NO_MEMORY;
}

/* Decoding. The first error sticks, and every later read yields zeros. */

struct reader {
    struct bytes in;
    int status;
    uint8_t kind;
    struct actors actors;
};

static void require(struct reader *r, bool condition)
{
    if (!condition && r->status == KV_OK)
        r->status = KV_E_CORRUPT;
}

static uint64_t take_number(struct reader *r)
{
    uint64_t n = 0;
    for (unsigned shift = 0; r->status == KV_OK && r->in.len > 0 && shift < 64; shift += 7) {
        uint8_t byte = *r->in.data++;
        r->in.len--;
        n |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80)
            return n;
    }
    require(r, false);
    return 0;
}

static uint64_t take_u64(struct reader *r)
{
    uint64_t n = 0;
    require(r, r->status == KV_OK && bytes_take_be64(&r->in, &n) == KV_OK);
    return n;
}

static struct bytes take_string(struct reader *r)
{
    struct bytes s = {0};
    uint64_t len = take_number(r);
    require(r, len <= r->in.len && bytes_take(&r->in, (size_t)len, &s) == KV_OK);
    return s;
}

static uint64_t take_total(struct reader *r)
{
    uint64_t zigzag = r->kind == ROW_COUNTER ? take_number(r) : 0;
    return zigzag >> 1 ^ (0 - (zigzag & 1));
}

static uint64_t take_time_since(struct reader *r, uint64_t born_hlc)
{
    uint64_t age = take_number(r);
    require(r, born_hlc != 0 && age < UINT64_MAX - born_hlc);
    return born_hlc + age;
}

/* The length is checked against the rest of the input before any memory is allocated. */
static void *take_array(struct reader *r, size_t item_min_bytes, size_t item_size, size_t *len)
{
    uint64_t n = take_number(r);
    require(r, n <= r->in.len / item_min_bytes);
    *len = 0;
    if (r->status != KV_OK || n == 0)
        return NULL;
    void *array = calloc((size_t)n, item_size);
    if (array)
        *len = (size_t)n;
    else
        r->status = KV_E_NO_MEMORY;
    return array;
}

static struct causal_actor take_actor(struct reader *r)
{
    uint64_t index = take_number(r);
    require(r, index < r->actors.len);
    return index < r->actors.len ? r->actors.at[index] : (struct causal_actor){0};
}

static void take_reset(struct reader *r, struct causal_reset *out)
{
    uint64_t tag = take_number(r);
    if (tag == RESET_NONE)
        return;
    out->stamp.hlc = take_u64(r);
    out->stamp.origin = take_u64(r);
    out->is_sibling = tag == RESET_SIBLING;
    require(r, out->stamp.hlc != 0 && (tag == RESET_STAMP || (out->is_sibling && r->kind == ROW_CAUSAL)));
    if (out->is_sibling)
        out->value = take_string(r);
}

static void take_actors(struct reader *r)
{
    struct actors *t = &r->actors;
    t->at = take_array(r, ACTOR_MIN_BYTES, sizeof *t->at, &t->len);
    for (size_t i = 0; i < t->len; i++) {
        t->at[i].born_hlc = take_u64(r);
        uint64_t member_id = take_number(r);
        t->at[i].member_id = (uint32_t)member_id;
        t->at[i].nonce = take_u64(r);
        require(r, member_id <= UINT32_MAX && (i == 0 || actor_cmp(&t->at[i - 1], &t->at[i]) < 0));
    }
}

static void take_vector(struct reader *r, uint64_t reset_hlc, struct causal_vector *v)
{
    v->floor.count = take_number(r);
    if (v->floor.count) {
        v->floor.born_hlc = take_u64(r);
        v->floor.last_hlc = take_time_since(r, v->floor.born_hlc);
        v->floor.prunings = take_number(r);
        v->floor.total = take_total(r);
        require(r, v->floor.last_hlc > reset_hlc);
    }
    v->entries = take_array(r, ITEM_MIN_BYTES, sizeof *v->entries, &v->len);
    for (size_t i = 0; i < v->len; i++) {
        struct causal_entry *e = &v->entries[i];
        e->actor = take_actor(r);
        e->count = take_number(r);
        e->last_hlc = take_time_since(r, e->actor.born_hlc);
        e->total = take_total(r);
        require(r, e->count > 0 && e->last_hlc > reset_hlc && e->actor.born_hlc > v->floor.born_hlc);
        require(r, i == 0 || actor_cmp(&v->entries[i - 1].actor, &e->actor) < 0);
    }
}

static void take_values(struct reader *r, struct causal_state *s)
{
    s->values = take_array(r, ITEM_MIN_BYTES, sizeof *s->values, &s->value_count);
    for (size_t i = 0; i < s->value_count && r->status == KV_OK; i++) {
        struct causal_value *v = &s->values[i];
        v->actor = take_actor(r);
        v->count = take_number(r);
        v->hlc = take_time_since(r, v->actor.born_hlc);
        v->bytes = take_string(r);
        require(r,
                v->count > 0 && v->hlc > s->reset.stamp.hlc && vector_covers(&s->seen, &v->actor, v->count));
        require(r, i == 0 || value_cmp(&s->values[i - 1], v) < 0);
    }
}

int state_decode(uint8_t kind, struct bytes in, struct causal_state *out)
{
    struct reader r = {.in = in, .kind = kind};
    *out = (struct causal_state){.kind = kind};
    take_reset(&r, &out->reset);
    out->sealed_hlc = take_number(&r);
    take_actors(&r);
    take_vector(&r, out->reset.stamp.hlc, &out->seen);
    if (kind == ROW_COUNTER)
        take_vector(&r, out->reset.stamp.hlc, &out->cancelled);
    else
        take_values(&r, out);
    require(&r, out->sealed_hlc <= vector_sum(&out->seen, UINT64_MAX).last_hlc && r.in.len == 0);
    free(r.actors.at);
    if (r.status != KV_OK)
        causal_state_deinit(out);
    return r.status;
}

int causal_decode(struct row_view row, struct causal_state *out)
{
    *out = (struct causal_state){0};
    if (!row_is_mergeable(&row.head) || row.head.kind > ROW_SET)
        return KV_E_CORRUPT;
    int status = state_decode(row.head.kind, row.payload, out);
    if (status != KV_OK || out->seen.len > 0 || out->seen.floor.count > 0)
        return status;
    causal_state_deinit(out);
    return KV_E_CORRUPT;
}

void causal_state_deinit(struct causal_state *s)
{
    free(s->seen.entries);
    free(s->cancelled.entries);
    free(s->values);
    blob_unref(s->inflated);
    *s = (struct causal_state){0};
}

int causal_check(struct row_view row)
{
    struct causal_state s;
    int status = causal_decode(row, &s);
    if (status != KV_OK)
        return status == KV_E_CORRUPT ? KV_E_INVALID : status;
    struct row head = state_header(&s, row.payload);
    causal_state_deinit(&s);
    return head.flags == row.head.flags && stamp_cmp(head.stamp, row.head.stamp) == 0 ? KV_OK : KV_E_INVALID;
}
