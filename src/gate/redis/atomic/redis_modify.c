/* Changes that kv_update has no word for: the value is read, the new one worked out and written if nothing
 * came in between; if something did, once more with what is there now. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/failure.h"
#include "gate/redis/commands/crdt.h"
#include "round/key_expiry.h"
#include "gate/redis/redis.h"
#include "gate/redis/refusal.h"
#include "gate/word.h"

struct modify {
    modify_fn work_out;
    void (*end)(struct command *c);
    void *state; /* of the command */
    uint32_t tries;
    bool string; /* it has to be one */
};

static void on_answer(const struct kv_result *r, void *arg);

/* Ends the command if that is refused. */
static void ask(struct command *c, const struct kv_update *u, bool until)
{
    if (!c->cell && !command_charge(c, u->value_len) && u->what == KV_SET)
        command_overloaded(c, "the gateway has reached its --memory limit; nothing was changed");
    else
        command_sent(c, command_update_row(c, c->argv[1], u, until, on_answer, c));
}

static const struct kv_update read_it = {.what = KV_READ};

/* A cell translates the TTL itself, when its result is written. */
static void write_row(struct command *c, struct kv_update *u, struct bytes old_value, struct key_expiry old)
{
    struct buf storage = {0};
    bool until = c->until;
    if (c->cell || key_expiry_write(u, &until, old_value, old, gate_now_ms(c->gate), &storage) == KV_OK)
        ask(c, u, until);
    else
        command_overloaded(c, "out of memory; nothing was changed");
    buf_deinit(&storage);
}

/* `r` has what is there. */
static void try_again(struct command *c, struct modify *m, const struct kv_result *r)
{
    bool stored = r->stamp.hlc && r->status != KV_E_NOT_FOUND;
    struct kv_stamp stamp = r->stamp;
    struct kv_result absent;
    if (!c->cell)
        r = key_expiry_hide_empty(r, gate_now_ms(c->gate), &absent);
    struct modified now = {.value = bytes_of(r->value, r->value_len),
                           .there = stored && r != &absent,
                           .stamp = stored ? stamp : (struct kv_stamp){0},
                           .ttl_ms = r->ttl_ms};
    struct key_expiry expiry = key_expiry_read(now.value, r->ttl_ms, true, gate_now_ms(c->gate));
    if (!c->cell)
        now.ttl_ms = c->until ? expiry.ttl_ms : key_expiry_left_ms(expiry.ttl_ms, gate_now_ms(c->gate));
    struct kv_update to = {.what = KV_SET};
    if (m->tries == STEP_CONFLICTS_ONE_KEY &&
        c->access == ACCESS_CHANGE) { /* Only a round can prelock the key. */
        round_lead(&c->place);
        return;
    }
    if (!command_may_retry(c, m->tries++)) {
        command_overloaded(c, "too many concurrent writes to this key; nothing was changed");
        return;
    }
    if (m->string && now.there && collection_kind_of(now.value) != COLLECTION_NONE) {
        command_wrong_type(c);
        return;
    }
    c->state = m->state;
    if (!m->work_out(c, &now, &to))
        return;
    c->state = m;
    if (result_is_mergeable(r)) { /* A node of 0.4.0 would not refuse a removal. */
        command_fail_status(c, KV_E_WRONG_TYPE, false, FAILURE_MERGEABLE);
        return;
    }
    to.condition = stored ? KV_IF_STAMP : KV_IF_ABSENT;
    to.stamp = stamp;
    if (!now.there && to.ttl_ms == KV_TTL_KEEP) /* A new value must not inherit the TTL of an empty hash. */
        to.ttl_ms = 0;
    write_row(c, &to, now.value, expiry);
}

static void on_answer(const struct kv_result *r, void *arg)
{
    struct command *c = arg;
    struct modify *m = c->state;
    if (m->tries == 0 ? r->status == KV_OK || r->status == KV_E_NOT_FOUND : r->status == KV_E_CONDITION) {
        try_again(c, m, r);
        return;
    }
    command_wrote(c, r);
    if (r->status == KV_OK) {
        c->state = m->state;
        m->end(c);
    } else {
        command_fail(c, r);
    }
}

void modify_go(struct command *c)
{
    ask(c, &read_it, true);
}

static void begin(struct command *c, modify_fn work_out, void (*end)(struct command *c), bool string)
{
    void *state = c->state;
    if (!command_route(c) || !command_keep(c))
        return;
    struct modify *m = command_state(c, sizeof *m);
    if (!m)
        return;
    *m = (struct modify){.work_out = work_out, .end = end, .state = state, .string = string};
    if (c->cell || c->place.line || line_enter(command_member(c, TURN_MODIFY, false), c->argv[1]))
        modify_go(c);
}

void modify_run(struct command *c, modify_fn work_out, void (*end)(struct command *c))
{
    begin(c, work_out, end, false);
}

void modify_string(struct command *c, modify_fn work_out, void (*end)(struct command *c))
{
    begin(c, work_out, end, true);
}

/* ---- values in c->scratch ---- */

/* c->scratch becomes the new value; rc: how filling it went. False after an answer. */
static bool command_scratch(struct command *c, int rc, struct kv_update *to)
{
    if (rc != KV_OK) {
        command_fail_status(c, rc, false, kv_error_text(rc));
        return false;
    }
    to->value = c->scratch.data;
    to->value_len = c->scratch.len;
    to->ttl_ms = KV_TTL_KEEP;
    return true;
}

uint8_t *command_edit(struct command *c, size_t from, size_t len, struct kv_update *to)
{
    struct charge *charge = &part_host(c)->charge;
    size_t old_len = c->cell->now.value.len, padding = len > old_len ? len - old_len : 0;
    /* A short command can ask for megabytes of padding, so it is charged in advance. */
    bool fits = charge_set(charge, charge->conn, charge->bytes + padding);
    uint8_t *value = fits ? cell_edit(c->cell, from, len) : NULL;
    *to = (struct kv_update){
        .what = KV_SET, .value = value, .value_len = c->cell->now.value.len, .ttl_ms = KV_TTL_KEEP};
    if (!value)
        command_overloaded(c, "the gateway has reached its --memory limit; nothing was changed");
    return value;
}

static void end_with_length(struct command *c)
{
    command_integer(c, (int64_t)c->scratch.len);
}

static void end_with_value(struct command *c)
{
    reply_bytes(command_reply(c), buf_bytes(&c->scratch));
    command_done(c);
}

/* ---- APPEND ---- */

static bool append(struct command *c, const struct modified *now, struct kv_update *to)
{
    buf_clear(&c->scratch);
    int rc = buf_append(&c->scratch, now->value);
    return command_scratch(c, rc ? rc : buf_append(&c->scratch, c->argv[2]), to);
}

/* Nodes before 0.5.0 append without looking. Behind a collection that does no harm (collection.h), and is taken away again. */
static bool take_back(struct command *c, const struct modified *now, struct kv_update *to)
{
    size_t len = collection_bytes(now->value);
    *to =
        (struct kv_update){.what = KV_SET, .value = now->value.data, .value_len = len, .ttl_ms = KV_TTL_KEEP};
    if (len && len < now->value.len)
        return true;
    command_wrong_type(c);
    return false;
}

/* Nodes append by themselves, unless the value is packed or a collection. */
static void on_appended(const struct kv_result *r, void *arg)
{
    struct command *c = arg;
    if (command_retry_if_empty(c, r))
        return;
    command_wrote(c, r);
    if (r->status == KV_OK && collection_kind_of(bytes_of(r->value, r->value_len)) != COLLECTION_NONE)
        modify_run(c, take_back, command_wrong_type);
    else if (r->status == KV_OK)
        command_integer(c, (int64_t)r->value_len);
    else if (r->status == KV_E_INVALID)
        modify_string(c, append, end_with_length);
    else
        command_fail(c, r);
}

void run_append(struct command *c)
{
    struct kv_update u = {.what = KV_APPEND, .value = c->argv[2].data, .value_len = c->argv[2].len};
    if (command_keep(c))
        command_sent(c, command_update(c, c->argv[1], &u, on_appended, c));
}

/* ---- SETRANGE ---- */

static bool set_range(struct command *c, const struct modified *now, struct kv_update *to)
{
    const int64_t *offset = c->state;
    struct bytes part = c->argv[3];
    size_t from = (size_t)*offset, end = from + part.len, len = now->value.len;
    if (part.len == 0) {
        command_integer(c, (int64_t)len);
        return false;
    }
    uint8_t *value = command_edit(c, from, end, to);
    if (value)
        memcpy(value + from, part.data, part.len);
    return value != NULL;
}

static void end_set_range(struct command *c)
{
    command_integer(c, (int64_t)c->cell->now.value.len);
}

void run_setrange(struct command *c)
{
    int64_t offset, *state;
    if (!command_number(c, 2, &offset))
        return;
    if (offset < 0) {
        command_error(c, "ERR offset is out of range");
    } else if (c->argv[3].len && offset > REDIS_STRING_MAX_BYTES - (int64_t)c->argv[3].len) {
        command_error(c, "ERR string exceeds maximum allowed size (proto-max-bulk-len)");
    } else if (c->argv[3].len && offset > (int64_t)KV_VALUE_MAX_BYTES - (int64_t)c->argv[3].len) {
        refuse_large_value(c);
    } else if ((state = command_state(c, sizeof *state)) != NULL) {
        *state = offset;
        modify_string(c, set_range, end_set_range);
    }
}

/* ---- INCRBYFLOAT ---- */

static bool add_fraction(struct command *c, const struct modified *now, struct kv_update *to)
{
    char text[WORD_FRACTION_BYTES];
    long double sum = 0, more;
    if ((now->there && !word_fraction(now->value, &sum)) || !word_fraction(c->argv[2], &more)) {
        command_error(c, "ERR value is not a valid float");
        return false;
    }
    sum += more;
    if (isnan(sum) || isinf(sum)) {
        command_error(c, "ERR increment would produce NaN or Infinity");
        return false;
    }
    return command_scratch(c, buf_set(&c->scratch, word_print_fraction(sum, text)), to);
}

void run_incrbyfloat(struct command *c)
{
    modify_string(c, add_fraction, end_with_value);
}

/* ---- DELEX ---- */

static bool remove_if_equal(struct command *c, const struct modified *now, struct kv_update *to)
{
    bool not = word_is(c->argv[2], "ifne");
    *to = (struct kv_update){.what = KV_REMOVE};
    if (now->there && bytes_eq(now->value, c->argv[3]) != not )
        return true;
    command_integer(c, 0);
    return false;
}

static void end_with_one(struct command *c)
{
    command_integer(c, 1);
}

void run_delex(struct command *c)
{
    if (c->argc == 2)
        run_del(c);
    else if (c->argc == 4 && (word_is(c->argv[2], "ifeq") || word_is(c->argv[2], "ifne")))
        modify_string(c, remove_if_equal, end_with_one);
    else
        command_syntax(c);
}
