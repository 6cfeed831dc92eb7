/* See summary.h. */
#include "report/summary.h"

#include <stdio.h>

#include "app/human.h"
#include "report/health.h"
#include "report/health_datacenters.h"
#include "report/next_step.h"
#include "ring/recover.h"

const char *const SUMMARY_LABELS[SUMMARY_TOPICS] = {"data", "requests", "warning", "fault", "links", "next"};

#define SET_LINE(summary, topic, ...) (void)snprintf((summary)->lines[topic], SUMMARY_LINE_BYTES, __VA_ARGS__)

/* Moves the text into a line, and leaves the buffer empty. */
static void take_line(struct summary *summary, enum summary_topic topic, struct buf *text)
{
    SET_LINE(summary, topic, "%.*s", (int)text->len, text->len ? (const char *)text->data : "");
    buf_deinit(text);
    *text = (struct buf){0};
}

/* ---- Is the data safe? ---- */

/* A short line would hide the conditions on which the counts hold in these states. */
static bool needs_full_report(struct data_health h)
{
    return h.state != DATA_WHOLE && h.state != DATA_DEGRADED;
}

static void put_stranded(const struct kv_status *s, bool rest_is_safe, struct buf *out)
{
    struct buf names = {0};
    char label[HEALTH_LABEL_BYTES];
    for (uint32_t i = 0; i < s->count; i++) {
        if (!health_is_silent_replica(&s->members[i]))
            continue;
        health_label(s, i, label);
        health_list_label(label, &names);
    }
    if (names.len)
        buf_printf(out,
                   rest_is_safe ? ", except any write that reached only %s"
                                : "; any write that reached only %s is unavailable",
                   (const char *)names.data);
    buf_deinit(&names);
}

static void put_data(const struct kv_status *s, struct data_health h, struct buf *out)
{
    if (h.fewest == 0) {
        buf_printf(out, "at risk; some keys may be unreadable until more nodes are ready");
        return;
    }
    if (h.margin == 0)
        buf_printf(out, "at risk if a node dies");
    else /* No node knows what a forced recovery has lost. */
        buf_printf(out, "%ssafe on %s%u replicas",
                   s->epoch >= RING_GENERATION_EPOCHS ? "what is stored now is " : "",
                   h.state == DATA_WHOLE ? "" : "at least ", h.margin + 1);
    if (h.strands_writes)
        put_stranded(s, h.margin > 0, out);
    else if (h.margin)
        buf_printf(out, "; it survives the loss of any %u running %s", h.margin,
                   human_word(h.margin, "node", "nodes"));
    else
        buf_printf(out, "; %s only 1 replica", h.replicas == 1 ? "every key has" : "some keys may have");
}

/* ---- Which requests work? ---- */

static void put_local_quorums(const struct kv_status *s, struct buf *out)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < datacenters_count(s); i++) {
        const struct kv_datacenter *d = &s->datacenters->list[i];
        if (d->serves_locally &&
            quorums_readiness(s, (struct demand){.datacenter = d->name}, NULL) == READY_FOR_BOTH)
            buf_printf(out, "%s%s", count++ ? ", " : "; local quorums work in ", d->name);
    }
}

static void put_requests(const struct kv_status *s, struct data_health h, struct buf *out)
{
    if (h.state == DATA_UNKNOWN || h.state == DATA_RESTORING)
        return; /* The full report covers the requests. */
    enum readiness ready = quorums_readiness(s, (struct demand){0}, NULL);
    bool all_work = ready == READY_FOR_BOTH && h.fewest > 0 && quorums_strict_margin(s) >= 0;
    if (all_work)
        buf_printf(out, "all kinds work");
    else if (ready == READY_FOR_BOTH)
        buf_printf(out, "%s; strict and conditional requests may fail",
                   h.fewest ? "put and get work" : "put works; get may fail");
    else if (ready == READY_FOR_ONE)
        buf_printf(out, "get works; writes fail, because too few nodes have free disk space");
    else
        buf_printf(out, "put and get fail, because they need %u nodes", h.majority);
    if (!all_work)
        put_local_quorums(s, out);
    else if (s->hub && *s->hub)
        buf_printf(out, " while the hub, %s, is up", s->hub);
}

/* ---- What is the next step? ---- */

static void put_next(const struct kv_status *s, struct buf *out)
{
    struct next_step step = next_step_of(s);
    struct buf list = {0};
    next_step_names(s, step.action, ", ", &list);
    const char *names = list.len ? (const char *)list.data : NULL;
    if (step.action == NEXT_ADD)
        buf_printf(out, "Add a node, because there are fewer members than replicas");
    else if (!names)
        buf_printf(out, "%s", s->advice ? s->advice : "");
    else if (step.action == NEXT_WAIT)
        buf_printf(out, "Wait a few seconds while the nodes check on %s", names);
    else if (step.action == NEXT_MAKE_ROOM)
        buf_printf(out, "Free disk space on %s", names);
    else
        buf_printf(out, "%s %s", step.action == NEXT_RENEW ? "Renew the certificate of" : "Bring back",
                   names);
    buf_deinit(&list);
}

/* ---- The summary ---- */

void summary_init(struct summary *summary, const struct kv_status *s)
{
    struct data_health h = health_evaluate(s);
    struct buf text = {0};
    *summary = (struct summary){.has_status = true};
    put_requests(s, h, &text);
    take_line(summary, SUMMARY_REQUESTS, &text);
    if (needs_full_report(h)) {
        health_text(s, &text);
    } else {
        health_warnings(s, &text);
        take_line(summary, SUMMARY_WARNING, &text);
        put_data(s, h, &text);
    }
    take_line(summary, SUMMARY_DATA, &text);
    put_next(s, &text);
    take_line(summary, SUMMARY_NEXT, &text);
}

void summary_init_without_hub(struct summary *summary, const char *hub, bool is_alone)
{
    *summary = (struct summary){0};
    SET_LINE(summary, SUMMARY_DATA, "unknown, because the hub, %s, does not answer", hub);
    SET_LINE(summary, SUMMARY_REQUESTS, "%s", is_alone ? "all fail" : "those of new clients fail");
    SET_LINE(summary, SUMMARY_NEXT, "Bring back %s", hub);
}

void summary_add_partition(struct summary *summary, struct bytes names, const char *witness)
{
    struct buf text = {0};
    SET_LINE(summary, SUMMARY_DATA, "the replicas may differ, because %s cannot reach %.*s", witness,
             (int)names.len, (const char *)names.data);
    if (*summary->lines[SUMMARY_REQUESTS])
        buf_printf(&text, "through %s, %s", witness, summary->lines[SUMMARY_REQUESTS]);
    take_line(summary, SUMMARY_REQUESTS, &text);
    SET_LINE(summary, SUMMARY_NEXT, "Repair the network");
}

void injected_add(struct injected *all, const struct kv_fault *rule)
{
    if (rule->kind == KV_FAULT_DROP && rule->from && rule->percent == 100)
        all->cuts_links = true;
    else if (rule->kind < KV_FAULT_CLEAR)
        all->kinds |= 1U << rule->kind;
}

void summary_add_faults(struct summary *summary, struct injected faults)
{
    static const char *const WORDS[KV_FAULT_CLEAR] = {[KV_FAULT_DROP] = "message loss",
                                                      [KV_FAULT_DELAY] = "message delay",
                                                      [KV_FAULT_DUPLICATE] = "message duplication",
                                                      [KV_FAULT_DISK] = "slow disk",
                                                      [KV_FAULT_SKEW] = "clock skew"};
    struct buf text = {0};
    if (faults.cuts_links)
        SET_LINE(summary, SUMMARY_LINKS, "some are cut by injected faults");
    if (!faults.kinds)
        return;
    for (uint32_t kind = KV_FAULT_DROP; kind < KV_FAULT_CLEAR; kind++)
        if (faults.kinds & 1U << kind)
            buf_printf(&text, "%s%s", text.len ? ", " : "injected ", WORDS[kind]);
    buf_printf(&text, "; 'kvcli fault list' shows the rules");
    take_line(summary, SUMMARY_FAULT, &text);
    if (!summary->has_status)
        return;
    /* Even a missing quorum is uncertain, because the fault may isolate only the node that has reported it. */
    SET_LINE(summary, SUMMARY_REQUESTS, "any kind may be slow or fail while a fault is injected");
    SET_LINE(summary, SUMMARY_NEXT, "To end the injected faults, run: kvcli fault clear");
}

json_t *summary_json(const struct summary *summary)
{
    json_t *lines = json_array();
    for (uint32_t topic = 0; topic < SUMMARY_TOPICS; topic++)
        if (*summary->lines[topic])
            json_array_append_new(lines,
                                  json_sprintf("%s: %s", SUMMARY_LABELS[topic], summary->lines[topic]));
    return lines;
}
