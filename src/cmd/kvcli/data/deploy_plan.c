/* See deploy_plan.h. */
#include "cmd/kvcli/data/deploy_plan.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/number.h"
#include "client/lock/lease.h"
#include "model/collection/collection.h"

/* The names of the contended keys. A prelock has each name twice, and must stay below KV_TXN_MAX_BYTES. */
#define CONTENDED_MAX_BYTES (4U << 20)

/* The scan reads every key, so the locks get the grace period of a transaction that names them all. */
#define HOLD_PER_KEY_US 800U
#define HOLD_MAX_MS     8000U

/* ---- The file ---- */

bool deploy_is_separator(uint8_t last)
{
    return isascii(last) && !isalnum(last);
}

void deployment_init(struct deployment *d, struct bytes prefix, bool has_whole_keys)
{
    KV_ASSERT(prefix.len > 0);
    *d = (struct deployment){.prefix = prefix, .has_whole_keys = has_whole_keys};
    arena_init(&d->arena, SIZE_MAX); /* deployment_add and note_conflict have the limits. */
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
    buf_deinit(&d->contended);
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
    if (record_count(d) == KV_LISTING_KEYS_MAX)
        return "--replace takes at most 10,000 records; divide the file by longer prefixes";
    d->value_bytes += record.value.len;
    if (d->value_bytes > KV_LISTING_MAX_BYTES)
        return "--replace takes at most 64 MiB of values; divide the file by longer prefixes";
    uint8_t *copy = arena_alloc(&d->arena, key_len + record.value.len);
    if (!copy)
        return kv_error_text(KV_E_NO_MEMORY);
    (void)bytes_put(bytes_put(bytes_put(copy, front), record.key), record.value);
    record.key = bytes_of(copy, key_len);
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

/* ---- The plan ---- */

/* What the scan must show for a key of the file or of the listing. */
struct expectation {
    struct bytes key; /* It comes first, for by_key. */
    enum { EXPECT_ANYTHING, EXPECT_VERSION, EXPECT_LEASE } kind;
    struct kv_stamp stamp; /* As listed. */
    bool is_scanned;
};

static int by_key(const void *a, const void *b)
{
    return bytes_cmp(*(const struct bytes *)a, *(const struct bytes *)b);
}

static struct expectation *expectations_of(const struct deploy_plan *p)
{
    return (void *)p->expected.data;
}

static size_t expectation_count(const struct deploy_plan *p)
{
    return p->expected.len / sizeof(struct expectation);
}

static struct expectation *find_expectation(const struct deploy_plan *p, size_t sorted, struct bytes key)
{
    return sorted ? bsearch(&key, expectations_of(p), sorted, sizeof(struct expectation), by_key) : NULL;
}

static int expect(struct deploy_plan *p, struct expectation e)
{
    e.key = arena_copy(&p->arena, e.key);
    return e.key.len && buf_append(&p->expected, bytes_of(&e, sizeof e)) == KV_OK
               ? KV_OK
               : txn_draft_fail(&p->draft, KV_E_NO_MEMORY, "%s", kv_error_text(KV_E_NO_MEMORY));
}

/* `listed` is the key's version, or NULL if it is absent. A prelock reports the ids of its reads only. */
static int lock_key(struct deploy_plan *p, struct bytes key, const struct kv_stamp *listed)
{
    struct kv_txn_condition as_listed = {.key = {key.data, key.len},
                                         .test = listed ? KV_TXN_VERSION : KV_TXN_ABSENT,
                                         .stamp = listed ? *listed : (struct kv_stamp){0}};
    int rc = txn_draft_condition(&p->draft, as_listed);
    return rc ? rc : txn_draft_read(&p->draft, as_listed.key);
}

void deploy_plan_init(struct deploy_plan *p)
{
    *p = (struct deploy_plan){0};
    txn_draft_init(&p->draft);
    arena_init(&p->arena, SIZE_MAX); /* The file, the listing and `unread` have limits. */
}

void deploy_plan_deinit(struct deploy_plan *p)
{
    txn_draft_deinit(&p->draft);
    arena_deinit(&p->arena);
    buf_deinit(&p->expected);
    buf_deinit(&p->unread);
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
    struct expectation e = {.key = key, .stamp = stored ? stored->stamp : (struct kv_stamp){0}};
    e.kind = fate == DEPLOY_UNCHANGED           ? EXPECT_VERSION
             : fate == DEPLOY_SPARED && !wanted ? EXPECT_LEASE
                                                : EXPECT_ANYTHING;
    if (fate == DEPLOY_SPARED && wanted && !is_lock(wanted->value))
        p->blocked = wanted->key;
    int rc = expect(p, e);
    if (rc != KV_OK || fate == DEPLOY_SPARED || fate == DEPLOY_UNCHANGED)
        return rc;
    struct kv_txn_write write = {.key = {key.data, key.len}, .remove = !wanted};
    if (wanted) {
        write.value = wanted->value.data;
        write.value_len = wanted->value.len;
        write.ttl_ms = wanted->ttl_ms;
        write.until = wanted->until;
        p->flattened += stored && collection_kind_of(value_of(stored)) != COLLECTION_NONE &&
                        collection_kind_of(wanted->value) == COLLECTION_NONE;
    }
    rc = txn_draft_write(&p->draft, write);
    return rc ? rc : lock_key(p, key, stored ? &stored->stamp : NULL);
}

/* Locking a contended key only serves progress, so the keys that do not fit are left to the scan. */
static int lock_contended(struct deploy_plan *p, struct deployment *d)
{
    struct bytes *keys = (void *)d->contended.data;
    size_t count = d->contended.len / sizeof *keys, sorted = expectation_count(p);
    if (!count || !p->draft.writes.len)
        return KV_OK;
    qsort(keys, count, sizeof *keys, by_key);
    int rc = KV_OK;
    for (size_t i = 0; rc == KV_OK && i < count; i++) {
        struct expectation *e = find_expectation(p, sorted, keys[i]);
        if ((i && bytes_eq(keys[i - 1], keys[i])) || (e && e->kind != EXPECT_VERSION) ||
            txn_draft_view(&p->draft).read_count == KV_TXN_LARGE_KEYS_MAX)
            continue;
        rc = lock_key(p, keys[i], e ? &e->stamp : NULL);
        if (e)
            e->kind = EXPECT_ANYTHING;
        else if (rc == KV_OK)
            rc = expect(p, (struct expectation){.key = keys[i], .kind = EXPECT_ANYTHING});
    }
    qsort(expectations_of(p), expectation_count(p), sizeof(struct expectation), by_key);
    return rc;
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

int deploy_plan_make(struct deploy_plan *p, struct deployment *d, const struct kv_listing *stored,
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
    rc = rc ? rc : check_fit(&p->draft);
    return rc ? rc : lock_contended(p, d);
}

/* ---- The locks ---- */

struct kv_txn deploy_plan_prelock(const struct deploy_plan *p)
{
    struct kv_txn txn = txn_draft_view(&p->draft);
    txn.write_count = 0;
    return txn;
}

uint64_t deploy_plan_hold_ms(const struct deploy_plan *p)
{
    return min_u64(expectation_count(p) * HOLD_PER_KEY_US / 1000, HOLD_MAX_MS);
}

struct kv_txn deploy_plan_claim(struct deploy_plan *p, const struct kv_stamp *lock_ids)
{
    struct kv_txn txn = txn_draft_view(&p->draft);
    struct kv_txn_condition *conditions = (void *)p->draft.conditions.data;
    for (uint32_t i = 0; i < txn.condition_count; i++) {
        conditions[i].test = KV_TXN_VERSION;
        conditions[i].stamp = lock_ids[i];
    }
    txn.read_count = 0;
    return txn;
}

/* ---- The scan ---- */

static int note_conflict(struct deploy_plan *p, struct deployment *d, struct bytes key)
{
    if (!p->conflict.len && !(p->conflict = arena_copy(&p->arena, key)).len)
        return KV_E_NO_MEMORY;
    if (d->contended.len / sizeof key == KV_TXN_LARGE_KEYS_MAX ||
        d->contended_bytes + key.len > CONTENDED_MAX_BYTES)
        return KV_OK;
    d->contended_bytes += key.len;
    key = arena_copy(&d->arena, key);
    return key.len ? buf_append(&d->contended, bytes_of(&key, sizeof key)) : KV_E_NO_MEMORY;
}

int deploy_plan_check_entry(struct deploy_plan *p, struct deployment *d, const struct kv_scan_entry *entry,
                            struct client_scan_mark mark)
{
    struct bytes key = bytes_of(entry->key, entry->key_len);
    struct expectation *e = find_expectation(p, expectation_count(p), key);
    if (is_queue_key(key) || (e && e->kind == EXPECT_ANYTHING))
        return KV_OK;
    bool is_as_listed =
        e && !mark.is_dead && e->stamp.hlc == entry->stamp.hlc && e->stamp.origin == entry->stamp.origin;
    if (e && e->kind == EXPECT_VERSION) {
        e->is_scanned = true;
        return is_as_listed && !mark.is_locked ? KV_OK : note_conflict(p, d, key);
    }
    /* No deployment writes a live lease, so a transaction that holds one does not matter. */
    if (is_as_listed || (mark.is_dead && !mark.is_locked))
        return KV_OK;
    if (mark.is_dead || entry->value_len > LEASE_MAX_BYTES ||
        p->unread.len / sizeof(struct kv_key) == KV_LISTING_KEYS_MAX)
        return note_conflict(p, d, key);
    struct kv_key copy = {arena_copy(&p->arena, key).data, key.len};
    return copy.data ? buf_append(&p->unread, bytes_of(&copy, sizeof copy)) : KV_E_NO_MEMORY;
}

/* After a conflict, reading would only delay the release of the locks. The next listing shows which keys are leases. */
int deploy_plan_end_scan(struct deploy_plan *p, struct deployment *d)
{
    int rc = KV_OK;
    for (size_t i = 0; rc == KV_OK && i < expectation_count(p); i++) {
        const struct expectation *e = &expectations_of(p)[i];
        if (e->kind == EXPECT_VERSION && !e->is_scanned)
            rc = note_conflict(p, d, e->key);
    }
    if (!p->conflict.len)
        return rc;
    const struct kv_key *unread = (const void *)p->unread.data;
    for (size_t i = 0; rc == KV_OK && i < p->unread.len / sizeof *unread; i++)
        rc = note_conflict(p, d, bytes_of(unread[i].data, unread[i].len));
    buf_clear(&p->unread);
    return rc;
}

int deploy_plan_check_value(struct deploy_plan *p, struct deployment *d, struct kv_key key,
                            struct bytes value)
{
    return is_lock(value) ? KV_OK : note_conflict(p, d, bytes_of(key.data, key.len));
}
