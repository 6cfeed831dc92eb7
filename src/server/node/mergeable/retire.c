/* An actor may continue only from its own latest state, or it would use a dot twice. So the actor retires whenever the
 * node may forget that state: its nonce changes, and the key's next operation begins a new actor.
 *
 * All actors retire when the process restarts, the store reports damage, or the disk is full. The actors
 * of one bucket retire when a row is removed or cannot be read, and when a state that exists only in
 * memory is dropped. They also retire when a node that is no replica holds such a state and no replica
 * answers its read, because the node could then miss a seal of pruning. A needless retirement costs only an
 * entry in a version vector, which pruning removes. */
#include "server/node/mergeable/internal.h"

static uint64_t *bucket_of(const struct actors *a, uint64_t token)
{
    return &a->retired_hlc[token % ACTOR_BUCKETS];
}

static uint64_t retired_hlc(const struct actors *a, uint64_t token)
{
    return hlc_merge(*bucket_of(a, token), a->all_retired_hlc);
}

uint64_t actor_nonce(const struct actors *a, const struct actor_key *k)
{
    MUTANT(actor_survives_restart, return hash64_mix(retired_hlc(a, k->token) + 1) + k->lane);
    return hash64_mix(a->process ^ retired_hlc(a, k->token)) + k->lane;
}

/* The clock advances, so each retirement has its own time, and later actors are born after it. */
static uint64_t next_hlc(struct node *n)
{
    uint64_t hlc = hlc_now(n) + 1;
    clock_receive(&n->clock, hlc);
    return hlc;
}

void actor_retire_token(struct node *n, uint64_t token)
{
    *bucket_of(&n->actors, token) = next_hlc(n);
}

void actors_retire_all(struct node *n)
{
    MUTANT(actor_survives_damage, return);
    if (n->actors.retired_hlc)
        n->actors.all_retired_hlc = next_hlc(n);
}

void actors_see_effect(struct node *n, const struct effect *e)
{
    if (!n->actors.retired_hlc)
        return;
    if (e->type == EF_STORE_HINT_DONE && e->hint_done.drop_row)
        actor_retire_token(n, key_token(e->hint_done.key));
    for (uint32_t i = 0; e->type == EF_STORE_DELETE && i < e->remove.count; i++)
        actor_retire_token(n, key_token(e->remove.entries[i].key));
}
