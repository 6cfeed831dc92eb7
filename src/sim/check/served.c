#include "sim/check/served.h"

#include <stdio.h>

#include "client/state.h"
#include "sim/world/internal.h"

#define SITES_MAX 3u

static void set_delay(struct sim *s, uint32_t from, uint32_t to, uint64_t most_us)
{
    struct sim_link *link = sim_link(s, from, to);
    link->delay_min_us = most_us - most_us / 4;
    link->delay_max_us = most_us;
}

void served_spread_out(struct sim *s, uint64_t seed)
{
    static const uint64_t round_trips_us[] = {2000, 40000, 120000, 300000, SERVED_ROUND_TRIP_MAX_US};
    struct prng prng;
    prng_init(&prng, seed ^ UINT64_C(0xd157a9ce));
    uint64_t round_trip_us =
        round_trips_us[prng_below(&prng, sizeof round_trips_us / sizeof round_trips_us[0])];
    uint32_t sites = prng_below(&prng, 2) ? SITES_MAX : s->config.nodes + 1;
    bool clients_are_near = prng_below(&prng, 3) == 0;
    for (uint32_t from = 0; from <= s->config.nodes; from++) {
        for (uint32_t to = 0; to <= s->config.nodes; to++) {
            bool near = from % sites == to % sites || (clients_are_near && (from == 0 || to == 0));
            set_delay(s, from, to, near ? 500 : round_trip_us / 2);
        }
    }
    sim_say(s, 0, "no faults; round trips of up to %llu ms between %s; clients are %s",
            (unsigned long long)(round_trip_us / 1000), sites == SITES_MAX ? "three sites" : "all nodes",
            clients_are_near ? "near every node" : "as far away");
}

bool served_allows_via(const struct sim *s)
{
    return !s->served.watching || !s->config.site_delay_us;
}

/* Each new ring ends the open rounds, and a strict put is a round while its replicas change. */
static bool has_met_ring_change(const struct sim *s, const struct client_request *r)
{
    bool is_write = r->done.op == CLIENT_PUT || r->done.op == CLIENT_DEL;
    bool is_round = r->done.op == CLIENT_UPDATE || (is_write && (r->flags & KV_STRICT));
    return is_round && s->rings.changed_us + r->done.result.us >= s->now_us;
}

/* The nodes leave the prelock of a slow command in place for longer than a request without KV_PATIENT waits. The seal with which
 * they begin its removal erases the mark of a prelock. */
static bool has_met_slow_command(struct sim *s, const struct client_request *r)
{
    if (r->done.op == CLIENT_SCAN || (r->flags & KV_PATIENT))
        return false;
    for (uint32_t i = 1; i <= s->config.nodes; i++) {
        const struct row *row = sim_store_row(sim_store(s, i), blob_bytes(r->key));
        struct lock lock;
        if (row && row_lock(row, &lock) && ((lock.txn.hlc & LOCK_TXN_PRELOCKS) || lock_is_sealed(&lock)) &&
            lock_grace_us(&lock, 0) >= TIMEOUT_DEFAULT_US)
            return true;
    }
    return false;
}

void served_judge(struct sim *s, struct client_done *done)
{
    static const char *const names[] = {[CLIENT_GET] = "get",
                                        [CLIENT_PUT] = "put",
                                        [CLIENT_DEL] = "delete",
                                        [CLIENT_UPDATE] = "conditional write",
                                        [CLIENT_CAUSAL] = "write of a mergeable key",
                                        [CLIENT_SCAN] = "scan"};
    if (!s->served.watching || s->served.failure[0] || done->op > CLIENT_SCAN)
        return;
    int status = done->op == CLIENT_SCAN ? done->scan.status : done->result.status;
    if (status != KV_E_TIMEOUT && status != KV_E_UNAVAILABLE && status != KV_E_NO_NODE &&
        status != KV_E_OVERLOADED)
        return;
    const struct client_request *r = container_of(done, struct client_request, done);
    if ((status == KV_E_TIMEOUT && has_met_ring_change(s, r)) ||
        (status == KV_E_UNAVAILABLE && has_met_slow_command(s, r)))
        return;
    (void)snprintf(s->served.failure, sizeof s->served.failure,
                   "at %.3f ms a %s ended as %s, although there was no fault: %s", (double)s->now_us / 1e3,
                   names[done->op], kv_error_word(status),
                   done->op == CLIENT_SCAN ? done->scan.message : done->result.message);
    sim_say(s, 0, "%s", s->served.failure);
    observe_violation(s, "served", NO_KEY, 0, 0);
}
