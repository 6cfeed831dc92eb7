/* See sorter.h. */
#include "server/storage/engine/sorter.h"

#include <stdlib.h>

#include "kv_error.h"
#include "server/storage/engine/layout.h"

#define STEP_CHAINS (SORTER_CHAINS / SORTER_STEPS)
#define COPY_BYTES  4096u /* at a time: the writer waits for the lock meanwhile */

/* Packs in here were checked when they were made or read. */
static struct bytes key_of(const struct sorter_link *l)
{
    return bytes_of(l->packed + PACK_ROW_EXTRA_BYTES, be32_get(l->packed));
}

static struct bytes row_of(const struct sorter_link *l)
{
    struct bytes key = key_of(l);
    return bytes_of(key.data + key.len, be32_get(l->packed + 4));
}

/* In the order of the engine's keys. */
static int link_cmp(const struct sorter_link *l, uint64_t token, struct bytes key)
{
    return l->token != token ? (l->token < token ? -1 : 1) : bytes_cmp(key_of(l), key);
}

void sorter_init(struct sorter *t)
{
    pthread_mutex_init(&t->lock, NULL);
    list_init(&t->entries);
}

void sorter_deinit(struct sorter *t)
{
    sorter_clear(t);
    pthread_mutex_destroy(&t->lock);
}

struct sorter_entry *sorter_entry_create(uint32_t count, size_t pack_bytes)
{
    struct sorter_entry *entry = malloc(sizeof *entry + count * sizeof *entry->links + pack_bytes);
    if (entry)
        *entry = (struct sorter_entry){
            .pack = (uint8_t *)(entry->links + count), .pack_bytes = pack_bytes, .count = count};
    return entry;
}

/* ---- the hand */

static uint32_t chains_until(const struct sorter *t, uint64_t hand)
{
    uint64_t steps = hand - t->hand;
    return (uint32_t)(steps < SORTER_STEPS ? steps : SORTER_STEPS) * STEP_CHAINS;
}

static uint32_t chain_behind_hand(const struct sorter *t, uint32_t distance)
{
    return (uint32_t)((t->hand * STEP_CHAINS + distance) % SORTER_CHAINS);
}

/* The rows were written long ago, and lie all over the entries: they are fetched side by side. */
static void expect_step(struct sorter_link *const *chains)
{
    for (uint32_t i = 0; i < STEP_CHAINS; i++)
        __builtin_prefetch(chains[i]);
    for (uint32_t i = 0; i < STEP_CHAINS; i++)
        for (const struct sorter_link *l = chains[i]; l; l = l->next)
            for (size_t line = 0; line < 192; line += 64)
                __builtin_prefetch(l->packed + line);
}

void sorter_passing(const struct sorter *t, uint64_t hand, sorter_visit *visit, void *arg)
{
    for (uint32_t i = 0, count = chains_until(t, hand); i < count; i++) {
        struct sorter_link *const *chain = &t->chains[chain_behind_hand(t, i)];
        if (i % STEP_CHAINS == 0)
            expect_step(chain);
        for (const struct sorter_link *l = *chain; l; l = l->next)
            visit(arg, l->token, key_of(l), row_of(l));
    }
}

/* Under the lock. The hand moves first: a reader that finds no rows here, without the lock, sees that it has. */
static void move_hand(struct sorter *t, uint64_t hand)
{
    uint32_t first = chain_behind_hand(t, 0), count = chains_until(t, hand), gone = 0;
    t->hand = hand;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t chain = (first + i) % SORTER_CHAINS;
        gone += t->lengths[chain];
        t->lengths[chain] = 0;
        t->chains[chain] = NULL;
    }
    t->rows -= gone;
}

/* ---- rows that come */

/* Whether its key had none. */
static bool insert(struct sorter *t, struct sorter_link *l)
{
    uint32_t chain = sorter_chain(l->token);
    struct sorter_link **at = &t->chains[chain];
    int order = 1;
    while (*at && (order = link_cmp(*at, l->token, key_of(l))) < 0)
        at = &(*at)->next;
    if (*at && order == 0) {
        l->next = (*at)->next;
        *at = row_merge_encoded(row_of(*at), row_of(l)) ? l : *at;
        return false;
    }
    l->next = *at;
    *at = l;
    t->lengths[chain]++;
    return true;
}

void sorter_add(struct sorter *t, struct sorter_entry *entry)
{
    const uint8_t *packed = entry->pack;
    uint32_t added = 0;
    for (struct sorter_link *l = entry->links; l < entry->links + entry->count; l++) {
        l->packed = packed;
        l->token = key_token(key_of(l));
        packed = row_of(l).data + row_of(l).len;
        __builtin_prefetch(&t->chains[sorter_chain(l->token)]);
    }
    for (uint32_t i = 0; i < entry->count; i++)
        __builtin_prefetch(t->chains[sorter_chain(entry->links[i].token)]);
    list_push_back(&t->entries, &entry->link);
    pthread_mutex_lock(&t->lock);
    move_hand(t, entry->hand);
    for (uint32_t i = 0; i < entry->count; i++)
        added += insert(t, &entry->links[i]);
    t->rows += added;
    pthread_mutex_unlock(&t->lock);
}

void sorter_trim(struct sorter *t)
{
    while (!list_empty(&t->entries) &&
           sorter_entry_done(container_of(t->entries.next, struct sorter_entry, link), t->hand))
        free(container_of(list_pop_front(&t->entries), struct sorter_entry, link));
}

void sorter_clear(struct sorter *t)
{
    if (list_empty(&t->entries))
        return;
    pthread_mutex_lock(&t->lock);
    move_hand(t, t->hand + SORTER_STEPS);
    pthread_mutex_unlock(&t->lock);
    sorter_trim(t);
}

/* ---- readers */

static const struct sorter_link *find(const struct sorter *t, uint64_t token, struct bytes key)
{
    const struct sorter_link *l = t->chains[sorter_chain(token)];
    while (l && link_cmp(l, token, key) != 0)
        l = l->next;
    return l;
}

struct row sorter_peek(const struct sorter *t, uint64_t token, struct bytes key)
{
    const struct sorter_link *l = find(t, token, key);
    struct row header;
    return l && row_decode_header(row_of(l), &header) == KV_OK ? header : row_absent();
}

int sorter_get(struct sorter *t, uint64_t token, struct bytes key, bool stamp_only, struct row *out)
{
    int status = KV_OK;
    *out = row_absent();
    if (t->rows == 0)
        return KV_OK;
    pthread_mutex_lock(&t->lock);
    const struct sorter_link *l = find(t, token, key);
    if (l)
        status = stamp_only ? row_decode_header(row_of(l), out) : row_decode(row_of(l), out);
    pthread_mutex_unlock(&t->lock);
    return status;
}

static int copy_row(const struct sorter_link *l, struct buf *out)
{
    struct bytes key = key_of(l), row = row_of(l);
    bool failed = buf_append_be32(out, (uint32_t)(TOKEN_BYTES + key.len)) || buf_append_be64(out, l->token) ||
                  buf_append(out, key) || buf_append_be32(out, (uint32_t)row.len) || buf_append(out, row);
    return failed ? KV_E_NO_MEMORY : KV_OK;
}

int sorter_copy(struct sorter *t, uint32_t *chain, uint32_t end, struct buf *out)
{
    int status = KV_OK;
    if (t->rows == 0) {
        *chain = end;
        return KV_OK;
    }
    pthread_mutex_lock(&t->lock);
    for (; *chain < end && out->len < COPY_BYTES && status == KV_OK; ++*chain)
        for (const struct sorter_link *l = t->chains[*chain]; l && status == KV_OK; l = l->next)
            status = copy_row(l, out);
    pthread_mutex_unlock(&t->lock);
    return status;
}
