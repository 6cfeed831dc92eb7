/* Lists. */
#include "base/number.h"
#include "gate/redis/types/type.h"
#include "gate/word.h"
#include "kv_error.h"

/* LPUSH, RPUSH, LPUSHX, RPUSHX */
void type_push(struct type_call *t)
{
    bool left = t->info->variant & VAR_LEFT, only_there = t->info->variant & VAR_IF_EXISTS;
    if (!type_open(t, COLLECTION_LIST))
        return;
    if (only_there && !t->value.there) {
        reply_integer(t->reply, 0);
        return;
    }
    for (uint32_t i = 2; i < t->count; i++)
        items_insert(&t->items, left ? 0 : t->items.count, (struct collection_item){.name = t->words[i]});
    t->changed = true;
    reply_integer(t->reply, t->items.count);
}

/* LPOP, RPOP */
void type_pop(struct type_call *t)
{
    bool left = t->info->variant & VAR_LEFT, several = t->count == 3;
    int64_t wanted = 1;
    if (t->count > 3) {
        type_arity(t);
        return;
    }
    if ((several && !type_count(t, 2, &wanted)) || !type_open(t, COLLECTION_LIST))
        return;
    uint32_t all = t->items.count, count = wanted < all ? (uint32_t)wanted : all;
    if (all == 0 && several) {
        reply_null_array(t->reply);
        return;
    }
    if (all == 0) {
        reply_null(t->reply);
        return;
    }
    if (several)
        reply_array(t->reply, count);
    for (uint32_t i = 0; i < count; i++)
        reply_bytes(t->reply, items_at(&t->items, left ? i : all - 1 - i)->name);
    items_delete(&t->items, left ? 0 : all - count, count);
    t->changed = count > 0;
}

/* The place that a number means; false: there is none. */
static bool place_of(const struct type_call *t, int64_t number, uint32_t *out)
{
    number = number < 0 ? number + t->items.count : number;
    *out = (uint32_t)number;
    return number >= 0 && number < t->items.count;
}

void type_lindex(struct type_call *t)
{
    int64_t number;
    uint32_t place;
    if (!type_open(t, COLLECTION_LIST))
        return;
    if (!t->value.there)
        reply_null(t->reply);
    else if (!type_number(t, 2, &number))
        return;
    else if (place_of(t, number, &place))
        reply_bytes(t->reply, items_at(&t->items, place)->name);
    else
        reply_null(t->reply);
}

void type_lrange(struct type_call *t)
{
    int64_t from, to;
    uint32_t first, last;
    if (!type_number(t, 2, &from) || !type_number(t, 3, &to) || !type_open(t, COLLECTION_LIST))
        return;
    if (!type_range(from, to, t->items.count, &first, &last)) {
        reply_array(t->reply, 0);
        return;
    }
    reply_array(t->reply, last - first + 1);
    for (uint32_t i = first; i <= last; i++)
        reply_bytes(t->reply, items_at(&t->items, i)->name);
}

void type_ltrim(struct type_call *t)
{
    int64_t from, to;
    uint32_t first, last;
    if (!type_number(t, 2, &from) || !type_number(t, 3, &to) || !type_open(t, COLLECTION_LIST))
        return;
    if (!type_range(from, to, t->items.count, &first, &last)) {
        items_delete(&t->items, 0, t->items.count);
    } else {
        items_delete(&t->items, last + 1, t->items.count - last - 1);
        items_delete(&t->items, 0, first);
    }
    t->changed = t->value.there;
    reply_simple(t->reply, "OK");
}

void type_lset(struct type_call *t)
{
    int64_t number;
    uint32_t place;
    if (!t->value.there) {
        reply_error(t->reply, "ERR no such key");
        return;
    }
    if (!type_open(t, COLLECTION_LIST) || !type_number(t, 2, &number))
        return;
    if (!place_of(t, number, &place)) {
        reply_error(t->reply, "ERR index out of range");
        return;
    }
    items_delete(&t->items, place, 1);
    items_insert(&t->items, place, (struct collection_item){.name = t->words[3]});
    t->changed = true;
    reply_simple(t->reply, "OK");
}

#define LOOK_AHEAD_MAX_BYTES (4U << 20)

/* Whether a search that has passed `seen` items goes on. After a miss it looks a few times as far, so the pages that it asks for
 * are in proportion to those that it needs, and so is the work of all reruns. `horizon` begins as 0. */
static bool searches_on(const struct items *items, uint32_t seen, uint64_t *horizon)
{
    if (*horizon == 0 && items_lack_pages(items))
        *horizon =
            seen + 1 +
            min_u64(3 * (uint64_t)seen, (uint64_t)LOOK_AHEAD_MAX_BYTES * items->count / (items->bytes + 1));
    bool has_enough = *horizon && (seen >= *horizon || items->pages->missed_bytes > LOOK_AHEAD_MAX_BYTES);
    return !items->failed && !has_enough;
}

static bool is_at(struct items *items, uint32_t place, struct bytes element)
{
    return bytes_eq(items_at(items, place)->name, element) && !items_lack_pages(items);
}

void type_linsert(struct type_call *t)
{
    bool after = word_is(t->words[2], "after");
    uint32_t place = 0;
    if (!after && !word_is(t->words[2], "before")) {
        type_syntax(t);
        return;
    }
    if (!type_open(t, COLLECTION_LIST))
        return;
    uint64_t horizon = 0;
    while (place < t->items.count && searches_on(&t->items, place, &horizon) &&
           !is_at(&t->items, place, t->words[3]))
        place++;
    if (place == t->items.count) {
        reply_integer(t->reply, t->value.there ? -1 : 0);
        return;
    }
    items_insert(&t->items, place + after, (struct collection_item){.name = t->words[4]});
    t->changed = true;
    reply_integer(t->reply, t->items.count);
}

/* From the end if the count is negative; all if it is 0. */
void type_lrem(struct type_call *t)
{
    int64_t wanted;
    if (!type_number(t, 2, &wanted) || !type_open(t, COLLECTION_LIST))
        return;
    bool back = wanted < 0;
    uint64_t most = wanted ? (back ? -(uint64_t)wanted : (uint64_t)wanted) : UINT64_MAX;
    uint32_t removed = items_remove_equal(&t->items, t->words[3], (uint32_t)min_u64(most, UINT32_MAX), back);
    t->changed = removed > 0;
    reply_integer(t->reply, removed);
}

struct search {
    int64_t rank, count, most;
    bool several;
};

static bool parse_search(struct type_call *t, struct search *s)
{
    for (uint32_t i = 3; i < t->count; i += 2) {
        struct bytes word = t->words[i];
        if (i + 1 < t->count && word_is(word, "rank")) {
            if (!type_number(t, i + 1, &s->rank))
                return false;
            if (s->rank == 0) {
                reply_error(t->reply,
                            "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second "
                            "... or use negative to start from the end of the list");
                return false;
            }
        } else if (i + 1 < t->count && (word_is(word, "count") || word_is(word, "maxlen"))) {
            bool count = word_is(word, "count");
            int64_t number;
            if (!word_integer(t->words[i + 1], &number) || number < 0) {
                reply_error(t->reply, "ERR %s can't be negative", count ? "COUNT" : "MAXLEN");
                return false;
            }
            *(count ? &s->count : &s->most) = number;
            s->several |= count;
        } else {
            type_syntax(t);
            return false;
        }
    }
    return true;
}

/* LPOS key element [RANK n] [COUNT n] [MAXLEN n] */
void type_lpos(struct type_call *t)
{
    struct search s = {.rank = 1, .count = 1};
    if (!parse_search(t, &s) || !type_open(t, COLLECTION_LIST))
        return;
    uint32_t all = t->items.count, found = 0, most = s.most && s.most < all ? (uint32_t)s.most : all;
    bool back = s.rank < 0;
    uint64_t skip = (back ? -(uint64_t)s.rank : (uint64_t)s.rank) - 1;
    struct buf places = {0};
    struct reply matches = {.to = &places};
    uint64_t horizon = 0;
    for (uint32_t i = 0; i < most && (s.count == 0 || found < s.count) && searches_on(&t->items, i, &horizon);
         i++) {
        uint32_t place = back ? all - 1 - i : i;
        if (!is_at(&t->items, place, t->words[2]))
            continue;
        if (skip) {
            skip--;
        } else {
            reply_integer(&matches, place);
            found++;
        }
    }
    if (s.several)
        reply_array(t->reply, found);
    else if (found == 0)
        reply_null(t->reply);
    t->items.failed |= matches.failed || buf_append(t->reply->to, buf_bytes(&places)) != KV_OK;
    buf_deinit(&places);
}
