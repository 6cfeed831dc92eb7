#include "sim/workloads/updated.h"

#include <stdio.h>
#include <stdlib.h>

#include "sim/world/internal.h"
#include "sim/plan.h"

#define LISTS      3u
#define LOCKS      2u
#define KEYS       (LISTS + LOCKS)
#define CLIENTS    16u
#define MARK_BYTES 16u

struct act {
    struct updated *updated;
    uint32_t key, client;
    char mark[MARK_BYTES]; /* "": nothing is appended */
    enum kv_condition condition;
    const struct act *seen; /* KV_IF_STAMP: whose answer that was */
    uint64_t start_us, end_us;
    int status;
    bool done, unknown, answered;
    char *value; /* answered: what was there then; "": nothing */
    struct kv_stamp stamp;
};

/* Of a client: what it knows of a lock. */
struct hand {
    bool busy, has, gives;
    struct kv_stamp stamp;
};

struct updated {
    struct sim *sim;
    struct act **acts;
    uint32_t count, cap, pending, marks;
    const struct act *latest[LISTS]; /* that was answered */
    struct hand hands[LOCKS][CLIENTS];
    uint32_t owner[LOCKS]; /* the client that surely has the lock: it has not begun to remove it. 0: none */
    uint32_t wiped[KEYS];  /* The disks that were lost with the key. */
    bool closed[KEYS];     /* The key's history has been judged, and later answers are ignored. */
    uint64_t judged;
    char wrong[KEYS][600];
    const struct act *offenders[KEYS][2];
};

static const char *name_of(uint32_t key, char text[16])
{
    snprintf(text, 16, key < LISTS ? "list-%u" : "lock-%u", key < LISTS ? key : key - LISTS);
    return text;
}

static void found(struct updated *u, uint32_t key, const char *what, const struct act *a, const struct act *b)
{
    char name[16];
    if (u->wrong[key][0] || u->closed[key])
        return;
    u->offenders[key][0] = a;
    u->offenders[key][1] = b;
    int len =
        snprintf(u->wrong[key], sizeof u->wrong[key], "for the key \"%s\", %s", name_of(key, name), what);
    for (const struct act *d = a; d && len < 400; d = d == a ? b : NULL)
        len +=
            snprintf(u->wrong[key] + len, sizeof u->wrong[key] - (size_t)len,
                     "\n    client %u, from %.6f s to %.6f s, with the argument \"%s\": %s, value \"%.120s\"",
                     d->client, (double)d->start_us / 1e6, (double)d->end_us / 1e6, d->mark,
                     kv_error_word(d->status), d->value ? d->value : "");
    sim_say(u->sim, 0, "%s", u->wrong[key]);
}

static struct act *new_act(struct updated *u, uint32_t key, uint32_t client)
{
    if (u->count == u->cap) {
        u->cap = u->cap ? 2 * u->cap : 64;
        u->acts = sim_must(realloc(u->acts, u->cap * sizeof *u->acts));
    }
    struct act *d = sim_must(calloc(1, sizeof *d));
    *d = (struct act){.updated = u, .key = key, .client = client, .start_us = u->sim->now_us};
    u->acts[u->count++] = d;
    u->pending++;
    return d;
}

/* A get proves nothing when it fails; an update that was looked at, in its turn, does. */
static void take(struct act *d, const struct kv_result *r)
{
    struct updated *u = d->updated;
    char name[16];
    u->pending--;
    d->done = true;
    d->end_us = u->sim->now_us;
    d->status = r->status;
    d->unknown = r->unknown;
    d->stamp = r->stamp;
    d->answered =
        r->status == KV_OK || (r->status == KV_E_NOT_FOUND && r->proven) || r->status == KV_E_CONDITION;
    d->value = sim_must(calloc(1, r->value_len + 1));
    memcpy(d->value, r->value, r->value_len);
    sim_note(u->sim, d->key, (uint64_t)(int64_t)r->status);
    if (r->status == KV_OK && d->mark[0])
        health_judge_acknowledged(u->sim->health, bytes_str(name_of(d->key, name)),
                                  (struct stamp){r->stamp.hlc, r->stamp.origin});
    if (u->sim->config.log)
        sim_say(u->sim, 0, "client %u: update of %s, mark %s: %s%s, %s, began at %.6f", d->client,
                name_of(d->key, name), d->mark, kv_error_word(r->status), r->unknown ? " (unknown)" : "",
                d->value, (double)d->start_us / 1e6);
}

static void submit(struct sim_kv *kv, struct act *d, const struct kv_update *update, kv_result_fn done)
{
    char name[16];
    struct kv_request strict = {.flags = KV_STRICT};
    struct client_order order = {.op = update ? CLIENT_UPDATE : CLIENT_GET,
                                 .key = bytes_str(name_of(d->key, name)),
                                 .value = update ? bytes_of(update->value, update->value_len)
                                                 : (struct bytes){NULL, 0},
                                 .update = update,
                                 .request = &strict,
                                 .callback.result = done,
                                 .arg = d};
    KV_ASSERT(sim_kv_submit(kv, &order) == KV_OK);
}

/* ---- lists ---- */

static void on_list(const struct kv_result *r, void *arg)
{
    struct act *d = arg;
    take(d, r);
    if (r->status == KV_OK || r->status == KV_E_CONDITION)
        d->updated->latest[d->key] = d;
}

static void look_at(struct updated *u, struct sim_kv *kv, uint32_t client, uint32_t key, bool in_turn)
{
    submit(kv, new_act(u, key, client), in_turn ? &(struct kv_update){.what = KV_READ} : NULL, on_list);
}

static void ask_list(struct updated *u, struct sim_kv *kv, uint32_t client, uint32_t key, uint32_t dice)
{
    if (dice < 3) {
        look_at(u, kv, client, key, dice == 0);
        return;
    }
    struct act *d = new_act(u, key, client);
    snprintf(d->mark, sizeof d->mark, "%u.%u,", client, ++u->marks);
    struct kv_update update = {.what = KV_APPEND, .value = d->mark, .value_len = strlen(d->mark)};
    d->condition = dice == 3 ? KV_IF_ABSENT : dice == 4 ? KV_IF_PRESENT : KV_ALWAYS;
    if (dice > 7 && u->latest[key]) {
        d->condition = KV_IF_STAMP;
        d->seen = u->latest[key];
        update.stamp = d->seen->stamp;
    }
    update.condition = d->condition;
    submit(kv, d, &update, on_list);
}

void updated_read(struct updated *u, struct sim_kv *kv)
{
    for (uint32_t key = 0; key < LISTS; key++)
        look_at(u, kv, 0, key, key == 0);
}

/* ---- locks ---- */

static void on_lock(const struct kv_result *r, void *arg)
{
    struct act *d = arg;
    struct updated *u = d->updated;
    uint32_t lock = d->key - LISTS;
    struct hand *h = &u->hands[lock][d->client];
    take(d, r);
    h->busy = false;
    bool mine = r->status == KV_E_CONDITION && strcmp(d->value, d->mark) == 0;
    if (h->gives && h->has && r->status != KV_OK && d->answered && !mine)
        found(u, d->key, "the owner of the lock finds it released, or held by another client", d, NULL);
    if (!h->gives && r->status == KV_OK) {
        if (u->owner[lock])
            found(u, d->key, "two clients hold the lock", d, NULL);
        u->owner[lock] = d->client;
    }
    h->has = h->gives ? h->has && mine : r->status == KV_OK; /* surely: what was unknown is found later */
    h->gives = mine || h->has;
    h->stamp = r->stamp;
}

static void ask_lock(struct updated *u, struct sim_kv *kv, uint32_t client, uint32_t lock)
{
    struct hand *h = &u->hands[lock][client];
    if (h->busy)
        return;
    h->busy = true;
    struct act *d = new_act(u, LISTS + lock, client);
    snprintf(d->mark, sizeof d->mark, "client %u", client);
    if (h->gives && u->owner[lock] == client)
        u->owner[lock] = 0;
    submit(
        kv, d,
        h->gives
            ? &(struct kv_update){.condition = KV_IF_STAMP, .stamp = h->stamp, .what = KV_REMOVE}
            : &(struct kv_update){.condition = KV_IF_ABSENT, .value = d->mark, .value_len = strlen(d->mark)},
        on_lock);
}

/* ---- the judgement ---- */

static bool appended(const struct act *d)
{
    return d->mark[0] && d->status == KV_OK;
}

static size_t length_before(const struct act *d)
{
    return strlen(d->value) - (appended(d) ? strlen(d->mark) : 0);
}

static void judge_append(struct updated *u, const struct act *d)
{
    size_t before = length_before(d);
    if (strlen(d->value) < strlen(d->mark) || strcmp(d->value + before, d->mark) != 0)
        found(u, d->key, "an appended item is not at the end of the list", d, NULL);
    else if ((d->condition == KV_IF_ABSENT && before) || (d->condition == KV_IF_PRESENT && !before))
        found(u, d->key, "a write succeeded although its condition did not hold", d, NULL);
    else if (d->condition == KV_IF_STAMP &&
             (strlen(d->seen->value) != before || strncmp(d->seen->value, d->value, before) != 0))
        found(u, d->key, "a compare-and-set succeeded although the value had changed", d->seen, d);
}

static void judge_pair(struct updated *u, const char *list, const struct act *a, const struct act *b)
{
    if (a->answered && b->answered && a->end_us < b->start_us && strlen(a->value) > length_before(b))
        found(u, a->key, "a later operation sees a shorter list than an earlier one", a, b);
    const char *at = b->mark[0] ? strstr(list, b->mark) : NULL;
    if (at && a->answered && a->end_us < b->start_us && (size_t)(at - list) < strlen(a->value))
        found(u, a->key, "an item was read before it was appended", a, b);
}

static void judge_list(struct updated *u, uint32_t key)
{
    const struct act *longest = NULL;
    for (uint32_t i = 0; i < u->count; i++) {
        const struct act *d = u->acts[i];
        if (d->key == key && d->answered && (!longest || strlen(d->value) > strlen(longest->value)))
            longest = d;
    }
    for (uint32_t i = 0; longest && i < u->count; i++) {
        const struct act *d = u->acts[i];
        if (d->key != key)
            continue;
        const char *at = d->mark[0] ? strstr(longest->value, d->mark) : NULL;
        if (at && strstr(at + 1, d->mark))
            found(u, key, "an item was appended twice", d, longest);
        if (at && d->done && d->status != KV_OK && !d->unknown)
            found(u, key, "an append was reported as failed, but its item is in the list", d, longest);
        if (d->answered && strncmp(longest->value, d->value, strlen(d->value)) != 0)
            found(u, key, "two operations saw lists that contradict each other", d, longest);
        if (d->answered && appended(d))
            judge_append(u, d);
        for (uint32_t k = 0; k < u->count; k++)
            if (u->acts[k]->key == key)
                judge_pair(u, longest->value, d, u->acts[k]);
        u->judged += d->answered;
    }
}

static void close_history(struct updated *u, uint32_t key)
{
    if (key < LISTS && !u->closed[key])
        judge_list(u, key);
    u->closed[key] = true;
}

const char *updated_wrong(struct updated *u, uint64_t *judged)
{
    for (uint32_t key = 0; key < KEYS; key++)
        close_history(u, key);
    *judged += u->judged;
    for (uint32_t key = 0; key < KEYS; key++) {
        if (!u->wrong[key][0])
            continue;
        char name[16];
        observe_violation(u->sim, "updated", bytes_str(name_of(key, name)), 0, 0);
        for (uint32_t i = 0; i < 2 && u->offenders[key][i]; i++)
            observe_offender(u->sim, u->offenders[key][i]->client, u->offenders[key][i]->start_us);
        return u->wrong[key];
    }
    return NULL;
}

/* ---- */

int updated_key_number(const char *name)
{
    char text[16];
    for (uint32_t key = 0; key < KEYS; key++)
        if (strcmp(name, name_of(key, text)) == 0)
            return (int)key;
    return -1;
}

void updated_perform(struct updated *u, struct sim_kv *kv, const struct plan_step *step)
{
    uint32_t key = (uint32_t)updated_key_number(step->key);
    KV_ASSERT(step->client < CLIENTS && key < KEYS);
    if (key < LISTS)
        ask_list(u, kv, step->client, key, step->variant);
    else
        ask_lock(u, kv, step->client, key - LISTS);
}

void updated_ask(struct updated *u, struct sim_kv *kv, uint32_t client)
{
    struct prng *p = &u->sim->prng;
    struct plan_step step = {.at_us = u->sim->now_us, .action = PLAN_UPDATE, .client = client};
    if (prng_below(p, 3)) {
        name_of((uint32_t)prng_below(p, LISTS), step.key);
        step.variant = (uint32_t)prng_below(p, UPDATED_VARIANTS);
    } else {
        name_of(LISTS + (uint32_t)prng_below(p, LOCKS), step.key);
    }
    plan_append(u->sim->config.record, step);
    updated_perform(u, kv, &step);
}

uint32_t updated_pending(const struct updated *u)
{
    return u->pending;
}

void updated_lost(struct updated *u, struct bytes key, uint32_t spare_disks)
{
    char name[16];
    for (uint32_t i = 0; i < KEYS; i++)
        if (bytes_eq(key, bytes_str(name_of(i, name))) && ++u->wiped[i] > spare_disks)
            close_history(u, i);
}

struct updated *updated_create(struct sim *s)
{
    struct updated *u = sim_must(calloc(1, sizeof *u));
    u->sim = s;
    return u;
}

void updated_destroy(struct updated *u)
{
    for (uint32_t i = 0; i < u->count; i++) {
        free(u->acts[i]->value);
        free(u->acts[i]);
    }
    free(u->acts);
    free(u);
}
