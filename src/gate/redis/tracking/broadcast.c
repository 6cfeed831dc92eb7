#include "gate/redis/tracking/broadcast.h"

#include <stdlib.h>

static struct broadcast *broadcast_of(const struct prefix_entry *entry)
{
    return container_of(entry, struct broadcast_prefix, entry)->broadcast;
}

/* The index needs about as much for an entry as the struct does. */
static size_t cost_of(struct bytes prefix)
{
    return 2 * sizeof(struct broadcast_prefix) + prefix.len;
}

struct broadcast *broadcast_create(struct broadcasts *all, void *owner)
{
    struct broadcast *b = malloc(sizeof *b);
    if (!b)
        return NULL;
    *b = (struct broadcast){.all = all, .owner = owner};
    list_init(&b->prefixes);
    return b;
}

void broadcast_destroy(struct broadcast *b)
{
    if (b)
        broadcast_truncate(b, 0);
    free(b);
}

/* A prefix needs no scan if a scanned prefix covers it. */
static enum prefix_state first_state(const struct broadcasts *all, struct bytes prefix)
{
    for (struct prefix_entry *it = NULL; (it = prefix_index_match(&all->index, prefix, it));)
        if (container_of(it, struct broadcast_prefix, entry)->state == PREFIX_SCANNED)
            return PREFIX_SCANNED;
    return PREFIX_NEW;
}

int broadcast_add(struct broadcast *b, struct bytes prefix)
{
    if (prefix.len > KV_KEY_MAX_BYTES)
        return KV_E_TOO_LARGE;
    for (struct prefix_entry *it = NULL; (it = prefix_index_find(&b->all->index, prefix, it));)
        if (broadcast_of(it) == b)
            return KV_OK;
    struct broadcast_prefix *p = malloc(sizeof *p + prefix.len);
    if (!p)
        return KV_E_NO_MEMORY;
    *p = (struct broadcast_prefix){
        .entry.prefix = bytes_of(p->text, prefix.len), .broadcast = b, .state = first_state(b->all, prefix)};
    if (prefix.len)
        memcpy(p->text, prefix.data, prefix.len);
    if (prefix_index_add(&b->all->index, &p->entry) != KV_OK) {
        free(p);
        return KV_E_NO_MEMORY;
    }
    list_push_back(&b->prefixes, &p->link);
    b->count++;
    b->bytes += cost_of(prefix);
    return KV_OK;
}

void broadcast_truncate(struct broadcast *b, uint32_t count)
{
    for (struct list *it = b->prefixes.prev; b->count > count; b->count--) {
        struct broadcast_prefix *p = container_of(it, struct broadcast_prefix, link);
        it = it->prev;
        prefix_index_remove(&b->all->index, &p->entry);
        list_remove(&p->link);
        b->bytes -= cost_of(p->entry.prefix);
        free(p);
    }
}

bool broadcast_matches(const struct broadcast *b, struct bytes key)
{
    for (struct prefix_entry *it = NULL; (it = prefix_index_match(&b->all->index, key, it));)
        if (broadcast_of(it) == b)
            return true;
    return false;
}

bool broadcast_is_scanned(const struct broadcast *b)
{
    list_each (it, &b->prefixes)
        if (container_of(it, struct broadcast_prefix, link)->state != PREFIX_SCANNED)
            return false;
    return true;
}

bool broadcast_move(struct broadcast *b, enum prefix_state from, enum prefix_state to)
{
    bool moved = false;
    list_each (it, &b->prefixes) {
        struct broadcast_prefix *p = container_of(it, struct broadcast_prefix, link);
        if (p->state == from) {
            p->state = to;
            moved = true;
        }
    }
    return moved;
}

void broadcasts_visit(struct broadcasts *all, struct bytes key, void (*visit)(void *owner, void *arg),
                      void *arg)
{
    uint64_t number = ++all->visits;
    for (struct prefix_entry *it = NULL; (it = prefix_index_match(&all->index, key, it));) {
        struct broadcast *b = broadcast_of(it);
        if (b->visited == number)
            continue;
        b->visited = number;
        visit(b->owner, arg);
    }
}
