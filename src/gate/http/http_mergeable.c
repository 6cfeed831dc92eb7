/* /counter/KEY and /set/KEY. */
#include <stdlib.h>
#include <string.h>

#include "gate/http/http.h"
#include "report/json_causal.h"

#define SET_USAGE                                                                                          \
    "the body must be {\"add\": [\"member\", ...]} or {\"remove\": [\"member\", ...]}, with at least one " \
    "member"

/* ---- responses ---- */

/* Takes the reference to `value`. */
static void answer_field(struct http_request *q, const char *name, json_t *value)
{
    http_answer_json(q, MHD_HTTP_OK,
                     json_pack("{s:o, s:o}", "key", json_bytes(q->rest.data, q->rest.len), name, value));
}

/* Returns false after an answer. */
static bool succeeded(struct http_request *q, const struct kv_causal_result *r)
{
    if (r->result.status != KV_OK)
        http_fail(q, r->result.status, r->result.message, &r->result);
    return r->result.status == KV_OK;
}

static void on_total(const struct kv_causal_result *r, void *arg)
{
    if (succeeded(arg, r))
        answer_field(arg, "value", json_integer(r->total));
}

static void on_members(const struct kv_causal_result *r, void *arg)
{
    if (succeeded(arg, r) && http_reserve_response(arg, r->state.len))
        answer_field(arg, "members", json_members(r));
}

static void on_added(const struct kv_causal_result *r, void *arg)
{
    if (succeeded(arg, r))
        answer_field(arg, "added", json_integer((json_int_t)r->changed));
}

static void on_removed(const struct kv_causal_result *r, void *arg)
{
    if (succeeded(arg, r))
        answer_field(arg, "removed", json_integer((json_int_t)r->changed));
}

static void on_deleted(const struct kv_causal_result *r, void *arg)
{
    if (succeeded(arg, r))
        http_answer(arg, MHD_HTTP_NO_CONTENT, NULL, (struct bytes){0});
}

/* ---- requests ---- */

static void submit(struct http_request *q, struct kv_causal_op op, kv_causal_fn done)
{
    struct kv_request request;
    if (!http_take_request(q, &request))
        return;
    if (strcmp(q->route->method, "GET") == 0)
        http_sent(q, gate_get_state(q->gate, buf_bytes(&q->rest), op.action, &request, NULL, done, q));
    else
        http_sent(q, kv_causal(q->gate->kv, q->rest.data, q->rest.len, &op, &request, done, q));
}

static void change_counter(struct http_request *q)
{
    struct kv_causal_op add = {.action = KV_COUNTER_ADD};
    if (http_take_amount(q, &add.amount))
        submit(q, add, on_total);
}

/* Decodes the members into `storage`, which has room for the whole body and therefore never moves. */
static int decode_members(const json_t *list, struct buf *storage, struct kv_bytes *members)
{
    int rc = KV_OK;
    for (size_t i = 0; rc == KV_OK && i < json_array_size(list); i++) {
        size_t start = storage->len;
        rc = json_append_bytes(json_array_get(list, i), storage);
        members[i] = (struct kv_bytes){storage->data + start, storage->len - start};
    }
    return rc;
}

static void change_members(struct http_request *q, const json_t *list, enum kv_causal_action action)
{
    struct buf storage = {0};
    size_t count = json_array_size(list);
    struct kv_bytes *members = count ? calloc(count, sizeof *members) : NULL;
    int rc = count == 0 ? KV_E_MALFORMED : members ? buf_reserve(&storage, q->body.len) : KV_E_NO_MEMORY;
    rc = rc ? rc : decode_members(list, &storage, members);
    if (rc == KV_OK)
        submit(q, (struct kv_causal_op){.action = action, .members = members, .member_count = count},
               action == KV_SET_ADD ? on_added : on_removed);
    else if (rc == KV_E_MALFORMED)
        http_fail(q, KV_E_INVALID, SET_USAGE, NULL);
    else
        http_fail(q, rc, HTTP_NO_MEMORY, NULL);
    buf_deinit(&storage);
    free(members);
}

static void change_set(struct http_request *q)
{
    json_t *change = http_parse_change(q, SET_USAGE, true);
    if (json_object_get(change, "add"))
        change_members(q, json_object_get(change, "add"), KV_SET_ADD);
    else if (change)
        change_members(q, json_object_get(change, "remove"), KV_SET_REMOVE);
    json_decref(change);
}

void http_counter(struct http_request *q)
{
    if (strcmp(q->route->method, "GET") == 0)
        submit(q, (struct kv_causal_op){.action = KV_COUNTER_GET}, on_total);
    else if (strcmp(q->route->method, "DELETE") == 0)
        submit(q, (struct kv_causal_op){.action = KV_COUNTER_DEL}, on_deleted);
    else
        change_counter(q);
}

void http_set(struct http_request *q)
{
    if (strcmp(q->route->method, "GET") == 0)
        submit(q, (struct kv_causal_op){.action = KV_SET_MEMBERS}, on_members);
    else if (strcmp(q->route->method, "DELETE") == 0)
        submit(q, (struct kv_causal_op){.action = KV_SET_DEL}, on_deleted);
    else
        change_set(q);
}
