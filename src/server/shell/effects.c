/* Carrying out what the core wants: each effect of a step becomes a queued frame, a datagram, a storage job,
 * ... */
#include <stdio.h>

#include "base/assert.h"
#include "kv_error.h"
#include "model/stats.h"
#include "server/shell/shell.h"

#define STAT_VALUE(name, kind, value, help) {#name, value},

static uint64_t shell_receive_bytes(const struct shell *s)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < POOLS; i++)
        bytes += s->pools[i].used_bytes;
    return bytes;
}

/* The shell's own counters join the node's in an answer to STATS. */
static void add_shell_stats(struct shell *s, struct message *m)
{
    struct storage_counters st = storage_counters(s->storage);
    const struct shell_counters *c = &s->counters;
    const struct traffic *control = &c->traffic[CLASS_CONTROL], *ring = &c->traffic[CLASS_RING],
                         *repair = &c->traffic[CLASS_REPAIR];
    struct scheduler scheduler = storage_scheduler(s->storage);
    const struct stat_value mine[] = {SCHEDULER_STATS(STAT_VALUE) SHELL_STATS(STAT_VALUE)};
    uint32_t own = (uint32_t)(sizeof mine / sizeof *mine) - !s->options.keys; /* without keys not the last */
    uint32_t count = m->stats.count + own;
    struct stat_value *all = arena_alloc(&s->out.arena, count * sizeof *all);
    if (!all)
        return;
    if (m->stats.count)
        memcpy(all, m->stats.stats, m->stats.count * sizeof *all);
    memcpy(all + m->stats.count, mine, own * sizeof *mine);
    m->stats.count = count;
    m->stats.stats = all;
}

static void run_send(struct shell *s, struct effect *e)
{
    struct conn *c = tcp_find(s, e->send.to);
    if (c) {
        if (e->send.message.type == MSG_STATS)
            add_shell_stats(s, &e->send.message);
        conn_bound_answer(c, &e->send.message);
        conn_send(c, &e->send.message);
    }
    message_release(&e->send.message);
    e->type = EF_NONE;
}

static void run_close(struct shell *s, const struct effect *e)
{
    struct conn *c = tcp_find(s, e->conn.at);
    if (c)
        conn_close_when_flushed(c);
}

static void run_accept(struct shell *s, const struct effect *e)
{
    struct conn *c = tcp_find(s, e->conn.at);
    if (c && e->conn.member)
        conn_accept(c, e->conn.member);
    else if (c)
        tcp_accept_client(s, c);
}

static void run_exit(struct shell *s, const struct effect *e)
{
    if (e->exit.status != 0)
        shell_log(s, LOG_ERROR, "event=exit status=%s reason=\"%s\" code=%s", kv_error_word(e->exit.status),
                  e->exit.text, e->exit.code);
    shell_end(s, e->exit.status == 0 ? 0 : 1);
}

static void run_one(struct shell *s, struct effect *e)
{
    switch (e->type) {
    case EF_NONE: break;
    case EF_SEND: run_send(s, e); break;
    case EF_DATAGRAM:
        udp_send(s, e->datagram.member, &e->datagram.to, &e->datagram.message);
        message_release(&e->datagram.message);
        e->type = EF_NONE;
        break;
    case EF_PEER: (e->peer.later ? tcp_try_next : tcp_want_peer)(s, e->peer.member, &e->peer.addr); break;
    case EF_ACCEPT: run_accept(s, e); break;
    case EF_CLOSE: run_close(s, e); break;
    case EF_STORE_WRITE:
    case EF_STORE_MERGE:
    case EF_STORE_READ:
    case EF_STORE_META:
    case EF_STORE_RANGE:
    case EF_STORE_ORDERED:
    case EF_STORE_HINTS:
    case EF_STORE_HINT_DONE:
    case EF_STORE_ROWS:
    case EF_STORE_DELETE:
    case EF_STORE_EXPIRE:
    case EF_STORE_HAS:
    case EF_STORE_TREE:
    case EF_STORE_TOTALS:
    case EF_STORE_WHOLE:
        if (storage_submit(s->storage, e) != KV_OK) {
            /* The core cannot go on without its completion, and there is no memory to make one. */
            shell_log(s, LOG_ERROR, "event=no_memory what=storage_job code=no_memory");
            shell_end(s, 1);
        }
        break;
    case EF_LOG: shell_log(s, e->log.level, "%s", e->log.text); break;
    case EF_EXIT: run_exit(s, e); break;
    }
}

void effects_run(struct shell *s)
{
    for (uint32_t i = 0; i < s->out.count && !s->ended; i++)
        run_one(s, &s->out.effects[i]);
    outbox_reset(&s->out);
}
