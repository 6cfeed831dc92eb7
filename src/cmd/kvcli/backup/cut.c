/* See cut.h. The ids of a key's locks increase, so they give the order of the transactions on that key. */
#include "cmd/kvcli/backup/cut.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/collection_magic.h"
#include "kv_error.h"
#include "model/clock.h"
#include "model/key.h"
#include "model/paged.h"
#include "model/value.h"

#define MAP_ENTRY_BYTES 96u

/* The locks of one transaction are adjacent, and begin with the primary. */
struct late_lock {
    struct cut_key *key;
    struct stamp id;
    bool is_primary;
};

struct image {
    const struct cut_key *key;
    struct stamp lock;
    struct cut_value value;
};

static bool succeeds(struct cut *c, int status)
{
    c->status = c->status ? c->status : status;
    return status == KV_OK;
}

static bool has_room(struct cut *c, size_t bytes)
{
    c->memory_bytes += bytes;
    return succeeds(c, c->memory_bytes <= CUT_MEMORY_MAX_BYTES ? KV_OK : KV_E_NO_MEMORY);
}

/* ---- keys and values ---- */

struct cut_key *cut_find(const struct cut *c, struct bytes key)
{
    for (struct map_link *link = map_get(&c->by_token, key_token(key)); link; link = link->next) {
        struct cut_key *k = (struct cut_key *)link;
        if (bytes_eq(bytes_of(k->bytes, k->len), key))
            return k;
    }
    return NULL;
}

static struct cut_key *find_or_add(struct cut *c, struct bytes key)
{
    struct cut_key *k = cut_find(c, key);
    if (k || !has_room(c, sizeof *k + key.len + MAP_ENTRY_BYTES))
        return k;
    k = calloc(1, sizeof *k + key.len);
    if (!k || map_push(&c->by_token, key_token(key), &k->link) != KV_OK) {
        c->status = KV_E_NO_MEMORY;
        free(k);
        return NULL;
    }
    memcpy(k->bytes, key.data, key.len);
    k->len = key.len;
    k->next = c->keys;
    c->keys = k;
    return k;
}

static void make_stale(struct cut *c, struct cut_key *k)
{
    if (k->state == CUT_KEY_STALE)
        return;
    k->state = CUT_KEY_STALE;
    k->next_stale = c->stale;
    c->stale = k;
}

void cut_note_locked(struct cut *c, struct bytes key)
{
    struct cut_key *k = find_or_add(c, key);
    if (k)
        make_stale(c, k);
}

struct cut_key *cut_take_stale(struct cut *c)
{
    struct cut_key *k = c->stale;
    if (k) {
        c->stale = k->next_stale;
        k->state = CUT_KEY_READ;
    }
    return k;
}

static struct cut_value spool_value(struct cut *c, const struct archive_row *row)
{
    bool is_root = row->kind == ARCHIVE_PLAIN && collection_is_root(row->value);
    struct cut_value value = {true, is_root, row->kind, row->value.len, c->spool_bytes, row->expires_ms};
    if (value.len && pwrite(c->spool, row->value.data, value.len, (off_t)value.offset) != (ssize_t)value.len)
        c->status = KV_E_IO;
    c->spool_bytes += value.len;
    return value;
}

void cut_note_read(struct cut *c, struct cut_key *key, const struct archive_row *row)
{
    key->read = row ? spool_value(c, row) : (struct cut_value){0};
}

int cut_row(struct cut *c, const struct cut_key *key, struct archive_row *out)
{
    const struct cut_value *v = key->image ? key->image : &key->read;
    /* Transactions also lock the tickets of the pager, which are no data. */
    if (!v->exists || collection_is_page_key(bytes_of(key->bytes, key->len)))
        return KV_E_NOT_FOUND;
    if (buf_reserve(&c->value, v->len) != KV_OK)
        return KV_E_NO_MEMORY;
    *out = (struct archive_row){bytes_of(key->bytes, key->len), bytes_of(c->value.data, v->len),
                                v->expires_ms, v->kind};
    return !v->len || pread(c->spool, c->value.data, v->len, (off_t)v->offset) == (ssize_t)v->len ? KV_OK
                                                                                                  : KV_E_IO;
}

/* ---- images ---- */

/* A lock is never granted on a live mergeable key, so an image is a plain value or an absence. */
static struct cut_value spool_image(struct cut *c, struct bytes encoded)
{
    struct cut_value value = {0};
    struct row row = row_absent();
    struct blob *raw = NULL;
    if (encoded.len && succeeds(c, row_decode(encoded, &row)) && !(row.flags & ROW_TOMBSTONE) &&
        succeeds(c, value_unpack(&row, VALUE_MAX_CEILING_BYTES, &raw)))
        value = spool_value(
            c, &(struct archive_row){.value = blob_bytes(raw), .expires_ms = hlc_to_ms(row.expires_hlc)});
    blob_unref(raw);
    row_release(&row);
    return value;
}

/* If two digests collide, the second image counts as missing. */
static void note_image(struct cut *c, const struct lock_record *record)
{
    uint64_t digest = row_digest(record->lock.key, record->lock.id);
    if (map_get(&c->images, digest) || !has_room(c, sizeof(struct image) + MAP_ENTRY_BYTES))
        return;
    struct image *image = malloc(sizeof *image);
    if (!image || map_set(&c->images, digest, image) != KV_OK) {
        c->status = KV_E_NO_MEMORY;
        free(image);
        return;
    }
    *image = (struct image){find_or_add(c, record->lock.key), record->lock.id, spool_image(c, record->body)};
}

static struct cut_value *find_image(const struct cut *c, const struct cut_key *k, struct stamp lock)
{
    struct image *image = map_get(&c->images, row_digest(bytes_of(k->bytes, k->len), lock));
    return image && image->key == k && stamp_cmp(image->lock, lock) == 0 ? &image->value : NULL;
}

/* ---- transactions ---- */

static bool is_included(const struct cut_key *k, struct stamp lock)
{
    return stamp_cmp(lock, k->last_included) <= 0;
}

/* Returns whether the lock was not included before. */
static bool include(struct cut *c, struct cut_key *k, struct stamp lock)
{
    if (is_included(k, lock))
        return false;
    k->last_included = lock;
    if (!key_is_private_primary(
            bytes_of(k->bytes, k->len))) /* It has no value, and is nearly always locked. */
        make_stale(c, k);
    return true;
}

static void note_commit(struct cut *c, const struct lock_record *record)
{
    struct bytes locks = record->all_locks;
    struct lock_secondary lock;
    for (bool is_primary = true; lock_secondary_take(&locks, &lock); is_primary = false) {
        struct late_lock late = {find_or_add(c, lock.key), lock.id, is_primary};
        if (late.key && record->lock.id.hlc <= c->horizon_hlc)
            include(c, late.key, late.id);
        else if (late.key && has_room(c, sizeof late))
            succeeds(c, buf_append(&c->late_locks, bytes_of(&late, sizeof late)));
    }
}

void cut_note_record(struct cut *c, const struct lock_record *record)
{
    if (record->kind == LOCK_RECORD_COMMIT)
        note_commit(c, record);
    else
        note_image(c, record);
}

void cut_confirm(struct cut *c)
{
    c->confirmed = c->late_locks.len / sizeof(struct late_lock);
}

/* A transaction that precedes an included one on some key must be included as a whole. Predecessors mostly come first in
 * the list, so a walk from its end needs few repetitions. Returns whether another lock was included. */
static bool include_predecessors(struct cut *c, const struct late_lock *locks, size_t count)
{
    bool grew = false, precedes = false;
    for (size_t i = count, end = count; i-- > 0;) {
        precedes |= is_included(locks[i].key, locks[i].id);
        if (!locks[i].is_primary)
            continue;
        for (size_t j = i; precedes && j < end; j++)
            grew |= include(c, locks[j].key, locks[j].id);
        precedes = false;
        end = i;
    }
    return grew;
}

static void find_first_excluded(const struct late_lock *locks, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        locks[i].key->first_excluded = (struct stamp){0};
        locks[i].key->image = NULL;
    }
    for (size_t i = 0; i < count; i++) {
        struct cut_key *k = locks[i].key;
        if (!is_included(k, locks[i].id) &&
            (stamp_is_zero(k->first_excluded) || stamp_cmp(locks[i].id, k->first_excluded) < 0))
            k->first_excluded = locks[i].id;
    }
}

void cut_settle(struct cut *c)
{
    const struct late_lock *locks = (const void *)c->late_locks.data;
    size_t count = c->late_locks.len / sizeof *locks;
    while (include_predecessors(c, locks, count))
        continue;
    find_first_excluded(locks, count);
    /* No read has seen an unconfirmed transaction, and its predecessors may still be unknown. */
    for (size_t i = 0; i < count && i < c->confirmed; i++) {
        struct cut_key *k = locks[i].key;
        if (k->state != CUT_KEY_READ || is_included(k, locks[i].id))
            continue;
        k->image = find_image(c, k, k->first_excluded);
        if (!k->image) /* A transaction that cannot be undone can always be included. */
            include(c, k, k->first_excluded);
    }
}

/* ---- roots ---- */

bool cut_has_root(const struct cut_key *key)
{
    return key->state == CUT_KEY_READ && (key->image ? key->image : &key->read)->is_root;
}

void cut_note_assembled(struct cut *c, struct cut_key *key, struct bytes value)
{
    struct cut_value *v = key->image ? key->image : &key->read;
    *v = spool_value(
        c, &(struct archive_row){.value = value, .expires_ms = v->expires_ms, .kind = ARCHIVE_PAGED});
}

/* The next image is hardly younger, so the cut would never catch up with the collector by including one transaction. */
void cut_note_collected(struct cut *c, struct cut_key *key)
{
    const struct late_lock *locks = (const void *)c->late_locks.data;
    for (size_t i = 0; i < c->late_locks.len / sizeof *locks; i++)
        if (locks[i].key == key)
            include(c, key, locks[i].id);
    make_stale(c, key);
}

void cut_init(struct cut *c, int spool)
{
    *c = (struct cut){.horizon_hlc = UINT64_MAX, .spool = spool};
}

void cut_deinit(struct cut *c)
{
    while (c->keys) {
        struct cut_key *k = c->keys;
        c->keys = k->next;
        free(k);
    }
    map_deinit_freeing(&c->images);
    map_deinit(&c->by_token);
    buf_deinit(&c->late_locks);
    buf_deinit(&c->value);
}
