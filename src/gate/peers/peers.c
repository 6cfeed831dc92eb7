#include "gate/peers/peers.h"

#include <stdlib.h>

#include "gate/gate.h"
#include "gate/peers/announce.h"

struct peers {
    struct peer self;
    struct list observers;
};

struct peers *peers_create(struct gate *g)
{
    struct peers *p = calloc(1, sizeof *p);
    if (!p)
        return NULL;
    announce_describe(g, &p->self);
    list_init(&p->observers);
    return p;
}
void peers_start(struct peers *p)
{
    (void)p;
}
bool peers_drain(struct peers *p)
{
    p->self.state = PEER_DRAINING;
    return false;
}
void peers_close(struct peers *p)
{
    list_init(&p->observers);
}
void peers_destroy(struct peers *p)
{
    free(p);
}
uint32_t peers_count(const struct peers *p)
{
    (void)p;
    return 1;
}
const struct peer *peers_at(const struct peers *p, uint32_t index)
{
    (void)index;
    return &p->self;
}
const struct peer *peers_self(const struct peers *p)
{
    return &p->self;
}
const struct peer *peers_find(const struct peers *p, const char *id)
{
    return strcmp(id, p->self.id) == 0 ? &p->self : NULL;
}
bool peers_offered(const struct peers *p, const struct peer *peer)
{
    return peer == &p->self;
}
const struct peer *peers_master(const struct peers *p)
{
    return &p->self;
}
uint64_t peers_master_epoch(const struct peers *p)
{
    (void)p;
    return 0;
}
int peers_send(struct peers *p, const struct peer *to, enum peer_message type, const struct bytes *parts,
               uint32_t part_count)
{
    (void)p, (void)to, (void)type, (void)parts, (void)part_count;
    return KV_E_UNAVAILABLE;
}
uint32_t peers_broadcast(struct peers *p, enum peer_message type, const struct bytes *parts,
                         uint32_t part_count)
{
    (void)p, (void)type, (void)parts, (void)part_count;
    return 0;
}
void peers_observe(struct peers *p, struct peers_observer *o)
{
    list_push_back(&p->observers, &o->link);
}
