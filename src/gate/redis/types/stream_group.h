/* The commands on consumer groups. stream_group.c changes groups, and stream_info.c describes them.
 *
 * A command that delivers nothing leaves an existing consumer as it is. Otherwise every poll would be a write, and blocked
 * consumers would wake each other for ever. */
#ifndef GATE_TYPES_STREAM_GROUP_H
#define GATE_TYPES_STREAM_GROUP_H

#include "gate/redis/types/stream.h"

/* These load a group, or reply with an error and return false. After a miss they return true, so that the command goes on to ask
 * for its other pages. The second is for subcommands, whose stream is open. */
bool group_open(struct type_call *t, uint32_t key_at, uint32_t group_at, struct stream_record *group);
bool group_of_subcommand(struct type_call *t, struct stream_record *group);

/* Returns the latest delivery time of an entry that has been idle for `idle_ms`. */
static inline int64_t group_idle_since(const struct type_call *t, int64_t idle_ms)
{
    return idle_ms > 0 ? (int64_t)t->now_ms - idle_ms : INT64_MAX;
}

/* The facts from which Redis derives how many entries a group has read, and its lag. */
struct stream_summary {
    struct stream_id first, last, max_deleted;
    int64_t length, added;
};

struct stream_summary stream_summarize(struct items *stream);
void group_advance(struct stream_record *group, const struct stream_summary *stream, struct stream_id next);

extern const struct subcommand_info XGROUP_SUBCOMMANDS[], XINFO_SUBCOMMANDS[];

void type_xreadgroup(struct type_call *t);
void type_xack(struct type_call *t);
void type_xclaim(struct type_call *t);
void type_xautoclaim(struct type_call *t);
void type_xpending(struct type_call *t);

#endif
