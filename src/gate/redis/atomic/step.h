/* How Redis commands run in a round (round/rounds.h).
 *
 * A command runs as a part (redis_step.c): a second struct command with the same arguments, whose `cell` is its first key's.
 * A part may call command_done later, from any callback of the loop. Until then it has the cells to itself, and its arguments
 * stay valid even if the client disconnects. EXEC and scripts are such parts, and have parts of their own. */
#ifndef GATE_REDIS_STEP_H
#define GATE_REDIS_STEP_H

#include "gate/redis/conn/reply.h"
#include "gate/redis/conn/task.h"
#include "gate/redis/inspect/monitor.h"
#include "round/rounds.h"

struct command;

/* Who has called the current command. */
enum step_caller {
    CALLER_CLIENT,
    CALLER_SCRIPT, /* The command must end at once. */
    CALLER_WAITING_SCRIPT,
};

/* What the parts of a step share besides its cells. */
struct step_host {
    uint32_t waits; /* Counts the commands of scripts that were allowed to wait for the nodes. */
    enum step_caller caller;
    bool resp2; /* The calling script wants the reply in RESP2. */
    struct charge charge;
    struct monitor_trace trace;
    uint64_t hits, misses;  /* Of this attempt. INFO counts only the attempt that succeeds. */
    enum refusal refusal;   /* Of the first part that failed in a way that Redis would not. */
    char refusal_text[512]; /* It comes last, because it is valid only with `refusal`. */
};

/* ---- redis_step.c ---- */

/* Runs the command as a part, once for each attempt, and replies with the part's last reply. The keys must
 * stay valid until the command ends. The set is empty for a script without keys. */
void step_run(struct command *c, const struct key_set *keys, bool combines);

/* The same for a command whose keys are in its arguments: for exactly one key, and for any number. */
void step_change(struct command *c);
void step_change_all(struct command *c);

/* The same for a command that has begun outside a round, and has kept its arguments. */
void step_take_over(struct command *c);

/* Applies an update to the cell of a part's first key. Returns false after an answer. */
bool part_update(struct command *part, const struct kv_update *u);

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

/* ---- host.c ---- */

extern const struct round_port redis_round_port;

/* Prepares the command's `place` for a function of round/line.h. */
struct round_member *command_member(struct command *c, enum turn_kind kind, bool combines);

/* Puts a pipelined command in line behind the connection's earlier commands on its key. False: it is to run now. */
bool command_follows(struct command *c);

bool command_combines(const struct command *c); /* Whether a pipelined command may share a round. */

/* Makes stored keys visible to a part that has changed nothing yet. The caller has checked the user's permissions. Returns false
 * after an answer, or if keys have to be read; the part's handler is then called again. */
bool part_fetch(struct command *part, const struct key_set *keys);

/* Ends a part whose pages cannot be fetched. */
void part_fail_pages(struct command *part, int status, const char *message);

#endif
