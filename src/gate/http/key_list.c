#include "gate/http/key_list.h"

#include <stdlib.h>

#include "gate/http/http.h"
#include "kv_many.h"
#include "report/json.h"

#define SLICE_BYTES    (128U << 10)                /* parsed in one turn of the event loop */
#define KEY_TEXT_BYTES (6U * KV_KEY_MAX_BYTES + 2) /* the longest key, with every byte escaped */

static size_t held_bytes(const struct key_list *list)
{
    return list->bytes.len + list->ends.len;
}

int key_list_add(struct key_list *list, struct gate *g, struct bytes key)
{
    size_t before = held_bytes(list), end = list->bytes.len + key.len;
    int rc = buf_append(&list->bytes, key);
    rc = rc ? rc : buf_append(&list->ends, bytes_of(&end, sizeof end));
    return gate_waits(g, before, held_bytes(list)) ? rc : KV_E_OVERLOADED;
}

void key_list_deinit(struct key_list *list, struct gate *g)
{
    (void)gate_waits(g, held_bytes(list), 0);
    buf_deinit(&list->bytes);
    buf_deinit(&list->ends);
}

size_t key_list_count(const struct key_list *list)
{
    return list->ends.len / sizeof(size_t);
}

struct bytes key_list_at(const struct key_list *list, size_t index)
{
    const size_t *ends = (const size_t *)(const void *)list->ends.data;
    size_t begin = index ? ends[index - 1] : 0;
    return ends[index] > begin ? bytes_of(list->bytes.data + begin, ends[index] - begin) : bytes_str("");
}

/* ---- parsing ---- */

struct parser {
    uv_timer_t next_slice;
    struct http_request *q;
    size_t at;
    struct key_list keys;
    struct buf key; /* The latest key, decoded. */
    bool writes;
    key_list_fn then;
    uint64_t arg;
};

/* Skips white space, and returns the next byte of the body without consuming it, or -1 at the end. */
static int peek(struct parser *p)
{
    const struct buf *body = &p->q->body;
    for (; p->at < body->len; p->at++) {
        uint8_t c = body->data[p->at];
        if (c != ' ' && c != '\n' && c != '\r' && c != '\t')
            return c;
    }
    return -1;
}

/* jansson sees one key at a time, because a tree of the whole body could take many times the body's size. */
static int parse_key(struct parser *p)
{
    struct http_request *q = p->q;
    json_error_t error;
    if (peek(p) != (p->keys.ends.len ? ',' : '[') || key_list_count(&p->keys) == KV_MANY_MAX)
        return KV_E_INVALID;
    p->at++;
    if (peek(p) != '"' && peek(p) != '{')
        return KV_E_INVALID;
    size_t left = q->body.len - p->at;
    json_t *word =
        json_loadb((const char *)q->body.data + p->at, left < KEY_TEXT_BYTES ? left : KEY_TEXT_BYTES,
                   JSON_ALLOW_NUL | JSON_DECODE_ANY | JSON_DISABLE_EOF_CHECK, &error);
    if (!word)
        return KV_E_INVALID;
    p->at += (size_t)error.position;
    buf_clear(&p->key);
    int rc = json_object_size(word) > 1 ? KV_E_MALFORMED : json_append_bytes(word, &p->key);
    json_decref(word);
    if (rc != KV_OK)
        return rc == KV_E_MALFORMED ? KV_E_INVALID : rc;
    struct bytes key = buf_bytes(&p->key);
    bool allowed = !gate_asks_who(q->gate) || identity_may(&q->who, p->writes, key);
    return allowed ? key_list_add(&p->keys, q->gate, key) : KV_E_NOT_PERMITTED;
}

static void refuse(struct http_request *q, int status)
{
    if (status == KV_E_INVALID) {
        http_fail(q, status, "the body must be a JSON array of keys, at most 65536: [\"app/1\", \"app/2\"]",
                  NULL);
    } else if (status == KV_E_NOT_PERMITTED) {
        http_audit_denial(q);
        http_fail(q, status, "this user lacks permission for at least one of these keys", NULL);
    } else {
        http_fail(q, KV_E_NO_MEMORY, HTTP_NO_MEMORY, NULL);
    }
}

static void on_closed(uv_handle_t *timer)
{
    free(timer->data);
}

static void parse_slice(uv_timer_t *timer)
{
    struct parser *p = timer->data;
    size_t begin = p->at;
    int rc = parse_key(p);
    while (rc == KV_OK && peek(p) != ']') {
        if (p->at - begin >= SLICE_BYTES) {
            (void)uv_timer_start(timer, parse_slice, 1, 0);
            return;
        }
        rc = parse_key(p);
    }
    p->at++;
    if (rc == KV_OK && peek(p) == -1) {
        p->then(p->q, p->keys, p->arg);
    } else {
        key_list_deinit(&p->keys, p->q->gate);
        refuse(p->q, rc ? rc : KV_E_INVALID);
    }
    buf_deinit(&p->key);
    uv_close((uv_handle_t *)timer, on_closed);
}

void key_list_parse(struct http_request *q, bool writes, key_list_fn then, uint64_t arg)
{
    if (!http_decode_body(q))
        return;
    struct parser *p = malloc(sizeof *p);
    if (!p) {
        refuse(q, KV_E_NO_MEMORY);
        return;
    }
    *p = (struct parser){.next_slice.data = p, .q = q, .writes = writes, .then = then, .arg = arg};
    (void)uv_timer_init(q->gate->loop, &p->next_slice);
    parse_slice(&p->next_slice);
}
