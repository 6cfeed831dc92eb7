/* Sorted sets: scores and places. Parts of them are in range.c. */
#include <math.h>

#include "gate/redis/types/type.h"
#include "gate/word.h"

struct adding {
    bool nx, xx, gt, lt, changes, adds; /* CH, INCR */
    uint32_t from;                      /* the first score */
};

static bool parse(struct type_call *t, struct adding *a)
{
    bool *const flags[] = {&a->nx, &a->xx, &a->gt, &a->lt, &a->changes, &a->adds};
    static const char *const WORDS[] = {"nx", "xx", "gt", "lt", "ch", "incr"};
    for (a->from = 2; a->from < t->count; a->from++) {
        size_t f = 0;
        while (f < 6 && !word_is(t->words[a->from], WORDS[f]))
            f++;
        if (f == 6)
            break;
        *flags[f] = true;
    }
    uint32_t left = t->count - a->from;
    const char *why = left == 0 || left % 2 ? "syntax error"
                      : a->nx && a->xx      ? "XX and NX options at the same time are not compatible"
                      : (a->nx && (a->gt || a->lt)) || (a->gt && a->lt)
                          ? "GT, LT, and/or NX options at the same time are not compatible"
                      : a->adds && left > 2 ? "INCR option supports a single increment-element pair"
                                            : NULL;
    if (why)
        reply_error(t->reply, "ERR %s", why);
    return !why;
}

/* Whether a member that is there gets this score. */
static bool allows(const struct adding *a, double old, double score)
{
    return !a->nx && !(a->gt && score <= old) && !(a->lt && score >= old);
}

/* ZADD, ZINCRBY */
void type_zadd(struct type_call *t)
{
    struct adding a = {.adds = true, .from = 2};
    bool is_add = !(t->info->variant & VAR_INCREMENT);
    int64_t added = 0, updated = 0;
    bool done = false;
    double score = 0;
    if (is_add) {
        a = (struct adding){0};
        if (!parse(t, &a))
            return;
    }
    for (uint32_t i = a.from; i < t->count; i += 2) /* all of them, before any is added */
        if (!type_double(t, i, &score))
            return;
    if (!type_open(t, COLLECTION_SORTED))
        return;
    for (uint32_t i = a.from; i < t->count; i += 2) {
        struct bytes name = t->words[i + 1];
        const struct collection_item *there = items_find(&t->items, name);
        (void)word_double(t->words[i], &score);
        if (there ? a.nx : a.xx)
            continue;
        if (there && a.adds && isnan(score += there->score)) {
            reply_error(t->reply, "ERR resulting score is not a number (NaN)");
            return;
        }
        if (there && !allows(&a, there->score, score))
            continue;
        done = true;
        if (there && there->score == score)
            continue;
        /* The stored format has no -0. */
        items_put(&t->items, (struct collection_item){.name = name, .score = score == 0 ? 0 : score});
        *(there ? &updated : &added) += 1;
    }
    t->changed = added + updated > 0;
    if (!a.adds)
        reply_integer(t->reply, added + (a.changes ? updated : 0));
    else if (done)
        reply_double(t->reply, score);
    else
        reply_null(t->reply);
}

/* ZSCORE, ZMSCORE */
void type_zscore(struct type_call *t)
{
    if (!type_open_named(t, COLLECTION_SORTED))
        return;
    if (t->info->variant & VAR_MANY)
        reply_array(t->reply, t->count - 2);
    for (uint32_t i = 2; i < t->count; i++) {
        const struct collection_item *there = items_find(&t->items, t->words[i]);
        if (there)
            reply_double(t->reply, there->score);
        else
            reply_null(t->reply);
    }
}

/* ZRANK, ZREVRANK */
void type_zrank(struct type_call *t)
{
    bool with_score = t->count == 4;
    if (t->count > 4 || (with_score && !word_is(t->words[3], "withscore"))) {
        type_arity(t);
        return;
    }
    if (!type_open(t, COLLECTION_SORTED))
        return;
    const struct collection_item *there = items_find(&t->items, t->words[2]);
    if (!there) {
        (with_score ? reply_null_array : reply_null)(t->reply);
        return;
    }
    uint32_t place = items_place(&t->items, there);
    if (with_score)
        reply_array(t->reply, 2);
    reply_integer(t->reply, (t->info->variant & VAR_REVERSE) ? t->items.count - 1 - place : place);
    if (with_score)
        reply_double(t->reply, there->score);
}

/* ZPOPMIN, ZPOPMAX */
void type_zpop(struct type_call *t)
{
    bool last = t->info->variant & VAR_REVERSE, several = t->count == 3;
    int64_t wanted = 1;
    if (t->count > 3) {
        type_syntax(t);
        return;
    }
    if ((several && !type_count(t, 2, &wanted)) || !type_open(t, COLLECTION_SORTED))
        return;
    uint32_t all = t->items.count, count = wanted < all ? (uint32_t)wanted : all;
    bool pairs = several && t->reply->resp3;
    reply_array(t->reply, pairs ? count : 2 * (size_t)count);
    for (uint32_t i = 0; i < count; i++) {
        const struct collection_item *item = items_at(&t->items, last ? all - 1 - i : i);
        if (pairs)
            reply_array(t->reply, 2);
        reply_bytes(t->reply, item->name);
        reply_double(t->reply, item->score);
    }
    items_delete(&t->items, last ? all - count : 0, count);
    t->changed = count > 0;
}
