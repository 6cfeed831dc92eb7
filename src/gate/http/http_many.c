/* Many keys by one request: GET /kv?values=1, POST /kv and PUT /renew with a list of keys, PUT /renew?prefix=. */
#include <stdio.h>
#include <stdlib.h>

#include "base/failure.h"
#include "cmd/shared/cursor.h"
#include "cmd/shared/json.h"
#include "gate/http/http.h"
#include "kv_many.h"

#define ANSWER_MAX_BYTES (16u << 20) /* of values: what is left has a cursor */
#define TTL_MAX_S        (UINT64_C(3600) * 24 * 365 * 100)

static json_t *json_found(const struct kv_key *key, const struct kv_result *r)
{
    char stamp[40];
    json_t *o = json_pack("{s:o}", "key", json_bytes(key->data, key->len));
    if (r->status != KV_OK) {
        json_object_set_new(o, "status", json_string(kv_error_word(r->status)));
        return o;
    }
    json_object_set_new(o, "value", json_value(bytes_of(r->value, r->value_len)));
    json_object_set_new(o, "stamp", json_string(stamp_text(r->stamp, stamp)));
    if (r->ttl_ms)
        json_object_set_new(o, "ttl_ms", json_integer((json_int_t)r->ttl_ms));
    return o;
}

/* The outcome of a renewal. One key that fails does not keep the others from being renewed. */
struct tally {
    uint64_t renewed, failed;
    int status; /* The status and the cause of the first failure. */
    char cause[300];
};

static void tally_failure(struct tally *t, int status, const char *message)
{
    if (t->status != KV_OK)
        return;
    t->status = status;
    (void)snprintf(t->cause, sizeof t->cause, "%.*s", failure_cause_len(message), message);
}

/* Returns whether the key failed. */
static bool tally_add(struct tally *t, const struct kv_result *r)
{
    t->renewed += r->status == KV_OK;
    if (r->status == KV_OK || r->status == KV_E_NOT_FOUND)
        return false;
    t->failed++;
    tally_failure(t, r->status, r->message);
    return true;
}

/* Takes the reference to `fields`. */
static void fail_renewal(struct http_request *q, const struct tally *t, bool complete, json_t *fields)
{
    char text[420];
    (void)snprintf(text, sizeof text, "%llu renewed, %llu failed%s; first failure: %s",
                   (unsigned long long)t->renewed, (unsigned long long)t->failed,
                   complete ? "" : ", and some keys could not be listed", t->cause);
    json_object_update_new(
        fields, json_pack("{s:I, s:I}", "renewed", (json_int_t)t->renewed, "failed", (json_int_t)t->failed));
    http_fail_with(q, t->status, text, fields);
}

/* ---- page after page ---- */

struct walk {
    struct http_request *q;
    struct buf prefix, key;
    struct kv_cursor after;
    json_t *keys; /* NULL: they are renewed */
    uint64_t left, bytes, ttl_ms;
    struct tally tally;
    bool complete;
};

static void walk_free(struct walk *w)
{
    buf_deinit(&w->prefix);
    buf_deinit(&w->key);
    json_decref(w->keys);
    free(w);
}

static void answer_values(struct walk *w, bool done)
{
    struct buf cursor = {0};
    json_t *o = json_pack("{s:O, s:b}", "keys", w->keys, "complete", w->complete);
    if (!done && cursor_write(&w->after, &cursor) == KV_OK)
        json_object_set_new(o, "cursor", json_stringn((const char *)cursor.data, cursor.len));
    buf_deinit(&cursor);
    http_answer_json(w->q, MHD_HTTP_OK, o);
}

static void answer_renewed(struct walk *w)
{
    if (w->tally.status != KV_OK)
        fail_renewal(w->q, &w->tally, w->complete, json_pack("{s:b}", "complete", w->complete));
    else if (w->tally.renewed)
        http_answer_json(
            w->q, MHD_HTTP_OK,
            json_pack("{s:I, s:b}", "renewed", (json_int_t)w->tally.renewed, "complete", w->complete));
    else if (!w->complete)
        http_fail(w->q, KV_E_UNAVAILABLE,
                  "no key was renewed, but too few replicas are reachable to know that none has this prefix; "
                  "retry later",
                  NULL);
    else
        http_fail(w->q, KV_E_NOT_FOUND, "no key has this prefix; keys that have expired must be put again",
                  NULL);
}

/* Ends a walk that cannot go on. A renewal reports what its earlier pages did. */
static void walk_fail(struct walk *w, int status, const char *message)
{
    if (w->tally.renewed || w->tally.failed) {
        tally_failure(&w->tally, status, message);
        w->complete = false;
        answer_renewed(w);
    } else {
        http_fail(w->q, status, message, NULL);
    }
    walk_free(w);
}

static void next_page(struct walk *w);

static void on_page(const struct kv_many *page, void *arg)
{
    struct walk *w = arg;
    for (uint32_t i = 0; i < page->count; i++) {
        const struct kv_result *r = page->results[i];
        w->bytes += w->keys ? r->value_len : 0;
        if (w->keys)
            json_array_append_new(w->keys, json_found(&page->keys[i], r));
        else
            (void)tally_add(&w->tally, r);
    }
    w->complete = w->complete && page->complete;
    w->left -= page->count < w->left ? page->count : w->left;
    if (page->status != KV_OK && (w->keys || page->count == 0)) {
        walk_fail(w, page->status, page->message);
        return;
    }
    if (buf_set(&w->key, bytes_of(page->next.key, page->next.key_len)) != KV_OK) {
        walk_fail(w, KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY));
        return;
    }
    w->after = (struct kv_cursor){page->next.token, w->key.data, w->key.len};
    if (!page->done && w->left && w->bytes < ANSWER_MAX_BYTES) {
        next_page(w);
        return;
    }
    if (w->keys)
        answer_values(w, page->done);
    else
        answer_renewed(w);
    walk_free(w);
}

static void next_page(struct walk *w)
{
    struct kv *kv = w->q->gate->kv;
    struct bytes prefix = buf_bytes(&w->prefix);
    uint32_t limit = w->left < UINT32_MAX ? (uint32_t)w->left : 0;
    int rc = w->keys ? kv_scan_values(kv, prefix.data, prefix.len, w->after, limit, NULL, on_page, w)
                     : kv_scan_renew(kv, prefix.data, prefix.len, w->after, 0, w->ttl_ms, NULL, on_page, w);
    if (rc != KV_OK)
        walk_fail(w, rc, kv_reason());
}

static struct walk *walk_make(struct http_request *q)
{
    struct walk *w = calloc(1, sizeof *w);
    if (!w) {
        http_fail(q, KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY), NULL);
        return NULL;
    }
    *w = (struct walk){.q = q, .complete = true, .left = UINT64_MAX};
    (void)http_argument(q, "prefix", &w->prefix);
    return w;
}

void http_list_values(struct http_request *q, struct kv_cursor after, uint64_t limit)
{
    struct walk *w = walk_make(q);
    if (!w)
        return;
    (void)buf_set(&w->key, bytes_of(after.key, after.key_len));
    w->after = (struct kv_cursor){after.token, w->key.data, w->key.len};
    w->left = limit;
    w->keys = json_array();
    if (w->keys) {
        next_page(w);
        return;
    }
    walk_free(w);
    http_fail(q, KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY), NULL);
}

/* ---- a list of keys ---- */

static void on_values(const struct kv_many *many, void *arg)
{
    json_t *list = json_array();
    for (uint32_t i = 0; i < many->count; i++)
        json_array_append_new(list, json_found(&many->keys[i], many->results[i]));
    http_answer_json(arg, MHD_HTTP_OK, json_pack("{s:o}", "keys", list));
}

static void on_renewed(const struct kv_many *many, void *arg)
{
    json_t *gone = json_array(), *failed = json_array();
    struct tally tally = {0};
    for (uint32_t i = 0; i < many->count; i++) {
        bool fails = tally_add(&tally, many->results[i]);
        if (fails || many->results[i]->status == KV_E_NOT_FOUND)
            json_array_append_new(fails ? failed : gone, json_bytes(many->keys[i].data, many->keys[i].len));
    }
    size_t count = json_array_size(gone);
    if (many->status == KV_OK)
        http_answer_json(arg, count == many->count ? MHD_HTTP_NOT_FOUND : MHD_HTTP_OK,
                         json_pack("{s:I, s:O}", "renewed", (json_int_t)(many->count - count), "gone", gone));
    else
        fail_renewal(arg, &tally, true, json_pack("{s:O, s:O}", "gone", gone, "failed_keys", failed));
    json_decref(failed);
    json_decref(gone);
}

static bool may(const struct http_request *q, bool writes, const struct kv_key *key)
{
    return !gate_asks_who(q->gate) || identity_may(&q->who, writes, bytes_of(key->data, key->len));
}

/* Asks for the keys that the body lists: to have them renewed, if they are to live for so long. */
static void ask_many(struct http_request *q, uint64_t ttl_ms)
{
    json_t *list = json_loadb((const char *)q->body.data, q->body.len, JSON_ALLOW_NUL, NULL), *word;
    size_t count = json_array_size(list), i;
    struct kv_key *keys = calloc(count + 1, sizeof *keys);
    bool fine = keys && count && count <= KV_MANY_MAX, allowed = true;
    json_array_foreach(list, i, word)
    {
        fine = fine && json_is_string(word);
        if (!fine)
            break;
        keys[i] = (struct kv_key){json_string_value(word), json_string_length(word)};
        allowed = allowed && may(q, ttl_ms > 0, &keys[i]);
    }
    if (!fine)
        http_fail(q, KV_E_INVALID, "the body must be a JSON array of keys: [\"app/1\", \"app/2\"]", NULL);
    else if (!allowed)
        http_fail(q, KV_E_NOT_PERMITTED, "this user lacks permission for at least one of these keys", NULL);
    else if (ttl_ms)
        http_sent(q, kv_renew(q->gate->kv, keys, (uint32_t)count, ttl_ms, NULL, on_renewed, q));
    else
        http_sent(q, kv_get_many(q->gate->kv, keys, (uint32_t)count, NULL, on_values, q));
    free(keys);
    json_decref(list);
}

void http_get_many(struct http_request *q)
{
    ask_many(q, 0);
}

/* 404: the program's keys are gone, and it has to put them anew. */
void http_renew(struct http_request *q)
{
    uint64_t ttl_s;
    if (!http_number(q, "ttl", TTL_MAX_S, 0, &ttl_s))
        return;
    struct walk *w = ttl_s ? walk_make(q) : NULL;
    if (ttl_s && !w)
        return;
    bool prefix = w && w->prefix.len, list = q->body.len > 0;
    if (prefix && !list) {
        w->ttl_ms = ttl_s * 1000;
        next_page(w);
        return;
    }
    if (w)
        walk_free(w);
    if (ttl_s && list && !prefix)
        ask_many(q, ttl_s * 1000);
    else
        http_fail(
            q, KV_E_INVALID,
            "renew needs ttl=SECONDS, and either a non-empty prefix=... or a JSON array of keys in the body",
            NULL);
}
