/* Steps: commands that share one read and one conditional write of their keys.
 *
 * The gateway's changes to a key wait in that key's line (redis_share.c), so they do not conflict with each other. A round
 * (round.h) reads each key into a cell, runs the commands at the front of the lines on the cells, and writes the result if
 * the stored values have not changed. Otherwise it runs the commands again.
 *
 * A command runs as a part (redis_step.c): a second struct command with the same arguments, whose `cell` is its first key's.
 * A part may call command_done later, from any callback of the loop. Until then it has the cells to itself, and its arguments
 * stay valid even if the client disconnects. EXEC and scripts are such parts, and have parts of their own. */
#ifndef GATE_REDIS_STEP_H
#define GATE_REDIS_STEP_H

#include "round/key_set.h"
#include "gate/redis/atomic/step_state.h"

struct command;
struct line;
struct redis;
struct round;

/* After this many conflicts, a change prelocks its keys, so that faster writers have to wait. A retry on one key is much
 * cheaper than a prelock, and a retry on several keys is not. */
#define STEP_CONFLICTS_ONE_KEY      16u
#define STEP_CONFLICTS_SEVERAL_KEYS 2u

/* A command has this many linearizable reads in flight, so that other requests find room in libkv and at the nodes. */
#define STEP_READS_MAX 128u

/* What a command does if it has the key's turn to itself. */
enum turn_kind {
    TURN_MODIFY, /* It goes on with modify_go. */
    TURN_RUN,    /* It begins; it has waited only to keep the order of a pipeline. */
    TURN_STEP,   /* It needs a round. */
    TURN_FOLLOW, /* It is in no line yet; see gate/redis/conn/pipeline.h. */
};

/* A command's place in a line. A command on several keys waits for their lines one after another, in the order of `keys`, and
 * keeps the turns that it has got. That order is the same for all commands, so they cannot deadlock. */
struct in_line {
    struct list link;
    struct line *line;         /* The first key's. NULL: the command neither waits nor has the turn. */
    const struct round *round; /* The round that has taken the command, or NULL. */
    struct key_set keys;
    struct key_set declared;    /* The other `keys` are those that an earlier attempt has fetched. */
    uint32_t conflicts;         /* Of the rounds that it has led before line_reenter. */
    uint32_t prelocks;          /* Of all rounds that it has led. */
    struct hashed_key only_key; /* The storage of `keys` for a command on one key. */
    uint32_t turns;             /* The number of leading keys whose turn the command has. */
    uint64_t ticket;            /* Counts the commands that entered any line before it. */
    enum turn_kind kind;
    bool combines; /* It may share a round with other commands. */
};

/* ---- redis_step.c ---- */

/* Runs the command as a part, once for each attempt, and replies with the part's last reply. The arguments and the keys must
 * stay valid until the command ends. The set is empty for a script without keys. */
void step_run(struct command *c, const struct key_set *keys, bool combines);

/* The same for a command whose keys are in its arguments, which are copied: for exactly one key, and for any number. */
void step_change(struct command *c);
void step_change_all(struct command *c);

/* The same for a command that has begun outside a round, and has kept its arguments. */
void step_take_over(struct command *c);

/* For MSET, DEL and BITOP, which can also work key by key. Returns false if the command is to do so. */
bool step_try_change_all(struct command *c);

/* Adds the stored keys that a command or a script names. Returns false after an answer. */
bool step_add_keys(struct command *c, struct key_set *keys, struct arena *arena);

void step_refuse_key_count(struct command *c); /* Ends a command that has too many keys. */

/* Runs one command for the script `c`, and appends the reply to `answer`. The entries of `argv` may be overwritten. Returns
 * false after a refusal: the script must end, and its reply is replaced by the refusal. */
bool step_call(struct command *c, struct bytes *argv, uint32_t argc, bool resp3, struct buf *answer);

/* The same in two halves, for a part that part_init has prepared. With `resume`, the command may wait for the nodes, and the
 * first half returns as part_run does. */
bool step_begin_call(struct command *part, bool resp3, struct task *resume);
bool step_end_call(struct command *part, struct buf *answer);

/* Whether a command may try its compare-and-set again after so many conflicts. */
bool command_may_retry(const struct command *c, uint32_t conflicts);

/* Whether a command can run on cells. */
bool step_admits(const struct command *c);

/* Points a part at the cell of its first key. Returns false if one of its keys is not visible. */
bool part_select_cell(struct command *part);

/* Checks that a part can run, and gets the cells of the keys that it names. Returns false as part_fetch does. */
bool part_enter(struct command *part);

bool part_in_script(const struct command *c);
bool part_may_wait(struct command *part); /* Returns false after an answer. */

/* Prepares a part that acts for `c`. */
void part_init(struct command *part, const struct command *c, struct cell *cell, struct bytes *argv,
               uint32_t argc);

/* Returns whether the part has ended. If not, `resume` is deferred when it ends. */
bool part_run(struct command *part, void (*run)(struct command *c), struct task *resume);

/* Frees a part that has ended, and appends its reply to `answers`. After a refusal it returns false and appends nothing. */
bool part_finish(struct command *part, struct buf *answers);

/* Appends `from` to `to` and frees it. A large buffer is moved where that is possible. False: no memory. */
bool step_move_reply(struct buf *to, struct buf *from);

/* ---- redis_share.c ---- */

/* Puts the command in the line of `key`. Returns true if it has the turn and is to go on at once. */
bool line_enter(struct command *c, struct bytes key, enum turn_kind kind, bool combines);
void line_enter_all(struct command *c, const struct key_set *keys, bool combines); /* As TURN_STEP. */
void line_leave(struct command *c); /* Ends the command's turns, if it has any. */

/* Puts a command whose round has ended in the lines of other keys. It keeps its age. */
void line_reenter(struct command *c, const struct key_set *keys, uint32_t conflicts);

enum line_state { LINE_FREE, LINE_BUSY, LINE_PRELOCKED };

/* The mark lasts until the round ends its turn. */
void line_mark_prelocked(struct line *line);
enum line_state line_state_of(const struct redis *redis, uint64_t hash);

/* Puts a pipelined command in line behind the connection's earlier commands on its key. False: it is to run now. */
bool line_follows(struct command *c);

bool command_combines(const struct command *c); /* Whether a pipelined command may share a round. */

/* The line of key `i` of a command that has its turn, or NULL if that is also the previous key's line. */
struct line *line_of_key(const struct command *c, uint32_t i);

struct line *line_take_if_free(struct redis *redis,
                               struct hashed_key key); /* NULL: the caller gets no turn. */
struct command *line_front(const struct line *line);   /* NULL: no command waits. */
void line_put_back(struct command *c);                 /* To the front of the line in which it has waited. */
void line_release(struct line *line);

/* For a round that has the line's turn: moves to `out` the commands with a ticket below `limit` that need a majority for all of
 * `keys`. The caller must end them. */
void line_take_dependents(struct line *line, const struct key_set *keys, uint64_t limit, struct list *out);

/* ---- redis_round.c ---- */
void round_start(struct command *first); /* The command has the turn in the lines of all its keys. */

/* ---- round_fetch.c ---- */

/* Makes stored keys visible to a part that has changed nothing yet. The caller has checked the user's permissions. Returns false
 * after an answer, or if keys have to be read; the part's handler is then called again. */
bool part_fetch(struct command *part, const struct key_set *keys);

/* Ends a part whose pages cannot be fetched. After KV_E_STALE, the round starts again from the current roots. */
void part_fail_pages(struct command *part, int status, const char *message);

/* ---- redis_modify.c ---- */
void modify_go(struct command *c);

#endif
