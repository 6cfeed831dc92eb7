/* See follow_listing.h. */
#include "cmd/kvcli/data/follow_listing.h"

#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "cmd/kvcli/key.h"
#include "kv_prefix.h"
#include "report/json_causal.h"
#include "model/collection/collection.h"

/* What the checks have found since the key expired. */
enum verdict {
    VERDICT_NONE,
    VERDICT_LIKELY_GONE, /* One slow check did not find the key. */
    VERDICT_GONE,
};

struct entry {
    struct map_link same;
    struct list all;
    struct list expired; /* Linked while the expiry waits for confirmation. */
    uint64_t ttl_ms, expired_ms;
    uint64_t fields_ms; /* The `asked_ms` of the put, which is on the cluster's clock. */
    enum verdict verdict;
    int status;         /* As in struct kv_event. */
    uint8_t key_kind;   /* As in struct kv_event. */
    uint64_t asked_ms;  /* When the check in flight began; 0 if none is in flight. */
    uint64_t check_ms;  /* When the next check is due. */
    uint64_t failed_ms; /* When a check last failed; 0 if none has. */
    size_t key_len, value_len;
    uint8_t bytes[]; /* The key, then the value. */
};

static struct bytes key_of(const struct entry *e)
{
    return bytes_of(e->bytes, e->key_len);
}

static struct bytes value_of(const struct entry *e)
{
    return bytes_of(e->bytes + e->key_len, e->value_len);
}

void listing_init(struct listing *l)
{
    *l = (struct listing){0};
    list_init(&l->entries);
    list_init(&l->expired);
}

void listing_deinit(struct listing *l)
{
    list_each_safe (it, &l->entries)
        free(container_of(it, struct entry, all));
    map_deinit(&l->by_hash);
}

static struct entry *find(const struct listing *l, struct bytes key)
{
    for (struct map_link *it = map_get(&l->by_hash, hash64(key)); it; it = it->next) {
        struct entry *e = container_of(it, struct entry, same);
        if (bytes_eq(key_of(e), key))
            return e;
    }
    return NULL;
}

static void drop(struct listing *l, struct entry *e)
{
    map_drop(&l->by_hash, hash64(key_of(e)), &e->same);
    list_remove(&e->all);
    list_remove(&e->expired);
    free(e);
    l->count--;
    l->changes++;
}

static int add(struct listing *l, const struct kv_event *put)
{
    struct entry *e = malloc(sizeof *e + put->key_len + put->value_len);
    if (!e)
        return KV_E_NO_MEMORY;
    *e = (struct entry){.ttl_ms = put->ttl_ms,
                        .fields_ms = put->asked_ms,
                        .status = put->status,
                        .key_kind = put->key_kind,
                        .key_len = put->key_len,
                        .value_len = put->value_len};
    memcpy(e->bytes, put->key, put->key_len);
    memcpy(e->bytes + put->key_len, put->value, put->value_len);
    if (map_push(&l->by_hash, hash64(key_of(e)), &e->same) != KV_OK) {
        free(e);
        return KV_E_NO_MEMORY;
    }
    list_push_back(&l->entries, &e->all);
    l->count++;
    l->changes++;
    return KV_OK;
}

int listing_apply(struct listing *l, const struct kv_event *event, uint64_t now_ms)
{
    struct entry *e = find(l, bytes_of(event->key, event->key_len));
    if (e && event->kind == KV_EVENT_EXPIRED) {
        e->expired_ms = e->check_ms = now_ms;
        e->verdict = VERDICT_NONE;
        e->asked_ms = 0;
        list_remove(&e->expired);
        list_push_back(&l->expired, &e->expired);
        return KV_OK;
    }
    bool put = event->kind == KV_EVENT_PUT;
    l->has_ttls |= put && event->ttl_ms;
    if (e && put && e->key_kind == event->key_kind &&
        bytes_eq(value_of(e), bytes_of(event->value, event->value_len))) {
        /* A renewal that is reported late shows only the rest of its TTL. */
        e->ttl_ms = event->ttl_ms > e->ttl_ms ? event->ttl_ms : e->ttl_ms;
        list_remove(&e->expired);
        return KV_OK;
    }
    if (e)
        drop(l, e);
    return put ? add(l, event) : KV_OK;
}

void listing_outage(struct listing *l, uint64_t until_ms)
{
    if (until_ms > l->recovered_ms)
        l->recovered_ms = until_ms;
}

bool listing_next_check(struct listing *l, uint64_t now_ms, struct bytes *key)
{
    list_each (it, &l->expired) {
        struct entry *e = container_of(it, struct entry, expired);
        if (e->asked_ms || now_ms < e->check_ms)
            continue;
        e->asked_ms = now_ms;
        list_remove(&e->expired);
        list_push_back(&l->expired, &e->expired);
        *key = key_of(e);
        return true;
    }
    return false;
}

bool listing_checked(struct listing *l, struct bytes key, uint64_t asked_ms, int status, uint64_t now_ms)
{
    /* A cluster that refuses the check on principle gives no reason to doubt the expiry. */
    bool gone = status == KV_E_NOT_FOUND || status == KV_E_NOT_PERMITTED || status == KV_E_INVALID;
    bool failed = !gone && status != KV_OK;
    /* A slow disk delays the renewals of other keys too, whereas dead replicas affect only their own keys. */
    if (status == KV_E_TIMEOUT)
        listing_outage(l, now_ms);
    struct entry *e = find(l, key);
    if (!e || e->asked_ms != asked_ms)
        return failed;
    bool sure = e->verdict != VERDICT_NONE || now_ms - asked_ms <= LISTING_SLOW_MS;
    e->verdict = !gone ? VERDICT_NONE : sure ? VERDICT_GONE : VERDICT_LIKELY_GONE;
    e->asked_ms = 0;
    e->check_ms = now_ms + LISTING_RECHECK_MS;
    if (failed)
        e->failed_ms = now_ms;
    return failed;
}

void listing_confirm(struct listing *l, uint64_t now_ms, uint64_t lag_ms)
{
    uint64_t at_ms = now_ms > lag_ms ? now_ms - lag_ms : 0;
    if (l->confirmed_ms && at_ms > l->confirmed_ms + LISTING_OUTAGE_MS)
        listing_outage(l, now_ms);
    if (at_ms > l->confirmed_ms)
        l->confirmed_ms = at_ms;
    list_each_safe (it, &l->expired) {
        struct entry *e = container_of(it, struct entry, expired);
        uint64_t grace_ms = e->ttl_ms < LISTING_GRACE_MAX_MS ? e->ttl_ms : LISTING_GRACE_MAX_MS;
        uint64_t recovered_ms = e->failed_ms > l->recovered_ms ? e->failed_ms : l->recovered_ms;
        if (e->verdict == VERDICT_GONE && !e->asked_ms && at_ms >= e->expired_ms &&
            (!recovered_ms || at_ms >= recovered_ms + grace_ms))
            drop(l, e);
    }
}

static bool has_expired(const struct entry *e)
{
    return list_linked(&e->expired);
}

int listing_state_append(struct buf *state, struct bytes key, struct bytes value)
{
    int rc = collection_append_string(state, key);
    return rc ? rc : collection_append_string(state, value);
}

bool listing_equals(const struct listing *l, struct bytes state)
{
    size_t explained = 0;
    for (struct bytes key, value;
         collection_take_string(&state, &key) && collection_take_string(&state, &value);) {
        const struct entry *e = find(l, key);
        if (!e || !bytes_eq(value_of(e), value))
            return false;
        explained += !has_expired(e);
    }
    list_each (it, &l->expired)
        explained++;
    return explained == l->count;
}

int listing_obstacle(const struct listing *l, const char **why)
{
    size_t live = 0;
    list_each (it, &l->entries) {
        const struct entry *e = container_of(it, struct entry, all);
        if (kind_is_mergeable(e->key_kind)) {
            *why = "the prefix has a causal key, a counter or a set";
            return KV_E_WRONG_TYPE;
        }
        if (e->status != KV_OK && !has_expired(e)) {
            *why = "the prefix has a value that is too large or damaged";
            return e->status;
        }
        live += !has_expired(e);
    }
    *why = "the prefix has more than 10,000 keys";
    return live > KV_LISTING_KEYS_MAX ? KV_E_TOO_LARGE : KV_OK;
}

/* Takes the reference to `o`. */
static int append_json(json_t *o, struct buf *out)
{
    char *text = o ? json_dumps(o, JSON_COMPACT | JSON_ENCODE_ANY) : NULL;
    int rc = text ? buf_append(out, bytes_str(text)) : KV_E_NO_MEMORY;
    free(text);
    json_decref(o);
    return rc;
}

static int append_entry(const struct entry *e, bool json, struct buf *out)
{
    struct bytes value = value_of(e);
    if (json && e->status != KV_OK)
        return append_json(json_pack("{s:o, s:s}", "key", json_bytes(e->bytes, e->key_len), "status",
                                     kv_error_word(e->status)),
                           out);
    if (json)
        return append_json(json_pack("{s:o, s:s*, s:o}", "key", json_bytes(e->bytes, e->key_len), "type",
                                     kind_is_mergeable(e->key_kind) ? kind_word(e->key_kind) : NULL, "value",
                                     json_value(value, e->fields_ms)),
                           out);
    if (key_print(key_of(e), false, out) != KV_OK || buf_append_byte(out, '\t') != KV_OK)
        return KV_E_NO_MEMORY;
    if (e->status != KV_OK)
        return append_json(json_pack("{s:s}", "status", kv_error_word(e->status)), out);
    return collection_kind_of(value) == COLLECTION_NONE ? key_print_value(value, out)
                                                        : append_json(json_value(value, e->fields_ms), out);
}

static int by_key(const void *a, const void *b)
{
    return bytes_cmp(key_of(*(const struct entry *const *)a), key_of(*(const struct entry *const *)b));
}

int listing_render(const struct listing *l, bool json, struct buf *out)
{
    const struct entry **sorted = calloc(l->count + 1, sizeof(struct entry *));
    if (!sorted)
        return KV_E_NO_MEMORY;
    size_t count = 0;
    list_each (it, &l->entries)
        sorted[count++] = container_of(it, struct entry, all);
    qsort(sorted, count, sizeof(struct entry *), by_key);
    int rc = KV_OK;
    buf_clear(out);
    for (size_t i = 0; i < count && rc == KV_OK; i++) {
        rc = append_entry(sorted[i], json, out);
        if (rc == KV_OK)
            rc = buf_append_byte(out, '\n');
    }
    free(sorted);
    return rc;
}
