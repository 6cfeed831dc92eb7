/* Many keys by one request: PUT /renew with a list of keys, and PUT /renew?prefix=. */
#include <stdio.h>
#include <stdlib.h>

#include "base/failure.h"
#include "report/json.h"
#include "gate/http/http_tag.h"
#include "gate/http/key_list.h"
#include "kv_many.h"

#define BATCH_KEYS 1024U /* renewed at once; more would fill the handle that all clients share */
#define TTL_MAX_S  (UINT64_C(3600) * 24 * 365 * 100)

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
    uint64_t ttl_ms;
    struct tally tally;
    uint64_t spared;
    bool complete;
};

static void walk_free(struct walk *w)
{
    buf_deinit(&w->prefix);
    buf_deinit(&w->key);
    free(w);
}

static json_t *json_spared(const struct walk *w)
{
    return w->spared ? json_integer((json_int_t)w->spared) : NULL;
}

static void answer_renewed(struct walk *w)
{
    if (w->tally.status != KV_OK)
        fail_renewal(w->q, &w->tally, w->complete,
                     json_pack("{s:b, s:o*}", "complete", w->complete, "spared", json_spared(w)));
    else if (w->tally.renewed)
        http_answer_json(w->q, MHD_HTTP_OK,
                         json_pack("{s:I, s:b, s:o*}", "renewed", (json_int_t)w->tally.renewed, "complete",
                                   w->complete, "spared", json_spared(w)));
    else if (!w->complete)
        http_fail(w->q, KV_E_UNAVAILABLE,
                  "no key was renewed, but too few replicas are reachable to know that none has this prefix; "
                  "retry later",
                  NULL);
    else if (w->spared)
        http_fail_with(w->q, KV_E_NOT_FOUND, "only locks have this prefix, and they were spared",
                       json_pack("{s:o}", "spared", json_spared(w)));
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
    for (uint32_t i = 0; i < page->count; i++)
        (void)tally_add(&w->tally, page->results[i]);
    w->complete = w->complete && page->complete;
    w->spared += page->spared;
    if (page->status != KV_OK && page->count == 0) {
        walk_fail(w, page->status, page->message);
        return;
    }
    if (buf_set(&w->key, bytes_of(page->next.key, page->next.key_len)) != KV_OK) {
        walk_fail(w, KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY));
        return;
    }
    w->after = (struct kv_cursor){page->next.token, w->key.data, w->key.len};
    if (!page->done) {
        next_page(w);
        return;
    }
    answer_renewed(w);
    walk_free(w);
}

static void next_page(struct walk *w)
{
    struct kv *kv = w->q->gate->kv;
    struct bytes prefix = buf_bytes(&w->prefix);
    int rc = kv_scan_renew(kv, prefix.data, prefix.len, w->after, 0, w->ttl_ms, NULL, on_page, w);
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
    *w = (struct walk){.q = q, .complete = true};
    (void)http_argument(q, "prefix", &w->prefix);
    return w;
}

/* ---- a list of keys ---- */

struct renewal {
    struct http_request *q;
    struct key_list keys;
    size_t next;
    uint64_t ttl_ms;
    struct tally tally;
    json_t *gone, *failed;
    int lists_status; /* KV_E_NO_MEMORY if `gone` or `failed` lacks a key */
};

static void finish_renewal(struct renewal *r)
{
    if (r->lists_status != KV_OK)
        http_fail(r->q, r->lists_status, HTTP_NO_MEMORY, NULL);
    else if (r->tally.status == KV_OK)
        http_answer_json(r->q, r->tally.renewed ? MHD_HTTP_OK : MHD_HTTP_NOT_FOUND,
                         json_pack("{s:I, s:O}", "renewed", (json_int_t)r->tally.renewed, "gone", r->gone));
    else
        fail_renewal(r->q, &r->tally, true,
                     json_pack("{s:O, s:O}", "gone", r->gone, "failed_keys", r->failed));
    json_decref(r->failed);
    json_decref(r->gone);
    key_list_deinit(&r->keys, r->q->gate);
    free(r);
}

static void record_result(struct renewal *r, const struct kv_result *result)
{
    struct bytes key = key_list_at(&r->keys, r->next++);
    bool fails = tally_add(&r->tally, result);
    if (result->status != KV_OK &&
        json_array_append_new(fails ? r->failed : r->gone, json_bytes(key.data, key.len)) != 0)
        r->lists_status = KV_E_NO_MEMORY;
}

static void renew_batch(struct renewal *r);

static void on_renewed(const struct kv_many *many, void *arg)
{
    for (uint32_t i = 0; i < many->count; i++)
        record_result(arg, many->results[i]);
    renew_batch(arg);
}

static void renew_batch(struct renewal *r)
{
    struct kv_key batch[BATCH_KEYS];
    while (r->next < key_list_count(&r->keys)) {
        uint32_t count = 0;
        for (; count < BATCH_KEYS && r->next + count < key_list_count(&r->keys); count++) {
            struct bytes key = key_list_at(&r->keys, r->next + count);
            batch[count] = (struct kv_key){key.data, key.len};
        }
        int rc = kv_renew(r->q->gate->kv, batch, count, r->ttl_ms, NULL, on_renewed, r);
        if (rc == KV_OK)
            return;
        const struct kv_result refused = {.status = rc, .message = kv_reason()};
        while (count--)
            record_result(r, &refused);
    }
    finish_renewal(r);
}

static void renew_keys(struct http_request *q, struct key_list keys, uint64_t ttl_ms)
{
    struct renewal *r = malloc(sizeof *r);
    if (!r) {
        key_list_deinit(&keys, q->gate);
        http_fail(q, KV_E_NO_MEMORY, HTTP_NO_MEMORY, NULL);
        return;
    }
    *r = (struct renewal){
        .q = q, .keys = keys, .ttl_ms = ttl_ms, .gone = json_array(), .failed = json_array()};
    renew_batch(r);
}

/* ---- one key, on a condition ---- */

/* The http_request.state of a renewal with If-Match or If-None-Match. */
struct conditional_renewal {
    uint64_t ttl_ms;
    uint32_t tries;
    size_t key_len;
    uint8_t key[];
};

static void on_renewed_if(const struct kv_many *many, void *arg);

static void renew_version(struct http_request *q, struct kv_stamp version)
{
    const struct conditional_renewal *c = q->state;
    http_sent(q, kv_renew_if(q->gate->kv, (struct kv_key){c->key, c->key_len}, version, c->ttl_ms, NULL,
                             on_renewed_if, q));
}

/* A failed attempt reports the current version, which the headers may allow too. */
static void on_renewed_if(const struct kv_many *many, void *arg)
{
    struct http_request *q = arg;
    struct conditional_renewal *c = q->state;
    const struct kv_result *r = many->results[0];
    bool allowed = r->status == KV_E_CONDITION && http_condition_holds(q, r->stamp);
    if (allowed && r->stamp.hlc && c->tries++ < HTTP_CONDITION_TRIES_MAX) {
        renew_version(q, r->stamp);
        return;
    }
    if (r->status == KV_OK)
        http_answer_json(q, MHD_HTTP_OK, json_pack("{s:i, s:[]}", "renewed", 1, "gone"));
    else if (allowed && !r->stamp.hlc)
        http_answer_json(q, MHD_HTTP_NOT_FOUND,
                         json_pack("{s:i, s:[o]}", "renewed", 0, "gone", json_bytes(c->key, c->key_len)));
    else
        http_fail(q, r->status, r->message, r);
    if (r->status == KV_OK || r->status == KV_E_CONDITION)
        http_add_etag(q, r->stamp);
}

static void refuse_condition(struct http_request *q)
{
    http_fail(q, KV_E_INVALID,
              "a renewal with If-Match or If-None-Match needs exactly one key in the body, and no prefix",
              NULL);
}

static void renew_key_if(struct http_request *q, struct key_list keys, uint64_t ttl_ms)
{
    bool single = key_list_count(&keys) == 1;
    struct bytes key = key_list_at(&keys, 0);
    struct conditional_renewal *c = q->state = single ? malloc(sizeof *c + key.len) : NULL;
    if (c) {
        *c = (struct conditional_renewal){.ttl_ms = ttl_ms, .key_len = key.len};
        memcpy(c->key, key.data, key.len);
    }
    key_list_deinit(&keys, q->gate);
    struct kv_stamp first;
    if (!single)
        refuse_condition(q);
    else if (!c)
        http_fail(q, KV_E_NO_MEMORY, HTTP_NO_MEMORY, NULL);
    else if (tag_first(buf_bytes(&q->match), &first) && http_condition_holds(q, first))
        renew_version(q, first);
    else
        renew_version(q, HTTP_NO_VERSION);
}

/* 404: the program's keys are gone, and it has to put them anew. */
void http_renew(struct http_request *q)
{
    uint64_t ttl_s;
    if (!http_number(q, "ttl", TTL_MAX_S, 0, &ttl_s) || !http_take_condition(q))
        return;
    bool conditional = q->match.len || q->none_match.len;
    struct walk *w = ttl_s ? walk_make(q) : NULL;
    if (ttl_s && !w)
        return;
    bool prefix = w && w->prefix.len, list = q->body.len > 0;
    if (prefix && !list && !conditional) {
        w->ttl_ms = ttl_s * 1000;
        next_page(w);
        return;
    }
    if (w)
        walk_free(w);
    if (ttl_s && list && !prefix)
        key_list_parse(q, true, conditional ? renew_key_if : renew_keys, ttl_s * 1000);
    else if (ttl_s && conditional)
        refuse_condition(q);
    else
        http_fail(
            q, KV_E_INVALID,
            "renew needs ttl=SECONDS, and either a non-empty prefix=... or a JSON array of keys in the body",
            NULL);
}
