/* The commands on strings. A change is one operation of a node where the nodes have one, and otherwise runs on a cell. */
#include <math.h>

#include "gate/redis/redis.h"
#include "gate/redis/refusal.h"
#include "gate/word.h"

static struct bytes value_of(const struct kv_result *r)
{
    return bytes_of(r->value, r->value_len);
}

void command_wrong_type(struct command *c)
{
    command_error(c, "WRONGTYPE Operation against a key holding the wrong kind of value");
}

bool command_string(struct command *c, const struct kv_result *r)
{
    if (r->status != KV_OK && r->status != KV_E_NOT_FOUND)
        command_fail(c, r);
    else if (r->status == KV_OK && collection_kind_of(value_of(r)) != COLLECTION_NONE)
        command_wrong_type(c);
    else
        return true;
    return false;
}

/* ---- reading ---- */

static void on_value(const struct kv_result *r, void *arg)
{
    struct command *c = arg;
    if (!command_string(c, r))
        return;
    if (!command_has(c, CMD_READONLY)) /* GETEX without options has not been counted as a read. */
        command_count_hit_or_miss(c, r->status == KV_OK);
    if (r->status == KV_OK)
        reply_bytes(command_reply(c), value_of(r));
    else
        reply_null(command_reply(c));
    command_done(c);
}

void run_get(struct command *c)
{
    command_sent(c, command_get(c, c->argv[1], on_value, c));
}

static void on_length(const struct kv_result *r, void *arg)
{
    if (command_string(arg, r))
        command_integer(arg, r->status == KV_OK ? (int64_t)r->value_len : 0);
}

void run_strlen(struct command *c)
{
    command_sent(c, command_get(c, c->argv[1], on_length, c));
}

struct range {
    int64_t from, to; /* both included; negative: counted from the end */
};

static struct bytes cut(struct bytes value, struct range range)
{
    int64_t len = (int64_t)value.len, from = range.from, to = range.to;
    if (from < 0 && to < 0 && from > to)
        return (struct bytes){NULL, 0};
    from = from < 0 ? from + len : from;
    to = to < 0 ? to + len : to;
    from = from < 0 ? 0 : from;
    to = to < 0 ? 0 : to;
    to = to < len ? to : len - 1;
    return from > to || len == 0 ? (struct bytes){NULL, 0}
                                 : bytes_of(value.data + from, (size_t)(to - from + 1));
}

static void on_part(const struct kv_result *r, void *arg)
{
    struct command *c = arg;
    if (!command_string(c, r))
        return;
    reply_bytes(command_reply(c),
                r->status == KV_OK ? cut(value_of(r), *(struct range *)c->state) : (struct bytes){NULL, 0});
    command_done(c);
}

void run_getrange(struct command *c)
{
    struct range range, *state;
    if (!command_number(c, 2, &range.from) || !command_number(c, 3, &range.to) ||
        !(state = command_state(c, sizeof range)))
        return;
    *state = range;
    command_sent(c, command_get(c, c->argv[1], on_part, c));
}

/* ---- updates ---- */

static void update(struct command *c, const struct kv_update *u, kv_result_fn done)
{
    if (c->cell || command_keep(c))
        command_sent(c, command_update(c, c->argv[1], u, done, c));
}

bool command_route_to_string(struct command *c)
{
    if (!command_route_to_cell(c))
        return false;
    if (collection_kind_of(c->cell->now.value) != COLLECTION_NONE)
        command_wrong_type(c);
    return !c->done;
}

uint8_t *string_edit(struct command *c, size_t from, size_t len)
{
    struct charge *charge = &part_host(c)->charge;
    size_t old_len = c->cell->now.value.len, padding = len > old_len ? len - old_len : 0;
    /* A short command can ask for megabytes of padding, so it is charged in advance. */
    bool fits = charge_set(charge, charge->conn, charge->bytes + padding);
    uint8_t *value = fits ? cell_edit(c->cell, from, len) : NULL;
    if (!value)
        command_overloaded(c, "the gateway has reached its --memory limit; nothing was changed");
    return value;
}

bool string_store(struct command *c, struct bytes value)
{
    struct kv_update u = {.what = KV_SET, .value = value.data, .value_len = value.len, .ttl_ms = KV_TTL_KEEP};
    return part_update(c, &u);
}

/* ---- changes that return or test the old value ---- */

/* `equal` is the word that the old value must be, or 0. */
static bool changes(const struct command *c, const struct kv_update *u, uint32_t equal)
{
    const struct cell_state *now = &c->cell->now;
    if (equal)
        return now->there && bytes_eq(now->value, c->argv[equal]);
    if (u->condition != KV_ALWAYS)
        return now->there == (u->condition == KV_IF_PRESENT);
    if (u->what == KV_EXPIRE && !u->ttl_ms) /* A needless write would abort a WATCH. */
        return now->ttl_ms != 0;
    return true;
}

/* Replies with the old value if `get` is true, and otherwise as SET does. */
static void exchange(struct command *c, const struct kv_update *u, uint32_t equal, bool get)
{
    if (!(get || equal ? command_route_to_string(c) : command_route_to_cell(c)))
        return;
    struct bytes old = c->cell->now.value; /* The cell keeps these bytes until the command ends. */
    bool existed = c->cell->now.there, changed = changes(c, u, equal);
    if (changed && (existed || u->what == KV_SET) && !part_update(c, u))
        return;
    if (get)
        command_count_hit_or_miss(c, existed);
    if (get && existed)
        reply_bytes(command_reply(c), old);
    else if (!get && changed)
        reply_simple(command_reply(c), "OK");
    else
        reply_null(command_reply(c));
    command_done(c);
}

void run_getset(struct command *c)
{
    struct kv_update u = {.what = KV_SET, .value = c->argv[2].data, .value_len = c->argv[2].len};
    exchange(c, &u, 0, true);
}

void run_getdel(struct command *c)
{
    exchange(c, &(struct kv_update){.what = KV_REMOVE}, 0, true);
}

void run_delex(struct command *c)
{
    if (c->argc == 2) {
        run_del(c);
    } else if (c->argc != 4 || (!word_is(c->argv[2], "ifeq") && !word_is(c->argv[2], "ifne"))) {
        command_syntax(c);
    } else if (command_route_to_string(c)) {
        const struct cell_state *now = &c->cell->now;
        bool removes = now->there && bytes_eq(now->value, c->argv[3]) == word_is(c->argv[2], "ifeq");
        if (!removes || part_update(c, &(struct kv_update){.what = KV_REMOVE}))
            command_integer(c, removes);
    }
}

/* How long it is to live, among the options of SET and GETEX: of one kind, and the last one counts. */
struct life {
    enum ttl_unit unit;
    uint32_t at;    /* the word with the time; 0: there is none */
    bool unchanged; /* KEEPTTL, or PERSIST: the one that the command has */
};

/* Takes the option at *i, if it is one. */
static bool take_life(struct command *c, uint32_t *i, const char *unchanged, struct life *l)
{
    enum ttl_unit unit = ttl_unit_of(c->argv[*i]);
    if (word_is(c->argv[*i], unchanged) && !l->at) {
        l->unchanged = true;
        return true;
    }
    if (unit == TTL_UNITS || l->unchanged || (l->at && l->unit != unit) || *i + 1 == c->argc)
        return false;
    *l = (struct life){.unit = unit, .at = ++*i};
    return true;
}

void run_getex(struct command *c)
{
    struct kv_update u = {.what = KV_EXPIRE};
    struct life l = {0};
    for (uint32_t i = 2; i < c->argc; i++)
        if (!take_life(c, &i, "persist", &l)) {
            command_syntax(c);
            return;
        }
    if (c->argc == 2) {
        run_get(c);
        return;
    }
    if (l.at && !command_ttl(c, l.at, l.unit, &u.ttl_ms))
        return;
    if (l.at && u.ttl_ms == 0)
        u.what = KV_REMOVE;
    exchange(c, &u, 0, true);
}

/* ---- SET ---- */

static void on_put(const struct kv_result *r, void *arg)
{
    struct command *c = arg;
    if (r->status == KV_E_CONDITION && command_retry_if_empty(c, r))
        return;
    command_wrote(c, r);
    if (r->status == KV_OK || r->status == KV_E_NOT_FOUND) /* there was nothing to remove */
        command_ok(c);
    else if (r->status == KV_E_CONDITION) {
        reply_null(command_reply(c));
        command_done(c);
    } else
        command_fail(c, r);
}

void run_setex(struct command *c)
{
    uint64_t ttl_ms;
    if (command_ttl(c, 2, ttl_unit_of_command(c), &ttl_ms))
        command_sent(c, command_put(c, c->argv[1], c->argv[3], ttl_ms, on_put, c));
}

static void on_set_if(const struct kv_result *r, void *arg)
{
    if (r->status == KV_E_CONDITION && command_retry_if_empty(arg, r))
        return;
    command_wrote(arg, r);
    if (r->status == KV_OK || r->status == KV_E_CONDITION)
        command_integer(arg, r->status == KV_OK);
    else
        command_fail(arg, r);
}

void run_setnx(struct command *c)
{
    struct kv_update u = {
        .condition = KV_IF_ABSENT, .what = KV_SET, .value = c->argv[2].data, .value_len = c->argv[2].len};
    update(c, &u, on_set_if);
}

struct set_words {
    enum kv_condition condition;
    uint64_t ttl_ms;
    bool get;
    bool over;      /* it would have expired already: what is there goes */
    uint32_t equal; /* IFEQ: the word that the value must be; 0: none */
};

/* False after an answer. */
static bool parse_set(struct command *c, struct set_words *s)
{
    struct life l = {0};
    *s = (struct set_words){.condition = KV_ALWAYS};
    for (uint32_t i = 3; i < c->argc; i++) {
        struct bytes word = c->argv[i];
        if (word_is(word, "nx") && s->condition != KV_IF_PRESENT && !s->equal) {
            s->condition = KV_IF_ABSENT;
        } else if (word_is(word, "xx") && s->condition != KV_IF_ABSENT && !s->equal) {
            s->condition = KV_IF_PRESENT;
        } else if (word_is(word, "ifeq") && s->condition == KV_ALWAYS && i + 1 < c->argc) {
            s->equal = ++i;
        } else if (word_is(word, "get")) {
            s->get = true;
        } else if (!take_life(c, &i, "keepttl", &l)) {
            command_syntax(c);
            return false;
        }
    }
    if (l.at && !command_ttl(c, l.at, l.unit, &s->ttl_ms))
        return false;
    s->over = l.at && s->ttl_ms == 0;
    s->ttl_ms = l.unchanged ? KV_TTL_KEEP : s->ttl_ms;
    return true;
}

void run_set(struct command *c)
{
    struct set_words s;
    if (!parse_set(c, &s))
        return;
    struct kv_update u = {.condition = s.condition,
                          .what = s.over ? KV_REMOVE : KV_SET,
                          .value = c->argv[2].data,
                          .value_len = c->argv[2].len,
                          .ttl_ms = s.ttl_ms};
    /* The TTL to keep may be saved in the old value: see key_expiry.h. */
    if (s.equal || s.get || s.ttl_ms == KV_TTL_KEEP)
        exchange(c, &u, s.equal, s.get);
    else if (s.condition == KV_ALWAYS && !s.over)
        command_sent(c, command_put(c, c->argv[1], c->argv[2], s.ttl_ms, on_put, c));
    else
        update(c, &u, on_put);
}

/* ---- APPEND and SETRANGE ---- */

/* A node also refuses a hash whose fields have all expired, so only a cell's refusal is final. */
static void on_appended(const struct kv_result *r, void *arg)
{
    struct command *c = arg;
    command_wrote(c, r);
    if (r->status == KV_OK)
        command_integer(c, (int64_t)r->value_len);
    else if (r->status != KV_E_INVALID)
        command_fail(c, r);
    else if (c->cell)
        command_wrong_type(c);
    else
        step_take_over(c);
}

void run_append(struct command *c)
{
    struct kv_update u = {.what = KV_APPEND, .value = c->argv[2].data, .value_len = c->argv[2].len};
    update(c, &u, on_appended);
}

static void set_range(struct command *c, size_t from, struct bytes part)
{
    if (part.len) {
        uint8_t *value = string_edit(c, from, from + part.len);
        if (!value)
            return;
        memcpy(value + from, part.data, part.len);
    }
    if (part.len == 0 || string_store(c, c->cell->now.value))
        command_integer(c, (int64_t)c->cell->now.value.len);
}

void run_setrange(struct command *c)
{
    int64_t offset, len = (int64_t)c->argv[3].len;
    if (!command_number(c, 2, &offset))
        return;
    if (offset < 0)
        command_error(c, "ERR offset is out of range");
    else if (len && offset > REDIS_STRING_MAX_BYTES - len)
        command_error(c, "ERR string exceeds maximum allowed size (proto-max-bulk-len)");
    else if (len && offset > (int64_t)KV_VALUE_MAX_BYTES - len)
        refuse_large_value(c);
    else if (command_route_to_string(c))
        set_range(c, (size_t)offset, c->argv[3]);
}

/* ---- numbers ---- */

static void on_sum(const struct kv_result *r, void *arg)
{
    struct command *c = arg;
    int64_t number;
    bool is_number = word_integer(value_of(r), &number);
    bool saw_value = c->cell || r->asked; /* A node also refuses a timestamp as invalid. */
    if (r->status == KV_E_INVALID && command_retry_if_empty(c, r))
        return;
    command_wrote(c, r);
    if (r->status == KV_OK && is_number)
        command_integer(c, number);
    else if (r->status == KV_E_INVALID && collection_kind_of(value_of(r)) != COLLECTION_NONE)
        command_wrong_type(c);
    else if (r->status == KV_E_INVALID && saw_value)
        command_error(c, is_number ? "ERR increment or decrement would overflow"
                                   : "ERR value is not an integer or out of range");
    else
        command_fail(c, r);
}

void run_incr(struct command *c)
{
    struct kv_update u = {.what = KV_ADD, .number = 1};
    bool down = c->info->variant & VAR_DECREMENT;
    if (c->argc == 3 && !command_number(c, 2, &u.number))
        return;
    if (down && u.number == INT64_MIN) {
        command_error(c, "ERR decrement would overflow");
        return;
    }
    u.number = down ? -u.number : u.number;
    update(c, &u, on_sum);
}

void run_incrbyfloat(struct command *c)
{
    char text[WORD_FRACTION_BYTES];
    long double sum = 0, more;
    if (!command_route_to_string(c))
        return;
    if ((c->cell->now.there && !word_fraction(c->cell->now.value, &sum)) ||
        !word_fraction(c->argv[2], &more)) {
        command_error(c, "ERR value is not a valid float");
    } else if (!isfinite(sum + more)) {
        command_error(c, "ERR increment would produce NaN or Infinity");
    } else if (string_store(c, word_print_fraction(sum + more, text))) {
        reply_bytes(command_reply(c), c->cell->now.value);
        command_done(c);
    }
}
