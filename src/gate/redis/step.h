/* Steps: commands on one key that share one read and one compare-and-set.
 *
 * The gateway's changes to a key wait in that key's line (redis_share.c), so they do not conflict with each other. A round
 * (redis_round.c) reads the value into a cell, runs the commands at the front of the line on the cell, and writes the result
 * if the stored value has not changed. Otherwise it runs the commands again.
 *
 * A command runs on a cell as a part (redis_step.c): a second struct command with the same arguments, and with `cell` set.
 * A part may call command_done later, from any callback of the loop. Until then it has the cell to itself, and its arguments
 * stay valid even if the client disconnects. EXEC and scripts are such parts, and have parts of their own. */
#ifndef GATE_REDIS_STEP_H
#define GATE_REDIS_STEP_H

#include "gate/redis/cell.h"
#include "gate/redis/task.h"

struct command;
struct line;
struct redis;

/* What a command does if it has the key's turn to itself. */
enum turn_kind {
    TURN_MODIFY, /* It goes on with modify_go. */
    TURN_RUN,    /* It begins; it has waited only to keep the order of a pipeline. */
    TURN_STEP,   /* It needs a round. */
};

/* A command's place in a line. */
struct in_line {
    struct list link;
    struct line *line; /* NULL: the command neither waits nor has the turn. */
    struct bytes key;
    uint64_t ticket; /* Counts the commands that entered the line before it. */
    enum turn_kind kind;
    bool combines; /* It may share a round with other commands. */
};

/* Every cell that commands see is part of this. */
struct step_cell {
    struct cell cell;
    struct kv_stamp stamp; /* The version that was read; zero if no value is stored. */
    struct charge charge;
    struct buf outbox; /* The messages to publish if the step succeeds; see pubsub/publish.h. */
    char refusal[512]; /* The error of a part that failed in a way that Redis would not; otherwise empty. */
};

static inline struct step_cell *step_cell_of(struct cell *cell)
{
    return container_of(cell, struct step_cell, cell);
}

/* ---- redis_step.c ---- */

/* Runs the command as a part, once for each attempt, and replies with the part's last reply. The arguments and `key` must
 * stay valid until the command ends. `key.data` is NULL for a script without keys. */
void step_run(struct command *c, struct bytes key);

/* The same for a command whose one key is in its arguments, which are copied. */
void step_change(struct command *c);

/* Runs one command for the script `c`, and appends the reply to `answer`. The entries of `argv` may be overwritten. Returns
 * false after a refusal: the script must end, and its reply is replaced by the refusal. */
bool step_call(struct command *c, struct bytes *argv, uint32_t argc, bool resp3, struct buf *answer);

/* Whether a command may try its compare-and-set again after so many conflicts. */
bool command_may_retry(const struct command *c, uint32_t conflicts);

/* Whether a command can run on the cell of this key. */
bool step_has(const struct command *c, struct bytes key);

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
void line_leave(struct command *c); /* Ends the command's turn, if it has one. */

/* Puts a pipelined command in line behind the connection's earlier commands on its key. False: it is to run now. */
bool line_follows(struct command *c);

/* For rounds: takes the next command if it can join `first` and has a ticket below `limit`; puts commands back at the front;
 * ends the round's turn. */
uint64_t line_next_ticket(const struct line *line);
struct command *line_take(struct line *line, const struct command *first, uint64_t limit);
void line_put_back(struct line *line, struct list *commands);
void line_release(struct line *line);

/* ---- redis_round.c ---- */
void round_start(struct line *line, struct command *first);

/* ---- redis_modify.c ---- */
void modify_go(struct command *c);

#endif
