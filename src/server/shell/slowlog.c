#include "server/shell/slowlog.h"

#define PROBES 8u
/* Every request has ended after this long, so its slot may be reused even if no reply was seen. */
#define PENDING_MAX_US TIMEOUT_MAX_US
/* A faster replica leaves its times out of the reply, which keeps the usual reply small. */
#define REPORTED_MIN_US 500u

static uint32_t slot_of(uint64_t a, uint64_t b, uint32_t slots)
{
    const uint64_t golden_ratio = UINT64_C(0x9e3779b97f4a7c15);
    return (uint32_t)(((a * golden_ratio + b) * golden_ratio) >> 40) % slots;
}

static uint32_t elapsed_us(uint64_t from_us, uint64_t to_us)
{
    uint64_t us = to_us > from_us ? to_us - from_us : 0;
    return us < UINT32_MAX ? (uint32_t)us : UINT32_MAX;
}

/* Moves up to `wanted_us` out of `*left_us`, so that the parts never exceed the total. */
static uint32_t take_us(uint32_t *left_us, uint32_t wanted_us)
{
    uint32_t us = wanted_us < *left_us ? wanted_us : *left_us;
    *left_us -= us;
    return us;
}

static void copy_key(struct slow_key *to, struct bytes key)
{
    if (collection_is_page_key(key)) /* The log names the collection instead. */
        key.len -= PAGE_SUFFIX_BYTES;
    to->size = (uint32_t)key.len;
    if (key.len)
        memcpy(to->data, key.data, slow_key_bytes(to).len);
}

static enum slow_op op_of(const struct msg_request *request)
{
    switch (request->op) {
    case OP_GET:
    case OP_STAMP: return SLOW_GET;
    case OP_PUT: return request->row.flags & ROW_TOMBSTONE ? SLOW_DELETE : SLOW_PUT;
    case OP_CAUSAL: return SLOW_PUT;
    default: return SLOW_UPDATE;
    }
}

void slowlog_received(struct slowlog *log, uint64_t conn, const struct slow_cause *cause)
{
    const struct message *m = cause->message;
    if (!log->threshold_us || !conn || (m->type != MSG_REQUEST && m->type != MSG_SCAN))
        return;
    uint32_t first = slot_of(conn, m->id, SLOWLOG_PENDING);
    for (uint32_t i = 0; i < PROBES; i++) {
        struct slow_pending *p = &log->pending[(first + i) % SLOWLOG_PENDING];
        if (p->conn && cause->now_us - p->arrived_us < PENDING_MAX_US)
            continue;
        p->conn = conn;
        p->id = m->id;
        p->arrived_us = cause->arrived_us;
        p->socket_us = elapsed_us(cause->arrived_us, cause->now_us);
        p->op = m->type == MSG_SCAN ? SLOW_SCAN : op_of(&m->request);
        copy_key(&p->key, m->type == MSG_SCAN ? m->scan.prefix : m->request.key);
        return;
    }
}

static struct slow_pending *find_pending(struct slowlog *log, uint64_t conn, uint64_t id)
{
    uint32_t first = slot_of(conn, id, SLOWLOG_PENDING);
    for (uint32_t i = 0; i < PROBES; i++) {
        struct slow_pending *p = &log->pending[(first + i) % SLOWLOG_PENDING];
        if (p->conn == conn && p->id == id)
            return p;
    }
    return NULL;
}

static struct slow_entry *add_entry(struct slowlog *log, enum slow_op op, int32_t status)
{
    struct slow_entry *entry = &log->entries[log->count++ % ACTIVITY_SLOW_MAX];
    entry->request = (struct slow_request){.id = log->count, .op = op, .status = status, .waited_for = ""};
    entry->peer = 0;
    return entry;
}

static struct replica_time job_time(const struct slow_cause *cause)
{
    uint32_t left_us = elapsed_us(cause->arrived_us, cause->now_us);
    uint32_t disk_us = take_us(&left_us, cause->disk_us);
    return (struct replica_time){.queue_us = left_us, .disk_us = disk_us};
}

static const struct replica_time *time_in_reply(const struct message *m)
{
    switch (m->type) {
    case MSG_WRITE_ACK: return &m->write_ack.time;
    case MSG_READ_REPLY: return &m->read_reply.time;
    case MSG_RANGE_PAGE: return &m->range_page.time;
    default: return NULL;
    }
}

/* Breaks down the time since the request arrived, which is in `other_us` at first. */
static void explain(const struct slowlog *log, struct slow_entry *entry, const struct slow_cause *cause)
{
    struct slow_request *r = &entry->request;
    const struct message *reply = cause->message;
    const struct replica_time *remote = reply ? time_in_reply(reply) : NULL;
    if (cause->is_job) {
        struct replica_time local = job_time(cause);
        r->disk_us = take_us(&r->other_us, local.disk_us);
        r->queue_us += take_us(&r->other_us, local.queue_us);
    } else if (remote) {
        const struct slow_sent *sent = &log->sent[slot_of(reply->from, reply->id, SLOWLOG_SENT)];
        bool known = sent->id == reply->id && sent->peer == reply->from;
        uint32_t trip_us =
            take_us(&r->other_us, known ? elapsed_us(sent->sent_us, cause->now_us) : UINT32_MAX);
        r->disk_us = take_us(&trip_us, remote->disk_us);
        r->queue_us += take_us(&trip_us, remote->queue_us);
        r->queue_us += take_us(&trip_us, elapsed_us(cause->arrived_us, cause->now_us));
        r->network_us = trip_us;
        entry->peer = reply->from;
    }
}

static struct slow_entry *end_coordinated(struct slowlog *log, uint64_t conn, uint64_t id, int32_t status,
                                          const struct slow_cause *cause)
{
    struct slow_pending *p = log->threshold_us && conn ? find_pending(log, conn, id) : NULL;
    if (!p)
        return NULL;
    p->conn = 0;
    uint32_t total_us = elapsed_us(p->arrived_us, cause->now_us);
    if (total_us < log->threshold_us)
        return NULL;
    struct slow_entry *entry = add_entry(log, p->op, status);
    entry->key = p->key;
    entry->request.queue_us = take_us(&total_us, p->socket_us);
    entry->request.other_us = total_us;
    explain(log, entry, cause);
    return entry;
}

/* Returns the time of the job that a replica's reply waited for, and reports it in the reply. */
static struct replica_time report_time(struct replica_time *in_reply, const struct slow_cause *cause)
{
    struct replica_time time = cause->is_job ? job_time(cause) : (struct replica_time){0};
    if (time.queue_us + time.disk_us >= REPORTED_MIN_US)
        *in_reply = time;
    return time;
}

static struct slow_entry *end_replica(struct slowlog *log, enum slow_op op, int32_t status,
                                      struct replica_time time, struct bytes key)
{
    if (!log->threshold_us || time.queue_us + time.disk_us < log->threshold_us)
        return NULL;
    struct slow_entry *entry = add_entry(log, op, status);
    entry->request.queue_us = time.queue_us;
    entry->request.disk_us = time.disk_us;
    copy_key(&entry->key, key);
    return entry;
}

struct slow_entry *slowlog_sent(struct slowlog *log, struct endpoint to, struct message *m,
                                const struct slow_cause *cause)
{
    switch (m->type) {
    case MSG_WRITE:
    case MSG_READ:
    case MSG_RANGE:
        log->sent[slot_of(to.peer, m->id, SLOWLOG_SENT)] = (struct slow_sent){m->id, cause->now_us, to.peer};
        return NULL;
    case MSG_RESPONSE: return end_coordinated(log, to.conn, m->id, m->response.status, cause);
    case MSG_SCAN_PAGE: return end_coordinated(log, to.conn, m->id, m->scan_page.status, cause);
    case MSG_WRITE_ACK:
        return end_replica(log, SLOW_REPLICA_WRITE, m->write_ack.status,
                           report_time(&m->write_ack.time, cause), cause->key);
    case MSG_READ_REPLY:
        return end_replica(log, SLOW_REPLICA_READ, m->read_reply.status,
                           report_time(&m->read_reply.time, cause), cause->key);
    case MSG_RANGE_PAGE: (void)report_time(&m->range_page.time, cause); return NULL;
    default: return NULL;
    }
}
