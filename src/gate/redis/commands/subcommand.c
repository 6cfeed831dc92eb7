#include "gate/redis/commands/subcommand.h"

#include <ctype.h>

#include "base/number.h"
#include "gate/redis/redis.h"
#include "gate/word.h"

#define NAME_BYTES       16U
#define QUOTED_MAX_BYTES 128U

static const struct subcommand_info *find(const struct command_info *info, struct bytes word)
{
    const struct subcommand_info *sub = info->subcommands;
    while (sub->name && !word_is(word, sub->name))
        sub++;
    return sub;
}

static const char *in_capitals(const char *name, char out[NAME_BYTES])
{
    memset(out, 0, NAME_BYTES);
    for (size_t i = 0; name[i] && i + 1 < NAME_BYTES; i++)
        out[i] = (char)toupper(name[i]);
    return out;
}

bool subcommand_fits(struct command *c)
{
    char name[NAME_BYTES];
    const struct subcommand_info *sub = find(c->info, c->argv[1]);
    if (sub->name && command_arity_fits(&(struct command_info){.arity = sub->arity}, c->argc))
        return true;
    if (c->cell)
        command_error(c, "ERR %s from script",
                      sub->name ? "Wrong number of args calling Redis command"
                                : "Unknown Redis command called");
    else if (sub->name)
        command_error(c, "ERR wrong number of arguments for '%s|%s' command", c->info->name, sub->name);
    else
        command_error(c, "ERR unknown subcommand '%.*s'. Try %s HELP.",
                      (int)min_u64(c->argv[1].len, QUOTED_MAX_BYTES),
                      c->argv[1].len ? (const char *)c->argv[1].data : "", in_capitals(c->info->name, name));
    return false;
}

static void reply_help(struct command *c)
{
    char name[NAME_BYTES];
    const struct subcommand_info *first = c->info->subcommands, *help = find(c->info, c->argv[1]);
    struct reply *reply = command_reply(c);
    reply_array(reply, (size_t)(help - first));
    for (const struct subcommand_info *sub = first; sub < help; sub++)
        reply_simple(reply, arena_printf(&c->arena, "%s %s", in_capitals(sub->name, name), sub->arguments));
    command_done(c);
}

void run_subcommand(struct command *c)
{
    if (!find(c->info, c->argv[1])->work)
        reply_help(c);
    else if (command_has(c, CMD_WRITE))
        run_type_change(c);
    else
        run_type_read(c);
}

void type_subcommand(struct type_call *t)
{
    find(t->info, t->words[1])->work(t);
}
