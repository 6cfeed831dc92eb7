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
    if (info->first)
        return (struct key_spec){KEY_SPEC_RANGE, info->first, info->last, info->step};
    if (info->flags & CMD_EVAL)
        return (struct key_spec){KEY_SPEC_COUNTED, FIRST_SCRIPT_KEY, 0, 1};
    if (info->variant & VAR_SHARD)
        return (struct key_spec){KEY_SPEC_CHANNELS, 1, info->flags & CMD_PUBLISH ? 1 : -1, 1};
    return (struct key_spec){KEY_SPEC_NONE, 0, 0, 0};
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
