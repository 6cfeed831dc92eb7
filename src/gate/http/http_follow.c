/* GET /follow: changes as server-sent events, which a browser's EventSource and curl -N read. Clients that follow the same
 * keys share a follower of the cluster (feed.h).
 *
 * An event's data is a line of kvcli follow --json, and its id a place in the feed: EventSource says the last one when it
 * connects anew. At a gate that has no such feed, or none so old, it begins with "begin": all that there is follows, and
 * keys that are not told until "ready" are gone. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/shared/json.h"
#include "gate/http/feed.h"
#include "gate/http/http.h"

#define LINGER_MS 300000u /* a feed without readers: they may come back */
#define BEAT_MS   15000u  /* a line of no meaning, by which both sides notice that the other is gone */
#define EVENT_MAX 64u     /* bytes around the data of one */

enum word { SAYS_NOTHING, SAYS_READY, SAYS_CUT_OFF };

struct shared {
    struct list link;
    struct followers *all;
    struct feed feed;
    struct buf prefix;
    struct kv_follower *follower;
    struct list streams;
    uint64_t idle_ms; /* since when nobody reads it */
    size_t counted;   /* of feed.bytes, in gate_waits */
    enum word says;
    char message[200];
    bool over; /* its memory is not there: streams end, and no others begin */
};

struct stream {
    struct list link;
    struct shared *from;
    struct http *http;
    struct MHD_Connection *connection;
    struct buf prefix, out;
    size_t sent;
    struct feed_reader reader;
    enum word said;
    bool begins, sleeps, beat;
};

struct followers {
    struct gate *gate;
    struct http *http;
    struct list feeds;
    uv_timer_t timer;
    bool over;
};

static void wake(struct stream *s)
{
    if (s->sleeps)
        http_resume(s->http, s->connection);
    s->sleeps = false;
}

static void wake_all(struct shared *f)
{
    list_each (it, &f->streams)
        wake(container_of(it, struct stream, link));
}

/* ---- what the cluster tells ---- */

static void end_feed(struct shared *f)
{
    log_line(&f->all->gate->log, LOG_WARN,
             "event=follow_ended text=\"a watch was closed because its keys exceed the gateway's --memory "
             "limit\"");
    kv_unfollow(f->all->gate->kv, f->follower);
    f->follower = NULL;
    f->over = true;
    f->idle_ms = uv_now(f->all->gate->loop);
    (void)gate_waits(f->all->gate, f->counted, 0);
    f->counted = 0;
    feed_deinit(&f->feed);
    feed_init(&f->feed, 0);
}

static void on_event(const struct kv_event *e, void *arg);

static int watch(struct shared *f)
{
    return kv_follow(f->all->gate->kv, f->prefix.data, f->prefix.len, KV_REPORT_RESET, on_event, f,
                     &f->follower);
}

/* The cluster has lost versions that clients know. The new feed id also makes clients start over that reconnect later. */
static void start_over(struct shared *f)
{
    uint64_t id = f->feed.id + 1;
    kv_unfollow(f->all->gate->kv, f->follower);
    f->follower = NULL;
    (void)gate_waits(f->all->gate, f->counted, 0);
    f->counted = 0;
    f->says = SAYS_NOTHING;
    feed_deinit(&f->feed);
    feed_init(&f->feed, id);
    list_each (it, &f->streams)
        container_of(it, struct stream, link)->begins = true;
    if (watch(f) != KV_OK)
        end_feed(f);
}

static void on_event(const struct kv_event *e, void *arg)
{
    struct shared *f = arg;
    struct gate *g = f->all->gate;
    if (e->kind == KV_EVENT_RESET) {
        start_over(f);
    } else if (e->kind == KV_EVENT_READY || e->kind == KV_EVENT_CUT_OFF) {
        f->says = e->kind == KV_EVENT_READY ? SAYS_READY : SAYS_CUT_OFF;
        (void)snprintf(f->message, sizeof f->message, "%s", e->message);
    } else {
        int rc = feed_add(&f->feed, e, uv_now(g->loop));
        size_t before = f->counted;
        f->counted = f->feed.bytes;
        if (rc != KV_OK || !gate_waits(g, before, f->counted))
            end_feed(f);
    }
    wake_all(f);
}

/* ---- what a client is told ---- */

/* Without memory it begins anew, so that nothing is missing. */
static void append(struct stream *s, json_t *data, uint64_t serial)
{
    char *text = data ? json_dumps(data, JSON_COMPACT) : NULL;
    size_t before = s->out.cap;
    json_decref(data);
    if (text && buf_reserve(&s->out, strlen(text) + EVENT_MAX) == KV_OK) {
        if (serial)
            (void)buf_printf(&s->out, "id: %016" PRIx64 "-%" PRIu64 "\n", s->from->feed.id, serial);
        (void)buf_append(&s->out, bytes_str("data: "));
        (void)buf_append(&s->out, bytes_str(text));
        (void)buf_append(&s->out, bytes_str("\n\n"));
    } else {
        s->begins = true;
    }
    free(text);
    (void)gate_waits(s->from->all->gate, before, s->out.cap);
}

static void append_change(struct stream *s, const struct feed_change *c, uint64_t now_ms)
{
    const struct kv_event e = {.kind = c->kind,
                               .key = c->bytes,
                               .key_len = c->key_len,
                               .value = c->bytes + c->key_len,
                               .value_len = c->value_len,
                               .stamp = c->stamp,
                               .ttl_ms = c->ends_ms > now_ms ? c->ends_ms - now_ms : c->ends_ms != 0};
    if (bytes_starts_with(bytes_of(e.key, e.key_len), buf_bytes(&s->prefix)))
        append(s, json_event(&e), c->serial);
}

static void append_word(struct stream *s)
{
    const struct shared *f = s->from;
    s->said = f->says;
    append(s,
           json_event(&(struct kv_event){.kind = s->said == SAYS_READY ? KV_EVENT_READY : KV_EVENT_CUT_OFF,
                                         .message = f->message}),
           0);
}

/* More text, if there is anything to say. */
static void fill(struct stream *s, size_t most)
{
    struct shared *f = s->from;
    uint64_t now_ms = uv_now(f->all->gate->loop);
    const struct feed_change *c;
    bool lost = false;
    size_t before = s->out.cap;
    buf_clear(&s->out);
    s->sent = 0;
    if (s->beat)
        (void)buf_append(&s->out, bytes_str(":\n\n"));
    (void)gate_waits(f->all->gate, before, s->out.cap);
    s->beat = false;
    while (s->out.len < most) {
        if (s->begins) {
            s->begins = false;
            s->said = SAYS_NOTHING;
            feed_begin(&f->feed, &s->reader);
            append(s, json_pack("{s:s}", "event", "begin"), 0);
        }
        if (s->begins)
            return; /* no memory: the next beat tries again */
        c = feed_next(&f->feed, &s->reader, &lost);
        if (c) {
            append_change(s, c, now_ms);
        } else if (lost) {
            s->begins = true;
        } else {
            if (s->said != f->says)
                append_word(s);
            return;
        }
    }
}

static ssize_t on_read(void *arg, uint64_t at, char *out, size_t most)
{
    struct stream *s = arg;
    (void)at;
    if (s->sent == s->out.len)
        fill(s, most);
    size_t len = s->out.len - s->sent < most ? s->out.len - s->sent : most;
    if (len) {
        memcpy(out, s->out.data + s->sent, len);
        s->sent += len;
        return (ssize_t)len;
    }
    if (s->from->over || s->from->all->over)
        return MHD_CONTENT_READER_END_OF_STREAM;
    s->sleeps = true;
    MHD_suspend_connection(s->connection);
    return 0;
}

static void on_gone(void *arg)
{
    struct stream *s = arg;
    struct gate *g = s->from->all->gate;
    list_remove(&s->link);
    s->from->idle_ms = uv_now(g->loop);
    (void)gate_waits(g, s->out.cap, 0);
    buf_deinit(&s->out);
    buf_deinit(&s->prefix);
    free(s);
}

/* ---- feeds come and go ---- */

static void shared_free(struct shared *f)
{
    if (f->follower && f->all->gate->kv)
        kv_unfollow(f->all->gate->kv, f->follower);
    (void)gate_waits(f->all->gate, f->counted, 0);
    list_remove(&f->link);
    feed_deinit(&f->feed);
    buf_deinit(&f->prefix);
    free(f);
}

/* One that has all keys with this prefix, or a new one. NULL: kv_reason says why not. */
static struct shared *shared_of(struct followers *all, struct bytes prefix)
{
    uint64_t id;
    list_each (it, &all->feeds) {
        struct shared *f = container_of(it, struct shared, link);
        if (f->over ? bytes_eq(prefix, buf_bytes(&f->prefix))
                    : bytes_starts_with(prefix, buf_bytes(&f->prefix)))
            return f; /* a part of what was too much may be less */
    }
    struct shared *f = calloc(1, sizeof *f);
    if (!f)
        return NULL;
    list_init(&f->streams);
    list_push_back(&all->feeds, &f->link);
    f->all = all;
    f->idle_ms = uv_now(all->gate->loop);
    if (uv_random(NULL, NULL, &id, sizeof id, 0, NULL) == 0 && buf_set(&f->prefix, prefix) == KV_OK) {
        feed_init(&f->feed, id);
        if (watch(f) == KV_OK)
            return f;
    }
    shared_free(f);
    return NULL;
}

static void on_timer(uv_timer_t *timer)
{
    struct followers *all = timer->data;
    uint64_t now_ms = uv_now(all->gate->loop);
    if (all->over)
        return;
    list_each_safe (it, &all->feeds) {
        struct shared *f = container_of(it, struct shared, link);
        if (list_empty(&f->streams) && now_ms > f->idle_ms + LINGER_MS) {
            shared_free(f);
            continue;
        }
        list_each (at, &f->streams)
            container_of(at, struct stream, link)->beat = true;
        wake_all(f);
    }
}

struct followers *followers_make(struct gate *g, struct http *h)
{
    struct followers *all = calloc(1, sizeof *all);
    if (!all)
        return NULL;
    all->gate = g;
    all->http = h;
    list_init(&all->feeds);
    uv_timer_init(g->loop, &all->timer);
    all->timer.data = all;
    uv_timer_start(&all->timer, on_timer, BEAT_MS, BEAT_MS);
    uv_unref((uv_handle_t *)&all->timer);
    return all;
}

void followers_stop(struct followers *all)
{
    all->over = true;
    list_each (it, &all->feeds)
        wake_all(container_of(it, struct shared, link));
}

void followers_free(struct followers *all)
{
    if (!all)
        return;
    list_each_safe (it, &all->feeds)
        shared_free(container_of(it, struct shared, link));
    free(all);
}

/* ---- GET /follow?prefix= ---- */

static bool resumes(const struct http_request *q, const struct shared *f, struct feed_reader *r)
{
    const char *last = http_request_header(q, "Last-Event-ID");
    uint64_t id, seen;
    return last && sscanf(last, "%16" SCNx64 "-%" SCNu64, &id, &seen) == 2 &&
           feed_resume(&f->feed, r, id, seen);
}

void http_follow(struct http_request *q)
{
    struct followers *all = http_followers(q->http);
    struct stream *s = calloc(1, sizeof *s);
    if (!s) {
        http_fail(q, KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY), NULL);
        return;
    }
    (void)http_argument(q, "prefix", &s->prefix);
    struct shared *f = s->prefix.len <= KV_KEY_MAX_BYTES ? shared_of(all, buf_bytes(&s->prefix)) : NULL;
    if (!f || f->over) {
        buf_deinit(&s->prefix);
        free(s);
        http_fail(q, KV_E_OVERLOADED,
                  f ? "the keys under this prefix exceed the gateway's memory limit; watch a longer prefix "
                      "or raise --memory"
                    : kv_reason(),
                  NULL);
        return;
    }
    *s = (struct stream){.from = f, .http = q->http, .connection = q->connection, .prefix = s->prefix};
    s->begins = !resumes(q, f, &s->reader);
    list_push_back(&f->streams, &s->link);
    http_answer_stream(q, "text/event-stream", on_read, on_gone, s);
    http_header(q, "X-Accel-Buffering", "no"); /* nginx: pass each event on at once */
}
