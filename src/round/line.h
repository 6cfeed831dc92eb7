/* The line of each key. One change of a key is in flight at a time, and the changes that wait for it share the next round. A
 * hot key therefore costs little more than a cold one, and the gateway's clients do not conflict with each other.
 *
 * A plain SET and a DEL of one key stay outside the line. */
#ifndef ROUND_LINE_H
#define ROUND_LINE_H

#include "base/list.h"
#include "round/key_set.h"

/* What a command does if it has the key's turn to itself. */
enum turn_kind {
    TURN_RUN,    /* It begins; it has waited only to keep the order of a pipeline. */
    TURN_STEP,   /* It needs a round. */
    TURN_FOLLOW, /* It is in no line yet, but waits for the earlier commands of its connection. */
};

/* A command as the rounds see it. A command on several keys waits for their lines one after another, in the order of `keys`, and
 * keeps the turns that it has got. That order is the same for all commands, so they cannot deadlock. */
struct round_member {
    /* Before the member enters, the host sets these five and zeroes the others. */
    struct rounds *all;
    struct arena *arena;    /* It lasts as long as the command. */
    struct list *followers; /* Those of the command's connection. */
    enum turn_kind kind;
    bool combines; /* It may share a round with other commands. */

    struct list link;
    struct line *line;       /* The first key's. NULL: the command neither waits nor has the turn. */
    struct step_state *step; /* Of the round that has taken the command, or NULL. */
    struct key_set keys;
    struct key_set declared;    /* The other `keys` are those that an earlier attempt has fetched. */
    uint32_t conflicts;         /* Of the rounds that it has led before line_reenter. */
    uint32_t prelocks;          /* Of all rounds that it has led. */
    uint64_t attempt_ms;        /* How long its last attempt has needed its keys to stay unchanged. */
    struct hashed_key only_key; /* The storage of `keys` for a command on one key. */
    uint32_t turns;             /* The number of leading keys whose turn the command has. */
    uint64_t arrival;           /* Counts the commands that entered any line before it. */
};

static inline struct round_member *round_member_of(const struct list *link)
{
    return container_of(link, struct round_member, link);
}

void line_enter(struct round_member *m, struct bytes key);

/* The keys must stay valid until the command ends. The set is empty for a script without keys. */
void line_enter_all(struct round_member *m, const struct key_set *keys);

/* Appends the member to its `followers`. Either a round takes it from there, or the host does when it may begin by itself. */
void line_follow(struct round_member *m, const struct key_set *keys);

void line_leave(struct round_member *m); /* Ends the member's turns, if it has any. */

#endif
