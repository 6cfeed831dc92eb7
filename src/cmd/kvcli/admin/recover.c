/* See recover.h. The survivors may be unable to see each other, so this command asks every node itself. The one with the newest
 * ring then begins the recovery. */
#include "cmd/kvcli/admin/recover.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/list.h"
#include "cmd/kvcli/admin/change_run.h"
#include "cmd/kvcli/suggest.h"
#include "cmd/kvcli/admin/no_status.h"
#include "report/datacenters.h"
#include "report/evaluate.h"
#include "app/human.h"
#include "report/json.h"
#include "model/addr.h"
#include "model/limits.h"

#define PROBE_MS   3000U
#define ROUNDS_MAX 5U

struct candidate {
    char name[NAME_MAX_BYTES + 1], datacenter[NAME_MAX_BYTES + 1], former_datacenter[NAME_MAX_BYTES + 1];
    char address[ADDR_TEXT_MAX];
    bool reported_down;
    enum { ROLE_SURVIVOR, ROLE_LOST, ROLE_OUTSIDER } role;
    enum { ANSWER_NONE, ANSWER_RUNNING, ANSWER_BLANK, ANSWER_OBJECTS, ANSWER_PLAN } answer;
    struct kv_changed plan; /* Its pointers are not valid. */
    char text[256];         /* The objection, or the keys of the locks in doubt. */
};

struct recovery {
    struct change_run run;
    struct no_status failure;
    struct candidate *nodes;
    uint32_t count;
    struct candidate *proposer; /* The node whose status lists the others. */
    bool replaces_hub, has_datacenters, lacks_members;
    enum {
        NEED_USUAL,
        NEED_NONE,
        NEED_AGAIN
    } need; /* Whether a ring change would do, or a recovery is unfinished. */
    uint64_t epoch;
    uint32_t queued;
    uint32_t waiting; /* The nodes that have asked to join. */
    struct buf lost;  /* The names, separated by commas. */
};

static int refuse(struct recovery *r, int status, const char *name, const char *why)
{
    char text[512];
    (void)snprintf(text, sizeof text, "%s%s%s", name, *name ? " " : "", why);
    return cli_fail_status(r->run.cli, status, text);
}

/* ---- Finding the survivors ---- */

static bool is_replaced(const struct kv_status *s, uint32_t index)
{
    for (uint32_t i = index + 1; i < s->count; i++)
        if (s->members[i].in_ring && strcmp(s->members[i].name, s->members[index].name) == 0)
            return true;
    return false;
}

static void on_status(const struct kv_status *s, void *arg)
{
    struct recovery *r = arg;
    free(r->nodes);
    r->nodes = calloc(s->count + 1, sizeof *r->nodes);
    r->proposer = NULL;
    r->count = r->waiting = 0;
    if (s->status != KV_OK || !r->nodes) {
        r->run.exit = r->nodes ? no_status_fail(&r->failure, r->run.cli, s)
                               : cli_fail_status(r->run.cli, KV_E_NO_MEMORY, s->message);
        return;
    }
    r->epoch = s->epoch;
    enum ring_advice_command advised = ring_advice_decode(s->advice_code);
    r->need = advised == ADVISE_REMOVE || advised == ADVISE_RETIRE ? NEED_NONE : NEED_USUAL;
    if (s->queue_count && strcmp(s->queue[0], "recover") == 0)
        r->need = NEED_AGAIN;
    r->queued = r->need == NEED_AGAIN ? 0 : s->queue_count;
    r->replaces_hub = s->hub[0] && !s->seen_by_id;
    r->has_datacenters = s->datacenters->count > 1;
    for (uint32_t i = 0; i < s->count; i++) {
        const struct kv_member *m = &s->members[i];
        r->waiting += s->seen_by_id && !m->id && !health_is_absent(m);
        if (is_replaced(s, i))
            continue;
        struct candidate *it = &r->nodes[r->count++];
        it->role = m->in_ring ? ROLE_SURVIVOR : ROLE_OUTSIDER;
        it->reported_down = health_is_absent(m);
        (void)snprintf(it->name, sizeof it->name, "%s", m->name);
        (void)snprintf(it->address, sizeof it->address, "%s", m->address);
        (void)snprintf(it->datacenter, sizeof it->datacenter, "%s", datacenter_of_member(s->datacenters, i));
        const struct kv_datacenter *d = datacenter_named(s->datacenters, it->datacenter);
        if (d)
            (void)snprintf(it->former_datacenter, sizeof it->former_datacenter, "%s",
                           s->datacenters->former_names[d - s->datacenters->list]);
        if (m->id == s->seen_by_id && strcmp(m->name, s->seen_by) == 0)
            r->proposer = it;
    }
}

static void on_plan(const struct kv_changed *plan, void *arg)
{
    struct candidate *it = arg;
    if (strcmp(plan->node, it->name) != 0)
        return;
    it->answer = plan->status == KV_OK                ? ANSWER_PLAN
                 : plan->status == KV_E_NOT_PERMITTED ? ANSWER_BLANK
                                                      : ANSWER_OBJECTS;
    it->plan = *plan;
    (void)snprintf(it->text, sizeof it->text, "%s", plan->message);
}

static void on_stats(const struct kv_stats *stats, void *arg)
{
    struct candidate *it = arg;
    if (stats->status == KV_OK && strcmp(stats->node, it->name) == 0)
        it->answer = ANSWER_RUNNING;
}

/* A node whose plan does not arrive must not be taken for dead, so each node is first asked for its counters. */
static void ask_all(struct recovery *r, const char *lost)
{
    struct kv_change change = {.kind = KV_CHANGE_RECOVER, .name = lost, .plan = true};
    struct kv_request request = {.timeout_ms = r->run.cli->timeout_ms ? r->run.cli->timeout_ms : PROBE_MS};
    for (uint32_t i = 0; i < r->count; i++) {
        request.via = r->nodes[i].address;
        r->nodes[i].answer = ANSWER_NONE;
        (void)kv_stats(r->run.kv, &request, on_stats, &r->nodes[i]);
    }
    kv_wait(r->run.kv);
    for (uint32_t i = 0; i < r->count; i++) {
        request.via = r->nodes[i].address;
        if (r->nodes[i].answer != ANSWER_NONE)
            (void)kv_change(r->run.kv, &change, &request, on_plan, &r->nodes[i]);
    }
    kv_wait(r->run.kv);
}

static const struct candidate *with_newest_ring(const struct recovery *r)
{
    const struct candidate *best = r->proposer && r->proposer->answer == ANSWER_PLAN ? r->proposer : NULL;
    for (uint32_t i = 0; i < r->count; i++)
        if (r->nodes[i].answer == ANSWER_PLAN && (!best || r->nodes[i].plan.epoch > best->plan.epoch))
            best = &r->nodes[i];
    return best;
}

static int survey(struct recovery *r)
{
    char address[ADDR_TEXT_MAX];
    struct kv_request request = {.timeout_ms = r->run.cli->timeout_ms, .via = r->run.cli->via};
    for (uint32_t round = 0; round < ROUNDS_MAX; round++) {
        int rc = kv_status(r->run.kv, &request, on_status, r);
        if (rc != KV_OK)
            return cli_fail_status(r->run.cli, rc, kv_reason());
        kv_wait(r->run.kv);
        if (r->run.exit != EXIT_OK)
            return r->run.exit;
        ask_all(r, "");
        const struct candidate *best = with_newest_ring(r);
        for (uint32_t i = 0; !best && i < r->count; i++)
            if (r->nodes[i].answer == ANSWER_OBJECTS)
                return refuse(r, KV_E_INVALID, "", r->nodes[i].text);
        if (!best)
            return refuse(r, KV_E_UNAVAILABLE, "", "no member answers");
        if (best == r->proposer && best->plan.epoch == r->epoch)
            return EXIT_OK;
        memcpy(address, best->address, sizeof address);
        request.via = r->replaces_hub ? request.via : address;
    }
    return refuse(r, KV_E_UNAVAILABLE, "", "the ring is still changing; repeat the command");
}

/* The blank node that replaces a hub may answer at the address of the lost one. */
static bool is_running(const struct recovery *r, const struct candidate *it)
{
    bool is_new_hub = r->replaces_hub && strcmp(it->address, r->proposer->address) == 0;
    return it->answer != ANSWER_NONE && it->answer != ANSWER_BLANK && !is_new_hub;
}

static bool mark_lost(struct recovery *r, const char *word)
{
    bool found = false;
    for (uint32_t i = 0; i < r->count; i++) {
        struct candidate *it = &r->nodes[i];
        if (it->role == ROLE_OUTSIDER || (strcmp(it->name, word) != 0 && strcmp(it->datacenter, word) != 0 &&
                                          strcmp(it->former_datacenter, word) != 0))
            continue;
        it->role = ROLE_LOST;
        found = true;
    }
    return found;
}

static int choose_lost(struct recovery *r)
{
    struct cli *cli = r->run.cli;
    for (int i = 1; i < cli->argc; i++)
        for (char *rest, *word = strtok_r(cli->argv[i], ",", &rest); word; word = strtok_r(NULL, ",", &rest))
            if (!mark_lost(r, word))
                return refuse(r, KV_E_INVALID, word,
                              "is neither a member nor a data centre; 'kvcli status' lists them");
    for (uint32_t i = 0; i < r->count; i++) {
        struct candidate *it = &r->nodes[i];
        if (cli->argc == 1 && it->role == ROLE_SURVIVOR && !is_running(r, it))
            it->role = ROLE_LOST;
        /* The node's advice counts on the vote of a member whose death it has not noticed yet. */
        if (it->role == ROLE_LOST && !it->reported_down && r->need == NEED_NONE)
            r->need = NEED_USUAL;
        if (it->role == ROLE_LOST && buf_printf(&r->lost, "%s%s", r->lost.len ? "," : "", it->name) != KV_OK)
            return refuse(r, KV_E_NO_MEMORY, "", kv_error_text(KV_E_NO_MEMORY));
    }
    if (!r->lost.len && cli->argc > 1)
        return cli_usage(cli, "recover: the list of lost members is empty");
    return r->lost.len
               ? EXIT_OK
               : refuse(r, KV_E_INVALID, "", "every member answers, so there is nothing to recover from");
}

static int check_answers(struct recovery *r)
{
    for (uint32_t i = 0; i < r->count; i++)
        if (r->nodes[i].role == ROLE_LOST && is_running(r, &r->nodes[i]))
            return refuse(r, KV_E_INVALID, r->nodes[i].name,
                          "still answers; stop it, or leave it out of the list");
    for (uint32_t i = 0; i < r->count; i++) {
        const struct candidate *it = &r->nodes[i];
        if (it->role != ROLE_SURVIVOR && it != r->proposer)
            continue;
        if (it->answer == ANSWER_OBJECTS)
            return refuse(r, KV_E_INVALID, "", it->text);
        if (it->answer != ANSWER_PLAN || (it != r->proposer && !is_running(r, it)))
            return refuse(r, KV_E_UNAVAILABLE, it->name,
                          "is not running with its data, and a recovery needs every survivor; start it, or "
                          "name it as lost too");
    }
    return EXIT_OK;
}

/* ---- The plan ---- */

static void print_json(const struct recovery *r)
{
    const struct kv_changed *plan = &r->proposer->plan;
    json_t *lost = json_array(), *survivors = json_array();
    for (uint32_t i = 0; i < r->count; i++) {
        const struct candidate *it = &r->nodes[i];
        if (it->role == ROLE_LOST)
            json_array_append_new(lost, json_string(it->name));
        else if (it->role == ROLE_SURVIVOR)
            json_array_append_new(survivors,
                                  json_pack("{s:s, s:i, s:s}", "name", it->name, "locks_in_doubt",
                                            (int)it->plan.locks, "keys", it->plan.locks ? it->text : ""));
    }
    json_print(json_pack("{s:s, s:s, s:b, s:o, s:o, s:i, s:i, s:i, s:i}", "status", "ok", "change", "recover",
                         "plan", 1, "lost", lost, "survivors", survivors, "partitions", (int)plan->total,
                         "partitions_lost", (int)plan->lost, "partitions_stale", (int)plan->stale,
                         "changes_dropped", (int)r->queued));
}

static void print_names(const struct recovery *r, const char *heading, unsigned role)
{
    printf("%s", heading);
    for (uint32_t i = 0; i < r->count; i++)
        if (r->nodes[i].role == role)
            printf(" %s", r->nodes[i].name);
    printf("\n");
}

static void print_plan(const struct recovery *r)
{
    const struct kv_changed *plan = &r->proposer->plan;
    print_names(r, "Lost:     ", ROLE_LOST);
    print_names(r, "Survivors:", ROLE_SURVIVOR);
    if (r->replaces_hub)
        printf("The new, empty %s at %s becomes the hub; keep it running.\n", r->proposer->name,
               r->proposer->address);
    if (r->need == NEED_AGAIN)
        printf("The previous recovery has not finished, so the loss cannot be counted: any partition may "
               "lack keys, or be empty.\n");
    else if (plan->stale)
        printf("%u of %u partitions may lack their latest writes and deletes.\n", plan->stale, plan->total);
    else if (!plan->lost)
        printf("Every write that a majority acknowledged has survived.\n");
    if (plan->lost)
        printf("%u of %u partitions have no replica left. Their keys are lost, except for any that a "
               "survivor holds as a hint or in an unconfirmed temporary replica.\n",
               plan->lost, plan->total);
    if (r->has_datacenters)
        printf("Local-quorum writes that had reached only the lost members are lost.\n");
    if (plan->stale || plan->lost)
        printf("A transaction on such keys may survive only in part.\n");
    for (uint32_t i = 0; i < r->count; i++) {
        const struct candidate *it = &r->nodes[i];
        if (it->role == ROLE_SURVIVOR && it->plan.locks)
            printf("%s has %u %s whose transaction's outcome may be lost. The keys include: %s\n", it->name,
                   it->plan.locks, human_word(it->plan.locks, "lock", "locks"), it->text);
    }
    if (r->queued)
        printf("A recovery cancels the queued changes that 'kvcli status' lists.\n");
    if (r->need == NEED_NONE)
        printf("A majority is alive, so no forced recovery is needed. 'kvcli health' shows how to "
               "remove the lost members without an outage.\n");
}

static void print_command(const struct recovery *r)
{
    struct buf options = {0};
    suggest_options(r->run.cli, r->replaces_hub, &options);
    if (r->replaces_hub)
        (void)buf_printf(&options, "--nodes %s ", r->proposer->address);
    printf("Nothing was changed. Make sure that %s are stopped for good, and then run:\n"
           "  kvcli %srecover --dead %s\n",
           r->replaces_hub ? "the old hub and any other lost members" : "the lost members",
           options.len ? (const char *)options.data : "", (const char *)r->lost.data);
    buf_deinit(&options);
}

/* ---- The recovery ---- */

static bool is_made(struct change_run *run, const struct kv_status *s)
{
    struct recovery *r = container_of(run, struct recovery, run);
    r->lacks_members = false;
    for (uint32_t i = 0; i < s->datacenters->count; i++)
        r->lacks_members |= s->datacenters->list[i].members < s->datacenters->list[i].replicas;
    return s->epoch > run->epoch;
}

static int report(const struct change_run *run)
{
    const struct recovery *r = container_of(run, const struct recovery, run);
    if (run->cli->json)
        json_print(json_pack("{s:s, s:s, s:I}", "status", "ok", "change", "recover", "moved_bytes",
                             (json_int_t)run->moved_bytes));
    else
        printf("recover: done; the cluster refuses the old data directories of %s\n",
               (const char *)r->lost.data);
    if (!run->cli->json && r->lacks_members && r->waiting)
        printf("Nodes that are still waiting now join by themselves; 'kvcli health' then shows whether more "
               "are needed.\n");
    else if (!run->cli->json && r->lacks_members)
        printf(
            "Too few members remain for the replication factor; 'kvcli health' shows how to add a node.\n");
    if (!run->cli->json && (r->proposer->plan.lost || r->need == NEED_AGAIN))
        printf("'kvcli restore' fills in lost keys from a backup.\n");
    if (!run->cli->json)
        printf("'kvcli collections check' finds large Redis collections that have lost pages, and "
               "'kvcli collections salvage' keeps the rest of them.\n");
    return EXIT_OK;
}

static int recover(struct recovery *r)
{
    struct cli *cli = r->run.cli;
    struct kv_change change = {.kind = KV_CHANGE_RECOVER, .name = (const char *)r->lost.data};
    struct kv_request request = {.timeout_ms = cli->timeout_ms, .via = r->proposer->address};
    const char *nodes = r->replaces_hub ? r->proposer->address : NULL;
    ask_all(r, change.name);
    int exit = check_answers(r);
    if (exit != EXIT_OK)
        return exit;
    if (!cli->json)
        print_plan(r);
    (void)fflush(stdout);
    if (!(cli->given & OPT_PLAN)) {
        const char *via = cli->via;
        cli->via = nodes ? nodes : via; /* The handle may still look for the hub at its old address. */
        exit =
            change_run_finish(&r->run, kv_change(r->run.kv, &change, &request, change_run_answered, &r->run));
        cli->via = via;
        return exit;
    }
    if (cli->json)
        print_json(r);
    else
        print_command(r);
    return EXIT_OK;
}

int cmd_recover(struct cli *cli)
{
    if (!(cli->given & OPT_PLAN) && (!(cli->given & OPT_DEAD) || cli->argc == 1))
        return cli_usage(cli, "recover: run 'kvcli recover --plan' first; then name the lost members, and "
                              "confirm with --dead that they are stopped");
    struct recovery r = {.run = {.cli = cli,
                                 .kv = cli_kv(cli),
                                 .words = "recover",
                                 .unit = "partition replicas",
                                 .judge = is_made,
                                 .report = report}};
    int exit = r.run.kv ? survey(&r) : EXIT_USAGE;
    if (exit == EXIT_OK && r.proposer)
        exit = choose_lost(&r);
    if (exit == EXIT_OK && r.proposer)
        exit = recover(&r);
    no_status_advise(&r.failure, cli);
    free(r.nodes);
    buf_deinit(&r.lost);
    return exit;
}
