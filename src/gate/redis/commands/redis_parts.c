/* Commands on several keys: a request for each key, some at a time. If some fail, the reply says how many were done.
 *
 * The same code is atomic when it runs on the cells of a step. A read is also atomic if two passes of strict gets find the same
 * versions, because all keys then had those versions between the passes. A strict get waits for a lock, so
 * the passes cannot show only a part of a transaction. Only a read that finds a change needs a step.
 *
 * The versions of tombstones count too. The step takes libkv's consistent read, which is not the first choice: it costs more for values
 * above 4 KiB, bypasses the pacing of large values, and ignores the connection's R. */
#include <stdio.h>
#include <stdlib.h>

#include "base/failure.h"
#include "model/collection/database.h"
#include "gate/redis/atomic/precheck.h"
#include "gate/redis/redis.h"
#include "gate/redis/atomic/step.h"
#include "gate/word.h"

#define FIRST_READS      32u /* Reads in flight before any value's size is known. */
#define READS_MAX        1024u
#define CHANGES_MAX      128u
#define LONE_PUTS_MAX    512u         /* So many rows share one sync of a node. */
#define IN_FLIGHT_BYTES  (2u << 20)   /* Of the values that are written or expected at a time. */
#define CELL_READ_BYTES  (2u << 20)   /* Inside a transaction or script, whose commands run on the loop. */
#define ASSEMBLY_BYTES   (256u << 10) /* Of a reply, in one slice. */
#define STARTS_PER_TURN  4096u
#define QUOTED_KEY_BYTES 64u
#define BULK_FRAME_BYTES 14u /* At most, around a value in a reply. */

struct part {
    struct command *command;
    int status;
    uint32_t weight;    /* Its share of parts.in_flight_bytes. */
    struct bytes value; /* In the command's arena. */
    struct kv_stamp stamp;
};

enum pass { PASS_FIRST, PASS_VALIDATING, PASS_CONFLICT };

struct parts {
    enum pass pass;
    uint32_t count, next, in_flight;
    int (*start)(struct command *c, struct part *p, uint32_t i);
    bool (*assemble)(struct command *c,
                     struct parts *p); /* Optional work before `end`, repeated until it is done. */
    uint32_t assembled;
    void (*end)(struct command *c, const struct parts *p);
    bool changes; /* keys are written */
    uint32_t
        lone_max; /* The command may have more in flight than usual while the whole gateway has fewer requests than this. */
    size_t keep;   /* so many bytes of each value */
    bool starting; /* answers may come at once */
    bool too_much; /* The values do not fit, so no further reads are started. */
    uint32_t answered;
    uint64_t value_bytes; /* of those */
    size_t in_flight_bytes, kept_bytes;
    struct task resume;
    /* command_get_all */
    const struct bytes *keys;
    void (*then)(struct command *c, const struct type_value *values);
    void *state;             /* of the command */
    const char *explanation; /* The message of the earliest failure, in the command's arena, or NULL. */
    int explained_status;
    struct part *all;
};

static bool is_answer(int status)
{
    return status == KV_OK || status == KV_E_NOT_FOUND;
}

static void fail(struct command *c, const struct parts *p, uint32_t first, bool validated)
{
    char text[512];
    struct advice advice;
    uint32_t done = 0;
    int status = p->all[first].status;
    const char *why =
        p->explanation && p->explained_status == status ? p->explanation : kv_error_text(status);
    for (uint32_t i = 0; i < p->count; i++)
        done += is_answer(p->all[i].status);
    if (p->count > 1 && p->changes) {
        struct bytes key = database_name_of(c->argv[1 + first * (uint32_t)c->info->step]);
        (void)snprintf(text, sizeof text, "%.*s (key %u, '%.*s', failed first; %u of %u were done)",
                       failure_cause_len(why), why, first + 1,
                       (int)(key.len < QUOTED_KEY_BYTES ? key.len : QUOTED_KEY_BYTES), (const char *)key.data,
                       done, p->count);
    } else {
        (void)snprintf(text, sizeof text, "%s", why);
    }
    command_fail_status(c, status, false, validated ? atomicity_advise(c, status, text, &advice) : text);
}

/* Returns `count` if no part has failed. */
static uint32_t first_failure(const struct parts *p)
{
    uint32_t first = 0;
    while (first < p->count && is_answer(p->all[first].status))
        first++;
    return first;
}

static void refuse_size(struct command *c)
{
    if (c->cell)
        command_overloaded(c, "the values exceed what one command may read in a transaction or script, which "
                              "is 2 MiB more than its keys hold");
    else
        command_overloaded(c,
                           "the values exceed --read-max (%u MiB), or they and their reply exceed --memory "
                           "(%u MiB); read fewer keys, or raise these options of kvgate",
                           c->gate->o->read_max_mib, c->gate->o->memory_mib);
}

/* Ends the command, and frees what is not in its arena. */
static void finish(struct command *c)
{
    struct parts *running = c->state;
    list_remove(&running->resume.link);
    struct parts p = *running;
    uint32_t first = first_failure(&p);
    c->state = p.state;
    bool validated = c->form == FORM_VALIDATED;
    c->form = FORM_DEFAULT;
    if (p.too_much)
        refuse_size(c);
    else if (first == p.count && p.pass == PASS_CONFLICT)
        step_change_all(c);
    else if (first == p.count)
        p.end(c, &p);
    else if (!validated || !atomicity_fall_back(c, p.all[first].status))
        fail(c, &p, first, validated);
    free(p.all);
}

/* Small values are asked for together: each node then gets one packet and not many. */
static bool has_room(const struct command *c, const struct parts *p)
{
    if (p->in_flight_bytes >= IN_FLIGHT_BYTES)
        return false;
    if (p->in_flight < p->lone_max && kv_pending(c->gate->kv) < p->lone_max)
        return true;
    if (p->changes || !p->answered)
        return p->in_flight < (p->changes ? CHANGES_MAX : FIRST_READS);
    return p->in_flight < READS_MAX && p->in_flight * (p->value_bytes / p->answered) < IN_FLIGHT_BYTES;
}

static bool is_due_for_validation(const struct command *c, const struct parts *p)
{
    return c->form == FORM_VALIDATED && p->pass == PASS_FIRST && p->next == p->count && !p->in_flight &&
           first_failure(p) == p->count;
}

static void go_on(struct command *c)
{
    struct parts *p = c->state;
    uint32_t started = 0, most = part_in_script(c) ? UINT32_MAX : STARTS_PER_TURN;
    if (p->starting)
        return;
    if (is_due_for_validation(c, p)) {
        p->pass = PASS_VALIDATING;
        p->next = 0;
    }
    p->starting = true;
    for (; p->next < p->count && !p->too_much && has_room(c, p) && started < most; started++) {
        struct part *part = &p->all[p->next];
        part->command = c;
        p->in_flight++;
        int rc = c->cell || c->gate->kv ? p->start(c, part, p->next) : KV_E_CLOSED;
        p->next++;
        if (rc != KV_OK) {
            part->status = rc;
            p->in_flight--;
            p->in_flight_bytes -= part->weight;
        }
    }
    p->starting = false;
    if (p->in_flight)
        return;
    if (p->too_much || p->pass == PASS_CONFLICT ||
        (p->next == p->count && (!p->assemble || p->assemble(c, p))))
        finish(c);
    else
        task_defer(&c->conn->redis->tasks, &p->resume);
}

/* Continues a command that has work left but no request in flight. */
static void resume(struct task *task)
{
    go_on(container_of(task, struct parts, resume)->all[0].command);
}

/* A command that names one key many times could otherwise keep the loop busy with copying. */
static size_t cell_read_limit(const struct command *c)
{
    const struct step_state *step = cell_step(c->cell);
    return CELL_READ_BYTES + (step->count > 1 || c->info->group == GROUP_BITMAP ? step->size.value_bytes : 0);
}

/* A reply needs as much memory again as the values, so both are charged. */
static void keep_value(struct command *c, struct parts *p, struct part *part, struct bytes value)
{
    p->kept_bytes += value.len;
    if (!p->too_much)
        part->value = arena_copy(&c->arena, value);
    p->too_much |=
        part->value.len < value.len ||
        (c->cell ? p->count > 1 && p->kept_bytes > CELL_READ_BYTES && p->kept_bytes > cell_read_limit(c)
                 : !command_charge(c, p->kept_bytes + p->count * sizeof *part));
}

/* The arena never shrinks, so only one message is kept, however many parts fail. */
static void keep_explanation(struct command *c, struct parts *p, const struct kv_result *r)
{
    if (p->explanation || !r->message || !*r->message)
        return;
    p->explanation = (const char *)arena_copy(&c->arena, bytes_of(r->message, strlen(r->message) + 1)).data;
    p->explained_status = r->status;
}

static void on_part(const struct kv_result *r, void *arg)
{
    struct part *part = arg;
    struct command *c = part->command;
    struct parts *p = c->state;
    struct kv_result absent;
    struct kv_stamp stamp = r->stamp;
    if (!c->cell && !p->changes && collection_kind_of(bytes_of(r->value, r->value_len)) != COLLECTION_NONE)
        r = key_expiry_hide_empty(r, gate_now_ms(c->gate), &absent);
    if (!c->cell && p->pass == PASS_FIRST)
        command_count_lookup(c, r->status);
    if (p->pass == PASS_VALIDATING && (r->status != part->status || gate_stamp_cmp(stamp, part->stamp) != 0))
        p->pass = PASS_CONFLICT;
    if (!is_answer(r->status) && c->form == FORM_VALIDATED)
        p->next = p->count; /* Further reads would only delay the fallback. */
    part->stamp = stamp;
    part->status = r->status;
    if (!is_answer(r->status))
        keep_explanation(c, p, r);
    p->answered++;
    p->value_bytes += r->value_len;
    if (p->keep && r->status == KV_OK && p->pass == PASS_FIRST)
        keep_value(c, p, part, bytes_of(r->value, r->value_len < p->keep ? r->value_len : p->keep));
    if (p->changes)
        command_wrote(c, r);
    p->in_flight--;
    p->in_flight_bytes -= part->weight;
    go_on(c);
}

static void weigh(struct command *c, struct part *part, size_t bytes)
{
    part->weight = (uint32_t)bytes;
    ((struct parts *)c->state)->in_flight_bytes += part->weight;
}

static int start_read(struct command *c, struct part *part, struct bytes key)
{
    weigh(c, part, reads_expected_size(c->gate, key));
    return command_get(c, key, on_part, part);
}

static void run_parts(struct command *c, struct parts parts)
{
    void *state = c->state;
    if (command_only_reads(c) && !command_route(c))
        return;
    if (!c->cell) /* The arena holds the values. */
        c->arena.limit_bytes = (size_t)c->gate->o->read_max_mib << 20;
    struct parts *p = parts.keys || command_keep(c) ? command_state(c, sizeof *p) : NULL;
    if (!p)
        return;
    *p = parts;
    p->state = state;
    p->resume.run = resume;
    p->all = calloc(p->count, sizeof *p->all);
    if (!p->all) {
        command_overloaded(c, "out of memory");
        return;
    }
    go_on(c);
}

/* ---- the commands ---- */

static void end_with_count(struct command *c, const struct parts *p)
{
    int64_t there = 0;
    for (uint32_t i = 0; i < p->count; i++)
        there += p->all[i].status == KV_OK;
    command_integer(c, there);
}

static void end_with_ok(struct command *c, const struct parts *p)
{
    (void)p;
    command_ok(c);
}

/* Appends the next slice of MGET's reply to the scratch buffer, and returns whether the reply is complete. */
static bool assemble_values(struct command *c, struct parts *p)
{
    struct reply reply = {.to = &c->scratch, .resp3 = command_reply(c)->resp3};
    size_t end = c->cell ? SIZE_MAX : c->scratch.len + ASSEMBLY_BYTES;
    if (p->assembled == 0) {
        reply.failed =
            buf_reserve(reply.to, p->kept_bytes + (p->count + (size_t)1) * BULK_FRAME_BYTES) != KV_OK;
        reply_array(&reply, p->count);
    }
    for (; p->assembled < p->count && c->scratch.len < end; p->assembled++) {
        const struct part *part = &p->all[p->assembled];
        if (part->status == KV_OK && collection_kind_of(part->value) == COLLECTION_NONE)
            reply_bytes(&reply, part->value);
        else
            reply_null(&reply);
    }
    p->too_much = reply.failed;
    return p->assembled == p->count || reply.failed;
}

static void end_with_values(struct command *c, const struct parts *p)
{
    struct reply *reply = command_reply(c);
    (void)p;
    reply->failed |= !step_move_reply(reply->to, &c->scratch);
    command_done(c);
}

static int start_get(struct command *c, struct part *p, uint32_t i)
{
    return start_read(c, p, c->argv[1 + i]);
}

static int start_del(struct command *c, struct part *p, uint32_t i)
{
    return command_delete(c, c->argv[1 + i], on_part, p);
}

static int start_set(struct command *c, struct part *p, uint32_t i)
{
    weigh(c, p, c->argv[2 + 2 * i].len);
    return command_put(c, c->argv[1 + 2 * i], c->argv[2 + 2 * i], 0, on_part, p);
}

/* Returns true if the caller is to write the keys, and false after an answer or if a step has taken over. */
static bool prepare_writes(struct command *c)
{
    return c->cell || (precheck_command(c) && command_route(c));
}

void run_del(struct command *c)
{
    if (prepare_writes(c))
        run_parts(c, (struct parts){
                         .count = c->argc - 1, .start = start_del, .end = end_with_count, .changes = true});
}

void run_exists(struct command *c)
{
    run_parts(c, (struct parts){.count = c->argc - 1, .start = start_get, .end = end_with_count});
}

void run_mget(struct command *c)
{
    run_parts(c, (struct parts){.count = c->argc - 1,
                                .start = start_get,
                                .assemble = assemble_values,
                                .end = end_with_values,
                                .keep = SIZE_MAX});
}

void run_mset(struct command *c)
{
    if (c->argc % 2 == 0)
        command_error(c, "ERR wrong number of arguments for 'mset' command");
    else if (prepare_writes(c))
        run_parts(c, (struct parts){.count = c->argc / 2,
                                    .start = start_set,
                                    .end = end_with_ok,
                                    .changes = true,
                                    .lone_max = LONE_PUTS_MAX});
}

/* ---- for others, which work on what several keys have ---- */

static int start_key(struct command *c, struct part *p, uint32_t i)
{
    return start_read(c, p, ((const struct parts *)c->state)->keys[i]);
}

static void end_with_all(struct command *c, const struct parts *p)
{
    struct type_value *values = arena_alloc(&c->arena, p->count * sizeof *values);
    if (!values) {
        command_overloaded(c, "out of memory");
        return;
    }
    for (uint32_t i = 0; i < p->count; i++)
        values[i] = (struct type_value){p->all[i].status == KV_OK, p->all[i].value};
    p->then(c, values);
}

void command_get_all(struct command *c, const struct bytes *keys, uint32_t count, size_t most,
                     void (*then)(struct command *c, const struct type_value *values))
{
    run_parts(c, (struct parts){.count = count,
                                .start = start_key,
                                .end = end_with_all,
                                .keep = most,
                                .keys = keys,
                                .then = then});
}

/* ---- BITOP ---- */

enum bitop { BITOP_AND, BITOP_OR, BITOP_XOR, BITOP_NOT, BITOPS };

static enum bitop bitop_of(struct bytes word)
{
    static const char *const WORDS[BITOPS] = {"and", "or", "xor", "not"};
    enum bitop op = BITOP_AND;
    while (op < BITOPS && !word_is(word, WORDS[op]))
        op++;
    return op;
}

static int start_source(struct command *c, struct part *p, uint32_t i)
{
    return start_read(c, p, c->argv[3 + i]);
}

static uint64_t apply_bitop(enum bitop op, uint64_t a, uint64_t b)
{
    return op == BITOP_AND ? a & b : op == BITOP_OR ? a | b : a ^ b;
}

/* Touches only the bytes that `more` has, so many short values cost little beside a long one. */
static void combine(enum bitop op, uint8_t *to, struct bytes more)
{
    size_t i = 0;
    for (uint64_t a, b; i + sizeof a <= more.len; i += sizeof a) {
        memcpy(&a, to + i, sizeof a);
        memcpy(&b, more.data + i, sizeof b);
        a = apply_bitop(op, a, b);
        memcpy(to + i, &a, sizeof a);
    }
    for (; i < more.len; i++)
        to[i] = (uint8_t)apply_bitop(op, to[i], more.data[i]);
}

static void on_combined(const struct kv_result *r, void *arg)
{
    struct command *c = arg;
    command_wrote(c, r);
    if (r->status == KV_OK || r->status == KV_E_NOT_FOUND)
        command_integer(c, (int64_t)c->scratch.len);
    else
        command_fail(c, r);
}

static void end_with_bits(struct command *c, const struct parts *p)
{
    enum bitop op = bitop_of(c->argv[1]);
    struct kv_update u = {.what = KV_REMOVE};
    size_t len = 0, shortest = SIZE_MAX;
    for (uint32_t i = 0; i < p->count; i++)
        if (collection_kind_of(p->all[i].value) != COLLECTION_NONE) {
            command_wrong_type(c);
            return;
        }
    for (uint32_t i = 0; i < p->count; i++) {
        len = p->all[i].value.len > len ? p->all[i].value.len : len;
        shortest = p->all[i].value.len < shortest ? p->all[i].value.len : shortest;
    }
    buf_clear(&c->scratch);
    if (buf_reserve(&c->scratch, len ? len : 1) != KV_OK) {
        command_overloaded(c, "out of memory");
        return;
    }
    memset(c->scratch.data, op == BITOP_NOT ? 255 : 0, len);
    combine(op == BITOP_NOT ? BITOP_XOR : BITOP_OR, c->scratch.data, p->all[0].value);
    for (uint32_t i = 1; i < p->count; i++)
        combine(op, c->scratch.data, p->all[i].value);
    if (op == BITOP_AND)
        memset(c->scratch.data + shortest, 0, len - shortest);
    c->scratch.len = len;
    if (len)
        u = (struct kv_update){.what = KV_SET, .value = c->scratch.data, .value_len = len};
    command_sent(c, command_update(c, c->argv[2], &u, on_combined, c));
}

void run_bitop(struct command *c)
{
    enum bitop op = bitop_of(c->argv[1]);
    if (op == BITOPS)
        command_syntax(c);
    else if (op == BITOP_NOT && c->argc != 4)
        command_error(c, "ERR BITOP NOT must be called with a single source key.");
    else if (command_route(c))
        run_parts(c,
                  (struct parts){
                      .count = c->argc - 3, .start = start_source, .end = end_with_bits, .keep = SIZE_MAX});
}
