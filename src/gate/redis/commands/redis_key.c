/* Keys: whether they are there, and how long they live. */
#include "model/collection/expiry.h"
#include "round/key_expiry.h"
#include "gate/redis/redis.h"
#include "gate/word.h"

#define TTL_MAX_MS   (INT64_C(1) << 47)       /* libkv's: 4,459 years, */
#define UNTIL_MAX_MS ((INT64_C(1) << 48) - 1) /* and until the year 10889 */

/* ---- times: as spans, or where the client says or asks for a time, as that (command.until) ---- */

enum ttl_unit ttl_unit_of(struct bytes word)
{
    static const char *const WORDS[TTL_UNITS] = {"ex", "px", "exat", "pxat"};
    enum ttl_unit unit = 0;
    while (unit < TTL_UNITS && !word_is(word, WORDS[unit]))
        unit++;
    return unit;
}

enum ttl_unit ttl_unit_of_command(const struct command *c)
{
    bool in_ms = c->info->variant & VAR_MS, at = c->info->variant & VAR_AT;
    return at ? (in_ms ? TTL_AT_MS : TTL_AT_S) : (in_ms ? TTL_MS : TTL_S);
}

static int64_t ms_per(enum ttl_unit unit)
{
    return unit == TTL_S || unit == TTL_AT_S ? 1000 : 1;
}

static bool is_duration(enum ttl_unit unit)
{
    return unit == TTL_S || unit == TTL_MS;
}

static bool overflows(const struct command *c, int64_t number, enum ttl_unit unit)
{
    int64_t base_ms = is_duration(unit) ? (int64_t)gate_now_ms(c->gate) : 0;
    return number > (INT64_MAX - base_ms) / ms_per(unit) || number < INT64_MIN / ms_per(unit);
}

bool command_ttl_fits(struct command *c, uint32_t i, enum ttl_unit unit)
{
    int64_t number;
    if (!word_integer(c->argv[i], &number) ||
        number <= (is_duration(unit) ? TTL_MAX_MS : UNTIL_MAX_MS) / ms_per(unit) ||
        overflows(c, number, unit))
        return true;
    command_unsupported(c, "a TTL is limited to 4,459 years, and an expiry time to the year 10889; "
                           "omit the TTL for a key that never expires");
    return false;
}

bool command_ttl(struct command *c, uint32_t i, enum ttl_unit unit, uint64_t *ttl_ms)
{
    int64_t number;
    bool from_now = is_duration(unit), past_too = command_has(c, CMD_EXPIRES);
    if (!command_number(c, i, &number) || !command_ttl_fits(c, i, unit))
        return false;
    if ((number <= 0 && !past_too) || overflows(c, number, unit)) {
        command_error(c, "ERR invalid expire time in '%s' command", c->info->name);
        return false;
    }
    number *= ms_per(unit);
    c->until = !from_now;
    *ttl_ms = number <= (from_now ? 0 : (int64_t)gate_now_ms(c->gate)) ? 0 : (uint64_t)number;
    return true;
}

/* A cell has already translated the row's TTL into that of the key. */
static uint64_t key_ttl_of(const struct command *c, const struct kv_result *r)
{
    if (c->cell)
        return r->ttl_ms;
    return key_expiry_read(bytes_of(r->value, r->value_len), r->ttl_ms, c->until, gate_now_ms(c->gate))
        .ttl_ms;
}

static void on_ttl(const struct kv_result *r, void *arg)
{
    struct command *c = arg;
    bool in_ms = c->info->variant & VAR_MS;
    uint64_t ttl_ms = key_ttl_of(c, r);
    if (r->status == KV_E_NOT_FOUND) {
        command_integer(c, -2);
    } else if (r->status != KV_OK) {
        command_fail(c, r);
    } else if (ttl_ms == 0) {
        command_integer(c, -1);
    } else {
        command_integer(c, (int64_t)(in_ms ? ttl_ms : (ttl_ms + 500) / 1000));
    }
}

void run_ttl(struct command *c)
{
    c->until = c->info->variant & VAR_AT;
    command_sent(c, command_get(c, c->argv[1], on_ttl, c));
}

/* ---- EXPIRE and its kin ---- */

struct expire {
    uint64_t ttl_ms;
    bool nx, xx, gt, lt, persist;
};

static struct kv_update update_of(const struct expire *e)
{
    return (struct kv_update){.what = e->ttl_ms || e->persist ? KV_EXPIRE : KV_REMOVE, .ttl_ms = e->ttl_ms};
}

static void note_ttl(const struct kv_result *r, void *arg)
{
    *(uint64_t *)arg = r->ttl_ms;
}

/* A key without a TTL lives longer than any other. */
static bool condition_holds(struct command *c, const struct expire *e)
{
    uint64_t ttl_ms = 0;
    if (e->nx || e->xx || e->gt || e->lt) /* A read can fix a new TTL as a time (cell.c). */
        (void)command_get(c, c->argv[1], note_ttl, &ttl_ms);
    return ttl_ms ? !e->nx && !(e->gt && e->ttl_ms <= ttl_ms) && !(e->lt && e->ttl_ms >= ttl_ms)
                  : !e->xx && !e->gt;
}

/* In FORM_REPAIR the command has taken effect already, so a key that has since expired or been replaced is left alone. */
static void expire_cell(struct command *c, const struct expire *e)
{
    struct cell *cell = c->cell;
    struct kv_update u = update_of(e);
    if (step_cell_is_empty_hash(step_cell_of(cell))) { /* Its row could otherwise stay for ever. */
        cell_bury(cell);
        command_integer(c, 0);
    } else if (c->form == FORM_REPAIR && cell_encode(cell) != KV_OK) {
        command_overloaded(c, "out of memory");
    } else if (c->form == FORM_REPAIR && !key_expiry_has_fields(cell->now.value)) {
        command_integer(c, 1);
    } else if (!cell->now.there || !condition_holds(c, e)) {
        command_integer(c, 0);
    } else if (part_update(c, &u)) {
        command_integer(c, 1);
    }
}

/* The nodes have changed the row's TTL without looking at the value. For a hash whose fields expire, a round repeats the
 * change, and translates it (key_expiry.h). */
static void on_expired(const struct kv_result *r, void *arg)
{
    struct command *c = arg;
    command_wrote(c, r);
    if (r->status != KV_OK && r->status != KV_E_NOT_FOUND) {
        command_fail(c, r);
    } else if (r->status == KV_OK && key_expiry_has_fields(bytes_of(r->value, r->value_len))) {
        c->form = FORM_REPAIR;
        step_change(c);
    } else {
        command_integer(c, r->status == KV_OK);
    }
}

/* A TTL that has already run out deletes a mergeable key as DEL does. */
static void on_expired_at_once(const struct kv_result *r, void *arg)
{
    struct command *c = arg;
    if (r->status == KV_E_WRONG_TYPE)
        command_sent(c, command_delete(c, c->argv[1], on_expired, c));
    else
        on_expired(r, c);
}

static bool parse_expire(struct command *c, struct expire *e)
{
    for (uint32_t i = 3; i < c->argc; i++) {
        bool *flags[] = {&e->nx, &e->xx, &e->gt, &e->lt};
        static const char *const WORDS[] = {"nx", "xx", "gt", "lt"};
        uint32_t f = 0;
        while (f < 4 && !word_is(c->argv[i], WORDS[f]))
            f++;
        if (f == 4) {
            command_error(c, "ERR Unsupported option %.*s", (int)(c->argv[i].len < 64 ? c->argv[i].len : 64),
                          (const char *)c->argv[i].data);
            return false;
        }
        *flags[f] = true;
    }
    if (e->nx && (e->xx || e->gt || e->lt))
        command_error(c, "ERR NX and XX, GT or LT options at the same time are not compatible");
    else if (e->gt && e->lt)
        command_error(c, "ERR GT and LT options at the same time are not compatible");
    else
        return true;
    return false;
}

void run_expire(struct command *c)
{
    struct expire e = {0};
    if (!parse_expire(c, &e) || !command_ttl(c, 2, ttl_unit_of_command(c), &e.ttl_ms))
        return;
    struct kv_update u = update_of(&e);
    bool has_condition = c->argc > 3;
    if (!c->cell && !has_condition) {
        if (command_keep(c))
            command_sent(c, command_update(c, c->argv[1], &u, e.ttl_ms ? on_expired : on_expired_at_once, c));
    } else if (command_route_to_cell(c)) {
        expire_cell(c, &e);
    }
}

void run_persist(struct command *c)
{
    if (command_route_to_cell(c))
        expire_cell(c, &(struct expire){.xx = true, .persist = true});
}

/* ---- the rest ---- */

static void reply_names(struct reply *reply, const char *const *names, uint32_t count)
{
    reply_array(reply, count);
    for (uint32_t i = 0; i < count; i++)
        reply_text(reply, names[i]);
}

static void on_where(const struct kv_where *w, void *arg)
{
    struct command *c = arg;
    if (w->status != KV_OK) {
        command_fail_status(c, w->status, false, w->message);
        return;
    }
    struct reply *reply = command_reply(c);
    reply_map(reply, 3);
    reply_text(reply, "partition");
    reply_integer(reply, w->partition);
    reply_text(reply, "homes");
    reply_names(reply, w->homes, w->home_count);
    reply_text(reply, "fallbacks");
    reply_names(reply, w->fallbacks, w->fallback_count);
    command_done(c);
}

void run_where(struct command *c)
{
    command_sent(c, kv_where(c->gate->kv, c->argv[1].data, c->argv[1].len, NULL, on_where, c));
}
