/* See node_cancel.h. */
#include "cmd/kvcli/admin/node_cancel.h"

#include <string.h>

#include "base/list.h"
#include "cmd/kvcli/admin/change_run.h"
#include "model/limits.h"
#include "report/datacenters.h"
#include "report/evaluate.h"

#define HOW_TO_REVERSE                                                                                 \
    "reverse it with 'kvcli node leave', 'weight' or 'zone', or let the node join with an empty data " \
    "directory"

struct cancellation {
    struct change_run run;
    const char *name;
    char entry[512]; /* The member's first change in the queue. */
    uint32_t member;
};

static const char *alternative(const struct cancellation *c, const struct kv_status *s)
{
    if (!c->member && !datacenter_named(s->datacenters, c->name))
        return ", because it is not a member; if it is waiting to be admitted, stop its process";
    return datacenters_are_named(s->datacenters)
               ? "; to keep a data centre, use 'kvcli replication set NAME=N'"
               : "";
}

static void find_cancelled(const struct kv_status *s, void *arg)
{
    struct cancellation *c = arg;
    const char *wanted = c->name;
    char kind[16], name[NAME_MAX_BYTES + 1], text[256];
    for (uint32_t i = 0; s->status == KV_OK && i < s->count;
         i++) /* A replacement comes after its namesake. */
        if (s->members[i].in_ring && strcmp(s->members[i].name, wanted) == 0)
            c->member = s->members[i].id;
    for (uint32_t i = 0; c->member && i < s->queue_count && !c->entry[0]; i++)
        if (sscanf(s->queue[i], "%15s %31s", kind, name) == 2 && strcmp(name, wanted) == 0 &&
            strcmp(kind, "set_aside") != 0)
            (void)snprintf(c->entry, sizeof c->entry, "%s", s->queue[i]);
    (void)snprintf(text, sizeof text, "there is no change of %s to cancel%s", wanted,
                   s->status == KV_OK ? alternative(c, s) : "");
    if (s->status != KV_OK)
        c->run.exit = cli_fail_status(c->run.cli, s->status, s->message);
    else if (!c->entry[0])
        c->run.exit = cli_fail_status(c->run.cli, KV_E_INVALID, text);
}

/* The change may have finished before the cancellation arrived. */
static bool is_cancelled(struct change_run *run, const struct kv_status *s)
{
    const struct kv_member *m = member_find(s, container_of(run, struct cancellation, run)->member, "");
    char weight[64], zone[96];
    if (strncmp(run->entry, "join ", strlen("join ")) == 0)
        return !m;
    if (!m)
        return false;
    (void)snprintf(weight, sizeof weight, "weight %s %u", m->name, m->weight);
    (void)snprintf(zone, sizeof zone, "zone %s %s", m->name, m->zone);
    return strcmp(run->entry, weight) != 0 && strcmp(run->entry, zone) != 0;
}

static int say_cancelled(const struct change_run *run)
{
    if (!run->made)
        return cli_fail_status(run->cli, KV_E_INVALID, "the change had finished already; " HOW_TO_REVERSE);
    if (run->cli->json)
        json_print(
            json_pack("{s:s, s:s, s:s}", "status", "ok", "change", run->words, "cancelled", run->entry));
    else
        printf("%s: cancelled\n", run->entry);
    return EXIT_OK;
}

static void request_cancellation(struct cli *cli, const char *name, struct cancellation *c)
{
    struct kv_change what = {.kind = KV_CHANGE_CANCEL, .name = name};
    struct kv_request request = {.timeout_ms = cli->timeout_ms, .via = cli->via};
    *c = (struct cancellation){
        .run = {.cli = cli, .kv = cli->kv, .entry = c->entry, .judge = is_cancelled, .report = say_cancelled},
        .name = name};
    (void)snprintf(c->run.words, sizeof c->run.words, "cancel %s", name);
    if (change_run_await(&c->run, kv_status(cli->kv, &request, find_cancelled, c)))
        (void)change_run_await(&c->run, kv_change(cli->kv, &what, &request, change_run_answered, &c->run));
}

/* All cancellations are requested first, or a later change could finish while an earlier one is being undone. */
int node_cancel(struct cli *cli)
{
    struct cancellation all[RING_QUEUE_MAX];
    int count = cli->argc - 2, exit = EXIT_OK;
    if (!cli_kv(cli))
        return EXIT_USAGE;
    for (int i = 0; i < count; i++)
        request_cancellation(cli, cli->argv[2 + i], &all[i]);
    for (int i = 0; i < count; i++) {
        int own = change_run_finish(&all[i].run, KV_OK);
        exit = exit ? exit : own;
    }
    return exit;
}
