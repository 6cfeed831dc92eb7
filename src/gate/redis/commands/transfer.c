#include "gate/redis/commands/transfer.h"

#include "model/collection/database.h"
#include "gate/redis/redis.h"
#include "gate/word.h"

#define SAME_KEY "ERR source and destination objects are the same"

struct transfer {
    uint32_t database;
    bool replace; /* An existing destination is overwritten. */
    bool keep;    /* The source is not deleted. */
};

/* The parsers return Redis's error, or NULL. */
static const char *parse_database(struct bytes word, uint32_t *database)
{
    int64_t number;
    if (!word_integer(word, &number))
        return "ERR value is not an integer or out of range";
    if (number < INT32_MIN || number > INT32_MAX)
        return "ERR value is out of range, value must between -2147483648 and 2147483647";
    if (number < 0 || number >= DATABASES)
        return "ERR DB index is out of range";
    *database = (uint32_t)number;
    return NULL;
}

static const char *parse(const struct command *c, struct transfer *t)
{
    *t = (struct transfer){.database = c->database, .keep = command_has(c, CMD_DB_OPTION)};
    if (command_has(c, CMD_DB_WORD))
        return parse_database(c->argv[2], &t->database);
    const char *error = NULL;
    for (uint32_t i = 3; i < c->argc && !error; i++) {
        if (word_is(c->argv[i], "replace"))
            t->replace = true;
        else if (word_is(c->argv[i], "db") && i + 1 < c->argc)
            error = parse_database(c->argv[++i], &t->database);
        else
            error = "ERR syntax error";
    }
    return error;
}

uint32_t transfer_database(const struct command *c)
{
    struct transfer t;
    return parse(c, &t) ? c->database : t.database;
}

bool transfer_move_target(struct command *c, struct bytes *key)
{
    size_t prefix = database_prefix(c->database).len;
    *key = bytes_of(c->argv[1].data + prefix, c->argv[1].len - prefix);
    return command_place_in(c, transfer_database(c), key);
}

static bool exists(struct command *c, struct bytes key)
{
    return step_use(cell_step(c->cell), key)->now.there;
}

/* Returns false after an answer. */
static bool apply(struct command *c, struct bytes target, bool keep)
{
    int rc = cell_copy(step_use(cell_step(c->cell), target), c->cell);
    if (rc != KV_OK) {
        command_fail_status(c, rc, false, kv_error_text(rc));
        return false;
    }
    if (!keep)
        cell_remove(c->cell);
    return true;
}

void run_rename(struct command *c)
{
    bool replace = !(c->info->variant & VAR_IF_ABSENT);
    if (!command_route(c))
        return;
    if (!c->cell->now.there)
        command_error(c, "ERR no such key");
    else if (!replace && exists(c, c->argv[2]))
        command_integer(c, 0);
    else if (!bytes_eq(c->argv[1], c->argv[2]) && !apply(c, c->argv[2], false))
        return;
    else if (replace)
        command_ok(c);
    else
        command_integer(c, 1);
}

static void transfer_to(struct command *c, struct bytes target)
{
    struct transfer t;
    const char *error = parse(c, &t);
    if (error || bytes_eq(c->argv[1], target))
        command_error(c, "%s", error ? error : SAME_KEY);
    else if (!command_route(c))
        return;
    else if (!c->cell->now.there || (!t.replace && exists(c, target)))
        command_integer(c, 0);
    else if (apply(c, target, t.keep))
        command_integer(c, 1);
}

void run_copy(struct command *c)
{
    transfer_to(c, c->argv[2]);
}

void run_move(struct command *c)
{
    struct bytes target;
    if (transfer_move_target(c, &target))
        transfer_to(c, target);
}

static void note_status(const struct kv_result *r, void *arg)
{
    *(int *)arg = r->status;
}

static void set_all_if_absent(struct command *c)
{
    int status = KV_OK;
    for (uint32_t i = 1; i < c->argc; i += 2) {
        if (exists(c, c->argv[i])) {
            command_integer(c, 0);
            return;
        }
    }
    for (uint32_t i = 1; i < c->argc && status == KV_OK; i += 2)
        (void)command_put(c, c->argv[i], c->argv[i + 1], 0, note_status, &status);
    if (status == KV_OK)
        command_integer(c, 1);
    else
        command_fail_status(c, status, false, kv_error_text(status));
}

void run_msetnx(struct command *c)
{
    if (c->argc % 2 == 0)
        command_error(c, "ERR wrong number of arguments for 'msetnx' command");
    else if (command_route(c))
        set_all_if_absent(c);
}
