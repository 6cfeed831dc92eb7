#include "gate/redis/conn/pipeline.h"

#include "gate/redis/commands/crdt.h"
#include "gate/redis/redis.h"

#define FOLLOWER_MAX_BYTES \
    (256u << 10) /* A follower that begins by itself copies its arguments a second time. */

static struct command *command_of(struct list *link)
{
    return container_of(link, struct command, link);
}

/* ---- the order of commands ---- */

/* Whether `c` may be on its way beside an earlier command. */
static bool may_pass(const struct command *earlier, enum access access, uint64_t key_hash)
{
    if (earlier->done)
        return true;
    if (earlier->access == ACCESS_WALL)
        return false;
    if (access == ACCESS_NONE || earlier->access == ACCESS_NONE)
        return true;
    if (access >= ACCESS_ALL || earlier->access == ACCESS_ALL)
        return false;
    return key_hash != earlier->key_hash ||
           (access == earlier->access && (access == ACCESS_READ || access == ACCESS_PUT));
}

/* Compares a command with those before `end`.
 *
 * A key's line keeps the order, so a command need not wait for commands that are in the line. A change that has had to wait
 * for its key goes into the line too, which lets the rest of the pipeline follow it. */
static enum start start_behind(struct redis_conn *conn, const struct list *end, enum access access,
                               uint64_t key_hash)
{
    enum start start = conn->turn.waited_for_key && access == ACCESS_CHANGE ? START_IN_LINE : START_NOW;
    for (struct list *it = conn->commands.next; it != end; it = it->next) {
        const struct command *earlier = command_of(it);
        if (!earlier->done && earlier->start == START_AS_FOLLOWER)
            return START_LATER;
        if (may_pass(earlier, access, key_hash))
            continue;
        if (earlier->access >= ACCESS_ALL || (access != ACCESS_CHANGE && access != ACCESS_READ))
            return START_LATER;
        if (!earlier->place.line) {
            conn->turn.waited_for_key = true;
            return START_LATER;
        }
        start = START_IN_LINE;
    }
    return start;
}

/* Whether such a command has the same effect in a round as by itself. It must not be able to fall back to working key by key,
 * because it would then take effect after its followers. */
static bool suits_rounds(const struct command_info *info, enum access access)
{
    if ((info->flags & CMD_EVAL) || (info->variant & VAR_MOVE))
        return true;
    return info->first && (access == ACCESS_READ || access == ACCESS_CHANGE);
}

/* MONITOR and client-side caching rely on the order in which commands pass their checks. */
static bool may_have_followers(const struct command *c)
{
    return c->info && (c->multi || suits_rounds(c->info, c->access)) && !c->released && !c->conn->track.on &&
           !c->conn->redis->monitors.count;
}

bool pipeline_is_blocked(const struct redis_conn *conn)
{
    if (list_empty(&conn->commands))
        return false;
    const struct command *last = command_of(conn->commands.prev);
    return last->access == ACCESS_WALL && !last->done && !may_have_followers(last);
}

/* Returns the last unfinished command if it waits for a round, and otherwise NULL. */
static const struct command *find_leader(const struct redis_conn *conn)
{
    for (struct list *it = conn->commands.prev; it != &conn->commands; it = it->prev) {
        const struct command *c = command_of(it);
        if (!c->done)
            return may_have_followers(c) && (c->place.line || c->place.step || c->start == START_AS_FOLLOWER)
                       ? c
                       : NULL;
    }
    return NULL;
}

enum start pipeline_when_to_start(struct redis_conn *conn, const struct command_info *info,
                                  enum access access, uint64_t key_hash)
{
    enum start start = start_behind(conn, &conn->commands, access, key_hash);
    if (start != START_LATER)
        return waits_hold_back(conn, info, start == START_IN_LINE) ? START_LATER : start;
    const struct command *leader = info && conn->taken <= FOLLOWER_MAX_BYTES ? find_leader(conn) : NULL;
    /* A connection has the state of one blocking command, which only other blocking commands may see. */
    if (!leader || ((leader->info->flags ^ info->flags) & CMD_BLOCKING))
        return START_LATER;
    if (multi_only_queues(&conn->multi, info))
        return START_NOW;
    bool follows = info->flags & CMD_EXEC ? multi_can_detach(&conn->multi) : suits_rounds(info, access);
    return follows ? START_AS_FOLLOWER : START_LATER;
}

/* ---- followers ---- */

static void add_follower(struct command *c)
{
    struct key_set keys = {0};
    if (command_has(c, CMD_EXEC) ? !multi_detach(c) : !step_add_keys(c, &keys, &c->arena))
        return;
    if (!command_keep(c))
        return;
    line_follow(command_member(c, TURN_FOLLOW, c->multi ? multi_combines(c->multi) : command_combines(c)),
                c->multi ? &c->multi->keys : &keys);
}

void pipeline_run(struct command *c)
{
    if (c->start == START_AS_FOLLOWER)
        add_follower(c);
    else if (!crdt_runs(c) && !command_follows(c))
        c->info->run(c);
}

struct command *pipeline_next_follower(const struct redis_conn *conn)
{
    return list_empty(&conn->followers) ? NULL
                                        : container_of(conn->followers.next, struct command, place.link);
}

/* Large replies may have narrowed the connection's window since the follower was admitted. */
static bool has_room_for(const struct command *c)
{
    uint32_t earlier = 0;
    for (const struct list *it = c->link.prev; it != &c->conn->commands; it = it->prev)
        earlier++;
    return earlier < c->conn->window && redis_output_has_room(c->conn, 0);
}

bool pipeline_start_follower(struct redis_conn *conn)
{
    struct command *c = pipeline_next_follower(conn);
    if (!c)
        return false;
    if (conn->closed || !conn->gate->kv) {
        list_remove(&c->place.link);
        command_fail_status(c, KV_E_CLOSED, false, "the gateway is stopping; nothing was done");
        return true;
    }
    enum start start = start_behind(conn, &c->link, c->access, c->key_hash);
    if (start == START_LATER || !has_room_for(c) ||
        waits_hold_back_keys(conn, c->info, &c->place.keys,
                             start == START_IN_LINE && conn->commands.next != &c->link))
        return false;
    list_remove(&c->place.link);
    c->place = (struct round_member){0};
    c->start = start;
    c->begun_us = uv_hrtime() / 1000;
    conn->turn.waited_for_key = false;
    pipeline_run(c);
    return true;
}

bool pipeline_continues_after(const struct command *member)
{
    const struct redis_conn *conn = member->conn;
    const struct command *next = pipeline_next_follower(conn), *previous = NULL;
    if (!next || conn->closed || !redis_output_has_room(conn, 0))
        return false;
    for (struct list *it = next->link.prev; it != &conn->commands; it = it->prev) {
        const struct command *earlier = command_of(it);
        if (earlier->done)
            continue;
        previous = previous ? previous : earlier;
        if (previous != member || earlier->place.step != member->place.step)
            return false;
    }
    return previous != NULL;
}
