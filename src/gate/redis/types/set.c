/* Sets. */
#include "gate/redis/types/type.h"

void type_sadd(struct type_call *t)
{
    if (!type_open(t, COLLECTION_SET))
        return;
    uint32_t before = t->items.count;
    for (uint32_t i = 2; i < t->count; i++)
        if (!items_find(&t->items, t->words[i]))
            items_put(&t->items, (struct collection_item){.name = t->words[i]});
    t->changed = t->items.count > before;
    reply_integer(t->reply, t->items.count - before);
}

/* SISMEMBER, SMISMEMBER */
void type_sismember(struct type_call *t)
{
    if (!type_open_named(t, COLLECTION_SET))
        return;
    if (t->info->variant & VAR_MANY)
        reply_array(t->reply, t->count - 2);
    for (uint32_t i = 2; i < t->count; i++)
        reply_integer(t->reply, items_find(&t->items, t->words[i]) != NULL);
}

void type_smembers(struct type_call *t)
{
    if (!type_open(t, COLLECTION_SET))
        return;
    reply_set(t->reply, t->items.count);
    for (uint32_t i = 0; i < t->items.count; i++)
        reply_bytes(t->reply, items_at(&t->items, i)->name);
}

void type_spop(struct type_call *t)
{
    int64_t wanted = 1;
    if (t->count > 3) {
        type_syntax(t);
        return;
    }
    if ((t->count == 3 && !type_count(t, 2, &wanted)) || !type_open(t, COLLECTION_SET))
        return;
    uint32_t all = t->items.count, count = wanted < all ? (uint32_t)wanted : all;
    if (t->count == 3)
        reply_set(t->reply, count);
    else if (all == 0)
        reply_null(t->reply);
    /* All members are drawn before one is removed, so a run that misses a page draws the same ones. */
    const uint32_t *places = type_draw_places(t, count);
    struct bytes *members = places ? type_allocate(t, count * sizeof *members) : NULL;
    for (uint32_t i = 0; members && i < count; i++)
        members[i] = items_at(&t->items, places[i])->name;
    for (uint32_t i = 0; members && i < count && !items_lack_pages(&t->items); i++) {
        reply_bytes(t->reply, members[i]);
        (void)items_remove(&t->items, members[i]);
    }
    t->changed = count > 0;
}
