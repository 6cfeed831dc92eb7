/* Members that stay away for long are set aside, and come back. Part of internal.h. */
#ifndef NODE_ASIDE_H
#define NODE_ASIDE_H

#include "server/node/node.h"
#include "ring/change.h"

struct peer;

#define ASIDE_WITHIN_US UINT64_C(259200000000) /* default of return_within_us */
#define ASIDE_RETURNS   32u                    /* members whose returns are remembered */

/* What a node that is set aside does until it is taken back. */
enum aside_stage {
    ASIDE_NOT,
    ASIDE_WAITS, /* for its own writes to end */
    ASIDE_GIVES, /* each partition to one of the homes */
    ASIDE_GIVEN, /* they have all that it had */
};

/* A member that was away for long and came back. */
struct aside_return {
    uint32_t member;
    uint32_t times; /* 0: there is none */
    uint64_t epoch; /* with which the last one was noted, */
    uint64_t at_ms; /* and when that was, by the cluster's clock */
};

/* The results of ring_change_obstacle, which is too slow to be called at every look. */
struct aside_verdicts {
    uint64_t
        situation; /* hash of the epoch and of the members that are down; the verdicts hold while it is the same */
    uint32_t count;
    struct aside_verdict {
        uint32_t member;
        struct ring_obstacle obstacle;
    } items[MEMBERS_MAX];
};

struct aside {
    uint64_t after_us;  /* UINT64_MAX: no member is set aside */
    uint64_t within_ms; /* how long it may come back with what it has */
    uint64_t awake_us;  /* since when this node has seen the others as they are, under this ring */
    uint64_t look_us;   /* when it looks again */
    enum aside_stage stage;
    uint32_t left;                              /* partitions to be given */
    struct aside_return returns[ASIDE_RETURNS]; /* also on disk */
    uint32_t next_return;
    uint32_t going; /* the member that is being set aside; 0: none */
    struct aside_verdicts verdicts;
};

void aside_config(struct node *n, const struct node_config *config);
int aside_restore(struct node *n, struct bytes returns); /* KV_E_CORRUPT */
int aside_ring_set(struct node *n);                      /* after heal */
void aside_member_died(struct node *n);
void aside_tick(struct node *n);
uint64_t aside_deadline_us(const struct node *n);

bool aside_here(const struct node *n); /* this node is set aside */
bool aside_given(const struct node *n);
void aside_gave(struct node *n); /* another partition */

/* Why a member that is due for eviction, or for its return, has to wait: a sentence in the outbox's arena, or NULL. */
const char *aside_obstacle_text(struct node *n, uint32_t member);

/* The member is evicted already, or a look has found no obstacle to its eviction. */
bool aside_unhindered(const struct node *n, uint32_t member);

/* ring_word.overdue_ms */
uint64_t aside_overdue_ms(const struct node *n, const struct peer *p);

#endif
