/* Hinted handoff: which rows are kept here for which member (Dynamo section 4.6). The row itself is an
 * ordinary row; a hint only names it, with the largest stamp that was written for that member.
 *
 * Everything here that changes hints runs on the writer's thread, which makes reading and then deleting one
 * step. */
#include "server/storage/engine/engine.h"

#include <stdlib.h>

#define PAGE_PAYLOAD_MAX_BYTES (1u << 20)

/* ---- members that have hints: asked before a row is dropped, instead of searching all hints for its key */

static size_t member_place(const struct member_set *set, uint32_t member)
{
    size_t low = 0;
    for (size_t high = set->count; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (set->ids[middle] < member)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

int members_add(struct member_set *set, uint32_t member)
{
    size_t at = member_place(set, member);
    if (at < set->count && set->ids[at] == member)
        return KV_OK;
    if (set->count == set->cap) {
        size_t cap = set->cap ? set->cap * 2 : 16;
        uint32_t *ids = realloc(set->ids, cap * sizeof *ids);
        if (!ids)
            return KV_E_NO_MEMORY;
        set->ids = ids;
        set->cap = cap;
    }
    memmove(set->ids + at + 1, set->ids + at, (set->count - at) * sizeof *set->ids);
    set->ids[at] = member;
    set->count++;
    return KV_OK;
}

/* One seek a member, however many hints there are. */
int members_load(struct store *s)
{
    struct walk w;
    struct bytes all = {NULL, 0};
    int status = KV_OK;
    walk_begin(&w, s, FAMILY_HINTS, all, all);
    while (walk_valid(&w) && status == KV_OK) {
        struct cursor at;
        struct bytes key = walk_key(&w);
        if (!engine_key_split(key, HINT_PREFIX_BYTES, &at)) {
            status = KV_E_CORRUPT;
            break;
        }
        uint32_t member = be32_get(key.data);
        status = members_add(&s->members, member);
        if (member == UINT32_MAX)
            break;
        struct engine_key following;
        hint_prefix(&following, member + 1);
        walk_seek(&w, engine_key_bytes(&following));
    }
    int walked = walk_end(&w);
    return status != KV_OK ? status : walked;
}

/* ---- pages */

/* Behind the last hint of a member; empty for the last member there can be. */
static struct bytes hints_end(struct engine_key *k, uint32_t member)
{
    k->len = 0;
    if (member != UINT32_MAX)
        hint_prefix(k, member + 1);
    return engine_key_bytes(k);
}

struct hint_page {
    struct page_entry *entries;
    uint32_t count;
    uint64_t payload_bytes;
};

/* The hint that the walk stands on, with its row as it is now. The walk holds the gate. A damaged block that
 * the row lies in must not keep all others from being handed over. */
static int page_take(struct hint_page *p, const struct walk *w, struct arena *arena)
{
    struct cursor at;
    struct hint hint;
    if (!engine_key_split(walk_key(w), HINT_PREFIX_BYTES, &at) || !hint_decode(walk_value(w), &hint))
        return KV_E_CORRUPT;
    struct page_entry *entry = &p->entries[p->count];
    *entry = (struct page_entry){.key = arena_copy(arena, at.key), .hint = hint.stamp};
    if (!entry->key.data)
        return KV_E_NO_MEMORY;
    int status = engine_get_row(w->store, entry->key, w->store->read_any, false, &entry->row);
    entry->unreadable = status == KV_E_CORRUPT || status == KV_E_IO;
    entry->in_gap = entry->unreadable && gaps_has(&w->store->gaps, at.token);
    if (entry->unreadable)
        entry->row = row_absent();
    else if (status != KV_OK)
        return status;
    p->count++;
    p->payload_bytes += blob_bytes(entry->row.payload).len;
    return KV_OK;
}

static void page_drop(struct hint_page *p)
{
    for (uint32_t i = 0; i < p->count; i++)
        row_release(&p->entries[i].row);
}

int store_hints(struct store *s, uint32_t member, struct cursor after, uint32_t limit, struct arena *arena,
                struct page_entry **entries, uint32_t *count, struct cursor *next, bool *done)
{
    *entries = NULL;
    *count = 0;
    *next = after;
    *done = false;
    if (after.key.len > KEY_MAX_BYTES)
        return KV_E_INVALID;
    if (limit == 0 || limit > SCAN_PAGE_MAX)
        limit = SCAN_PAGE_MAX;
    struct hint_page page = {.entries = arena_alloc(arena, limit * sizeof(struct page_entry))};
    if (!page.entries)
        return KV_E_NO_MEMORY;

    struct engine_key from, to;
    hint_key(&from, member, after.token, after.key);
    engine_key_successor(&from);
    struct walk w;
    int status = KV_OK;
    walk_begin(&w, s, FAMILY_HINTS, engine_key_bytes(&from), hints_end(&to, member));
    for (; walk_valid(&w) && status == KV_OK && page.count < limit &&
           page.payload_bytes < PAGE_PAYLOAD_MAX_BYTES;
         walk_next(&w))
        status = page_take(&page, &w, arena);
    bool at_end = !walk_valid(&w);
    int walked = walk_end(&w);
    if (status == KV_OK && page.count == 0)
        status = walked; /* what was read before the damage is a page; the next begins with it */
    if (status != KV_OK) {
        page_drop(&page);
        return status;
    }
    if (page.count) {
        struct bytes last = page.entries[page.count - 1].key;
        *next = (struct cursor){key_token(last), last};
    }
    *entries = page.entries;
    *count = page.count;
    *done = at_end && walked == KV_OK;
    return KV_OK;
}

/* ---- done */

/* `*found` false: no such hint. */
static int hint_get(struct store *s, const struct engine_key *key, bool *found, struct hint *out)
{
    rocksdb_pinnableslice_t *slice;
    int status = engine_get(s, FAMILY_HINTS, engine_key_bytes(key), s->read_any, &slice);
    *found = slice != NULL;
    if (status == KV_OK && slice && !hint_decode(slice_bytes(slice), out))
        status = KV_E_CORRUPT;
    rocksdb_pinnableslice_destroy(slice);
    return status;
}

int hinted(struct store *s, uint32_t except, uint64_t token, struct bytes key, bool *found)
{
    *found = false;
    for (size_t i = 0; i < s->members.count; i++) {
        if (s->members.ids[i] == except)
            continue;
        struct engine_key k;
        struct hint hint;
        hint_key(&k, s->members.ids[i], token, key);
        int status = hint_get(s, &k, found, &hint);
        if (status != KV_OK || *found)
            return status;
    }
    return KV_OK;
}

/* A row that cannot be read is not known to have changed. A replica reads its row only if the hint seems newer. */
static int judge(struct store *s, struct bytes key, struct stamp hint, struct stamp delivered,
                 enum handoff_role role, enum handoff_verdict *out)
{
    struct row row = row_absent();
    int status = KV_OK;
    if (role != HANDOFF_REPLICA || stamp_cmp(hint, delivered) > 0)
        status = engine_get_row(s, key, s->read_any, true, &row);
    *out = handoff_judge(&row, hint, delivered, role);
    return status == KV_E_CORRUPT ? KV_OK : status;
}

int store_hint_done(struct store *s, uint32_t member, struct bytes key, struct stamp stamp,
                    enum handoff_role role)
{
    if (!key_ok(key))
        return KV_E_INVALID;
    if (!s->db)
        return KV_E_FULL;
    uint64_t token = key_token(key);
    struct engine_key k;
    struct hint hint;
    bool found;
    hint_key(&k, member, token, key);
    int status = hint_get(s, &k, &found, &hint);
    if (status != KV_OK || !found)
        return status == KV_E_CORRUPT ? KV_E_AGAIN : status; /* when the store is mended */

    enum handoff_verdict verdict;
    status = judge(s, key, hint.stamp, stamp, role, &verdict);
    if (status != KV_OK || verdict != HANDOFF_DONE)
        return status == KV_OK && verdict == HANDOFF_CHANGED ? KV_E_AGAIN : status;
    bool row_goes = false;
    if (role == HANDOFF_FALLBACK)
        status = row_may_go(s, &(struct row_version){key, stamp}, token, true, member, &row_goes);
    if (status != KV_OK)
        return status;
    family_delete(s, FAMILY_HINTS, &k);
    if (row_goes)
        batch_delete(s, token, key);
    /* Lost in a power cut, the row is handed over once more, to no harm. */
    status = engine_commit(s, false);
    tree_committed(s, status, &token, row_goes ? 1 : 0);
    return status;
}
