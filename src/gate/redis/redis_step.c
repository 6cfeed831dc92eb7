/* What commands ask of the cluster; and several commands on one key as one step: they are worked out on a copy of its
 * value, which is written if nothing came in between. If something did, they are done once more on what is there now. */
#include "base/assert.h"
#include "gate/redis/cell.h"
#include "gate/redis/redis.h"

/* An update whose value may be known afterwards. */
struct written {
    struct writing writing;
    bool until;
    kv_result_fn done;
    void *arg;
};

static void on_written(const struct kv_result *r, void *arg)
{
    const struct written *w = arg;
    known_written(w->writing, r, w->until);
    w->done(r, w->arg);
}

int command_update(struct command *c, struct bytes key, const struct kv_update *u, kv_result_fn done,
                   void *arg)
{
    struct kv_request request = command_request(c);
    if (c->cell)
        return cell_update(c->cell, u, c->until, gate_now_ms(), done, arg);
    if (u->what == KV_SET) {
        struct written *w = arena_alloc(&c->arena, sizeof *w);
        if (!w)
            return KV_E_NO_MEMORY;
        *w = (struct written){known_writing(c->conn->redis, key, u), c->until, done, arg};
        done = on_written;
        arg = w;
    }
    struct own *own = u->what == KV_READ ? NULL : own_begins(c, key, u->what == KV_REMOVE, &done, &arg);
    return own_sent(own, kv_update(c->gate->kv, key.data, key.len, u, &request, done, arg));
}

/* A get whose key the client may keep. */
struct kept {
    struct command *command;
    struct bytes key;
    kv_result_fn done;
    void *arg;
};

static void on_kept(const struct kv_result *r, void *arg)
{
    const struct kept *k = arg;
    track_got(k->command, k->key, r);
    k->done(r, k->arg);
}

int command_get(struct command *c, struct bytes key, kv_result_fn done, void *arg)
{
    static const struct kv_update read = {.what = KV_READ};
    struct kv_request request = command_request(c);
    if (c->reads && !c->cell) {
        struct kept *k = arena_alloc(&c->arena, sizeof *k);
        if (!k)
            return KV_E_NO_MEMORY;
        *k = (struct kept){c, arena_copy(&c->arena, key), done, arg};
        done = on_kept;
        arg = k;
    }
    return c->cell ? command_update(c, key, &read, done, arg)
                   : kv_get(c->gate->kv, key.data, key.len, &request, done, arg);
}

/* On a strict connection a put is an update: they come one after the other. */
int command_put(struct command *c, struct bytes key, struct bytes value, uint64_t ttl_ms, kv_result_fn done,
                void *arg)
{
    struct kv_update set = {.what = KV_SET, .value = value.data, .value_len = value.len, .ttl_ms = ttl_ms};
    struct kv_request request = command_request(c);
    if (c->cell || c->conn->strict)
        return command_update(c, key, &set, done, arg);
    request.ttl_ms = ttl_ms;
    struct own *own = own_begins(c, key, false, &done, &arg);
    return own_sent(own, kv_put(c->gate->kv, key.data, key.len, value.data, value.len, &request, done, arg));
}

/* ---- a step ---- */

struct key_step {
    step_fn work;
    void (*end)(struct command *c);
    void *state; /* of the command */
    struct cell cell;
};

/* Runs the commands, and says what is to be written. */
static bool work_out(struct command *c, const struct modified *now, struct kv_update *to)
{
    struct key_step *s = c->state;
    s->cell = (struct cell){.arena = &c->arena,
                            .key = c->argv[1],
                            .there = now->there,
                            .value = now->value,
                            .ttl_ms = now->ttl_ms,
                            .until = c->until,
                            .same_ttl = true};
    c->state = s->state;
    track_ends(c, s->cell.key, now->ttl_ms);
    if (!s->work(c, &s->cell, now))
        return false; /* the command has ended, and `s` may be gone with it */
    if (!s->cell.changed || !(now->there || s->cell.there)) {
        if (!now->known)
            s->end(c);
        *to = (struct kv_update){.what = KV_READ};
        return now->known;
    }
    c->state = s;
    c->until = s->cell.until && !s->cell.same_ttl;
    *to = (struct kv_update){.what = s->cell.there ? KV_SET : KV_REMOVE,
                             .value = s->cell.value.data,
                             .value_len = s->cell.value.len,
                             .ttl_ms = s->cell.same_ttl ? KV_TTL_KEEP : s->cell.ttl_ms};
    return true;
}

static void end(struct command *c)
{
    struct key_step *s = c->state;
    c->state = s->state;
    s->end(c);
}

/* Others ask more than one key's copies, or change the connection. */
bool step_has(const struct command *c, struct bytes key)
{
    static void (*const NOT[])(struct command *) = {run_select,  run_where,  run_info,   run_bitop,
                                                    run_quit,    run_reset,  run_multi,  run_watch,
                                                    run_discard, run_script, run_unwatch};
    uint32_t end = command_key_end(c);
    if (c->info->access == ACCESS_WALL || (end == 0 && c->info->access >= ACCESS_ALL))
        return false;
    for (size_t i = 0; i < sizeof NOT / sizeof *NOT; i++)
        if (c->info->run == NOT[i])
            return false;
    for (uint32_t i = (uint32_t)c->info->first; i < end; i += (uint32_t)c->info->step)
        if (!key.data || !bytes_eq(key, c->argv[i]))
            return false;
    return true;
}

void step_run(struct command *c, struct bytes key, step_fn work, void (*then)(struct command *c))
{
    if (!track_reads_key(c, key))
        return;
    void *state = c->state;
    struct bytes *argv = arena_alloc(&c->arena, 2 * sizeof *argv);
    struct key_step *s = argv ? command_state(c, sizeof *s) : NULL;
    if (!argv)
        command_error(c, "OVERLOADED out of memory");
    if (!s)
        return;
    *s = (struct key_step){.work = work, .end = then, .state = state};
    argv[0] = c->argv[0];
    argv[1] = key;
    c->words = c->argv;
    c->word_count = c->argc;
    c->argv = argv;
    c->argc = 2;
    modify_run(c, work_out, end);
}

static void do_part(struct command *one, void (*run)(struct command *c), struct buf *answers)
{
    arena_init(&one->arena, COMMAND_ARENA_BYTES);
    run(one);
    KV_ASSERT(one->done); /* which all are that step_has lets in */
    if (one->reply.failed || buf_append(answers, buf_bytes(&one->own)) != KV_OK)
        one->conn->closed = true;
    arena_deinit(&one->arena);
    buf_deinit(&one->own);
    buf_deinit(&one->scratch);
}

void step_call(struct command *c, struct cell *cell, struct bytes *argv, uint32_t argc, struct buf *answers)
{
    struct command one = {.conn = c->conn,
                          .gate = c->gate,
                          .database = c->database,
                          .info = command_find(argv[0]),
                          .argv = argv,
                          .argc = argc,
                          .cell = cell,
                          .begun_us = c->begun_us};
    do_part(&one, run_command, answers);
}

void step_again(struct command *c, struct cell *cell, struct buf *answers)
{
    struct command one = {.conn = c->conn,
                          .gate = c->gate,
                          .database = c->database,
                          .info = c->info,
                          .argv = c->words ? c->words : c->argv,
                          .argc = c->words ? c->word_count : c->argc,
                          .cell = cell,
                          .begun_us = c->begun_us};
    do_part(&one, c->info->run, answers);
}
