/* See lister.h. */
#include "client/prefix/lister.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/mutant.h"
#include "base/number.h"

#define READS_MAX         256U /* In flight. */
#define READS_OF_WATCHERS 16U
#define WATCHER_READ_US \
    25U /* Over a longer round trip, a watcher has one read in flight for each such interval. */
#define NAME_SHOWN_BYTES     120U
#define ATTEMPTS_UNLOCKED    3U /* The first of them only finds the keys. */
#define ATTEMPTS_OF_WATCHERS 6U
#define ATTEMPTS_MAX         64U

enum phase { PHASE_SCANNING, PHASE_READING, PHASE_LOCKING, PHASE_ENDED };

enum standing {
    KEY_CONFIRMED,
    KEY_DOUBTED, /* A strict read must decide. */
    KEY_CHANGED,
    KEY_IN_TXN, /* The attempt's transaction has read it. */
};

struct key {
    struct lister *lister;
    enum standing standing;
    bool is_known;     /* It has been read. */
    bool is_contended; /* It has changed since its first read. */
    struct kv_txn_entry read;
    struct buf value;
    uint8_t name[];
};

struct lister {
    struct lister_port port;
    uint32_t flags, timeout_ms;
    char *via;
    enum phase phase;
    uint32_t attempts, pending;
    uint32_t quickest_us; /* Of a read; 0 before the first. */
    uint64_t now_us, deadline_us, attempt_us;
    struct range_pages pages;
    bool scan_is_done;
    /* Pointers to keys, in byte order. A scan moves them from `keys` to `scanned`, and leaves NULL before `cursor`. */
    struct buf keys, scanned;
    size_t cursor;
    size_t live, dead, listed_bytes; /* Of this scan. */
    size_t value_bytes;              /* Of all keys. */
    enum { CHANGED_NOTHING, CHANGED_NEW_KEYS, CHANGED_KNOWN_KEYS } changed;
    struct kv_txn_entry *entries;
    struct kv_listing result;
    char message[400];
};

/* The first failure ends the listing as soon as the pending orders have ended. */
__attribute__((format(printf, 3, 4))) static void fail(struct lister *l, int status, const char *format, ...)
{
    if (l->phase == PHASE_ENDED)
        return;
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(l->message, sizeof l->message, format, arguments);
    va_end(arguments);
    l->phase = PHASE_ENDED;
    l->result = (struct kv_listing){.status = status, .message = l->message};
}

static void fail_without_memory(struct lister *l)
{
    fail(l, KV_E_NO_MEMORY, "%s", kv_error_text(KV_E_NO_MEMORY));
}

static void fail_busy(struct lister *l)
{
    fail(l, KV_E_BUSY, "%s, so there was no instant at which the whole prefix could be read; try again",
         l->changed == CHANGED_NEW_KEYS ? "new keys kept appearing" : "the keys kept changing");
}

/* A message must be printable text, whatever bytes the key has. */
static void fail_mergeable(struct lister *l, struct bytes key)
{
    char name[NAME_SHOWN_BYTES + 1] = "";
    for (size_t i = 0; i < key.len && i < NAME_SHOWN_BYTES; i++)
        name[i] = (char)(key.data[i] >= ' ' && key.data[i] <= '~' ? key.data[i] : '?');
    fail(l, KV_E_WRONG_TYPE, "%s is a causal key, a counter or a set, which has no state at one instant",
         name);
}

static void check_limits(struct lister *l)
{
    if (l->live > KV_LISTING_KEYS_MAX)
        fail(l, KV_E_TOO_LARGE, "the prefix has more than 10,000 keys, the limit of a consistent listing");
    if (l->dead > KV_LISTING_DELETED_MAX)
        fail(l, KV_E_TOO_LARGE,
             "the prefix has more than 100,000 deleted keys whose tombstones have not been collected yet, "
             "the limit "
             "of a consistent listing");
    if (l->listed_bytes > KV_LISTING_MAX_BYTES || l->value_bytes > KV_LISTING_MAX_BYTES)
        fail(l, KV_E_TOO_LARGE,
             "the prefix has more than 64 MiB of values, the limit of a consistent listing");
}

/* ---- Keys ---- */

static size_t key_count(const struct buf *keys)
{
    return keys->len / sizeof(struct key *);
}

static struct key *key_at(const struct buf *keys, size_t i)
{
    return ((struct key **)(void *)keys->data)[i];
}

static struct key *take_key(struct lister *l)
{
    struct key **place = (struct key **)(void *)l->keys.data + l->cursor++, *k = *place;
    *place = NULL;
    return k;
}

static struct bytes name_of(const struct key *k)
{
    return bytes_of(k->name, k->read.key.len);
}

static struct key *key_create(struct lister *l, struct bytes name)
{
    struct key *k = calloc(1, sizeof *k + name.len);
    if (!k)
        return NULL;
    memcpy(k->name, name.data, name.len);
    k->lister = l;
    k->read = (struct kv_txn_entry){.key = {k->name, name.len}, .value = ""};
    return k;
}

static void key_destroy(struct key *k)
{
    if (!k)
        return;
    k->lister->value_bytes -= k->value.len;
    buf_deinit(&k->value);
    free(k);
}

static bool is_as_read(const struct key *k, bool found, struct kv_stamp version)
{
    MUTANT(listing_ignores_expiry, found = k->read.found);
    return found == k->read.found && version.hlc == k->read.stamp.hlc &&
           version.origin == k->read.stamp.origin;
}

static void remember(struct key *k, const struct kv_txn_entry *read)
{
    struct lister *l = k->lister;
    struct kv_key name = k->read.key;
    l->value_bytes -= k->value.len;
    if (buf_set(&k->value, bytes_of(read->value, read->found ? read->value_len : 0)) != KV_OK)
        fail_without_memory(l);
    l->value_bytes += k->value.len;
    k->is_known = true;
    k->read = *read;
    k->read.key = name;
    k->read.value = k->value.len ? (const void *)k->value.data : "";
    k->read.value_len = k->value.len;
    check_limits(l);
}

/* ---- Orders ---- */

/* An order gets the time that is left, because it may have to wait for a lock or for a node that sorts its keys. A late one gets
 * more, so that its timeout is evidence of a failure. */
static void submit(struct lister *l, struct client_order order, uint32_t flags)
{
    const char *why = "";
    if (l->now_us >= l->deadline_us) {
        if (l->attempts > 2)
            fail_busy(l);
        fail(l, KV_E_TIMEOUT, "the consistent listing did not end within %u ms", l->timeout_ms);
        return;
    }
    uint32_t timeout_ms = (uint32_t)max_u64((l->deadline_us - l->now_us + 999) / 1000, l->timeout_ms / 4);
    order.request = &(struct kv_request){.flags = flags, .timeout_ms = timeout_ms, .via = l->via};
    int status = l->port.submit(l->port.arg, &order, &why);
    if (status == KV_OK)
        l->pending++;
    else
        fail(l, status, "%s", why);
}

static void end_order(struct lister *l)
{
    l->pending--;
    l->port.wake(l->port.arg);
}

static void fail_order(struct lister *l, int status, const char *message)
{
    if (status == KV_E_UNAVAILABLE || status == KV_E_TIMEOUT)
        fail(l, status, "a consistent listing needs a majority of every key's replicas: %s", message);
    fail(l, status, "%s", message);
}

/* ---- SCANNING ---- */

static void keep(struct lister *l, struct key *k, bool is_confirmed)
{
    if (k->standing != KEY_IN_TXN)
        k->standing = is_confirmed ? KEY_CONFIRMED : KEY_DOUBTED;
    if (buf_append(&l->scanned, bytes_of((const void *)&k, sizeof(struct key *))) == KV_OK)
        return;
    key_destroy(k);
    fail_without_memory(l);
}

/* Takes the known keys before `name`, or all of them if it is empty. They have no row any more. */
static void pass_unlisted(struct lister *l, struct bytes name)
{
    while (l->cursor < key_count(&l->keys) &&
           (!name.len || bytes_cmp(name_of(key_at(&l->keys, l->cursor)), name) < 0)) {
        struct key *k = take_key(l);
        if (k->read.found)
            keep(l, k, false);
        else
            key_destroy(k);
    }
}

static void take_entry(struct lister *l, const struct kv_scan_entry *e, struct client_scan_mark mark)
{
    struct bytes name = bytes_of(e->key, e->key_len);
    MUTANT(listing_ignores_locks, mark.is_locked = false);
    pass_unlisted(l, name);
    bool is_known = l->cursor < key_count(&l->keys) && bytes_eq(name_of(key_at(&l->keys, l->cursor)), name);
    MUTANT(listing_ignores_new_keys, if (!is_known && l->attempts > 1) return);
    MUTANT(listing_ignores_dead_keys, if (!is_known && mark.is_dead && !mark.is_locked) return);
    struct key *k = is_known ? take_key(l) : key_create(l, name);
    if (k)
        keep(l, k, !mark.is_locked && is_as_read(k, !mark.is_dead, e->stamp));
    else
        fail_without_memory(l);
    if (e->kind != KV_KIND_PLAIN)
        fail_mergeable(l, name);
    l->live += !mark.is_dead;
    l->dead += mark.is_dead;
    l->listed_bytes += e->value_len;
}

static void on_page(const struct kv_scan_page *page, void *arg)
{
    struct lister *l = arg;
    if (page->status != KV_OK)
        fail_order(l, page->status, page->message);
    for (uint32_t i = 0; l->phase == PHASE_SCANNING && i < page->count; i++)
        take_entry(l, &page->entries[i], client_scan_page_of(page)->marks[i]);
    check_limits(l);
    l->scan_is_done = page->done;
    if (l->phase == PHASE_SCANNING && !page->done && range_pages_advance(&l->pages, page) != KV_OK)
        fail_without_memory(l);
    end_order(l);
}

static void begin_scan(struct lister *l)
{
    struct range_pages pages;
    const char *why;
    if (range_pages_init(&pages, &(struct kv_range){.prefix = {l->pages.prefix.data, l->pages.prefix.len}},
                         &why))
        fail_without_memory(l);
    else
        l->phase = PHASE_SCANNING;
    range_pages_deinit(&l->pages);
    l->pages = pages;
    l->scan_is_done = false;
    l->cursor = l->live = l->dead = l->listed_bytes = 0;
}

static void step_scan(struct lister *l)
{
    if (!l->scan_is_done) {
        struct client_order order = range_pages_order(&l->pages);
        uint32_t flags = KV_STRICT;
        MUTANT(listing_accepts_minority, flags = KV_SLOPPY);
        order.dead_keys = true;
        order.callback.scan = on_page;
        order.arg = l;
        submit(l, order, flags);
        return;
    }
    pass_unlisted(l, (struct bytes){0});
    buf_deinit(&l->keys);
    l->keys = l->scanned;
    l->scanned = (struct buf){0};
    l->cursor = 0;
    l->changed = CHANGED_NOTHING;
    l->result.renewed = 0;
    if (l->phase == PHASE_SCANNING)
        l->phase = PHASE_READING;
}

/* ---- READING ---- */

static bool is_renewal(const struct key *k, const struct kv_txn_entry *now)
{
    bool has_same_value = bytes_eq(buf_bytes(&k->value), bytes_of(now->value, now->value_len));
    MUTANT(listing_renews_any_value, has_same_value = true);
    return (k->lister->flags & KV_LISTING_WATCHER) && k->read.found && now->found && k->read.expires_ms &&
           now->expires_ms && has_same_value;
}

static void judge_read(struct key *k, const struct kv_txn_entry *now)
{
    struct lister *l = k->lister;
    k->standing = KEY_CONFIRMED;
    if (is_as_read(k, now->found, now->stamp))
        return;
    if (is_renewal(k, now)) {
        l->result.renewed++;
        return;
    }
    k->standing = KEY_CHANGED;
    k->is_contended |= k->is_known;
    if (k->is_known || l->changed == CHANGED_NOTHING)
        l->changed = k->is_known ? CHANGED_KNOWN_KEYS : CHANGED_NEW_KEYS;
}

static void on_read(const struct kv_result *r, void *arg)
{
    struct key *k = arg;
    struct lister *l = k->lister;
    struct kv_txn_entry now = {.found = r->status == KV_OK,
                               .value = r->value,
                               .value_len = r->value_len,
                               .stamp = r->stamp,
                               .expires_ms = r->status == KV_OK ? r->ttl_ms : 0};
    l->quickest_us = l->quickest_us ? min_u32(l->quickest_us, r->us) : r->us;
    if (!now.found && r->status != KV_E_NOT_FOUND)
        fail_order(l, r->status, r->message);
    if (now.found && r->kind != KV_KIND_PLAIN)
        fail_mergeable(l, name_of(k));
    if (l->phase == PHASE_READING) {
        judge_read(k, &now);
        remember(k, &now);
    }
    end_order(l);
}

/* All watchers of a prefix list at the same moment, and their reads would queue in front of everybody else's requests. */
static uint32_t read_window(const struct lister *l)
{
    uint64_t for_watcher = max_u64(READS_OF_WATCHERS, l->quickest_us / WATCHER_READ_US);
    return l->flags & KV_LISTING_WATCHER ? (uint32_t)min_u64(for_watcher, READS_MAX) : READS_MAX;
}

static void send_reads(struct lister *l)
{
    while (l->phase == PHASE_READING && l->pending < read_window(l) && l->cursor < key_count(&l->keys)) {
        struct key *k = key_at(&l->keys, l->cursor++);
        if (k->standing == KEY_DOUBTED)
            submit(l,
                   (struct client_order){
                       .op = CLIENT_GET, .key = name_of(k), .callback.result = on_read, .arg = k},
                   KV_STRICT | KV_MAJORITY | KV_ABSENT_VERSION | KV_UNTIL);
    }
}

/* ---- LOCKING ---- */

static void on_txn(const struct kv_txn_result *r, void *arg)
{
    struct lister *l = arg;
    if (r->status == KV_E_TIMEOUT || r->status == KV_E_BUSY)
        fail(l, r->status, "the keys kept changing, and could not all be locked in time: %s", r->message);
    if (r->status != KV_OK)
        fail_order(l, r->status, r->message);
    for (size_t i = 0, read = 0; l->phase == PHASE_LOCKING && i < key_count(&l->keys); i++)
        if (key_at(&l->keys, i)->standing == KEY_IN_TXN)
            remember(key_at(&l->keys, i), &r->reads[read++]);
    end_order(l);
}

/* If the absent keys that keep changing exceed the size of a transaction, the scan has to confirm some of them. */
static void begin_txn(struct lister *l)
{
    struct kv_key *reads = malloc(KV_LISTING_KEYS_MAX * sizeof *reads);
    struct kv_txn txn = {.reads = reads};
    size_t absent_room = KV_LISTING_KEYS_MAX;
    for (size_t i = 0; i < key_count(&l->keys); i++)
        absent_room -= absent_room && key_at(&l->keys, i)->read.found;
    for (size_t i = 0; reads && i < key_count(&l->keys) && txn.read_count < KV_LISTING_KEYS_MAX; i++) {
        struct key *k = key_at(&l->keys, i);
        if (!k->read.found && !(k->is_contended && absent_room))
            continue;
        absent_room -= !k->read.found;
        k->standing = KEY_IN_TXN;
        reads[txn.read_count++] = k->read.key;
    }
    l->phase = PHASE_LOCKING;
    if (!reads)
        fail_without_memory(l);
    else if (txn.read_count)
        submit(l, (struct client_order){.op = CLIENT_TXN, .txn = &txn, .callback.txn = on_txn, .arg = l}, 0);
    free(reads);
}

/* ---- Attempts ---- */

static void succeed(struct lister *l)
{
    l->entries = calloc(key_count(&l->keys) + 1, sizeof *l->entries);
    if (!l->entries) {
        fail_without_memory(l);
        return;
    }
    for (size_t i = 0; i < key_count(&l->keys); i++)
        if (key_at(&l->keys, i)->read.found)
            l->entries[l->result.count++] = key_at(&l->keys, i)->read;
    l->result.entries = l->entries;
    l->result.message = "ok";
    l->live = l->result.count;
    check_limits(l);
    l->phase = PHASE_ENDED;
}

/* Locks cannot keep new keys out, and would only prolong the time in which one may appear. */
static void end_attempt(struct lister *l)
{
    bool is_watcher = l->flags & KV_LISTING_WATCHER;
    MUTANT(listing_unconfirmed, l->changed = CHANGED_NOTHING);
    /* In a slower attempt, the tombstone of a key that existed at its instant might have been collected. */
    bool is_prompt = l->now_us - l->attempt_us < l->port.tombstone_ms * UINT64_C(1000) / 2;
    if (l->changed == CHANGED_NOTHING && is_prompt) {
        succeed(l);
        return;
    }
    if (l->attempts >= (is_watcher ? ATTEMPTS_OF_WATCHERS : ATTEMPTS_MAX)) {
        fail_busy(l);
        return;
    }
    bool is_contended = l->changed == CHANGED_KNOWN_KEYS;
    for (size_t i = 0; i < key_count(&l->keys); i++) {
        is_contended |= key_at(&l->keys, i)->standing == KEY_IN_TXN;
        key_at(&l->keys, i)->standing = KEY_CONFIRMED;
    }
    l->attempt_us = l->now_us;
    if (l->attempts++ >= ATTEMPTS_UNLOCKED && is_contended && !is_watcher)
        begin_txn(l);
    else
        begin_scan(l);
}

const struct kv_listing *lister_step(struct lister *l, uint64_t now_us)
{
    l->now_us = now_us;
    if (l->attempts == 0) {
        l->attempts = 1;
        l->attempt_us = now_us;
        l->deadline_us = now_us + l->timeout_ms * UINT64_C(1000);
    }
    for (send_reads(l); l->pending == 0; send_reads(l)) {
        switch (l->phase) {
        case PHASE_SCANNING: step_scan(l); break;
        case PHASE_READING: end_attempt(l); break;
        case PHASE_LOCKING: begin_scan(l); break;
        case PHASE_ENDED: return &l->result;
        }
    }
    return NULL;
}

void lister_set_time(struct lister *l, uint64_t time_ms)
{
    for (uint32_t i = 0; i < l->result.count; i++) {
        struct kv_txn_entry *e = &l->entries[i];
        e->ttl_ms = !e->expires_ms ? 0 : e->expires_ms > time_ms ? e->expires_ms - time_ms : 1;
    }
}

int lister_create(struct bytes prefix, uint32_t flags, const struct kv_request *request,
                  struct lister_port port, struct lister **out, const char **why)
{
    struct lister *l = calloc(1, sizeof *l);
    *why = kv_error_text(KV_E_NO_MEMORY);
    if (!l)
        return KV_E_NO_MEMORY;
    l->port = port;
    l->flags = flags;
    l->timeout_ms = request && request->timeout_ms ? request->timeout_ms : LISTER_TIMEOUT_MS;
    int status = range_pages_init(&l->pages, &(struct kv_range){.prefix = {prefix.data, prefix.len}}, why);
    if (status == KV_OK && request && request->via && !(l->via = strdup(request->via)))
        status = KV_E_NO_MEMORY;
    if (status == KV_OK)
        *out = l;
    else
        lister_destroy(l);
    return status;
}

void lister_destroy(struct lister *l)
{
    for (size_t i = 0; i < key_count(&l->keys); i++)
        key_destroy(key_at(&l->keys, i));
    for (size_t i = 0; i < key_count(&l->scanned); i++)
        key_destroy(key_at(&l->scanned, i));
    KV_ASSERT(l->value_bytes == 0);
    buf_deinit(&l->keys);
    buf_deinit(&l->scanned);
    range_pages_deinit(&l->pages);
    free(l->entries);
    free(l->via);
    free(l);
}
