#include "cmd/kvcli/admin/activity.h"

#include "cmd/kvcli/key.h"

struct collection_run {
    struct cli *cli;
    activity_visit *visit;
    void *arg;
    struct buf members;   /* Of struct question. */
    struct buf reporters; /* The names of the nodes that have answered, each with its NUL. */
    uint32_t answered;
    int exit;
};

struct question {
    struct collection_run *run;
    char name[NAME_MAX_BYTES + 1];
};

static void fail(struct collection_run *run, int status, const char *message)
{
    int exit = cli_fail_status(run->cli, status, message);
    run->exit = run->exit ? run->exit : exit;
}

/* The command may name a node twice, or by both its name and its address. */
static bool has_reported(const struct collection_run *run, const char *node)
{
    const char *names = (const char *)run->reporters.data;
    for (size_t at = 0; at < run->reporters.len; at += strlen(names + at) + 1)
        if (strcmp(names + at, node) == 0)
            return true;
    return false;
}

static void on_report(const struct kv_activity_report *report, void *arg)
{
    const struct question *q = arg;
    struct collection_run *run = q->run;
    char message[512];
    if (report->status == KV_OK && has_reported(run, report->node))
        return;
    if (report->status != KV_OK && !*q->name) {
        fail(run, report->status, report->message);
    } else if (report->status != KV_OK) {
        (void)snprintf(message, sizeof message, "the report of %s is missing: %s", q->name, report->message);
        fail(run, report->status == KV_E_NO_NODE ? KV_E_UNAVAILABLE : report->status, message);
    } else if (buf_append(&run->reporters, bytes_of(report->node, strlen(report->node) + 1)) == KV_OK &&
               run->visit(report, run->arg)) {
        run->answered++;
    } else {
        fail(run, KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY));
    }
}

static bool is_gone(const struct kv_member *m)
{
    return m->ring == KV_RING_LEFT || m->ring == KV_RING_REMOVED || m->ring == KV_RING_ASIDE;
}

static void on_ring(const struct kv_ring *ring, void *arg)
{
    struct collection_run *run = arg;
    if (ring->status != KV_OK)
        fail(run, ring->status, ring->message);
    for (uint32_t i = 0; ring->status == KV_OK && i < ring->count; i++) {
        struct question q = {.run = run};
        (void)snprintf(q.name, sizeof q.name, "%s", ring->members[i].name);
        if (!is_gone(&ring->members[i]) && buf_append(&run->members, bytes_of(&q, sizeof q)) != KV_OK)
            fail(run, KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY));
    }
}

static void ask(struct kv *kv, struct question *q, const char *node)
{
    struct kv_request request = {.timeout_ms = q->run->cli->timeout_ms, .via = node};
    int rc = kv_activity(kv, &request, on_report, q);
    if (rc != KV_OK)
        fail(q->run, rc, kv_reason());
}

int activity_collect(struct cli *cli, activity_visit *visit, void *arg, uint32_t *answered)
{
    struct collection_run run = {.cli = cli, .visit = visit, .arg = arg};
    struct question only = {.run = &run};
    *answered = 0;
    for (int i = 1; i < cli->argc; i++)
        if (!*cli->argv[i])
            return cli_usage(cli, "the node name is empty; name a node, or leave it out to ask all nodes");
    struct kv *kv = cli_kv(cli);
    if (!kv)
        return EXIT_USAGE;
    if (cli->argc > 1) {
        for (int i = 1; i < cli->argc; i++)
            ask(kv, &only, cli->argv[i]);
    } else if (cli->via) {
        ask(kv, &only, cli->via);
    } else {
        struct kv_request request = cli_request(cli);
        int rc = kv_ring(kv, &request, on_ring, &run);
        if (rc != KV_OK)
            fail(&run, rc, kv_reason());
        kv_wait(kv);
    }
    struct question *members = (struct question *)run.members.data;
    for (size_t i = 0; i < run.members.len / sizeof *members; i++)
        ask(kv, &members[i], members[i].name);
    kv_wait(kv);
    buf_deinit(&run.members);
    buf_deinit(&run.reporters);
    *answered = run.answered;
    return run.exit;
}

void activity_key_set(struct activity_key *key, const void *data, size_t len, size_t size)
{
    key->len = len < sizeof key->data ? len : sizeof key->data;
    key->size = size;
    memcpy(key->data, data, key->len);
}

void activity_key_print(const struct activity_key *key)
{
    struct buf text = {0};
    if (key->len && key_print(bytes_of(key->data, key->len), false, &text) == KV_OK)
        fwrite(text.data, 1, text.len, stdout);
    if (key->len < key->size)
        printf(key->len ? "... (%zu bytes)" : "(not permitted)", key->size);
    putchar('\n');
    buf_deinit(&text);
}

void activity_key_json(const struct activity_key *key, json_t *object)
{
    json_object_set_new(object, "key",
                        key->len || !key->size ? json_bytes(key->data, key->len) : json_null());
    json_object_set_new(object, "key_size", json_integer((json_int_t)key->size));
}
