#include "gate/redis/cell.h"

#include <stdio.h>

#include "gate/word.h"

static struct kv_stamp stamp_of(const struct cell *cell)
{
    return (struct kv_stamp){cell->there ? cell->version + 1 : 0, 0};
}

/* What there is, as a result tells it. */
static void tell(const struct cell *cell, bool until, uint64_t now_ms, struct kv_result *out)
{
    uint64_t ttl = cell->ttl_ms;
    if (ttl && cell->until != until)
        ttl = until ? ttl + now_ms : ttl > now_ms ? ttl - now_ms : 1;
    out->value = cell->value.len ? cell->value.data : (const uint8_t *)"";
    out->value_len = cell->there ? cell->value.len : 0;
    out->stamp = stamp_of(cell);
    out->ttl_ms = cell->there ? ttl : 0;
}

static bool holds(const struct cell *cell, const struct kv_update *u)
{
    switch (u->condition) {
    case KV_IF_ABSENT: return !cell->there;
    case KV_IF_PRESENT: return cell->there;
    case KV_IF_STAMP: return cell->there && u->stamp.hlc == stamp_of(cell).hlc;
    case KV_ALWAYS: break;
    }
    return true;
}

/* The value becomes two pieces, one behind the other. */
static int join(struct cell *cell, struct bytes one, struct bytes other)
{
    size_t len = one.len + other.len;
    uint8_t *whole = arena_alloc(cell->arena, len ? len : 1);
    if (len > KV_VALUE_MAX_BYTES)
        return KV_E_TOO_LARGE;
    if (!whole)
        return KV_E_NO_MEMORY;
    if (one.len)
        memcpy(whole, one.data, one.len);
    if (other.len)
        memcpy(whole + one.len, other.data, other.len);
    cell->value = bytes_of(whole, len);
    return KV_OK;
}

static int add(struct cell *cell, int64_t number)
{
    char text[24];
    int64_t sum = 0;
    if ((cell->there && !word_integer(cell->value, &sum)) || __builtin_add_overflow(sum, number, &sum))
        return KV_E_INVALID;
    (void)snprintf(text, sizeof text, "%lld", (long long)sum);
    return join(cell, bytes_str(text), (struct bytes){NULL, 0});
}

static int change(struct cell *cell, const struct kv_update *u, bool until)
{
    const struct bytes none = {NULL, 0}, given = bytes_of(u->value, u->value_len);
    int rc = KV_OK;
    if (!cell->there) {
        cell->value = none;
        cell->ttl_ms = 0;
        cell->same_ttl = false;
    }
    if (!cell->there && (u->what == KV_REMOVE || u->what == KV_EXPIRE || u->what == KV_READ))
        return KV_E_NOT_FOUND;
    if (u->what == KV_SET)
        rc = join(cell, given, none);
    else if (u->what == KV_APPEND)
        rc = join(cell, cell->value, given);
    else if (u->what == KV_ADD)
        rc = add(cell, u->number);
    if (rc != KV_OK || u->what == KV_READ)
        return rc;
    if ((u->what == KV_SET || u->what == KV_EXPIRE) && u->ttl_ms != KV_TTL_KEEP) {
        cell->ttl_ms = u->ttl_ms;
        cell->until = until;
        cell->same_ttl = false;
    }
    cell->there = u->what != KV_REMOVE;
    cell->changed = true;
    cell->version++;
    return KV_OK;
}

int cell_update(struct cell *cell, const struct kv_update *u, bool until, uint64_t now_ms, kv_result_fn done,
                void *arg)
{
    struct kv_result r = {.message = ""};
    tell(cell, until, now_ms, &r);
    r.status = holds(cell, u) ? change(cell, u, until) : KV_E_CONDITION;
    if (r.status != KV_OK)
        r.message = kv_error_text(r.status);
    if (!u->before)
        tell(cell, until, now_ms, &r);
    done(&r, arg);
    return KV_OK;
}
