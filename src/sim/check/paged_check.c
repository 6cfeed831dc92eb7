/* The checker of the paged workload. It sees every request, so it can follow any root without asking the cluster. */
#include <stdlib.h>

#include "collection/pager/page_id.h"
#include "sim/check/settled.h"
#include "sim/workloads/paged_state.h"

/* ---- contents ---- */

static void remember(struct map *map, uint64_t key, const void *value, size_t size)
{
    if (!map_get(map, key))
        KV_ASSERT(map_set(map, key, memcpy(sim_must(malloc(size)), value, size)) == KV_OK);
}

struct contents paged_contents_of(const struct paged *p, struct bytes stored)
{
    const struct contents *known = map_get(&p->contents, hash64(stored));
    KV_ASSERT(known || stored.len == 0);
    return stored.len ? *known : (struct contents){0};
}

void paged_check_read(struct paged *p, struct bytes stored, struct bytes assembled)
{
    struct contents found = {0};
    struct collection in;
    struct collection_item item;
    bool opens = collection_open(assembled, &in) == p->kind;
    while (opens && collection_next(&in, &item))
        found.values[item.name.data[0] - 'a'] =
            p->kind == COLLECTION_SORTED ? (uint8_t)item.score : item.value.data[0];
    const struct contents *written =
        map_get(&p->contents, hash64(stored.len ? stored : bytes_of(&found, sizeof found)));
    p->run->result->judged++;
    if (!opens || !written || memcmp(written, &found, sizeof found) != 0)
        run_violated(p->run, "whole", "a read has returned %u items that differ from what was written",
                     collection_count(assembled));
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
    struct page_record *record = sim_must(page_set_note(&p->pages, key, &id));
    const struct ring *ring = sim_ring(p->sim);
    KV_ASSERT(!ring || ring_partition(ring, key_token(key)) == ring_partition(ring, key_token(order->key)));
    if (order->op == PAGER_DEL)
        remember(&p->deletions, record->hash, &p->sim->now_us, sizeof p->sim->now_us);
    else if (page_set_keep(&p->pages, record, order->value) != KV_OK ||
             !bytes_eq(blob_bytes(record->page), order->value))
        run_violated(p->run, "whole", "two pages of %.*s have the same id", (int)key.len,
                     (const char *)key.data);
}

void paged_check_order(struct paged_client *c, const struct pager_order *order)
{
    struct paged *p = c->paged;
    struct bytes value = order->value;
    if (order->txn && order->txn->write_count)
        value = bytes_of(order->txn->writes[0].value, order->txn->writes[0].value_len);
    if (collection_is_page_key(order->key) && (order->op == PAGER_PUT || order->op == PAGER_DEL)) {
        note_page(p, order);
    } else if (value.len) {
        remember(&p->contents, hash64(value), &c->intended, sizeof c->intended);
        remember(&p->contents, hash64(bytes_of(&c->intended, sizeof c->intended)), &c->intended,
                 sizeof c->intended);
        paged_check_decided(p, value, 0); /* A write that will fail may reach deleted pages. */
    }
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
    if (key.len == 0 || (row->flags & ROW_TOMBSTONE))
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
    for (uint32_t i = 1; i <= p->sim->config.nodes; i++)
        if (is_member(p->sim, i))
            sim_store_each(sim_store(p->sim, i), count_row, &g);
    return g.rows;
}
