/* Peers' questions: each is answered from what the store holds, and nothing is remembered of it. */
#include "server/repair/entropy_internal.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/list.h"
#include "base/mutant.h"
#include "kv_error.h"
#include "model/pack.h"

/* ---- begin and end */

void serve_drop(struct serve *v)
{
    v->state = SERVE_NONE;
    digest_set_deinit(&v->set);
    free(v->conflicts);
    v->conflicts = NULL;
}

void serve_deinit(struct serve *v)
{
    serve_drop(v);
    parcel_deinit(&v->parcel);
    buf_deinit(&v->hashes);
    span_deinit(&v->span);
}

bool serve_busy(const struct serve *v, uint32_t partition)
{
    switch ((enum serve_state)v->state) {
    case SERVE_COMPARE: return span_touches(&v->span, partition);
    case SERVE_MERGE: return partition >= v->first && partition <= v->last;
    default: return false;
    }
}

static struct serve *free_serve(struct entropy *e)
{
    for (uint32_t i = 0; i < ENTROPY_SERVES; i++)
        if (e->serves[i].state == SERVE_NONE)
            return &e->serves[i];
    return NULL;
}

static uint64_t new_op(struct entropy *e, struct serve *v)
{
    return v->op = entropy_op(e, SLOT_SERVES + (uint32_t)(v - e->serves));
}

/* An answer that says no more than how it went. */
static void reply(struct entropy *e, struct endpoint to, enum message_type question, uint64_t id, int status,
                  const struct step *t)
{
    enum message_type type = question == MSG_ROOTS     ? MSG_LEAVES
                             : question == MSG_COMPARE ? MSG_COMPARED
                                                       : MSG_MERGED;
    struct message *m = outbox_send(t->out, to, type, id);
    if (type == MSG_LEAVES)
        m->leaves.status = status;
    else if (type == MSG_COMPARED)
        m->compared.status = status;
    else
        m->merged.status = status;
    entropy_sent(e, false, m, 0, t->now.mono_us);
}

static void give_up(struct entropy *e, struct serve *v, int status, const struct step *t)
{
    static const enum message_type questions[] = {
        [SERVE_ROOTS] = MSG_ROOTS, [SERVE_COMPARE] = MSG_COMPARE, [SERVE_MERGE] = MSG_MERGE};
    e->counters.refused++;
    reply(e, v->to, questions[v->state], v->id, status, t);
    serve_drop(v);
}

/* ---- ROOTS */

static void send_leaves(struct entropy *e, struct serve *v, const struct step *t)
{
    struct bytes hashes = arena_copy(&t->out->arena, buf_bytes(&v->hashes));
    struct partition_leaves *list = arena_alloc(&t->out->arena, (v->differ + 1) * sizeof *list);
    if (!list || hashes.len != v->hashes.len) {
        give_up(e, v, KV_E_NO_MEMORY, t);
        return;
    }
    for (uint32_t i = 0; i < v->differ; i++) {
        list[i] = v->leaves[i];
        list[i].hashes.data = hashes.data;
        hashes.data += list[i].hashes.len;
    }
    struct message *m = outbox_send(t->out, v->to, MSG_LEAVES, v->id);
    m->leaves =
        (struct msg_leaves){.status = KV_OK, .lacks = v->lacks, .count = v->differ, .partitions = list};
    m->leaves.promised_hlc = v->gives ? e->promised_hlc : 0;
    entropy_sent(e, v->gives, m, 0, t->now.mono_us);
    serve_drop(v);
}

static void add_held(struct serve *v)
{
    v->leaves[v->differ++] = (struct partition_leaves){.partition = v->roots[v->at].partition, .held = true};
}

static void next_root(struct entropy *e, struct serve *v, const struct step *t)
{
    for (; v->at < v->count && entropy_held(e, v->roots[v->at].partition); v->at++)
        add_held(v);
    if (v->at == v->count) {
        send_leaves(e, v, t);
        return;
    }
    entropy_ask_tree(e, new_op(e, v), v->roots[v->at].partition, false, t->out);
}

static int add_hash(struct serve *v, uint64_t hash)
{
    return v->gives ? buf_append_be64(&v->hashes, hash)
                    : buf_append_be32(&v->hashes, leaf_short(hash, v->id));
}

static int add_leaves(struct serve *v, const uint64_t leaves[TREE_LEAVES])
{
    struct partition_leaves *p = &v->leaves[v->differ];
    size_t before = v->hashes.len;
    *p = (struct partition_leaves){.partition = v->roots[v->at].partition};
    for (uint32_t i = 0; i < TREE_LEAVES; i++) {
        if (!leaves[i])
            continue;
        p->filled |= UINT64_C(1) << i;
        if (add_hash(v, leaves[i]))
            return KV_E_NO_MEMORY;
    }
    p->hashes.len = v->hashes.len - before;
    v->differ++;
    return KV_OK;
}

static int add_differing(struct entropy *e, struct serve *v, const uint64_t leaves[TREE_LEAVES],
                         uint64_t now_us)
{
    uint32_t partition = v->roots[v->at].partition;
    if (!v->gives && !entropy_take_turn(e, partition, v->member, now_us)) {
        add_held(v);
        return KV_OK;
    }
    return add_leaves(v, leaves);
}

static void on_tree(struct entropy *e, struct serve *v, const struct event *in, const struct step *t)
{
    int rc = in->tree.status;
    if (rc == KV_OK && v->gives && in->tree.gaps && !ring_salvages(e->ring, v->roots[v->at].partition))
        add_held(v);
    else if (rc == KV_OK && tree_root(in->tree.hashes) != v->roots[v->at].hash)
        rc = add_differing(e, v, in->tree.hashes, t->now.mono_us);
    v->at += rc == KV_OK;
    if (rc == KV_OK || rc == KV_E_AGAIN)
        next_root(e, v, t);
    else
        give_up(e, v, rc, t);
}

/* Whether the member may ask about the partition: as another home of it, or to take it over from this one. */
static bool may_ask(const struct entropy *e, uint32_t partition, uint32_t member, bool takes_over)
{
    if (!takes_over)
        return entropy_shared(e, partition, member);
    struct ring_slot slots[REPLICAS_MAX];
    uint32_t count = partition < e->partition_count ? ring_slots(e->ring, partition, slots) : 0;
    for (uint32_t i = 0; i < count; i++)
        if (slots[i].from == e->config.self)
            return true;
    return partition < e->partition_count &&
           (e->partitions[partition].stands_in || ring_salvages(e->ring, partition));
}

static int begin_roots(struct entropy *e, struct serve *v, const struct message *m, const struct step *t)
{
    const struct msg_roots *q = &m->roots;
    if (q->count > COMPARE_PARTITIONS_MAX)
        return KV_E_INVALID;
    for (uint32_t i = 0; i < q->count; i++)
        if (!may_ask(e, q->roots[i].partition, m->from, q->takes_over))
            return KV_E_INVALID;
    v->state = SERVE_ROOTS;
    v->gives = q->takes_over;
    v->count = q->count;
    v->at = v->differ = 0;
    buf_clear(&v->hashes);
    if (q->count)
        memcpy(v->roots, q->roots, q->count * sizeof *q->roots);
    next_root(e, v, t);
    return KV_OK;
}

/* ---- COMPARE */

static void send_compared(struct entropy *e, struct serve *v, const struct step *t)
{
    uint8_t *bits = arena_alloc(&t->out->arena, COMPARE_DIGESTS_MAX / 8);
    size_t conflicts = v->conflict_count * sizeof *v->conflicts;
    struct bytes list = arena_copy(&t->out->arena, bytes_of(v->conflicts, conflicts));
    struct bytes next = arena_copy(&t->out->arena, buf_bytes(&v->span.after.key));
    struct blob *pack = parcel_pack(&v->parcel);
    if (!bits || list.len != conflicts || next.len != v->span.after.key.len || (v->parcel.rows && !pack)) {
        blob_unref(pack);
        give_up(e, v, KV_E_NO_MEMORY, t);
        return;
    }
    struct message *m = outbox_send(t->out, v->to, MSG_COMPARED, v->id);
    m->compared = (struct msg_compared){
        .status = KV_OK,
        .done = v->span.over,
        .next = {v->span.after.token, next},
        .began_hlc = v->parcel.began_hlc,
        .wants = bytes_of(bits, v->fetch || v->gives ? 0 : digest_set_wants(&v->set, bits)),
        .count = v->conflict_count,
        .conflicts = (const struct compare_conflict *)(const void *)list.data,
        .pack = pack,
        .promised_hlc = v->gives ? e->promised_hlc : 0,
    };
    entropy_sent(e, v->gives, m, v->parcel.rows, t->now.mono_us);
    serve_drop(v);
}

static void next_page(struct entropy *e, struct serve *v, const struct step *t)
{
    bool enough = v->parcel.pack.len >= v->limit_bytes || v->looked_bytes >= ENTROPY_READ_MAX_BYTES;
    if (enough || !span_ask(&v->span, new_op(e, v), v->limit_bytes, false, t->out))
        send_compared(e, v, t);
}

/* What each row of the page means to the asker. */
static void judge(struct serve *v, const struct page_entry *entries, uint32_t count,
                  enum digest_verdict *verdicts, uint32_t *indexes)
{
    if (!v->fetch) {
        digest_set_judge(&v->set, entries, count, v->id, v->until_hlc, verdicts, indexes);
        for (uint32_t i = 0; v->gives && i < count; i++)
            verdicts[i] = verdicts[i] == DIGEST_SAME ? DIGEST_SAME : DIGEST_MISSING;
        return;
    }
    for (uint32_t i = 0; i < count; i++)
        verdicts[i] = digest_set_has(&v->set, digest_key(key_token(entries[i].key), v->id)) &&
                              !row_is_in_flight(&entries[i].row, v->until_hlc)
                          ? DIGEST_MISSING
                          : DIGEST_SAME;
}

/* Takes as many entries as there is room for; `*taken` is how many. */
static int take_entries(struct serve *v, const struct page_entry *entries, uint32_t count,
                        const enum digest_verdict *verdicts, const uint32_t *indexes, uint32_t *taken)
{
    uint32_t i = 0;
    int rc = KV_OK;
    for (; i < count && rc == KV_OK; i++) {
        if (verdicts[i] == DIGEST_MISSING && parcel_full(&v->parcel, &entries[i], v->limit_bytes))
            break;
        v->looked_bytes += entries[i].key.len + blob_bytes(entries[i].row.payload).len;
        if (verdicts[i] == DIGEST_MISSING)
            rc = parcel_add(&v->parcel, &entries[i]);
        else if (verdicts[i] == DIGEST_CONFLICT)
            v->conflicts[v->conflict_count++] =
                (struct compare_conflict){indexes[i], entries[i].row.stamp, row_has_parts(&entries[i].row)};
    }
    *taken = i;
    return rc;
}

static int take_page(struct serve *v, const struct event *in, const struct step *t, bool *full)
{
    uint32_t count = span_count(&v->span, in), taken;
    enum digest_verdict *verdicts = arena_alloc(&t->out->arena, (count + 1) * sizeof *verdicts);
    uint32_t *indexes = arena_alloc(&t->out->arena, (count + 1) * sizeof *indexes);
    if (!verdicts || !indexes)
        return KV_E_NO_MEMORY;
    judge(v, in->page.entries, count, verdicts, indexes);
    int rc = take_entries(v, in->page.entries, count, verdicts, indexes, &taken);
    *full = taken < count;
    if (rc == KV_OK && !*full)
        return span_next(&v->span, in);
    return rc == KV_OK && taken > 0 ? span_behind(&v->span, in->page.entries[taken - 1].key) : rc;
}

static void on_page(struct entropy *e, struct serve *v, const struct event *in, const struct step *t)
{
    bool full = false;
    int rc = in->page.status ? in->page.status : take_page(v, in, t, &full);
    if (rc != KV_OK)
        give_up(e, v, rc, t);
    else if (full)
        send_compared(e, v, t);
    else
        next_page(e, v, t);
}

static int begin_compare(struct entropy *e, struct serve *v, const struct message *m, const struct step *t)
{
    const struct msg_compare *q = &m->compare;
    if (!span_sets_ok(e->ring->value.partitions, q->sets, q->count))
        return KV_E_INVALID;
    for (uint32_t i = 0; i < q->count; i++) {
        if (!may_ask(e, q->sets[i].partition, m->from, q->takes_over))
            return KV_E_INVALID;
        if (entropy_held(e, q->sets[i].partition))
            return KV_E_AGAIN;
    }
    if (q->takes_over && !takeover_may_give(e, t->now.mono_us))
        return KV_E_OVERLOADED;
    int rc = digest_set_init(&v->set, q->digests, q->fetch);
    if (rc != KV_OK)
        return rc;
    for (uint32_t i = 0; !q->takes_over && i < q->count; i++)
        entropy_engage(e, q->sets[i].partition, m->from, t->now.mono_us);
    v->conflicts = malloc((v->set.count + 1) * sizeof *v->conflicts);
    if (!v->conflicts ||
        span_set(&v->span, e->ring->value.partitions, q->sets, q->count, q->after, q->upto)) {
        serve_drop(v);
        return KV_E_NO_MEMORY;
    }
    bool small = q->limit_bytes && q->limit_bytes < ENTROPY_PAGE_BYTES;
    v->state = SERVE_COMPARE;
    v->gives = q->takes_over;
    v->span.strict = false; /* A partition that is salvaged may have no better source than a damaged one. */
    for (uint32_t i = 0; v->gives && i < q->count; i++)
        v->span.strict |= !ring_salvages(e->ring, q->sets[i].partition);
    v->limit_bytes = small ? q->limit_bytes : ENTROPY_PAGE_BYTES;
    v->fetch = q->fetch;
    v->until_hlc = q->until_hlc;
    v->conflict_count = 0;
    v->looked_bytes = 0;
    parcel_begin(&v->parcel, t->hlc);
    next_page(e, v, t);
    return KV_OK;
}

/* ---- MERGE */

static int begin_merge(struct entropy *e, struct serve *v, const struct message *m, const struct step *t)
{
    struct pack_facts facts;
    int rc = m->merge.pack
                 ? entropy_pack_check(e, m->merge.pack, m->merge.began_hlc, t->hlc, NULL, m->from, &facts)
                 : KV_E_MALFORMED;
    if (rc != KV_OK)
        return rc;
    /* The session has yet to send the rows of its later partitions. */
    for (uint32_t p = facts.first; p < e->partition_count; p++)
        if (e->partitions[p].engaged_with == m->from &&
            (p <= facts.last || e->partitions[p].engaged_until_us > t->now.mono_us))
            entropy_engage(e, p, m->from, t->now.mono_us);
    e->counters.rows_received += facts.rows;
    v->state = SERVE_MERGE;
    v->gives = false;
    v->first = facts.first;
    v->last = facts.last;
    entropy_spread(e, m->from, m->merge.pack, t->now.mono_us);
    e->config.write(e->config.write_arg, new_op(e, v), m->merge.pack);
    return KV_OK;
}

void serve_due(struct entropy *e, struct serve *v, const struct step *t)
{
    if (v->state != SERVE_PAUSED || v->reply_us > t->now.mono_us)
        return;
    reply(e, v->to, MSG_MERGE, v->id, KV_OK, t);
    serve_drop(v);
}

static void on_written(struct entropy *e, struct serve *v, const struct event *in, const struct step *t)
{
    if (in->written.status != KV_OK) {
        give_up(e, v, in->written.status, t);
        return;
    }
    v->state = SERVE_PAUSED;
    v->reply_us = t->now.mono_us + in->written.pause_us;
    serve_due(e, v, t);
}

/* ---- dispatch */

static int begin(struct entropy *e, struct endpoint from, const struct message *m, bool lacks,
                 const struct step *t)
{
    struct serve *v = free_serve(e);
    bool same_ring = e->ring && m->ring_epoch == e->ring->value.epoch;
    MUTANT(old_snapshot, same_ring = e->ring != NULL);
    if (!same_ring)
        return KV_E_WRONG_RING;
    if (!v)
        return KV_E_OVERLOADED;
    v->to = from;
    v->member = m->from;
    v->id = m->id;
    v->lacks = lacks;
    switch (m->type) {
    case MSG_ROOTS: return begin_roots(e, v, m, t);
    case MSG_COMPARE: return begin_compare(e, v, m, t);
    default: KV_ASSERT(m->type == MSG_MERGE); return begin_merge(e, v, m, t);
    }
}

void serve_question(struct entropy *e, struct endpoint from, const struct message *m, bool lacks,
                    const struct step *t)
{
    e->counters.served++;
    entropy_received(e, false, m, 0, t->now.mono_us);
    int rc = begin(e, from, m, lacks, t);
    if (rc == KV_OK)
        return;
    e->counters.refused++;
    reply(e, from, m->type, m->id, rc, t);
}

void serve_stored(struct entropy *e, struct serve *v, const struct event *in, const struct step *t)
{
    switch ((enum serve_state)v->state) {
    case SERVE_ROOTS: on_tree(e, v, in, t); break;
    case SERVE_COMPARE: on_page(e, v, in, t); break;
    default: on_written(e, v, in, t);
    }
}
