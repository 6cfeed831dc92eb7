/* /view: the cluster as kvcli watch sees it, and for one of cluster.sh also what is true: its processes, and the faults of
 * its network. Pages ask for it again and again; one round of questions to the nodes answers all that wait. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "report/watch.h"
#include "gate/lab/lab.h"
#include "gate/lab/lab_state.h"

#define ROUND_MS    400u /* from one round to the next, at least */
#define DRAW_MS     200u /* nodes that have not answered by then are shown as they were */
#define PATIENCE_MS 800u /* for one answer */

/* A connection that is slow or loses messages, one way. */
struct slow {
    uint32_t from, to; /* ids */
    uint32_t loss_percent;
    int32_t delay_ms;
};

#define SLOW_MAX 256u

struct viewer {
    struct gate *gate;
    struct watch_view view;
    struct list waiting; /* struct http_request */
    uv_timer_t timer;
    uint64_t begun_ms;
    uint32_t outstanding;
    struct slow slow[SLOW_MAX];
    uint32_t slow_count;
    struct injected faults;
    bool open;
};

/* A question on its way, and the node that it was sent to. */
struct question {
    struct viewer *viewer;
    uint32_t id;
    char name[64];
};

/* Rules for all members alike, of `kvcli fault`, are no single line's. */
static void add_slow(struct viewer *v, const struct kv_fault *rule, uint32_t to)
{
    uint32_t i = 0;
    bool drops = rule->kind == KV_FAULT_DROP;
    if ((!drops && rule->kind != KV_FAULT_DELAY) || !rule->from || !rule->percent)
        return;
    while (i < v->slow_count && (v->slow[i].from != rule->from || v->slow[i].to != to))
        i++;
    if (i == SLOW_MAX)
        return;
    if (i == v->slow_count)
        v->slow[v->slow_count++] = (struct slow){.from = rule->from, .to = to};
    if (drops)
        v->slow[i].loss_percent = rule->percent;
    else
        v->slow[i].delay_ms = rule->amount;
}

static const char *name_of(const struct viewer *v, uint32_t id)
{
    for (uint32_t i = 0; i < v->view.node_count; i++)
        if (v->view.nodes[v->view.order[i]].id == id)
            return v->view.nodes[v->view.order[i]].name;
    return NULL;
}

static json_t *view_summary(const struct viewer *v)
{
    struct summary summary = v->view.summary;
    if (watch_hub_is_silent(&v->view))
        summary_init_without_hub(&summary, v->view.hub, v->view.hub_is_alone);
    else if (v->view.heard_round + 1 < v->view.round)
        summary = (struct summary){.lines[SUMMARY_DATA] = "unknown, because no node answers"};
    summary_add_faults(&summary, v->faults);
    return summary_json(&summary);
}

static json_t *view_json(const struct viewer *v)
{
    json_t *o = watch_json(&v->view), *lines = json_array();
    struct lab_state lab;
    for (uint32_t i = 0; i < v->slow_count; i++) {
        const struct slow *s = &v->slow[i];
        const char *from = name_of(v, s->from), *to = name_of(v, s->to);
        if (from && to)
            json_array_append_new(lines, json_pack("{s:s, s:s, s:i, s:i}", "from", from, "to", to, "delay",
                                                   (int)s->delay_ms, "loss", (int)s->loss_percent));
    }
    json_object_set_new(o, "lines", lines);
    json_object_set_new(o, "summary", view_summary(v));
    if (v->gate->o->lab) {
        lab_state_read(v->gate->o->lab_dir, &lab);
        json_object_set_new(o, "lab", lab_state_json(&lab));
    }
    return o;
}

static void end_round(struct viewer *v)
{
    if (!v->open)
        return;
    v->open = false;
    uv_timer_stop(&v->timer);
    watch_round_end(&v->view);
    for (struct list *it; (it = list_pop_front(&v->waiting)) != NULL;) {
        struct http_request *q = container_of(it, struct http_request, waits);
        if (v->view.heard_round)
            http_answer_json(q, MHD_HTTP_OK, view_json(v));
        else
            http_fail(q, KV_E_NO_NODE, v->view.trouble, NULL);
    }
}

static void on_timer(uv_timer_t *timer)
{
    end_round(timer->data);
}

static void answered(struct question *q)
{
    struct viewer *v = q->viewer;
    free(q);
    if (--v->outstanding == 0)
        end_round(v);
}

static void on_status(const struct kv_status *s, void *arg)
{
    struct question *q = arg;
    if (s->status == KV_OK)
        watch_heard_status(&q->viewer->view, uv_hrtime() / 1000, s);
    else if (!q->id)
        watch_heard_nobody(&q->viewer->view, s->message);
    answered(q);
}

static void on_stats(const struct kv_stats *s, void *arg)
{
    struct question *q = arg;
    uint32_t slot = watch_find(&q->viewer->view, q->id, q->name);
    if (s->status == KV_OK && slot < WATCH_NODES_MAX)
        watch_heard_stats(&q->viewer->view, slot, uv_hrtime() / 1000, s);
    answered(q);
}

static void on_faults(const struct kv_faults *f, void *arg)
{
    struct question *q = arg;
    for (uint32_t i = 0; f->status == KV_OK && i < f->count; i++) {
        add_slow(q->viewer, &f->rules[i], q->id);
        injected_add(&q->viewer->faults, &f->rules[i]);
    }
    answered(q);
}

enum about { STATUS, STATS, FAULTS };

static int put_question(struct question *q, struct kv *kv, const struct kv_request *request, enum about about)
{
    static const struct kv_fault list = {.kind = KV_FAULT_LIST};
    switch (about) {
    case STATS: return kv_stats(kv, request, on_stats, q);
    case FAULTS: return kv_fault(kv, &list, request, on_faults, q);
    default: return kv_status(kv, request, on_status, q);
    }
}

/* `node`: the one to ask; NULL: any. */
static void ask(struct viewer *v, const struct watch_node *node, enum about about)
{
    struct kv_request request = {.timeout_ms = PATIENCE_MS, .via = node ? node->address : NULL};
    struct question *q = calloc(1, sizeof *q);
    if (!q)
        return;
    q->viewer = v;
    if (node) {
        q->id = node->id;
        memcpy(q->name, node->name, sizeof q->name);
    }
    int rc = put_question(q, v->gate->kv, &request, about);
    v->outstanding += rc == KV_OK;
    if (rc != KV_OK)
        free(q);
}

static void begin_round(struct viewer *v)
{
    v->open = true;
    v->begun_ms = uv_now(v->gate->loop);
    watch_round_begin(&v->view);
    v->slow_count = 0;
    v->faults = (struct injected){0};
    ask(v, NULL, STATUS); /* any may know members that those known so far do not name */
    for (uint32_t i = 0; i < v->view.node_count; i++) {
        const struct watch_node *n = &v->view.nodes[v->view.order[i]];
        ask(v, n, STATS);
        ask(v, n, STATUS);
        if (v->gate->o->lab)
            ask(v, n, FAULTS);
    }
    uv_timer_start(&v->timer, on_timer, DRAW_MS, 0);
}

void http_view(struct http_request *q)
{
    struct lab *lab = q->context;
    struct viewer *v = lab->viewer;
    uint64_t now = uv_now(q->gate->loop);
    if (!v->open && v->begun_ms && now < v->begun_ms + ROUND_MS && v->view.heard_round) {
        http_answer_json(q, MHD_HTTP_OK, view_json(v));
        return;
    }
    list_push_back(&v->waiting, &q->waits);
    if (!v->open)
        begin_round(v);
}

uint32_t viewer_member(const struct viewer *v, uint32_t number)
{
    char name[16];
    (void)snprintf(name, sizeof name, "n%u", number);
    for (uint32_t i = 0; i < v->view.node_count; i++)
        if (strcmp(v->view.nodes[v->view.order[i]].name, name) == 0)
            return v->view.nodes[v->view.order[i]].id;
    return 0;
}

struct viewer *viewer_make(struct gate *g)
{
    struct viewer *v = calloc(1, sizeof *v);
    if (!v)
        return NULL;
    v->gate = g;
    list_init(&v->waiting);
    watch_view_init(&v->view);
    uv_timer_init(g->loop, &v->timer);
    v->timer.data = v;
    uv_unref((uv_handle_t *)&v->timer);
    return v;
}
