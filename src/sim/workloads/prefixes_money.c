/* The keys below money/, their consistent listings, and the checker `instant`. */
#include <stdio.h>
#include <stdlib.h>

#include "sim/workloads/prefixes_state.h"

#define PREFIX       "money/"
#define OPENED       PREFIX "opened" /* It is created together with the first account. */
#define ACCOUNTS     6U
#define TOTAL        1000U
#define TELLERS      2U
#define LISTERS      2U
#define NAME_BYTES   24U
#define LONG_TTL_MS  3600000U
#define LEASE_TTL_MS 1000U
#define CLOCKS_MS \
    2000U /* The difference between two nodes' clocks that the workload allows, besides the wrong ones. */

/* The serial number makes every value new, because no watch helps these listings to tell a renewal from a value that returns. */
struct balance {
    uint32_t amount, serial;
};

struct teller {
    enum { TELLER_READS, TELLER_COMMITS } state;
    char names[2][NAME_BYTES];
    struct kv_txn_condition conditions[3];
    uint32_t amounts[2];
    bool is_open;
};

struct chain {
    uint32_t stored;  /* The put of this link was the last one that was ordered. 0: none was. */
    uint32_t deleted; /* The deletes of the links up to this one have begun. */
};

struct succession {
    uint32_t round;
    uint64_t heir_us; /* When the heir is due. 0: the lease is. */
};

struct listing_job {
    struct lister *lister;
    uint32_t flags;
    uint32_t link; /* chain.stored when the listing began. */
    uint64_t began_us;
    int status;
};

struct money_load {
    uint32_t serial;
    struct teller tellers[TELLERS];
    struct chain chain;
    struct succession succession;
    struct listing_job listings[LISTERS];
    struct actor *listers[LISTERS], *renewer;
    uint32_t closed; /* The accounts that have been deleted at the end. */
};

static void on_result(const struct kv_result *r, void *actor)
{
    actor_rest(actor, r->status);
}

static void account_name(char name[NAME_BYTES], uint32_t number)
{
    (void)snprintf(name, NAME_BYTES, PREFIX "%u", number);
}

/* ---- Transactions and renewals ---- */

static uint32_t amount_of(const struct kv_txn_entry *e)
{
    struct balance balance = {0};
    if (e->found && e->value_len == sizeof balance)
        memcpy(&balance, e->value, sizeof balance);
    return balance.amount;
}

static void on_txn(const struct kv_txn_result *r, void *arg)
{
    struct actor *a = arg;
    struct teller *t = a->job;
    if (t->state == TELLER_COMMITS || r->status != KV_OK) {
        t->state = TELLER_READS;
        actor_rest(a, r->status);
        return;
    }
    for (uint32_t i = 0; i < 2; i++) {
        t->conditions[i] =
            (struct kv_txn_condition){.key = {t->names[i], strlen(t->names[i])},
                                      .test = r->reads[i].found ? KV_TXN_VERSION : KV_TXN_ABSENT,
                                      .stamp = r->reads[i].stamp};
        t->amounts[i] = amount_of(&r->reads[i]);
    }
    t->is_open = r->reads[2].found;
    t->state = TELLER_COMMITS;
    actor_continue(a, false);
}

static void commit_transfer(struct actor *a, struct teller *t)
{
    struct prefixes_load *l = a->load;
    struct kv_key opened = {OPENED, strlen(OPENED)};
    uint32_t sum = t->is_open ? t->amounts[0] + t->amounts[1] : TOTAL;
    uint32_t first = prefixes_one_in(l, 3) ? 0 : prefixes_below(l, sum + 1);
    struct balance balances[2] = {{first, ++l->money->serial}, {sum - first, l->money->serial}};
    struct kv_txn_write writes[3] = {[2] = {.key = opened, .value = ""}};
    for (uint32_t i = 0; i < 2; i++) {
        struct kv_txn_write put = {.key = t->conditions[i].key,
                                   .value = &balances[i],
                                   .value_len = sizeof *balances,
                                   .ttl_ms = LONG_TTL_MS};
        writes[i] = balances[i].amount ? put : (struct kv_txn_write){.key = put.key, .remove = true};
    }
    t->conditions[2] = (struct kv_txn_condition){.key = opened, .test = KV_TXN_ABSENT};
    uint32_t count = t->is_open ? 2 : 3;
    struct kv_txn txn = {
        .conditions = t->conditions, .condition_count = count, .writes = writes, .write_count = count};
    actor_submit(a, (struct client_order){.op = CLIENT_TXN, .txn = &txn, .callback.txn = on_txn},
                 (struct kv_request){0});
    if (!l->run->calm &&
        prefixes_one_in(l, 8)) /* Its locks stay for a while, some of them perhaps committed. */
        sim_kv_pause(a->kv, sim_between(l->sim, 1, 500000));
}

static void transfer(struct actor *a)
{
    struct teller *t = a->job;
    if (t->state == TELLER_COMMITS) {
        commit_transfer(a, t);
        return;
    }
    uint32_t one = prefixes_below(a->load, ACCOUNTS);
    account_name(t->names[0], one);
    account_name(t->names[1], (one + 1 + prefixes_below(a->load, ACCOUNTS - 1)) % ACCOUNTS);
    struct kv_key reads[] = {
        {t->names[0], strlen(t->names[0])}, {t->names[1], strlen(t->names[1])}, {OPENED, strlen(OPENED)}};
    actor_submit(a,
                 (struct client_order){.op = CLIENT_TXN,
                                       .txn = &(struct kv_txn){.reads = reads, .read_count = 3},
                                       .callback.txn = on_txn},
                 (struct kv_request){0});
}

static void renew(struct actor *a)
{
    static const struct kv_update RENEWAL = {.what = KV_EXPIRE, .ttl_ms = LONG_TTL_MS};
    char name[NAME_BYTES];
    account_name(name, prefixes_below(a->load, ACCOUNTS));
    actor_submit(
        a,
        (struct client_order){
            .op = CLIENT_UPDATE, .key = bytes_str(name), .update = &RENEWAL, .callback.result = on_result},
        (struct kv_request){0});
}

static void close_account(struct actor *a)
{
    char name[NAME_BYTES];
    account_name(name, a->load->money->closed++);
    actor_submit(
        a, (struct client_order){.op = CLIENT_DEL, .key = bytes_str(name), .callback.result = on_result},
        (struct kv_request){0});
}

/* ---- Plain puts ---- */

static void link_name(char name[NAME_BYTES], uint32_t link)
{
    (void)snprintf(name, NAME_BYTES, PREFIX "%c%u", link % 2 ? 'a' : 'z', link);
}

static void on_link(const struct kv_result *r, void *arg)
{
    struct actor *a = arg;
    struct chain *c = a->job;
    if (r->status != KV_OK || r->unordered || ++c->stored == 1)
        actor_rest(a, r->status);
    else
        actor_continue(a, false);
}

static void extend_chain(struct actor *a)
{
    struct chain *c = a->job;
    char name[NAME_BYTES];
    bool deletes = c->deleted + 1 < c->stored;
    link_name(name, deletes ? ++c->deleted : c->stored + 1);
    actor_submit(a,
                 (struct client_order){.op = deletes ? CLIENT_DEL : CLIENT_PUT,
                                       .key = bytes_str(name),
                                       .callback.result = deletes ? on_result : on_link},
                 (struct kv_request){0});
}

static void on_lease(const struct kv_result *r, void *arg)
{
    struct actor *a = arg;
    struct succession *s = a->job;
    uint64_t error_us = workload_clock_error_ns(a->load->run->workload) / 1000;
    s->heir_us = r->status == KV_OK
                     ? a->load->sim->now_us + (LEASE_TTL_MS + CLOCKS_MS) * UINT64_C(1000) + error_us
                     : 0;
    actor_rest(a, r->status);
}

static void succeed_lease(struct actor *a)
{
    struct succession *s = a->job;
    char name[NAME_BYTES];
    if (s->heir_us > a->load->sim->now_us) {
        a->is_busy = false;
        sim_schedule(a->load->sim, &a->timer, s->heir_us);
        return;
    }
    bool is_heir = s->heir_us != 0;
    s->round += !is_heir;
    s->heir_us = 0;
    (void)snprintf(name, sizeof name, PREFIX "%s-%u", is_heir ? "heir" : "lease", s->round);
    actor_submit(a,
                 (struct client_order){.op = CLIENT_PUT,
                                       .key = bytes_str(name),
                                       .callback.result = is_heir ? on_result : on_lease},
                 (struct kv_request){.ttl_ms = is_heir ? 0 : LEASE_TTL_MS});
}

/* ---- The checker ---- */

static bool has_key(const struct kv_listing *listing, const char *name)
{
    for (uint32_t i = 0; i < listing->count; i++)
        if (bytes_eq(bytes_of(listing->entries[i].key.data, listing->entries[i].key.len), bytes_str(name)))
            return true;
    return false;
}

static const char *fault_of(const struct money_load *m, const struct listing_job *job,
                            const struct kv_listing *listing)
{
    char name[NAME_BYTES], heir[NAME_BYTES];
    uint32_t total = 0;
    bool has_link = job->link == 0;
    for (uint32_t i = 0; i < listing->count; i++) {
        const struct kv_key *key = &listing->entries[i].key;
        total += amount_of(&listing->entries[i]);
        if (i > 0 && bytes_cmp(bytes_of(listing->entries[i - 1].key.data, listing->entries[i - 1].key.len),
                               bytes_of(key->data, key->len)) >= 0)
            return "has a key twice or out of order";
    }
    if (total != (has_key(listing, OPENED) ? TOTAL : 0))
        return "has a wrong total";
    for (uint32_t link = job->link; !has_link && link <= m->chain.stored + 1; link++) {
        link_name(name, link);
        has_link = has_key(listing, name);
    }
    for (uint32_t round = 1; round <= m->succession.round; round++) {
        (void)snprintf(name, sizeof name, PREFIX "lease-%u", round);
        (void)snprintf(heir, sizeof heir, PREFIX "heir-%u", round);
        if (has_key(listing, name) && has_key(listing, heir))
            return "has a lease and a key that was put after its expiry";
    }
    return has_link ? NULL : "has no link of the chain, although one always exists";
}

static void violate(struct prefixes_load *l, const struct listing_job *job, const struct kv_listing *listing,
                    const char *what)
{
    struct buf text = {0};
    for (uint32_t i = 0; i < listing->count; i++)
        KV_ASSERT(buf_printf(&text, " %.*s=%u", (int)listing->entries[i].key.len,
                             (const char *)listing->entries[i].key.data,
                             amount_of(&listing->entries[i])) == KV_OK);
    observe_violation(l->sim, "instant", bytes_str(PREFIX), 0, 0);
    run_violated(l->run, "instant", "the %slisting from %.3f to %.3f ms %s:%.*s",
                 job->flags ? "watcher's " : "", (double)job->began_us / 1e3, (double)l->sim->now_us / 1e3,
                 what, (int)text.len, text.len ? (const char *)text.data : "");
    buf_deinit(&text);
}

/* ---- Listings ---- */

static int submit_for_lister(void *arg, const struct client_order *order, const char **why)
{
    const struct actor *a = arg;
    const struct listing_job *job = a->job;
    KV_ASSERT(order->op != CLIENT_TXN || !job->flags); /* A watcher takes no locks. */
    *why = "refused";
    return sim_kv_submit(a->kv, order);
}

static void wake_lister(void *actor)
{
    actor_continue(actor, true);
}

static void list_money(struct actor *a)
{
    struct prefixes_load *l = a->load;
    struct listing_job *job = a->job;
    const char *why;
    if (!job->lister) {
        uint32_t row_age_ms = l->sim->config.row_age_max_ms;
        struct lister_port port = {submit_for_lister, wake_lister, a,
                                   row_age_ms ? row_age_ms : ROW_AGE_MAX_MS};
        KV_ASSERT(lister_create(bytes_str(PREFIX), job->flags, NULL, port, &job->lister, &why) == KV_OK);
        job->link = l->money->chain.stored;
        job->began_us = l->sim->now_us;
    }
    const struct kv_listing *listing = lister_step(job->lister, l->sim->now_us);
    if (!listing)
        return;
    bool is_binding = listing->status == KV_OK && !l->is_lost && !run_failed(l->run);
    const char *fault = is_binding ? fault_of(l->money, job, listing) : NULL;
    if (fault)
        violate(l, job, listing, fault);
    sim_say(l->sim, 0, "a consistent listing has ended with %u keys: %s", listing->count, listing->message);
    l->run->result->judged += is_binding;
    l->run->result->ops_judged += is_binding;
    job->status = listing->status;
    lister_destroy(job->lister);
    job->lister = NULL;
    actor_rest(a, job->status);
}

/* ---- The load ---- */

struct money_load *money_load_create(struct prefixes_load *l, uint64_t gap_us)
{
    struct money_load *m = sim_must(calloc(1, sizeof *m));
    for (uint32_t i = 0; i < TELLERS; i++)
        actor_create(l, transfer, &m->tellers[i], gap_us);
    m->renewer = actor_create(l, renew, NULL, gap_us);
    actor_create(l, extend_chain, &m->chain, gap_us);
    actor_create(l, succeed_lease, &m->succession, gap_us);
    for (uint32_t i = 0; i < LISTERS; i++) {
        m->listings[i].flags = i % 2 ? KV_LISTING_WATCHER : 0;
        m->listers[i] = actor_create(l, list_money, &m->listings[i], gap_us / 2 + 1);
    }
    return m;
}

void money_load_verify(struct prefixes_load *l)
{
    for (uint32_t i = 0; i < LISTERS && !run_failed(l->run); i++) {
        const struct listing_job *job = &l->money->listings[i];
        actor_run_once(l->money->listers[i]);
        if (job->status != KV_OK && !l->is_lost && !run_failed(l->run))
            run_violated(l->run, "instant", "a listing fails as %s after all faults have ended",
                         kv_error_word(job->status));
    }
    l->money->renewer->act =
        close_account; /* The checker `purged` expects every row with a TTL to be collected. */
    while (l->money->closed < ACCOUNTS && !run_failed(l->run))
        actor_run_once(l->money->renewer);
}

void money_load_destroy(struct money_load *m)
{
    for (uint32_t i = 0; i < LISTERS; i++)
        if (m->listings[i].lister)
            lister_destroy(m->listings[i].lister);
    free(m);
}
