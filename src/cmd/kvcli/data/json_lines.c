/* JSON: {"key": ..., "value": ...}, one a line as kvcli --json prints them, or spread over lines and in an array
 * as programs save them. */
#include <jansson.h>
#include <strings.h>

#include "cmd/kvcli/data/records.h"
#include "report/json_causal.h"
#include "report/json_scalars.h"
#include "kv_error.h"

static int json_to_bytes(const json_t *from, struct buf *out)
{
    buf_clear(out);
    return json_append_bytes(from, out);
}

/* "expires_ms" is a time, "ttl_ms" how long from now. */
static int read_time(const json_t *o, struct records *r)
{
    const json_t *at = json_object_get(o, "expires_ms"), *given = at ? at : json_object_get(o, "ttl_ms");
    if (!given)
        return KV_OK;
    if (!json_is_integer(given) || json_integer_value(given) < 0)
        return KV_E_MALFORMED;
    *(at ? &r->lines.expires_ms : &r->ttl_ms) = (uint64_t)json_integer_value(given);
    return KV_OK;
}

/* A key such as {user}:1 or a title such as [ports] does not count. A line with a tab must be valid JSON by itself. */
bool json_begins(struct bytes line)
{
    char start[2] = {0};
    for (size_t i = 0, n = 0; i < line.len && n < 2; i++)
        if (line.data[i] != ' ' && line.data[i] != '\t')
            start[n++] = (char)line.data[i];
    if ((start[0] != '{' && start[0] != '[') || !strchr("{}[]\"", start[1]))
        return false;
    json_t *o = json_loadb((const char *)line.data, line.len, JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL, NULL);
    bool whole = o != NULL;
    json_decref(o);
    return whole || !memchr(line.data, '\t', line.len);
}

json_t *json_member(const json_t *o, const char *name)
{
    json_t *members = (json_t *)(uintptr_t)o; /* jansson's iterators take no const object. */
    json_t *found = json_object_get(o, name);
    for (void *it = json_object_iter(members); it && !found; it = json_object_iter_next(members, it))
        found = strcasecmp(json_object_iter_key(it), name) == 0 ? json_object_iter_value(it) : NULL;
    return found;
}

static const json_t *find_key(const json_t *o)
{
    const json_t *key = json_member(o, "key");
    return key || json_object_size(o) != 2 ? key : json_member(o, "name");
}

/* ---- the fields of mergeable keys ---- */

static bool names_kind(const json_t *type, enum kv_kind kind)
{
    return json_is_string(type) && strcmp(json_string_value(type), kind_word(kind)) == 0;
}

static int check_state(struct records *r, const json_t *type)
{
    enum kv_kind kind;
    int rc = records_check_state(r, &kind);
    if (rc == KV_OK && type && !names_kind(type, kind))
        rc = records_refuse(
            r, "\"type\" disagrees with \"mergeable_state\"; to store a plain value, remove both fields");
    return rc;
}

/* In the files of other programs, "type" may mean anything, so an unknown word is only a surplus field. */
static int read_type(struct records *r, const json_t *o)
{
    const json_t *state = json_object_get(o, "mergeable_state"), *type = json_object_get(o, "type");
    r->typed = type && (state || names_kind(type, KV_KIND_PLAIN));
    if (state && (json_to_bytes(state, &r->lines.state) != KV_OK || r->lines.state.len == 0))
        return records_refuse(r, "\"mergeable_state\" must be as kvcli dump printed it");
    if (state)
        return check_state(r, type);
    if (names_kind(type, KV_KIND_CAUSAL) || names_kind(type, KV_KIND_COUNTER) ||
        names_kind(type, KV_KIND_SET))
        return records_refuse(
            r, "this \"type\" needs the \"mergeable_state\" of kvcli dump; create the key with kvcli "
               "counter, set or put --causal, or remove \"type\" to store a plain value");
    return KV_OK;
}

/* ---- one object ---- */

/* The output of get and scan has a "stamp", and its further fields only describe the request. */
static bool has_surplus(const struct records *r, const json_t *o)
{
    bool has_time = json_object_get(o, "expires_ms") || json_object_get(o, "ttl_ms");
    size_t fields_read =
        2u + has_time + r->typed + (r->lines.state.len > 0) + r->was_paged + (r->piece.total ? 2 : 0);
    return json_object_size(o) > fields_read && !json_object_get(o, "stamp");
}

/* Returns the field that has the value, or a piece of it (pieces.h). */
static const json_t *find_value(struct records *r, const json_t *o)
{
    const json_t *value = json_member(o, "value"), *offset = json_object_get(o, "offset");
    json_int_t total = json_integer_value(json_object_get(o, "total"));
    r->was_paged = json_is_true(json_object_get(o, "paged"));
    if (value || !json_is_integer(offset) || total <= 0)
        return value;
    r->piece = (struct piece_place){(uint64_t)json_integer_value(offset), (uint64_t)total};
    return json_object_get(o, "piece");
}

static int refuse_other_fields(struct records *r)
{
    return records_refuse(
        r, "expected an object with \"key\" and \"value\". Rename the fields of records, as with "
           "jq '{key: .id, value: .city}'; for one object of settings, use --format object");
}

/* `texts` is `o` with its numbers and booleans as strings, if the key or the value is one. */
static int key_and_value(struct records *r, const json_t *o, const json_t *texts)
{
    if (!json_object_get(o, "key") && json_is_false(json_object_get(o, "complete"))) {
        r->exports.truncated = true; /* the last line of an incomplete dump */
        return 0;
    }
    if (!find_key(o) || !find_value(r, o))
        return refuse_other_fields(r);
    if (json_to_bytes(find_key(texts), &r->lines.key) != KV_OK || r->lines.key.len == 0)
        return records_refuse(r, "\"key\" must be a non-empty string or {\"base64\": ...}");
    if (json_to_bytes(r->piece.total ? find_value(r, o) : json_member(texts, "value"), &r->lines.value) !=
        KV_OK)
        return records_refuse(r, "\"value\" must be a string, a number, a boolean or {\"base64\": ...}");
    if (read_time(o, r) != KV_OK)
        return records_refuse(r, "\"expires_ms\" and \"ttl_ms\" must be whole numbers of milliseconds");
    int rc = read_type(r, o);
    if (rc == KV_OK && !r->surplus_line && has_surplus(r, o))
        r->surplus_line = r->number;
    return rc ? rc : r->format_named ? 1 : exports_check_literal(r, o);
}

static bool is_scalar(const json_t *field)
{
    return json_is_number(field) || json_is_boolean(field);
}

static int plain_record(struct records *r, const json_t *o)
{
    if (!is_scalar(find_key(o)) && !is_scalar(json_member(o, "value")))
        return key_and_value(r, o, o);
    json_t *as_text = json_load_scalars_as_text(buf_bytes(&r->raw), NULL, JSON_ALLOW_NUL, NULL);
    int rc = as_text ? key_and_value(r, o, as_text) : KV_E_NO_MEMORY;
    json_decref(as_text);
    return rc;
}

/* Moves to the next opening brace, and returns as records_next does. */
static int find_object(struct records *r)
{
    struct json_spread *j = &r->json;
    for (;; j->rest = bytes_of(j->rest.data + 1, j->rest.len - 1)) {
        int rc = 1;
        while (j->rest.len == 0 && (rc = records_line(r, &j->rest)) == 1)
            ;
        r->number = r->line;
        if (rc != 1)
            return rc == 0 && j->arrays
                       ? records_refuse(r, "an array is never closed, so the file was cut short")
                       : rc;
        char c = (char)j->rest.data[0];
        if (c == '{')
            return 1;
        if (c == '[' || (c == ']' && j->arrays))
            j->arrays = c == '[' ? j->arrays + 1 : j->arrays - 1;
        else if (c != ' ' && c != '\t' && c != '\r' && c != ',')
            return records_refuse(r, c == '/' || c == '#'
                                         ? "JSON has no comments; delete this one"
                                         : "expected a JSON object; --format names another format");
    }
}

/* Copies the object that begins here to r->raw. An object that is not closed is copied too, so that jansson names its fault. */
static int take_object(struct records *r)
{
    struct bytes *rest = &r->json.rest;
    size_t depth = 0;
    buf_clear(&r->raw);
    for (;;) {
        bool quoted = false;
        size_t at = 0;
        for (; at < rest->len && (depth > 0 || at == 0); at++) {
            uint8_t c = rest->data[at];
            at += quoted && c == '\\' && at + 1 < rest->len;
            quoted ^= c == '"';
            depth += quoted ? 0 : (size_t)((c == '{') - (c == '}'));
        }
        int rc = buf_append(&r->raw, bytes_of(rest->data, at));
        *rest = at < rest->len ? bytes_of(rest->data + at, rest->len - at) : bytes_of(NULL, 0);
        if (rc != KV_OK || depth == 0 || quoted || (rc = records_line(r, rest)) != 1 ||
            (rc = buf_append_byte(&r->raw, '\n')) != KV_OK)
            return rc;
    }
}

/* An object is flat only if nothing follows it, because the records of other programs look the same. */
static int flat_object(struct records *r)
{
    uint64_t number = r->number;
    int rc = find_object(r);
    r->number = rc < 0 ? r->number : number;
    return rc < 0 ? rc : rc == 1 ? refuse_other_fields(r) : object_begin(r, buf_bytes(&r->raw));
}

/* The object that r->raw is. */
static int object(struct records *r)
{
    const size_t flags = JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES;
    json_error_t error;
    json_t *o = json_loadb((const char *)r->raw.data, r->raw.len, flags, &error);
    /* etcd's IDs and Consul's flags are unsigned 64-bit numbers, which overflow jansson's integers. */
    if (!o && json_error_code(&error) == json_error_numeric_overflow)
        o = json_loadb((const char *)r->raw.data, r->raw.len, flags | JSON_DECODE_INT_AS_REAL, &error);
    if (!o) {
        r->number += error.line > 1 ? (uint64_t)error.line - 1 : 0;
        (void)snprintf(r->problem, sizeof r->problem, "invalid JSON: %s", error.text);
        return KV_E_MALFORMED;
    }
    enum record_format format = r->format_named ? r->format : exports_format(o);
    r->lines.expires_ms = r->ttl_ms = 0;
    buf_clear(&r->lines.state);
    r->typed = r->exports.leased = false;
    r->json.objects++;
    bool may_be_flat =
        format == FORMAT_JSON && r->json.objects == 1 && !r->json.arrays && object_may_be_flat(o);
    int rc = format == FORMAT_OBJECT   ? object_begin(r, buf_bytes(&r->raw))
             : may_be_flat             ? flat_object(r)
             : format == FORMAT_CONSUL ? exports_consul(r, o)
             : format == FORMAT_ETCD   ? exports_etcd(r, o)
                                       : plain_record(r, o);
    json_decref(o);
    return rc;
}

int json_next(struct records *r)
{
    int rc = exports_waiting(r);
    rc = rc ? rc : object_waiting(r);
    while (rc == 0 && (rc = find_object(r)) == 1) {
        rc = take_object(r);
        rc = rc ? rc : object(r);
    }
    return rc;
}
