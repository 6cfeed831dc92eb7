/* The gateway's side of round/port.h. */
#include "base/assert.h"
#include "gate/redis/commands/crdt.h"
#include "gate/redis/redis.h"

#define FORECAST_SCRIPT_MAX_BYTES (64U << 10) /* The source is hashed for each key. */

struct own_write {
    kv_result_fn done;
    void *arg;
};

struct round_host {
    struct step_host shared; /* It comes first, because parts see only this. */
    struct command *leader;

    /* The transaction in flight. */
    kv_txn_fn done;
    void *arg;
    struct own_write *own;
    uint32_t own_count;

    struct command part; /* The last member, while it runs. */
};

static struct redis *redis_of(const struct rounds *all)
{
    return container_of(all, struct redis, rounds);
}

static struct command *command_of(const struct round_member *m)
{
    return container_of(m, struct command, place);
}

static struct command *leader_of(const struct step_state *step)
{
    return ((const struct round_host *)step->host)->leader;
}

/* ---- requests ---- */

/* NOLOOP suppresses a client's own changes, so it cannot apply to a write that has other clients' changes too. */
static bool hides_own_changes(const struct step_state *step)
{
    const struct redis_conn *conn = leader_of(step)->conn;
    if (!conn->track.own)
        return false;
    list_each (it, round_members(step))
        if (command_of(round_member_of(it))->conn != conn)
            return false;
    return true;
}

static int update(struct rounds *all, struct step_state *step, struct bytes key, const struct kv_update *u,
                  uint32_t flags, kv_result_fn done, void *arg)
{
    struct kv_request request = step ? command_request(leader_of(step)) : (struct kv_request){0};
    struct own *own = NULL;
    request.flags = (request.flags & ~(uint32_t)KV_UNTIL) | flags;
    if (step && u->what != KV_READ && hides_own_changes(step))
        own = own_begins(leader_of(step), key, u->what == KV_REMOVE, &done, &arg);
    if (step && u->what == KV_REMOVE && step_find(step, key)->mergeable)
        return own_sent(own, crdt_delete_by_majority(leader_of(step), key, done, arg));
    return own_sent(own, gate_update(redis_of(all)->gate, key, u, &request, done, arg));
}

static void ignore_result(const struct kv_result *r, void *arg)
{
    (void)r;
    (void)arg;
}

static void begin_own_writes(struct round_host *host, struct command *leader, const struct kv_txn *txn)
{
    host->own = arena_alloc(&leader->arena, txn->write_count * sizeof *host->own);
    while (host->own && host->own_count < txn->write_count) {
        const struct kv_txn_write *w = &txn->writes[host->own_count];
        struct own_write *own = &host->own[host->own_count++];
        *own = (struct own_write){.done = ignore_result};
        (void)own_begins(leader, bytes_of(w->key.data, w->key.len), w->remove, &own->done, &own->arg);
    }
}

static void on_transaction(const struct kv_txn_result *r, void *arg)
{
    struct step_state *step = arg;
    struct round_host *host = step->host;
    for (uint32_t i = 0; i < host->own_count; i++) {
        struct kv_stamp version = r->status == KV_OK ? r->versions[i] : (struct kv_stamp){0};
        host->own[i].done(&(struct kv_result){.status = r->status, .stamp = version}, host->own[i].arg);
    }
    host->own_count = 0;
    leader_of(step)->gate->metrics.unordered_writes += r->unordered;
    host->done(r, host->arg);
}

/* A watch wakes a blocked command once, as soon as the first replica has the write. A direct read of the other replicas could
 * miss that write, whereas the key's coordinator queues a read behind it. */
static int transact(struct step_state *step, const struct kv_txn *txn, struct kv_request request,
                    kv_txn_fn done, void *arg)
{
    struct round_host *host = step->host;
    struct command *leader = leader_of(step);
    request.flags |= waits_on_any_key(leader->conn->redis, step) ? KV_THROUGH_NODE : 0;
    host->done = done;
    host->arg = arg;
    int rc = kv_txn(leader->gate->kv, txn, &request, on_transaction, step);
    if (rc == KV_OK && hides_own_changes(step))
        begin_own_writes(host, leader, txn);
    return rc;
}

/* ---- the surroundings ---- */

static uint64_t now_ms(const struct rounds *all, enum round_clock clock)
{
    struct gate *gate = redis_of(all)->gate;
    if (clock == ROUND_CLOCK_MONOTONIC)
        return uv_now(gate->loop);
    return clock == ROUND_CLOCK_CLUSTER ? kv_confirmed_time_ms(gate->kv) : gate_now_ms(gate);
}

static bool is_closed(const struct rounds *all)
{
    return !redis_of(all)->gate->kv;
}

static struct paging_policy policy(const struct rounds *all, struct bytes value, size_t inline_bytes,
                                   bool is_new)
{
    return paging_policy_for(redis_of(all)->gate, value, inline_bytes, is_new);
}

static void defer(struct rounds *all, struct task *task)
{
    task_defer(&redis_of(all)->tasks, task);
}

static bool slice_over(const struct rounds *all)
{
    return task_slice_over(&redis_of(all)->tasks);
}

static bool charge(struct step_state *step, size_t bytes)
{
    struct step_host *host = step->host;
    return charge_set(&host->charge, leader_of(step)->conn, bytes);
}

/* A command that stores a result only reads its sources, so its refusal does not mean that they are full. */
static bool has_refused_change(const struct step_state *step)
{
    list_each (it, round_members(step)) {
        const struct command *c = command_of(round_member_of(it));
        if (c->refusal && !command_only_reads(c) && !command_has(c, CMD_STORES) && c->info->last != KEYS_SORT)
            return true;
    }
    return false;
}

static void report_stored(struct redis *redis, struct step_state *step)
{
    struct step_host *host = step->host;
    struct metrics *metrics = &redis->gate->metrics;
    const struct list *members = round_members(step);
    metrics->commits += step->size.writes > 0;
    metrics->shared_transactions += members->next != members->prev && step->size.writes > 1;
    metrics->hits += host->hits;
    metrics->misses += host->misses;
    monitor_flush(redis, &host->trace);
    publish_committed(step);
    waits_note_step(redis, step);
}

static void notify(struct step_state *step, enum round_event event)
{
    struct step_host *host = step->host;
    switch (event) {
    case ROUND_BEGINS:
        memset(host, 0, offsetof(struct step_host, refusal_text));
        ((struct round_host *)step->host)->own_count = 0;
        ((struct round_host *)step->host)->leader = command_of(round_member_of(round_members(step)->next));
        break;
    case ROUND_STARTS_AGAIN:
        monitor_rewind(&host->trace, 0);
        host->hits = host->misses = 0;
        (void)charge(step, 0);
        break;
    case ROUND_MEMBER_UNDONE:
        monitor_rewind(&host->trace, host->trace.member_start);
        (void)charge(step, step_bytes(step));
        break;
    case ROUND_MEMBERS_RAN:
        fullness_check(leader_of(step)->conn->redis, step, has_refused_change(step));
        break;
    case ROUND_STORED: report_stored(leader_of(step)->conn->redis, step); break;
    case ROUND_PERHAPS_STORED: monitor_flush(leader_of(step)->conn->redis, &host->trace); break;
    case ROUND_ENDS:
        charge_clear(&host->charge);
        buf_deinit(&host->trace.lines);
        break;
    }
}

/* ---- members, whose replies wait in `scratch` ---- */

static bool is_about_to_block(const struct command *c)
{
    return command_has(c, CMD_BLOCKING) && wait_found_nothing(c);
}

static bool has(const struct round_member *m, enum member_trait trait)
{
    const struct command *c = command_of(m);
    switch (trait) {
    case TRAIT_ONLY_READS: return command_only_reads(c);
    case TRAIT_PLAIN_READ: return c->info->access == ACCESS_READ;
    case TRAIT_NATIVE: /* Options, as in SET IFEQ, can make such a command ask for a round. */
        return c->info->access == ACCESS_READ || (command_has(c, CMD_NATIVE) && m->kind != TURN_STEP);
    case TRAIT_SPLITS: return atomicity_can_split(c);
    case TRAIT_STRICT: return c->conn->strict;
    case TRAIT_CACHES: return c->conn->track.on;
    case TRAIT_OUT_OF_TIME: return (uv_hrtime() / 1000 - c->begun_us) / 1000 >= gate_timeout_ms(c->gate->o);
    case TRAIT_LEADS_PIPELINE: return pipeline_continues_after(c) && !is_about_to_block(c);
    case TRAIT_RAN_TOO_EARLY: return is_about_to_block(c) || waits_are_overtaken(m->step, c);
    }
    return false;
}

static void run_alone(struct round_member *m)
{
    struct command *c = command_of(m);
    c->info->run(c);
}

static void show(const struct round_member *m, struct bytes key, uint64_t stable_ms)
{
    track_shown(command_of(m), key, stable_ms);
}

static bool run(struct round_member *m, struct task *resume)
{
    struct command *c = command_of(m);
    struct round_host *host = m->step->host;
    host->shared.trace.member_start = monitor_position(&host->shared.trace);
    part_init(&host->part, c, &m->step->cells[0]->cell, c->argv, c->argc);
    host->part.form = c->form;
    (void)part_select_cell(&host->part);
    return part_run(&host->part, c->info->run, resume);
}

/* Most refusals concern a single command, and would be the same key by key. */
static const char *refusal_message(const struct command *c, struct advice *storage)
{
    const struct step_state *step = c->place.step;
    const char *text = ((const struct step_host *)step->host)->refusal_text;
    if (c->refusal == REFUSAL_OVERLOADED)
        return atomicity_advise(c, KV_E_OVERLOADED, text, storage);
    return step->over_limit ? atomicity_advise(c, KV_E_TOO_LARGE, text, storage) : text;
}

static bool keep_reply(struct round_member *m, size_t *reply_bytes)
{
    struct command *c = command_of(m);
    struct round_host *host = m->step->host;
    c->error_has_scope = host->part.error_has_scope;
    c->refusal = part_finish(&host->part, &c->scratch) ? REFUSAL_NONE : host->shared.refusal;
    host->shared.refusal = REFUSAL_NONE;
    if (c->refusal) {
        struct reply reply = {.to = &c->scratch};
        struct advice advice;
        reply_refuse(&reply, c->refusal, "%s", refusal_message(c, &advice));
        c->conn->closed |= reply.failed;
    }
    *reply_bytes += c->scratch.len;
    (void)command_charge(c, 0);
    return !c->refusal;
}

static void drop_reply(struct round_member *m)
{
    struct command *c = command_of(m);
    c->error_has_scope = false;
    buf_deinit(&c->scratch);
    (void)command_charge(c, 0);
}

static void succeed(struct round_member *m, uint8_t acked)
{
    struct command *c = command_of(m);
    if (c->waiter && wait_found_nothing(c)) {
        drop_reply(m);
        wait_for_more(c);
        return;
    }
    /* A command that was refused has been rolled back, so the round has stored nothing of it. */
    if (c->refusal == REFUSAL_OVERLOADED && atomicity_fall_back(c, KV_E_OVERLOADED))
        return;
    struct reply *reply = command_reply(c);
    if (acked)
        command_wrote(c, &(struct kv_result){.acked = acked});
    c->failed = c->scratch.len && c->scratch.data[0] == '-';
    if (command_has(c, CMD_EXEC) && !c->multi && !c->failed)
        c->conn->database = c->conn->multi.database;
    reply->failed |= !step_move_reply(reply->to, &c->scratch);
    command_done(c);
}

static void fail(struct round_member *m, int status, enum round_failure failure, const char *message)
{
    struct command *c = command_of(m);
    bool unknown = failure == ROUND_OUTCOME_UNKNOWN;
    struct advice advice;
    if (unknown || (failure == ROUND_NOT_SEPARABLE && command_has(c, CMD_EXEC)))
        command_fail_status(c, status, unknown, message);
    else if (!atomicity_fall_back(c, status))
        command_fail_status(c, status, false, atomicity_advise(c, status, message, &advice));
}

const struct round_port redis_round_port = {.host_bytes = sizeof(struct round_host),
                                            .update = update,
                                            .txn = transact,
                                            .reason = kv_reason,
                                            .now_ms = now_ms,
                                            .is_closed = is_closed,
                                            .policy = policy,
                                            .defer = defer,
                                            .slice_over = slice_over,
                                            .charge = charge,
                                            .notify = notify,
                                            .has = has,
                                            .run_alone = run_alone,
                                            .show = show,
                                            .run = run,
                                            .keep_reply = keep_reply,
                                            .drop_reply = drop_reply,
                                            .succeed = succeed,
                                            .fail = fail};

struct round_member *command_member(struct command *c, enum turn_kind kind, bool combines)
{
    c->place = (struct round_member){&c->conn->redis->rounds, &c->arena, &c->conn->followers, kind,
                                     .combines = combines};
    return &c->place;
}

bool command_combines(const struct command *c)
{
    bool cached = c->reads != NULL; /* Client-side caching needs to know which replicas answered. */
    return step_admits(c) && !cached;
}

bool command_follows(struct command *c)
{
    if (c->start != START_IN_LINE)
        return false;
    if (command_keep(c))
        line_enter(command_member(c, TURN_RUN, command_combines(c)), c->argv[c->info->first]);
    return true;
}

/* ---- computed keys ---- */

static bool announce(struct round_member *m, struct bytes key, uint64_t *site, void *arg)
{
    struct command *c = command_of(m), *part = arg;
    if (command_has(c, CMD_EVAL) && c->argv[1].len <= FORECAST_SCRIPT_MAX_BYTES)
        *site = forecast_site(c->argv[1], part->info->name, key);
    return track_note_read(c, key);
}

static void on_fetched(enum fetch_outcome outcome, void *arg)
{
    struct command *part = arg;
    if (outcome == FETCH_TOO_MANY_KEYS) {
        step_refuse_key_count(part);
    } else if (outcome ==
               FETCH_INTERRUPTED) { /* The refusal unwinds the script or transaction around the part. */
        command_overloaded(part, "a key could not be fetched; nothing was changed");
    } else {
        bool selected = part_select_cell(part);
        KV_ASSERT(selected);
        part->info->run(part);
    }
}

bool part_fetch(struct command *part, const struct key_set *keys)
{
    struct step_state *step = cell_step(part->cell);
    bool visible = true, present = true;
    if (keys->overflowed) {
        step_refuse_key_count(part);
        return false;
    }
    for (uint32_t i = 0; present && i < keys->count; i++) {
        const struct step_cell *cell = step_find(step, keys->at[i].key);
        visible &= step_is_visible(cell);
        present = cell != NULL;
    }
    return visible || (part_may_wait(part) && (present || command_keep(part)) &&
                       round_fetch(step, keys, (struct fetch_order){announce, on_fetched, part}));
}

void part_fail_pages(struct command *part, int status, const char *message)
{
    round_lacks_pages(part->cell, status, message);
    on_fetched(FETCH_INTERRUPTED, part);
}
