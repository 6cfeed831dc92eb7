/* Checks a transaction's request, and copies it into a sorted table with one entry for each distinct key. */
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "client/client.h"
#include "client/txn/txn.h"
#include "kv_gateway.h"
#include "model/clock.h"
#include "model/value.h"

#define REFUSE(status, ...) ((void)snprintf(why, why_size, __VA_ARGS__), (status))

#define ARENA_MAX_BYTES (3 * (size_t)KV_TXN_MAX_BYTES) /* Keys, values and tables. */

static_assert(KV_TXN_KEYS_MAX == LOCK_SHORT_RECORD_MAX + 1 &&
                  KV_TXN_RECORD_MAX_BYTES == LOCK_SECONDARIES_MAX_BYTES &&
                  KV_TXN_RECORD_KEY_BYTES == LOCK_SECONDARY_HEADER_BYTES,
              "a commit record must have room for all writes");

/* A write, a condition or a read. The key is borrowed from the request. */
struct item {
    struct bytes key;
    uint32_t number; /* As for item_key. */
};

/* The items in the byte order of their keys, and those of one key in the order of their numbers. */
struct sorted_items {
    struct item *all;
    uint32_t count, key_count;
};

static uint32_t item_count(const struct kv_txn *request)
{
    return request->write_count + request->condition_count + request->read_count;
}

/* The writes come first, so a write that is not the first item of its key is a second write. */
static struct bytes item_key(const struct kv_txn *request, uint32_t i)
{
    uint32_t first_read = request->write_count + request->condition_count;
    struct kv_key key = i < request->write_count ? request->writes[i].key
                        : i < first_read         ? request->conditions[i - request->write_count].key
                                                 : request->reads[i - first_read];
    return bytes_of(key.data, key.len);
}

static int compare_items(const void *left, const void *right)
{
    const struct item *a = left, *b = right;
    int order = bytes_cmp(a->key, b->key);
    return order ? order : (a->number > b->number) - (a->number < b->number);
}

static bool is_first_of_key(const struct sorted_items *items, uint32_t i)
{
    return i == 0 || !bytes_eq(items->all[i - 1].key, items->all[i].key);
}

/* The caller frees `out->all`. */
static int sort_items(const struct kv_txn *request, struct sorted_items *out)
{
    *out = (struct sorted_items){.count = item_count(request)};
    KV_ASSERT(out->count > 0);
    out->all = malloc(out->count * sizeof *out->all);
    if (!out->all)
        return KV_E_NO_MEMORY;
    for (uint32_t i = 0; i < out->count; i++)
        out->all[i] = (struct item){item_key(request, i), i};
    qsort(out->all, out->count, sizeof *out->all, compare_items);
    for (uint32_t i = 0; i < out->count; i++)
        out->key_count += is_first_of_key(out, i);
    return KV_OK;
}

static int check_names(const struct kv_txn *request, char *why, size_t why_size)
{
    size_t total = 0;
    for (uint32_t i = 0; i < item_count(request); i++) {
        struct bytes key = item_key(request, i);
        if (key.len == 0 || !key.data)
            return REFUSE(KV_E_INVALID, "a key of the transaction is empty; a key needs at least one byte");
        if (key.len > KEY_MAX_BYTES)
            return REFUSE(KV_E_TOO_LARGE, "a key has %zu bytes; the limit is %u", key.len, KEY_MAX_BYTES);
        total += key.len;
    }
    if (total > KV_TXN_MAX_BYTES)
        return REFUSE(KV_E_TOO_LARGE, "the keys of the transaction have %zu bytes; the limit is %u (16 MiB)",
                      total, KV_TXN_MAX_BYTES);
    return KV_OK;
}

/* A key that is only read may become the primary, so the record of a large transaction needs room for every write. */
static int check_record(const struct kv_txn *request, char *why, size_t why_size)
{
    size_t bytes = 0, most = KV_TXN_RECORD_MAX_BYTES - (size_t)request->write_count * KV_TXN_RECORD_KEY_BYTES;
    for (uint32_t i = 0; i < request->write_count; i++)
        bytes += request->writes[i].key.len;
    if (bytes <= most)
        return KV_OK;
    return REFUSE(KV_E_TOO_LARGE,
                  "the names of the %u written keys have %zu bytes; for that many keys the limit is %zu",
                  request->write_count, bytes, most);
}

static int check_distinct_keys(const struct kv_txn *request, char *why, size_t why_size)
{
    char text[TXN_KEY_TEXT_BYTES];
    struct sorted_items items;
    int rc = sort_items(request, &items);
    if (rc != KV_OK)
        return REFUSE(rc, "%s", kv_error_text(rc));
    if (items.key_count > KV_TXN_LARGE_KEYS_MAX)
        rc = REFUSE(KV_E_TOO_LARGE, "the transaction has %u keys; the limit is %u", items.key_count,
                    KV_TXN_LARGE_KEYS_MAX);
    else if (items.key_count > KV_TXN_KEYS_MAX)
        rc = check_record(request, why, why_size);
    for (uint32_t i = 0; rc == KV_OK && i < items.count; i++)
        if (items.all[i].number < request->write_count && !is_first_of_key(&items, i))
            rc = REFUSE(KV_E_INVALID, "the transaction writes the key '%s' twice; keep one of the writes",
                        txn_key_text(items.all[i].key, text));
    free(items.all);
    return rc;
}

static struct bytes compared_value(const struct kv_txn_condition *c)
{
    return c->test == KV_TXN_VALUE ? bytes_of(c->value, c->value_len) : bytes_of(NULL, 0);
}

static struct bytes written_value(const struct kv_txn_write *w)
{
    return w->remove ? bytes_of(NULL, 0) : bytes_of(w->value, w->value_len);
}

static int check_values(const struct kv_txn *request, char *why, size_t why_size)
{
    uint64_t total = 0;
    for (uint32_t i = 0; i < request->write_count + request->condition_count; i++) {
        struct bytes value = i < request->write_count
                                 ? written_value(&request->writes[i])
                                 : compared_value(&request->conditions[i - request->write_count]);
        if (value.len && !value.data)
            return REFUSE(KV_E_INVALID, "a value of the transaction is NULL, but its length is not 0");
        if (ckd_add(&total, total, value.len))
            total = UINT64_MAX;
    }
    if (total > KV_TXN_MAX_BYTES)
        return REFUSE(KV_E_TOO_LARGE,
                      "the values of the transaction have %llu bytes; the limit is %u (16 MiB)",
                      (unsigned long long)total, KV_TXN_MAX_BYTES);
    return KV_OK;
}

static int check_options(const struct kv_txn *request, char *why, size_t why_size)
{
    for (uint32_t i = 0; i < request->condition_count; i++)
        if (request->conditions[i].test < KV_TXN_ABSENT || request->conditions[i].test > KV_TXN_STILL_ABSENT)
            return REFUSE(KV_E_INVALID, "conditions[%u] has the test %d, which is not an enum kv_txn_test", i,
                          (int)request->conditions[i].test);
    for (uint32_t i = 0; i < request->write_count; i++) {
        const struct kv_txn_write *w = &request->writes[i];
        uint64_t most = w->until ? CLIENT_UNTIL_MAX_MS : CLIENT_TTL_MAX_MS;
        if (!w->remove && w->ttl_ms > most && w->ttl_ms != KV_TTL_KEEP)
            return REFUSE(KV_E_INVALID, "ttl_ms of writes[%u] must be at most %llu", i,
                          (unsigned long long)most);
    }
    return KV_OK;
}

int txn_check(const struct kv_txn *request, char *why, size_t why_size)
{
    if (!request)
        return REFUSE(KV_E_INVALID, "the transaction is NULL");
    if (request->condition_count > KV_TXN_LARGE_KEYS_MAX || request->read_count > KV_TXN_LARGE_KEYS_MAX)
        return REFUSE(KV_E_TOO_LARGE,
                      "the transaction has %u conditions and %u reads; the limit is %u of each",
                      request->condition_count, request->read_count, KV_TXN_LARGE_KEYS_MAX);
    if (request->write_count > KV_TXN_WRITES_MAX)
        return REFUSE(KV_E_TOO_LARGE, "the transaction writes %u keys; the limit is %u", request->write_count,
                      KV_TXN_WRITES_MAX);
    if ((request->condition_count && !request->conditions) || (request->read_count && !request->reads) ||
        (request->write_count && !request->writes))
        return REFUSE(KV_E_INVALID, "a list of the transaction is NULL, but its count is not 0");
    if (item_count(request) == 0)
        return REFUSE(KV_E_INVALID, "the transaction is empty; it needs a condition, a read or a write");
    int rc = check_options(request, why, why_size);
    rc = rc ? rc : check_names(request, why, why_size);
    rc = rc ? rc : check_distinct_keys(request, why, why_size);
    return rc ? rc : check_values(request, why, why_size);
}

size_t txn_bytes(const struct kv_txn *request)
{
    size_t total = 0;
    for (uint32_t i = 0; i < item_count(request); i++)
        total += item_key(request, i).len;
    for (uint32_t i = 0; i < request->write_count; i++)
        total += written_value(&request->writes[i]).len;
    for (uint32_t i = 0; i < request->condition_count; i++)
        total += compared_value(&request->conditions[i]).len;
    return total;
}

static int copy_write(struct txn_key *key, const struct kv_txn_write *w)
{
    key->intent = w->remove ? LOCK_INTENT_DELETE : LOCK_INTENT_PUT;
    key->needs_lock = true;
    if (w->remove) {
        key->update.before = w->ttl_ms == KV_KEEP_ABSENCE;
        return KV_OK;
    }
    int rc = value_pack(written_value(w), &key->row);
    key->update.ttl_ms = w->ttl_ms;
    if (w->until && w->ttl_ms != KV_TTL_KEEP)
        key->row.expires_hlc = hlc_from_ms(w->ttl_ms);
    return rc;
}

/* A node checks the first condition of a key as far as it can, so that a doomed transaction usually takes no lock. */
static int copy_condition(struct txn *t, struct txn_condition *to, const struct kv_txn_condition *from)
{
    static const uint8_t AT_NODE[] = {[KV_TXN_ABSENT] = UPDATE_IF_ABSENT,
                                      [KV_TXN_PRESENT] = UPDATE_IF_PRESENT,
                                      [KV_TXN_VERSION] = UPDATE_IF_STAMP,
                                      [KV_TXN_VALUE] = UPDATE_IF_PRESENT,
                                      [KV_TXN_STILL_ABSENT] = UPDATE_IF_ABSENT};
    struct txn_key *key = &t->keys[to->key];
    struct bytes value = compared_value(from);
    to->test = from->test;
    to->stamp = (struct stamp){from->stamp.hlc, from->stamp.origin};
    to->value = arena_copy(&t->arena, value);
    if (to == key->conditions) {
        key->update.condition = AT_NODE[from->test];
        key->update.stamp = from->test == KV_TXN_VERSION ? to->stamp : (struct stamp){0};
    }
    key->needs_value |= to != key->conditions || from->test == KV_TXN_VALUE ||
                        from->test == KV_TXN_STILL_ABSENT || key->intent == LOCK_INTENT_READ;
    return value.len && !to->value.data ? KV_E_NO_MEMORY : KV_OK;
}

static int allocate_tables(struct txn *t, uint32_t key_count)
{
    t->keys = arena_alloc(&t->arena, (key_count + 1) * sizeof *t->keys);
    t->conditions = arena_alloc(&t->arena, (t->condition_count + 1) * sizeof *t->conditions);
    t->writes = arena_alloc(&t->arena, (t->write_count + t->read_count + 1) * sizeof *t->writes);
    t->entries = arena_alloc(&t->arena, (t->read_count + 1) * sizeof *t->entries);
    t->versions = arena_alloc(&t->arena, (t->write_count + t->read_count + 1) * sizeof *t->versions);
    if (!t->keys || !t->conditions || !t->writes || !t->entries || !t->versions)
        return KV_E_NO_MEMORY;
    t->keys[key_count] = (struct txn_key){0};
    t->reads = t->writes + t->write_count;
    return KV_OK;
}

/* Copies the distinct keys, and links each item to its key. */
static int copy_keys(struct txn *t, const struct sorted_items *items)
{
    uint32_t first_read = t->write_count + t->condition_count;
    struct txn_condition **tail = &t->keys->conditions;
    for (uint32_t i = 0; i < items->count; i++) {
        if (is_first_of_key(items, i)) {
            struct txn_key *key = &t->keys[t->key_count++];
            *key = (struct txn_key){.key = arena_copy(&t->arena, items->all[i].key)};
            if (!key->key.data)
                return KV_E_NO_MEMORY;
            tail = &key->conditions;
        }
        uint32_t number = items->all[i].number, index = t->key_count - 1;
        if (number < t->write_count) {
            t->writes[number] = index;
        } else if (number < first_read) {
            *tail = &t->conditions[number - t->write_count];
            **tail = (struct txn_condition){.key = index};
            tail = &(*tail)->next;
        } else {
            t->reads[number - first_read] = index;
            t->keys[index].needs_value = true;
        }
    }
    return KV_OK;
}

int txn_init(struct txn *t, const struct kv_txn *request)
{
    struct sorted_items items;
    *t = (struct txn){.condition_count = request->condition_count,
                      .read_count = request->read_count,
                      .write_count = request->write_count};
    arena_init(&t->arena, ARENA_MAX_BYTES);
    int rc = sort_items(request, &items);
    rc = rc ? rc : allocate_tables(t, items.key_count);
    rc = rc ? rc : copy_keys(t, &items);
    free(items.all);
    for (uint32_t i = 0; rc == KV_OK && i < request->write_count; i++)
        rc = copy_write(&t->keys[t->writes[i]], &request->writes[i]);
    for (uint32_t i = 0; rc == KV_OK && i < request->condition_count; i++)
        rc = copy_condition(t, &t->conditions[i], &request->conditions[i]);
    return rc ? rc : txn_ttl_group(t);
}

void txn_deinit(struct txn *t)
{
    for (uint32_t i = 0; i < t->key_count; i++) {
        row_release(&t->keys[i].row);
        blob_unref(t->keys[i].value);
    }
    blob_unref(t->commit_record);
    arena_deinit(&t->arena);
}
