/* Parts of sorted sets: by place, by score, or by name among those of one score. */
#include <math.h>
#include <stdlib.h>

#include "gate/redis/types/type.h"
#include "gate/word.h"

#define SCORE_MAX_BYTES 512u /* of a word that can be one */

enum by { BY_PLACE, BY_SCORE, BY_NAME };

/* One end of a range. */
struct bound {
    bool excluded;
    int infinite; /* -1, 1: before or behind all names */
    double score;
    struct bytes name;
    int64_t place;
};

struct range {
    enum by by;
    bool back, scores;
    struct bound from, to; /* the lower one, and the upper one */
    int64_t skip, most;    /* LIMIT; most -1: all */
};

static bool read_bound(struct type_call *t, enum by by, struct bytes word, struct bound *b)
{
    char text[SCORE_MAX_BYTES + 1], *end;
    *b = (struct bound){0};
    if (by == BY_PLACE) {
        if (word_integer(word, &b->place))
            return true;
        reply_error(t->reply, "ERR value is not an integer or out of range");
        return false;
    }
    if (by == BY_NAME) {
        b->excluded = word.len && word.data[0] == '(';
        b->infinite = word.len == 1 ? (word.data[0] == '+') - (word.data[0] == '-') : 0;
        if (b->infinite || b->excluded || (word.len && word.data[0] == '[')) {
            b->name = b->infinite ? word : bytes_of(word.data + 1, word.len - 1);
            return true;
        }
        reply_error(t->reply, "ERR min or max not valid string range item");
        return false;
    }
    b->excluded = word.len && word.data[0] == '(';
    word = bytes_of(word.data + b->excluded, word.len - b->excluded);
    if (word.len <= SCORE_MAX_BYTES) {
        if (word.len)
            memcpy(text, word.data, word.len);
        text[word.len] = 0;
        b->score = strtod(text, &end);
        if (!*end && !isnan(b->score))
            return true;
    }
    reply_error(t->reply, "ERR min or max is not a float");
    return false;
}

/* ---- which items are in it ---- */

/* Whether a name lies below a bound, or with `or_at` also at it. */
static bool is_below(struct bytes name, const struct bound *b, bool or_at)
{
    return (b->infinite ? -b->infinite : bytes_cmp(name, b->name)) < or_at;
}

/* Skips the items from `place` on that lie below a bound, or with `or_at` also at it. Names are in order only among equal scores,
 * so a range by name over different scores takes a linear search. */
static uint32_t skip_items(struct items *items, enum by by, const struct bound *b, bool or_at, uint32_t place)
{
    if (items->count == 0 || b->infinite > 0 || (or_at && b->score == INFINITY))
        return items->count;
    if (by == BY_SCORE) {
        struct collection_item lowest = {.score = or_at ? nextafter(b->score, INFINITY) : b->score};
        return (uint32_t)max_u64(place, items_place(items, &lowest));
    }
    struct collection_item lowest = {.name = b->name, .score = items_at(items, 0)->score};
    bool ordered = lowest.score == items_at(items, items->count - 1)->score;
    if (ordered && !b->infinite)
        place = (uint32_t)max_u64(place, items_place(items, &lowest));
    uint32_t end = ordered || items_lack_pages(items) ? min_u32(place + 1, items->count) : items->count;
    while (place < end && (is_below(items_at(items, place)->name, b, or_at) || items_lack_pages(items)))
        place++;
    return place;
}

/* The items that are in it: from *first, *count of them. */
static void find(struct items *items, const struct range *r, uint32_t *first, uint32_t *count)
{
    uint32_t last = 0, all = items->count;
    *first = *count = 0;
    if (r->by == BY_PLACE) {
        if (type_range(r->from.place, r->to.place, all, first, &last))
            *count = last - *first + 1;
        if (r->back && *count)
            *first = all - 1 - last;
        return;
    }
    *first = skip_items(items, r->by, &r->from, r->from.excluded, 0);
    *count = skip_items(items, r->by, &r->to, !r->to.excluded, *first) - *first;
    if (items_lack_pages(items)) /* The ends are guesses, and the pages between them may not be needed. */
        *count = 0;
}

/* ---- ZCOUNT, ZLEXCOUNT ---- */

void type_zcount(struct type_call *t)
{
    struct range r = {.by = (t->info->variant & VAR_BY_LEX) ? BY_NAME : BY_SCORE};
    uint32_t first, count;
    if (!read_bound(t, r.by, t->words[2], &r.from) || !read_bound(t, r.by, t->words[3], &r.to) ||
        !type_open(t, COLLECTION_SORTED))
        return;
    find(&t->items, &r, &first, &count);
    reply_integer(t->reply, count);
}

/* ---- ZRANGE and its kin: some have their options in their names ---- */

static bool parse_options(struct type_call *t, bool any, struct range *r)
{
    for (uint32_t i = 4; i < t->count; i++) {
        struct bytes word = t->words[i];
        if (!t->stores && word_is(word, "withscores")) {
            r->scores = true;
        } else if (word_is(word, "limit") && i + 2 < t->count) {
            if (!type_number(t, i + 1, &r->skip) || !type_number(t, i + 2, &r->most))
                return false;
            i += 2;
        } else if (any && !r->back && word_is(word, "rev")) {
            r->back = true;
        } else if (any && r->by == BY_PLACE && word_is(word, "bylex")) {
            r->by = BY_NAME;
        } else if (any && r->by == BY_PLACE && word_is(word, "byscore")) {
            r->by = BY_SCORE;
        } else {
            type_syntax(t);
            return false;
        }
    }
    if (r->most != -1 && r->by == BY_PLACE)
        reply_error(t->reply, "ERR syntax error, LIMIT is only supported in combination with either BYSCORE "
                              "or BYLEX");
    else if (r->scores && r->by == BY_NAME)
        reply_error(t->reply, "ERR syntax error, WITHSCORES not supported in combination with BYLEX");
    else
        return true;
    return false;
}

static void say(struct type_call *t, const struct range *r, uint32_t first, uint32_t count)
{
    bool pairs = r->scores && t->reply->resp3;
    reply_array(t->reply, r->scores && !pairs ? 2 * (size_t)count : count);
    for (uint32_t i = 0; i < count; i++) {
        const struct collection_item *item = items_at(&t->items, r->back ? first + count - 1 - i : first + i);
        if (pairs)
            reply_array(t->reply, 2);
        reply_bytes(t->reply, item->name);
        if (r->scores)
            reply_double(t->reply, item->score);
    }
}

static void cut(const struct range *r, uint32_t *first, uint32_t *count)
{
    uint32_t skip = r->skip < 0 || r->skip > *count ? *count : (uint32_t)r->skip, left = *count - skip,
             most = r->most < 0 || r->most > left ? left : (uint32_t)r->most;
    *first += r->back ? left - most : skip;
    *count = most;
}

void type_zrange(struct type_call *t)
{
    bool removes = t->info->variant & VAR_REMOVE, any = t->info->variant & VAR_BY_OPTION;
    struct range r = {.by = (t->info->variant & VAR_BY_SCORE) ? BY_SCORE
                            : (t->info->variant & VAR_BY_LEX) ? BY_NAME
                                                              : BY_PLACE,
                      .back = t->info->variant & VAR_REVERSE,
                      .most = -1};
    uint32_t first, count;
    if (!parse_options(t, any, &r))
        return;
    bool turned = r.back && r.by != BY_PLACE; /* the upper end comes first */
    if (!read_bound(t, r.by, t->words[turned ? 3 : 2], &r.from) ||
        !read_bound(t, r.by, t->words[turned ? 2 : 3], &r.to) || !type_open(t, COLLECTION_SORTED))
        return;
    find(&t->items, &r, &first, &count);
    if (r.by != BY_PLACE)
        cut(&r, &first, &count);
    first = count ? first : 0;
    if (t->stores) {
        struct items part = items_view(&t->items);
        for (uint32_t i = 0; i < count; i++)
            items_insert(&part, i, *items_at(&t->items, first + i));
        part.failed |= t->items.failed;
        t->items = part;
    } else if (removes) {
        items_delete(&t->items, first, count);
    } else {
        say(t, &r, first, count);
        return;
    }
    t->changed = count > 0 || t->stores;
    reply_integer(t->reply, count);
}
