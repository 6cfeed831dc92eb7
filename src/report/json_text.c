#include "report/json_text.h"

#include <math.h>
#include <stdio.h>

#include "app/json_escape.h"
#include "app/utf8.h"
#include "base/base64.h"
#include "model/collection/expiry.h"
#include "model/collection/stream_record.h"
#include "kv_error.h"

#define PIECE_BYTES ((size_t)3 * 4096) /* base64 can be split only at multiples of three */

static int append_text(struct buf *out, const char *text)
{
    return buf_append(out, bytes_str(text));
}

static int append_escaped(struct buf *out, struct bytes text)
{
    int rc = buf_reserve(out, JSON_ESCAPE_MAX_BYTES * text.len + 1);
    if (rc == KV_OK)
        out->len += json_escape(JSON_ESCAPES_SHORT, text, (char *)out->data + out->len);
    return rc;
}

int json_text_begin_bytes(struct json_text *text, struct bytes bytes, struct buf *out)
{
    text->rest = bytes;
    text->state = utf8_ok(bytes) ? JSON_TEXT_STRING : JSON_TEXT_BASE64;
    return append_text(out, text->state == JSON_TEXT_STRING ? "\"" : "{\"base64\":\"");
}

static int continue_bytes(struct json_text *text, struct buf *out)
{
    bool string = text->state == JSON_TEXT_STRING;
    struct bytes piece =
        bytes_of(text->rest.data, text->rest.len < PIECE_BYTES ? text->rest.len : PIECE_BYTES);
    int rc = string ? append_escaped(out, piece) : base64_append(BASE64_STANDARD, piece, out);
    if (piece.len < text->rest.len) {
        text->rest = bytes_of(text->rest.data + piece.len, text->rest.len - piece.len);
        return rc;
    }
    text->state = JSON_TEXT_DONE;
    return rc ? rc : append_text(out, string ? "\"" : "\"}");
}

int json_text_bytes(struct buf *out, struct bytes bytes)
{
    struct json_text text;
    int rc = json_text_begin_bytes(&text, bytes, out);
    while (rc == KV_OK && text.state != JSON_TEXT_DONE)
        rc = continue_bytes(&text, out);
    return rc;
}

/* ---- collections ---- */

static bool names_fit_an_object(struct collection items)
{
    struct collection_item item;
    while (collection_next(&items, &item))
        if (!utf8_ok(item.name) || (item.name.len && memchr(item.name.data, 0, item.name.len)))
            return false;
    return true;
}

/* JSON has no infinite number. A whole number keeps its ".0", so that readers see the same type for every score. */
static int append_score(struct buf *out, double score)
{
    char digits[32];
    if (isinf(score))
        return append_text(out, score > 0 ? "\"inf\"" : "\"-inf\"");
    (void)snprintf(digits, sizeof digits, "%.17g", score);
    return buf_printf(out, "%s%s", digits, strpbrk(digits, ".e") ? "" : ".0");
}

/* An entry may repeat a field, so the fields are an array, as in the reply of XRANGE. */
static int append_entry(const struct collection_item *entry, struct buf *out)
{
    char id[STREAM_ID_TEXT_BYTES];
    const char *separator = "";
    int rc = buf_printf(out, "[\"%s\",[", stream_id_print(stream_id_decode(entry->name), id));
    for (struct bytes rest = entry->value, word; rc == KV_OK && collection_take_string(&rest, &word);
         separator = ",") {
        rc = append_text(out, separator);
        rc = rc ? rc : json_text_bytes(out, word);
    }
    return rc ? rc : append_text(out, "]]");
}

static int append_item(const struct json_text *text, const struct collection_item *item, struct buf *out)
{
    enum collection_kind kind = text->items.kind;
    if (kind == COLLECTION_STREAM)
        return append_entry(item, out);
    if (kind != COLLECTION_HASH && kind != COLLECTION_SORTED)
        return json_text_bytes(out, item->name);
    bool pair = text->state == JSON_TEXT_ARRAY;
    int rc = append_text(out, pair ? "[" : "");
    rc = rc ? rc : json_text_bytes(out, item->name);
    rc = rc ? rc : append_text(out, pair ? "," : ":");
    if (rc == KV_OK)
        rc = kind == COLLECTION_HASH ? json_text_bytes(out, item->value) : append_score(out, item->score);
    return rc ? rc : append_text(out, pair ? "]" : "");
}

int json_text_begin(struct json_text *text, struct bytes value, uint64_t now_ms, struct buf *out)
{
    enum collection_kind kind = collection_open(value, &text->items);
    if (kind == COLLECTION_NONE || kind == COLLECTION_UNKNOWN)
        return json_text_begin_bytes(text, value, out);
    if (kind == COLLECTION_STREAM) /* The first item is not an entry. */
        (void)collection_next(&text->items, &(struct collection_item){0});
    expiry_skip_expired(&text->items, now_ms);
    text->state =
        kind == COLLECTION_HASH && names_fit_an_object(text->items) ? JSON_TEXT_OBJECT : JSON_TEXT_ARRAY;
    text->separator = "";
    return append_text(out, text->state == JSON_TEXT_OBJECT ? "{" : "[");
}

int json_text_continue(struct json_text *text, struct buf *out)
{
    struct collection_item item;
    if (text->state == JSON_TEXT_STRING || text->state == JSON_TEXT_BASE64)
        return continue_bytes(text, out);
    if (!collection_next(&text->items, &item) ||
        (text->items.kind == COLLECTION_STREAM && stream_is_record(&item))) {
        const char *end = text->state == JSON_TEXT_OBJECT ? "}" : "]";
        text->state = JSON_TEXT_DONE;
        return append_text(out, end);
    }
    int rc = append_text(out, text->separator);
    text->separator = ",";
    return rc ? rc : append_item(text, &item, out);
}
