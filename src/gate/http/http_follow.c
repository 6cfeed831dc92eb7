/* GET /follow: changes as server-sent events, which a browser's EventSource and curl -N read. Clients that follow the same
 * keys share a feed (watch_pool.h).
 *
 * An event's data is a line of kvcli follow --json, and its id a place in the feed: EventSource says the last one when it
 * connects anew. At a gate that has no such feed, or none so old, it begins with "begin": all that there is follows, and
 * keys that are not told until "ready" are gone. */
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "report/json.h"
#include "report/json_causal.h"
#include "report/json_text.h"
#include "report/words.h"
#include "base/number.h"
#include "gate/http/event_id.h"
#include "gate/watch/watch_pool.h"
#include "gate/http/http.h"
#include "gate/watch/watch_budget.h"
#include "gate/word.h"
#include "kv_keys.h"

/* A heartbeat is a line of no meaning, by which both sides notice that the other is gone. A client may ask for a shorter
 * interval. */
#define HEADER_HEARTBEAT "Gureum-Heartbeat"
#define HEARTBEAT_MAX_S  15u
#define KEPT_BYTES       65536u /* A stream keeps an empty buffer up to this size. */
#define SLICE_NS \
    UINT64_C(5000000) /* All streams together format events for this long, then requests have a turn. */
#define WAKES_PER_TURN 64u
#define SKIPS_PER_LOOK 256u /* Changes that a stream passes over between two looks at the clock. */

enum stream_state {
    STREAM_RUNNING,
    STREAM_CAUGHT_UP, /* Suspended, and no later change is under its prefix. */
    STREAM_QUEUED,    /* Suspended with work to do; it is in followers.queue. */
};

/* The value of the event that is being written. */
struct event_value {
    struct buf copy; /* Empty unless the value is large and unfinished. */
    struct json_text text;
    char ending[96];
};

struct stream {
    struct watch_member member;
    struct followers *all;
    struct list link, in_queue;
    struct MHD_Connection *connection;
    struct buf prefix, out;
    size_t sent, counted;
    uint64_t began_ms;
    struct event_value value;
    struct feed_reader reader;
    enum stream_state state;
    enum shared_state reported;
    uint32_t heartbeat_s, since_heartbeat_s;
    bool begins, beat;
};

struct followers {
    struct gate *gate;
    struct httpd *server;
    struct event_ids ids;
    struct list streams, queue;
    uint64_t spent_ns;   /* Of the current slice. */
    size_t copied_bytes; /* In the event_value of all streams. */
    uv_timer_t beat;
    uv_check_t turn;
    bool over;
};

/* ---- taking turns ---- */

/* Runs once per iteration of the loop while streams have work. */
static void on_turn(uv_check_t *turn)
{
    struct followers *all = turn->data;
    all->spent_ns = 0;
    for (uint32_t i = 0; i < WAKES_PER_TURN && !list_empty(&all->queue); i++) {
        struct stream *s = container_of(list_pop_front(&all->queue), struct stream, in_queue);
        s->state = STREAM_RUNNING;
        http_resume(all->server, s->connection);
    }
    if (list_empty(&all->queue))
        uv_check_stop(turn);
    else
        gate_stay_awake(all->gate);
}

static void request_turn(struct followers *all)
{
    if (uv_is_closing((uv_handle_t *)&all->turn))
        return;
    uv_check_start(&all->turn, on_turn);
    gate_stay_awake(all->gate);
}

static void enqueue(struct stream *s)
{
    s->state = STREAM_QUEUED;
    list_remove(&s->in_queue);
    list_push_back(&s->all->queue, &s->in_queue);
    request_turn(s->all);
}

/* `unread` is the number of the feed's latest changes that concern the stream; the stream skips those before. */
static void wake(struct stream *s, uint64_t unread)
{
    if (s->state != STREAM_CAUGHT_UP)
        return;
    s->reader.seen = s->member.from->feed.serial - unread;
    enqueue(s);
}

static void on_news(struct watch_member *m, const struct kv_event *e)
{
    struct stream *s = container_of(m, struct stream, member);
    s->begins |= e->kind == KV_EVENT_RESET;
    wake(s, e->kind <= KV_EVENT_EXPIRED);
}

static bool has_hung_up(const struct watch_member *m)
{
    struct MHD_Connection *connection = container_of(m, struct stream, member)->connection;
    struct pollfd client = {
        .fd = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd,
        .events = POLLRDHUP};
    return poll(&client, 1, 0) == 1;
}

/* ---- formatting events ---- */

static int append_id(struct stream *s)
{
    char id[EVENT_ID_CHARS + 1];
    event_id_write(&s->all->ids, (struct event_position){(uint32_t)s->member.from->feed.id, s->reader.seen},
                   id);
    return buf_printf(&s->out, "id: %s\n", id);
}

static int append_text(const char *text, size_t len, void *out)
{
    return buf_append(out, bytes_of(text, len)) == KV_OK ? 0 : -1;
}

/* Takes the reference to `data`. Returns false if memory runs out. */
static bool append_event(struct stream *s, json_t *data)
{
    bool fine = !json_lost_memory() && data && append_id(s) == KV_OK &&
                buf_append(&s->out, bytes_str("data: ")) == KV_OK &&
                json_dump_callback(data, append_text, &s->out, JSON_COMPACT) == 0 &&
                buf_append(&s->out, bytes_str("\n\n")) == KV_OK;
    json_decref(data);
    return fine;
}

/* Appends pieces of the current value until `out` has `most` bytes, and the end of the event after the last piece. */
static bool continue_value(struct stream *s, size_t most)
{
    struct event_value *v = &s->value;
    int rc = KV_OK;
    while (rc == KV_OK && v->text.state != JSON_TEXT_DONE && s->out.len < most)
        rc = json_text_continue(&v->text, &s->out);
    if (rc != KV_OK || v->text.state != JSON_TEXT_DONE)
        return rc == KV_OK;
    s->all->copied_bytes -= v->copy.cap;
    buf_deinit(&v->copy);
    return buf_append(&s->out, bytes_str(v->ending)) == KV_OK;
}

/* A large value is written over several turns, during which the feed may replace it, so the stream needs a copy. Slow
 * readers hold their copies for long; a limit on all copies keeps them from displacing the feeds. */
static bool begin_value(struct stream *s, struct bytes value, uint64_t asked_ms)
{
    struct followers *all = s->all;
    bool large = value.len > KEPT_BYTES / 8;
    if (large && (all->copied_bytes > ((size_t)all->gate->o->memory_mib << 20) / 8 ||
                  buf_set(&s->value.copy, value) != KV_OK))
        return false;
    all->copied_bytes += s->value.copy.cap;
    return buf_append(&s->out, bytes_str(",\"value\":")) == KV_OK &&
           json_text_begin(&s->value.text, large ? buf_bytes(&s->value.copy) : value,
                           max_u64(asked_ms, s->began_ms), &s->out) == KV_OK &&
           continue_value(s, large ? 0 : SIZE_MAX);
}

/* Writes the same members as json_event, but without a tree. */
static bool append_change(struct stream *s, const struct feed_change *c)
{
    char stamp[40], ttl[40] = "";
    uint64_t now_ms = gate_now_ms(s->all->gate);
    if (c->ends_ms)
        (void)snprintf(ttl, sizeof ttl, ",\"ttl_ms\":%" PRIu64,
                       c->ends_ms > now_ms ? c->ends_ms - now_ms : 1);
    (void)snprintf(s->value.ending, sizeof s->value.ending, ",\"stamp\":\"%s\"%s}\n\n",
                   stamp_text(c->stamp, stamp), ttl);
    if (append_id(s) != KV_OK ||
        buf_printf(&s->out, "data: {\"event\":\"%s\",\"key\":", event_word(c->kind)) != KV_OK ||
        json_text_bytes(&s->out, bytes_of(c->bytes, c->key_len)) != KV_OK)
        return false;
    if (kind_is_mergeable(c->key_kind) &&
        buf_printf(&s->out, ",\"type\":\"%s\"", kind_word(c->key_kind)) != KV_OK)
        return false;
    if (c->status != KV_OK)
        return buf_printf(&s->out, ",\"status\":\"%s\"%s", kv_error_word(c->status), s->value.ending) ==
               KV_OK;
    if (c->kind == KV_EVENT_PUT)
        return begin_value(s, bytes_of(c->bytes + c->key_len, c->value_len), c->asked_ms);
    return buf_append(&s->out, bytes_str(s->value.ending)) == KV_OK;
}

static bool append_begin(struct stream *s)
{
    s->begins = false;
    s->reported = WATCH_STARTING;
    feed_begin(&s->member.from->feed, &s->reader);
    return append_event(s, json_pack("{s:s}", "event", "begin"));
}

/* A heartbeat carries an id, so that a stream with no events for a long time can still be resumed. */
static bool append_status(struct stream *s)
{
    const struct shared_watch *f = s->member.from;
    const struct kv_event e = {.kind = f->state == WATCH_READY ? KV_EVENT_READY : KV_EVENT_CUT_OFF,
                               .message = f->message};
    bool changed = s->reported != f->state, beat = s->beat;
    s->reported = f->state;
    s->beat = false;
    if (changed)
        return append_event(s, json_event(&e));
    return !beat || (append_id(s) == KV_OK && buf_append(&s->out, bytes_str(":\n\n")) == KV_OK);
}

enum fill_result { FILL_MORE, FILL_CAUGHT_UP, FILL_FAILED };

static enum fill_result fill(struct stream *s, size_t most, uint64_t end_ns)
{
    uint32_t skipped = 0;
    while (s->out.len < most) {
        bool lost = false;
        if (s->value.copy.len) {
            if (!continue_value(s, most))
                return FILL_FAILED;
            continue;
        }
        if (s->begins && !append_begin(s))
            return FILL_FAILED;
        const struct feed_change *c = feed_next(&s->member.from->feed, &s->reader, &lost);
        if (lost)
            s->begins = true;
        else if (!c)
            return append_status(s) ? FILL_CAUGHT_UP : FILL_FAILED;
        else if (!bytes_starts_with(bytes_of(c->bytes, c->key_len), buf_bytes(&s->prefix)))
            skipped++;
        else if (!append_change(s, c))
            return FILL_FAILED;
        if (skipped % SKIPS_PER_LOOK == SKIPS_PER_LOOK - 1 && uv_hrtime() > end_ns)
            break;
    }
    return FILL_MORE;
}

/* A stream that fails is closed. Its client reconnects and resumes. */
static enum fill_result refill(struct stream *s, size_t most)
{
    struct followers *all = s->all;
    enum fill_result result = FILL_MORE;
    s->sent = 0;
    buf_clear(&s->out);
    if (s->out.cap > KEPT_BYTES)
        buf_deinit(&s->out);
    if (all->spent_ns < SLICE_NS) {
        uint64_t begun_ns = uv_hrtime();
        result = fill(s, most, begun_ns + SLICE_NS);
        all->spent_ns += uv_hrtime() - begun_ns;
    }
    watch_charge(all->gate, &s->counted, s->out.cap + s->value.copy.cap);
    return result;
}

static ssize_t on_read(void *arg, uint64_t at, char *out, size_t most)
{
    struct stream *s = arg;
    enum fill_result result = FILL_MORE;
    (void)at;
    if (s->sent == s->out.len && (s->member.from->state == WATCH_ENDED || s->all->over))
        return MHD_CONTENT_READER_END_OF_STREAM;
    if (s->sent == s->out.len)
        result = refill(s, most);
    if (result == FILL_FAILED)
        return MHD_CONTENT_READER_END_WITH_ERROR;
    size_t len = s->out.len - s->sent < most ? s->out.len - s->sent : most;
    if (len) {
        memcpy(out, s->out.data + s->sent, len);
        s->sent += len;
        return (ssize_t)len;
    }
    list_remove(&s->in_queue);
    if (result == FILL_CAUGHT_UP)
        s->state = STREAM_CAUGHT_UP;
    else
        enqueue(s);
    MHD_suspend_connection(s->connection);
    return 0;
}

static void free_stream(struct stream *s)
{
    watch_charge(s->all->gate, &s->counted, 0);
    s->all->copied_bytes -= s->value.copy.cap;
    buf_deinit(&s->value.copy);
    buf_deinit(&s->out);
    buf_deinit(&s->prefix);
    free(s);
}

static void on_gone(void *arg)
{
    struct stream *s = arg;
    watch_leave(&s->member);
    list_remove(&s->link);
    list_remove(&s->in_queue);
    free_stream(s);
}

/* ---- all streams ---- */

static void on_beat(uv_timer_t *timer)
{
    struct followers *all = timer->data;
    list_each (it, &all->streams) {
        struct stream *s = container_of(it, struct stream, link);
        if (++s->since_heartbeat_s < s->heartbeat_s)
            continue;
        s->since_heartbeat_s = 0;
        s->beat = true;
        wake(s, 0);
    }
}

struct followers *followers_make(struct gate *g, struct httpd *server)
{
    struct followers *all = calloc(1, sizeof *all);
    if (!all)
        return NULL;
    all->gate = g;
    all->server = server;
    list_init(&all->streams);
    list_init(&all->queue);
    if (!event_ids_init(&all->ids)) {
        followers_free(all);
        return NULL;
    }
    uv_timer_init(g->loop, &all->beat);
    uv_check_init(g->loop, &all->turn);
    all->beat.data = all->turn.data = all;
    uv_timer_start(&all->beat, on_beat, 1000, 1000);
    uv_unref((uv_handle_t *)&all->beat);
    uv_unref((uv_handle_t *)&all->turn);
    return all;
}

/* Every stream is resumed at once, because libmicrohttpd must not be stopped while a connection is suspended. */
void followers_stop(struct followers *all)
{
    all->over = true;
    list_each (it, &all->streams) {
        struct stream *s = container_of(it, struct stream, link);
        if (s->state != STREAM_RUNNING)
            http_resume(all->server, s->connection);
        s->state = STREAM_RUNNING;
        list_remove(&s->in_queue);
    }
}

void followers_free(struct followers *all)
{
    if (!all)
        return;
    event_ids_deinit(&all->ids);
    free(all);
}

/* ---- GET /follow?prefix= ---- */

static bool resumes(const struct http_request *q, struct stream *s)
{
    const char *last = http_request_header(q, "Last-Event-ID");
    struct event_position at;
    return last && event_id_read(&s->all->ids, last, &at) &&
           feed_resume(&s->member.from->feed, &s->reader, at.feed, at.serial);
}

static const char *refusal_text(int status)
{
    if (status == KV_E_NOT_PERMITTED)
        return "the prefix is outside the key prefix of the gateway's certificate";
    if (status == KV_E_TOO_LARGE)
        return "the prefix exceeds the limit of 4096 bytes";
    return status == KV_E_OVERLOADED ? WATCH_TOO_LARGE : kv_error_text(status);
}

/* Returns the interval in seconds, or 0 after an answer. */
static uint32_t take_heartbeat(struct http_request *q)
{
    const char *text = http_request_header(q, HEADER_HEARTBEAT);
    int64_t seconds = HEARTBEAT_MAX_S;
    if (!text || (word_integer(bytes_str(text), &seconds) && seconds >= 1 && seconds <= HEARTBEAT_MAX_S))
        return (uint32_t)seconds;
    http_fail(q, KV_E_INVALID, HEADER_HEARTBEAT " must be a number of seconds from 1 to 15", NULL);
    return 0;
}

void http_follow(struct http_request *q)
{
    struct followers *all = ((struct http_api *)q->context)->followers;
    uint32_t heartbeat_s = take_heartbeat(q);
    if (!heartbeat_s)
        return;
    if (kv_certificate_rejected(q->gate->kv)) {
        http_fail(q, KV_E_NOT_PERMITTED, WATCH_REVOKED, NULL);
        return;
    }
    struct stream *s = malloc(sizeof *s);
    if (!s) {
        http_fail(q, KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY), NULL);
        return;
    }
    *s = (struct stream){.all = all,
                         .connection = q->connection,
                         .began_ms = gate_now_ms(q->gate),
                         .heartbeat_s = heartbeat_s};
    (void)http_argument(q, "prefix", &s->prefix);
    static const struct watch_calls calls = {.notify = on_news, .has_hung_up = has_hung_up};
    int rc = watch_join(q->gate->watches, &s->member, WATCH_FEED, buf_bytes(&s->prefix), &calls);
    if (rc != KV_OK) {
        free_stream(s);
        http_fail(q, rc, refusal_text(rc), NULL);
        return;
    }
    s->begins = !resumes(q, s);
    list_push_back(&all->streams, &s->link);
    http_answer_stream(q, "text/event-stream", on_read, on_gone, s);
    http_header(q, "X-Accel-Buffering", "no"); /* nginx: pass each event on at once */
    http_number_header(q, HEADER_HEARTBEAT, heartbeat_s);
}
