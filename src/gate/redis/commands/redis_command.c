/* COMMAND: the description of the command table, from which cluster clients learn how to route each command. */
#include <stdio.h>

#include "gate/redis/cluster/key_spec.h"
#include "gate/redis/redis.h"
#include "gate/redis/refusal.h"
#include "gate/word.h"

static const char *const GROUPS[] = {[GROUP_BITMAP] = "bitmap",
                                     [GROUP_CLUSTER] = "cluster",
                                     [GROUP_CONNECTION] = "connection",
                                     [GROUP_GENERIC] = "generic",
                                     [GROUP_HASH] = "hash",
                                     [GROUP_HYPERLOGLOG] = "hyperloglog",
                                     [GROUP_LIST] = "list",
                                     [GROUP_PUBSUB] = "pubsub",
                                     [GROUP_SCRIPTING] = "scripting",
                                     [GROUP_SENTINEL] = "sentinel",
                                     [GROUP_SERVER] = "server",
                                     [GROUP_SET] = "set",
                                     [GROUP_SORTED_SET] = "sorted-set",
                                     [GROUP_STREAM] = "stream",
                                     [GROUP_STRING] = "string",
                                     [GROUP_TRANSACTIONS] = "transactions"};

static void reply_flags(struct reply *reply, uint64_t flags, bool movable)
{
    static const char *const NAMES[] = {"write",   "readonly", "denyoom", "pubsub",  "blocking",
                                        "loading", "stale",    "fast",    "noscript"};
    static_assert(CMD_NOSCRIPT == 1ULL << (sizeof NAMES / sizeof *NAMES), "Each reported flag has a name.");
    flags &= CMD_NOSCRIPT - 1;
    reply_set(reply, (size_t)__builtin_popcountll(flags) + movable);
    for (; flags; flags &= flags - 1)
        reply_simple(reply, NAMES[__builtin_ctzll(flags)]);
    if (movable)
        reply_simple(reply, "movablekeys");
}

/* Replies with a set of the words in a text. */
static void reply_words(struct reply *reply, const char *words)
{
    uint32_t count = *words != 0;
    for (const char *p = words; *p; p++)
        count += *p == ' ';
    reply_set(reply, count);
    for (size_t len; *words; words += len + (words[len] == ' ')) {
        char word[40];
        len = strcspn(words, " ");
        (void)snprintf(word, sizeof word, "%.*s", (int)len, words);
        reply_simple(reply, word);
    }
}

static void reply_field(struct reply *reply, const char *name, int64_t value)
{
    reply_text(reply, name);
    reply_integer(reply, value);
}

/* Begins one half of a key specification. The caller adds `fields` fields. */
static void reply_method(struct reply *reply, const char *name, const char *type, size_t fields)
{
    reply_text(reply, name);
    reply_map(reply, 2);
    reply_text(reply, "type");
    reply_text(reply, type);
    reply_text(reply, "spec");
    reply_map(reply, fields);
}

static const char *key_flags(const struct command_info *info, struct key_spec spec)
{
    if (spec.kind == KEY_SPEC_CHANNELS)
        return "not_key";
    return (info->flags & CMD_READONLY) ? "RO access" : "RW access update";
}

static void reply_range(struct reply *reply, int last, int step, int limit)
{
    reply_method(reply, "find_keys", "range", 3);
    reply_field(reply, "lastkey", last);
    reply_field(reply, "keystep", step);
    reply_field(reply, "limit", limit);
}

static void reply_key_spec(struct reply *reply, const struct command_info *info, struct key_spec spec)
{
    reply_map(reply, 3);
    reply_text(reply, "flags");
    reply_words(reply, key_flags(info, spec));
    if (spec.kind == KEY_SPEC_SORT) {
        reply_method(reply, "begin_search", "unknown", 0);
        reply_method(reply, "find_keys", "unknown", 0);
    } else if (spec.kind == KEY_SPEC_STREAMS) {
        reply_method(reply, "begin_search", "keyword", 2);
        reply_text(reply, "keyword");
        reply_text(reply, "STREAMS");
        reply_field(reply, "startfrom", (info->flags & CMD_WRITE) ? 4 : 1); /* GROUP has two arguments. */
        reply_range(reply, -1, 1, 2);
    } else if (spec.kind == KEY_SPEC_COUNTED) {
        reply_method(reply, "begin_search", "index", 1);
        reply_field(reply, "index", spec.first - 1);
        reply_method(reply, "find_keys", "keynum", 3);
        reply_field(reply, "keynumidx", 0);
        reply_field(reply, "firstkey", 1);
        reply_field(reply, "keystep", spec.step);
    } else {
        reply_method(reply, "begin_search", "index", 1);
        reply_field(reply, "index", spec.first);
        reply_range(reply, spec.last < 0 ? spec.last : spec.last - spec.first, spec.step, 0);
    }
}

/* A command that writes one key from others has a specification for its first key, and another for the rest. */
static void reply_key_specs(struct reply *reply, const struct command_info *info, struct key_spec spec)
{
    bool writes = info->flags & CMD_WRITE, sorts = spec.kind == KEY_SPEC_SORT;
    bool two =
        sorts || (writes && (spec.last == spec.first + 1 || (info->flags & (CMD_STORES | CMD_COMBINES))));
    reply_array(reply, sorts && writes ? 3 : two ? 2 : spec.kind != KEY_SPEC_NONE);
    if (two)
        reply_key_spec(reply, info, (struct key_spec){KEY_SPEC_RANGE, spec.first, spec.first, 1});
    if (sorts && writes) /* The patterns and STORE have a specification each. */
        reply_key_spec(reply, info, spec);
    if (spec.kind == KEY_SPEC_STORED)
        spec = (struct key_spec){KEY_SPEC_COUNTED, spec.first + 2, 0, 1};
    else
        spec.first += two;
    if (spec.kind != KEY_SPEC_NONE)
        reply_key_spec(reply, info, spec);
}

static void reply_info(struct reply *reply, const struct command_info *info)
{
    if (!info) {
        reply_null(reply);
        return;
    }
    struct key_spec spec = key_spec_of(info);
    bool counted = spec.kind == KEY_SPEC_COUNTED;
    /* The flag makes clients ask COMMAND GETKEYS. */
    bool movable = counted || spec.kind == KEY_SPEC_STORED || spec.kind == KEY_SPEC_STREAMS ||
                   spec.kind == KEY_SPEC_SORT;
    reply_array(reply, 10);
    reply_text(reply, info->name);
    reply_integer(reply, info->arity);
    reply_flags(reply, info->flags, movable);
    reply_integer(reply, counted ? 0 : spec.first);
    reply_integer(reply, counted ? 0 : spec.last);
    reply_integer(reply, counted ? 0 : spec.step);
    reply_set(reply, 0); /* ACL categories */
    reply_words(reply, info->tips ? info->tips : "");
    reply_key_specs(reply, info, spec);
    reply_array(reply, 0); /* subcommands */
}

static void reply_docs(struct reply *reply, const struct command_info *info)
{
    reply_text(reply, info->name);
    reply_map(reply, 2);
    reply_text(reply, "summary");
    reply_text(reply, info->summary);
    reply_text(reply, "group");
    reply_text(reply, GROUPS[info->group]);
}

static void commands_docs(struct command *c)
{
    uint32_t count, known = 0;
    const struct command_info *table = command_table(&count);
    struct reply *reply = command_reply(c);
    for (uint32_t i = 2; i < c->argc; i++)
        known += command_find(c->argv[i]) != NULL;
    reply_map(reply, c->argc == 2 ? count : known);
    for (uint32_t i = 0; c->argc == 2 && i < count; i++)
        reply_docs(reply, &table[i]);
    for (uint32_t i = 2; i < c->argc; i++)
        if (command_find(c->argv[i]))
            reply_docs(reply, command_find(c->argv[i]));
    command_done(c);
}

static void commands_info(struct command *c)
{
    uint32_t count;
    const struct command_info *table = command_table(&count);
    bool named = c->argc > 2;
    struct reply *reply = command_reply(c);
    count = named ? c->argc - 2 : count;
    reply_array(reply, count);
    for (uint32_t i = 0; i < count; i++)
        reply_info(reply, named ? command_find(c->argv[2 + i]) : &table[i]);
    command_done(c);
}

/* redis-py compares the texts of these errors with those of Redis. */
static void commands_getkeys(struct command *c)
{
    const struct bytes *argv = c->argv + 2;
    uint32_t argc = c->argc - 2;
    const struct command_info *info = command_find(argv[0]);
    if (!info) {
        command_error(c, "ERR Invalid command specified");
        return;
    }
    struct key_spec spec = key_spec_in(info, argv, argc);
    if (spec.kind == KEY_SPEC_NONE || spec.kind == KEY_SPEC_CHANNELS) {
        command_error(c, "ERR The command has no key arguments");
        return;
    }
    if (!command_arity_fits(info, argc)) {
        command_error(c, "ERR Invalid number of arguments specified for command");
        return;
    }
    int64_t count = key_spec_count(spec, argv, argc);
    if (count <= 0 && !(info->flags & CMD_EVAL)) {
        command_error(c, "ERR Invalid arguments specified for command");
        return;
    }
    struct reply *reply = command_reply(c);
    reply_array(reply, count > 0 ? (size_t)count : 0);
    for (int64_t i = 0; i < count; i++)
        reply_bytes(reply, argv[key_spec_index(spec, i)]);
    command_done(c);
}

void run_commands(struct command *c)
{
    uint32_t count;
    (void)command_table(&count);
    if (c->argc == 1 || word_is(c->argv[1], "info"))
        commands_info(c);
    else if (c->argc == 2 && word_is(c->argv[1], "count"))
        command_integer(c, count);
    else if (word_is(c->argv[1], "docs"))
        commands_docs(c);
    else if (c->argc > 2 && word_is(c->argv[1], "getkeys"))
        commands_getkeys(c);
    else
        refuse_subcommand(c, "COUNT, DOCS, GETKEYS, INFO");
}
