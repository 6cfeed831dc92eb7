#include "server/shell/activity.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <time.h>

#include "base/rate.h"
#include "kv_error.h"
#include "server/shell/hotkeys.h"
#include "server/shell/shell.h"
#include "server/shell/slowlog.h"

#define LINES_PER_SECOND 1u

static_assert(ACTIVITY_KEY_BYTES >= IDENTITY_PREFIX_MAX, "a truncated key still shows who may read it");

struct activity {
    /* When the last two polls began. Bytes that are read now arrived after the earlier of them. */
    uint64_t poll_us, previous_poll_us;
    uint64_t jiffy_us;
    /* The connection whose socket was last examined in this turn, and when its bytes had arrived. */
    const struct conn *examined;
    uint64_t examined_arrival_us;
    struct rate lines;
    uint64_t lines_suppressed;
    struct hotkeys hot;
    struct slowlog slow;
};

struct activity *activity_create(uint32_t slow_threshold_ms)
{
    struct activity *a = calloc(1, sizeof *a);
    struct timespec jiffy = {.tv_nsec = 10000000};
    if (!a)
        return NULL;
    (void)clock_getres(CLOCK_MONOTONIC_COARSE, &jiffy);
    a->jiffy_us = (uint64_t)jiffy.tv_nsec / 1000;
    a->poll_us = a->previous_poll_us = shell_now_us();
    a->lines.per_second = LINES_PER_SECOND;
    a->slow.threshold_us = slow_threshold_ms * UINT64_C(1000);
    hotkeys_init(&a->hot, a->poll_us, uv_hrtime());
    return a;
}

void activity_turn(struct activity *a)
{
    a->previous_poll_us = a->poll_us;
    a->poll_us = shell_now_us();
    a->examined = NULL;
}

uint64_t activity_slow_requests(const struct activity *a)
{
    return a->slow.count;
}

/* A message waits in its socket while the event loop is blocked or descheduled. The kernel knows, to a jiffy, when the
 * socket last received data, which gives a lower bound of that wait. A loop that turns quickly does not ask. */
static uint64_t arrival_us(struct activity *a, const struct conn *c, uint64_t now_us)
{
    if (now_us - a->previous_poll_us < 2 * a->jiffy_us)
        return now_us;
    if (a->examined != c) {
        struct tcp_info info = {0};
        socklen_t size = sizeof info;
        uv_os_fd_t fd = -1;
        if (uv_fileno((const uv_handle_t *)&c->stream.tcp, &fd) == 0)
            (void)getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size);
        uint64_t waited_us = info.tcpi_last_data_recv * UINT64_C(1000);
        a->examined = c;
        a->examined_arrival_us = waited_us > a->jiffy_us ? now_us - (waited_us - a->jiffy_us) : now_us;
    }
    return a->examined_arrival_us;
}

static struct slow_cause cause_of(struct activity *a, uint64_t now_us, struct step_origin *origin)
{
    if (origin->conn)
        origin->arrived_us = arrival_us(a, origin->conn, now_us);
    return (struct slow_cause){.now_us = now_us,
                               .arrived_us = origin->arrived_us ? origin->arrived_us : now_us,
                               .is_job = origin->arrived_us && !origin->conn,
                               .disk_us =
                                   origin->disk_us < UINT32_MAX ? (uint32_t)origin->disk_us : UINT32_MAX};
}

/* A client that coordinates its own requests sends a write to all replicas, so each replica counts its share. Whatever R is,
 * it asks one replica for the value, which counts the read. The sum over all nodes is then the number of requests. */
static void count_key(struct shell *s, const struct message *m, uint64_t now_us)
{
    struct hotkeys *hot = &s->activity->hot;
    if (m->from || (m->type != MSG_REQUEST && m->type != MSG_READ && m->type != MSG_WRITE) ||
        (m->type == MSG_READ && m->read.stamp_only) || !hotkeys_sampled(hot))
        return;
    const struct ring_value *ring = node_ring_value(s->node);
    uint32_t replicas = ring ? ring->replicas : 1;
    const struct msg_request *q = &m->request;
    if (collection_is_page_key(m->type == MSG_READ    ? m->read.key
                               : m->type == MSG_WRITE ? m->write.key
                                                      : q->key))
        return;
    if (m->type == MSG_READ)
        hotkeys_add(hot, now_us, m->read.key, false, HOTKEYS_REQUEST);
    else if (m->type == MSG_WRITE)
        hotkeys_add(hot, now_us, m->write.key, true, HOTKEYS_REQUEST / replicas);
    else if (q->op != OP_STAMP) /* The second round of a strict put counts for both. */
        hotkeys_add(hot, now_us, q->key,
                    q->op != OP_GET && (q->op != OP_UPDATE || q->update.what != UPDATE_READ),
                    HOTKEYS_REQUEST);
}

static const char *waited_for(const struct shell *s, const struct slow_entry *entry)
{
    const struct ring_value *ring = node_ring_value(s->node);
    for (uint32_t i = 0; entry->peer && ring && i < ring->member_count; i++)
        if (ring->members[i].id == entry->peer)
            return ring->members[i].name;
    return "";
}

/* The line leaves the key out, because more people can read a log than the data. */
static void log_slow(struct shell *s, const struct slow_entry *entry, uint64_t now_us)
{
    struct activity *a = s->activity;
    const struct slow_request *r = &entry->request;
    if (!rate_allows(&a->lines, now_us)) {
        a->lines_suppressed++;
        return;
    }
    rate_take(&a->lines, now_us, 1);
    const char *peer = waited_for(s, entry);
    shell_log(
        s, LOG_INFO,
        "event=slow_request id=%llu op=%s status=%s us=%u queue_us=%u network_us=%u disk_us=%u other_us=%u "
        "waited_for=%s suppressed=%llu",
        (unsigned long long)r->id, slow_op_word(r->op), kv_error_word(r->status),
        r->queue_us + r->network_us + r->disk_us + r->other_us, r->queue_us, r->network_us, r->disk_us,
        r->other_us, *peer ? peer : "-", (unsigned long long)a->lines_suppressed);
    a->lines_suppressed = 0;
}

void activity_step(struct shell *s, struct now now, const struct event *events, uint32_t count,
                   struct step_origin *origin)
{
    struct activity *a = s->activity;
    struct slow_cause cause = cause_of(a, now.mono_us, origin);
    storage_set_arrival(s->storage, events->type == EV_MESSAGE ? cause.arrived_us : now.mono_us);
    for (const struct event *e = events; e < events + count && e->type == EV_MESSAGE; e++) {
        cause.message = e->message.message;
        count_key(s, cause.message, now.mono_us);
        slowlog_received(&a->slow, e->message.from.conn, &cause);
    }
    for (uint32_t i = 0; i < s->out.count; i++) {
        struct effect *effect = &s->out.effects[i];
        if (origin->keys)
            cause.key = origin->keys[effect->cause];
        struct slow_entry *entry =
            effect->type == EF_SEND ? slowlog_sent(&a->slow, effect->send.to, &effect->send.message, &cause)
                                    : NULL;
        if (entry) {
            entry->request.wall_ms = now.wall_ms;
            log_slow(s, entry, now.mono_us);
        }
    }
}

static void report_slow(const struct shell *s, struct bytes prefix,
                        struct slow_request out[ACTIVITY_SLOW_MAX], struct activity_report *report)
{
    const struct slowlog *log = &s->activity->slow;
    report->slow_threshold_ms = (uint32_t)(log->threshold_us / 1000);
    report->slow_count = log->count < ACTIVITY_SLOW_MAX ? (uint32_t)log->count : ACTIVITY_SLOW_MAX;
    report->slow = out;
    for (uint32_t i = 0; i < report->slow_count; i++) {
        const struct slow_entry *entry =
            &log->entries[(log->count - report->slow_count + i) % ACTIVITY_SLOW_MAX];
        out[i] = entry->request;
        out[i].waited_for = waited_for(s, entry);
        out[i].key_size = entry->key.size;
        if (bytes_starts_with(slow_key_bytes(&entry->key), prefix))
            out[i].key = slow_key_bytes(&entry->key);
    }
}

void activity_reply(struct shell *s, struct conn *c, const struct message *m)
{
    const struct identity *who = c->stream.tls ? tls_peer(c->stream.tls) : NULL;
    struct bytes prefix = bytes_str(who ? who->prefix : "");
    struct slow_request slow[ACTIVITY_SLOW_MAX];
    struct hot_key hot[2 * HOTKEYS_COUNTERS];
    struct activity_report report = {0};
    report_slow(s, prefix, slow, &report);
    hotkeys_report(&s->activity->hot, shell_now_us(), prefix, hot, &report);
    struct message reply = {
        .type = MSG_STATS, .id = m->id, .cluster = node_cluster_hash(s->node), .stats.activity = &report};
    conn_send(c, &reply);
}
