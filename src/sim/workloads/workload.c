#include "sim/world/rings.h"
#include "sim/workloads/workload.h"

#include <stdio.h>
#include <stdlib.h>

#include "sim/check/settled.h"
#include "sim/workloads/updated.h"
#include "sim/workloads/workload_state.h"

#define AT_A_TIME         4u                /* requests of one client */
#define MORTALS_AT_A_TIME 4u                /* the latest keys that are deleted, and then left alone */
#define SWEEP_US          UINT64_C(4000000) /* at most, between two scans */
#define SWEEP_PAGE        16u               /* keys */

/* ---- the record ---- */

static struct act *new_deed(struct workload *w)
{
    if (w->count == w->cap) {
        w->cap = w->cap ? 2 * w->cap : 256;
        w->ops = sim_must(realloc(w->ops, w->cap * sizeof *w->ops));
    }
    struct act *op = sim_must(calloc(1, sizeof *op));
    op->workload = w;
    w->ops[w->count++] = op;
    return op;
}

static uint32_t number_of(struct workload *w, struct history_names *names, struct bytes text)
{
    uint32_t number;
    KV_ASSERT(history_names_add(names, text, &number) == KV_OK);
    if (names == &w->keys && number >= w->losses_cap) {
        size_t cap = w->losses_cap ? 2 * w->losses_cap : 256;
        w->losses = sim_must(realloc(w->losses, cap * sizeof *w->losses));
        memset(w->losses + w->losses_cap, 0, (cap - w->losses_cap) * sizeof *w->losses);
        w->losses_cap = cap;
    }
    return number;
}

static uint8_t outcome_of(const struct act *op, const struct kv_result *r)
{
    if (r->status == KV_OK)
        return HISTORY_OK;
    if (op->seen.kind != HISTORY_GET)
        return r->unknown ? HISTORY_UNKNOWN : HISTORY_REFUSED;
    return r->status == KV_E_NOT_FOUND && r->proven ? HISTORY_OK : HISTORY_UNKNOWN;
}

/* ---- what was told, looked up ---- */

static void look(struct workload *w, const struct act *op)
{
    struct bytes key = history_names_text(&w->keys, op->seen.key);
    struct settled found;
    if (w->unsettled[0] || !op->seen.strict || stamp_is_zero(op->stamp) || w->losses[op->seen.key].void_ns ||
        !settled_broken(w->sim, key, op->stamp, &found))
        return;
    char when[48] = "", ring[48] = "";
    if (w->sim->now_us != op->seen.end_ns / 1000)
        snprintf(when, sizeof when, "at %.3f ms ", (double)w->sim->now_us / 1e3);
    if (sim_ring(w->sim)->value.epoch > 1)
        snprintf(ring, sizeof ring, " in the ring of epoch %llu", (unsigned long long)found.epoch);
    char holders[24] = "none";
    if (found.have)
        snprintf(holders, sizeof holders, "only %u", found.have);
    snprintf(w->unsettled, sizeof w->unsettled,
             "a strict %s of \"%.*s\" returned at %.3f ms, but %sits value is on the disks of %s of the %u "
             "replicas%s",
             op->seen.kind == HISTORY_PUT   ? "put"
             : op->seen.kind == HISTORY_DEL ? "delete"
                                            : "get",
             (int)key.len, (const char *)key.data, (double)op->seen.end_ns / 1e6, when, holders, found.homes,
             ring);
    observe_violation(w->sim, "settled", key, 0, 0);
    observe_offender(w->sim, op->seen.client, op->seen.start_ns / 1000);
    sim_say(w->sim, 0, "%s", w->unsettled);
}

static void note_factor(struct act *op, uint32_t homes)
{
    op->least_homes = homes < op->least_homes ? homes : op->least_homes;
}

void workload_look(struct workload *w)
{
    uint32_t homes = sim_least_homes(w->sim);
    for (uint32_t i = 0; i < w->count; i++) {
        note_factor(w->ops[i], homes);
        look(w, w->ops[i]);
    }
}

const char *workload_unsettled(const struct workload *w)
{
    return w->unsettled[0] ? w->unsettled : NULL;
}

static const char *const kinds[] = {"get", "put", "del"};

static void tell(struct act *op, const struct kv_result *r)
{
    struct workload *w = op->workload;
    struct bytes key = history_names_text(&w->keys, op->seen.key);
    struct bytes value =
        op->seen.value == HISTORY_ABSENT ? bytes_str("") : history_names_text(&w->values, op->seen.value);
    sim_say(w->sim, 0,
            "client %u: %s %.*s %.*s%s: %s%s, began at %.6f, asked %u acked %u needed %u hinted %u, %u tries",
            op->seen.client, kinds[op->seen.kind], (int)key.len, (const char *)key.data, (int)value.len,
            (const char *)value.data, op->seen.strict ? " strict" : "", kv_error_word(r->status),
            r->unknown ? " (unknown)" : "", (double)op->seen.start_ns / 1e9, r->asked, r->acked, r->needed,
            r->hinted, r->attempts);
}

static void on_result(const struct kv_result *r, void *arg)
{
    struct act *op = arg;
    struct workload *w = op->workload;
    op->done = true;
    note_factor(op, sim_least_homes(w->sim));
    op->seen.end_ns = w->sim->now_us * 1000;
    op->seen.outcome = outcome_of(op, r);
    if (op->seen.kind == HISTORY_GET && r->status == KV_OK)
        op->seen.value = number_of(w, &w->values, bytes_of(r->value, r->value_len));
    w->pending--;
    w->ok += r->status == KV_OK || r->status == KV_E_NOT_FOUND;
    bool two_rounds = op->seen.strict && op->seen.kind != HISTORY_GET;
    if (r->attempts > (two_rounds ? 2 : 1))
        w->sim->tally.counts[TALLY_RETRY]++;
    sim_note(w->sim, op->seen.key, (uint64_t)(int64_t)r->status);
    if (w->sim->config.log)
        tell(op, r);
    if (op->seen.outcome == HISTORY_OK)
        op->stamp = (struct stamp){r->stamp.hlc, r->stamp.origin};
    look(w, op);
    if (op->seen.kind != HISTORY_GET && r->status == KV_OK)
        health_judge_acknowledged(w->sim->health, workload_key(w, op->seen.key),
                                  (struct stamp){r->stamp.hlc, r->stamp.origin});
    if (!op->answer)
        return;
    op->answer->done = true;
    op->answer->status = r->status;
    op->answer->unknown = r->unknown;
    op->answer->proven = r->proven;
    KV_ASSERT(buf_set(&op->answer->value, bytes_of(r->value, r->value_len)) == KV_OK);
    KV_ASSERT(buf_append_byte(&op->answer->value, 0) == KV_OK);
    op->answer->value.len--;
}

static void submit(struct user *u, const struct workload_ask *ask, struct workload_answer *answer)
{
    struct workload *w = u->workload;
    struct act *op = new_deed(w);
    op->answer = answer;
    op->quorum = ask->w;
    op->least_homes = sim_least_homes(w->sim);
    op->seen = (struct history_op){
        .start_ns = w->sim->now_us * 1000,
        .ttl_ns = ask->ttl_ms * 1000000,
        .key = number_of(w, &w->keys, bytes_str(ask->key)),
        .value = HISTORY_ABSENT,
        .client = ask->final ? HISTORY_NOBODY : u->number,
        .kind = (uint8_t)ask->kind,
        .strict = ask->strict && !ask->r,
        .final = ask->final,
    };
    if (ask->kind == HISTORY_PUT)
        op->seen.value = number_of(w, &w->values, bytes_str(ask->value));
    struct kv_request request = {
        .r = ask->r,
        .w = ask->w,
        .flags = ask->strict ? KV_STRICT : 0,
        .timeout_ms = ask->timeout_ms,
        .ttl_ms = ask->ttl_ms,
        .via = ask->via,
    };
    static const enum client_op ops[] = {CLIENT_GET, CLIENT_PUT, CLIENT_DEL};
    struct client_order order = {
        .op = ops[ask->kind],
        .key = bytes_str(ask->key),
        .value = ask->kind == HISTORY_PUT ? bytes_str(ask->value) : (struct bytes){NULL, 0},
        .request = &request,
        .callback.result = on_result,
        .arg = op,
    };
    w->pending++;
    if (u->number && w->sim->config.record) {
        struct plan_step step = {.at_us = w->sim->now_us,
                                 .action = (enum plan_action)ask->kind,
                                 .client = u->number,
                                 .strict = ask->strict,
                                 .ttl_ms = (uint32_t)ask->ttl_ms};
        (void)snprintf(step.key, sizeof step.key, "%s", ask->key);
        plan_append(w->sim->config.record, step);
    }
    KV_ASSERT(sim_kv_submit(u->kv, &order) == KV_OK);
}

void workload_perform(struct workload *w, const struct plan_step *step, const char *value)
{
    struct user *u = &w->users[step->client];
    struct workload_ask ask = {.kind = (enum history_kind)step->action,
                               .key = step->key,
                               .value = value,
                               .strict = step->strict,
                               .ttl_ms = step->ttl_ms};
    w->on = true;
    if (step->action == PLAN_UPDATE)
        updated_perform(w->updated, u->kv, step);
    else if (step->action != PLAN_SCANS)
        submit(u, &ask, NULL);
    else if (!w->sweep.running)
        sim_schedule(w->sim, &w->sweep.timer, w->sim->now_us);
}

void workload_ask(struct workload *w, const struct workload_ask *ask, struct workload_answer *out)
{
    out->done = false;
    submit(&w->users[0], ask, out);
}

/* ---- what they do ---- */

static void ask_register(struct user *u, const char *kind, uint32_t keys, bool strict_gets, bool strict_puts)
{
    struct sim *s = u->workload->sim;
    char key[32], value[32];
    uint32_t one = (uint32_t)prng_below(&s->prng, keys), other = (uint32_t)prng_below(&s->prng, keys);
    snprintf(key, sizeof key, "%s-%u", kind, one < other ? one : other); /* some are hotter than others */
    snprintf(value, sizeof value, "c%u-%u", u->number, ++u->values);
    uint32_t dice = (uint32_t)prng_below(&s->prng, 20);
    struct workload_ask ask = {.key = key, .value = value};
    ask.kind = dice < 9 ? HISTORY_GET : dice < 18 ? HISTORY_PUT : HISTORY_DEL;
    ask.strict = ask.kind == HISTORY_GET ? strict_gets : strict_puts;
    submit(u, &ask, NULL);
}

static void ask_ttl(struct user *u)
{
    struct sim *s = u->workload->sim;
    char key[32], value[32];
    snprintf(key, sizeof key, "ttl-%u", (unsigned)prng_below(&s->prng, 6));
    snprintf(value, sizeof value, "c%u-%u", u->number, ++u->values);
    struct workload_ask ask = {.key = key, .value = value, .strict = prng_below(&s->prng, 2)};
    ask.kind = prng_below(&s->prng, 5) < 3 ? HISTORY_GET : HISTORY_PUT;
    if (ask.kind == HISTORY_PUT)
        ask.ttl_ms = sim_between(s, 500, 8000);
    submit(u, &ask, NULL);
}

/* A new key, or one of the latest: deleted by any client, through any node, and looked for afterwards. All
 * that is done to an odd one is strict, so that its delete is known to be the later one. */
static void ask_mortal(struct user *u)
{
    struct workload *w = u->workload;
    struct sim *s = w->sim;
    char key[32], value[32];
    uint32_t dice = (uint32_t)prng_below(&s->prng, 10),
             back = (uint32_t)prng_below(&s->prng, MORTALS_AT_A_TIME);
    bool birth = dice < 4 || w->mortals <= back;
    uint32_t number = birth ? ++w->mortals : w->mortals - back;
    snprintf(key, sizeof key, "gone-%u", number);
    snprintf(value, sizeof value, "c%u-%u", u->number, ++u->values);
    struct workload_ask ask = {.key = key, .value = value, .strict = number % 2};
    ask.kind = birth ? HISTORY_PUT : dice < 8 ? HISTORY_DEL : HISTORY_GET;
    submit(u, &ask, NULL);
}

static void ask_member(struct user *u)
{
    struct workload *w = u->workload;
    char key[32], value[32];
    snprintf(key, sizeof key, "set-%u", ++w->members);
    snprintf(value, sizeof value, "c%u-%u", u->number, ++u->values);
    bool strict = w->members % 2;
    submit(u, &(struct workload_ask){.kind = HISTORY_PUT, .key = key, .value = value, .strict = strict},
           NULL);
}

static void fire_user(struct sim *s, struct sim_timer *t)
{
    struct user *u = container_of(t, struct user, timer);
    struct workload *w = u->workload;
    if (!w->on || w->begun >= w->limit)
        return;
    sim_schedule(s, t, s->now_us + sim_between(s, 0, 2 * w->gap_us));
    if (sim_kv_pending(u->kv) >= AT_A_TIME)
        return;
    w->begun++;
    uint32_t dice = (uint32_t)prng_below(&s->prng, 29);
    if (dice < 8)
        ask_register(u, "reg", 4, true, true);
    else if (dice < 12)
        ask_register(u, "any", 6, false, false);
    else if (dice < 14)
        ask_register(u, "mix", 4, prng_below(&s->prng, 2), false);
    else if (dice < 17)
        ask_ttl(u);
    else if (dice < 20)
        ask_member(u);
    else if (dice < 24)
        ask_mortal(u);
    else
        updated_ask(w->updated, u->kv, u->number);
}

/* ---- scans ---- */

/* The complete scans take turns among keys that stay, that are deleted, and that expire. */
static struct bytes scan_prefix(size_t number)
{
    static const char *const PREFIXES[] = {"set-", "gone-", "set-", "reg-", "set-", "ttl-"};
    return bytes_str(PREFIXES[number % (sizeof PREFIXES / sizeof *PREFIXES)]);
}

static void sweep_end(struct sweep *v, bool complete)
{
    struct workload *w = v->workload;
    v->running = false;
    if (!complete) {
        free(v->seen);
    } else {
        w->swept = sim_must(realloc(w->swept, (w->swept_count + 1) * sizeof *w->swept));
        w->swept[w->swept_count++] = (struct swept){.start_ns = v->start_ns,
                                                    .end_ns = w->sim->now_us * 1000,
                                                    .seen = v->seen,
                                                    .seen_count = v->seen_count};
    }
    v->seen = NULL;
    v->seen_count = 0;
}

static void on_page(const struct kv_scan_page *page, void *arg)
{
    struct sweep *v = arg;
    struct workload *w = v->workload;
    w->pending--;
    for (uint32_t i = 0; i < page->count; i++) {
        struct bytes key = bytes_of(page->entries[i].key, page->entries[i].key_len);
        uint32_t number = history_names_find(&w->keys, key);
        if (number < v->seen_count)
            v->seen[number] = true; /* those that came later are not looked for */
    }
    bool complete = page->status == KV_OK && page->complete;
    v->after_token = page->next.token;
    KV_ASSERT(buf_set(&v->after, bytes_of(page->next.key, page->next.key_len)) == KV_OK);
    sim_note(w->sim, page->count, (uint64_t)(int64_t)page->status);
    if (!complete || page->done)
        sweep_end(v, complete);
    uint64_t pause_us = v->running ? 1 : sim_between(w->sim, 0, SWEEP_US);
    sim_schedule(w->sim, &v->timer, w->sim->now_us + pause_us);
}

static void sweep_begin(struct sweep *v)
{
    struct workload *w = v->workload;
    v->running = true;
    v->start_ns = w->sim->now_us * 1000;
    v->after_token = 0;
    buf_clear(&v->after);
    v->seen_count = w->keys.count;
    v->seen = sim_must(calloc(v->seen_count + 1, sizeof *v->seen));
}

static void fire_sweep(struct sim *s, struct sim_timer *t)
{
    struct sweep *v = container_of(t, struct sweep, timer);
    (void)s;
    if (!v->workload->on && !v->running)
        return;
    if (!v->running)
        sweep_begin(v);
    struct kv_request request = {.flags = KV_STRICT};
    struct client_order order = {
        .op = CLIENT_SCAN,
        .key = scan_prefix(v->workload->swept_count),
        .after = {.token = v->after_token, .key = v->after.data, .key_len = v->after.len},
        .limit = SWEEP_PAGE,
        .request = &request,
        .callback.scan = on_page,
        .arg = v,
    };
    v->workload->pending++;
    KV_ASSERT(sim_kv_submit(v->kv, &order) == KV_OK);
}

/* A scan, in terms of the history's keys. */
static uint64_t judge_scan(const struct workload *w, const struct history *h, const struct swept *v,
                           uint32_t *missed)
{
    bool *seen = sim_must(calloc(h->keys.count + 1, sizeof *seen));
    for (uint32_t k = 0; k < h->keys.count; k++) {
        uint32_t key = history_names_find(&w->keys, history_names_text(&h->keys, k));
        seen[k] = (key < v->seen_count && v->seen[key]) || workload_is_void(w, key, v->end_ns);
    }
    struct history_scan scan = {.start_ns = v->start_ns,
                                .end_ns = v->end_ns,
                                .expiry_slack_ns = workload_clock_error_ns(w),
                                .prefix = scan_prefix((size_t)(v - w->swept)),
                                .seen = seen};
    uint64_t judged = check_scanned(h, &scan, missed);
    free(seen);
    return judged;
}

uint64_t workload_scans(const struct workload *w, struct bytes *missed, uint64_t *start_ns)
{
    struct history h;
    uint64_t judged = 0;
    uint32_t key = HISTORY_NO_NAME;
    workload_history(w, false, &h);
    for (uint32_t i = 0; i < w->swept_count && key == HISTORY_NO_NAME; i++) {
        *start_ns = w->swept[i].start_ns;
        judged += judge_scan(w, &h, &w->swept[i], &key);
    }
    *missed = (struct bytes){NULL, 0};
    if (key != HISTORY_NO_NAME) /* as this knows it: the history does not live on */
        *missed =
            history_names_text(&w->keys, history_names_find(&w->keys, history_names_text(&h.keys, key)));
    history_deinit(&h);
    return judged;
}

/* ---- create and destroy ---- */

struct workload *workload_create(struct sim *s, uint32_t clients, uint32_t ops, uint64_t us)
{
    struct workload *w = sim_must(calloc(1, sizeof *w));
    KV_ASSERT(clients <= PLAN_CLIENTS_MAX);
    w->sim = s;
    w->user_count = clients;
    w->limit = ops;
    w->gap_us = ops ? us * (clients ? clients : 1) / ops : us;
    for (uint32_t i = 0; i <= clients; i++) {
        w->users[i] = (struct user){.workload = w, .number = i, .kv = sim_kv_create(s)};
        w->users[i].timer = (struct sim_timer){.fire = fire_user, .embedded = true};
    }
    w->updated = updated_create(s);
    w->sweep = (struct sweep){.workload = w, .kv = sim_kv_create(s)};
    w->sweep.timer = (struct sim_timer){.fire = fire_sweep, .embedded = true};
    return w;
}

void workload_destroy(struct workload *w)
{
    if (!w)
        return;
    for (uint32_t i = 0; i <= w->user_count; i++) {
        sim_cancel(w->sim, &w->users[i].timer);
        sim_kv_destroy(w->users[i].kv);
    }
    sim_cancel(w->sim, &w->sweep.timer);
    sim_kv_destroy(w->sweep.kv);
    updated_destroy(w->updated);
    free(w->sweep.seen);
    buf_deinit(&w->sweep.after);
    for (uint32_t i = 0; i < w->swept_count; i++)
        free(w->swept[i].seen);
    free(w->swept);
    for (uint32_t i = 0; i < w->count; i++)
        free(w->ops[i]);
    free(w->ops);
    free(w->losses);
    history_names_deinit(&w->keys);
    history_names_deinit(&w->values);
    free(w);
}

void workload_tell(struct workload *w, uint32_t node)
{
    for (uint32_t i = 0; i <= w->user_count; i++)
        sim_kv_tell(w->users[i].kv, node);
    sim_kv_tell(w->sweep.kv, node);
}

void workload_begin(struct workload *w)
{
    w->on = true;
    for (uint32_t i = 1; i <= w->user_count; i++)
        sim_schedule(w->sim, &w->users[i].timer, w->sim->now_us + sim_between(w->sim, 0, w->gap_us));
    if (!w->user_count || !w->limit)
        return;
    sim_schedule(w->sim, &w->sweep.timer, w->sim->now_us + sim_between(w->sim, 0, SWEEP_US));
    plan_append(w->sim->config.record, (struct plan_step){.at_us = w->sim->now_us, .action = PLAN_SCANS});
}

void workload_end(struct workload *w)
{
    w->on = false;
}

struct sim_kv *workload_client(const struct workload *w, uint32_t number)
{
    KV_ASSERT(number <= w->user_count);
    return w->users[number].kv;
}

uint32_t workload_client_count(const struct workload *w)
{
    return w->user_count;
}

uint32_t workload_pending(const struct workload *w)
{
    return w->pending + updated_pending(w->updated);
}

uint32_t workload_keys(const struct workload *w)
{
    return (uint32_t)w->keys.count;
}

struct bytes workload_key(const struct workload *w, uint32_t number)
{
    return history_names_text(&w->keys, number);
}

void workload_read_updated(struct workload *w)
{
    updated_read(w->updated, w->users[0].kv);
}

const char *workload_updated(const struct workload *w, uint64_t *judged)
{
    return updated_wrong(w->updated, judged);
}

uint64_t workload_ok(const struct workload *w)
{
    return w->ok;
}

uint64_t workload_done(const struct workload *w)
{
    return w->count - w->pending;
}
