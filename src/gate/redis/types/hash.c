/* Hashes. */
#include <math.h>
#include <stdckdint.h>
#include <stdio.h>

#include "gate/redis/types/type.h"
#include "gate/word.h"

static bool put(struct type_call *t, struct bytes name, struct bytes value)
{
    t->changed = true;
    return items_put(&t->items, (struct collection_item){.name = name, .value = value});
}

/* Unlike HSET, an increment keeps the field's TTL. */
static void put_sum(struct type_call *t, const struct collection_item *old, struct bytes sum)
{
    items_put(&t->items, (struct collection_item){
                             .name = t->words[2], .value = sum, .expires_ms = old ? old->expires_ms : 0});
    t->changed = true;
}

void type_hset(struct type_call *t)
{
    if (t->count % 2) {
        type_arity(t);
        return;
    }
    if (!type_open(t, COLLECTION_HASH))
        return;
    uint32_t added = 0;
    for (uint32_t i = 2; i < t->count; i += 2)
        added += put(t, t->words[i], t->words[i + 1]);
    if (t->info->variant & VAR_REPLY_OK)
        reply_simple(t->reply, "OK");
    else
        reply_integer(t->reply, added);
}

void type_hsetnx(struct type_call *t)
{
    if (!type_open(t, COLLECTION_HASH))
        return;
    if (!items_find(&t->items, t->words[2]))
        put(t, t->words[2], t->words[3]);
    reply_integer(t->reply, t->changed);
}

/* HGET, HEXISTS, HSTRLEN */
void type_hget(struct type_call *t)
{
    if (!type_open_named(t, COLLECTION_HASH))
        return;
    const struct collection_item *there = items_find(&t->items, t->words[2]);
    if (t->info->variant & VAR_EXISTS)
        reply_integer(t->reply, there != NULL);
    else if (t->info->variant & VAR_LENGTH)
        reply_integer(t->reply, there ? (int64_t)there->value.len : 0);
    else if (there)
        reply_bytes(t->reply, there->value);
    else
        reply_null(t->reply);
}

void type_hmget(struct type_call *t)
{
    if (!type_open_named(t, COLLECTION_HASH))
        return;
    reply_array(t->reply, t->count - 2);
    for (uint32_t i = 2; i < t->count; i++) {
        const struct collection_item *there = items_find(&t->items, t->words[i]);
        if (there)
            reply_bytes(t->reply, there->value);
        else
            reply_null(t->reply);
    }
}

/* HGETALL, HKEYS, HVALS */
void type_hgetall(struct type_call *t)
{
    bool names = !(t->info->variant & VAR_NO_NAMES), values = !(t->info->variant & VAR_NO_VALUES);
    if (!type_open(t, COLLECTION_HASH))
        return;
    items_expire(&t->items, UINT32_MAX);
    if (names && values)
        reply_map(t->reply, t->items.count);
    else
        reply_array(t->reply, t->items.count);
    for (uint32_t i = 0; i < t->items.count; i++) {
        if (names)
            reply_bytes(t->reply, items_at(&t->items, i)->name);
        if (values)
            reply_bytes(t->reply, items_at(&t->items, i)->value);
    }
}

void type_hincrby(struct type_call *t)
{
    int64_t more, sum = 0;
    char digits[24];
    if (!type_number(t, 3, &more) || !type_open(t, COLLECTION_HASH))
        return;
    const struct collection_item *there = items_find(&t->items, t->words[2]);
    if (there && !word_integer(there->value, &sum)) {
        reply_error(t->reply, "ERR hash value is not an integer");
    } else if (ckd_add(&sum, sum, more)) {
        reply_error(t->reply, "ERR increment or decrement would overflow");
    } else {
        (void)snprintf(digits, sizeof digits, "%lld", (long long)sum);
        put_sum(t, there, bytes_str(digits));
        reply_integer(t->reply, sum);
    }
}

void type_hincrbyfloat(struct type_call *t)
{
    long double more, sum = 0;
    char digits[WORD_FRACTION_BYTES];
    if (!word_fraction(t->words[3], &more)) {
        reply_error(t->reply, "ERR value is not a valid float");
        return;
    }
    if (isinf(more)) {
        reply_error(t->reply, "ERR value is NaN or Infinity");
        return;
    }
    if (!type_open(t, COLLECTION_HASH))
        return;
    const struct collection_item *there = items_find(&t->items, t->words[2]);
    if (there && !word_fraction(there->value, &sum)) {
        reply_error(t->reply, "ERR hash value is not a float");
    } else if (isnan(sum += more) || isinf(sum)) {
        reply_error(t->reply, "ERR increment would produce NaN or Infinity");
    } else {
        struct bytes text = word_print_fraction(sum, digits);
        put_sum(t, there, text);
        reply_bytes(t->reply, text);
    }
}
