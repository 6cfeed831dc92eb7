/* Commands on several keys: a request for each, some at a time. They are no single step; when some fail, the
 * answer says how many were done. */
#include <stdio.h>
#include <stdlib.h>

#include "base/failure.h"
#include "gate/redis/redis.h"
#include "gate/word.h"

#define AT_ONCE       128u /* changes, and reads before it is known how large the values are */
#define READS_MAX     1024u
#define READING_BYTES (16u << 20) /* of the values that are expected at a time */

struct part {
    struct command *command;
    int status;
    struct buf value;
};

struct parts {
    uint32_t count, next, in_flight;
    int (*start)(struct command *c, struct part *p, uint32_t i);
    void (*end)(struct command *c, const struct parts *p);
    bool changes;  /* keys are written */
    size_t keep;   /* so many bytes of each value */
    bool starting; /* answers may come at once */
    uint32_t answered;
    uint64_t value_bytes; /* of those */
    /* command_get_all */
    const struct bytes *keys;
    void (*then)(struct command *c, const struct type_value *values);
    void *state; /* of the command */
    size_t bytes;
    struct part *all;
};

static bool is_answer(int status)
{
    return status == KV_OK || status == KV_E_NOT_FOUND;
}

static void fail(struct command *c, const struct parts *p, uint32_t first)
{
    char text[160];
    uint32_t done = 0;
    int status = p->all[first].status;
    const char *why = kv_error_text(status);
    for (uint32_t i = 0; i < p->count; i++)
        done += is_answer(p->all[i].status);
    if (p->count > 1)
        (void)snprintf(text, sizeof text, "%.*s (key %u; %u of %u were done)", failure_cause_len(why), why,
                       first + 1, done, p->count);
    else
        (void)snprintf(text, sizeof text, "%s", why);
    command_fail_status(c, status, false, text);
}

/* Ends the command, and frees what is not in its arena. */
static void finish(struct command *c)
{
    struct gate *g = c->gate;
    struct parts p = *(struct parts *)c->state;
    uint32_t first = 0;
    while (first < p.count && is_answer(p.all[first].status))
        first++;
    c->state = p.state;
    if (first < p.count)
        fail(c, &p, first);
    else
        p.end(c, &p);
    for (uint32_t i = 0; i < p.count; i++)
        buf_deinit(&p.all[i].value);
    free(p.all);
    (void)gate_waits(g, p.bytes, 0);
}

/* Small values are asked for together: each node then gets one packet and not many. */
static uint32_t at_once(const struct parts *p)
{
    if (p->changes || !p->answered)
        return AT_ONCE;
    uint64_t fit = READING_BYTES / (p->value_bytes / p->answered + 1);
    return fit < AT_ONCE ? AT_ONCE : fit < READS_MAX ? (uint32_t)fit : READS_MAX;
}

static void go_on(struct command *c)
{
    struct parts *p = c->state;
    if (p->starting)
        return;
    p->starting = true;
    while (p->next < p->count && p->in_flight < at_once(p)) {
        struct part *part = &p->all[p->next];
        p->in_flight++;
        int rc = p->start(c, part, p->next++);
        if (rc != KV_OK) {
            part->status = rc;
            p->in_flight--;
        }
    }
    p->starting = false;
    if (p->in_flight == 0)
        finish(c);
}

static int keep_value(struct command *c, struct parts *p, struct part *part, struct bytes value)
{
    int rc = buf_append(&part->value, value);
    size_t before = p->bytes;
    p->bytes += part->value.cap;
    return gate_waits(c->gate, before, p->bytes) ? rc : KV_E_OVERLOADED;
}

static void on_part(const struct kv_result *r, void *arg)
{
    struct part *part = arg;
    struct command *c = part->command;
    struct parts *p = c->state;
    part->status = r->status;
    p->answered++;
    p->value_bytes += r->value_len;
    if (p->keep && r->status == KV_OK)
        part->status =
            keep_value(c, p, part, bytes_of(r->value, r->value_len < p->keep ? r->value_len : p->keep));
    if (!p->keep && r->status == KV_OK)
        command_wrote(c, r);
    p->in_flight--;
    go_on(c);
}

static void run_parts(struct command *c, struct parts parts)
{
    void *state = c->state;
    struct parts *p = parts.keys || command_keep(c) ? command_state(c, sizeof *p) : NULL;
    if (!p)
        return;
    *p = parts;
    p->state = state;
    p->all = calloc(p->count, sizeof *p->all);
    if (!p->all) {
        command_error(c, "OVERLOADED out of memory");
        return;
    }
    for (uint32_t i = 0; i < p->count; i++)
        p->all[i].command = c;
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

static void end_with_values(struct command *c, const struct parts *p)
{
    struct reply *reply = command_reply(c);
    reply_array(reply, p->count);
    for (uint32_t i = 0; i < p->count; i++)
        if (p->all[i].status == KV_OK && collection_kind_of(buf_bytes(&p->all[i].value)) == COLLECTION_NONE)
            reply_bytes(reply, buf_bytes(&p->all[i].value));
        else
            reply_null(reply);
    command_done(c);
}

static int start_get(struct command *c, struct part *p, uint32_t i)
{
    return command_get(c, c->argv[1 + i], on_part, p);
}

/* An update, because it tells whether the key was there. */
static int start_del(struct command *c, struct part *p, uint32_t i)
{
    static const struct kv_update remove = {.what = KV_REMOVE};
    return command_update(c, c->argv[1 + i], &remove, on_part, p);
}

static int start_set(struct command *c, struct part *p, uint32_t i)
{
    return command_put(c, c->argv[1 + 2 * i], c->argv[2 + 2 * i], 0, on_part, p);
}

void run_del(struct command *c)
{
    run_parts(
        c, (struct parts){.count = c->argc - 1, .start = start_del, .end = end_with_count, .changes = true});
}

void run_exists(struct command *c)
{
    run_parts(c, (struct parts){.count = c->argc - 1, .start = start_get, .end = end_with_count});
}

void run_mget(struct command *c)
{
    run_parts(c, (struct parts){
                     .count = c->argc - 1, .start = start_get, .end = end_with_values, .keep = SIZE_MAX});
}

void run_mset(struct command *c)
{
    if (c->argc % 2 == 0)
        command_error(c, "ERR wrong number of arguments for 'mset' command");
    else
        run_parts(
            c, (struct parts){.count = c->argc / 2, .start = start_set, .end = end_with_ok, .changes = true});
}

/* ---- for others, which work on what several keys have ---- */

static int start_key(struct command *c, struct part *p, uint32_t i)
{
    return command_get(c, ((const struct parts *)c->state)->keys[i], on_part, p);
}

static void end_with_all(struct command *c, const struct parts *p)
{
    struct type_value *values = arena_alloc(&c->arena, p->count * sizeof *values);
    if (!values) {
        command_error(c, "OVERLOADED out of memory");
        return;
    }
    for (uint32_t i = 0; i < p->count; i++)
        values[i] = (struct type_value){p->all[i].status == KV_OK, buf_bytes(&p->all[i].value)};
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

/* ---- BITOP: reads each key by itself, and writes what comes out ---- */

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
    return command_get(c, c->argv[3 + i], on_part, p);
}

static void combine(enum bitop op, uint8_t *to, size_t len, struct bytes more)
{
    for (size_t i = 0; i < len; i++) {
        uint8_t byte = i < more.len ? more.data[i] : 0;
        to[i] = (uint8_t)(op == BITOP_AND ? to[i] & byte : op == BITOP_OR ? to[i] | byte : to[i] ^ byte);
    }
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
    size_t len = 0;
    for (uint32_t i = 0; i < p->count; i++)
        if (collection_kind_of(buf_bytes(&p->all[i].value)) != COLLECTION_NONE) {
            command_wrong_type(c);
            return;
        }
    for (uint32_t i = 0; i < p->count; i++)
        len = p->all[i].value.len > len ? p->all[i].value.len : len;
    buf_clear(&c->scratch);
    if (buf_reserve(&c->scratch, len ? len : 1) != KV_OK) {
        command_error(c, "OVERLOADED out of memory");
        return;
    }
    memset(c->scratch.data, op == BITOP_NOT ? 255 : 0, len);
    combine(op == BITOP_NOT ? BITOP_XOR : BITOP_OR, c->scratch.data, len, buf_bytes(&p->all[0].value));
    for (uint32_t i = 1; i < p->count; i++)
        combine(op, c->scratch.data, len, buf_bytes(&p->all[i].value));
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
    else
        run_parts(c,
                  (struct parts){
                      .count = c->argc - 3, .start = start_source, .end = end_with_bits, .keep = SIZE_MAX});
}
