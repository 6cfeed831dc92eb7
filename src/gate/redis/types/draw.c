/* HRANDFIELD, SRANDMEMBER, ZRANDMEMBER: one member, so many different ones, or with a negative count so many of which some
 * may be the same. */
#include <inttypes.h>
#include <stdlib.h>

#include "gate/redis/types/type.h"
#include "gate/word.h"
#include "kv_error.h"
#include "model/collection/expiry.h"

#define DRAWS_MAX 100000u /* For a negative count, which the size of the collection does not limit. */
#define SKIPS_MAX 32U

struct draw {
    int64_t count;
    bool several, values;
};

static bool parse(struct type_call *t, struct draw *d)
{
    const char *option = t->info->group == GROUP_HASH         ? "withvalues"
                         : t->info->group == GROUP_SORTED_SET ? "withscores"
                                                              : NULL;
    d->several = t->count > 2;
    d->values = t->count == 4 && option && word_is(t->words[3], option);
    if (!option && t->count > 3) {
        type_syntax(t);
        return false;
    }
    if (d->several && !type_number(t, 2, &d->count))
        return false;
    if (d->count == INT64_MIN) {
        reply_error(t->reply, "ERR value is out of range, value must between %" PRId64 " and %" PRId64,
                    -INT64_MAX, INT64_MAX);
        return false;
    }
    if (t->count > 4 || (t->count == 4 && !d->values)) {
        type_syntax(t);
        return false;
    }
    if (d->values && (d->count < -INT64_MAX / 2 || d->count > INT64_MAX / 2)) {
        reply_error(t->reply, "ERR value is out of range");
        return false;
    }
    return true;
}

static void say(struct type_call *t, const struct draw *d, const struct collection_item *item)
{
    if (d->values && t->reply->resp3)
        reply_array(t->reply, 2);
    reply_bytes(t->reply, item->name);
    if (d->values && t->items.kind == COLLECTION_HASH)
        reply_bytes(t->reply, item->value);
    else if (d->values)
        reply_double(t->reply, item->score);
}

static void begin(struct type_call *t, const struct draw *d, uint64_t count)
{
    reply_array(t->reply, d->values && !t->reply->resp3 ? 2 * count : count);
}

static uint32_t draw_place(struct type_call *t)
{
    for (uint32_t attempt = 0; attempt < 64 * SKIPS_MAX && !t->items.failed; attempt++) {
        uint32_t place = (uint32_t)prng_below(t->random, t->items.count);
        if (!t->items.root || !expiry_has_passed(items_at(&t->items, place)->expires_ms, t->items.now_ms))
            return place;
    }
    t->items.failed = true; /* Only a corrupt index can hide so many expired fields. */
    return 0;
}

/* Each may come again. */
static void draw_any(struct type_call *t, const struct draw *d)
{
    uint64_t count = t->items.count ? -(uint64_t)d->count : 0;
    if (count > DRAWS_MAX) {
        reply_refuse(t->reply, REFUSAL_OVERLOADED, "a negative count is limited to %u members", DRAWS_MAX);
        return;
    }
    begin(t, d, count);
    for (uint64_t i = 0; i < count && !t->reply->failed; i++)
        say(t, d, items_at(&t->items, draw_place(t)));
}

/* A bit for each place is cheap even in a large collection. Drawing all n places takes n ln n attempts. */
const uint32_t *type_draw_places(struct type_call *t, uint32_t count)
{
    uint32_t all = t->items.count, *places = type_allocate(t, count * sizeof *places);
    uint8_t *drawn = count > 1 ? calloc(all / 8 + 1, 1) : NULL;
    t->items.failed |= count > 1 && !drawn;
    for (uint64_t i = 0, attempts = 0; i < count && !t->items.failed; attempts++) {
        t->items.failed = attempts > 64 * (uint64_t)all;
        uint32_t place = draw_place(t);
        if (drawn && (drawn[place / 8] >> place % 8 & 1))
            continue;
        if (drawn)
            drawn[place / 8] |= (uint8_t)(1 << place % 8);
        places[i++] = place;
    }
    free(drawn);
    return t->items.failed ? NULL : places;
}

static void draw_distinct(struct type_call *t, const struct draw *d)
{
    uint32_t count = d->count < t->items.count ? (uint32_t)d->count : t->items.count;
    const uint32_t *places = type_draw_places(t, count);
    begin(t, d, count);
    for (uint32_t i = 0; places && i < count; i++)
        say(t, d, items_at(&t->items, places[i]));
}

void type_draw(struct type_call *t)
{
    struct draw d = {0};
    if (!parse(t, &d) || !type_open(t, type_kind(t)))
        return;
    /* A few draws skip the expired fields of a paged hash, unless nearly all fields have expired. */
    uint32_t live = t->items.count - items_count_expired(&t->items);
    if (live <= t->items.count / SKIPS_MAX || d.count > live / 2 || llabs(d.count) > SKIPS_MAX)
        items_expire(&t->items, UINT32_MAX);
    if (items_status(&t->items) != KV_OK)
        return;
    uint32_t all = t->items.count;
    if (!d.several && all == 0) {
        reply_null(t->reply);
    } else if (!d.several) {
        say(t, &d, items_at(&t->items, draw_place(t)));
    } else if (d.count < 0) {
        draw_any(t, &d);
    } else {
        draw_distinct(t, &d);
    }
}
