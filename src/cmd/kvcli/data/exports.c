/* The exports of other stores, which are JSON with bytes in base64:
 *
 *   consul kv export                  [{"key": TEXT, "flags": N, "value": BASE64}, ...]
 *   etcdctl get --prefix -w json      {"header": {...}, "kvs": [{"key": BASE64, "value": BASE64, ...}, ...]}
 *
 * etcd omits empty fields, such as "kvs" when no key matches and "value" when the value is empty. */
#include <stdio.h>
#include <stdlib.h>

#include "app/utf8.h"
#include "cmd/kvcli/data/records.h"
#include "report/json.h"
#include "kv_error.h"

/* Both stores pad their base64. Demanding the padding catches most plain text that is mistaken for an export. */
static int decode(const json_t *field, struct buf *out)
{
    buf_clear(out);
    if (!field || json_is_null(field))
        return KV_OK;
    const char *text = json_string_value(field);
    size_t len = json_string_length(field), digits = text ? strcspn(text, "=") : 0;
    if (!text || len % 4 != 0 || len - digits > 2 || strspn(text + digits, "=") != len - digits)
        return KV_E_MALFORMED;
    return json_base64(text, out);
}

/* etcd's HTTP gateway prints 64-bit numbers as strings. */
static bool is_nonzero(const json_t *number)
{
    const char *text = json_string_value(number);
    return text ? strcmp(text, "0") != 0 : json_number_value(number) != 0;
}

/* Tools that rewrite JSON may turn a 64-bit number into a string of digits, or a zero into null. */
static bool is_consul_flags(const json_t *flags)
{
    const char *text = json_string_value(flags);
    return text ? *text && !text[strspn(text, "0123456789")] : json_is_number(flags) || json_is_null(flags);
}

enum record_format exports_format(const json_t *o)
{
    if (json_object_get(o, "key") &&
        (json_object_get(o, "mod_revision") || json_object_get(o, "create_revision")))
        return FORMAT_ETCD; /* jq has selected this entry from "kvs". */
    if (json_member(o, "key"))
        return is_consul_flags(json_member(o, "flags")) ? FORMAT_CONSUL : FORMAT_JSON;
    bool etcd =
        json_is_array(json_object_get(o, "kvs")) || json_object_get(json_object_get(o, "header"), "revision");
    return etcd ? FORMAT_ETCD : FORMAT_JSON;
}

/* Ordinary words of four letters decode to text too often, so `sure` also demands padding or a greater length. */
static bool is_encoded_text(const json_t *field, bool sure)
{
    struct buf text = {0};
    bool is_text = decode(field, &text) == KV_OK && text.len > 0 && utf8_ok(buf_bytes(&text)) &&
                   (!sure || text.len != 3);
    for (size_t i = 0; is_text && i < text.len; i++)
        is_text = text.data[i] >= ' ' || text.data[i] == '\n' || text.data[i] == '\r' || text.data[i] == '\t';
    buf_deinit(&text);
    return is_text;
}

/* jq can remove the fields that identify an export. A line as kvcli prints it must load whatever its value is, so such a line
 * is refused only if its key is encoded too. */
int exports_check_literal(struct records *r, const json_t *o)
{
    struct exports *e = &r->exports;
    const json_t *key = json_member(o, "key"), *value = json_member(o, "value");
    e->is_literal |= !key || r->typed || r->lines.expires_ms || json_object_get(o, "stamp") ||
                     json_string_length(value) % 4 != 0;
    if (e->is_literal)
        return 1;
    if (is_encoded_text(key, false) && is_encoded_text(value, !is_encoded_text(key, true)))
        return records_refuse(r, "the key and the value may be in base64, as in an export of etcd; --format "
                                 "etcd decodes them, and --format json does not");
    e->is_literal = json_string_length(value) > 0 && !is_encoded_text(value, false);
    if (!is_encoded_text(value, true))
        return 1;
    if (r->json.arrays || json_object_size(o) > 2 ||
        !bytes_starts_with(buf_bytes(&r->raw), bytes_str("{\"key\":\"")))
        return records_refuse(r, "the value may be in base64, as in an export of Consul; --format consul "
                                 "decodes it, and --format json does not");
    e->is_literal = true;
    return 1;
}

/* ---- Consul ---- */

/* Consul Enterprise can export several namespaces at once, and their keys would overwrite each other here. */
static int check_namespace(struct records *r, const json_t *o)
{
    char scope[sizeof r->exports.scope];
    const char *partition = json_string_value(json_object_get(o, "partition"));
    const char *name = json_string_value(json_object_get(o, "namespace"));
    snprintf(scope, sizeof scope, "%s/%s", partition ? partition : "default", name ? name : "default");
    if (!*r->exports.scope)
        memcpy(r->exports.scope, scope, sizeof scope);
    if (strcmp(scope, r->exports.scope) == 0)
        return 1;
    return records_refuse(r,
                          "this entry belongs to another Consul namespace; load each namespace separately");
}

int exports_consul(struct records *r, const json_t *o)
{
    const json_t *key = json_member(o, "key"), *value = json_member(o, "value");
    r->exports.seen = FORMAT_CONSUL;
    if (json_string_length(key) == 0 || !value)
        return records_refuse(r, "expected an entry of consul kv export, with \"key\" and \"value\"");
    int rc = buf_set(&r->lines.key, bytes_of(json_string_value(key), json_string_length(key)));
    rc = rc ? rc : decode(value, &r->lines.value);
    if (rc == KV_E_MALFORMED)
        return records_refuse(
            r, "\"value\" is not base64, as in a Consul export; --format json stores it as it is");
    r->exports.flagged += is_nonzero(json_member(o, "flags"));
    return rc ? rc : check_namespace(r, o);
}

/* ---- etcd ---- */

int exports_etcd(struct records *r, json_t *o)
{
    bool is_entry = json_object_get(o, "key");
    if (!is_entry && exports_format(o) != FORMAT_ETCD)
        return records_refuse(r, "expected the output of etcdctl get -w json, with \"kvs\"");
    json_decref(r->exports.entries);
    json_t *entries = r->exports.entries =
        is_entry ? json_pack("[O]", o) : json_incref(json_object_get(o, "kvs"));
    if (is_entry && !entries)
        return KV_E_NO_MEMORY;
    for (size_t i = 0; i < json_array_size(entries); i++)
        r->exports.has_values |= json_object_get(json_array_get(entries, i), "value") != NULL;
    if (!r->format_named && json_array_size(entries) > 0 && !r->exports.has_values)
        return records_refuse(
            r, "no key of this etcd export has a value. Export it without --keys-only, or use --format "
               "etcd to store empty values");
    r->exports.seen = FORMAT_ETCD;
    r->exports.truncated |= json_is_true(json_object_get(o, "more"));
    r->exports.next = 0;
    return exports_waiting(r);
}

/* load --failed writes r->raw, so r->raw becomes an export of this entry alone. */
static int keep_raw(struct records *r, const json_t *entry)
{
    char *text = json_dumps(entry, JSON_COMPACT | JSON_ENCODE_ANY);
    buf_clear(&r->raw);
    int rc = text ? buf_printf(&r->raw, "{\"kvs\":[%s]}", text) : KV_E_NO_MEMORY;
    free(text);
    return rc;
}

int exports_waiting(struct records *r)
{
    const json_t *entry = json_array_get(r->exports.entries, r->exports.next);
    if (!entry)
        return 0;
    r->exports.next++;
    r->exports.leased = is_nonzero(json_object_get(entry, "lease"));
    int rc = keep_raw(r, entry);
    rc = rc ? rc : decode(json_object_get(entry, "key"), &r->lines.key);
    rc = rc ? rc : decode(json_object_get(entry, "value"), &r->lines.value);
    if (rc == KV_E_MALFORMED || (rc == KV_OK && r->lines.key.len == 0)) {
        snprintf(r->problem, sizeof r->problem, "entry %zu of \"kvs\" needs \"key\" and \"value\" in base64",
                 r->exports.next);
        return KV_E_MALFORMED;
    }
    return rc ? rc : 1;
}

void exports_deinit(struct exports *e)
{
    json_decref(e->entries);
    *e = (struct exports){0};
}
