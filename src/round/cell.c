#include "round/cell.h"

#include <stdckdint.h>
#include <stdio.h>

#include "base/number.h"

#define GARBAGE_MIN_BYTES (256u << 10) /* Less garbage than this is not worth a compaction. */
#define LOADED_MAX_BYTES \
    (8u << 20) /* Further loaded pages count as garbage, since they can be loaded again. */

static void forget_value(struct cell_state *state, struct bytes value)
{
    state->value = value;
    state->writable = NULL;
    state->room = state->shared = 0;
    state->items = (struct items){0};
}

static int replace(struct cell *cell, struct bytes value)
{
    if (value.len > KV_VALUE_MAX_BYTES)
        return KV_E_TOO_LARGE;
    if (value.data == cell->now.writable && value.len == cell->now.value.len && value.len)
        return KV_OK;
    struct bytes copy = arena_copy(&cell->arena, value);
    if (copy.len != value.len)
        return KV_E_NO_MEMORY;
    forget_value(&cell->now, copy);
    return KV_OK;
}

int cell_init(struct cell *cell, struct bytes key, const struct kv_result *read, uint64_t now_ms)
{
    struct kv_result absent;
    read = key_expiry_hide_empty(read, now_ms, &absent);
    bool there = read->stamp.hlc && read->status != KV_E_NOT_FOUND;
    struct key_expiry expiry =
        key_expiry_read(bytes_of(read->value, read->value_len), read->ttl_ms, true, now_ms);
    *cell = (struct cell){
        .key = key,
        .now_ms = now_ms,
        .stored_expiry = expiry,
        .stored_until_ms = expiry.ttl_ms,
        .now = {.there = there, .ttl_ms = key_expiry_left_ms(expiry.ttl_ms, now_ms), .same_ttl = true}};
    arena_init(&cell->arena, CELL_ARENA_BYTES);
    int rc = there ? replace(cell, bytes_of(read->value, read->value_len)) : KV_OK;
    cell->saved = cell->now;
    return rc;
}

void cell_deinit(struct cell *cell)
{
    arena_deinit(&cell->arena);
    arena_deinit(&cell->saved_arena);
}

size_t cell_bytes(const struct cell *cell)
{
    return cell->arena.used_bytes + cell->saved_arena.used_bytes;
}

static bool needs_encoding(const struct cell_state *state)
{
    return state->items.count && state->value.len == COLLECTION_HEADER_BYTES;
}

int cell_encode(struct cell *cell)
{
    if (!needs_encoding(&cell->now))
        return KV_OK;
    struct buf encoded = {0};
    int rc = items_write(&cell->now.items, &encoded);
    struct bytes copy = arena_copy(&cell->arena, buf_bytes(&encoded));
    buf_deinit(&encoded);
    if (copy.data)
        cell->now.value = copy;
    return rc == KV_OK && !copy.data ? KV_E_NO_MEMORY : rc;
}

int cell_recode(struct cell *cell, struct bytes value)
{
    return replace(cell, value);
}

int cell_result(struct cell *cell, struct kv_update *out, bool *until, uint64_t now_ms)
{
    int rc = cell_encode(cell);
    const struct cell_state *now = &cell->now;
    *until = now->until && !now->same_ttl;
    *out = (struct kv_update){.what = now->there ? KV_SET : KV_REMOVE,
                              .value = now->value.data,
                              .value_len = now->value.len,
                              .ttl_ms = now->same_ttl ? KV_TTL_KEEP : now->ttl_ms};
    struct buf storage = {0};
    if (rc == KV_OK)
        rc = key_expiry_write(out, until, cell->stored_expiry, now_ms, &storage);
    if (storage.len) {
        out->value = arena_copy(&cell->arena, buf_bytes(&storage)).data;
        rc = out->value ? KV_OK : KV_E_NO_MEMORY;
    }
    buf_deinit(&storage);
    return rc;
}

/* ---- the savepoint: changes copy the memory that it refers to before they write ---- */

void cell_save(struct cell *cell)
{
    arena_deinit(&cell->saved_arena);
    cell->now.shared = cell->now.value.len;
    cell->saved = cell->now;
    cell->saved_version = cell->version;
    cell->saved.items = items_snapshot(&cell->now.items);
}

void cell_rollback(struct cell *cell)
{
    if (cell->saved_arena.first) {
        arena_deinit(&cell->arena);
        cell->arena = cell->saved_arena;
        cell->saved_arena = (struct arena){0};
    }
    cell->now = cell->saved;
}

void cell_discard(struct cell *cell)
{
    cell->now.changed = cell->saved.changed = false;
}

void cell_compact(struct cell *cell)
{
    struct cell_state *now = &cell->now;
    size_t needed = now->value.len + now->room + items_footprint(&now->items);
    if (now->items.root)
        needed = min_u64(needed, cell->compacted_bytes + LOADED_MAX_BYTES);
    if (cell->arena.used_bytes <= 2 * needed + GARBAGE_MIN_BYTES || cell_encode(cell) != KV_OK)
        return;
    struct arena fresh;
    arena_init(&fresh, cell->arena.limit_bytes);
    struct bytes copy = arena_copy(&fresh, now->value);
    if (copy.len != now->value.len)
        return;
    if (cell->saved_arena.first)
        arena_deinit(&cell->arena);
    else
        cell->saved_arena = cell->arena;
    cell->arena = fresh;
    cell->compacted_bytes = copy.len;
    forget_value(now, copy);
}

/* ---- changes in place ---- */

uint8_t *cell_edit(struct cell *cell, size_t from, size_t len)
{
    struct cell_state *now = &cell->now;
    size_t old_len = now->value.len;
    len = len > old_len ? len : old_len;
    if (!now->writable || from < now->shared || len > now->room) {
        size_t room = len > old_len ? len + old_len / 2 : len;
        uint8_t *copy = arena_alloc(&cell->arena, room);
        if (!copy)
            return NULL;
        if (old_len)
            memcpy(copy, now->value.data, old_len);
        now->writable = copy;
        now->room = room;
        now->shared = 0;
    }
    memset(now->writable + old_len, 0, len - old_len);
    now->value = bytes_of(now->writable, len);
    return now->writable;
}

static void note_change(struct cell *cell, bool there)
{
    struct cell_state *now = &cell->now;
    if (!there || !now->there) {
        now->ttl_ms = 0;
        now->same_ttl = false;
    }
    if (!there)
        forget_value(now, (struct bytes){NULL, 0});
    now->there = there;
    now->changed = true;
    now->only_buried = false;
    cell->version++;
}

int cell_copy(struct cell *to, struct cell *from)
{
    int rc = cell_encode(from);
    if (rc == KV_OK)
        rc = replace(to, from->now.value);
    if (rc != KV_OK)
        return rc;
    note_change(to, true);
    to->now.ttl_ms = from->now.ttl_ms;
    to->now.until = from->now.until;
    to->now.same_ttl = false;
    if (from->now.same_ttl && from->now.ttl_ms) { /* A span would begin anew at the write. */
        to->now.ttl_ms = from->stored_until_ms;
        to->now.until = true;
    }
    return KV_OK;
}

void cell_remove(struct cell *cell)
{
    note_change(cell, false);
}

void cell_bury(struct cell *cell)
{
    bool intact = cell_is_intact(cell);
    cell_remove(cell);
    cell->now.only_buried = intact;
}

struct items cell_items(struct cell *cell)
{
    return cell->now.items.count ? cell->now.items : (struct items){.arena = &cell->arena};
}

int cell_keep_items(struct cell *cell, const struct items *items, bool changed)
{
    int rc = items_status(items);
    if (rc != KV_OK)
        return rc;
    if (changed && items->count) {
        uint8_t *header = arena_alloc(&cell->arena, COLLECTION_HEADER_BYTES);
        if (!header)
            return KV_E_NO_MEMORY;
        collection_put_header(header, items->kind, items->count, items->bytes);
        forget_value(&cell->now, bytes_of(header, COLLECTION_HEADER_BYTES));
    }
    if (items->count)
        cell->now.items = *items;
    cell->now.items.pages = NULL; /* The source belongs to the command. */
    if (changed)
        note_change(cell, items->count > 0);
    return KV_OK;
}

/* ---- the requests of libkv ---- */

static struct kv_stamp stamp_of(const struct cell *cell)
{
    return (struct kv_stamp){cell->now.there ? cell->version + 1 : 0, 0};
}

static void describe(const struct cell *cell, bool until, uint64_t now_ms, struct kv_result *out)
{
    const struct cell_state *now = &cell->now;
    uint64_t ttl = now->ttl_ms;
    if (ttl && until && now->same_ttl)
        ttl = cell->stored_until_ms;
    else if (ttl && now->until != until)
        ttl = until ? ttl + now_ms : key_expiry_left_ms(ttl, now_ms);
    out->value = now->value.len ? now->value.data : (const uint8_t *)"";
    out->value_len = now->there ? now->value.len : 0;
    out->stamp = stamp_of(cell);
    out->ttl_ms = now->there ? ttl : 0;
}

/* A new relative TTL would begin at the write. Once a command has seen it as a time, that time has to be the stored one. */
static void pin_expiry_time(struct cell_state *state, uint64_t now_ms)
{
    if (!state->ttl_ms || state->until || state->same_ttl)
        return;
    state->ttl_ms += now_ms;
    state->until = true;
    state->changed = true; /* A script's worker returns only the cells that have changed there. */
}

static bool holds(const struct cell *cell, const struct kv_update *u)
{
    switch (u->condition) {
    case KV_IF_ABSENT: return !cell->now.there;
    case KV_IF_PRESENT: return cell->now.there;
    case KV_IF_STAMP: return cell->now.there && u->stamp.hlc == stamp_of(cell).hlc;
    case KV_ALWAYS: break;
    }
    return true;
}

static int append(struct cell *cell, struct bytes tail)
{
    size_t len = cell->now.value.len;
    if (collection_kind_of(cell->now.value) != COLLECTION_NONE)
        return KV_E_INVALID;
    if (len + tail.len > KV_VALUE_MAX_BYTES)
        return KV_E_TOO_LARGE;
    uint8_t *value = cell_edit(cell, len, len + tail.len);
    if (value && tail.len)
        memcpy(value + len, tail.data, tail.len);
    if (collection_is_root(cell->now.value)) /* The nodes refuse this too. */
        return KV_E_TOO_LARGE;
    return value ? KV_OK : KV_E_NO_MEMORY;
}

static int add(struct cell *cell, int64_t number)
{
    char text[24];
    int64_t sum = 0;
    if ((cell->now.there && !word_integer(cell->now.value, &sum)) || ckd_add(&sum, sum, number))
        return KV_E_INVALID;
    (void)snprintf(text, sizeof text, "%lld", (long long)sum);
    return replace(cell, bytes_str(text));
}

static int change(struct cell *cell, const struct kv_update *u, bool until)
{
    int rc = KV_OK;
    if (!cell->now.there && (u->what == KV_REMOVE || u->what == KV_EXPIRE || u->what == KV_READ))
        return KV_E_NOT_FOUND;
    if (u->what == KV_SET)
        rc = replace(cell, bytes_of(u->value, u->value_len));
    else if (u->what == KV_APPEND)
        rc = append(cell, bytes_of(u->value, u->value_len));
    else if (u->what == KV_ADD)
        rc = add(cell, u->number);
    if (rc != KV_OK || u->what == KV_READ)
        return rc;
    note_change(cell, u->what != KV_REMOVE);
    if ((u->what == KV_SET || u->what == KV_EXPIRE) && u->ttl_ms != KV_TTL_KEEP) {
        cell->now.ttl_ms = u->ttl_ms;
        cell->now.until = until;
        cell->now.same_ttl = false;
    }
    return KV_OK;
}

int cell_update(struct cell *cell, const struct kv_update *u, bool until, uint64_t now_ms, kv_result_fn done,
                void *arg)
{
    struct kv_result r = {.message = ""};
    if (until && u->what == KV_READ)
        pin_expiry_time(&cell->now, now_ms);
    describe(cell, until, now_ms, &r);
    r.status = holds(cell, u) ? change(cell, u, until) : KV_E_CONDITION;
    if (r.status != KV_OK)
        r.message = kv_error_text(r.status);
    if (!u->before)
        describe(cell, until, now_ms, &r);
    done(&r, arg);
    return KV_OK;
}
