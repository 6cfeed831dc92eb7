/* See forks.h. */
#include "server/node/conditional/forks.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "kv_error.h"

struct held_accept {
    struct accept accept;
    struct deed deeds[];
};

struct fork {
    struct list by_use;
    uint64_t token;
    uint32_t count;
    struct held_accept *held[FORK_ACCEPTS]; /* In ascending order of their ballots. */
};

static size_t held_bytes(const struct accept *accept)
{
    return sizeof(struct held_accept) + accept->deed_count * sizeof(struct deed);
}

bool forks_holds(const struct forks *all, uint64_t token)
{
    return all->bytes && map_get(&all->by_token, token);
}

static void trace(const struct fork *f, struct stamp row, struct ancestry *out)
{
    out->count = 0;
    for (uint32_t i = f ? f->count : 0; i-- > 0;) {
        const struct accept *accept = &f->held[i]->accept;
        if (stamp_cmp(accept->row, row) == 0) {
            out->accepts[out->count++] = accept;
            row = accept->base;
        }
    }
}

void forks_trace(const struct forks *all, uint64_t token, struct stamp row, struct ancestry *out)
{
    trace(all->bytes ? map_get(&all->by_token, token) : NULL, row, out);
}

/* A wrong guess costs only knowledge, never correctness. The newest accept alone would be a poor guide, because the accept
 * of its base may still be in flight. */
static bool oldest_is_winning(const struct fork *f)
{
    struct ancestry line;
    for (uint32_t i = f->count / 2; i < f->count; i++) {
        trace(f, f->held[i]->accept.row, &line);
        if (line.count && line.accepts[line.count - 1] == &f->held[0]->accept)
            return true;
    }
    return false;
}

static bool is_one_line(const struct fork *f)
{
    struct ancestry line;
    trace(f, f->held[f->count - 1]->accept.row, &line);
    return line.count == f->count;
}

static void drop_oldest(struct forks *all, struct fork *f)
{
    all->bytes -= held_bytes(&f->held[0]->accept);
    free(f->held[0]);
    f->count--;
    for (uint32_t i = 0; i < f->count; i++)
        f->held[i] = f->held[i + 1];
}

static void settle_oldest(struct forks *all, struct fork *f, forks_settled_fn *settled, void *arg)
{
    if (settled && oldest_is_winning(f))
        settled(arg, f->token, &f->held[0]->accept);
    drop_oldest(all, f);
}

/* Without `settled`, the accepts are discarded. */
static void end_fork(struct forks *all, struct fork *f, forks_settled_fn *settled, void *arg)
{
    while (f->count)
        settle_oldest(all, f, settled, arg);
    map_remove(&all->by_token, f->token);
    list_remove(&f->by_use);
    all->bytes -= sizeof *f;
    free(f);
}

static struct fork *least_recent(const struct forks *all)
{
    return container_of(all->by_use.next, struct fork, by_use);
}

/* Finds or creates the key's fork, and makes it the most recently used. Returns NULL without memory. */
static struct fork *use_fork(struct forks *all, uint64_t token)
{
    if (!all->bytes)
        list_init(&all->by_use);
    struct fork *f = map_get(&all->by_token, token);
    if (!f) {
        f = calloc(1, sizeof *f);
        if (!f || map_set(&all->by_token, token, f) != KV_OK) {
            free(f);
            return NULL;
        }
        f->token = token;
        all->bytes += sizeof *f;
    }
    list_remove(&f->by_use);
    list_push_back(&all->by_use, &f->by_use);
    return f;
}

static void insert(struct forks *all, struct fork *f, const struct accept *accept)
{
    KV_ASSERT(f->count < FORK_ACCEPTS);
    uint32_t at = f->count;
    while (at && stamp_cmp(f->held[at - 1]->accept.row, accept->row) > 0)
        at--;
    bool is_repeated = at && stamp_cmp(f->held[at - 1]->accept.row, accept->row) == 0;
    struct held_accept *copy = is_repeated ? NULL : malloc(held_bytes(accept));
    if (!copy)
        return;
    copy->accept = *accept;
    copy->accept.deeds = copy->deeds;
    if (accept->deed_count)
        memcpy(copy->deeds, accept->deeds, accept->deed_count * sizeof *accept->deeds);
    for (uint32_t i = f->count++; i > at; i--)
        f->held[i] = f->held[i - 1];
    f->held[at] = copy;
    all->bytes += held_bytes(accept);
}

void forks_add(struct forks *all, uint64_t token, const struct accept *accept, forks_settled_fn *settled,
               void *arg)
{
    struct fork *f = use_fork(all, token);
    if (!f)
        return;
    insert(all, f, accept);
    if (f->count == FORK_ACCEPTS && is_one_line(f)) /* The rivalry is over. */
        end_fork(all, f, settled, arg);
    else if (f->count == FORK_ACCEPTS)
        settle_oldest(all, f, settled, arg);
    while (all->bytes > FORKS_MAX_BYTES)
        end_fork(all, least_recent(all), settled, arg);
}

void forks_deinit(struct forks *all)
{
    while (all->bytes)
        end_fork(all, least_recent(all), NULL, NULL);
    map_deinit(&all->by_token);
}
