/* Estimates whether a job would hold up the loop, and names a cheaper way for a removal that is too large. */
#include "gate/redis/redis.h"
#include "gate/redis/types/stream.h"
#include "gate/redis/types/stream_group.h"
#include "gate/word.h"

/* Each of these takes a few milliseconds at most. */
#define LIGHT_ARGUMENTS   1024U
#define LIGHT_ITEMS       16384U
#define LIGHT_SKETCHES    64U
#define LIGHT_LCS_PAIRS   (1U << 19)
#define LIGHT_SCAN_BYTES  (32U << 10)
#define LIGHT_REPLY_BYTES (2U << 20)

/* A connection that has used up its turn hands over even collections of this size. */
#define TRIVIAL_ITEMS 256U

#define LEAF_ITEMS 128U /* A lookup in a paged collection decodes up to so many. */

/* For a paged collection this is only a guess, because the true bound would make every HMGET heavy. */
static size_t largest_item_bytes(const struct type_call *t, size_t bytes)
{
    uint32_t count = collection_count(t->value.bytes);
    bool paged = t->items.root || collection_is_root(t->value.bytes);
    return paged && count ? min_u64(bytes, PAGE_DEFAULT_BYTES + bytes / count) : bytes;
}

/* A draw, SORT or HMGET can repeat an item any number of times, and a pattern is matched against every byte. */
static bool is_slow_on_few_items(const struct type_call *t)
{
    size_t bytes = collection_counted_bytes(t->value.bytes);
    if (t->info->group == GROUP_HYPERLOGLOG)
        return t->other_count > LIGHT_SKETCHES;
    if (t->info->group == GROUP_STRING)
        return t->others[0].bytes.len * t->others[1].bytes.len > LIGHT_LCS_PAIRS;
    if (t->info->last == KEYS_SORT || (t->info->group == GROUP_HASH && (t->info->variant & VAR_MANY)))
        return largest_item_bytes(t, bytes) * t->count > LIGHT_REPLY_BYTES;
    if (t->info->flags & CMD_MATCH_OPTION)
        return bytes > LIGHT_SCAN_BYTES;
    return t->count > 2 && t->words[2].len && t->words[2].data[0] == '-' && (t->info->variant & VAR_RANDOM);
}

static uint32_t stored_items(struct type_value value)
{
    return value.there ? collection_count(value.bytes) : 0;
}

static size_t items_of_others(const struct type_call *t)
{
    size_t count = 0;
    for (uint32_t i = 0; i < t->other_count; i++)
        count += stored_items(t->others[i]);
    return count;
}

static size_t items_to_decode(const struct type_call *t)
{
    return t->items.count ? 0 : stored_items(t->value);
}

/* ---- paged collections, of which a command loads only what it needs ---- */

/* A count that is not positive can mean repetitions or no limit. */
static uint64_t count_in(const struct type_call *t, uint32_t i)
{
    int64_t count;
    return i < t->count && word_integer(t->words[i], &count) && count > 0
               ? min_u64((uint64_t)count, UINT32_MAX)
               : UINT32_MAX;
}

/* Returns the index of the option, or 0. */
static uint32_t find_option(const struct type_call *t, const char *name)
{
    for (uint32_t i = 1; i < t->count; i++)
        if (word_is(t->words[i], name))
            return i;
    return 0;
}

static uint64_t items_in_range(const struct type_call *t, uint32_t all)
{
    int64_t from, to;
    uint32_t first, last, limit_at = find_option(t, "limit");
    if (limit_at)
        return count_in(t, limit_at + 2);
    if ((t->info->variant & VAR_BY_SCORE) || find_option(t, "byscore") || !word_integer(t->words[2], &from) ||
        !word_integer(t->words[3], &to))
        return all;
    return type_range(from, to, all, &first, &last) ? last - first + 1 : 0;
}

/* Returns about the most items that the command can load. */
static uint64_t items_reached(const struct type_call *t, uint32_t all)
{
    const struct command_info *info = t->info;
    /* These may have to pass any number of members with other scores, or of expired fields. */
    if ((info->variant & VAR_BY_LEX) || ((info->variant & VAR_BY_OPTION) && find_option(t, "bylex")) ||
        (info->group == GROUP_HASH && (info->variant & VAR_RANDOM)))
        return all;
    if (info->variant & (VAR_POP | VAR_RANDOM)) {
        uint64_t count = t->count == 2 ? 1 : count_in(t, info->last == KEYS_COUNTED ? 3 : 2);
        return info->group == GROUP_LIST ? count : count * LEAF_ITEMS;
    }
    if (info->work == type_lrange || info->work == type_zrange)
        return items_in_range(t, all) * (info->variant & VAR_REMOVE ? LEAF_ITEMS : 1);
    if ((info->flags & CMD_FAST) || t->target || info->work == type_lindex || info->work == type_lset ||
        info->work == type_ltrim || info->work == type_xtrim)
        return (uint64_t)t->count * (info->group == GROUP_LIST ? 1 : LEAF_ITEMS);
    uint32_t count_at = info->group == GROUP_STREAM ? find_option(t, "count") : 0;
    return count_at ? count_in(t, count_at + 1) : all;
}

static bool reaches_far(const struct type_call *t)
{
    size_t all = t->others ? items_of_others(t) : stored_items(t->value);
    size_t bytes = t->others ? 0 : collection_counted_bytes(t->value.bytes);
    for (uint32_t i = 0; t->others && i < t->other_count; i++)
        bytes += collection_counted_bytes(t->others[i].bytes);
    uint64_t reached = min_u64(items_reached(t, (uint32_t)all), all);
    /* Large items fill a leaf sooner, so a fast command loads no more bytes because of them. */
    return reached >= LIGHT_ITEMS ||
           (reached && !(t->info->flags & CMD_FAST) && bytes / all * reached > LIGHT_REPLY_BYTES);
}

bool type_job_is_heavy(const struct type_job *job)
{
    const struct command *c = job->command;
    const struct type_call *t = &job->call;
    const struct redis *redis = c->conn->redis;
    /* A script's worker has no loop; and after the loop has ended, nothing could report back. */
    if (redis->paging.lender || uv_is_closing((const uv_handle_t *)&redis->tasks.idle))
        return false;
    if (part_in_script(c)) /* The script has to wait for the thread, and perhaps to start again. */
        return job->is_paged && reaches_far(t);
    if (t->count > LIGHT_ARGUMENTS || is_slow_on_few_items(t))
        return true;
    if (job->is_paged)
        return reaches_far(t);
    if (t->target)
        return items_to_decode(t) + items_to_decode(t->target) >= LIGHT_ITEMS;
    bool decoded = t->items.count > 0;
    size_t items = t->others ? items_of_others(t) : decoded ? t->items.count : stored_items(t->value);
    if (items < (!c->cell && redis_turn_is_over(c->conn) ? TRIVIAL_ITEMS : LIGHT_ITEMS))
        return false;
    bool pops_many = t->count > 2 && (t->info->variant & VAR_POP);
    return !decoded || pops_many || !command_has(c, CMD_FAST);
}

const char *type_removal_advice(const struct command_info *info)
{
    if (info->work == type_zrange && (info->variant & VAR_REMOVE))
        return ". Remove the range in parts with ZREMRANGEBYRANK";
    if (info->work == type_lrem || (info->variant & VAR_POP))
        return ". Remove the elements in parts with a small count, such as 1000";
    if (info->work == type_remove || info->work == type_xdel || info->work == type_xack)
        return ". Repeat the command with fewer elements at a time";
    if (info->work == type_xtrim)
        return ". Use XTRIM without ~";
    if (info->subcommands == XGROUP_SUBCOMMANDS)
        return ". First remove the pending entries in parts with XPENDING and XACK";
    return "";
}
