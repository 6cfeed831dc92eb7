#include "gate/redis/inspect/errors.h"

#include <ctype.h>
#include <inttypes.h>

#include "gate/redis/redis.h"

#define LOGGED_NAME_BYTES 64u
#define LOGGED_TEXT_BYTES 400u

/* Returns the text of the command's error, without the dash and the end of the line. */
static struct bytes text_of(const struct command *c)
{
    const size_t framing = strlen("-\r\n");
    size_t len = c->reply.to->len - c->reply_from;
    return len > framing ? bytes_of(c->reply.to->data + c->reply_from + 1, len - framing) : bytes_str("");
}

/* ---- INFO errorstats ---- */

/* A script can return any text, but only a plain word may become the name of a field. */
static struct bytes code_of(struct bytes text)
{
    size_t len = 0;
    while (len < text.len && len < ERROR_CODE_MAX_BYTES && (isalnum(text.data[len]) || text.data[len] == '_'))
        len++;
    return len > 0 && len < text.len && text.data[len] == ' ' ? bytes_of(text.data, len) : bytes_str("ERR");
}

/* Returns false if the code is new and `codes_max` codes exist already. */
static bool count_code(struct errors *errors, struct bytes code, uint32_t codes_max)
{
    uint32_t i = 0;
    while (i < errors->code_count && !bytes_eq(code, bytes_str(errors->codes[i].name)))
        i++;
    if (i == errors->code_count) {
        if (i >= codes_max)
            return false;
        memcpy(errors->codes[errors->code_count++].name, code.data, code.len);
    }
    errors->codes[i].count++;
    return true;
}

void errors_write_info(const struct redis_conn *conn, struct buf *out)
{
    const struct errors *errors = &conn->redis->errors;
    (void)buf_printf(out, "# Errorstats\r\n");
    for (uint32_t i = 0; i < errors->code_count; i++)
        (void)buf_printf(out, "errorstat_%s:count=%" PRIu64 "\r\n", errors->codes[i].name,
                         errors->codes[i].count);
}

/* Redis counts a command that was not allowed to run as rejected, and not as failed. A command that meets a limit may have
 * run for a long time, so it counts as a failed call. */
static bool is_rejection(struct bytes text)
{
    static const char *const BEGINNINGS[] = {"NOAUTH ",      "NOPERM ",  "MOVED ",
                                             "CLUSTERDOWN ", "LOADING ", "ERR wrong number of arguments"};
    for (size_t i = 0; i < sizeof BEGINNINGS / sizeof *BEGINNINGS; i++)
        if (bytes_starts_with(text, bytes_str(BEGINNINGS[i])))
            return true;
    return false;
}

/* ---- Refusals ---- */

/* Masks the bytes that the log would escape, so that a field of bounded length always gets its closing quote. */
static const char *loggable(struct bytes text, char *out, size_t size)
{
    size_t len = text.len < size ? text.len : size - 1;
    for (size_t i = 0; i < len; i++) {
        uint8_t byte = text.data[i];
        out[i] = (char)(byte >= ' ' && byte <= '~' && byte != '"' && byte != '\\' ? byte : '?');
    }
    out[len] = 0;
    return out;
}

/* A missing command is refused before the login is checked, and a stranger must not raise an alert. */
static bool is_from_stranger(const struct command *c)
{
    return !c->info && gate_asks_who(c->gate) && c->conn->who.role == IDENTITY_NONE;
}

static void log_refusal(const struct command *c, enum audit_event event, struct bytes text)
{
    char masked[LOGGED_TEXT_BYTES];
    session_audit(c->conn, event,
                  audit_details("command=%s text=\"%s\"", c->info ? c->info->name : "other",
                                loggable(text, masked, sizeof masked)));
}

/* The error codes that scripts invent may fill only half of the table, and are never refusals. */
void errors_record(const struct command *c, struct metrics_call *call)
{
    struct errors *errors = &c->conn->redis->errors;
    struct bytes text = text_of(c);
    bool from_script = c->info && command_has(c, CMD_EVAL) && !c->refusal && !c->reply.refusal;
    if (!count_code(errors, code_of(text), from_script ? ERROR_CODES_MAX / 2 : ERROR_CODES_MAX))
        (void)count_code(errors, bytes_str("ERR"), ERROR_CODES_MAX);
    if (call)
        call->rejected += is_rejection(text);
    if (from_script || is_from_stranger(c))
        return;
    if (bytes_starts_with(text, bytes_str(refusal_prefix(REFUSAL_OVERLOADED)))) {
        errors->overloaded++;
        log_refusal(c, AUDIT_OVERLOADED, text);
    } else if (bytes_starts_with(text, bytes_str(refusal_prefix(REFUSAL_UNSUPPORTED)))) {
        errors->unsupported++;
        log_refusal(c, AUDIT_UNSUPPORTED, text);
    }
}

/* The arguments stay out of the log, because they may be those of a mistyped AUTH. */
void errors_record_unknown(const struct command *c)
{
    char masked[LOGGED_NAME_BYTES];
    if (is_from_stranger(c))
        return;
    c->conn->redis->errors.unknown++;
    session_audit(c->conn, AUDIT_UNKNOWN,
                  audit_details("command=\"%s%s%s\"", c->info ? c->info->name : "", c->info ? "|" : "",
                                loggable(c->argv[c->info ? 1 : 0], masked, sizeof masked)));
}

void errors_record_connection(struct redis *redis)
{
    struct gate *g = redis->gate;
    g->metrics.connections_refused++;
    redis->errors.overloaded++;
    log_rated(
        &g->log, &redis->errors.connection_rate, uv_hrtime() / 1000, LOG_WARN,
        "event=refused_connection clients=%u limit=%u text=\"look for a client that leaks connections, or "
        "raise --connections and the limit on open files\"",
        redis->conn_count, g->o->connections_max);
}

int errors_write_metrics(const struct errors *errors, struct buf *out)
{
    return buf_printf(
        out,
        "# HELP gureum_gate_refusals_total Redis commands and connections that were refused at a "
        "limit, or as unsupported or unknown.\n"
        "# TYPE gureum_gate_refusals_total counter\n"
        "gureum_gate_refusals_total{reason=\"overloaded\"} %" PRIu64 "\n"
        "gureum_gate_refusals_total{reason=\"unsupported\"} %" PRIu64 "\n"
        "gureum_gate_refusals_total{reason=\"unknown\"} %" PRIu64 "\n",
        errors->overloaded, errors->unsupported, errors->unknown);
}
