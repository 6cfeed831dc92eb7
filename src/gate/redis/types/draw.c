/* HRANDFIELD, SRANDMEMBER, ZRANDMEMBER: one member, so many different ones, or with a negative count so many of which some
 * may be the same. */
#include <inttypes.h>
#include <stdlib.h>

#include "gate/redis/types/type.h"
#include "gate/word.h"

#define DRAWS_MAX 100000u /* For a negative count, which the size of the collection does not limit. */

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
        say(t, d, items_at(&t->items, (uint32_t)prng_below(t->random, t->items.count)));
}

/* A partial Fisher-Yates shuffle of the places. A slot holds its distance from the identity, so calloc initialises it. */
static void draw_distinct(struct type_call *t, const struct draw *d)
{
    uint32_t all = t->items.count, count = d->count < all ? (uint32_t)d->count : all;
    uint32_t *moved = calloc((size_t)all + 1, sizeof *moved);
    t->items.failed |= !moved;
    begin(t, d, count);
    for (uint32_t i = 0; moved && i < count; i++) {
        uint32_t slot = i + (uint32_t)prng_below(t->random, all - i);
        say(t, d, items_at(&t->items, slot ^ moved[slot]));
        moved[slot] = i ^ moved[i] ^ slot;
    }
    free(moved);
}

void type_draw(struct type_call *t)
{
    struct draw d = {0};
    if (!parse(t, &d) || !type_open(t, type_kind(t)))
        return;
    uint32_t all = t->items.count;
    if (!d.several && all == 0) {
        reply_null(t->reply);
    } else if (!d.several) {
        say(t, &d, items_at(&t->items, (uint32_t)prng_below(t->random, all)));
    } else if (d.count < 0) {
        draw_any(t, &d);
    } else {
        draw_distinct(t, &d);
    }
}
