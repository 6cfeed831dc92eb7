/* Many keys by one call (kv_many.h): a request for each, which the handle sends together. Answers are kept until the
 * last has come, not copied. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/failure.h"
#include "base/number.h"
#include "client/shell/uv_handle.h"
#include "client/shell/uv_spare.h"
#include "kv_many.h"
#include "kv_prefix.h"
#include "model/collection/expiry.h"
#include "model/key.h"

#define RENEWAL_CONFLICTS_MAX 64u

struct one {
    struct client_done *answer;
    struct kv_result refused; /* without an answer: it was not sent */
    char *message;            /* The text of `refused`, if it is not a constant. */
};

struct many {
    struct kv *kv;
    kv_many_fn done;
    void *arg;
    struct kv_request request;
    char *via;
    struct kv_update update; /* KV_READ: these are gets */
    struct client_done *page;
    struct owned_range levels; /* Only its separator and the length of its prefix are set. */
    struct buf key_bytes;      /* when there is no page */
    struct one *ones;
    struct kv_key *keys;
    const struct kv_result **results;
    uint32_t count, left;
    uint32_t end;       /* The keys from here on are left to the next page. */
    size_t paged_bytes; /* The size of the paged collections that this page has read. */
    struct kv_many out;
    char message[400];
};

static void many_free(struct many *m)
{
    for (uint32_t i = 0; i < m->count; i++) {
        if (m->ones[i].answer)
            client_done_release(m->kv->core, m->ones[i].answer);
        free(m->ones[i].message);
    }
    if (m->page)
        client_done_release(m->kv->core, m->page);
    buf_deinit(&m->key_bytes);
    owned_range_deinit(&m->levels);
    free(m->via);
    free(m->ones);
    free(m->keys);
    free(m->results);
    free(m);
}

static int many_make(struct kv *kv, const struct kv_request *request, kv_many_fn done, void *arg,
                     struct many **out)
{
    struct many *m = calloc(1, sizeof *m);
    const char *via = request ? request->via : NULL;
    if (!m || (via && !(m->via = strdup(via)))) {
        free(m);
        return kv_refuse(KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY));
    }
    m->kv = kv;
    m->done = done;
    m->arg = arg;
    m->request = request ? *request : (struct kv_request){0};
    m->request.via = m->via;
    m->update.what = KV_READ;
    *out = m;
    return KV_OK;
}

static bool make_room(struct many *m, uint32_t count)
{
    m->ones = calloc(count + 1, sizeof *m->ones);
    m->keys = calloc(count + 1, sizeof *m->keys);
    m->results = calloc(count + 1, sizeof *m->results);
    m->end = m->count = m->ones && m->keys && m->results ? count : 0;
    return m->count == count;
}

/* ---- the end ---- */

static void say_failure(struct kv_many *out, int status, const char *message)
{
    if (out->status != KV_OK)
        return;
    out->status = status;
    out->message = message;
}

/* The message of the first key that failed does not describe a call that renewed other keys. */
static void say_renewed(struct many *m)
{
    struct kv_many *out = &m->out;
    uint32_t renewed = 0;
    for (uint32_t i = 0; i < out->count; i++)
        renewed += m->results[i]->status == KV_OK;
    if (renewed == 0)
        return;
    (void)snprintf(m->message, sizeof m->message, "renewed %u of %u keys; first failure: %.*s", renewed,
                   out->count, failure_cause_len(out->message), out->message);
    out->message = m->message;
}

static void finish(struct many *m)
{
    struct kv_many *out = &m->out;
    if (out->status == KV_OK) /* else the page has said why */
        out->message = "ok";
    if (m->page && m->end > 0 && m->end < m->page->scan.count) {
        const struct kv_key *last = &m->keys[m->end - 1];
        out->next = (struct kv_cursor){key_token(bytes_of(last->data, last->len)), last->data, last->len};
        out->done = false;
    }
    for (uint32_t i = 0; i < m->end; i++) {
        const struct one *one = &m->ones[i];
        const struct kv_result *r = one->answer ? &one->answer->result : &one->refused;
        if (r->status != KV_OK && r->status != KV_E_NOT_FOUND)
            say_failure(out, r->status, r->message);
        if (m->page && r->status == KV_E_NOT_FOUND) {
            /* The scan saw the key, so without a proof of absence its value may be on a node that is down. */
            out->complete &= r->proven || m->update.what != KV_READ;
            continue;
        }
        m->keys[out->count] = m->keys[i];
        m->results[out->count++] = r;
    }
    if (out->status != KV_OK && m->update.what != KV_READ)
        say_renewed(m);
    out->keys = m->keys;
    out->results = m->results;
    if (m->done)
        m->done(out, m->arg);
    many_free(m);
}

/* Which one it is says its address. */
struct one_of {
    struct many *many;
    uint32_t at;
    uint32_t conflicts;
    bool rewrites; /* The request in flight is that of rewrite_hash. */
};

static void on_one(const struct kv_result *r, void *arg);

/* A renewal needs no pages, and a scan must learn the size of a collection before it reads them. */
static struct kv_request first_request(const struct many *m, const struct kv_key *key)
{
    struct kv_request request = m->request;
    if ((m->page || m->update.what != KV_READ) && key->data &&
        !collection_is_page_key(bytes_of(key->data, key->len)))
        request.flags |= KV_PAGED;
    return request;
}

static int send_update(struct one_of *one, const struct kv_update *update)
{
    struct many *m = one->many;
    one->rewrites = update->what == KV_SET;
    struct kv_request request = first_request(m, &m->keys[one->at]);
    if (one->rewrites) /* The row must end exactly with its last field, however long the request takes. */
        request.flags |= KV_UNTIL;
    return kv_update(m->kv, m->keys[one->at].data, m->keys[one->at].len, update, &request, on_one, one);
}

/* The nodes have renewed the row without looking at its value. A Redis hash whose fields expire must also record the new TTL,
 * and its row must end with its last field (expiry.h). Returns KV_E_NOT_FOUND if there is nothing to write. */
static int rewrite_hash(struct one_of *one, const struct kv_result *r)
{
    const struct many *m = one->many;
    struct bytes value = bytes_of(r->value, r->value_len);
    struct expiry_summary fields;
    if (!expiry_summarize(value, 0, &fields))
        return KV_E_NOT_FOUND;
    uint64_t base_ms = m->request.flags & KV_UNTIL ? 0 : kv_time_ms(m->kv);
    if (!base_ms && !(m->request.flags & KV_UNTIL))
        return KV_E_UNAVAILABLE; /* The machine has slept since the hash was read. */
    uint64_t key_ms = m->update.ttl_ms ? base_ms + m->update.ttl_ms : EXPIRY_NEVER;
    bool shorten = fields.last_ms < key_ms;
    if (!shorten && fields.key_ms == EXPIRY_OF_ROW)
        return KV_E_NOT_FOUND;
    struct buf hash = {0};
    if (buf_set(&hash, value) != KV_OK)
        return KV_E_NO_MEMORY;
    expiry_set_key(hash.data, shorten ? key_ms : EXPIRY_OF_ROW);
    struct kv_update update = {.what = KV_SET,
                               .condition = KV_IF_STAMP,
                               .stamp = r->stamp,
                               .value = hash.data,
                               .value_len = hash.len,
                               .ttl_ms = shorten ? fields.last_ms : KV_TTL_KEEP};
    int rc = send_update(one, &update);
    buf_deinit(&hash);
    return rc;
}

static bool is_unwanted_root(const struct many *m, const struct kv_result *r)
{
    return !(m->request.flags & KV_PAGED) && r->kind == KV_KIND_PLAIN &&
           collection_is_root(bytes_of(r->value, r->value_len));
}

static int read_collection(struct one_of *one, struct bytes root)
{
    struct many *m = one->many;
    if (one->at > 0 && one->at < m->end && m->paged_bytes >= KV_MANY_MAX_BYTES)
        m->end = one->at;
    if (one->at >= m->end)
        return KV_E_NOT_FOUND;
    if (collection_counted_bytes(root) <= kv_value_limit(m->kv))
        m->paged_bytes += collection_counted_bytes(root);
    return kv_get(m->kv, m->keys[one->at].data, m->keys[one->at].len, &m->request, on_one, one);
}

/* Sends the key's next request, or returns KV_E_NOT_FOUND if `r` is its result. */
static int follow_up(struct one_of *one, const struct kv_result *r)
{
    const struct kv_update *update = &one->many->update;
    if (update->what == KV_READ && is_unwanted_root(one->many, r))
        return read_collection(one, bytes_of(r->value, r->value_len));
    if (one->rewrites && r->status == KV_E_CONDITION)
        return ++one->conflicts < RENEWAL_CONFLICTS_MAX ? send_update(one, update) : KV_E_OVERLOADED;
    bool renewed = update->what == KV_EXPIRE && update->ttl_ms != KV_TTL_KEEP && r->status == KV_OK;
    return renewed && !one->rewrites ? rewrite_hash(one, r) : KV_E_NOT_FOUND;
}

static struct kv_result refusal(int rc)
{
    return (struct kv_result){.status = rc, .message = kv_error_text(rc), .value = "", .coordinator = ""};
}

static void end_one(struct one_of *one)
{
    struct many *m = one->many;
    free(one);
    if (--m->left == 0)
        finish(m);
}

static void on_one(const struct kv_result *r, void *arg)
{
    struct one_of *one = arg;
    struct many *m = one->many;
    struct client_done *done = container_of(r, struct client_done, result);
    int rc = follow_up(one, r);
    if (rc == KV_OK)
        return;
    if (is_unwanted_root(m, r))
        done->result.value_len = 0;
    if (one->rewrites && r->ttl_ms && !(m->request.flags & KV_UNTIL)) { /* The caller expects a duration. */
        uint64_t now_ms = kv_time_ms(m->kv);
        done->result.ttl_ms = r->ttl_ms > now_ms ? r->ttl_ms - now_ms : 1;
    }
    if (rc == KV_E_NOT_FOUND)
        m->kv->keep = m->ones[one->at].answer = done;
    else
        m->ones[one->at].refused = refusal(rc);
    end_one(one);
}

/* A spared lock is left out of the page, like a key that has vanished. */
static void on_examined(const struct spare_result *r, void *arg)
{
    struct one_of *one = arg;
    struct many *m = one->many;
    struct one *slot = &m->ones[one->at];
    int rc = r->outcome == SPARE_NO_LOCK  ? send_update(one, &m->update)
             : r->outcome == SPARE_FAILED ? r->result.status
                                          : KV_E_NOT_FOUND;
    if (rc == KV_OK)
        return;
    m->out.spared += r->outcome == SPARE_SPARED;
    slot->refused = refusal(rc);
    if (r->outcome == SPARE_FAILED && (slot->message = strdup(r->result.message)))
        slot->refused.message = slot->message;
    end_one(one);
}

/* ---- the beginning ---- */

static int send_one(struct many *m, uint32_t at)
{
    struct one_of *one = malloc(sizeof *one);
    const struct kv_key *key = &m->keys[at];
    if (!one)
        return KV_E_NO_MEMORY;
    *one = (struct one_of){.many = m, .at = at};
    struct kv_request request = first_request(m, key);
    int rc;
    if (m->update.what == KV_READ) {
        rc = kv_get(m->kv, key->data, key->len, &request, on_one, one);
    } else if (m->page && spare_may_be_lock(&m->page->scan.entries[at])) {
        struct spare_order order = {SPARE_RENEW, bytes_of(key->data, key->len), .request = request};
        rc = uv_spare(m->kv, &order, on_examined, one);
    } else {
        rc = send_update(one, &m->update);
    }
    if (rc != KV_OK)
        free(one);
    return rc;
}

/* Returns the status of the first that was refused. Answers only come in a later turn of the loop. */
static int send_all(struct many *m)
{
    int first = KV_OK;
    for (uint32_t i = 0; i < m->count; i++) {
        bool is_level = key_range_level(&m->levels.range, bytes_of(m->keys[i].data, m->keys[i].len)).len > 0;
        int rc = is_level ? KV_OK : send_one(m, i);
        m->left += rc == KV_OK && !is_level;
        first = first ? first : rc;
        m->ones[i].refused = refusal(rc);
    }
    return first;
}

/* The keys of the call are the caller's. */
static int take_keys(struct many *m, const struct kv_key *keys, uint32_t count)
{
    size_t at = 0;
    for (uint32_t i = 0; i < count; i++)
        if (buf_append(&m->key_bytes, bytes_of(keys[i].data, keys[i].len)) != KV_OK)
            return KV_E_NO_MEMORY;
    if (!make_room(m, count))
        return KV_E_NO_MEMORY;
    for (uint32_t i = 0; i < count; at += keys[i++].len)
        m->keys[i] = (struct kv_key){m->key_bytes.data + at, keys[i].len};
    return KV_OK;
}

static int begin(struct many *m, const struct kv_key *keys, uint32_t count)
{
    int rc = take_keys(m, keys, count);
    if (rc == KV_OK)
        rc = send_all(m);
    else
        (void)kv_refuse(rc, kv_error_text(rc));
    if (m->left)
        return KV_OK;
    many_free(m);
    return rc;
}

static int refuse_keys(void)
{
    return kv_refuse(KV_E_INVALID, "the call needs a handle and 1 to 65536 keys");
}

int kv_get_many(struct kv *kv, const struct kv_key *keys, uint32_t count, const struct kv_request *request,
                kv_many_fn done, void *arg)
{
    struct many *m;
    if (!kv || !keys || !count || count > KV_MANY_MAX)
        return refuse_keys();
    int rc = many_make(kv, request, done, arg, &m);
    return rc ? rc : begin(m, keys, count);
}

int kv_renew(struct kv *kv, const struct kv_key *keys, uint32_t count, uint64_t ttl_ms,
             const struct kv_request *request, kv_many_fn done, void *arg)
{
    struct many *m;
    if (!kv || !keys || !count || count > KV_MANY_MAX)
        return refuse_keys();
    int rc = many_make(kv, request, done, arg, &m);
    if (rc != KV_OK)
        return rc;
    m->update = (struct kv_update){.what = KV_EXPIRE, .ttl_ms = ttl_ms};
    return begin(m, keys, count);
}

int kv_renew_if(struct kv *kv, struct kv_key key, struct kv_stamp stamp, uint64_t ttl_ms,
                const struct kv_request *request, kv_many_fn done, void *arg)
{
    struct many *m;
    if (!kv)
        return refuse_keys();
    int rc = many_make(kv, request, done, arg, &m);
    if (rc != KV_OK)
        return rc;
    m->update =
        (struct kv_update){.what = KV_EXPIRE, .condition = KV_IF_STAMP, .stamp = stamp, .ttl_ms = ttl_ms};
    return begin(m, &key, 1);
}

/* ---- pages ---- */

/* How many of the page's keys fit, by the size of their values. */
static uint32_t fitting(const struct many *m, const struct kv_scan_page *page)
{
    uint64_t bytes = 0;
    uint32_t count = 0;
    while (count < page->count && (m->update.what != KV_READ || bytes < KV_MANY_MAX_BYTES))
        bytes += page->entries[count++].value_len;
    return count;
}

static void on_page(const struct kv_scan_page *page, void *arg)
{
    struct many *m = arg;
    m->kv->keep = m->page = container_of(page, struct client_done, scan);
    uint32_t count = fitting(m, page);
    m->out = (struct kv_many){.done = page->done, .complete = page->complete, .next = page->next};
    if (page->status != KV_OK) {
        say_failure(&m->out, page->status, page->message);
    } else if (!make_room(m, count)) {
        say_failure(&m->out, KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY));
    } else {
        for (uint32_t i = 0; i < count; i++)
            m->keys[i] = (struct kv_key){page->entries[i].key, page->entries[i].key_len};
        (void)send_all(m);
    }
    if (m->left == 0)
        finish(m);
}

static int begin_scan(struct many *m, struct bytes prefix, struct kv_cursor after, uint32_t limit)
{
    int rc = kv_scan(m->kv, prefix.data, prefix.len, after, limit, &m->request, on_page, m);
    if (rc != KV_OK)
        many_free(m);
    return rc;
}

int kv_scan_values(struct kv *kv, const void *prefix, size_t prefix_len, struct kv_cursor after,
                   uint32_t limit, const struct kv_request *request, kv_many_fn done, void *arg)
{
    struct many *m;
    int rc = many_make(kv, request, done, arg, &m);
    return rc ? rc : begin_scan(m, bytes_of(prefix, prefix_len), after, limit);
}

int kv_scan_range_values(struct kv *kv, const struct kv_range *range, const struct kv_request *request,
                         kv_many_fn done, void *arg)
{
    struct many *m;
    int rc = many_make(kv, request, done, arg, &m);
    if (rc != KV_OK)
        return rc;
    if (range && range->separator.data &&
        owned_range_set(&m->levels, &(struct key_range){
                                        .separator = bytes_of(range->separator.data, range->separator.len),
                                        .prefix_len = (uint32_t)range->prefix.len}) != KV_OK)
        rc = kv_refuse(KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY));
    rc = rc ? rc : kv_scan_range(kv, range, &m->request, on_page, m);
    if (rc != KV_OK)
        many_free(m);
    return rc;
}

int kv_scan_renew(struct kv *kv, const void *prefix, size_t prefix_len, struct kv_cursor after,
                  uint32_t limit, uint64_t ttl_ms, const struct kv_request *request, kv_many_fn done,
                  void *arg)
{
    struct many *m;
    if (prefix_len == 0)
        return kv_refuse(KV_E_INVALID, "the prefix is empty, which would change the TTL of every key");
    int rc = many_make(kv, request, done, arg, &m);
    if (rc != KV_OK)
        return rc;
    m->update = (struct kv_update){.what = KV_EXPIRE, .ttl_ms = ttl_ms};
    return begin_scan(m, bytes_of(prefix, prefix_len), after, limit);
}
