#include "gate/peers/discovery.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/backoff.h"
#include "collection/pager/collector.h"
#include "gate/gate.h"
#include "gate/readiness.h"
#include "kv_gateway.h"

#define PROBE_INTERVAL_MS 2000u
#define PROBE_RETRY_MS \
    200u /* The first interval after a start or a failure. It doubles up to the normal one. */
#define PROBE_ISOLATED_MS  500u
#define REQUEST_TIMEOUT_MS 2000u
#define ISOLATED_AFTER_MS  3000u
#define ISOLATED_FAILURES  2u
#define RENEW_INTERVAL_MS  10000u
#define MEETING_POINTS     3u

struct failures {
    uint32_t count; /* In a row. */
    uint64_t first_ms;
};

/* A probe asks any node for the member list. A round then registers at the meeting points. */
struct probe {
    bool pending;
    uint64_t due_ms;
    uint32_t interval_ms;
    struct failures of_both, of_either; /* Probes that did not find both quorums, and that found neither. */
};

struct round {
    struct buf addresses; /* Of the nodes that are up, each followed by a NUL. */
    size_t next;          /* The offset of the first address that has not been tried. */
    uint32_t pending;
    uint64_t due_ms;
};

struct discovery {
    struct gate *gate;
    const struct discovery_calls *calls;
    void *arg;
    struct registration *self;
    struct buf registration; /* The encoding of `self`. */
    struct probe probe;
    struct round round;
    bool only_probes;
};

struct discovery *discovery_create(struct gate *g, struct registration *self,
                                   const struct discovery_calls *calls, void *arg)
{
    struct discovery *d = calloc(1, sizeof *d);
    if (!d || registration_encode(self, &d->registration) != KV_OK) {
        free(d);
        return NULL;
    }
    d->gate = g;
    d->self = self;
    d->calls = calls;
    d->arg = arg;
    d->probe.interval_ms = 0;
    return d;
}

void discovery_only_probe(struct discovery *d)
{
    d->only_probes = true;
}

void discovery_destroy(struct discovery *d)
{
    if (!d)
        return;
    buf_deinit(&d->registration);
    buf_deinit(&d->round.addresses);
    free(d);
}

static int register_at(struct discovery *d, const char *node, kv_status_fn done)
{
    struct kv_request request = {.timeout_ms = REQUEST_TIMEOUT_MS, .via = node};
    struct kv_registration registration = {d->registration.data, d->registration.len};
    return kv_register_gateway(d->gate->kv, registration, &request, done, d);
}

static void report_gateways(struct discovery *d, const struct kv_gateways *list)
{
    struct registration gateway;
    for (uint32_t i = 0; i < list->count; i++)
        if (registration_decode(bytes_of(list->registrations[i].data, list->registrations[i].len), &gateway))
            d->calls->found(d->arg, &gateway);
}

/* ---- Rounds ---- */

static void on_registered(const struct kv_status *status, void *arg);

static void try_next_node(struct discovery *d)
{
    struct round *r = &d->round;
    while (r->next < r->addresses.len) {
        const char *address = (const char *)r->addresses.data + r->next;
        r->next += strlen(address) + 1;
        if (register_at(d, address, on_registered) == KV_OK) {
            r->pending++;
            return;
        }
    }
}

static void on_registered(const struct kv_status *status, void *arg)
{
    struct discovery *d = arg;
    if (status->status == KV_OK && status->gateways->count)
        report_gateways(d, status->gateways);
    else if (status->status != KV_E_CLOSED)
        try_next_node(d);
    if (--d->round.pending == 0)
        d->calls->round_ended(d->arg);
}

/* In a cluster with a hub, the other nodes send clients to the hub. */
static bool is_meeting_point(const struct kv_status *status, const struct kv_member *member)
{
    return member->state == KV_ALIVE && *member->address &&
           (!*status->hub || strcmp(member->name, status->hub) == 0);
}

/* A round begins early when the list of nodes has changed, because the meeting points may have changed with it. */
static void begin_round(struct discovery *d, const struct kv_status *status)
{
    struct round *r = &d->round;
    struct buf addresses = {0};
    uint64_t now_ms = uv_now(d->gate->loop);
    if (r->pending)
        return;
    for (uint32_t i = 0; i < status->count; i++) {
        const char *address = status->members[i].address;
        if (is_meeting_point(status, &status->members[i]))
            (void)buf_append(&addresses, bytes_of(address, strlen(address) + 1));
    }
    bool due = now_ms >= r->due_ms || !bytes_eq(buf_bytes(&addresses), buf_bytes(&r->addresses));
    buf_deinit(&r->addresses);
    r->addresses = addresses;
    if (!due)
        return;
    r->next = 0;
    r->due_ms = now_ms + RENEW_INTERVAL_MS;
    for (uint32_t i = 0; i < MEETING_POINTS; i++)
        try_next_node(d);
}

/* ---- Probes ---- */

static void schedule_probe(struct discovery *d, uint32_t interval_max_ms)
{
    struct probe *p = &d->probe;
    p->interval_ms = backoff_next(PROBE_RETRY_MS, p->interval_ms, interval_max_ms);
    p->pending = false;
    p->due_ms = uv_now(d->gate->loop) + p->interval_ms;
}

/* Records the outcome of a probe, and returns whether the failures have lasted long enough to act on. */
static bool keeps_failing(struct failures *f, bool succeeded, uint64_t now_ms)
{
    f->count = succeeded ? 0 : f->count + 1;
    if (f->count == 1)
        f->first_ms = now_ms;
    return f->count > ISOLATED_FAILURES && now_ms - f->first_ms >= ISOLATED_AFTER_MS;
}

static void end_probe(struct discovery *d, bool found_both, bool found_either)
{
    uint64_t now_ms = uv_now(d->gate->loop);
    bool isolated = keeps_failing(&d->probe.of_both, found_both, now_ms);
    bool has_a_quorum = !keeps_failing(&d->probe.of_either, found_either, now_ms);
    if (found_both) {
        schedule_probe(d, PROBE_INTERVAL_MS);
        d->calls->health(d->arg, HEALTH_SERVING, has_a_quorum);
    } else {
        schedule_probe(d, isolated ? PROBE_ISOLATED_MS : PROBE_RETRY_MS);
        d->calls->health(d->arg, isolated ? HEALTH_ISOLATED : HEALTH_DOUBTFUL, has_a_quorum);
    }
}

/* The data centre decides which gateways are substitutes, so a gateway must know it before it registers. */
static bool may_register(const struct discovery *d)
{
    return !d->only_probes && (!d->gate->o->locality || *d->self->datacenter);
}

static void learn_datacenter(struct discovery *d)
{
    struct registration next = *d->self;
    struct buf encoded = {0};
    (void)snprintf(next.datacenter, sizeof next.datacenter, "%s", kv_own_datacenter(d->gate->kv));
    if (!d->gate->o->locality || strcmp(next.datacenter, d->self->datacenter) == 0 ||
        registration_encode(&next, &encoded) != KV_OK)
        return;
    buf_deinit(&d->registration);
    d->registration = encoded;
    *d->self = next;
    d->round.due_ms = 0;
}

/* Other partitions may still have their quorums, so this check never strands a gateway. A busy handle proves nothing. */
static void on_strict_checked(int status, bool served, void *arg)
{
    if (status == KV_E_OVERLOADED)
        schedule_probe(arg, PROBE_INTERVAL_MS);
    else
        end_probe(arg, served, true);
}

static void on_probed(const struct kv_status *status, void *arg)
{
    struct discovery *d = arg;
    if (status->status != KV_OK) {
        end_probe(d, false, false);
        d->round.due_ms = 0; /* The nodes may have restarted with empty directories. */
        return;
    }
    learn_datacenter(d);
    if (status->copy_count > 1)
        d->gate->majority = health_evaluate(status).majority;
    enum readiness readiness = gate_readiness(d->gate, status, NULL);
    if (readiness == READY_FOR_BOTH && d->gate->o->strict)
        gate_check_strict(d->gate, status, REQUEST_TIMEOUT_MS, on_strict_checked, d);
    else
        end_probe(d, readiness == READY_FOR_BOTH, readiness != READY_FOR_NEITHER);
    d->calls->answered(d->arg, status);
    if (!may_register(d))
        return;
    begin_round(d, status);
    if (status->gateways)
        report_gateways(d, status->gateways);
}

bool discovery_has_searched(const struct discovery *d)
{
    return d->probe.due_ms != 0 && d->round.pending == 0;
}

void discovery_tick(struct discovery *d)
{
    if (d->probe.pending || uv_now(d->gate->loop) < d->probe.due_ms)
        return;
    d->probe.pending = true;
    const struct kv_request request = {.timeout_ms = REQUEST_TIMEOUT_MS};
    int rc =
        may_register(d) ? register_at(d, NULL, on_probed) : kv_status(d->gate->kv, &request, on_probed, d);
    if (rc != KV_OK) /* A handle that is full of requests is busy, not isolated. */
        schedule_probe(d, PROBE_INTERVAL_MS);
}
