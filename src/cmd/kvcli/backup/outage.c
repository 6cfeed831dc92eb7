#include "cmd/kvcli/backup/outage.h"

#include <string.h>

#include "cmd/kvcli/admin/survey.h"
#include "report/health.h"

#define SURVEY_MS 1000u

struct inquiry {
    struct outage outage;
    struct survey survey;
    int status;
};

static void on_status(const struct kv_status *s, void *arg)
{
    struct inquiry *q = arg;
    struct outage *o = &q->outage;
    q->status = s->status == KV_OK ? survey_init(&q->survey, s) : s->status;
    if (q->status != KV_OK)
        return;
    for (uint32_t i = 0; i < s->count; i++) {
        const struct kv_member *m = &s->members[i];
        if (m->in_ring && health_is_absent(m))
            o->absent_hash = (o->absent_hash + m->id) * UINT64_C(0x9e3779b97f4a7c15);
        if (!m->in_ring || m->ring == KV_RING_ASIDE || m->state == KV_ALIVE)
            continue;
        size_t len = strlen(o->down);
        snprintf(o->down + len, sizeof o->down - len, "%s%s", len ? ", " : "", m->name);
        o->down_count++;
    }
    struct data_health health = health_evaluate(s);
    o->rereplicated = o->down_count > 0 && health.replicas && health.fewest == health.replicas;
}

static void look_for_partition(struct inquiry *q, const struct cli *cli, struct kv *kv)
{
    struct outage *o = &q->outage;
    struct buf text = {0};
    survey_run(&q->survey, kv, cli->timeout_ms ? cli->timeout_ms : SURVEY_MS);
    o->partitioned = survey_partition(&q->survey, &text);
    o->rereplicated &= !o->partitioned;
    if (text.len)
        (void)snprintf(o->obstacle, sizeof o->obstacle, "%.*s", (int)text.len, (const char *)text.data);
    buf_deinit(&text);
}

struct outage outage_ask(const struct cli *cli, struct kv *kv, const char *via, const struct outage *last)
{
    struct inquiry q = {.status = KV_E_UNAVAILABLE};
    struct kv_request request = {.timeout_ms = cli->timeout_ms, .via = via};
    if (kv_status(kv, &request, on_status, &q) == KV_OK)
        kv_wait(kv);
    bool known_dead = !last->partitioned && last->absent_hash == q.outage.absent_hash;
    if (q.status == KV_OK && q.outage.absent_hash && !known_dead)
        look_for_partition(&q, cli, kv);
    survey_deinit(&q.survey);
    return q.outage;
}
