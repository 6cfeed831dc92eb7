/* STATS_GET, and the activity report that a STATS message may carry. */
#include "wire/activity.h"

#include "base/assert.h"

static void stats_get_encode(struct encoder *e, const struct message *m)
{
    Gureum__StatsGet body = GUREUM__STATS_GET__INIT;
    body.activity = m->stats_get.activity;
    wire_put_body(e, &body);
}

static void stats_get_decode(struct decoder *d, const void *body, struct message *m)
{
    (void)d;
    m->stats_get.activity = ((const Gureum__StatsGet *)body)->activity != 0;
}

const struct codec codec_stats_get = {&gureum__stats_get__descriptor, stats_get_encode, stats_get_decode};

static Gureum__SlowRequest slow_encode(const struct slow_request *r)
{
    Gureum__SlowRequest item = GUREUM__SLOW_REQUEST__INIT;
    item.id = r->id;
    item.wall_ms = r->wall_ms;
    item.op = r->op;
    item.status = r->status;
    item.key = wire_bytes(r->key);
    item.key_size = r->key_size;
    item.queue_us = r->queue_us;
    item.network_us = r->network_us;
    item.disk_us = r->disk_us;
    item.other_us = r->other_us;
    item.waited_for = wire_text(r->waited_for);
    return item;
}

static Gureum__HotKey hot_encode(const struct hot_key *k)
{
    Gureum__HotKey item = GUREUM__HOT_KEY__INIT;
    item.key = wire_bytes(k->key);
    item.key_size = k->key_size;
    item.token = k->token;
    item.reads = k->reads;
    item.writes = k->writes;
    return item;
}

void wire_put_activity(struct encoder *e, const struct activity_report *report)
{
    Gureum__SlowRequest slow[ACTIVITY_SLOW_MAX], *slow_items[ACTIVITY_SLOW_MAX];
    Gureum__HotKey hot[ACTIVITY_HOT_MAX], *hot_items[ACTIVITY_HOT_MAX];
    KV_ASSERT(report->slow_count <= ACTIVITY_SLOW_MAX && report->hot_count <= ACTIVITY_HOT_MAX);
    for (uint32_t i = 0; i < report->slow_count; i++) {
        slow[i] = slow_encode(&report->slow[i]);
        slow_items[i] = &slow[i];
    }
    for (uint32_t i = 0; i < report->hot_count; i++) {
        hot[i] = hot_encode(&report->hot[i]);
        hot_items[i] = &hot[i];
    }
    Gureum__Activity activity = GUREUM__ACTIVITY__INIT;
    activity.slow_threshold_ms = report->slow_threshold_ms;
    activity.n_slow = report->slow_count;
    activity.slow = slow_items;
    activity.hot_window_ms = report->hot_window_ms;
    activity.hot_hidden = report->hot_hidden;
    activity.n_hot = report->hot_count;
    activity.hot = hot_items;
    Gureum__Stats body = GUREUM__STATS__INIT;
    body.activity = &activity;
    wire_put_body(e, &body);
}

static struct slow_request slow_decode(struct decoder *d, const Gureum__SlowRequest *item)
{
    return (struct slow_request){
        .id = item->id,
        .wall_ms = item->wall_ms,
        .op = item->op < SLOW_OPS ? (enum slow_op)item->op : SLOW_UNKNOWN,
        .status = wire_take_status(d, item->status),
        .key = wire_take_prefix(d, item->key),
        .key_size = wire_take_u32(d, item->key_size, KEY_MAX_BYTES),
        .queue_us = item->queue_us,
        .network_us = item->network_us,
        .disk_us = item->disk_us,
        .other_us = item->other_us,
        .waited_for = wire_take_name(d, item->waited_for, WIRE_NAME_OR_EMPTY),
    };
}

static struct hot_key hot_decode(struct decoder *d, const Gureum__HotKey *item)
{
    return (struct hot_key){
        .key = wire_take_key(d, item->key),
        .key_size = wire_take_u32(d, item->key_size, KEY_MAX_BYTES),
        .token = item->token,
        .reads = item->reads,
        .writes = item->writes,
    };
}

const struct activity_report *wire_take_activity(struct decoder *d, const Gureum__Activity *b)
{
    struct activity_report *report = b ? wire_take_list(d, 1, 1, sizeof *report) : NULL;
    if (!report)
        return NULL;
    struct slow_request *slow = wire_take_list(d, b->n_slow, ACTIVITY_SLOW_MAX, sizeof *slow);
    struct hot_key *hot = wire_take_list(d, b->n_hot, ACTIVITY_HOT_MAX, sizeof *hot);
    *report = (struct activity_report){.slow_threshold_ms = b->slow_threshold_ms,
                                       .slow = slow,
                                       .hot_window_ms = b->hot_window_ms,
                                       .hot_hidden = b->hot_hidden,
                                       .hot = hot};
    for (size_t i = 0; slow && i < b->n_slow; i++)
        slow[report->slow_count++] = slow_decode(d, b->slow[i]);
    for (size_t i = 0; hot && i < b->n_hot; i++)
        hot[report->hot_count++] = hot_decode(d, b->hot[i]);
    return report;
}
