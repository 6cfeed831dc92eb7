#include "gate/redis/cluster/key_spec.h"

#include <string.h>

#include "gate/redis/redis.h"
#include "gate/word.h"

#define FIRST_SCRIPT_KEY 3 /* EVAL SCRIPT COUNT KEY... */

struct key_spec key_spec_of(const struct command_info *info)
{
    if (info->last == KEYS_COUNTED)
        return (struct key_spec){KEY_SPEC_COUNTED, info->first, 0, 1};
    if (info->last == KEYS_STORED)
        return (struct key_spec){KEY_SPEC_STORED, info->first, info->first, 1};
    if (info->last == KEYS_STREAMS)
        return (struct key_spec){KEY_SPEC_STREAMS, 0, 0, 0};
    if (info->last == KEYS_SORT)
        return (struct key_spec){KEY_SPEC_SORT, 1, 1, 1};
    if (info->first)
        return (struct key_spec){KEY_SPEC_RANGE, info->first, info->last, info->step};
    if (info->flags & CMD_EVAL)
        return (struct key_spec){KEY_SPEC_COUNTED, FIRST_SCRIPT_KEY, 0, 1};
    if (info->variant & VAR_SHARD)
        return (struct key_spec){KEY_SPEC_CHANNELS, 1, info->flags & CMD_PUBLISH ? 1 : -1, 1};
    return (struct key_spec){KEY_SPEC_NONE, 0, 0, 0};
}

/* A group or a consumer may be spelled like STREAMS. The range is empty without a key and an ID. */
static struct key_spec find_streams(const struct bytes *argv, int argc)
{
    int first = 2;
    while (first < argc && !word_is(argv[first - 1], "streams"))
        first += word_is(argv[first - 1], "group") ? 3 : word_is(argv[first - 1], "noack") ? 1 : 2;
    if (argc - first < 2)
        return (struct key_spec){KEY_SPEC_RANGE, 1, 0, 1};
    return (struct key_spec){KEY_SPEC_RANGE, first, first + (argc - first) / 2 - 1, 1};
}

/* The last STORE counts, and a pattern may be spelled like that keyword. */
static struct key_spec find_destination(const struct bytes *argv, int argc)
{
    int last = 1;
    for (int i = 2; i + 1 < argc; i++) {
        if (word_is(argv[i], "store"))
            last = ++i;
        else if (word_is(argv[i], "by") || word_is(argv[i], "get"))
            i++;
    }
    return (struct key_spec){KEY_SPEC_RANGE, 1, last, last > 1 ? last - 1 : 1};
}

struct key_spec key_spec_in(const struct command_info *info, const struct bytes *argv, uint32_t argc)
{
    struct key_spec spec = key_spec_of(info);
    if (spec.kind == KEY_SPEC_STREAMS)
        return find_streams(argv, (int)argc);
    if (spec.kind == KEY_SPEC_SORT) /* SORT_RO has no STORE. */
        return find_destination(argv, (info->flags & CMD_WRITE) ? (int)argc : 0);
    return spec;
}

int64_t key_spec_count(struct key_spec spec, const struct bytes *argv, uint32_t argc)
{
    int64_t count, available = (int64_t)argc - spec.first;
    if (spec.kind == KEY_SPEC_COUNTED)
        return word_integer(argv[spec.first - 1], &count) && count >= 0 && count <= available ? count : -1;
    if (spec.kind == KEY_SPEC_STORED)
        return word_integer(argv[spec.first + 1], &count) && count > 0 && count <= available - 2 ? count + 1
                                                                                                 : -1;
    int64_t last = spec.last < 0 ? (int64_t)argc + spec.last : spec.last;
    if (spec.kind != KEY_SPEC_RANGE || last < spec.first || last >= argc)
        return 0;
    return (last - spec.first) / spec.step + 1;
}

int64_t key_spec_index(struct key_spec spec, int64_t i)
{
    return spec.first + i * spec.step + (spec.kind == KEY_SPEC_STORED && i > 0);
}
