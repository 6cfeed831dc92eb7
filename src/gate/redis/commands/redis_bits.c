/* Single bits of values, and numbers of a few bits. */
#include "gate/redis/commands/bits.h"
#include "gate/redis/redis.h"
#include "gate/redis/refusal.h"
#include "gate/word.h"

#define OFFSET_MAX UINT32_MAX /* Redis's own */

/* Bit number `i`, or with #: so many times `width`. False after an answer. */
static bool take_offset(struct command *c, struct bytes word, unsigned width, bool writes, uint64_t *out)
{
    int64_t number;
    bool times = width && word.len && word.data[0] == '#';
    if (!word_integer(bytes_of(word.data + times, word.len - times), &number) || number < 0 ||
        number > OFFSET_MAX || (*out = (uint64_t)number * (times ? width : 1)) > OFFSET_MAX) {
        command_error(c, "ERR bit offset is not an integer or out of range");
        return false;
    }
    if (writes && *out / 8 >= KV_VALUE_MAX_BYTES) {
        refuse_large_value(c);
        return false;
    }
    return true;
}

/* ---- GETBIT, BITCOUNT, BITPOS ---- */

struct bit_range {
    int64_t from, to; /* both included */
    bool in_bits, ends;
    bool bit; /* BITPOS: which one */
    uint64_t at;
};

static void on_bit(const struct kv_result *r, void *arg)
{
    struct command *c = arg;
    const struct bit_range *b = c->state;
    if (command_string(c, r))
        command_integer(c, (int64_t)bits_read(bytes_of(r->value, r->value_len), b->at, 1));
}

void run_getbit(struct command *c)
{
    struct bit_range b = {0}, *state;
    if (!take_offset(c, c->argv[2], 0, false, &b.at) || !(state = command_state(c, sizeof b)))
        return;
    *state = b;
    command_sent(c, command_get(c, c->argv[1], on_bit, c));
}

/* [FROM [TO [BYTE|BIT]]] at word `i`. False after an answer. */
static bool parse_range(struct command *c, uint32_t i, struct bit_range *b)
{
    b->to = -1;
    if (c->argc > i + 3 ||
        (c->argc == i + 3 && !word_is(c->argv[i + 2], "bit") && !word_is(c->argv[i + 2], "byte"))) {
        command_syntax(c);
        return false;
    }
    b->in_bits = c->argc == i + 3 && word_is(c->argv[i + 2], "bit");
    b->ends = c->argc > i + 1;
    return (c->argc <= i || command_number(c, i, &b->from)) && (!b->ends || command_number(c, i + 1, &b->to));
}

/* The range in bits of this value; false: it is empty. */
static bool range_in(struct bytes value, const struct bit_range *b, int64_t *from, int64_t *to)
{
    int64_t unit = b->in_bits ? 1 : 8;
    *from = b->from;
    *to = b->to;
    if (!bits_clamp((int64_t)value.len * 8 / unit, from, to))
        return false;
    *from *= unit;
    *to = *to * unit + unit - 1;
    return true;
}

static void on_counted(const struct kv_result *r, void *arg)
{
    struct command *c = arg;
    const struct bit_range *b = c->state;
    struct bytes value = bytes_of(r->value, r->value_len);
    int64_t from, to;
    bool backwards = b->from < 0 && b->to < 0 && b->from > b->to;
    if (command_string(c, r))
        command_integer(c, !backwards && range_in(value, b, &from, &to) ? bits_count(value, from, to) : 0);
}

void run_bitcount(struct command *c)
{
    struct bit_range b = {0}, *state;
    if (c->argc == 3) {
        command_syntax(c);
        return;
    }
    if (!parse_range(c, 2, &b) || !(state = command_state(c, sizeof b)))
        return;
    *state = b;
    command_sent(c, command_get(c, c->argv[1], on_counted, c));
}

/* Behind a value are zeros, unless the client has said where to stop. */
static void on_found(const struct kv_result *r, void *arg)
{
    struct command *c = arg;
    const struct bit_range *b = c->state;
    struct bytes value = bytes_of(r->value, r->value_len);
    int64_t from, to, place = -1;
    if (!command_string(c, r))
        return;
    if (r->status == KV_OK) {
        if (range_in(value, b, &from, &to))
            place = bits_find(value, b->bit, from, to);
        if (place < 0 && !b->bit && !b->ends && range_in(value, b, &from, &to))
            place = (int64_t)value.len * 8;
        command_integer(c, place);
    } else {
        command_integer(c, b->bit ? -1 : 0);
    }
}

void run_bitpos(struct command *c)
{
    struct bit_range b = {0}, *state;
    int64_t bit;
    if (!command_number(c, 2, &bit))
        return;
    if (bit != 0 && bit != 1) {
        command_error(c, "ERR The bit argument must be 1 or 0.");
        return;
    }
    b.bit = bit;
    if (!parse_range(c, 3, &b) || !(state = command_state(c, sizeof b)))
        return;
    *state = b;
    command_sent(c, command_get(c, c->argv[1], on_found, c));
}

/* ---- SETBIT ---- */

void run_setbit(struct command *c)
{
    uint64_t at;
    int64_t bit;
    if (!take_offset(c, c->argv[2], 0, true, &at))
        return;
    if (!word_integer(c->argv[3], &bit) || (bit != 0 && bit != 1)) {
        command_error(c, "ERR bit is not an integer or out of range");
        return;
    }
    if (!command_route_to_string(c))
        return;
    int64_t old = (int64_t)bits_read(c->cell->now.value, at, 1);
    if (old == bit && at / 8 < c->cell->now.value.len) { /* A needless write would abort a WATCH. */
        command_integer(c, old);
        return;
    }
    uint8_t *value = string_edit(c, at / 8, at / 8 + 1);
    if (!value)
        return;
    bits_write(value, at, 1, (uint64_t)bit);
    if (string_store(c, c->cell->now.value))
        command_integer(c, old);
}

/* ---- BITFIELD: a list of steps ---- */

enum field_what { FIELD_GET, FIELD_SET, FIELD_INCRBY };

struct field {
    enum field_what what;
    struct bits_type type;
    enum bits_overflow how;
    uint64_t at;
    int64_t number; /* to set or to add */
    int64_t answer;
    bool none; /* it did not fit: the answer is null */
};

struct fields {
    uint32_t count;
    bool writes;
    size_t len; /* of the value, with all that is written */
    struct field all[];
};

/* Returns whether the field has changed. */
static bool run_field(struct field *f, struct bytes value, uint8_t *out)
{
    int64_t now = bits_number(f->type, bits_read(value, f->at, f->type.width)), then = now;
    bool add = f->what == FIELD_INCRBY;
    if (f->what != FIELD_GET)
        f->none = !bits_add(f->type, add ? now : f->number, add ? f->number : 0, f->how, &then);
    if (f->what != FIELD_GET && !f->none)
        bits_write(out, f->at, f->type.width, (uint64_t)then);
    f->answer = add ? then : now;
    return !f->none && then != now;
}

static void end_fields(struct command *c)
{
    const struct fields *fs = c->state;
    struct reply *reply = command_reply(c);
    reply_array(reply, fs->count);
    for (uint32_t i = 0; i < fs->count; i++)
        if (fs->all[i].none)
            reply_null(reply);
        else
            reply_integer(reply, fs->all[i].answer);
    command_done(c);
}

static void change_fields(struct command *c, struct fields *fs)
{
    if (!command_route_to_string(c))
        return;
    bool changed = fs->len > c->cell->now.value.len;
    uint8_t *value = string_edit(c, 0, fs->len);
    for (uint32_t i = 0; value && i < fs->count; i++)
        changed |= run_field(&fs->all[i], c->cell->now.value, value);
    if (value && (!changed || string_store(c, c->cell->now.value)))
        end_fields(c);
}

static void on_fields(const struct kv_result *r, void *arg)
{
    struct command *c = arg;
    struct fields *fs = c->state;
    if (!command_string(c, r))
        return;
    for (uint32_t i = 0; i < fs->count; i++)
        (void)run_field(&fs->all[i], bytes_of(r->value, r->value_len), NULL);
    end_fields(c);
}

/* The step at word *i, which is behind it then. False after an answer. */
static bool parse_field(struct command *c, uint32_t *i, enum bits_overflow how, struct field *f)
{
    static const char *const WORDS[] = {"get", "set", "incrby"};
    const struct bytes *word = &c->argv[*i];
    uint32_t what = 0, left = c->argc - *i;
    while (what < 3 && !word_is(*word, WORDS[what]))
        what++;
    if (what == 3 || left < (what == FIELD_GET ? 3 : 4)) {
        command_syntax(c);
        return false;
    }
    *f = (struct field){.what = what, .how = how};
    if (!bits_parse_type(word[1], &f->type)) {
        command_error(
            c, "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but "
               "i64 is.");
        return false;
    }
    if (!take_offset(c, word[2], f->type.width, what != FIELD_GET, &f->at) ||
        (what != FIELD_GET && !command_number(c, *i + 3, &f->number)))
        return false;
    *i += what == FIELD_GET ? 3 : 4;
    return true;
}

static bool parse_overflow(struct command *c, struct bytes word, enum bits_overflow *how)
{
    static const char *const WORDS[] = {"wrap", "sat", "fail"};
    for (*how = BITS_WRAP; *how <= BITS_FAIL; ++*how)
        if (word_is(word, WORDS[*how]))
            return true;
    command_error(c, "ERR Invalid OVERFLOW type specified");
    return false;
}

void run_bitfield(struct command *c)
{
    enum bits_overflow how = BITS_WRAP;
    struct fields *fs = command_state(c, sizeof *fs + c->argc / 3 * sizeof *fs->all);
    bool reads_only = !command_has(c, CMD_WRITE);
    for (uint32_t i = 2; fs && i < c->argc;) {
        if (word_is(c->argv[i], "overflow") && i + 1 < c->argc) {
            if (!parse_overflow(c, c->argv[i + 1], &how))
                return;
            i += 2;
            continue;
        }
        struct field *f = &fs->all[fs->count];
        if (!parse_field(c, &i, how, f))
            return;
        size_t end = (f->at + f->type.width + 7) / 8;
        fs->count++;
        fs->writes |= f->what != FIELD_GET;
        fs->len = f->what != FIELD_GET && end > fs->len ? end : fs->len;
    }
    if (!fs)
        return;
    if (fs->writes && reads_only)
        command_error(c, "ERR BITFIELD_RO only supports the GET subcommand");
    else if (fs->writes)
        change_fields(c, fs);
    else
        command_sent(c, command_get(c, c->argv[1], on_fields, c));
}
