/* The checker of the paged workload. It sees every request, so it can follow any root without asking the cluster. */
#include <stdlib.h>

#include "collection/pager/page_id.h"
#include "sim/check/settled.h"
#include "sim/workloads/paged_state.h"

/* ---- replies ---- */

struct all_pages {
    struct page_source source;
    const struct page_set *set;
};

static struct bytes find_page(struct page_source *source, struct bytes key, const struct page_id *id,
                              enum page_need need, struct arena *arena)
{
    (void)need, (void)arena;
    const struct page_record *record =
        page_set_find(container_of(source, struct all_pages, source)->set, key, id);
    return record ? blob_bytes(record->page) : (struct bytes){0};
}

/* Returns the writer 0 unless the items match their seal. */
static struct paged_seal open_whole(const struct paged *p, struct bytes value)
{
    struct arena arena;
    struct all_pages pages = {{.find = find_page}, &p->pages};
    arena_init(&arena, SIZE_MAX / 2);
    struct items items = {.arena = &arena, .kind = p->kind, .pages = &pages.source};
    bool whole = items_read(&items, value) == KV_OK && paged_is_sealed(&items);
    struct paged_seal seal = whole ? paged_seal_of(&items) : (struct paged_seal){0};
    arena_deinit(&arena);
    return seal;
}

uint32_t paged_check_read(struct paged *p, struct bytes stored, struct bytes assembled)
{
    struct paged_seal found = open_whole(p, assembled), written = stored.len ? open_whole(p, stored) : found;
    p->run->result->judged++;
    if (!found.writer || collection_is_root(assembled) || memcmp(&written, &found, sizeof found) != 0)
        run_violated(p->run, "whole", "a read has returned %u items that differ from what was written",
                     collection_count(assembled));
    return found.writer;
}

/* A run that collects tombstones does so much sooner than WATCH assumes. */
static void check_reply(const struct paged_command *c)
{
    struct paged *p = c->gateway->paged;
    uint32_t watched = c->accesses[0].key,
             seen = c->watches.count ? paged_op(p, c->number)->reads[watched] : 0;
    KV_ASSERT(c->run.resume);
    for (uint32_t key = 0; key < PAGED_KEYS; key++)
        if (c->run.wrong_ttls >> key & 1U)
            p->breaches[key] = "a command has seen a value with the wrong TTL";
    for (uint32_t n = c->number + 1; seen && n <= p->ops.len / sizeof(struct serial_op); n++) {
        const struct serial_op *op = paged_op(p, n);
        bool preceded =
            n == seen || (op->outcome == SERIAL_DONE && op->end_us < c->exec_us && !p->run->purges);
        if (preceded && op->writes[watched] == SERIAL_PUT && op->start_us > c->watched_us)
            p->breaches[watched] = "a transaction has run although its watched key was written";
    }
}

static void prove(struct paged *p, struct paged_proof *proofs, struct kv_key name, enum dependency checks)
{
    for (uint32_t key = 0; key < PAGED_KEYS; key++)
        if (bytes_eq(paged_key(key), bytes_of(name.data, name.len)))
            proofs[key] = (struct paged_proof){p->requests, p->sim->now_us, checks};
}

void paged_note_proofs(struct paged *p, struct paged_proof *proofs, const struct pager_order *order)
{
    static const enum dependency BY_TEST[] = {[KV_TXN_ABSENT] = DEPENDS_ON_VALUE,
                                              DEPENDS_ON_PRESENCE,
                                              DEPENDS_ON_HISTORY,
                                              DEPENDS_ON_VALUE,
                                              DEPENDS_ON_HISTORY};
    const struct kv_txn *txn = order->txn ? order->txn : &(struct kv_txn){0};
    bool exact = order->update.what == KV_READ || order->update.condition == KV_IF_STAMP;
    p->requests++;
    prove(p, proofs, (struct kv_key){order->key.data, order->key.len},
          exact                                     ? DEPENDS_ON_HISTORY
          : order->update.condition == KV_IF_ABSENT ? DEPENDS_ON_VALUE
                                                    : DEPENDS_ON_NOTHING);
    for (uint32_t i = 0; i < txn->write_count; i++)
        prove(p, proofs, txn->writes[i].key, DEPENDS_ON_NOTHING);
    for (uint32_t i = 0; i < txn->condition_count; i++)
        prove(p, proofs, txn->conditions[i].key, BY_TEST[txn->conditions[i].test]);
    for (uint32_t i = 0; i < txn->read_count; i++)
        prove(p, proofs, txn->reads[i], DEPENDS_ON_HISTORY);
}

/* The history shows a missing check only if another write happens to fall into the gap. */
void paged_check_round(struct paged *p, const struct step_state *step)
{
    const struct list *members = round_members(step);
    const struct paged_proof *proofs = step->host;
    uint64_t request = 0;
    p->sim->tally.counts[TALLY_SHARED_ROUND] += members->next != members->prev;
    list_each (it, members) {
        const struct paged_command *c = container_of(it, struct paged_command, member.link);
        const struct serial_op *op = paged_op(p, c->number);
        check_reply(c);
        for (uint32_t key = 0; key < PAGED_KEYS; key++) {
            enum dependency needs = op->reads[key] >= SERIAL_PRESENT ? DEPENDS_ON_PRESENCE : DEPENDS_ON_VALUE;
            needs = c->watches.count && key == c->accesses[0].key ? DEPENDS_ON_HISTORY : needs;
            if (!op->reads[key] && !op->writes[key])
                continue;
            request = request ? request : proofs[key].request;
            const char *fault = proofs[key].sent_us < op->start_us
                                    ? "has not requested that key since the operation arrived"
                                : proofs[key].request != request ? "has not requested all keys together"
                                : op->reads[key] && proofs[key].checks < needs
                                    ? "has committed without a sufficient condition on that key"
                                    : NULL;
            if (!fault || run_failed(p->run))
                continue;
            observe_violation(p->sim, "serial", paged_key(key), 0, 0);
            run_violated(p->run, "serial", "at %.3f ms gateway %u answers operation #%u on %s, but %s",
                         (double)p->sim->now_us / 1e3, (unsigned)(c->gateway - p->clients) + 1, c->number,
                         (const char *)paged_key(key).data, fault);
        }
    }
}

void paged_check_history(struct paged *p)
{
    uint32_t count = (uint32_t)(p->ops.len / sizeof(struct serial_op));
    for (uint32_t key = 0; key < PAGED_KEYS; key++) {
        if (p->breaches[key] && !(p->exempt >> key & 1U))
            run_violated(p->run, "serial", "%s: %s", (const char *)paged_key(key).data, p->breaches[key]);
        for (uint32_t n = 1; n <= count && p->exempt >> key & 1U; n++)
            paged_op(p, n)->reads[key] = paged_op(p, n)->writes[key] = 0;
    }
    struct serial_verdict v = serial_check(&(struct serial_history){(const void *)p->ops.data, count, 0});
    p->run->result->judged += v.judged;
    if (!v.what || run_failed(p->run))
        return;
    observe_violation(p->sim, "serial", paged_key(v.key), 0, 0);
    run_violated(p->run, "serial", "on %s, operation #%u %s; see also #%u in the trace",
                 (const char *)paged_key(v.key).data, v.op, v.what, v.other);
}

/* A put in the same millisecond as the key's latest write is concurrent with that write, and may lose. */
const struct quiet_key *paged_find_erased_put(const struct paged *p)
{
    for (const struct quiet_key *q = p->quiet; q < p->quiet + p->quiet_count; q++)
        if (q->put_hlc > q->written_hlc + hlc_from_ms(1) && !q->has_lost_copy &&
            !bytes_eq(buf_bytes(&q->value), bytes_str(q->name)))
            return q;
    return NULL;
}

/* ---- pages ---- */

struct inspection {
    struct paged *paged;
    struct bytes key;
    uint64_t since_us;
};

static int inspect_page(const struct page_id *id, bool is_leaf, void *arg)
{
    (void)is_leaf;
    const struct inspection *in = arg;
    struct paged *p = in->paged;
    uint8_t room[KV_KEY_MAX_BYTES];
    struct settled replicas;
    struct page_record *record = page_set_find(&p->pages, in->key, id);
    const uint64_t *deleted_us = record ? map_get(&p->deletions, record->hash) : NULL;
    const char *fault = NULL;
    if (!record)
        fault = "was never written";
    else if (deleted_us && *deleted_us < in->since_us)
        fault = "a collector has deleted";
    else if (!deleted_us &&
             settled_broken(p->sim, page_key_of(in->key, id, room), (struct stamp){0}, &replicas))
        fault = "a majority of its replicas lacks";
    if (fault) {
        run_violated(p->run, "whole", "at %.3f ms a root of %.*s reaches a page that %s",
                     (double)p->sim->now_us / 1e3, (int)in->key.len, (const char *)in->key.data, fault);
        return KV_E_CORRUPT;
    }
    record->walk = p->pages.walks;
    return page_each_child(blob_bytes(record->page), inspect_page, arg);
}

void paged_check_decided(struct paged *p, struct bytes value, uint64_t since_us)
{
    if (collection_is_root(value))
        (void)root_each_child(value, inspect_page, &(struct inspection){p, root_key(value), since_us});
}

static void note_page(struct paged *p, const struct pager_order *order)
{
    struct page_id id;
    struct bytes key = page_key_split(order->key, &id);
    if (guard_kind_of(&id) == GUARD_SCAN_RECORD)
        return;
    struct page_record *record = sim_must(page_set_note(&p->pages, key, &id));
    const struct ring *ring = sim_ring(p->sim);
    KV_ASSERT(!ring || ring_partition(ring, key_token(key)) == ring_partition(ring, key_token(order->key)));
    if (order->op == PAGER_DEL && !map_get(&p->deletions, record->hash))
        KV_ASSERT(map_set(&p->deletions, record->hash,
                          memcpy(sim_must(malloc(sizeof(uint64_t))), &p->sim->now_us, sizeof(uint64_t))) ==
                  KV_OK);
    if (order->op == PAGER_PUT && (page_set_keep(&p->pages, record, order->value) != KV_OK ||
                                   !bytes_eq(blob_bytes(record->page), order->value)))
        run_violated(p->run, "whole", "two pages of %.*s have the same id", (int)key.len,
                     (const char *)key.data);
}

/* The name of a ticket begins with the name of its key. */
static void check_root(struct paged *p, const struct pager_order *order, struct bytes value,
                       uint64_t since_us)
{
    bool guarded = !collection_is_root(value) || order->update.condition == KV_IF_STAMP;
    for (uint32_t i = 0; !guarded && order->txn && i < order->txn->condition_count; i++) {
        const struct kv_txn_condition *c = &order->txn->conditions[i];
        guarded = c->test == KV_TXN_VERSION &&
                  bytes_starts_with(bytes_of(c->key.data, c->key.len), root_key(value));
    }
    if (!guarded)
        run_violated(p->run, "whole", "the write of a root requires neither a version nor a ticket");
    paged_check_decided(p, value, since_us);
}

void paged_check_written(struct paged *p, const struct pager_order *order, uint64_t since_us)
{
    check_root(p, order, order->value, since_us);
    for (uint32_t i = 0; order->txn && i < order->txn->write_count; i++)
        check_root(p, order, bytes_of(order->txn->writes[i].value, order->txn->writes[i].value_len),
                   since_us);
}

void paged_check_order(struct paged *p, const struct pager_order *order)
{
    if (collection_is_page_key(order->key) && (order->op == PAGER_PUT || order->op == PAGER_DEL))
        note_page(p, order);
    else
        paged_check_written(p, order, 0); /* A write that will fail may reach deleted pages. */
}

/* ---- garbage ---- */

struct garbage {
    struct paged *paged;
    uint32_t rows;
};

static bool is_member(struct sim *s, uint32_t node)
{
    return sim_node(s, node) && sim_member(s, node);
}

/* A replica that has missed a deletion is left to anti-entropy. */
static void count_row(struct bytes page_key, const struct row *row, void *arg)
{
    struct garbage *g = arg;
    struct sim *s = g->paged->sim;
    struct page_id id;
    struct bytes key = page_key_split(page_key, &id);
    if (key.len == 0 || guard_kind_of(&id) == GUARD_SCAN_RECORD || (row->flags & ROW_TOMBSTONE))
        return;
    for (uint32_t i = 1; i <= s->config.nodes; i++) {
        const struct row *other = is_member(s, i) ? sim_store_row(sim_store(s, i), page_key) : NULL;
        if (other && stamp_cmp(other->stamp, row->stamp) > 0)
            return;
    }
    const struct page_record *record = page_set_find(&g->paged->pages, key, &id);
    g->rows += !record || record->walk != g->paged->pages.walks;
}

uint32_t paged_count_garbage(struct paged *p, const struct paged_row rows[PAGED_KEYS])
{
    struct garbage g = {.paged = p};
    p->pages.walks++;
    for (uint32_t i = 0; i < PAGED_KEYS; i++)
        paged_check_decided(p, buf_bytes(&rows[i].value), 0);
    for (uint32_t i = 0; i < p->quiet_count; i++)
        paged_check_decided(p, buf_bytes(&p->quiet[i].value), 0);
    for (uint32_t i = 1; i <= p->sim->config.nodes; i++)
        if (is_member(p->sim, i))
            sim_store_each(sim_store(p->sim, i), count_row, &g);
    return g.rows;
}
