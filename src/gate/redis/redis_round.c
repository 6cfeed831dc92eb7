/* A round reads a key, runs commands from the key's line on a cell, and writes the result with a compare-and-set. No client
 * gets a reply before the write has succeeded. A command that is refused is rolled back, and does not affect the others. */
#include <stdlib.h>

#include "gate/redis/redis.h"

#define NATIVE_CONFLICTS_MAX 3u /* For commands that the nodes can apply without a compare-and-set. */

/* A round takes no further commands after it has reached one of these. */
#define MEMBERS_MAX     1024u
#define REPLY_MAX_BYTES (1u << 20)
#define GATHER_MAX_MS   20u

enum round_phase {
    ROUND_READING,
    ROUND_RUNNING,
    ROUND_WRITING,
};

struct round {
    struct redis *redis;
    struct line *line;
    struct command *first;
    struct list members; /* struct command, by place.link. Each has its reply in `scratch`. */
    enum round_phase phase;
    uint32_t conflicts;
    struct task task;
    uint64_t ticket_limit; /* The commands below it were waiting when the last request was sent. */
    struct writing writing;
    bool until; /* The form of the TTL in the request that is in flight. */

    /* The current attempt. */
    struct step_cell step;
    struct kv_result read; /* Without the value. */
    bool cached;           /* The value came from redis_known.c, so only a write can confirm it. */
    struct command part;   /* The last member, while it runs. */
    uint32_t member_count;
    size_t reply_bytes;
    uint64_t begun_ms;
};

static struct command *member_of(struct list *link)
{
    return container_of(link, struct command, place.link);
}

/* ---- the end ---- */

static void free_round(struct round *round)
{
    cell_deinit(&round->step.cell);
    charge_clear(&round->step.charge);
    buf_deinit(&round->step.outbox);
    line_release(round->line);
    free(round);
}

/* The round's charge has to end first, because the last reply may free the connection. */
static struct command *take_member(struct round *round)
{
    charge_clear(&round->step.charge);
    if (list_empty(&round->members))
        return NULL;
    struct command *c = member_of(list_pop_front(&round->members));
    c->place.line = NULL;
    return c;
}

static void reply_to_all(struct round *round, const struct kv_result *r)
{
    publish_committed(&round->step);
    for (struct command *c; (c = take_member(round)) != NULL;) {
        struct reply *reply = command_reply(c);
        command_wrote(c, r);
        c->failed = c->scratch.len && c->scratch.data[0] == '-';
        reply->failed |= !step_move_reply(reply->to, &c->scratch);
        command_done(c);
    }
    free_round(round);
}

static void drop_reply(struct command *c)
{
    buf_deinit(&c->scratch);
    (void)command_charge(c, 0);
}

/* The members go back to the front of the line, in order, and each gets a turn of its own. */
static void dissolve(struct round *round)
{
    list_each (it, &round->members) {
        member_of(it)->place.combines = false;
        drop_reply(member_of(it));
    }
    line_put_back(round->line, &round->members);
    free_round(round);
}

/* A write that was refused as a whole may be allowed to each member. One with an unknown outcome must not be repeated. */
static void fail(struct round *round, int status, bool unknown, const char *message)
{
    if (!unknown && round->members.next != round->members.prev) {
        dissolve(round);
        return;
    }
    for (struct command *c; (c = take_member(round)) != NULL;)
        command_fail_status(c, status, unknown, message);
    free_round(round);
}

static void fail_for_memory(struct round *round)
{
    fail(round, KV_E_OVERLOADED, false, "the gateway has reached its --memory limit; nothing was changed");
}

/* ---- requests ---- */

static void on_result(const struct kv_result *r, void *arg);

static bool has_one_connection(const struct round *round)
{
    list_each (it, &round->members)
        if (member_of(it)->conn != round->first->conn)
            return false;
    return true;
}

static void send_request(struct round *round, const struct kv_update *u)
{
    struct command *first = round->first;
    struct bytes key = first->place.key;
    if (!first->gate->kv) {
        fail(round, KV_E_CLOSED, false, "the gateway is stopping; nothing was done");
        return;
    }
    struct kv_request request = command_request(first);
    request.flags = (request.flags & ~(uint32_t)KV_UNTIL) | (round->until ? KV_UNTIL : 0);
    round->phase = u->what == KV_READ ? ROUND_READING : ROUND_WRITING;
    round->ticket_limit = line_next_ticket(round->line);
    round->writing = known_writing(round->redis, key, u);
    kv_result_fn done = on_result;
    void *arg = round;
    struct own *own = round->phase == ROUND_WRITING && has_one_connection(round)
                          ? own_begins(first, key, u->what == KV_REMOVE, &done, &arg)
                          : NULL;
    int rc = own_sent(own, kv_update(first->gate->kv, key.data, key.len, u, &request, done, arg));
    cell_deinit(&round->step.cell); /* libkv has its own copy. */
    if (rc != KV_OK)
        fail(round, rc, false, kv_reason());
}

static void read_value(struct round *round)
{
    round->until = false;
    send_request(round, &(struct kv_update){.what = KV_READ});
}

/* A key that the round has created and deleted again gets a tombstone, so that WATCH notices the change. */
static void commit(struct round *round)
{
    struct step_cell *step = &round->step;
    struct kv_update u;
    if (!step->cell.now.changed) {
        if (round->cached)
            read_value(round);
        else
            reply_to_all(round, &round->read);
    } else if (cell_result(&step->cell, &u, &round->until, gate_now_ms()) != KV_OK ||
               !charge_set(&step->charge, round->first->conn, u.value_len + step->cell.now.outbox_len)) {
        fail_for_memory(round);
    } else {
        u.condition = step->stamp.hlc ? KV_IF_STAMP : KV_IF_ABSENT;
        u.stamp = step->stamp;
        send_request(round, &u);
    }
}

/* ---- running the members ---- */

static struct command *next_member(struct round *round)
{
    if (round->member_count == MEMBERS_MAX || round->reply_bytes >= REPLY_MAX_BYTES ||
        uv_now(round->redis->gate->loop) - round->begun_ms >= GATHER_MAX_MS)
        return NULL;
    /* A round that changes nothing takes effect at its read. A command that arrived during the read could then miss a write
     * that had completed before it began. A cached value is always confirmed by a later request. */
    struct command *c =
        line_take(round->line, round->first, round->cached ? UINT64_MAX : round->ticket_limit);
    if (c)
        list_push_back(&round->members, &c->place.link);
    return c;
}

static bool start_member(struct round *round, struct command *c)
{
    struct cell *cell = &round->step.cell;
    round->member_count++;
    track_ends(c, cell->key, round->read.ttl_ms);
    cell_save(cell);
    part_init(&round->part, c, cell, c->argv, c->argc);
    return part_run(&round->part, c->info->run, &round->task);
}

/* The command may have been refused for the memory that it took, so that memory is freed at once. */
static void undo_member(struct round *round)
{
    struct step_cell *step = &round->step;
    cell_rollback(&step->cell);
    cell_compact(&step->cell);
    cell_save(&step->cell);
    (void)charge_set(&step->charge, step->charge.conn, cell_bytes(&step->cell));
}

static void finish_member(struct round *round)
{
    struct command *c = member_of(round->members.prev);
    if (!part_finish(&round->part, &c->scratch)) {
        struct reply reply = {.to = &c->scratch};
        undo_member(round);
        reply_error(&reply, "%s", round->step.refusal);
        c->conn->closed |= reply.failed;
        round->step.refusal[0] = 0;
    }
    round->reply_bytes += c->scratch.len;
    if (c == round->first) /* Decoding the value must not use up the time of those who could share it. */
        round->begun_ms = uv_now(round->redis->gate->loop);
    (void)command_charge(c, 0);
}

static void run_members(struct task *task)
{
    struct round *round = container_of(task, struct round, task);
    for (;;) {
        if (round->part.done)
            finish_member(round);
        if (task_slice_over(&round->redis->tasks)) {
            task_defer(&round->redis->tasks, task);
            return;
        }
        bool begun = round->member_count > 0;
        struct command *c = begun ? next_member(round) : round->first;
        if (begun && !c)
            break;
        if (!start_member(round, c))
            return;
    }
    commit(round);
}

/* A new attempt takes its members from the line again, since its limits may admit more or fewer of them. */
static void begin_attempt(struct round *round, const struct kv_result *r, bool cached)
{
    struct step_cell *step = &round->step;
    list_each (it, &round->members)
        drop_reply(member_of(it));
    list_remove(&round->first->place.link);
    line_put_back(round->line, &round->members);
    list_push_back(&round->members, &round->first->place.link);
    round->phase = ROUND_RUNNING;
    round->read = (struct kv_result){.status = r->status, .ttl_ms = r->ttl_ms, .acked = r->acked};
    if (round->until && r->ttl_ms)
        round->read.ttl_ms = r->ttl_ms > gate_now_ms() ? r->ttl_ms - gate_now_ms() : 1;
    round->read.ttl_ms = key_expiry_next(bytes_of(r->value, r->value_len), round->read.ttl_ms, gate_now_ms());
    round->cached = cached;
    round->member_count = 0;
    round->reply_bytes = 0;
    if (!charge_set(&step->charge, round->first->conn, r->value_len) ||
        cell_init(&step->cell, round->first->place.key, r, round->until, gate_now_ms()) != KV_OK) {
        fail_for_memory(round);
        return;
    }
    step->stamp = r->stamp.hlc && r->status != KV_E_NOT_FOUND ? r->stamp : (struct kv_stamp){0};
    task_defer(&round->redis->tasks, &round->task);
}

/* INCR and its like never conflict when they go alone, so a round must not make them fail on a hot key. */
static bool all_native(const struct round *round)
{
    list_each (it, &round->members) {
        const struct command_info *info = member_of(it)->info;
        if (info->access != ACCESS_READ && info->run != run_incr && info->run != run_append &&
            info->run != run_expire && info->run != run_persist && info->run != run_setnx &&
            info->run != run_set && info->run != run_setex)
            return false;
    }
    return true;
}

static void on_result(const struct kv_result *r, void *arg)
{
    struct round *round = arg;
    known_written(round->writing, r, round->until);
    if (round->phase == ROUND_READING && (r->status == KV_OK || r->status == KV_E_NOT_FOUND))
        begin_attempt(round, r, false);
    else if (r->status == KV_OK || r->status == KV_E_NOT_FOUND) /* The latter has written a tombstone. */
        reply_to_all(round, r);
    else if (r->status != KV_E_CONDITION)
        fail(round, r->status, r->unknown && round->phase == ROUND_WRITING, r->message);
    else if (++round->conflicts >= NATIVE_CONFLICTS_MAX && all_native(round))
        dissolve(round);
    else if (!command_may_retry(round->first, round->conflicts))
        fail(round, KV_E_OVERLOADED, false, "too many concurrent writes to this key; nothing was changed");
    else
        begin_attempt(round, r, false);
}

void round_start(struct line *line, struct command *first)
{
    struct round *round = malloc(sizeof *round);
    if (!round) {
        command_error(first, "OVERLOADED out of memory; nothing was done");
        return;
    }
    *round = (struct round){
        .redis = first->conn->redis, .line = line, .first = first, .task = {.run = run_members}};
    list_init(&round->members);
    list_push_back(&round->members, &first->place.link);
    struct kv_result known = {.status = KV_E_NOT_FOUND};
    if (!first->place.key.data)
        begin_attempt(round, &known, false);
    else if (first->place.combines &&
             known_value(round->redis, first->place.key, false, &first->arena, &known))
        begin_attempt(round, &known, true);
    else
        read_value(round);
}
