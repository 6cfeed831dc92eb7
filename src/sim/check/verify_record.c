/* The invariants that are checked on the record of a run, without running the cluster any further. */
#include "sim/describe.h"
#include "sim/run_internal.h"

typedef int (*checker)(const struct history *h, const struct check_options *o, struct check_report *out);

/* Unlike check_text, which quotes the nanoseconds of a history file, this uses the milliseconds of traces and diagrams. */
static void describe_violation(const struct history *h, const struct check_violation *v, struct buf *out)
{
    struct bytes key = history_names_text(&h->keys, v->key);
    text_printf(out, "for the key \"%.*s\", %s\n", (int)key.len, (const char *)key.data,
                check_rule_text(v->rule));
    for (uint32_t i = 0; i < v->count; i++) {
        const struct history_op *op = &h->ops[v->ops[i]];
        text_printf(out, "    ");
        KV_ASSERT(history_action_text(h, v->ops[i], out) == KV_OK);
        if (op->ttl_ns)
            text_printf(out, ", TTL %.0f ms", (double)op->ttl_ns / 1e6);
        if (!op->final)
            text_printf(out, ", %.3f to %.3f ms", (double)op->start_ns / 1e6, (double)op->end_ns / 1e6);
        text_printf(out, "\n");
    }
}

static void check(struct run *r, const struct history *h, const char *invariant, checker check_it)
{
    uint64_t error_ns = workload_clock_error_ns(r->workload);
    struct check_options options = {.skew_ns = error_ns, .expiry_slack_ns = error_ns, .blank = true};
    struct check_report report;
    KV_ASSERT(check_it(h, &options, &report) == KV_OK);
    r->result->judged += report.judged;
    if (!report.found)
        return;
    const struct check_violation *first = &report.shown[0];
    observe_violation(r->sim, invariant, history_names_text(&h->keys, first->key), 0, 0);
    for (uint32_t i = 0; i < first->count; i++) {
        const struct history_op *op = &h->ops[first->ops[i]];
        observe_offender(r->sim, op->final ? 0 : op->client, op->start_ns / 1000);
    }
    struct buf text = {0};
    describe_violation(h, first, &text);
    run_violated(r, invariant, "%.*s    (violations in this run: %llu)", (int)text.len,
                 (const char *)text.data, (unsigned long long)report.found);
    buf_deinit(&text);
}

void run_verify_history(struct run *r)
{
    struct history safe, kept;
    workload_history(r->workload, false, &safe);
    workload_history(r->workload, true, &kept);
    check(r, &kept, "durable", check_durable);
    check(r, &safe, "linear", check_linear);
    check(r, &safe, "own", check_own);
    check(r, &safe, "absent", check_absent);
    history_deinit(&safe);
    history_deinit(&kept);
}

void run_verify_scans(struct run *r)
{
    struct bytes missed;
    uint64_t start_ns;
    r->result->judged += workload_scans(r->workload, &missed, &start_ns);
    if (!missed.data)
        return;
    observe_violation(r->sim, "scanned", missed, 0, 0);
    run_violated(r, "scanned",
                 "a complete scan that began at %.3f ms missed %.*s, whose put was acknowledged earlier",
                 (double)start_ns / 1e6, (int)missed.len, (const char *)missed.data);
}

static void verify_never(struct run *r, const struct table *seen, const char *invariant, const char *what)
{
    for (size_t i = 0; i < seen->count; i++) {
        const struct record *at = &seen->records[i];
        observe_violation(r->sim, invariant, at->at.key, 0, 0);
        run_violated(r, invariant, "for the key \"%.*s\", %s (t=%lld)", (int)at->at.key.len,
                     (const char *)at->at.key.data, what,
                     (long long)hlc_to_ms(at->stamp.hlc) - (long long)SIM_WALL_MS);
    }
}

static void verify_kept(struct run *r)
{
    const struct undone_put *u = &r->witness.undone;
    if (!u->key.len)
        return;
    observe(r->sim, (struct sim_event){.type = SIM_VIOLATION,
                                       .text = "kept",
                                       .key = buf_bytes(&u->key),
                                       .party = u->node,
                                       .row = &(struct row){.stamp = u->put},
                                       .amount = (int64_t)u->at_us});
    struct buf versions = {0};
    describe_timestamp(u->put, &versions);
    text_printf(&versions, " in favour of %s",
                stamp_is_zero(u->kept) ? "a row without a value" : "the older version ");
    if (!stamp_is_zero(u->kept))
        describe_timestamp(u->kept, &versions);
    run_violated(r, "kept", "at %.3f ms, n%u discarded the put of \"%.*s\" with version %s",
                 (double)u->at_us / 1e3, u->node, (int)u->key.len, (const char *)u->key.data,
                 (const char *)versions.data);
    buf_deinit(&versions);
}

static void verify_witness(struct run *r)
{
    const char *unsettled = workload_unsettled(r->workload);
    if (unsettled)
        run_violated(r, "settled", "%s", unsettled);
    verify_never(r, &r->witness.risen, "risen",
                 "a tombstone was collected, and then a node stored an older version");
    verify_never(r, &r->witness.twins, "stamped", "one put has two timestamps");
    verify_kept(r);
    if (r->witness.bad_drop.why)
        run_violated(r, "dropped", "n%u dropped payloads although %s", r->witness.bad_drop.node,
                     r->witness.bad_drop.why);
}

void run_verify_safety(struct run *r)
{
    verify_witness(r);
    run_verify_nodes(r);
}

void run_verify_nodes(struct run *r)
{
    const char *why;
    if (sim_two_rings(r->sim))
        run_violated(r, "ring", "nodes adopted two different rings for epoch %llu",
                     (unsigned long long)sim_two_rings(r->sim));
    if (sim_eviction_loop(r->sim))
        run_violated(r, "ring", "the eviction of n%u is begun and undone without end",
                     sim_eviction_loop(r->sim));
    if (sim_crossed(r->sim))
        run_violated(r, "crossed",
                     "n%u answered a request although its ring epoch differed from the request's",
                     sim_crossed(r->sim));
    if (sim_gullible(r->sim))
        run_violated(r, "members", "n%u replaced its view of a member with an older incarnation",
                     sim_gullible(r->sim));
    if (sim_backwards(r->sim))
        run_violated(r, "clock", "the hybrid logical clock of n%u went backwards", sim_backwards(r->sim));
    uint32_t failed = sim_failed(r->sim, &why);
    if (failed)
        run_violated(r, "alive", "n%u exited: %s", failed, why);
}
