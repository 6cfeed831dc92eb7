/* /lab: orders to the cluster that this gate is part of, from the page to cluster.sh: what a process cannot do to itself,
 * as killing its own machine.
 *
 * Only where cluster.sh has started the gate (--lab), only from this machine, only with the token that this gate tells its
 * own page (no other site can read it). Arguments are numbers of nodes or names of data centres, and no shell sees them. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "report/json.h"
#include "gate/lab/lab.h"
#include "gate/lab/lab_state.h"

#define TEXT_MAX 4096u
#define ARGS_MAX 128u

enum operand {
    NO_OPERAND,
    NODES,      /* "1,3", of which each number becomes one argument. */
    GROUPS,     /* "1,2/3,4,5" */
    SITES,      /* "eu/us" */
    SITE_OPTION /* "eu", which follows --datacenter. */
};

/* What may be ordered. `centre` starts the second cluster, all other orders may be for that as well. */
static const struct order {
    const char *name, *command;
    enum operand operand;
    const char *option;
} ORDERS[] = {
    {"kill", "kill", NODES, NULL},
    {"stop", "stop", NODES, NULL},
    {"start", "start", NODES, NULL},
    {"pause", "pause", NODES, NULL},
    {"resume", "resume", NODES, NULL},
    {"partition", "partition", GROUPS, NULL},
    {"partition-sites", "partition", SITES, NULL},
    {"heal", "heal", NO_OPERAND, NULL},
    {"heal-all", "heal", NO_OPERAND, "--all"},
    {"add", "add", NO_OPERAND, "--no-wait"},
    {"add-to-site", "add", SITE_OPTION, "--no-wait"},
    {"leave", "remove", NODES, NULL},
    {"remove", "remove", NODES, "--dead"},
    {"centre", "centre", NO_OPERAND, NULL},
    {"centre-anyway", "centre", NO_OPERAND, "--force"},
};

/* Runs cluster.sh for one cluster, one order at a time. */
struct runner {
    struct gate *gate;
    const char *dir;
    uv_process_t process;
    uv_pipe_t out[2];       /* what it says, and its errors */
    struct http_request *q; /* that waits for the order's end */
    char text[TEXT_MAX];
    size_t len;
    int status;
    uint32_t open; /* of those */
    bool busy, ended;
    char chunk[512];
};

static void end(struct runner *l)
{
    if (l->open || !l->ended)
        return;
    l->busy = false;
    http_answer_json(l->q, l->status == 0 ? MHD_HTTP_OK : MHD_HTTP_CONFLICT,
                     json_pack("{s:i, s:o}", "exit", l->status, "text", json_bytes(l->text, l->len)));
}

static void on_exit_(uv_process_t *process, int64_t status, int signal)
{
    struct runner *l = process->data;
    l->status = signal ? 128 + signal : (int)status;
    l->ended = true;
    uv_close((uv_handle_t *)process, NULL);
    end(l);
}

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *out)
{
    struct runner *l = handle->data;
    (void)suggested;
    *out = uv_buf_init(l->chunk, sizeof l->chunk);
}

static void on_out_closed(uv_handle_t *handle)
{
    struct runner *l = handle->data;
    l->open--;
    end(l);
}

static void on_text(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
    struct runner *l = stream->data;
    if (n < 0) {
        uv_close((uv_handle_t *)stream, on_out_closed);
        return;
    }
    size_t room = TEXT_MAX - l->len, part = (size_t)n < room ? (size_t)n : room;
    memcpy(l->text + l->len, buf->base, part);
    l->len += part;
}

/* The script goes on when it has killed this gate. */
static int run(struct runner *l, char **args)
{
    uv_stdio_container_t io[] = {
        {.flags = UV_IGNORE},
        {.flags = UV_CREATE_PIPE | UV_WRITABLE_PIPE, .data.stream = (uv_stream_t *)&l->out[0]},
        {.flags = UV_CREATE_PIPE | UV_WRITABLE_PIPE, .data.stream = (uv_stream_t *)&l->out[1]}};
    uv_process_options_t options = {.exit_cb = on_exit_,
                                    .file = args[0],
                                    .args = args,
                                    .flags = UV_PROCESS_DETACHED,
                                    .stdio_count = 3,
                                    .stdio = io};
    l->len = 0;
    l->ended = false;
    l->open = 2;
    l->process.data = l;
    for (int i = 0; i < 2; i++) {
        uv_pipe_init(l->gate->loop, &l->out[i], 0);
        l->out[i].data = l;
    }
    int rc = uv_spawn(l->gate->loop, &l->process, &options);
    for (int i = 0; i < 2; i++)
        if (rc == 0)
            rc = uv_read_start((uv_stream_t *)&l->out[i], on_alloc, on_text);
        else
            uv_close((uv_handle_t *)&l->out[i], NULL);
    return rc;
}

/* Digits, and between them commas and slashes. */
static bool names_nodes(const struct buf *text)
{
    for (size_t i = 0; i < text->len; i++)
        if (!isdigit(text->data[i]) && (i == 0 || (text->data[i] != ',' && text->data[i] != '/')))
            return false;
    return text->len > 0 && text->len < 200;
}

/* The first character is a letter, so the script cannot take the text for an option. */
static bool names_sites(const struct buf *text)
{
    for (size_t i = 0; i < text->len; i++)
        if (!isalpha(text->data[i]) && (i == 0 || !text->data[i] || !strchr("0123456789_-,/", text->data[i])))
            return false;
    return text->len > 0 && text->len < 256;
}

static bool operand_fits(const struct order *o, const struct buf *text)
{
    if (o->operand == SITES || o->operand == SITE_OPTION)
        return names_sites(text);
    return (o->operand != NO_OPERAND) == names_nodes(text);
}

static const struct order *find(const char *name)
{
    for (size_t i = 0; i < sizeof ORDERS / sizeof *ORDERS; i++)
        if (strcmp(ORDERS[i].name, name) == 0)
            return &ORDERS[i];
    return NULL;
}

/* `nodes` ends in NUL. */
static void order(struct http_request *q, struct runner *l, const struct order *o, char *nodes)
{
    char *args[ARGS_MAX] = {(char *)(uintptr_t)q->gate->o->lab, (char *)(uintptr_t)o->command};
    size_t n = 2;
    if (o->operand == SITE_OPTION)
        args[n++] = (char *)(uintptr_t)"--datacenter";
    if (o->operand == NODES)
        for (char *one; n < ARGS_MAX - 4 && (one = strsep(&nodes, ",/")) != NULL;)
            args[n++] = one;
    else if (o->operand != NO_OPERAND)
        args[n++] = nodes;
    if (o->option)
        args[n++] = (char *)(uintptr_t)o->option;
    args[n++] = (char *)(uintptr_t)"--dir";
    args[n++] = (char *)(uintptr_t)(strcmp(o->command, "centre") == 0 ? q->gate->o->lab_dir : l->dir);
    l->q = q;
    int rc = run(l, args);
    if (rc)
        http_fail(q, KV_E_UNAVAILABLE, uv_strerror(rc), NULL);
    else
        l->busy = true;
}

bool lab_is_ordered(struct http_request *q)
{
    const struct lab *lab = q->context;
    const char *token = http_request_header(q, "Gureum-Token");
    if (token && strcmp(token, lab->token) == 0)
        return true;
    http_refuse(
        q, MHD_HTTP_FORBIDDEN,
        "the Gureum-Token header is missing or wrong; only this gateway's web page may send this request");
    return false;
}

static bool is_there(struct http_request *q)
{
    if (q->gate->o->lab && http_is_from_here(q))
        return true;
    http_fail(q, KV_E_NOT_PERMITTED,
              "lab commands work only in a cluster started by cluster.sh, and only from the same machine",
              NULL);
    return false;
}

void http_order(struct http_request *q)
{
    struct lab *lab = q->context;
    struct buf name = {0}, nodes = {0}, of = {0};
    if (!is_there(q) || !lab_is_ordered(q))
        return;
    (void)http_argument(q, "order", &name);
    (void)http_argument(q, "nodes", &nodes);
    bool centre = http_argument(q, "of", &of) && bytes_eq(buf_bytes(&of), bytes_str("centre"));
    struct runner *l = centre ? lab->centre_runner : lab->runner;
    const struct order *o = buf_append_byte(&name, 0) == KV_OK ? find((const char *)name.data) : NULL;
    if (!o || !operand_fits(o, &nodes) || (of.len && !(centre && l)) || buf_append_byte(&nodes, 0))
        http_fail(q, KV_E_INVALID,
                  "expected order=kill|stop|start|pause|resume|partition|heal|add|remove|leave, nodes=2",
                  NULL);
    else if (l->busy)
        http_fail(q, KV_E_OVERLOADED, "another lab command is still running; retry later", NULL);
    else
        order(q, l, o, (char *)nodes.data);
    buf_deinit(&name);
    buf_deinit(&nodes);
    buf_deinit(&of);
}

/* ---- delay and loss on the line between two nodes ---- */

struct line {
    struct http_request *q;
    uint32_t outstanding;
    int status;
};

static void on_fault(const struct kv_faults *f, void *arg)
{
    struct line *line = arg;
    line->status = f->status ? f->status : line->status;
    if (--line->outstanding)
        return;
    if (line->status)
        http_fail(line->q, line->status, kv_error_text(line->status), NULL);
    else
        http_answer_json(line->q, MHD_HTTP_OK, json_pack("{s:i}", "exit", 0));
    free(line);
}

static void set_rule(struct line *line, uint8_t kind, uint32_t from, uint32_t to, uint32_t node,
                     uint32_t percent, int32_t amount)
{
    char via[32];
    struct kv_fault fault = {.kind = kind, .from = from, .to = to, .percent = percent, .amount = amount};
    struct kv_request request = {.via = via};
    (void)snprintf(via, sizeof via, "n%u", node);
    line->outstanding++;
    if (kv_fault(line->q->gate->kv, &fault, &request, on_fault, line) != KV_OK)
        on_fault(&(struct kv_faults){.status = KV_E_UNAVAILABLE}, line);
}

/* Where messages arrive, so at both ends. */
void http_line(struct http_request *q)
{
    const struct lab *lab = q->context;
    uint64_t number[2], delay, loss;
    uint32_t ids[2];
    if (!is_there(q) || !lab_is_ordered(q) || !http_number(q, "a", 99, 0, &number[0]) ||
        !http_number(q, "b", 99, 0, &number[1]) || !http_number(q, "delay", 10000, 0, &delay) ||
        !http_number(q, "loss", 100, 0, &loss))
        return;
    for (int i = 0; i < 2; i++)
        ids[i] = viewer_member(lab->viewer, (uint32_t)number[i]);
    struct line *line = ids[0] && ids[1] && ids[0] != ids[1] ? calloc(1, sizeof *line) : NULL;
    if (!line) {
        http_fail(q, KV_E_INVALID, "a and b must be the numbers of two different nodes", NULL);
        return;
    }
    *line = (struct line){.q = q, .outstanding = 1};
    for (int way = 0; way < 2; way++) {
        set_rule(line, KV_FAULT_DROP, ids[way], ids[1 - way], (uint32_t)number[1 - way], (uint32_t)loss, 0);
        set_rule(line, KV_FAULT_DELAY, ids[way], ids[1 - way], (uint32_t)number[1 - way], delay ? 100 : 0,
                 (int32_t)delay);
    }
    on_fault(&(struct kv_faults){.status = KV_OK}, line);
}

/* A word as a shell takes it. */
static int quote(const char *word, struct buf *out)
{
    int rc = buf_append(out, bytes_str(" '"));
    for (; *word && rc == KV_OK; word++)
        rc = *word == '\'' ? buf_append(out, bytes_str("'\\''")) : buf_append_byte(out, (uint8_t)*word);
    return rc ? rc : buf_append_byte(out, '\'');
}

/* A cluster can gain a second data centre after its page has started. The centralised cluster is no counterpart to it then. */
static bool shows_comparison(const struct gate_options *o)
{
    struct lab_state state;
    if (!o->lab_centre)
        return false;
    lab_state_read(o->lab_dir, &state);
    return !lab_has_datacenters(&state);
}

/* What the page needs to know of the gate it came from. `up` starts the cluster again when all of it is gone. */
void http_lab(struct http_request *q)
{
    const struct gate_options *o = q->gate->o;
    const struct lab *lab = q->context;
    struct sockaddr_storage at;
    struct buf up = {0};
    bool may_order = o->lab && http_is_from_here(q);
    (void)address_parse(o->http, &at); /* the port is at the same place for both families */
    json_t *about = json_pack("{s:s, s:b, s:s, s:i, s:b, s:b}", "token", lab->token, "lab", may_order, "node",
                              q->gate->own_node, "port", ntohs(((struct sockaddr_in *)&at)->sin_port), "busy",
                              lab->runner->busy, "beside", may_order && shows_comparison(o));
    json_object_set_new(about, "playground", json_boolean(playground_is_built(q->gate)));
    if (may_order && quote(o->lab, &up) == KV_OK && buf_append(&up, bytes_str(" up --dir")) == KV_OK &&
        quote(o->lab_dir, &up) == KV_OK)
        json_object_set_new(about, "up", json_bytes(up.data + 1, up.len - 1));
    buf_deinit(&up);
    http_answer_json(q, MHD_HTTP_OK, about);
}

struct runner *runner_make(struct gate *g, const char *dir)
{
    struct runner *l = calloc(1, sizeof *l);
    if (l)
        *l = (struct runner){.gate = g, .dir = dir};
    return l;
}
