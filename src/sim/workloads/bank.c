/* The clients of the bank workload, and their faults. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "sim/workloads/bank_state.h"
#include "sim/workloads/ordering.h"

#define MISHAP_EVERY    10u /* operations */
#define DUPLICATE_EVERY 12u /* requests */
#define UNUSED_ID       (UINT64_C(1) << 62)

const char *const bank_keys[BANK_KEYS] = {"bank/acct-0", "bank/acct-1", "bank/acct-2", "bank/acct-3",
                                          "bank/duty-0", "bank/duty-1", "bank/item-0", "bank/item-1",
                                          "bank/item-2", "bank/item-3", "bank/item-4", "bank/item-5"};

/* A request that the network delivers a second time, through any node. */
struct duplicate {
    struct sim_timer timer;
    struct list link;
    struct bank_client *client;
    struct message message;
    uint8_t keys[]; /* The request's key, and then the primary key of its lock. */
};

uint32_t bank_key_number(struct bytes key)
{
    uint32_t number = 0;
    while (number < BANK_KEYS && !bytes_eq(key, bytes_str(bank_keys[number])))
        number++;
    return number;
}

void bank_violated(struct bank *b, const char *invariant, uint32_t key, uint32_t offender, const char *format,
                   ...)
{
    va_list args;
    if (b->invariant || b->excused)
        return;
    b->invariant = invariant;
    b->violated_key = key;
    b->offender = offender;
    int len = snprintf(b->violation, sizeof b->violation, "at %.3f ms, ", (double)b->sim->now_us / 1e3);
    va_start(args, format);
    (void)vsnprintf(b->violation + len, sizeof b->violation - (size_t)len, format, args);
    va_end(args);
    sim_say(b->sim, 0, "%s", b->violation);
}

/* Short delays land within the same transaction, and long ones after the nodes have resolved it. */
static uint64_t draw_delay_us(struct sim *s)
{
    static const uint64_t MOST_US[] = {5000, 100000, 1500000, 5000000};
    return sim_between(s, 1, MOST_US[sim_between(s, 0, 3)]);
}

/* Late duplicates. */

static void free_duplicate(struct sim *s, struct duplicate *d)
{
    sim_cancel(s, &d->timer);
    list_remove(&d->link);
    row_release(&d->message.request.row);
    free(d);
}

static void fire_duplicate(struct sim *s, struct sim_timer *t)
{
    struct duplicate *d = container_of(t, struct duplicate, timer);
    s->tally.counts[TALLY_TXN_DUPLICATE] += sim_kv_inject(d->client->kv, &d->message);
    free_duplicate(s, d);
}

static struct bytes copy_key(uint8_t *to, struct bytes key)
{
    return key.len ? bytes_of(memcpy(to, key.data, key.len), key.len) : key;
}

static void duplicate_later(struct bank_client *c, const struct message *m)
{
    struct sim *s = c->bank->sim;
    struct bytes key = m->request.key, primary = m->request.lock.primary;
    struct duplicate *d = sim_must(calloc(1, sizeof *d + key.len + primary.len));
    *d = (struct duplicate){.timer = {.fire = fire_duplicate, .embedded = true}, .client = c, .message = *m};
    d->message.id = UNUSED_ID;
    d->message.request.key = copy_key(d->keys, key);
    d->message.request.lock.primary = copy_key(d->keys + key.len, primary);
    d->message.request.row = row_ref(&m->request.row);
    list_push_back(&c->bank->duplicates, &d->link);
    sim_schedule(s, &d->timer, s->now_us + draw_delay_us(s));
}

/* A commit is not duplicated here, because libkv marks each repetition of a commit. */
static void on_request_sent(const struct message *m, void *client)
{
    struct bank_client *c = client;
    struct sim *s = c->bank->sim;
    uint8_t what = m->request.update.what;
    if (!c->bank->faulty)
        return;
    if ((what == UPDATE_LOCK || what == UPDATE_RELEASE) && sim_between(s, 1, DUPLICATE_EVERY) == 1)
        duplicate_later(c, m);
    if (c->mishap && --c->mishap_after == 0)
        sim_schedule(s, &c->mishap_timer, s->now_us + 1);
}

/* Clients. */

void bank_reconnect(struct bank_client *c)
{
    sim_kv_destroy(c->kv);
    c->kv = sim_kv_create(c->bank->sim);
    sim_kv_place(c->kv, c->place);
    sim_kv_tap(c->kv, on_request_sent, c);
}

void bank_operation_ended(struct bank_client *c, bool ok)
{
    struct bank *b = c->bank;
    struct sim *s = b->sim;
    c->busy = false;
    c->committed = ok;
    c->mishap = BANK_NO_MISHAP;
    sim_cancel(s, &c->mishap_timer);
    b->counts.pending--;
    b->counts.done++;
    b->counts.ok += ok;
    if (!ok)
        c->plan = BANK_NO_PLAN;
    sim_schedule(s, &c->timer, s->now_us + (s->reseeds ? 1 : b->mix->pause_us(c)));
}

static uint64_t pause_us(struct bank_client *c)
{
    struct sim *s = c->bank->sim;
    bool at_once = c->plan && sim_between(s, 0, 3) > 0;
    return sim_between(s, 1, at_once ? 1 : 2 * c->bank->gap_us + 1);
}

static void fire_mishap(struct sim *s, struct sim_timer *t)
{
    struct bank_client *c = container_of(t, struct bank_client, mishap_timer);
    bool crashes = c->mishap == BANK_CRASH;
    sim_say(s, 0, "bank client %u %s in operation %u", (unsigned)(c - c->bank->clients) + 1,
            crashes ? "crashes" : "pauses", c->op);
    s->tally.counts[crashes ? TALLY_CLIENT_CRASH : TALLY_CLIENT_PAUSE]++;
    c->mishap = BANK_NO_MISHAP;
    if (crashes) {
        bank_reconnect(c);
        bank_operation_ended(c, false);
    } else {
        sim_kv_pause(c->kv, c->pause_us ? c->pause_us : draw_delay_us(s));
    }
}

static void fire_client(struct sim *s, struct sim_timer *t)
{
    struct bank_client *c = container_of(t, struct bank_client, timer);
    struct bank *b = c->bank;
    if (b->left == 0 || c->busy || (s->reseeds && !c->next.client))
        return;
    b->left--;
    struct plan_step step =
        s->reseeds ? c->next : plan_draw(s, PLAN_SHARED, (uint32_t)(c - b->clients) + 1, b->mix->next_key(b));
    plan_seed(s, &step);
    c->next.client = 0;
    c->key = bank_key_number(bytes_str(step.key));
    if (b->faulty && sim_between(s, 1, MISHAP_EVERY) == 1) {
        c->mishap = sim_between(s, 0, 1) ? BANK_CRASH : BANK_PAUSE;
        c->mishap_after = (uint32_t)sim_between(s, 1, 7);
    }
    b->mix->begin_any(c);
}

void bank_perform(struct bank *b, const struct plan_step *step)
{
    if (!b)
        return;
    struct bank_client *c = &b->clients[(step->client - 1) % BANK_CLIENTS];
    c->next = *step;
    fire_client(b->sim, &c->timer);
}

static const char *any_key(const struct bank *b)
{
    (void)b;
    return BANK_PREFIX "*";
}

struct bank *bank_create_clients(struct sim *s, const struct bank_mix *mix, uint32_t ops, bool calm)
{
    struct bank *b = sim_must(calloc(1, sizeof *b));
    *b = (struct bank){.sim = s, .faulty = !calm, .left = ops, .mix = mix};
    list_init(&b->duplicates);
    for (struct bank_client *c = b->clients; c < b->clients + BANK_CLIENTS; c++) {
        *c = (struct bank_client){.bank = b,
                                  .timer = {.fire = fire_client, .embedded = true},
                                  .mishap_timer = {.fire = fire_mishap, .embedded = true}};
        bank_reconnect(c);
        sim_schedule(s, &c->timer, s->now_us + 1);
    }
    return b;
}

struct bank *bank_create(struct sim *s, uint32_t ops, uint64_t us, bool calm)
{
    static const struct bank_mix MIX = {bank_begin_any, bank_begin_audit, bank_begin_hot_write,
                                        pause_us,       bank_judge,       any_key};
    struct bank *b = bank_create_clients(s, &MIX, ops, calm);
    b->gap_us = ops ? us * BANK_CLIENTS / ops / 2 : 0;
    if (s->config.topology != TOPOLOGY_CENTRAL) {
        b->watcher = sim_kv_create(s);
        sim_kv_follow(b->watcher, &(struct client_following){bytes_str(BANK_PREFIX), 0, bank_on_event, b});
    }
    return b;
}

void bank_destroy(struct bank *b)
{
    if (!b)
        return;
    for (struct bank_client *c = b->clients; c < b->clients + BANK_CLIENTS; c++) {
        sim_cancel(b->sim, &c->timer);
        sim_cancel(b->sim, &c->mishap_timer);
        sim_kv_destroy(c->kv);
    }
    sim_kv_destroy(b->watcher);
    list_each_safe (it, &b->duplicates)
        free_duplicate(b->sim, container_of(it, struct duplicate, link));
    ordering_destroy(b->ordering);
    free(b->ops);
    free(b->atomic);
    free(b->parties);
    free(b);
}

void bank_end(struct bank *b)
{
    b->left = 0;
    b->faulty = false;
}

void bank_lost(struct bank *b, struct bytes key)
{
    if (b->excused || bank_key_number(key) == BANK_KEYS)
        return;
    sim_say(b->sim, 0, "a disk has lost %.*s, so the bank's history ends here", (int)key.len,
            (const char *)key.data);
    b->excused = true;
}

uint32_t bank_key_count(void)
{
    return BANK_KEYS;
}

struct bytes bank_key(uint32_t number)
{
    return bytes_str(bank_keys[number]);
}

struct bank_counts bank_counts(const struct bank *b)
{
    return b ? b->counts : (struct bank_counts){0};
}
