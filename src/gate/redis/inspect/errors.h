/* What an operator sees of the errors that clients get. Many applications ignore a refused write, so each refusal is
 * logged and counted. A refusal inside a transaction or script ends it, and is recorded once, as its reply. */
#ifndef GATE_REDIS_ERRORS_H
#define GATE_REDIS_ERRORS_H

#include "base/buf.h"
#include "base/log.h"

#define ERROR_CODES_MAX      128u
#define ERROR_CODE_MAX_BYTES 31u

struct command;
struct metrics_call;
struct redis;
struct redis_conn;

/* {0} is the initial state. */
struct errors {
    uint64_t overloaded, unsupported, unknown;
    struct log_rate connection_rate;
    uint32_t code_count;
    struct error_code {
        char name[ERROR_CODE_MAX_BYTES + 1]; /* The first word of the errors. */
        uint64_t count;
    } codes[ERROR_CODES_MAX];
};

/* Records the reply of a client's command that has failed. `call` may be NULL. */
void errors_record(const struct command *c, struct metrics_call *call);

/* Records an unknown command, such as that of a module. If the command is known, its subcommand is not. */
void errors_record_unknown(const struct command *c);

/* Records a client that was turned away at the connection limit. */
void errors_record_connection(struct redis *redis);

void errors_write_info(const struct redis_conn *conn, struct buf *out);
int errors_write_metrics(const struct errors *errors, struct buf *out);

#endif
