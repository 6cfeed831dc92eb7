/* One linearizable node behind the pager's port. A request takes effect at once, and its answer takes a virtual millisecond. */
#ifndef TESTS_FAKE_STORE_H
#define TESTS_FAKE_STORE_H

#include <stdlib.h>

#include "base/absence.h"
#include "base/assert.h"
#include "base/hash.h"
#include "base/list.h"
#include "base/map.h"
#include "base/number.h"
#include "collection/pager/page_id.h"
#include "collection/pager/port.h"
#include "kv_gateway.h"
#include "model/clock.h"
#include "model/collection/collection.h"
#include "server/node/orphans/table.h"

#define FAKE_SCAN_ROWS 100U

struct fake_row {
    struct list link;
    struct buf key, value;
    struct kv_stamp stamp;
    uint64_t token, ttl_ms;
    bool live;
    bool is_undecided; /* Only a listing shows the row. */
};

struct fake_answer {
    struct list link;
    uint64_t due_ms;
    void (*wake)(void *arg);
    struct pager_order order;
    struct kv_result result;
    struct kv_scan_page page;
    uint32_t failed;
    struct buf bytes; /* A value, or the entries of a scan. */
};

static struct fake_store {
    struct map by_hash;
    struct list rows, answers;
    uint64_t now_ms, hlc;
    uint32_t requests[PAGER_SCAN + 1], listings, strict_puts, in_flight, most_in_flight;
    uint32_t refusals; /* So many requests for pages end with `refusal`. */
    int refusal;
    bool is_sloppy; /* Puts are unordered. */
    bool is_full, lacks_quorum, has_silent_member;
    struct bytes unwritable_key; /* Its conditional writes fail. */
    uint32_t scan_us;            /* What a scan reports as its duration. */
    struct orphan_table orphans;
} store;

static inline void must(int status)
{
    KV_ASSERT(status == KV_OK);
}

static inline struct fake_row *row_of(struct bytes key)
{
    struct fake_row *row = map_get(&store.by_hash, hash64(key));
    if (!row) {
        row = calloc(1, sizeof *row);
        KV_ASSERT(row);
        must(buf_set(&row->key, key));
        row->token = key_token(key);
        must(map_set(&store.by_hash, hash64(key), row));
        list_push_back(&store.rows, &row->link);
    }
    return row;
}

static inline struct kv_stamp next_stamp(void)
{
    store.hlc = hlc_next(store.hlc, store.now_ms);
    return (struct kv_stamp){store.hlc, 1};
}

static inline void row_set(struct fake_row *row, bool live, struct bytes value)
{
    buf_deinit(&row->value);
    must(buf_set(&row->value, value));
    orphan_table_note_row(&store.orphans, buf_bytes(&row->key),
                          collection_is_root(value) ? collection_counted_bytes(value) : 0, 0);
    row->live = live;
    row->stamp = next_stamp();
}

static inline bool row_is_page(const struct fake_row *row)
{
    struct page_id id;
    return row->live && page_key_split(buf_bytes(&row->key), &id).len &&
           guard_kind_of(&id) != GUARD_SCAN_RECORD;
}

static inline uint32_t count_pages(void)
{
    uint32_t count = 0;
    list_each (it, &store.rows)
        count += row_is_page(container_of(it, struct fake_row, link));
    return count;
}

static inline int fake_update(struct fake_row *row, const struct kv_update *u, uint64_t fence_hlc)
{
    struct fake_row old = *row;
    if (bytes_eq(buf_bytes(&row->key), store.unwritable_key))
        return KV_E_UNAVAILABLE;
    if ((u->condition == KV_IF_ABSENT && row->live) ||
        (u->condition == KV_IF_STAMP && row->stamp.hlc != u->stamp.hlc))
        return KV_E_CONDITION;
    row->live = u->what != KV_REMOVE;
    row->stamp = next_stamp();
    if (fence_hlc)
        row->stamp.hlc = max_u64(old.stamp.hlc + 1, fence_hlc);
    if (!row->live)
        buf_clear(&row->value);
    if (row->live || old.live)
        return KV_OK;
    row->stamp.origin = absence_id(row->stamp.hlc, absence_id(old.stamp.hlc, old.stamp.origin));
    return KV_E_NOT_FOUND;
}

static inline int fake_txn(struct fake_answer *a, const struct kv_txn *txn)
{
    for (; a->failed < txn->condition_count; a->failed++) {
        const struct kv_txn_condition *c = &txn->conditions[a->failed];
        const struct fake_row *row = row_of(bytes_of(c->key.data, c->key.len));
        if (row->live == (c->test == KV_TXN_ABSENT) ||
            (c->test == KV_TXN_VERSION && row->stamp.hlc != c->stamp.hlc))
            return KV_E_CONDITION;
    }
    for (uint32_t i = txn->write_count; i-- > 0;) {
        const struct kv_txn_write *w = &txn->writes[i];
        struct fake_row *row = row_of(bytes_of(w->key.data, w->key.len));
        row_set(row, !w->remove, bytes_of(w->value, w->value_len));
        row->ttl_ms = w->ttl_ms == KV_TTL_KEEP ? row->ttl_ms : w->ttl_ms;
        a->result.stamp = row->stamp;
    }
    return KV_OK;
}

static inline void add_entry(struct fake_answer *a, const struct fake_row *row, uint32_t value_len)
{
    struct kv_scan_entry entry = {
        .key = row->key.data, .key_len = row->key.len, .stamp = row->stamp, .value_len = value_len};
    must(buf_append(&a->bytes, bytes_of(&entry, sizeof entry)));
    a->page.next = (struct kv_cursor){row->token, entry.key, entry.key_len};
    a->page.entries = (const void *)a->bytes.data;
    a->page.count++;
}

/* The order of one key's pages does not matter, so they come as they were written. */
static inline void list_pages_of_key(struct fake_answer *a, const struct pager_order *o)
{
    struct list *it =
        o->after.key_len ? row_of(bytes_of(o->after.key, o->after.key_len))->link.next : store.rows.next;
    store.listings += !o->after.key_len;
    orphan_table_note_visit(&store.orphans, o->key, store.now_ms);
    for (; it != &store.rows && a->page.count < FAKE_SCAN_ROWS; it = it->next) {
        const struct fake_row *row = container_of(it, struct fake_row, link);
        if (bytes_starts_with(buf_bytes(&row->key), o->key) && row_is_page(row))
            add_entry(a, row, 0);
    }
    a->page.done = it == &store.rows;
}

static inline void list_all_pages(struct fake_answer *a, const struct pager_order *o)
{
    a->page.status = store.lacks_quorum ? KV_E_UNAVAILABLE : KV_OK;
    for (a->page.next = o->after; !store.lacks_quorum && !a->page.done && a->page.count < FAKE_SCAN_ROWS;) {
        const struct fake_row *next = NULL;
        list_each (it, &store.rows) {
            const struct fake_row *row = container_of(it, struct fake_row, link);
            if (row->token > a->page.next.token && (!next || row->token < next->token) && row->live &&
                collection_is_page_key(buf_bytes(&row->key)))
                next = row;
        }
        a->page.done = !next;
        if (next)
            add_entry(a, next, 0);
    }
}

static inline void list_orphans(struct fake_answer *a, const struct pager_order *o)
{
    struct arena arena;
    arena_init(&arena, SIZE_MAX / 2);
    struct msg_range range = {.after = {o->after.token, bytes_of(o->after.key, o->after.key_len)}};
    struct msg_range_page page = orphan_table_list(&store.orphans, &range, store.now_ms, &arena);
    for (uint32_t i = 0; i < page.count; i++)
        add_entry(a, row_of(page.entries[i].key), page.entries[i].row.raw_size);
    a->page.done = page.done;
    arena_deinit(&arena);
}

static inline void fake_scan(struct fake_answer *a, const struct pager_order *o)
{
    a->page = (struct kv_scan_page){
        .message = "", .complete = true, .all_answered = !store.has_silent_member, .us = store.scan_us};
    if (o->request.flags & KV_SCAN_ORPHANS)
        list_orphans(a, o);
    else
        (o->request.flags & KV_SCAN_PAGES_OF_KEY ? list_pages_of_key : list_all_pages)(a, o);
}

static inline int fake_request(struct fake_answer *a, const struct pager_order *o)
{
    struct fake_row *row = row_of(o->key);
    int status = o->op == PAGER_GET && (!row->live || row->is_undecided) ? KV_E_NOT_FOUND : KV_OK;
    if (store.refusals && collection_is_page_key(o->key)) {
        store.refusals--;
        return store.refusal;
    }
    if (store.is_full && o->op == PAGER_PUT)
        return KV_E_OVERLOADED;
    if (o->op == PAGER_UPDATE)
        status = fake_update(row, &o->update, o->fence_hlc);
    else if (o->op != PAGER_GET)
        row_set(row, o->op == PAGER_PUT, o->value);
    else if (row->live)
        must(buf_set(&a->bytes, buf_bytes(&row->value)));
    store.strict_puts += o->op == PAGER_PUT && (o->request.flags & KV_STRICT);
    a->result = (struct kv_result){.message = "",
                                   .value = a->bytes.data,
                                   .value_len = a->bytes.len,
                                   .stamp = row->stamp,
                                   .ttl_ms = row->ttl_ms,
                                   .unordered = store.is_sloppy};
    /* An expired row is not live, but still has its value. */
    if ((o->request.flags & KV_TOMBSTONE_VERSION) && (row->live || row->value.len))
        a->result.stamp = (struct kv_stamp){0};
    return status;
}

static inline struct fake_answer *answer_after(uint32_t ms)
{
    struct fake_answer *a = malloc(sizeof *a);
    KV_ASSERT(a);
    *a = (struct fake_answer){.due_ms = store.now_ms + ms, .result.message = ""};
    list_push_back(&store.answers, &a->link);
    return a;
}

static inline int fake_submit(void *context, const struct pager_order *order)
{
    struct fake_answer *a = answer_after(1);
    a->order = *order;
    store.requests[order->op]++;
    store.most_in_flight += ++store.in_flight > store.most_in_flight;
    if (order->op == PAGER_SCAN)
        fake_scan(a, order);
    else
        a->result.status = order->op == PAGER_TXN ? fake_txn(a, order->txn) : fake_request(a, order);
    return KV_OK;
}

static inline int fake_sleep(void *context, uint32_t ms, void (*wake)(void *arg), void *arg)
{
    struct fake_answer *a = answer_after(ms);
    a->wake = wake;
    a->order.arg = arg;
    return KV_OK;
}

static inline uint64_t fake_time_ms(void *context)
{
    return store.now_ms;
}

static const struct pager_port FAKE_PORT = {fake_submit, fake_sleep, fake_time_ms, NULL};

static inline void store_advance(void)
{
    store.now_ms++;
    list_each_safe (it, &store.answers) {
        struct fake_answer *a = container_of(it, struct fake_answer, link);
        if (a->due_ms > store.now_ms)
            continue;
        list_remove(it);
        store.in_flight -= !a->wake;
        if (a->wake)
            a->wake(a->order.arg);
        else if (a->order.op == PAGER_SCAN)
            a->order.on_scan(&a->page, a->order.arg);
        else if (a->order.op == PAGER_TXN)
            a->order.on_txn(&(struct kv_txn_result){.status = a->result.status,
                                                    .message = "",
                                                    .versions = &a->result.stamp,
                                                    .failed = a->failed},
                            a->order.arg);
        else
            a->order.on_result(&a->result, a->order.arg);
        buf_deinit(&a->bytes);
        free(a);
    }
}

static inline void store_open(void)
{
    store = (struct fake_store){.now_ms = UINT64_C(1700000000000), .scan_us = 1000};
    list_init(&store.rows);
    list_init(&store.answers);
}

static inline void store_close(void)
{
    while (!list_empty(&store.answers))
        store_advance();
    list_each (it, &store.rows) {
        buf_deinit(&container_of(it, struct fake_row, link)->key);
        buf_deinit(&container_of(it, struct fake_row, link)->value);
    }
    orphan_table_deinit(&store.orphans);
    map_deinit_freeing(&store.by_hash);
}

#endif
