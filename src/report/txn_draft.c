/* See txn_draft.h. */
#include "report/txn_draft.h"

#include <stdarg.h>
#include <stdio.h>

#define ARENA_MAX_BYTES (3 * (size_t)KV_TXN_MAX_BYTES) /* Keys, values and their alignment. */

void txn_draft_init(struct txn_draft *draft)
{
    *draft = (struct txn_draft){0};
    arena_init(&draft->arena, ARENA_MAX_BYTES);
}

void txn_draft_deinit(struct txn_draft *draft)
{
    arena_deinit(&draft->arena);
    buf_deinit(&draft->conditions);
    buf_deinit(&draft->reads);
    buf_deinit(&draft->writes);
}

int txn_draft_fail(struct txn_draft *draft, int status, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(draft->error, sizeof draft->error, format, args);
    va_end(args);
    return status;
}

static int copy(struct txn_draft *draft, const void **data, size_t len)
{
    *data = len ? (const void *)arena_copy(&draft->arena, bytes_of(*data, len)).data : "";
    return *data ? KV_OK : txn_draft_fail(draft, KV_E_NO_MEMORY, "%s", kv_error_text(KV_E_NO_MEMORY));
}

static int copy_key(struct txn_draft *draft, struct kv_key *key)
{
    if (key->len == 0 || key->len > KV_KEY_MAX_BYTES)
        return txn_draft_fail(draft, key->len ? KV_E_TOO_LARGE : KV_E_INVALID,
                              "a key must have 1 to %u bytes, not %zu", KV_KEY_MAX_BYTES, key->len);
    draft->key_bytes += key->len;
    if (draft->key_bytes > KV_TXN_MAX_BYTES)
        return txn_draft_fail(draft, KV_E_TOO_LARGE, "the keys of a transaction may total at most %u MiB",
                              KV_TXN_MAX_BYTES >> 20);
    return copy(draft, &key->data, key->len);
}

static int copy_value(struct txn_draft *draft, const void **value, size_t len)
{
    draft->value_bytes += len;
    if (draft->value_bytes > KV_TXN_MAX_BYTES)
        return txn_draft_fail(draft, KV_E_TOO_LARGE, "the values of a transaction may total at most %u MiB",
                              KV_TXN_MAX_BYTES >> 20);
    return copy(draft, value, len);
}

static int append(struct txn_draft *draft, struct buf *list, struct bytes item, const char *items)
{
    uint32_t most = list == &draft->writes ? KV_TXN_WRITES_MAX : KV_TXN_LARGE_KEYS_MAX;
    if (list->len / item.len == most)
        return txn_draft_fail(draft, KV_E_TOO_LARGE, "a transaction may have at most %u %s", most, items);
    int rc = buf_append(list, item);
    return rc ? txn_draft_fail(draft, rc, "%s", kv_error_text(rc)) : KV_OK;
}

int txn_draft_condition(struct txn_draft *draft, struct kv_txn_condition condition)
{
    int rc = copy_key(draft, &condition.key);
    rc = rc ? rc : copy_value(draft, &condition.value, condition.value_len);
    return rc ? rc : append(draft, &draft->conditions, bytes_of(&condition, sizeof condition), "conditions");
}

int txn_draft_read(struct txn_draft *draft, struct kv_key key)
{
    int rc = copy_key(draft, &key);
    return rc ? rc : append(draft, &draft->reads, bytes_of(&key, sizeof key), "reads");
}

int txn_draft_write(struct txn_draft *draft, struct kv_txn_write write)
{
    int rc = copy_key(draft, &write.key);
    if (rc == KV_OK && !write.remove)
        rc = copy_value(draft, &write.value, write.value_len);
    return rc ? rc : append(draft, &draft->writes, bytes_of(&write, sizeof write), "writes");
}

struct kv_txn txn_draft_view(const struct txn_draft *draft)
{
    return (struct kv_txn){
        .conditions = (const void *)draft->conditions.data,
        .condition_count = (uint32_t)(draft->conditions.len / sizeof(struct kv_txn_condition)),
        .reads = (const void *)draft->reads.data,
        .read_count = (uint32_t)(draft->reads.len / sizeof(struct kv_key)),
        .writes = (const void *)draft->writes.data,
        .write_count = (uint32_t)(draft->writes.len / sizeof(struct kv_txn_write)),
    };
}
