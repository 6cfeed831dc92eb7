/* Checks a transaction's request, and copies it into a sorted table with one entry for each distinct key. */
#include <stdio.h>

#include "client/client.h"
#include "client/txn/txn.h"
#include "kv_gateway.h"
#include "model/clock.h"
#include "model/value.h"

#define REFUSE(status, ...) ((void)snprintf(why, why_size, __VA_ARGS__), (status))

#define ARENA_MAX_BYTES (2 * (size_t)KV_TXN_MAX_BYTES)

_Static_assert(KV_TXN_KEYS_MAX == LOCK_KEYS_MAX, "a commit record must have room for all keys");

/* Distinct keys in byte order, borrowed from the request. */
struct key_set {
    struct bytes keys[KV_TXN_KEYS_MAX];
    uint32_t count;
};

static uint32_t item_count(const struct kv_txn *request)
{
    return request->write_count + request->condition_count + request->read_count;
}

/* The writes come first, so that a key which is already in the set reveals a second write. */
static struct bytes item_key(const struct kv_txn *request, uint32_t i)
{
    uint32_t first_read = request->write_count + request->condition_count;
    struct kv_key key = i < request->write_count ? request->writes[i].key
                        : i < first_read         ? request->conditions[i - request->write_count].key
                                                 : request->reads[i - first_read];
    return bytes_of(key.data, key.len);
}

static uint32_t position(const struct key_set *set, struct bytes key)
{
    uint32_t low = 0, high = set->count;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (bytes_cmp(set->keys[middle], key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static int collect_keys(const struct kv_txn *request, struct key_set *set, char *why, size_t why_size)
{
    char text[TXN_KEY_TEXT_BYTES];
    set->count = 0;
    for (uint32_t i = 0; i < item_count(request); i++) {
        struct bytes key = item_key(request, i);
        if (key.len == 0 || !key.data)
            return REFUSE(KV_E_INVALID, "a key of the transaction is empty; a key needs at least one byte");
        if (key.len > KEY_MAX_BYTES)
            return REFUSE(KV_E_TOO_LARGE, "a key has %zu bytes; the limit is %u", key.len, KEY_MAX_BYTES);
        uint32_t at = position(set, key);
        bool known = at < set->count && bytes_eq(set->keys[at], key);
        if (known && i < request->write_count)
            return REFUSE(KV_E_INVALID, "the transaction writes the key '%s' twice; keep one of the writes",
                          txn_key_text(key, text));
        if (known)
            continue;
        if (set->count == KV_TXN_KEYS_MAX)
            return REFUSE(KV_E_TOO_LARGE, "the transaction has more than %u keys, which is the limit",
                          KV_TXN_KEYS_MAX);
        memmove(&set->keys[at + 1], &set->keys[at], (set->count++ - at) * sizeof *set->keys);
        set->keys[at] = key;
    }
    return KV_OK;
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
        if (__builtin_add_overflow(total, value.len, &total))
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
    struct key_set set;
    if (!request)
        return REFUSE(KV_E_INVALID, "the transaction is NULL");
    if (request->condition_count > KV_TXN_ITEMS_MAX || request->read_count > KV_TXN_ITEMS_MAX ||
        request->write_count > KV_TXN_ITEMS_MAX)
        return REFUSE(
            KV_E_TOO_LARGE,
            "the transaction has %u conditions, %u reads and %u writes; the limit is %u of each, on %u keys",
            request->condition_count, request->read_count, request->write_count, KV_TXN_ITEMS_MAX,
            KV_TXN_KEYS_MAX);
    if ((request->condition_count && !request->conditions) || (request->read_count && !request->reads) ||
        (request->write_count && !request->writes))
        return REFUSE(KV_E_INVALID, "a list of the transaction is NULL, but its count is not 0");
    if (item_count(request) == 0)
        return REFUSE(KV_E_INVALID, "the transaction is empty; it needs a condition, a read or a write");
    int rc = check_options(request, why, why_size);
    rc = rc ? rc : collect_keys(request, &set, why, why_size);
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
    if (key->condition_count++ == 0) {
        key->update.condition = AT_NODE[from->test];
        key->update.stamp = from->test == KV_TXN_VERSION ? to->stamp : (struct stamp){0};
    }
    key->needs_value |= key->condition_count > 1 || from->test == KV_TXN_VALUE ||
                        from->test == KV_TXN_STILL_ABSENT || key->intent == LOCK_INTENT_READ;
    return value.len && !to->value.data ? KV_E_NO_MEMORY : KV_OK;
}

static int copy_keys(struct txn *t, const struct key_set *set)
{
    t->keys = arena_alloc(&t->arena, set->count * sizeof *t->keys);
    t->conditions = arena_alloc(&t->arena, (t->condition_count + 1) * sizeof *t->conditions);
    t->writes = arena_alloc(&t->arena, (t->write_count + t->read_count + 1) * sizeof *t->writes);
    t->entries = arena_alloc(&t->arena, (t->read_count + 1) * sizeof *t->entries);
    t->versions = arena_alloc(&t->arena, (t->write_count + t->read_count + 1) * sizeof *t->versions);
    if (!t->keys || !t->conditions || !t->writes || !t->entries || !t->versions)
        return KV_E_NO_MEMORY;
    t->reads = t->writes + t->write_count;
    for (uint32_t i = 0; i < set->count; i++) {
        t->keys[t->key_count++] = (struct txn_key){.key = arena_copy(&t->arena, set->keys[i])};
        if (!t->keys[i].key.data)
            return KV_E_NO_MEMORY;
    }
    return KV_OK;
}

int txn_init(struct txn *t, const struct kv_txn *request)
{
    struct key_set set;
    *t = (struct txn){.condition_count = request->condition_count,
                      .read_count = request->read_count,
                      .write_count = request->write_count};
    arena_init(&t->arena, ARENA_MAX_BYTES);
    int rc = collect_keys(request, &set, t->message, sizeof t->message);
    rc = rc ? rc : copy_keys(t, &set);
    uint32_t item = 0;
    for (uint32_t i = 0; rc == KV_OK && i < request->write_count; i++) {
        t->writes[i] = position(&set, item_key(request, item++));
        rc = copy_write(&t->keys[t->writes[i]], &request->writes[i]);
    }
    for (uint32_t i = 0; rc == KV_OK && i < request->condition_count; i++) {
        t->conditions[i].key = position(&set, item_key(request, item++));
        rc = copy_condition(t, &t->conditions[i], &request->conditions[i]);
    }
    for (uint32_t i = 0; rc == KV_OK && i < request->read_count; i++) {
        t->reads[i] = position(&set, item_key(request, item++));
        t->keys[t->reads[i]].needs_value = true;
    }
    return rc;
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
