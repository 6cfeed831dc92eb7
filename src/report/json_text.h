/* Writes keys and values as JSON text, without building a tree. The text can be six times as long as the value, so a
 * server writes it in pieces. */
#ifndef CMD_SHARED_JSON_TEXT_H
#define CMD_SHARED_JSON_TEXT_H

#include "model/collection/collection.h"

/* Appends a string, or {"base64":"..."} if the bytes are not UTF-8. */
int json_text_bytes(struct buf *out, struct bytes bytes);

/* A value that is partly written. The value's bytes must stay in place until it is complete. */
struct json_text {
    enum { JSON_TEXT_STRING, JSON_TEXT_BASE64, JSON_TEXT_ARRAY, JSON_TEXT_OBJECT, JSON_TEXT_DONE } state;
    struct bytes rest;
    struct collection items;
    const char *separator;
};

/* A hash becomes an object, and another collection an array. Hash fields that expired by `now_ms` are omitted. */
int json_text_begin(struct json_text *text, struct bytes value, uint64_t now_ms, struct buf *out);

/* Like json_text_begin, but a collection is written as its stored bytes. */
int json_text_begin_bytes(struct json_text *text, struct bytes bytes, struct buf *out);

/* Appends the next piece, of some kilobytes or one item. Call it until the state is JSON_TEXT_DONE. */
int json_text_continue(struct json_text *text, struct buf *out);

#endif
