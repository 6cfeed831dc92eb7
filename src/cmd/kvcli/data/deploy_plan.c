/* See deploy_plan.h. */
#include "cmd/kvcli/data/deploy_plan.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/assert.h"
#include "client/lock/lease.h"
#include "model/collection/collection.h"

#define OWN_MARKER   ".replace-marker"
#define BELOW_MARKER ".replace-below"

/* ---- The file ---- */

bool deploy_is_separator(uint8_t last)
{
    return isascii(last) && !isalnum(last);
}

static int add_marker(struct deployment *d, size_t prefix_len, const char *suffix,
                      struct deploy_marker marker)
{
    size_t len = prefix_len + strlen(suffix);
    uint8_t *name = arena_alloc(&d->arena, len);
    if (!name)
        return KV_E_NO_MEMORY;
    (void)bytes_put(bytes_put(name, bytes_of(d->prefix.data, prefix_len)), bytes_str(suffix));
    marker.key = (struct kv_key){name, len};
    d->markers[d->marker_count++] = marker;
    return KV_OK;
}

int deployment_init(struct deployment *d, struct bytes prefix, size_t permitted_len, bool has_whole_keys)
{
    KV_ASSERT(prefix.len > 0);
    *d = (struct deployment){.prefix = prefix, .has_whole_keys = has_whole_keys};
    arena_init(&d->arena, SIZE_MAX); /* deployment_add has the limits. */
    d->markers = arena_alloc(&d->arena, 2 * prefix.len * sizeof *d->markers);
    int rc = d->markers ? KV_OK : KV_E_NO_MEMORY;
    for (size_t len = 1; rc == KV_OK && len <= prefix.len; len++) {
        bool is_own = len == prefix.len;
        if (!is_own && (len < permitted_len || !deploy_is_separator(prefix.data[len - 1])))
            continue;
        rc = add_marker(d, len, OWN_MARKER, (struct deploy_marker){.is_watched = true, .is_deleted = is_own});
        rc = rc ? rc
                : add_marker(d, len, BELOW_MARKER,
                             (struct deploy_marker){.is_watched = is_own, .is_deleted = !is_own});
    }
    return rc;
}

static bool ends_with(struct bytes key, const char *suffix)
{
    struct bytes tail = bytes_str(suffix);
    return key.len > tail.len && bytes_eq(bytes_of(key.data + key.len - tail.len, tail.len), tail);
}

void deployment_deinit(struct deployment *d)
{
    arena_deinit(&d->arena);
    buf_deinit(&d->records);
}

static struct deploy_record *records_of(const struct deployment *d)
{
    return (void *)d->records.data;
}

static size_t record_count(const struct deployment *d)
{
    return d->records.len / sizeof(struct deploy_record);
}

const char *deployment_add(struct deployment *d, struct deploy_record record)
{
    struct bytes front = d->has_whole_keys ? bytes_str("") : d->prefix;
    size_t key_len = front.len + record.key.len;
    if (bytes_starts_with(record.key, d->prefix) != d->has_whole_keys)
        return d->has_whole_keys
                   ? "the key does not begin with the prefix of --within; to put the prefix before each key, "
                     "use --prefix"
                   : "the key already begins with the prefix; for a dump or another file of whole keys, use "
                     "--within instead of --prefix";
    if (key_len > KV_KEY_MAX_BYTES)
        return "the key has more than 4,096 bytes, including the prefix";
    if (record_count(d) + d->marker_count >= KV_TXN_LARGE_KEYS_MAX)
        return "--replace takes at most 10,000 records, less two for each separator in the prefix; divide "
               "the file by longer prefixes";
    d->value_bytes += record.value.len;
    if (d->value_bytes > KV_LISTING_MAX_BYTES)
        return "--replace takes at most 64 MiB of values; divide the file by longer prefixes";
    uint8_t *copy = arena_alloc(&d->arena, key_len + record.value.len);
    if (!copy)
        return kv_error_text(KV_E_NO_MEMORY);
    (void)bytes_put(bytes_put(bytes_put(copy, front), record.key), record.value);
    record.key = bytes_of(copy, key_len);
    if (ends_with(record.key, OWN_MARKER) || ends_with(record.key, BELOW_MARKER))
        return "--replace reserves the keys that end with " OWN_MARKER " or " BELOW_MARKER
               "; rename this one";
    record.value.data = copy + key_len;
    record.order = (uint32_t)record_count(d);
    return buf_append(&d->records, bytes_of(&record, sizeof record)) == KV_OK ? NULL
                                                                              : kv_error_text(KV_E_NO_MEMORY);
}

static int by_key_and_order(const void *a, const void *b)
{
    const struct deploy_record *first = a, *second = b;
    int order = bytes_cmp(first->key, second->key);
    return order ? order : (first->order > second->order) - (first->order < second->order);
}

static bool has_expired(const struct deploy_record *r, uint64_t now_ms)
{
    return r->until && r->ttl_ms <= now_ms;
}

static bool is_lock(struct bytes value)
{
    struct lease lock;
    return lease_parse(value, &lock);
}

static bool is_queue_key(struct bytes key)
{
    return ends_with(key, LEASE_QUEUE_SUFFIX) ||
           memmem(key.data, key.len, LEASE_QUEUE_SUFFIX "/", strlen(LEASE_QUEUE_SUFFIX "/"));
}

size_t deployment_finish(struct deployment *d, uint64_t now_ms)
{
    struct deploy_record *all = records_of(d);
    size_t count = record_count(d), kept = 0, stored = 0;
    if (count)
        qsort(all, count, sizeof *all, by_key_and_order);
    for (size_t i = 0; i < count; i++) {
        if (i + 1 < count && bytes_eq(all[i].key, all[i + 1].key))
            continue;
        stored += !has_expired(&all[i], now_ms) && !is_lock(all[i].value) && !is_queue_key(all[i].key);
        all[kept++] = all[i];
    }
    d->records.len = kept * sizeof *all;
    return stored;
}

/* ---- The transaction ---- */

void deploy_plan_init(struct deploy_plan *p)
{
    *p = (struct deploy_plan){0};
    txn_draft_init(&p->draft);
}

void deploy_plan_deinit(struct deploy_plan *p)
{
    txn_draft_deinit(&p->draft);
}

static struct bytes key_of(const struct kv_txn_entry *e)
{
    return bytes_of(e->key.data, e->key.len);
}

static struct bytes value_of(const struct kv_txn_entry *e)
{
    return bytes_of(e->value, e->value_len);
}

/* Either argument may be NULL. A TTL that is a duration begins anew, so it always differs. */
static enum deploy_fate fate_of(const struct deploy_record *wanted, const struct kv_txn_entry *stored)
{
    if ((wanted && is_lock(wanted->value)) || (stored && is_lock(value_of(stored))))
        return DEPLOY_SPARED;
    if (!wanted || !stored)
        return wanted ? DEPLOY_ADDED : DEPLOY_DELETED;
    bool same_expiry =
        wanted->until ? wanted->ttl_ms == stored->expires_ms : !wanted->ttl_ms && !stored->ttl_ms;
    return same_expiry && bytes_eq(wanted->value, value_of(stored)) ? DEPLOY_UNCHANGED : DEPLOY_CHANGED;
}

static int plan_key(struct deploy_plan *p, struct bytes key, const struct deploy_record *wanted,
                    const struct kv_txn_entry *stored)
{
    if ((!wanted && !stored) || is_queue_key(key))
        return KV_OK;
    enum deploy_fate fate = fate_of(wanted, stored);
    p->count[fate]++;
    if (p->on_key)
        p->on_key(fate, key, p->arg);
    if (fate == DEPLOY_SPARED) {
        if (wanted && !is_lock(wanted->value))
            p->blocked = wanted->key;
        return KV_OK;
    }
    struct kv_txn_write write = {.key = {key.data, key.len}, .remove = !wanted};
    struct kv_txn_condition absent = {.key = write.key, .test = KV_TXN_ABSENT};
    int rc = txn_draft_condition(&p->draft, stored ? kv_txn_unchanged(stored) : absent);
    if (rc != KV_OK || fate == DEPLOY_UNCHANGED)
        return rc;
    if (wanted) {
        write.value = wanted->value.data;
        write.value_len = wanted->value.len;
        write.ttl_ms = wanted->ttl_ms;
        write.until = wanted->until;
        p->flattened += stored && collection_kind_of(value_of(stored)) != COLLECTION_NONE &&
                        collection_kind_of(wanted->value) == COLLECTION_NONE;
    }
    return txn_draft_write(&p->draft, write);
}

/* The condition of absence keeps a user's value from being deleted as a marker. */
static int plan_marker(struct txn_draft *draft, const struct deploy_marker *m)
{
    int rc = txn_draft_condition(
        draft, (struct kv_txn_condition){.key = m->key,
                                         .test = m->is_watched ? KV_TXN_STILL_ABSENT : KV_TXN_ABSENT,
                                         .stamp = m->stamp});
    return rc || !m->is_deleted
               ? rc
               : txn_draft_write(draft, (struct kv_txn_write){.key = m->key, .remove = true});
}

/* libkv would refuse such a transaction too, but a dry run must find that out. */
static int check_fit(struct txn_draft *draft)
{
    const struct kv_txn txn = txn_draft_view(draft);
    size_t name_bytes = 0;
    for (uint32_t i = 0; i < txn.write_count; i++)
        name_bytes += txn.writes[i].key.len;
    if (kv_txn_writes_fit(txn.write_count, name_bytes))
        return KV_OK;
    return txn_draft_fail(draft, KV_E_TOO_LARGE,
                          "the %u written keys take %zu bytes in the commit record, whose limit is %u",
                          txn.write_count, name_bytes + (size_t)txn.write_count * KV_TXN_RECORD_KEY_BYTES,
                          KV_TXN_RECORD_MAX_BYTES);
}

int deploy_plan_make(struct deploy_plan *p, const struct deployment *d, const struct kv_listing *stored,
                     uint64_t now_ms)
{
    int rc = KV_OK;
    for (size_t in_file = 0, listed = 0;
         rc == KV_OK && (in_file < record_count(d) || listed < stored->count);) {
        int order = in_file == record_count(d) ? 1
                    : listed == stored->count
                        ? -1
                        : bytes_cmp(records_of(d)[in_file].key, key_of(&stored->entries[listed]));
        struct bytes key = order <= 0 ? records_of(d)[in_file].key : key_of(&stored->entries[listed]);
        const struct deploy_record *wanted = order <= 0 ? &records_of(d)[in_file++] : NULL;
        const struct kv_txn_entry *entry = order >= 0 ? &stored->entries[listed++] : NULL;
        if (wanted && has_expired(wanted, now_ms)) {
            p->expired++;
            wanted = NULL;
        }
        rc = plan_key(p, key, wanted, entry);
    }
    for (uint32_t i = 0; rc == KV_OK && p->draft.writes.len && i < d->marker_count; i++)
        rc = plan_marker(&p->draft, &d->markers[i]);
    return rc ? rc : check_fit(&p->draft);
}
