/* See json_txn.h. */
#include "report/json_txn.h"

#include <stdio.h>

#include "kv_update.h"
#include "model/collection/collection.h"
#include "report/json_scalars.h"

#define ITEM_NODES_MAX 8U /* The commas, brackets and braces of the largest item. */
#define TEXT_NODES_MAX (3 * (KV_TXN_LARGE_KEYS_MAX + 1) * ITEM_NODES_MAX)

/* ---- The request ---- */

struct parser {
    struct txn_draft *draft;
    struct buf key, value;
};

/* Bounds the size of the tree before jansson builds it, because a tree can take many times the size of its text. */
static bool has_too_many_nodes(struct bytes text)
{
    uint32_t nodes = 0;
    bool in_string = false;
    for (size_t i = 0; i < text.len && nodes <= TEXT_NODES_MAX; i++) {
        uint8_t c = text.data[i];
        if (in_string && c == '\\')
            i++;
        else if (c == '"')
            in_string = !in_string;
        else if (!in_string && (c == ',' || c == '[' || c == '{'))
            nodes++;
    }
    return nodes > TEXT_NODES_MAX;
}

static int take_bytes(struct parser *p, const json_t *from, const char *name, struct buf *out)
{
    buf_clear(out);
    bool valid = json_is_string(from) || json_object_size(from) == 1;
    int rc = valid ? json_append_bytes(from, out) : KV_E_MALFORMED;
    if (rc == KV_E_MALFORMED)
        return txn_draft_fail(p->draft, KV_E_INVALID, "the %s must be a string or {\"base64\": \"...\"}",
                              name);
    return rc ? txn_draft_fail(p->draft, rc, "%s", kv_error_text(rc)) : KV_OK;
}

static int take_key(struct parser *p, const json_t *from, struct kv_key *out)
{
    int rc = take_bytes(p, from, "key", &p->key);
    *out = (struct kv_key){p->key.data, p->key.len};
    return rc;
}

static int parse_condition(struct parser *p, const json_t *item)
{
    const json_t *exists = json_object_get(item, "exists"), *stamp = json_object_get(item, "stamp"),
                 *value = json_object_get(item, "value");
    struct kv_txn_condition condition = {0};
    if (json_object_size(item) != 2 || !(json_is_boolean(exists) || stamp || value))
        return txn_draft_fail(p->draft, KV_E_INVALID,
                              "a condition needs \"key\" and exactly one of \"stamp\", \"value\" and "
                              "\"exists\" (true or false)");
    int rc = take_key(p, json_object_get(item, "key"), &condition.key);
    if (rc != KV_OK)
        return rc;
    if (exists) {
        condition.test = json_is_true(exists) ? KV_TXN_PRESENT : KV_TXN_ABSENT;
    } else if (stamp) {
        condition.test = KV_TXN_VERSION;
        if (!json_is_string(stamp) || !stamp_parse(json_string_value(stamp), &condition.stamp))
            return txn_draft_fail(p->draft, KV_E_INVALID,
                                  "\"stamp\" must be the \"stamp\" of a read, or an ETag without its quotes");
    } else {
        rc = take_bytes(p, value, "value", &p->value);
        condition.test = KV_TXN_VALUE;
        condition.value = p->value.data;
        condition.value_len = p->value.len;
    }
    return rc ? rc : txn_draft_condition(p->draft, condition);
}

static int parse_read(struct parser *p, const json_t *item)
{
    struct kv_key key;
    int rc = take_key(p, item, &key);
    return rc ? rc : txn_draft_read(p->draft, key);
}

static int parse_write(struct parser *p, const json_t *item)
{
    const json_t *value = json_object_get(item, "value"), *ttl = json_object_get(item, "ttl");
    struct kv_txn_write write = {.remove = json_is_true(json_object_get(item, "delete"))};
    if (write.remove == (value != NULL) || json_object_size(item) != (value && ttl ? 3U : 2U))
        return txn_draft_fail(
            p->draft, KV_E_INVALID,
            "a write needs \"key\" and either \"value\", with an optional \"ttl\", or \"delete\": true");
    json_int_t ttl_s = json_integer_value(ttl);
    bool keeps_ttl = bytes_eq(bytes_of(json_string_value(ttl), json_string_length(ttl)), bytes_str("keep"));
    if (ttl && !keeps_ttl && (ttl_s < 1 || ttl_s > TXN_TTL_MAX_S))
        return txn_draft_fail(p->draft, KV_E_INVALID,
                              "\"ttl\" must be an integer from 1 to %lld seconds, or \"keep\"",
                              (long long)TXN_TTL_MAX_S);
    int rc = take_key(p, json_object_get(item, "key"), &write.key);
    if (rc == KV_OK && value) {
        rc = take_bytes(p, value, "value", &p->value);
        write.value = p->value.data;
        write.value_len = p->value.len;
        write.ttl_ms = keeps_ttl ? KV_TTL_KEEP : (uint64_t)ttl_s * 1000;
    }
    return rc ? rc : txn_draft_write(p->draft, write);
}

static int parse_list(struct parser *p, const char *name, const json_t *list)
{
    int (*parse)(struct parser *, const json_t *) = strcmp(name, "conditions") == 0 ? parse_condition
                                                    : strcmp(name, "reads") == 0    ? parse_read
                                                    : strcmp(name, "writes") == 0   ? parse_write
                                                                                    : NULL;
    if (!parse || !json_is_array(list))
        return txn_draft_fail(p->draft, KV_E_INVALID,
                              "the body may have only the arrays \"conditions\", \"reads\" and \"writes\"");
    for (size_t i = 0; i < json_array_size(list); i++) {
        int rc = parse(p, json_array_get(list, i));
        if (rc == KV_OK)
            continue;
        char cause[sizeof p->draft->error];
        memcpy(cause, p->draft->error, sizeof cause);
        return txn_draft_fail(p->draft, rc, "%s[%zu]: %s", name, i, cause);
    }
    return KV_OK;
}

int json_txn_parse(struct bytes text, struct txn_draft *draft)
{
    if (has_too_many_nodes(text))
        return txn_draft_fail(draft, KV_E_TOO_LARGE,
                              "the body has too many items; a transaction may have at most %u keys",
                              KV_TXN_LARGE_KEYS_MAX);
    json_error_t error;
    static const char *const VALUES[] = {"value", NULL};
    json_t *body = json_load_scalars_as_text(text, VALUES, JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES, &error);
    struct parser p = {.draft = draft};
    int rc = KV_OK;
    if (json_lost_memory())
        rc = txn_draft_fail(draft, KV_E_NO_MEMORY, "%s", kv_error_text(KV_E_NO_MEMORY));
    else if (!body)
        rc = txn_draft_fail(draft, KV_E_INVALID,
                            "the body is not a valid JSON object with unique names (line %d, column %d)",
                            error.line, error.column);
    else if (!json_is_object(body))
        rc = txn_draft_fail(draft, KV_E_INVALID,
                            "the body must be a JSON object, such as {\"reads\": [\"a\", \"b\"]}");
    for (void *it = json_object_iter(body); it && rc == KV_OK; it = json_object_iter_next(body, it))
        rc = parse_list(&p, json_object_iter_key(it), json_object_iter_value(it));
    json_decref(body);
    buf_deinit(&p.key);
    buf_deinit(&p.value);
    return rc;
}

/* ---- The result ---- */

const char *txn_outcome_word(enum kv_txn_outcome outcome)
{
    switch (outcome) {
    case KV_TXN_COMMITTED: return "committed";
    case KV_TXN_ABORTED: return "aborted";
    case KV_TXN_UNKNOWN: return "unknown";
    case KV_TXN_NOT_APPLIED: break;
    }
    return "not_applied";
}

size_t txn_result_bytes(const struct kv_txn_result *result)
{
    size_t bytes = result->outcome == KV_TXN_ABORTED ? result->actual.value_len : 0;
    for (uint32_t i = 0; i < result->read_count; i++)
        bytes += result->reads[i].value_len;
    return bytes;
}

static json_t *json_stamp(struct kv_stamp stamp)
{
    char text[40];
    return stamp.hlc ? json_string(stamp_text(stamp, text)) : json_null();
}

/* A collection is returned as its stored bytes, because those are what conditions compare and writes store. */
json_t *json_txn_entry(const struct kv_txn_entry *entry, bool with_value)
{
    json_t *o =
        json_pack("{s:o, s:b}", "key", json_bytes(entry->key.data, entry->key.len), "exists", entry->found);
    if (!entry->found)
        return o;
    enum collection_kind kind = collection_kind_of(bytes_of(entry->value, entry->value_len));
    if (kind != COLLECTION_NONE)
        json_object_set_new(o, "type", json_string(collection_name(kind)));
    if (with_value)
        json_object_set_new(o, "value", json_bytes(entry->value, entry->value_len));
    json_object_set_new(o, "stamp", json_stamp(entry->stamp));
    if (entry->ttl_ms)
        json_object_set_new(o, "ttl_ms", json_integer((json_int_t)entry->ttl_ms));
    return o;
}

json_t *json_txn_result(const struct kv_txn_result *result, bool with_values)
{
    json_t *o = json_pack("{s:s, s:s}", "status", kv_error_word(result->status), "outcome",
                          txn_outcome_word(result->outcome));
    if (result->outcome == KV_TXN_COMMITTED) {
        json_t *reads = json_array(), *stamps = json_array();
        for (uint32_t i = 0; i < result->read_count; i++)
            json_array_append_new(reads, json_txn_entry(&result->reads[i], with_values));
        for (uint32_t i = 0; i < result->version_count; i++)
            json_array_append_new(stamps, json_stamp(result->versions[i]));
        json_object_set_new(o, "reads", reads);
        json_object_set_new(o, "stamps", stamps);
    } else {
        json_object_set_new(o, "message", json_string(result->message));
    }
    if (result->outcome == KV_TXN_ABORTED) {
        json_object_set_new(o, "failed", json_integer(result->failed));
        json_object_set_new(o, "actual", json_txn_entry(&result->actual, with_values));
    }
    if (!with_values)
        json_object_set_new(o, "values_omitted", json_true());
    return o;
}
