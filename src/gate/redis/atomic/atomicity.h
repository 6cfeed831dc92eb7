/* Decides whether a command on several keys is atomic or works key by key.
 *
 * MSET, DEL, MGET, their variants and a MULTI of repeatable writes have both forms. They fall back to the second form only
 * if no transaction of theirs can have committed, and by default hardly ever (see may_split). Each fallback is counted and logged,
 * unless --atomicity off asks for it. */
#ifndef GATE_REDIS_ATOMICITY_H
#define GATE_REDIS_ATOMICITY_H

#include "base/buf.h"
#include "base/log.h"
#include "gate/redis/atomic/route.h"
#include "round/key_set.h"

enum command_form {
    FORM_DEFAULT,
    FORM_VALIDATED, /* The command reads its keys twice with strict gets, and compares the versions. */
    FORM_KEY_BY_KEY,
    FORM_REPAIR, /* A node has applied the command without looking at the value, and a round corrects the row. */
};

enum fallback_reason {
    FALLBACK_NONE,
    FALLBACK_QUORUM,
    FALLBACK_UNAVAILABLE,
    FALLBACK_OVERLOADED,
    FALLBACK_LIMIT,
    FALLBACK_MERGEABLE,
    FALLBACK_REASONS,
};

struct fallbacks {
    uint64_t counts[FALLBACK_REASONS];
    struct log_limit logs[FALLBACK_REASONS];
};

/* The number of keys up to which a command that has both forms is atomic. A large transaction is several times slower than
 * separate requests, so with --atomicity off, only a strict connection uses one. */
uint32_t atomicity_keys_max(const struct command *c);

/* Whether such a command should try a transaction to write with these distinct keys. */
bool atomicity_writes_fit(const struct command *c, const struct key_set *keys);

/* Whether the command has both forms. */
bool atomicity_can_split(const struct command *c);

/* Returns `atomic`, ROUTE_KEY_BY_KEY or ROUTE_REFUSED. `obstacle` is what the caller knows to rule out a transaction. */
enum command_route atomicity_choose(struct command *c, enum command_route atomic,
                                    enum fallback_reason obstacle);

/* Call it when the atomic form has failed with `status` and has certainly written nothing. If the command may do without
 * atomicity, this runs it again key by key and returns true. */
bool atomicity_fall_back(struct command *c, int status);

struct advice {
    char text[512];
};

/* Returns the message for such a failure. It names --atomicity off if only the default setting keeps the command from falling back. */
const char *atomicity_advise(const struct command *c, int status, const char *message,
                             struct advice *storage);

/* Whether a plain delete may replace a conditional one that has failed with `status`. It may beside a lock that cannot be
 * resolved, and if the connection has chosen to write without a majority of all replicas, by W or by local quorums. */
bool atomicity_allows_plain_delete(const struct command *c, int status);

int atomicity_write_metrics(const struct fallbacks *fallbacks, struct buf *out);

#endif
