#include "gate/redis/types/multi_pop.h"

#include "gate/word.h"

static bool is_front(enum collection_kind kind, struct bytes word)
{
    return word_is(word, kind == COLLECTION_LIST ? "left" : "min");
}

static bool is_back(enum collection_kind kind, struct bytes word)
{
    return word_is(word, kind == COLLECTION_LIST ? "right" : "max");
}

const char *multi_pop_parse(enum collection_kind kind, const struct bytes *words, uint32_t count,
                            struct bytes options[MULTI_POP_OPTIONS])
{
    int64_t keys, wanted;
    if (!word_integer(words[0], &keys) || keys < 1)
        return "ERR numkeys should be greater than 0";
    if (keys > count - 2)
        return "ERR syntax error";
    const struct bytes *rest = words + 1 + keys;
    uint32_t rest_count = count - 1 - (uint32_t)keys;
    bool has_count = rest_count >= 3 && word_is(rest[1], "count");
    if (!is_front(kind, rest[0]) && !is_back(kind, rest[0]))
        return "ERR syntax error";
    if (has_count && (!word_integer(rest[2], &wanted) || wanted < 1))
        return "ERR count should be greater than 0";
    options[0] = rest[0];
    options[1] = has_count ? rest[2] : bytes_str("1");
    return rest_count == (has_count ? 3 : 1) ? NULL : "ERR syntax error";
}

void type_multi_pop(struct type_call *t)
{
    enum collection_kind kind = type_kind(t);
    int64_t wanted;
    if (!type_count(t, 3, &wanted) || !type_open(t, kind))
        return;
    bool front = is_front(kind, t->words[2]);
    uint32_t all = t->items.count, count = wanted < all ? (uint32_t)wanted : all;
    if (count == 0) {
        reply_null_array(t->reply);
        return;
    }
    reply_array(t->reply, 2);
    reply_bytes(t->reply, t->key);
    reply_array(t->reply, count);
    for (uint32_t i = 0; i < count; i++) {
        const struct collection_item *item = items_at(&t->items, front ? i : all - 1 - i);
        if (kind == COLLECTION_SORTED)
            reply_array(t->reply, 2);
        reply_bytes(t->reply, item->name);
        if (kind == COLLECTION_SORTED)
            reply_double(t->reply, item->score);
    }
    items_delete(&t->items, front ? 0 : all - count, count);
    t->changed = true;
}

/* BLPOP, BRPOP, BZPOPMIN and BZPOPMAX. The caller does the waiting. */
void type_blocking_pop(struct type_call *t)
{
    bool sorted = type_kind(t) == COLLECTION_SORTED;
    bool last = sorted ? (t->info->variant & VAR_REVERSE) != 0 : !(t->info->variant & VAR_LEFT);
    if (!type_open(t, type_kind(t)))
        return;
    if (t->items.count == 0) {
        reply_null_array(t->reply);
        return;
    }
    uint32_t place = last ? t->items.count - 1 : 0;
    const struct collection_item *item = items_at(&t->items, place);
    reply_array(t->reply, sorted ? 3 : 2);
    reply_bytes(t->reply, t->key);
    reply_bytes(t->reply, item->name);
    if (sorted)
        reply_double(t->reply, item->score);
    items_delete(&t->items, place, 1);
    t->changed = true;
}
