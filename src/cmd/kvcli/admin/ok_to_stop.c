/* health --ok-to-stop NODE...: whether every partition keeps a quorum without the named nodes.
 *
 * One node's status may be seconds old about a peer that has just hung or failed to start, so every member that is to
 * remain must also answer this command itself. The name of a data centre stands for all of its members. */
#include <string.h>

#include "base/number.h"
#include "cmd/kvcli/kvcli.h"
#include "report/datacenters.h"
#include "report/health.h"
#include "report/health_datacenters.h"
#include "report/evaluate.h"
#include "model/condition.h"
#include "model/limits.h"
#include "ring/quorum.h"

struct inquiry {
    struct cli *cli;
    struct kv *kv;
    int exit;
    bool stops_hub;
    bool stops_live_node;
    uint32_t usable[MEMBERS_MAX];
    uint32_t usable_count;
    uint32_t partitions, without_quorum;
    struct buf causes; /* Clauses that each begin with "; ". */
    bool ends_local_quorum;
    struct buf local; /* Clauses of the same form about local quorums. */
    uint32_t stopped[MEMBERS_MAX];
    uint32_t stopped_count;
    struct probe {
        struct inquiry *inquiry;
        uint32_t id;
        char name[NAME_MAX_BYTES + 1];
    } probes[MEMBERS_MAX];
};

static bool names_member(const char *word, const struct kv_status *s, uint32_t index)
{
    return strcmp(word, s->members[index].name) == 0 ||
           (datacenters_count(s) && *word &&
            strcmp(datacenter_present_name(s->datacenters, word),
                   datacenter_of_member(s->datacenters, index)) == 0);
}

static bool is_stopped(const struct cli *cli, const struct kv_status *s, uint32_t index)
{
    for (int i = 1; i < cli->argc; i++)
        if (names_member(cli->argv[i], s, index))
            return true;
    return false;
}

/* The index of the first argument that names no node; 0 if all do. */
static int unknown_name(const struct cli *cli, const struct kv_status *s)
{
    for (int i = 1; i < cli->argc; i++) {
        uint32_t at = 0;
        while (at < s->count && !names_member(cli->argv[i], s, at))
            at++;
        if (at == s->count)
            return i;
    }
    return 0;
}

static bool reports_full_disk(const struct kv_stats *s)
{
    for (uint32_t i = 0; i < s->count; i++)
        if (strcmp(s->stats[i].name, "store_full") == 0)
            return s->stats[i].value != 0;
    return false;
}

static void on_probe(const struct kv_stats *s, void *arg)
{
    struct probe *probe = arg;
    struct inquiry *q = probe->inquiry;
    if (s->status != KV_OK)
        buf_printf(&q->causes, "; %s is not responding", probe->name);
    else if (reports_full_disk(s))
        buf_printf(&q->causes, "; %s has a full disk", probe->name);
    else
        q->usable[q->usable_count++] = probe->id;
}

static void on_status(const struct kv_status *s, void *arg)
{
    struct inquiry *q = arg;
    int unknown = s->status == KV_OK ? unknown_name(q->cli, s) : 0;
    if (s->status != KV_OK)
        q->exit = cli_fail_status(q->cli, s->status, s->message);
    else if (unknown)
        q->exit = cli_usage(q->cli, "the cluster has no node%s named '%s'; kvcli status lists the names",
                            datacenters_count(s) ? " or data centre" : "", q->cli->argv[unknown]);
    if (q->exit != EXIT_OK)
        return;
    health_causes(s, "; ", &q->causes);
    for (uint32_t i = 0; i < s->count && q->stopped_count < MEMBERS_MAX; i++) {
        if (!is_stopped(q->cli, s, i))
            continue;
        q->stopped[q->stopped_count++] = s->members[i].id;
        q->stops_hub |= strcmp(s->hub, s->members[i].name) == 0;
        q->stops_live_node |= !health_is_absent(&s->members[i]);
    }
    for (uint32_t i = 0, count = 0; i < s->count && count < MEMBERS_MAX; i++) {
        if (!quorums_usable(s, i, PROBLEMS_INCOMPLETE) || is_stopped(q->cli, s, i))
            continue;
        struct probe *probe = &q->probes[count++];
        *probe = (struct probe){.inquiry = q, .id = s->members[i].id};
        (void)snprintf(probe->name, sizeof probe->name, "%s", s->members[i].name);
    }
}

/* Fewer than three replicas can never spare one, and whoever stops a whole data centre knows that its requests end. Those
 * two cases are only reported, since a refusal would make maintenance impossible. */
static void judge_local_quorums(struct inquiry *q, const struct kv_ring *ring, const struct kv_datacenter *d)
{
    uint32_t usable[MEMBERS_MAX], usable_count = 0, members = 0, stopped = 0;
    for (uint32_t i = 0; i < ring->count && members < MEMBERS_MAX; i++) {
        if (strcmp(ring->datacenters->of_members[i], d->name) != 0)
            continue;
        members++;
        stopped += u32_listed(q->stopped, q->stopped_count, ring->members[i].id);
        if (u32_listed(q->usable, q->usable_count, ring->members[i].id))
            usable[usable_count++] = ring->members[i].id;
    }
    uint32_t replicas = d->replicas < members ? d->replicas : members;
    uint32_t missing = stopped ? quorums_missing(ring, usable, usable_count, majority_of(replicas)) : 0;
    if (missing == 0)
        return;
    q->ends_local_quorum |= replicas >= 3 && stopped < members;
    buf_printf(&q->local, "; %u of %u partitions would have no local quorum in %s", missing, ring->partitions,
               d->name);
}

static void on_ring(const struct kv_ring *ring, void *arg)
{
    struct inquiry *q = arg;
    if (ring->status != KV_OK) {
        q->exit = cli_fail_status(q->cli, ring->status, ring->message);
        return;
    }
    uint32_t needed = q->cli->r > q->cli->w ? q->cli->r : q->cli->w;
    q->partitions = ring->partitions;
    q->without_quorum = quorums_missing(ring, q->usable, q->usable_count,
                                        quorum_is_majority(needed, ring->placement.width) ? needed : 0);
    for (uint32_t i = 0; ring->datacenters->count > 1 && i < ring->datacenters->count; i++)
        if (ring->datacenters->list[i].serves_locally)
            judge_local_quorums(q, ring, &ring->datacenters->list[i]);
}

/* Waits for the request that `rc` is the result of sending. */
static bool await(struct inquiry *q, int rc)
{
    if (rc != KV_OK)
        q->exit = cli_fail_status(q->cli, rc, kv_reason());
    kv_wait(q->kv);
    return q->exit == EXIT_OK;
}

static bool inquire(struct inquiry *q)
{
    struct kv_request request = cli_request(q->cli), direct = request;
    int rc = KV_OK;
    if (!await(q, kv_status(q->kv, &request, on_status, q)))
        return false;
    for (uint32_t i = 0; i < MEMBERS_MAX && q->probes[i].inquiry && rc == KV_OK; i++) {
        direct.via = q->probes[i].name;
        rc = kv_stats(q->kv, &direct, on_probe, &q->probes[i]);
    }
    return await(q, rc) && await(q, kv_ring(q->kv, &request, on_ring, q));
}

static int report(const struct inquiry *q)
{
    struct buf text = {0};
    bool ok = !q->stops_hub && q->without_quorum == 0 && !q->ends_local_quorum;
    for (int i = 1; i < q->cli->argc; i++)
        buf_printf(&text, "%s%s", i > 1 ? ", " : "", q->cli->argv[i]);
    if (ok && q->local.len)
        buf_printf(&text, " can be stopped: every partition keeps a global quorum. Warning:%.*s",
                   (int)q->local.len - 1, (const char *)q->local.data + 1);
    else if (ok)
        buf_printf(&text, " can be stopped: every partition keeps a quorum of its replicas");
    else if (q->stops_hub)
        buf_printf(&text, " cannot be stopped: clients depend on the hub");
    else if (q->without_quorum == 0)
        buf_printf(&text, " cannot be stopped:%.*s", (int)q->local.len - 1, (const char *)q->local.data + 1);
    else if (q->stops_live_node)
        buf_printf(&text, " cannot be stopped: %u of %u partitions would have no quorum", q->without_quorum,
                   q->partitions);
    else
        buf_printf(&text, " %s already down, and %u of %u partitions have no quorum",
                   q->cli->argc == 2 ? "is" : "are", q->without_quorum, q->partitions);
    if (!ok && !q->stops_hub && q->causes.len)
        buf_printf(&text, "%.*s", (int)q->causes.len, (const char *)q->causes.data);
    if (q->cli->json)
        json_print(json_pack("{s:b, s:i, s:s%}", "ok_to_stop", ok, "partitions_without_quorum",
                             (int)q->without_quorum, "text", text.data, text.len));
    else
        printf("%.*s\n", (int)text.len, (const char *)text.data);
    buf_deinit(&text);
    return ok ? EXIT_OK : EXIT_CONDITION;
}

int cmd_ok_to_stop(struct cli *cli)
{
    struct inquiry q = {.cli = cli, .kv = cli_kv(cli)};
    if (!q.kv)
        return EXIT_USAGE;
    int exit = inquire(&q) ? report(&q) : q.exit;
    buf_deinit(&q.causes);
    buf_deinit(&q.local);
    return exit;
}
