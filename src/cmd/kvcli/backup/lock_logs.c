/* See lock_logs.h. */
#include "cmd/kvcli/backup/lock_logs.h"

#include <stdlib.h>
#include <unistd.h>

#include "client/scan.h"
#include "client/state.h"
#include "client/shell/uv_handle.h"
#include "ring/quorum.h"
#include "ring/ring.h"

#define RING_ATTEMPTS 20u

/* Every placement appears in several consecutive rings, so a backup may miss one ring. */
#define EPOCH_STEP_MAX 2u

enum log_state {
    LOG_CURRENT, /* The log was read without a gap up to the last poll. */
    LOG_SILENT, /* The node did not answer. It would delay each poll, so it is asked again only if it is needed. */
    LOG_BROKEN, /* The log has a gap. */
};

struct node_log {
    struct lock_logs *all;
    uint32_t member;
    char *name;
    enum log_state state;
    uint64_t id, position;
    uint64_t goal;      /* The end of the log when the current poll reached the node. */
    struct buf pending; /* The beginning of a record. */
};

/* ---- one log ---- */

static bool take_records(struct node_log *log, struct bytes page)
{
    struct lock_record record;
    int rc = buf_append(&log->pending, page);
    struct bytes rest = buf_bytes(&log->pending);
    while (rc == KV_OK && (rc = lock_record_take(&rest, &record)) == KV_OK)
        if (record.kind == LOCK_RECORD_COMMIT || log->all->wants_images) /* Another backup may want images. */
            cut_note_record(log->all->cut, &record);
    if (rest.len)
        memmove(log->pending.data, rest.data, rest.len);
    log->pending.len = rest.len;
    return rc == KV_E_AGAIN;
}

static void ask(struct node_log *log);

static void on_page(const struct kv_scan_page *reply, void *arg)
{
    struct node_log *log = arg;
    struct lock_logs *all = log->all;
    const struct lock_log_page *page = &client_scan_page_of(reply)->lock_log;
    all->asking--;
    if (reply->status != KV_OK)
        return;
    bool continues = log->id ? page->id == log->id && page->from == log->position : page->id != 0;
    if (!continues || !take_records(log, page->bytes)) {
        log->state = LOG_BROKEN;
        return;
    }
    log->id = page->id;
    log->position = page->from + page->bytes.len;
    log->goal = page->end < log->goal ? page->end : log->goal;
    all->highest_hlc = hlc_merge(all->highest_hlc, page->highest_hlc);
    all->epoch = page->epoch > all->epoch ? page->epoch : all->epoch;
    if (log->position < log->goal)
        ask(log);
    else
        log->state = LOG_CURRENT;
}

/* A long --timeout does not apply to the first request, because the other logs could overflow while a dead node is awaited. */
static void ask(struct node_log *log)
{
    const struct cli *cli = log->all->cli;
    struct kv_request request = {.flags = CLIENT_SCAN_LOCK_LOG |
                                          (log->all->wants_images ? CLIENT_SCAN_LOCK_IMAGES : 0),
                                 .timeout_ms = log->state == LOG_SILENT ? cli->timeout_ms : 0,
                                 .via = log->name};
    log->state = log->id ? LOG_SILENT : LOG_BROKEN; /* The answer corrects this. */
    log->all->asking += kv_scan(cli->kv, "", 0, (struct kv_cursor){.token = log->position}, 1, &request,
                                on_page, log) == KV_OK;
}

static void ask_all(struct lock_logs *logs, enum log_state state)
{
    for (uint32_t i = 0; i < logs->node_count; i++) {
        logs->nodes[i].goal = UINT64_MAX;
        if (logs->nodes[i].state == state)
            ask(&logs->nodes[i]);
    }
    while (logs->asking > 0) /* kv_wait would also wait for the walk of a large collection. */
        (void)uv_run(logs->cli->kv->loop, UV_RUN_ONCE);
}

/* ---- whether the logs suffice ---- */

/* Returns false if the backup has lost track of the ring. */
static bool follow_ring(struct lock_logs *logs)
{
    struct kv *kv = logs->cli->kv;
    const struct ring *ring = client_ring(kv->core);
    for (uint32_t i = 0; !ring || ring->value.epoch < logs->epoch; i++) {
        if (i > 0)
            usleep(CLIENT_RING_SPREAD_US);
        if (i == RING_ATTEMPTS || kv_ring(kv, NULL, NULL, NULL) != KV_OK)
            return false;
        kv_wait(kv);
        ring = client_ring(kv->core);
    }
    const struct ring *last = logs->ring_count ? logs->rings[logs->ring_count - 1] : NULL;
    if (last && last->value.epoch == ring->value.epoch)
        return true;
    if (logs->ring_count == LOCK_LOGS_RINGS_MAX ||
        (last && ring->value.epoch - last->value.epoch > EPOCH_STEP_MAX) ||
        ring_create_after(&ring->value, last, &logs->rings[logs->ring_count]) != KV_OK)
        return false;
    logs->ring_count++;
    return true;
}

static bool is_current(const struct lock_logs *logs, uint32_t member)
{
    for (uint32_t i = 0; i < logs->node_count; i++)
        if (logs->nodes[i].member == member)
            return logs->nodes[i].state == LOG_CURRENT;
    return false;
}

/* Whether every majority of the replicas, before or after a ring change, includes a node whose log is current. */
static bool covers_side(const struct lock_logs *logs, const struct ring_slot *slots, uint32_t count,
                        bool after)
{
    uint32_t replicas = 0, unread = 0;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t member = after ? slots[i].to : slots[i].from;
        replicas += member != 0;
        unread += member != 0 && !is_current(logs, member);
    }
    return !quorum_is_majority(unread, replicas);
}

static bool covers_rings(const struct lock_logs *logs)
{
    for (uint32_t i = 0; i < logs->ring_count; i++) {
        for (uint32_t partition = 0; partition < logs->rings[i]->value.partitions; partition++) {
            struct ring_slot slots[REPLICAS_MAX];
            uint32_t count = ring_slots(logs->rings[i], partition, slots);
            if (!covers_side(logs, slots, count, false) || !covers_side(logs, slots, count, true))
                return false;
        }
    }
    return true;
}

bool lock_logs_poll(struct lock_logs *logs)
{
    ask_all(logs, LOG_CURRENT);
    if (!follow_ring(logs))
        return false;
    if (covers_rings(logs))
        return true;
    ask_all(logs, LOG_SILENT);
    return follow_ring(logs) && covers_rings(logs);
}

/* ---- opening ---- */

static void on_status(const struct kv_status *status, void *arg)
{
    struct lock_logs *logs = arg;
    if (status->status != KV_OK)
        return;
    logs->opening = CONSISTENT;
    logs->nodes = calloc(status->count + 1, sizeof *logs->nodes);
    for (uint32_t i = 0; logs->nodes && i < status->count; i++) {
        const struct kv_member *m = &status->members[i];
        char *name = m->in_ring && m->state <= KV_SUSPECT ? strdup(m->name) : NULL;
        if (name)
            logs->nodes[logs->node_count++] =
                (struct node_log){.all = logs, .member = m->id, .name = name, .position = UINT64_MAX};
    }
}

enum consistency lock_logs_open(struct lock_logs *logs)
{
    struct kv_request request = {.timeout_ms = logs->cli->timeout_ms, .via = logs->cli->via};
    logs->opening = INCONSISTENT_DEGRADED;
    if (kv_status(logs->cli->kv, &request, on_status, logs) == KV_OK)
        kv_wait(logs->cli->kv);
    if (logs->opening != CONSISTENT)
        return logs->opening;
    return follow_ring(logs) && lock_logs_poll(logs) ? CONSISTENT : INCONSISTENT_DEGRADED;
}

void lock_logs_deinit(struct lock_logs *logs)
{
    for (uint32_t i = 0; i < logs->node_count; i++) {
        free(logs->nodes[i].name);
        buf_deinit(&logs->nodes[i].pending);
    }
    for (uint32_t i = 0; i < logs->ring_count; i++)
        ring_destroy(logs->rings[i]);
    free(logs->nodes);
}
