/* See txn_runner.h. */
#include "client/txn/txn_runner.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/mutant.h"
#include "client/kinds/keyed.h"
#include "client/paged.h"
#include "client/session/session_lookup.h"
#include "client/txn/txn_prelock.h"
#include "client/txn/txn_run.h"
#include "kv_gateway.h"

#define TIMEOUT_US   UINT64_C(5000000) /* The default, which leaves time to wait for abandoned locks. */
#define GRACE_MAX_US UINT64_C(500000)

/* On a slow network, the default timeout grows by the allowance of this many requests: four rounds of the transaction, and
 * as many of the transactions ahead of it. */
#define ROUNDS 8u

#define TIMEOUT_PER_KEY_US UINT64_C(2000) /* For each key beyond KV_TXN_KEYS_MAX. */

void client_txns_init(struct client_txns *txns)
{
    list_init(&txns->queued);
    list_init(&txns->queued_large);
    list_init(&txns->running);
    list_init(&txns->prelocking);
    list_init(&txns->answered);
    txns->window = TXN_WINDOW;
    txns->primaries.due_us = UINT64_MAX;
}

static uint32_t large_steps(const struct txn_run *run)
{
    return txn_scale(&run->txn) ? run->txn.window_max : 0;
}

/* Time. */

static bool has_default_timeout(const struct txn_run *run)
{
    return run->carrier->distance_us != UINT64_MAX;
}

static uint64_t default_timeout_us(const struct txn_run *run)
{
    uint64_t further_keys = max_u64(run->txn.key_count, KV_TXN_KEYS_MAX) - KV_TXN_KEYS_MAX;
    return TIMEOUT_US + further_keys * TIMEOUT_PER_KEY_US +
           ((uint64_t)run->carrier->weight_bytes * TIMEOUT_PER_MIB_US >> 20);
}

static uint64_t deadline_us(const struct client *c, const struct txn_run *run)
{
    const struct client_request *r = run->carrier;
    uint64_t rounds = ROUNDS + run->txn.key_count / c->txns.window;
    MUTANT(txn_timeout_ignores_window, rounds = ROUNDS + run->txn.key_count / TXN_WINDOW);
    return r->admitted_us + r->timeout_us + (has_default_timeout(run) ? rounds * client_distance_us(c) : 0);
}

static uint64_t grace_us(const struct txn_run *run)
{
    return min_u64(run->carrier->timeout_us / 4, GRACE_MAX_US << txn_scale(&run->txn));
}

/* Giving up on a transaction that holds all its locks would leave the outcome unknown, so those phases may overrun the
 * deadline. Discarding gets only the grace period, because the nodes remove abandoned locks anyway. */
static uint64_t phase_deadline_us(const struct client *c, uint64_t now_us, const struct txn_run *run)
{
    uint64_t deadline = deadline_us(c, run), overrun = now_us + grace_us(run);
    if (run->txn.phase == TXN_DISCARD)
        return overrun;
    if (run->txn.phase == TXN_PUBLISH)
        return now_us + run->carrier->timeout_us;
    return run->txn.phase >= TXN_COMMIT && overrun > deadline ? overrun : deadline;
}

/* Steps. */

static int send_step(struct client *c, uint64_t now_us, struct txn_step *step)
{
    static const struct kv_update READ = {.what = KV_READ};
    const struct txn_run *run = step->run;
    const struct client_request *carrier = run->carrier;
    struct kv_request options = {.timeout_ms = session_timeout_ms(now_us, run->phase_deadline_us),
                                 .flags = now_us < run->patient_until_us ? KV_PATIENT : 0};
    struct client_order order = {
        .op = CLIENT_UPDATE, .key = step->key->key, .update = &READ, .request = &options};
    if (step->key->verb == TXN_STEP_PUBLISH) {
        order.op = CLIENT_PUT;
        options.flags = (uint32_t)KV_SLOPPY | KV_GLOBAL_QUORUM;
    }
    struct client_request *r;
    int rc = client_request_create(c, now_us, &STEP_REQUEST, &order, &r);
    if (rc != KV_OK)
        return rc;
    txn_step_describe(step, r);
    list_each (it, &c->txns.prelocking)
        txn_prelock_notice(&container_of(it, struct txn_run, prelock_link)->txn, &run->txn, step->key);
    r->recipient = &c->txns.answered;
    r->lock_wait_began_us = carrier->began_us;
    r->done.assembles = carrier->done.assembles;
    r->weight_bytes += blob_bytes(r->row.payload).len;
    r->distance_us = has_default_timeout(run) ? 0 : UINT64_MAX;
    r->via = carrier->via;
    memcpy(r->via_name, carrier->via_name, sizeof r->via_name);
    r->via_node = carrier->via_node || !r->via ? carrier->via_node : client_node_named(c, r->via_name);
    rc = step->key->verb == TXN_STEP_SETTLE ? client_session_hold(c, now_us, run->session, r)
                                            : client_request_launch(c, now_us, r);
    if (rc != KV_OK)
        client_request_destroy(r);
    return rc;
}

/* A value beyond the limit is freed at once, because the round would otherwise hold the values of all its keys. */
static void limit_values(struct client_request *r)
{
    struct txn_step *step = r->update.step;
    struct txn_answer *a = &step->key->answer;
    size_t total = step->run->value_bytes - step->value_bytes + r->value->len;
    bool small = step->run->carrier->flags & KV_TXN_SMALL_READS;
    if (total <= (small ? KV_TXN_SMALL_READS_BYTES : KV_TXN_READ_MAX_BYTES)) {
        step->run->value_bytes = total;
        step->value_bytes = r->value->len;
        return;
    }
    blob_unref(r->value);
    r->value = NULL;
    *a = (struct txn_answer){.status = small ? KV_E_NO_MEMORY : KV_E_TOO_LARGE,
                             .unknown = true, /* The step may have taken a lock. */
                             .message = small ? "memory is too short for the stored values of its keys"
                                              : "the stored values of its keys exceed the limit of 64 MiB"};
}

static void take_answer(struct client *c, struct client_request *r)
{
    struct txn_step *step = r->update.step;
    struct txn_answer *a = &step->key->answer;
    const struct kv_result *result = &r->done.result;
    a->status = result->status;
    a->unknown = result->unknown;
    a->acked = result->acked;
    a->message = result->message;
    struct txn *t = &step->run->txn;
    if (r->asked_ms && (!t->asked_ms || r->asked_ms < t->asked_ms))
        t->asked_ms = r->asked_ms;
    if (r->value)
        limit_values(r);
    a->value = r->value ? blob_ref(r->value) : NULL;
    if (txn_answer_is_good(a)) {
        a->message = "";
        client_request_recycle(c, r);
    } else {
        step->failed = r;
    }
    txn_step_ended(t, step->key);
}

/* Rounds. */

static void forget_answers(struct client *c, struct txn_run *run)
{
    for (struct txn_step *step = run->steps; step <= run->steps + run->txn.key_count; step++) {
        if (step->failed)
            client_request_recycle(c, step->failed);
        step->failed = NULL;
        blob_unref(step->key->answer.value);
        step->key->answer = (struct txn_answer){0};
    }
}

/* Sends steps until the window is full. If `expired`, they fail instead. */
static void fill_window(struct client *c, uint64_t now_us, struct txn_run *run, bool expired)
{
    struct txn *t = &run->txn;
    for (; run->unsent < txn_step_count(t); run->unsent++) {
        struct txn_key *key = &t->keys[run->unsent];
        if (txn_step_is_futile(t, key))
            key->verb = TXN_NO_STEP;
        if (key->verb == TXN_NO_STEP)
            continue;
        if (run->pending >= t->window)
            return;
        int rc = expired ? KV_E_TIMEOUT : send_step(c, now_us, &run->steps[run->unsent]);
        if (rc == KV_OK) {
            run->pending++;
            continue;
        }
        key->answer = (struct txn_answer){.status = rc,
                                          .message = expired ? "the timeout passed before this key's turn"
                                                             : kv_error_text(rc)};
        txn_step_ended(t, key);
    }
}

static void send_round(struct client *c, uint64_t now_us, struct txn_run *run)
{
    if (run->txn.repeats == 0 || run->txn.phase < TXN_COMMIT)
        run->phase_deadline_us = phase_deadline_us(c, now_us, run);
    run->unsent = 0;
    fill_window(c, now_us, run, false);
}

/* After a success, the next steps of a long round get as much time as those of a new round would. */
static void continue_round(struct client *c, uint64_t now_us, struct txn_run *run,
                           const struct txn_key *answered)
{
    if (run->unsent == txn_step_count(&run->txn))
        return;
    if (txn_answer_is_good(&answered->answer)) {
        if (now_us < run->patient_until_us && run->txn.phase != TXN_DISCARD)
            run->carrier->admitted_us = now_us;
        run->phase_deadline_us = max_u64(run->phase_deadline_us, phase_deadline_us(c, now_us, run));
    }
    fill_window(c, now_us, run, now_us >= run->phase_deadline_us);
}

static void leave_session(struct txn_run *run)
{
    if (run->session)
        run->session->pending--;
    session_unref(run->session);
    run->session = NULL;
}

/* A condition on the version needs no value, but an aborted transaction would have to return one. */
static void withhold_root(struct txn *t)
{
    char text[TXN_KEY_TEXT_BYTES];
    const struct txn_key *key = t->outcome == KV_TXN_ABORTED ? &t->keys[t->conditions[t->failed].key] : NULL;
    if (key && collection_is_root(blob_bytes(key->value)))
        txn_decide(t, KV_TXN_NOT_APPLIED, KV_E_TOO_LARGE,
                   "a condition does not hold, and the key '%s' is a large collection that cannot be "
                   "returned; nothing was changed",
                   txn_key_text(key->key, text));
}

static void deliver(struct client *c, uint64_t now_us, struct txn_run *run)
{
    struct client_request *r = run->carrier;
    uint64_t now_hlc = client_clock_peek(&c->clock, now_us);
    if (run->session && run->txn.attempts > 0) {
        for (uint32_t i = 0; i < run->txn.key_count; i++)
            session_token_summarize(&run->session->token, run->txn.keys[i].key);
        session_token_saw_time(&run->session->token, now_hlc);
    }
    leave_session(run);
    if (r->done.assembles)
        withhold_root(&run->txn);
    txn_result(&run->txn, now_hlc, &r->done.txn);
    r->done.txn.us = (uint32_t)(now_us - r->began_us);
    list_remove(&run->link);
    c->txns.count--;
    c->txns.bytes -= r->weight_bytes;
    client_request_move(r, REQUEST_DONE);
    list_push_back(&c->done, &r->link);
}

static bool has_stalled(const struct txn_key *key)
{
    int status = key->answer.status;
    return status == KV_E_TIMEOUT || status == KV_E_UNAVAILABLE ||
           (status == KV_E_BUSY && !txn_never_waits(key->verb));
}

/* A further attempt would make progress up to the key that has stalled, so that progress must not count for long. */
static void renew_timeout(uint64_t now_us, struct txn_run *run)
{
    const struct txn *t = &run->txn;
    if (now_us >= run->patient_until_us || t->phase == TXN_DISCARD)
        return;
    for (const struct txn_key *key = t->keys; key < t->keys + txn_step_count(t); key++) {
        if (has_stalled(key)) {
            run->patient_until_us = min_u64(run->patient_until_us, now_us + run->carrier->timeout_us);
            return;
        }
    }
    run->carrier->admitted_us = now_us;
}

/* A private primary saves rounds but costs a write, which pays only while the handle has nothing else to wait for. A program that
 * waits in each call runs no loop in which the lock could be released. */
static void borrow_primary(struct client *c, uint64_t now_us, struct txn_run *run)
{
    bool pays = c->txns.count == 1 || c->txns.primaries.is_eager;
    if (!pays || c->waits || c->closed || run->carrier->via || !txn_suits_private_primary(&run->txn))
        return;
    struct bytes written[PRIVATE_CANDIDATES_MAX];
    uint32_t count = min_u32(run->txn.write_count, PRIVATE_CANDIDATES_MAX);
    for (uint32_t i = 0; i < count; i++)
        written[i] = run->txn.keys[run->txn.writes[i]].key;
    run->borrowed = private_borrow(c, now_us, written, count);
    if (run->borrowed)
        txn_adopt_primary(&run->txn, blob_bytes(run->borrowed->key), run->borrowed->lock_id);
}

static void return_primary(struct client *c, uint64_t now_us, struct txn_run *run)
{
    const struct txn *t = &run->txn;
    enum private_ending ending = t->outcome == KV_TXN_ABORTED ? PRIVATE_ABORTED : PRIVATE_DISTURBED;
    if (t->outcome == KV_TXN_COMMITTED && t->primary->hold == TXN_UNLOCKED)
        ending = PRIVATE_APPLIED;
    private_return(c, now_us, run->borrowed, ending);
    run->borrowed = NULL;
}

/* A round in which nothing could be sent took no time, so repeating it would never end. */
static void advance(struct client *c, uint64_t now_us, struct txn_run *run)
{
    bool answered = !c->closed;
    while (run->pending == 0) {
        renew_timeout(now_us, run);
        struct txn_moment moment = {.now_us = now_us,
                                    .heard_hlc = c->clock.seen,
                                    .unused_id = {++c->txns.last_id, c->origin},
                                    .may_restart = !c->closed && now_us + grace_us(run) < deadline_us(c, run),
                                    .may_repeat =
                                        answered && now_us + TXN_REPEAT_PAUSE_US < run->phase_deadline_us};
        bool goes_on = txn_advance(&run->txn, &moment);
        forget_answers(c, run);
        if (run->borrowed && (!goes_on || !txn_has_private_primary(&run->txn)))
            return_primary(c, now_us, run);
        if (!goes_on) {
            list_remove(&run->prelock_link);
            c->txns.running_count--;
            c->txns.running_steps -= run->txn.window_max;
            c->txns.large_steps -= large_steps(run);
            deliver(c, now_us, run);
            return;
        }
        send_round(c, now_us, run);
        answered = false;
    }
}

static struct txn_run *next_in_turn(const struct client_txns *txns)
{
    if (!list_empty(&txns->queued_large)) {
        struct txn_run *run = container_of(txns->queued_large.next, struct txn_run, link);
        if (txns->large_steps + large_steps(run) <= TXN_LARGE_STEPS_MAX)
            return run;
    }
    return list_empty(&txns->queued) ? NULL : container_of(txns->queued.next, struct txn_run, link);
}

/* As in the window of requests, a transaction's time begins with its turn, unless the cluster has stopped answering. */
static void admit(struct client *c, uint64_t now_us)
{
    struct client_txns *txns = &c->txns;
    struct txn_run *run;
    while (txns->running_count < TXN_RUNNING_MAX && (run = next_in_turn(txns))) {
        struct client_request *r = run->carrier;
        if (txns->running_steps + run->txn.window_max > TXN_RUNNING_STEPS_MAX)
            return;
        uint64_t progress_us = client_window_of(c, true)->progress_us;
        if (now_us >= (r->began_us > progress_us ? r->began_us : progress_us) + r->timeout_us) {
            txn_decide(
                &run->txn, KV_TXN_NOT_APPLIED, KV_E_UNAVAILABLE,
                "the transaction timed out behind earlier ones, which got no answers; nothing was changed");
            deliver(c, now_us, run);
            continue;
        }
        list_remove(&run->link);
        list_push_back(&txns->running, &run->link);
        if (run->txn.role == TXN_PRELOCKS)
            list_push_back(&txns->prelocking, &run->prelock_link);
        txns->running_count++;
        txns->running_steps += run->txn.window_max;
        txns->large_steps += large_steps(run);
        r->admitted_us = now_us;
        run->patient_until_us = r->flags & KV_PATIENT ? now_us + CLIENT_PATIENCE_US : 0;
        borrow_primary(c, now_us, run);
        advance(c, now_us, run);
    }
}

void client_txns_continue(struct client *c, uint64_t now_us)
{
    struct list *link;
    while ((link = list_pop_front(&c->txns.answered))) {
        struct client_request *r = container_of(link, struct client_request, link);
        if (client_done_has_root(&r->done)) {
            list_push_back(&c->done, link);
            continue;
        }
        struct txn_run *run = r->update.step->run;
        const struct txn_key *key = r->update.step->key;
        take_answer(c, r);
        run->pending--;
        continue_round(c, now_us, run, key);
        advance(c, now_us, run);
        admit(c, now_us);
    }
}

/* A program may have been idle long before it began a transaction, and that time must not prolong the timeout. */
void client_txns_stood_still(struct client *c, uint64_t now_us, uint64_t for_us)
{
    list_each (it, &c->txns.running) {
        struct txn_run *run = container_of(it, struct txn_run, link);
        uint64_t lost_us = min_u64(for_us, now_us - run->carrier->admitted_us);
        run->carrier->admitted_us += lost_us;
        run->phase_deadline_us += lost_us;
    }
}

/* Creation and destruction. */

static int check(struct client *c, const struct client_order *o)
{
    int rc = txn_check(o->txn, c->refusal, sizeof c->refusal);
    for (uint32_t i = 0; rc == KV_OK && i < o->txn->write_count; i++) {
        const struct kv_txn_write *w = &o->txn->writes[i];
        rc = keyed_check_write(c, o, bytes_of(w->key.data, w->key.len),
                               bytes_of(w->value, w->remove ? 0 : w->value_len));
    }
    return rc;
}

/* On an error, the request stays with the caller. */
static int enqueue(struct client *c, uint64_t now_us, const struct client_order *order,
                   struct client_request *request)
{
    struct client_txns *txns = &c->txns;
    request->weight_bytes = txn_bytes(order->txn);
    if (txns->count == KV_REQUESTS_MAX || txns->bytes + request->weight_bytes > KV_QUEUE_MAX_BYTES)
        return KV_E_OVERLOADED;
    struct txn_run *run = request->txn = calloc(1, sizeof *run);
    if (!run || txn_init(&run->txn, order->txn) != KV_OK ||
        !(run->steps = arena_alloc(&run->txn.arena, (run->txn.key_count + 1) * sizeof *run->steps)))
        return KV_E_NO_MEMORY;
    for (uint32_t i = 0; i <= run->txn.key_count; i++)
        run->steps[i] = (struct txn_step){.run = run, .key = &run->txn.keys[i]};
    run->carrier = request;
    if (request->flags & (KV_TXN_PRELOCK | KV_TXN_CLAIM))
        run->txn.role = request->flags & KV_TXN_CLAIM || run->txn.write_count ? TXN_CLAIMS : TXN_PRELOCKS;
    if (run->txn.role == TXN_PRELOCKS)
        run->txn.hold_ms = order->request->ttl_ms;
    run->txn.publishes = request->flags & KV_TXN_PUBLISH;
    run->txn.window_max = (uint32_t)min_u64(run->txn.key_count, txns->window);
    run->txn.stop_after = txns->stop_after;
    run->txn.in_session = order->session != NULL;
    run->session = session_ref(order->session);
    if (run->session) {
        run->session->pending++;
        run->session->client = c;
    }
    if (has_default_timeout(run))
        request->timeout_us = default_timeout_us(run);
    list_push_back(large_steps(run) ? &txns->queued_large : &txns->queued, &run->link);
    txns->count++;
    txns->bytes += request->weight_bytes;
    admit(c, now_us);
    return KV_OK;
}

void client_txn_stop_after(struct client *c, enum kv_txn_step step)
{
    c->txns.stop_after = step;
}

void client_txn_narrow(struct client *c, uint32_t window)
{
    KV_ASSERT(window > 0 && window <= TXN_WINDOW);
    c->txns.window = window;
    c->txns.primaries.is_eager = true;
}

static void release(struct client_request *carrier)
{
    struct txn_run *run = carrier->txn;
    if (!run)
        return;
    for (uint32_t i = 0; run->steps && i <= run->txn.key_count; i++) {
        if (run->steps[i].failed)
            client_request_destroy(run->steps[i].failed);
        blob_unref(run->steps[i].key->answer.value);
    }
    leave_session(run);
    txn_deinit(&run->txn);
    free(run);
}

/* The request only carries the transaction's options and its result, and is never launched. */
int client_txn_submit(struct client *c, uint64_t now_us, const struct client_order *order)
{
    static const struct request_kind CARRIER = {.check = check, .release = release};
    struct client_request *r;
    int rc = client_request_create(c, now_us, &CARRIER, order, &r);
    if (rc == KV_OK && (rc = enqueue(c, now_us, order, r)) != KV_OK)
        client_request_destroy(r);
    return rc;
}

void client_txns_deinit(struct client *c)
{
    struct list *link;
    while ((link = list_pop_front(&c->txns.answered)))
        client_request_destroy(container_of(link, struct client_request, link));
    while ((link = list_pop_front(&c->txns.queued)) || (link = list_pop_front(&c->txns.queued_large)) ||
           (link = list_pop_front(&c->txns.running)))
        client_request_destroy(container_of(link, struct txn_run, link)->carrier);
    private_deinit(&c->txns.primaries);
}
