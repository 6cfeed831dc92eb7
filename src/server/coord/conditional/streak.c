#include "server/coord/conditional/streak.h"

#include <stdlib.h>

#include "kv_error.h"
#include "model/deed.h"

static struct streak *slot(const struct streaks *all, uint64_t token)
{
    return &all->all[token * UINT64_C(0x9e3779b97f4a7c15) >> 52];
}
_Static_assert(STREAKS_MAX == 1u << (64 - 52), "the hash has as many bits");

static void drop(struct streaks *all, struct streak *s)
{
    if (!list_linked(&s->by_age))
        return;
    list_remove(&s->by_age);
    all->bytes -= blob_bytes(s->row.payload).len;
    row_release(&s->row);
}

static bool is_over(const struct streak *s, uint64_t hlc)
{
    return hlc > s->ballot.hlc + DEED_SPAN_HLC;
}

void streak_keep(struct streaks *all, uint64_t token, struct bytes key, uint64_t epoch, struct stamp ballot,
                 const struct row *row)
{
    size_t len = blob_bytes(row->payload).len;
    if (!all->all) {
        if (!(all->all = calloc(STREAKS_MAX, sizeof *all->all)))
            return;
        list_init(&all->by_age);
    }
    struct streak *s = slot(all, token);
    drop(all, s);
    if (len > STREAK_MAX_BYTES || buf_set(&s->key, key) != KV_OK)
        return;
    s->epoch = epoch;
    s->ballot = ballot;
    s->row = row_ref(row);
    list_push_back(&all->by_age, &s->by_age);
    all->bytes += len;
    for (;;) {
        struct streak *oldest = container_of(all->by_age.next, struct streak, by_age);
        if (all->bytes <= STREAKS_BYTES && !is_over(oldest, ballot.hlc))
            return;
        drop(all, oldest);
    }
}

struct row streak_take(struct streaks *all, uint64_t token, struct bytes key, uint64_t epoch, uint64_t hlc,
                       struct stamp *ballot)
{
    struct streak *s = all->all ? slot(all, token) : NULL;
    struct row row = row_absent();
    *ballot = (struct stamp){0, 0};
    if (!s || !list_linked(&s->by_age) || !bytes_eq(buf_bytes(&s->key), key))
        return row;
    if (s->epoch == epoch && !is_over(s, hlc)) {
        *ballot = s->ballot;
        row = row_ref(&s->row);
    }
    drop(all, s);
    return row;
}

void streaks_deinit(struct streaks *all)
{
    for (uint32_t i = 0; all->all && i < STREAKS_MAX; i++) {
        drop(all, &all->all[i]);
        buf_deinit(&all->all[i].key);
    }
    free(all->all);
    all->all = NULL;
}
