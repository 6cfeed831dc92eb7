/* The request of kv_activity: a node's slow requests and hot keys. */
#include "client/state.h"
#include "model/activity.h"

/* The copy ends with a NUL, and is never NULL unless memory has run out. */
static const char *copy(struct arena *arena, struct bytes from)
{
    char *to = arena_alloc(arena, from.len + 1);
    if (to && from.len)
        memcpy(to, from.data, from.len);
    if (to)
        to[from.len] = 0;
    return to;
}

static bool copy_slow(struct arena *arena, const struct slow_request *from, struct kv_slow_request *to)
{
    *to = (struct kv_slow_request){.id = from->id,
                                   .at_ms = from->wall_ms,
                                   .op = slow_op_word(from->op),
                                   .status = from->status,
                                   .key = copy(arena, from->key),
                                   .key_len = from->key.len,
                                   .key_size = from->key_size,
                                   .queue_us = from->queue_us,
                                   .network_us = from->network_us,
                                   .disk_us = from->disk_us,
                                   .other_us = from->other_us,
                                   .waited_for = copy(arena, bytes_str(from->waited_for))};
    return to->key && to->waited_for;
}

static bool copy_hot(struct arena *arena, const struct hot_key *from, struct kv_hot_key *to)
{
    *to = (struct kv_hot_key){.key = copy(arena, from->key),
                              .key_len = from->key.len,
                              .key_size = from->key_size,
                              .token = from->token,
                              .reads_per_s = (double)from->reads / 1000,
                              .writes_per_s = (double)from->writes / 1000};
    return to->key != NULL;
}

/* `from` is NULL if the reply has no report. */
static int copy_report(struct arena *arena, const struct activity_report *from,
                       struct kv_activity_report *out)
{
    if (!from)
        return KV_OK;
    struct kv_slow_request *slow = arena_alloc(arena, (from->slow_count + 1) * sizeof *slow);
    struct kv_hot_key *hot = arena_alloc(arena, (from->hot_count + 1) * sizeof *hot);
    bool copied = slow && hot;
    for (uint32_t i = 0; copied && i < from->slow_count; i++)
        copied = copy_slow(arena, &from->slow[i], &slow[i]);
    for (uint32_t i = 0; copied && i < from->hot_count; i++)
        copied = copy_hot(arena, &from->hot[i], &hot[i]);
    if (!copied)
        return KV_E_NO_MEMORY;
    out->supported = true;
    out->slow_threshold_ms = from->slow_threshold_ms;
    out->slow_count = from->slow_count;
    out->slow = slow;
    out->hot_window_ms = from->hot_window_ms;
    out->hot_hidden = from->hot_hidden;
    out->hot_count = from->hot_count;
    out->hot = hot;
    return KV_OK;
}

static void fill(struct client *c, uint64_t now_us, struct client_request *r, struct message *m)
{
    (void)c, (void)now_us, (void)r;
    m->stats_get.activity = true;
}

static void judge(struct client *c, uint64_t now_us, const struct try *t, const struct message *m)
{
    struct client_request *r = t->request;
    r->done.activity.node = client_node_name(t->node);
    client_answer_taken(c, now_us, t, copy_report(&r->arena, m->stats.activity, &r->done.activity));
}

static void finish(struct client *c, uint64_t now_us, struct client_request *r)
{
    (void)c, (void)now_us;
    r->done.activity.node = client_or_empty(r->done.activity.node);
}

const struct request_kind ACTIVITY_REQUEST = {
    .question = MSG_STATS_GET, .answer = MSG_STATS, .fill = fill, .judge = judge, .finish = finish};
