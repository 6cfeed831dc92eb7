/* JSON: {"key": ..., "value": ...}, one a line as kvcli --json prints them, or spread over lines and in an array
 * as programs save them. */
#include <jansson.h>

#include "cmd/kvcli/data/records.h"
#include "report/json_causal.h"
#include "report/json_scalars.h"
#include "kv_error.h"

static int json_to_bytes(const json_t *from, struct buf *out)
{
    buf_clear(out);
    return json_append_bytes(from, out);
}

static int malformed(struct records *r, const char *what)
{
    snprintf(r->problem, sizeof r->problem, "%s", what);
    return KV_E_MALFORMED;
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

char json_opening(struct bytes line)
{
    size_t at = 0;
    while (at + 1 < line.len && line.data[at] == ' ')
        at++;
    if (at > 0 && at + 1 < line.len && !memchr(line.data, '{', line.len))
        return '\0'; /* An indented [title] may stand above a table. */
    return line.data[at] == '{' || line.data[at] == '[' ? (char)line.data[at] : '\0';
}

bool json_whole(struct bytes line)
{
    json_t *o = json_loadb((const char *)line.data, line.len, JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL, NULL);
    bool whole = o != NULL;
    json_decref(o);
    return whole;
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
        rc = malformed(
            r, "\"type\" disagrees with \"mergeable_state\"; to store a plain value, remove both fields");
    return rc;
}

/* In the files of other programs, "type" may mean anything, so an unknown word is only a surplus field. */
static int read_type(struct records *r, const json_t *o)
{
    const json_t *state = json_object_get(o, "mergeable_state"), *type = json_object_get(o, "type");
    r->typed = type && (state || names_kind(type, KV_KIND_PLAIN));
    if (state && (json_to_bytes(state, &r->lines.state) != KV_OK || r->lines.state.len == 0))
        return malformed(r, "\"mergeable_state\" must be as kvcli dump printed it");
    if (state)
        return check_state(r, type);
    if (names_kind(type, KV_KIND_CAUSAL) || names_kind(type, KV_KIND_COUNTER) ||
        names_kind(type, KV_KIND_SET))
        return malformed(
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
    const json_t *value = json_object_get(o, "value"), *offset = json_object_get(o, "offset");
    json_int_t total = json_integer_value(json_object_get(o, "total"));
    r->was_paged = json_is_true(json_object_get(o, "paged"));
    if (value || !json_is_integer(offset) || total <= 0)
        return value;
    r->piece = (struct piece_place){(uint64_t)json_integer_value(offset), (uint64_t)total};
    return json_object_get(o, "piece");
}

#define NO_RECORD                                                                                          \
    "expected an object with \"key\" and \"value\"; --format object stores each member of an object as a " \
    "key"

static int key_and_value(struct records *r, const json_t *o)
{
    if (!json_object_get(o, "key") && json_is_false(json_object_get(o, "complete"))) {
        r->exports.truncated = true; /* the last line of an incomplete dump */
        return 0;
    }
    if (!json_object_get(o, "key") || !find_value(r, o))
        return malformed(r, NO_RECORD);
    if (json_to_bytes(json_object_get(o, "key"), &r->lines.key) != KV_OK || r->lines.key.len == 0)
        return malformed(r, "\"key\" must be a non-empty string or {\"base64\": ...}");
    if (json_to_bytes(find_value(r, o), &r->lines.value) != KV_OK)
        return malformed(r, "\"value\" must be a string, a number, a boolean or {\"base64\": ...}");
    if (read_time(o, r) != KV_OK)
        return malformed(r, "\"expires_ms\" and \"ttl_ms\" must be whole numbers of milliseconds");
    int rc = read_type(r, o);
    if (rc == KV_OK && has_surplus(r, o))
        records_note_surplus(r);
    return rc ? rc : 1;
}

static bool is_scalar(const json_t *field)
{
    return json_is_number(field) || json_is_boolean(field);
}

static int plain_record(struct records *r, const json_t *o)
{
    static const char *const NAMES[] = {"key", "value", NULL};
    if (!is_scalar(json_object_get(o, "key")) && !is_scalar(json_object_get(o, "value")))
        return key_and_value(r, o);
    json_t *as_text = json_load_scalars_as_text(buf_bytes(&r->raw), NAMES, JSON_ALLOW_NUL, NULL);
    int rc = key_and_value(r, as_text ? as_text : o);
    json_decref(as_text);
    return rc;
}

/* Whether the current object is all that the file has had so far. */
static bool stands_alone(const struct json_spread *j)
{
    for (size_t at = j->at; at < j->text.len; at++)
        if (!strchr(" \t\r\n", j->text.data[at]))
            return false;
    return j->objects == 1 && !j->in_array;
}

static int hold_first(struct records *r)
{
    r->json.first_line = r->number;
    return buf_set(&r->json.first, buf_bytes(&r->raw));
}

/* `line` follows the first object, which is therefore a faulty record. */
static int reject_first(struct records *r, struct bytes line)
{
    struct json_spread *j = &r->json;
    int rc = buf_set(&j->after_first, line);
    rc = rc ? rc : buf_set(&r->raw, buf_bytes(&j->first));
    buf_clear(&j->first);
    r->number = j->first_line;
    return rc ? rc : malformed(r, NO_RECORD);
}

static int resume_after_first(struct records *r)
{
    int rc = buf_set(&r->raw, buf_bytes(&r->json.after_first));
    buf_clear(&r->json.after_first);
    r->number = r->lines.text.number;
    return rc ? rc : json_record(r, buf_bytes(&r->raw));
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
    if (!o)
        return malformed(r, error.text);
    enum record_format format = r->guessing ? exports_format(o) : r->format;
    r->exports.undecoded |= r->guessing && format == FORMAT_JSON && json_object_get(o, "flags");
    r->lines.expires_ms = r->ttl_ms = 0;
    buf_clear(&r->lines.state);
    r->typed = r->exports.leased = false;
    r->json.objects++;
    bool may_be_flat = format == FORMAT_JSON && stands_alone(&r->json) && object_may_be_flat(o);
    int rc = !json_is_object(o)        ? malformed(r, "expected a JSON object")
             : format == FORMAT_OBJECT ? object_begin(r, buf_bytes(&r->raw))
             : may_be_flat             ? hold_first(r)
             : format == FORMAT_CONSUL ? exports_consul(r, o)
             : format == FORMAT_ETCD   ? exports_etcd(r, o)
                                       : plain_record(r, o);
    json_decref(o);
    return rc;
}

/* ---- spread over lines ---- */

/* Moves behind the object in j->text that has begun, or is next. 1: it is whole; 0: it goes on in the next
 * line; KV_E_MALFORMED. */
static int find_object(struct records *r)
{
    struct json_spread *j = &r->json;
    for (; j->at < j->text.len; j->at++) {
        char c = (char)j->text.data[j->at];
        if (j->quoted && c == '\n') {
            return malformed(r, "a string is never closed");
        } else if (j->quoted) {
            j->at += c == '\\';
            j->quoted = c != '"';
        } else if (j->depth > 0) {
            j->quoted = c == '"';
            if (c == '{' || c == '[')
                j->depth++;
            else if ((c == '}' || c == ']') && --j->depth == 0)
                return ++j->at, 1;
        } else if (c == '{') {
            j->begin = j->at;
            j->depth = 1;
            r->number = r->lines.text.number;
        } else if (c == '[') {
            j->in_array = true;
        } else if (!strchr(" \t\r\n,]", c)) {
            j->begin = j->at;
            return malformed(r, "expected a JSON object");
        }
    }
    return 0;
}

int json_waiting(struct records *r)
{
    struct json_spread *j = &r->json;
    int rc = j->after_first.len ? resume_after_first(r) : exports_waiting(r);
    rc = rc ? rc : object_waiting(r);
    while (rc == 0 && j->on && (rc = find_object(r)) != 0) {
        if (rc == KV_E_MALFORMED) /* goes on with the next line */
            j->at = j->text.len;
        int kept = buf_set(&r->raw, bytes_of(j->text.data + j->begin, j->at - j->begin));
        j->depth = 0;
        j->quoted = false;
        rc = kept ? kept : rc == 1 ? object(r) : rc;
    }
    return rc;
}

/* Ends an object that is not whole. */
static int cut(struct records *r)
{
    struct json_spread *j = &r->json;
    int rc = buf_set(&r->raw, bytes_of(j->text.data + j->begin, j->text.len - j->begin));
    buf_clear(&j->text);
    j->at = j->depth = 0;
    return rc ? rc : malformed(r, "an object is never closed");
}

/* The next line of objects that do not have one each. One that begins it with a bracket is new, however the last
 * one ended. */
static int spread_line(struct records *r, struct bytes line)
{
    struct json_spread *j = &r->json;
    int rc = KV_OK;
    if (j->depth > 0 && line.data[0] == '{') {
        rc = cut(r);
    } else if (j->depth == 0) {
        buf_clear(&j->text);
        j->at = 0;
    }
    int kept = buf_append(&j->text, line);
    kept = kept ? kept : buf_append_byte(&j->text, '\n');
    return kept ? kept : rc;
}

int json_end(struct records *r)
{
    struct json_spread *j = &r->json;
    if (j->first.len == 0)
        return j->depth > 0 ? cut(r) : 0;
    r->number = j->first_line;
    int rc = object_begin(r, buf_bytes(&j->first));
    buf_deinit(&j->first);
    return rc;
}

void json_deinit(struct json_spread *j)
{
    buf_deinit(&j->text);
    buf_deinit(&j->first);
    buf_deinit(&j->after_first);
    *j = (struct json_spread){0};
}

int json_record(struct records *r, struct bytes line)
{
    struct json_spread *j = &r->json;
    if (j->first.len > 0)
        return reject_first(r, line);
    if (!j->known && json_opening(line)) {
        j->on = json_opening(line) == '[' || !json_whole(line);
        j->known = true;
    }
    return j->on ? spread_line(r, line) : object(r);
}
