/* See health_datacenters.h. */
#include "report/health_datacenters.h"

#include <inttypes.h>
#include <string.h>

#include "report/datacenters.h"
#include "report/health.h"
#include "app/human.h"
#include "ring/quorum.h"
#include "model/status.h"

uint32_t datacenters_count(const struct kv_status *s)
{
    return s->datacenters && s->datacenters->count > 1 ? s->datacenters->count : 0;
}

/* ---- the members of a data centre ---- */

struct attendance {
    uint32_t members; /* Evicted members do not count. */
    uint32_t down;    /* Dead or stopped. */
    uint32_t up;      /* Neither down, nor suspected, nor silent. */
};

static struct attendance attendance_of(const struct kv_status *s, const char *name)
{
    struct attendance a = {0};
    for (uint32_t i = 0; i < s->count; i++) {
        const struct kv_member *m = &s->members[i];
        if (!m->in_ring || m->ring == KV_RING_ASIDE ||
            strcmp(datacenter_of_member(s->datacenters, i), name) != 0)
            continue;
        bool silent = health_problems_shown(s, i) & (KV_PROBLEM_SUSPECTED | KV_PROBLEM_UNREACHABLE);
        a.members++;
        a.down += health_is_absent(m);
        a.up += !health_is_absent(m) && !silent;
    }
    return a;
}

static bool is_lost(const struct kv_status *s, const struct kv_datacenter *d)
{
    struct attendance a = attendance_of(s, d->name);
    return a.members > 0 && a.up == 0;
}

bool datacenters_lost_with(const struct kv_status *s, uint32_t index)
{
    for (uint32_t i = 0; i < datacenters_count(s); i++)
        if (strcmp(s->datacenters->list[i].name, datacenter_of_member(s->datacenters, index)) == 0)
            return is_lost(s, &s->datacenters->list[i]);
    return false;
}

/* ---- clauses about several data centres ---- */

typedef bool (*datacenter_test)(const struct kv_status *s, const struct kv_datacenter *d);

static uint32_t count_where(const struct kv_status *s, datacenter_test test)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < datacenters_count(s); i++)
        count += test(s, &s->datacenters->list[i]);
    return count;
}

/* Appends a list such as "eu, us or ap". */
static void put_names(const struct kv_status *s, datacenter_test test, const char *conjunction,
                      struct buf *out)
{
    uint32_t left = count_where(s, test);
    for (uint32_t i = 0; i < datacenters_count(s); i++) {
        if (!test(s, &s->datacenters->list[i]))
            continue;
        left--;
        buf_printf(out, "%s%s", s->datacenters->list[i].name, left > 1 ? ", " : left ? conjunction : "");
    }
}

static bool put_subject(const struct kv_status *s, datacenter_test test, const char *lead, struct buf *out)
{
    uint32_t count = count_where(s, test);
    if (count == 0)
        return false;
    buf_printf(out, "%s%s ", lead, human_word(count, "data centre", "data centres"));
    put_names(s, test, " and ", out);
    buf_printf(out, " %s", human_word(count, "is", "are"));
    return true;
}

bool datacenters_put_lost(const struct kv_status *s, const char *lead, struct buf *out)
{
    if (!put_subject(s, is_lost, lead, out))
        return false;
    buf_printf(out, " unreachable");
    return true;
}

static bool is_overdue(const struct kv_status *s, const struct kv_datacenter *d)
{
    return d->health.lag_ms >= DATACENTER_OVERDUE_MS && d->replicas > 0 && !is_lost(s, d);
}

bool datacenters_put_overdue(const struct kv_status *s, const char *lead, struct buf *out)
{
    if (!put_subject(s, is_overdue, lead, out))
        return false;
    buf_printf(out, " behind on local-quorum writes");
    return true;
}

uint32_t datacenters_overdue_replicas(const struct kv_status *s)
{
    uint32_t fewest = UINT32_MAX;
    for (uint32_t i = count_where(s, is_overdue) ? datacenters_count(s) : 0; i-- > 0;) {
        const struct kv_datacenter *d = &s->datacenters->list[i];
        if (d->serves_locally && !is_lost(s, d) && d->health.complete < fewest)
            fewest = d->health.complete;
    }
    return fewest;
}

/* ---- one data centre ---- */

static uint32_t tolerated(const struct kv_datacenter *d)
{
    const struct kv_datacenter_health *h = &d->health;
    return d->serves_locally && h->complete > h->quorum ? h->complete - h->quorum : 0;
}

void datacenters_put_tolerance(const struct kv_status *s, const struct kv_datacenter *d, struct buf *out)
{
    const char *why = d->target > d->replicas || (d->target && d->target == d->replicas)
                          ? "it is being filled"
                      : d->replicas ? "it is being drained"
                                    : "it holds no replicas";
    if (is_lost(s, d))
        buf_printf(out, "unreachable from %s", s->seen_by);
    else if (!d->serves_locally)
        buf_printf(out, "requests there use global quorums, because %s", why);
    else if (d->health.complete < d->health.quorum)
        buf_printf(out, "some keys lack a local quorum of complete replicas");
    else if (tolerated(d) == 0)
        buf_printf(out, "local quorums tolerate no failure");
    else
        buf_printf(out, "local quorums tolerate %u %s", tolerated(d),
                   human_word(tolerated(d), "failure", "failures"));
}

static bool may_hide_writes(const struct kv_status *s, const struct kv_datacenter *d)
{
    return d->serves_locally && is_lost(s, d);
}

/* An unreachable data centre may be accepting writes, and cannot report them. */
static bool lag_is_known(const struct kv_status *s, const struct kv_datacenter *d)
{
    return count_where(s, may_hide_writes) == may_hide_writes(s, d);
}

static void put_lag(const struct kv_status *s, const struct kv_datacenter *d, struct buf *out)
{
    uint64_t ms = d->health.lag_ms;
    if (d->replicas == 0)
        return;
    if (ms >= 10000)
        buf_printf(out, "; %" PRIu64 " s behind", ms / 1000);
    else if (ms)
        buf_printf(out, "; %" PRIu64 " ms behind", ms);
    else if (!is_lost(s, d))
        buf_printf(out, lag_is_known(s, d) ? "; up to date" : "; lag unknown");
}

static bool holds_eviction(struct attendance a)
{
    return 2 * a.down > a.members;
}

static void put_line(const struct kv_status *s, const struct kv_datacenter *d, struct buf *out)
{
    struct attendance a = attendance_of(s, d->name);
    const char *nodes = human_word(a.members, "node", "nodes");
    /* The nodes of an unreachable data centre may well be up. */
    if (is_lost(s, d))
        buf_printf(out, "%s: %u %s", d->name, a.members, nodes);
    else
        buf_printf(out, "%s: %u of %u %s up", d->name, a.up, a.members, nodes);
    buf_printf(out, ", %u %s; ", d->replicas, human_word(d->replicas, "replica", "replicas"));
    datacenters_put_tolerance(s, d, out);
    put_lag(s, d, out);
    if (holds_eviction(a) || is_lost(s, d))
        buf_printf(out, ". Its nodes are not evicted, because they may be running behind a broken link");
}

/* ---- global quorums ---- */

static bool is_indispensable(const struct kv_status *s, const struct kv_datacenter *d)
{
    (void)s;
    return !d->health.dispensable;
}

static uint32_t global_replicas(const struct kv_status *s)
{
    return s->copy_count ? s->copy_count - 1 : 0;
}

/* This is an upper bound, so a result of true is certain for every key. */
static bool global_quorums_fail(const struct kv_status *s)
{
    uint32_t reachable = 0;
    for (uint32_t i = 0; i < datacenters_count(s); i++) {
        const struct kv_datacenter *d = &s->datacenters->list[i];
        uint32_t up = attendance_of(s, d->name).up;
        reachable += up < d->replicas ? up : d->replicas;
    }
    return !quorum_is_majority(reachable, global_replicas(s));
}

void datacenters_put_global(const struct kv_status *s, struct buf *out)
{
    buf_printf(out, "global quorums (%u of %u replicas) ", majority_of(global_replicas(s)),
               global_replicas(s));
    if (global_quorums_fail(s)) {
        buf_printf(out, "are unavailable: conditional writes, transactions and strict requests fail");
    } else if (count_where(s, is_indispensable) == 0) {
        buf_printf(out, "survive the loss of any one data centre");
    } else {
        buf_printf(out, "do not survive the loss of ");
        put_names(s, is_indispensable, " or ", out);
    }
}

/* ---- the report ---- */

static bool is_changing(const struct kv_datacenter *d)
{
    return d->replicas != d->target || d->retiring;
}

static void put_change(const struct kv_status *s, const struct kv_datacenter *d, struct buf *out)
{
    if (d->retiring)
        buf_printf(out, "\ndata centre %s is being retired", d->name);
    else if (datacenters_count(s))
        buf_printf(out, "\nthe replication factor of %s is changing from %u to %u", d->name, d->replicas,
                   d->target);
    else
        buf_printf(out, "\nthe replication factor is changing from %u to %u", d->replicas, d->target);
    buf_printf(out, "; kvcli status shows the progress");
}

void datacenters_put_lines(const struct kv_status *s, struct buf *out)
{
    if (!s->datacenters || !s->copy_count)
        return;
    for (uint32_t i = 0; i < datacenters_count(s); i++) {
        buf_printf(out, "\n");
        put_line(s, &s->datacenters->list[i], out);
    }
    if (datacenters_count(s)) {
        buf_printf(out, "\n");
        datacenters_put_global(s, out);
    }
    for (uint32_t i = 0; i < s->datacenters->count; i++)
        if (is_changing(&s->datacenters->list[i]))
            put_change(s, &s->datacenters->list[i], out);
}

static json_t *datacenter_json(const struct kv_status *s, const struct kv_datacenter *d)
{
    struct attendance a = attendance_of(s, d->name);
    struct buf text = {0};
    put_line(s, d, &text);
    json_t *o =
        json_pack("{s:s, s:i, s:i, s:b, s:i, s:i, s:b, s:i, s:i, s:b, s:I, s:b, s:s%}", "name", d->name,
                  "nodes", (int)a.members, "nodes_up", (int)a.up, "unreachable", is_lost(s, d), "replicas",
                  (int)d->replicas, "target", (int)d->target, "serves_locally", d->serves_locally,
                  "complete_replicas", (int)d->health.complete, "failures_tolerated", (int)tolerated(d),
                  "dispensable", d->health.dispensable, "lag_ms", (json_int_t)d->health.lag_ms, "lag_known",
                  lag_is_known(s, d), "text", text.data, text.len);
    buf_deinit(&text);
    return o;
}

void datacenters_add_json(const struct kv_status *s, json_t *health)
{
    bool changing = false;
    if (!s->datacenters || !s->copy_count)
        return;
    for (uint32_t i = 0; i < s->datacenters->count; i++)
        changing |= is_changing(&s->datacenters->list[i]);
    if (changing || datacenters_count(s))
        json_object_set_new(health, "replication_changing", json_boolean(changing));
    if (!datacenters_count(s))
        return;
    json_t *list = json_array();
    for (uint32_t i = 0; i < datacenters_count(s); i++)
        json_array_append_new(list, datacenter_json(s, &s->datacenters->list[i]));
    json_object_set_new(health, "datacenters", list);
    json_object_set_new(health, "survives_datacenter_loss",
                        json_boolean(count_where(s, is_indispensable) == 0));
}
