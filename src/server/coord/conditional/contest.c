/* See contest.h. */
#include "server/coord/conditional/contest.h"

#include <stdlib.h>

#include "base/assert.h"
#include "kv_error.h"

void updates_limit(struct updates *u, uint32_t keys)
{
    KV_ASSERT(keys > 0 && keys <= CONTESTS_MAX);
    u->contests_max = keys;
}

bool updates_have_spare_room(const struct updates *u)
{
    return u->active < u->contests_max / 4;
}

struct contest *contest_find(const struct updates *u, uint64_t token, struct bytes key)
{
    struct contest *c = u->by_token[token % CONTEST_SLOTS];
    while (c && (c->token != token || !bytes_eq(buf_bytes(&c->key), key)))
        c = c->next;
    return c;
}

static bool add_slot(struct updates *u)
{
    if (u->slot_count == CONTEST_SLOTS || heap_reserve(&u->timers, u->slot_count + 1) != KV_OK)
        return false;
    struct contest *c = calloc(1, sizeof *c);
    if (!c)
        return false;
    c->slot = u->slot_count;
    u->contests[u->slot_count++] = u->free = c;
    list_init(&c->waiting);
    list_init(&c->batch);
    list_init(&c->gone);
    return true;
}

struct contest *contest_begin(struct updates *u, uint64_t token, struct bytes key)
{
    if ((!u->free && !add_slot(u)) || buf_set(&u->free->key, key) != KV_OK)
        return NULL;
    struct contest *c = u->free;
    u->free = c->next;
    c->next = u->by_token[token % CONTEST_SLOTS];
    u->by_token[token % CONTEST_SLOTS] = c;
    c->token = token;
    c->tried_count = c->failures = 0;
    c->seats =
        (struct seats){.quorum.needed = 1}; /* A request that fails before its round has had no quorum. */
    c->ballot = (struct stamp){0, 0};
    c->open_accepts = 0;
    c->accept = ACCEPT_NONE;
    c->repeats = false;
    c->blocker = (struct blocker){0};
    c->poll_us = 0;
    c->phase = PHASE_PAUSE;
    u->active++;
    return c;
}

void contest_end(struct updates *u, struct contest *c)
{
    KV_ASSERT(c->count == 0);
    contest_clear(c);
    heap_remove(&u->timers, &c->timer);
    struct contest **link = &u->by_token[c->token % CONTEST_SLOTS];
    while (*link != c)
        link = &(*link)->next;
    *link = c->next;
    c->next = u->free;
    u->free = c;
    c->phase = PHASE_FREE;
    u->active--;
}

void contest_wake(struct updates *u, struct contest *c, uint64_t at_us)
{
    int rc = heap_set(&u->timers, &c->timer, at_us);
    KV_ASSERT(rc == KV_OK); /* room was made with the slot */
}

void contest_remove(struct updates *u, struct contest *c, struct asker *a)
{
    list_remove(&a->link);
    c->count--;
    waiter_uncount(u, a);
    u->bytes -= a->weight_bytes;
}

void asker_free(struct asker *a)
{
    modify_deinit(&a->change);
    free(a);
}

void contest_forget_gone(struct contest *c)
{
    struct list *it;
    while ((it = list_pop_front(&c->gone)))
        asker_free(container_of(it, struct asker, link));
}

void contest_clear(struct contest *c)
{
    struct list *it;
    contest_forget_gone(c);
    while ((it = list_pop_front(&c->batch)) || (it = list_pop_front(&c->waiting)))
        asker_free(container_of(it, struct asker, link));
    row_release(&c->newest);
    row_release(&c->result);
    c->newest = c->result = row_absent();
}

bool contest_tried(const struct contest *c, struct stamp stamp)
{
    for (uint32_t i = 0; i < c->tried_count && i < TRIES_MAX; i++)
        if (stamp_cmp(c->tried[i], stamp) == 0)
            return true;
    return false;
}

void contest_take_back(struct contest *c)
{
    struct list *it;
    contest_forget_gone(c);
    while ((it = list_pop_front(&c->waiting)))
        list_push_back(&c->batch, it);
    while ((it = list_pop_front(&c->batch)))
        list_push_back(&c->waiting, it);
}
