/* The commands on the TTLs of hash fields. model/collection/expiry.h describes how the TTLs are stored. */
/* The commands on the TTLs of hash fields. */
#include "gate/redis/types/type.h"

#include "gate/word.h"

#define EXPIRES_MAX_MS ((INT64_C(1) << 46) - 1) /* the same limit as in Redis */

/* The reply for one field, unless it is a time. */
enum field_reply {
    FIELD_ABSENT = -2,
    FIELD_HAS_NO_TTL = -1,
    FIELD_CONDITION_FAILED = 0,
    FIELD_UPDATED = 1,
    FIELD_DELETED = 2,
};

enum condition { IF_NO_TTL, IF_TTL, IF_LATER, IF_EARLIER, ALWAYS };

static int64_t unit_ms(const struct type_call *t)
{
    return (t->info->variant & VAR_MS) ? 1 : 1000;
}

/* Checks `FIELDS count field...` from word `at` on, and begins the reply. Returns false after an error reply. */
static bool begin_fields(struct type_call *t, uint32_t at, const char *bad_count)
{
    int64_t count;
    if (!word_is(t->words[at], "fields"))
        reply_error(t->reply, "ERR Mandatory argument FIELDS is missing or not at the right position");
    else if (!word_integer(t->words[at + 1], &count) || count < 1)
        reply_error(t->reply, "ERR %s", bad_count);
    else if (count != t->count - at - 2)
        reply_error(t->reply, "ERR The `numfields` parameter must match the number of arguments");
    else {
        reply_array(t->reply, (size_t)count);
        return true;
    }
    return false;
}

static void set_expiry(struct type_call *t, struct collection_item field, uint64_t expires_ms)
{
    field.expires_ms = expires_ms;
    items_put(&t->items, field);
    t->changed = true;
}

/* ---- HEXPIRE, HPEXPIRE, HEXPIREAT, HPEXPIREAT ---- */

static bool parse_expiry(struct type_call *t, uint64_t *expires_ms)
{
    int64_t number, base_ms = (t->info->variant & VAR_AT) ? 0 : (int64_t)t->now_ms;
    if (!type_number(t, 2, &number))
        return false;
    if (number < 0)
        reply_error(t->reply, "ERR invalid expire time, must be >= 0");
    else if (number > (EXPIRES_MAX_MS - base_ms) / unit_ms(t))
        reply_error(t->reply, "ERR invalid expire time in '%s' command", t->info->name);
    else {
        *expires_ms = (uint64_t)(base_ms + number * unit_ms(t));
        return true;
    }
    return false;
}

static enum condition condition_of(struct bytes word)
{
    static const char *const NAMES[ALWAYS] = {"nx", "xx", "gt", "lt"};
    enum condition condition = IF_NO_TTL;
    while (condition < ALWAYS && !word_is(word, NAMES[condition]))
        condition++;
    return condition;
}

/* A field without a TTL counts as expiring later than any other. */
static bool holds(enum condition condition, uint64_t old_ms, uint64_t new_ms)
{
    switch (condition) {
    case IF_NO_TTL: return old_ms == 0;
    case IF_TTL: return old_ms != 0;
    case IF_LATER: return old_ms != 0 && new_ms > old_ms;
    case IF_EARLIER: return old_ms == 0 || new_ms < old_ms;
    case ALWAYS: break;
    }
    return true;
}

static enum field_reply expire_field(struct type_call *t, struct bytes name, enum condition condition,
                                     uint64_t expires_ms)
{
    const struct collection_item *field = items_find(&t->items, name);
    if (!field)
        return FIELD_ABSENT;
    if (!holds(condition, field->expires_ms, expires_ms))
        return FIELD_CONDITION_FAILED;
    if (expires_ms > t->now_ms) {
        set_expiry(t, *field, expires_ms);
        return FIELD_UPDATED;
    }
    t->changed |= items_remove(&t->items, name);
    return FIELD_DELETED;
}

void type_hexpire(struct type_call *t)
{
    uint64_t expires_ms;
    enum condition condition = condition_of(t->words[3]);
    uint32_t fields_at = condition == ALWAYS ? 3 : 4;
    if (!type_open(t, COLLECTION_HASH) || !parse_expiry(t, &expires_ms) ||
        !begin_fields(t, fields_at, "Parameter `numFields` should be greater than 0"))
        return;
    /* The nodes refuse the TTL of a key at such a time, but they cannot see the TTL of a field. */
    if (t->time_may_be_late && !(t->info->variant & VAR_AT)) {
        reply_error(t->reply, "UNAVAILABLE a TTL cannot begin until two nodes agree on the time; correct the "
                              "wrong clock, or start the other nodes");
        return;
    }
    for (uint32_t i = fields_at + 2; i < t->count; i++)
        reply_integer(t->reply, expire_field(t, t->words[i], condition, expires_ms));
}

/* ---- HTTL, HPTTL, HEXPIRETIME, HPEXPIRETIME and HPERSIST ---- */

/* Replies for each field. `with_ttl` computes the reply for a field that has a TTL. */
static void each_field(struct type_call *t, int64_t (*with_ttl)(struct type_call *, struct collection_item))
{
    if (!type_open(t, COLLECTION_HASH) || !begin_fields(t, 2, "Number of fields must be a positive integer"))
        return;
    for (uint32_t i = 4; i < t->count; i++) {
        const struct collection_item *field = items_find(&t->items, t->words[i]);
        if (field && field->expires_ms)
            reply_integer(t->reply, with_ttl(t, *field));
        else
            reply_integer(t->reply, field ? FIELD_HAS_NO_TTL : FIELD_ABSENT);
    }
}

static int64_t report(struct type_call *t, struct collection_item field)
{
    int64_t ms = (int64_t)field.expires_ms - ((t->info->variant & VAR_AT) ? 0 : (int64_t)t->now_ms);
    /* A transaction keeps the fields that it began with, even if they expire meanwhile. */
    return ms > 0 ? (ms + unit_ms(t) - 1) / unit_ms(t) : 0;
}

static int64_t persist(struct type_call *t, struct collection_item field)
{
    set_expiry(t, field, 0);
    return FIELD_UPDATED;
}

void type_httl(struct type_call *t)
{
    each_field(t, report);
}

void type_hpersist(struct type_call *t)
{
    each_field(t, persist);
}
