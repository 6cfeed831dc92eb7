/* See replication.h. The nodes validate and make each change, and change_run.c follows it. */
#include "cmd/kvcli/admin/replication.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/list.h"
#include "cmd/kvcli/admin/change_run.h"
#include "cmd/kvcli/suggest.h"
#include "report/datacenters.h"
#include "app/human.h"
#include "kv_locality.h"
#include "model/addr.h"
#include "model/datacenter.h"
#include "report/evaluate.h"
#include "ring/quorum.h"
#include "ring/change.h"

/* The factors of a cluster at one moment. */
struct factors {
    struct replication current, target;
    bool named;
};

struct factor_run {
    struct change_run run;
    struct kv_datacenter_change change;
    struct replication wanted;     /* For KV_SET_REPLICATION. */
    char name[NAME_MAX_BYTES + 1]; /* The present name of the data centre that change.name referred to. */
    struct factors first;          /* Before the request. */
    struct factors last;           /* At the latest look. */

    char no_majority
        [384]; /* The advice if too few members could be reached for a retirement; otherwise empty. */
};

static struct factors factors_of(const struct kv_datacenters *all)
{
    struct factors f = {.named = datacenters_are_named(all)};
    for (uint32_t i = 0; i < all->count; i++) {
        (void)replication_set(&f.current, all->list[i].name, all->list[i].replicas);
        (void)replication_set(&f.target, all->list[i].name, all->list[i].target);
    }
    return f;
}

static uint32_t highest(const struct replication *r)
{
    uint32_t most = 0;
    for (uint32_t i = 0; i < r->count; i++)
        most = r->factors[i].replicas > most ? r->factors[i].replicas : most;
    return most;
}

static uint32_t steps_between(const struct replication *a, const struct replication *b)
{
    uint32_t steps = 0;
    for (uint32_t i = 0; i < a->count; i++) {
        uint32_t from = a->factors[i].replicas, to = b->factors[i].replicas;
        steps += from < to ? to - from : from - to;
    }
    return steps;
}

static const char *format(const struct replication *r, bool named, char out[REPLICATION_TEXT_BYTES])
{
    if (named)
        return replication_format(r, out);
    (void)snprintf(out, REPLICATION_TEXT_BYTES, "%u", replication_total(r));
    return out;
}

static void print_factors(const struct factors *f)
{
    char text[REPLICATION_TEXT_BYTES];
    printf("replication factor %s", format(&f->current, f->named, text));
    if (steps_between(&f->current, &f->target))
        printf(", changing to %s", format(&f->target, f->named, text));
    putchar('\n');
}

void replication_print(const struct kv_datacenters *all)
{
    struct factors f = factors_of(all);
    print_factors(&f);
}

/* ---- showing ---- */

struct view {
    struct cli *cli;
    int exit;
    void (*print)(const struct kv_datacenters *all);
};

static const char *state_of(const struct kv_datacenter *d)
{
    if (d->retiring)
        return "retiring";
    if (d->replicas != d->target)
        return d->serves_locally ? "changing" : d->target ? "filling" : "draining";
    if (d->replicas == 0)
        return "empty";
    return d->serves_locally ? "normal" : "filling";
}

static void print_list(const struct kv_datacenters *all)
{
    printf("%-12s %7s %8s %6s  %s\n", "datacenter", "members", "replicas", "target", "state");
    for (uint32_t i = 0; i < all->count; i++) {
        const struct kv_datacenter *d = &all->list[i];
        printf("%-12s %7u %8u %6u  %s", d->name, d->members, d->replicas, d->target, state_of(d));
        if (*all->former_names[i])
            printf(" (formerly %s)", all->former_names[i]);
        putchar('\n');
    }
}

static void on_ring_shown(const struct kv_ring *ring, void *arg)
{
    struct view *v = arg;
    if (ring->status != KV_OK)
        v->exit = cli_fail_status(v->cli, ring->status, ring->message);
    else if (v->cli->json)
        json_print(json_pack("{s:i, s:o}", "replicas", (int)ring->replicas, "datacenters",
                             datacenters_json(ring->datacenters)));
    else
        v->print(ring->datacenters);
}

/* Returns the exit status for a failure to ask. */
static int fetch_ring(struct cli *cli, kv_ring_fn done, void *arg)
{
    struct kv *kv = cli_kv(cli);
    struct kv_request request = {.timeout_ms = cli->timeout_ms, .via = cli->via};
    if (!kv)
        return EXIT_USAGE;
    int rc = kv_ring(kv, &request, done, arg);
    if (rc != KV_OK)
        return cli_fail_status(cli, rc, kv_reason());
    kv_wait(kv);
    return EXIT_OK;
}

static int show(struct cli *cli, void (*print)(const struct kv_datacenters *all))
{
    struct view v = {.cli = cli, .print = print};
    if (cli->given)
        return cli_usage(cli, "--%s applies only to a change", cli_option_word(cli->given));
    int exit = fetch_ring(cli, on_ring_shown, &v);
    return exit != EXIT_OK ? exit : v.exit;
}

/* ---- following a change ---- */

static bool has_factors(const struct replication *actual, const struct replication *wanted)
{
    for (uint32_t i = 0; i < wanted->count; i++) {
        const struct replication_factor *f = replication_find(actual, wanted->factors[i].name);
        uint32_t replicas = !wanted->factors[i].name[0] ? replication_total(actual) : f ? f->replicas : 0;
        if (replicas != wanted->factors[i].replicas)
            return false;
    }
    return true;
}

static uint32_t down_members(const struct kv_status *s, const struct kv_datacenter *d)
{
    uint32_t down = 0;
    for (uint32_t i = 0; i < s->count; i++)
        down +=
            health_is_down(&s->members[i]) && strcmp(datacenter_of_member(s->datacenters, i), d->name) == 0;
    return down;
}

/* Returns how many members of the data centre are down if they are enough for a local quorum, and otherwise 0. */
static uint32_t cut_off_members(const struct kv_status *s, const struct kv_datacenter *d)
{
    uint32_t down = down_members(s, d);
    return d->replicas && quorum_is_majority(down, d->replicas) ? down : 0;
}

/* A step waits for the members that it involves, so one that is down is the usual reason for a standstill. */
static void describe_step(struct factor_run *r, const struct kv_status *s)
{
    char steps[32] = "", down[48] = "";
    r->run.steps_left = steps_between(&r->last.current, &r->last.target);
    /* In SWITCH, the factor of the current step is in force already. The pass that dismisses members streams nothing. */
    bool streams = false;
    for (uint32_t i = 0; i < s->count; i++)
        streams = streams || s->members[i].partitions_total > 0;
    r->run.steps_left += s->phase == KV_SWITCH && r->run.before == 0 && streams;
    if (r->run.steps_left)
        (void)snprintf(steps, sizeof steps, "%u %s left; ", r->run.steps_left,
                       human_word(r->run.steps_left, "step", "steps"));
    for (uint32_t i = 0; i < s->count && !down[0]; i++) {
        const struct kv_member *m = &s->members[i];
        if (health_is_down(m))
            (void)snprintf(down, sizeof down, "%s is down; ", m->name);
    }
    (void)snprintf(r->run.detail, sizeof r->run.detail, "%s%s", steps, down);
}

static bool is_made(struct change_run *run, const struct kv_status *s)
{
    struct factor_run *r = container_of(run, struct factor_run, run);
    r->last = factors_of(s->datacenters);
    describe_step(r, s);

    switch (r->change.kind) {
    case KV_SET_REPLICATION: return has_factors(&r->last.current, &r->wanted);
    case KV_RETIRE_DATACENTER: return !datacenter_named(s->datacenters, r->change.name);
    default: return datacenter_named(s->datacenters, r->change.new_name) != NULL;
    }
}

static int report(const struct change_run *run)
{
    const struct factor_run *r = container_of(run, const struct factor_run, run);
    char factors[REPLICATION_TEXT_BYTES], text[1024];
    format(&r->last.current, r->last.named, factors);
    if (!run->made) {
        (void)snprintf(text, sizeof text,
                       "%s was overridden by another command or cancelled by the nodes%s%s; the replication "
                       "factor is %s",
                       run->words, run->awaited[0] ? " after a wait for " : "", run->awaited, factors);
        return cli_fail_status(run->cli, KV_E_UNAVAILABLE, text);
    }
    if (run->cli->json)
        json_print(
            json_pack("{s:s, s:s, s:s}", "status", "ok", "change", run->words, "replication", factors));
    else
        printf("%s: done; the replication factor is %s\n", run->words, factors);
    return EXIT_OK;
}

/* ---- requesting a change ---- */

/* The factors that the cluster will have in the end. */
static struct replication outcome(const struct factor_run *r)
{
    struct replication after = r->first.target;
    for (uint32_t i = 0; i < after.count; i++) {
        struct replication_factor *f = &after.factors[i];
        const struct replication_factor *wanted = replication_find(&r->wanted, f->name);
        if (!wanted && f->replicas)
            wanted = replication_find(&r->wanted, "");
        if (wanted)
            f->replicas = wanted->replicas;
        if (r->change.kind == KV_RETIRE_DATACENTER && strcmp(f->name, r->change.name) == 0)
            f->replicas = 0;
    }
    return after;
}

static void print_plan(const struct change_run *run, const struct kv_changed *plan)
{
    const struct factor_run *r = container_of(run, const struct factor_run, run);
    struct replication after = outcome(r);
    uint32_t steps = steps_between(&r->first.current, &after);
    char factors[REPLICATION_TEXT_BYTES];
    format(&after, r->first.named, factors);
    if (run->cli->json)
        json_print(json_pack("{s:s, s:s, s:b, s:I, s:s, s:i, s:i, s:i, s:i, s:f}", "status", "ok", "change",
                             run->words, "plan", 1, "epoch", (json_int_t)plan->epoch, "replication", factors,
                             "steps", (int)steps, "moved", (int)plan->moved, "least", (int)plan->least,
                             "total", (int)plan->total, "max_over_mean", plan->max_over_mean));
    else
        printf("%s would take %u %s and create %u partition replicas.\n"
               "The cluster would then hold %u partition replicas.\n"
               "The fullest member would hold %.2f times the average.\n"
               "This is only a plan; nothing was changed.\n",
               run->words, steps, human_word(steps, "step", "steps"), plan->moved, plan->total,
               plan->max_over_mean);
}

/* Default quorums are majorities and follow the factor, but the nodes cannot adjust numbers that clients have set. */
static void warn_about_quorums(const struct factor_run *r)
{
    struct replication after = outcome(r);
    uint32_t from = replication_total(&r->first.current), to = replication_total(&after),
             largest = highest(&after);
    if (steps_between(&r->first.target, &after) == 0)
        return;
    if (to > from)
        (void)fprintf(stderr,
                      "kvcli: note: the default quorum becomes %u of %u. A client that sets R and W needs R "
                      "+ W > %u to "
                      "see the latest write.\n",
                      majority_of(to), to, to);
    else if (to < from)
        (void)fprintf(
            stderr,
            "kvcli: note: the default quorum becomes %u of %u. Requests that set R or W above %u will be "
            "refused.\n",
            majority_of(to), to, to);
    if (to == 1)
        (void)fprintf(
            stderr, "kvcli: warning: every key will have only one replica. A node's keys will be unavailable "
                    "while that node is down, and lost if its disk fails.\n");
    if (to != from && to % 2 == 0 && largest == to)
        (void)fprintf(stderr,
                      "kvcli: note: with an even factor, strict requests fail while %u of a key's "
                      "%u replicas "
                      "%s down. A factor of %u tolerates as many failures.\n",
                      to / 2, to, to == 2 ? "is" : "are", to - 1);
    if (largest < to && to - !quorum_is_majority(largest, to))
        (void)fprintf(
            stderr,
            "kvcli: note: strict requests and conditional writes will fail while a data centre with %u of "
            "the %u replicas is unreachable.\n",
            largest, to);
}

static void on_answer(const struct kv_changed *changed, void *arg)
{
    struct factor_run *r = arg;
    if (changed->status == KV_E_UNAVAILABLE && r->no_majority[0]) {
        r->run.exit = cli_fail_status(r->run.cli, changed->status, r->no_majority);
        return;
    }
    if (changed->status == KV_OK && !r->run.cli->json)
        warn_about_quorums(r);
    change_run_answered(changed, &r->run);
}

static void use_present_names(struct factor_run *r, const struct kv_datacenters *all)
{
    struct replication typed = r->wanted;
    r->wanted = (struct replication){0};
    for (uint32_t i = 0; i < typed.count; i++) {
        const char *name = datacenter_present_name(all, typed.factors[i].name);
        if (replication_find(&r->wanted, name))
            r->run.exit =
                cli_usage(r->run.cli, "data centre %s is named twice, once by its former name", name);
        (void)replication_set(&r->wanted, name, typed.factors[i].replicas);
    }
    if (r->change.name) {
        (void)snprintf(r->name, sizeof r->name, "%s", datacenter_present_name(all, r->change.name));
        r->change.name = r->name;
    }
}

static void on_first_ring(const struct kv_ring *ring, void *arg)
{
    struct factor_run *r = arg;
    if (ring->status != KV_OK) {
        r->run.exit = cli_fail_status(r->run.cli, ring->status, ring->message);
        return;
    }
    r->first = factors_of(ring->datacenters);
    use_present_names(r, ring->datacenters);
}

/* Reads the present factors. */
static int begin(struct cli *cli, struct factor_run *r)
{
    r->run = (struct change_run){.cli = cli,
                                 .unit = "partition replicas",
                                 .judge = is_made,
                                 .report = report,
                                 .print_plan = print_plan};
    int exit = fetch_ring(cli, on_first_ring, r);
    r->run.kv = cli->kv;
    return exit != EXIT_OK ? exit : r->run.exit;
}

static int request(struct factor_run *r)
{
    const struct cli *cli = r->run.cli;
    struct kv_request options = {.timeout_ms = cli->timeout_ms, .via = cli->via};
    char factors[REPLICATION_TEXT_BYTES];
    if (r->change.kind == KV_SET_REPLICATION) {
        r->change.factors = replication_format(&r->wanted, factors);
        r->run.entry = "replication"; /* The queue has one such entry, which names every data centre. */
        (void)snprintf(r->run.words, sizeof r->run.words, "replication %s", factors);
    }
    r->change.plan = cli->given & OPT_PLAN;
    r->change.dead = cli->given & OPT_DEAD;
    int rc = kv_datacenter_change(r->run.kv, &r->change, &options, on_answer, r);
    r->change.factors = NULL;
    return change_run_finish(&r->run, rc);
}

int cmd_replication(struct cli *cli)
{
    struct factor_run r = {.change.kind = KV_SET_REPLICATION};
    char error[REPLICATION_ERROR_BYTES];
    if (cli->argc == 1 || (cli->argc == 2 && strcmp(cli->argv[1], "show") == 0))
        return show(cli, replication_print);
    if (cli->argc != 3 || strcmp(cli->argv[1], "set") != 0)
        return cli_usage(cli,
                         "to change the factor, write 'replication set 5' or 'replication set eu=3,us=3'");
    if (replication_parse(cli->argv[2], &r.wanted, error) != KV_OK)
        return cli_usage(cli, "replication set: %s", error);
    int exit = begin(cli, &r);
    return exit != EXIT_OK ? exit : request(&r);
}

/* ---- data centres ---- */

static int invalid_name(const struct cli *cli, const char *name)
{
    return cli_usage(cli,
                     "datacenter %s: '%s' is not a valid name: use 1 to 31 letters, digits, '.', '_' or '-'",
                     cli->argv[1], name);
}

static int add(struct cli *cli)
{
    struct factor_run r = {.change.kind = KV_SET_REPLICATION};
    struct replication_factor *wanted = &r.wanted.factors[0];
    const char *word = cli->argv[2];
    char error[REPLICATION_ERROR_BYTES], text[192];
    if (!strchr(word, '=') && !name_ok(word))
        return invalid_name(cli, word);
    if (!strchr(word, '='))
        (void)replication_set(&r.wanted, word, 0);
    else if (replication_parse(word, &r.wanted, error) != KV_OK)
        return cli_usage(cli, "datacenter add: %s", error);
    else if (r.wanted.count > 1 || wanted->replicas == 0)
        return cli_usage(cli, "datacenter add takes one data centre and a factor of at least 1, as in us=3");
    int exit = begin(cli, &r);
    if (exit != EXIT_OK)
        return exit;
    /* A data centre that has a factor already is the same command run again, which only follows the change. */
    const struct replication_factor *known = replication_find(&r.first.target, wanted->name);
    uint32_t target = known ? known->replicas : 0;
    if (target && wanted->replicas && wanted->replicas != target) {
        (void)snprintf(text, sizeof text,
                       "%s has a factor of %u already; change it with 'kvcli replication set %s'",
                       wanted->name, target, word);
        return cli_fail_status(cli, KV_E_INVALID, text);
    }
    if (!wanted->replicas)
        wanted->replicas = (uint8_t)(target ? target : highest(&r.first.target));
    return request(&r);
}

/* This count follows ring_value_votes. It only chooses the advice, because the nodes may see more than this status does. */
static void check_majority(struct factor_run *r, const struct kv_status *s)
{
    uint32_t voters = 0, reached = 0;
    for (uint32_t i = 0; i < s->count; i++) {
        const struct kv_member *m = &s->members[i];
        const struct kv_datacenter *d =
            datacenter_named(s->datacenters, datacenter_of_member(s->datacenters, i));
        bool votes =
            m->in_ring && (m->ring == KV_RING_NORMAL || m->ring == KV_RING_LEAVING) && d && d->replicas;
        voters += votes;
        reached += votes && !health_is_down(m);
    }
    if (!s->hub[0] && voters && !quorum_is_majority(reached, voters))
        (void)snprintf(
            r->no_majority, sizeof r->no_majority,
            "only %u of %u members can be reached, and a retirement needs a majority, even with --dead. "
            "Restore the nodes or the link. If that is impossible, run 'kvcli recover --plan'",
            reached, voters);
}

/* Members that are down may only be cut off, and may hold writes that a local quorum has acknowledged. */
static void on_status_before_retiring(const struct kv_status *s, void *arg)
{
    struct factor_run *r = arg;
    struct cli *cli = r->run.cli;
    char text[256];
    if (s->status != KV_OK) {
        r->run.exit = cli_fail_status(cli, s->status, s->message);
        return;
    }
    const struct kv_datacenter *d = datacenter_named(s->datacenters, r->change.name);
    if (!d)
        return;
    uint32_t down = d->retiring || (cli->given & OPT_DEAD) ? 0 : cut_off_members(s, d);
    check_majority(r, s);
    if ((cli->given & OPT_DEAD) && down_members(s, d) && !r->no_majority[0])
        suggest_warn_of_loss(s);
    (void)snprintf(
        text, sizeof text,
        "%u %s of data centre '%s' cannot be reached, and may hold writes that no other data centre has. "
        "Restore them, or add --dead to give up those writes",
        down, human_word(down, "member", "members"), d->name);
    const char *obstacle = r->no_majority[0] ? r->no_majority : down ? text : NULL;
    if ((cli->given & OPT_PLAN) && obstacle)
        (void)fprintf(stderr, "kvcli: warning: the retirement cannot begin now: %s.\n", obstacle);
    else if (down)
        r->run.exit = cli_fail_status(cli, KV_E_UNAVAILABLE, obstacle);
}

static int check_retirement(struct cli *cli, struct factor_run *r)
{
    struct kv_request options = {.timeout_ms = cli->timeout_ms, .via = cli->via};
    if (!(cli->given & OPT_PLAN) && strcmp(kv_own_datacenter(cli->kv), r->change.name) == 0)
        return cli_usage(cli,
                         "datacenter retire: this kvcli uses only the nodes of %s; name another data centre "
                         "with --datacenter",
                         r->change.name);
    int rc = kv_status(cli->kv, &options, on_status_before_retiring, r);
    if (rc != KV_OK)
        return cli_fail_status(cli, rc, kv_reason());
    kv_wait(cli->kv);
    return r->run.exit;
}

static int retire(struct cli *cli)
{
    struct factor_run r = {.change = {.kind = KV_RETIRE_DATACENTER, .name = cli->argv[2]}};
    int exit = name_ok(r.change.name) ? begin(cli, &r) : invalid_name(cli, r.change.name);
    if (exit == EXIT_OK)
        exit = check_retirement(cli, &r);
    if (exit != EXIT_OK)
        return exit;
    (void)snprintf(r.run.words, sizeof r.run.words, "retire %s", r.change.name);
    return request(&r);
}

static int rename_datacenter(struct cli *cli)
{
    struct factor_run r = {
        .change = {.kind = KV_RENAME_DATACENTER, .name = cli->argv[2], .new_name = cli->argv[3]}};
    if (cli->given & OPT_PLAN)
        return cli_usage(cli, "datacenter rename moves no data, so it does not take --plan");
    if (!name_ok(r.change.name) || !name_ok(r.change.new_name))
        return invalid_name(cli, name_ok(r.change.name) ? r.change.new_name : r.change.name);
    int exit = begin(cli, &r);
    if (exit != EXIT_OK)
        return exit;
    (void)snprintf(r.run.words, sizeof r.run.words, "rename %s %s", cli->argv[2], r.change.new_name);
    r.run.entry = "rename";
    return request(&r);
}

static int list(struct cli *cli)
{
    return show(cli, print_list);
}

int cmd_datacenter(struct cli *cli)
{
    static const struct {
        const char *word, *arguments;
        int count;
        int (*run)(struct cli *cli);
    } SUBCOMMANDS[] = {
        {"list", "no arguments", 0, list},
        {"add", "NAME or NAME=N", 1, add},
        {"retire", "NAME", 1, retire},
        {"rename", "OLD NEW", 2, rename_datacenter},
    };
    for (size_t i = 0; i < sizeof SUBCOMMANDS / sizeof *SUBCOMMANDS; i++) {
        if (strcmp(cli->argv[1], SUBCOMMANDS[i].word) != 0)
            continue;
        if (cli->argc != 2 + SUBCOMMANDS[i].count)
            return cli_usage(cli, "datacenter %s takes: %s", cli->argv[1], SUBCOMMANDS[i].arguments);
        if ((cli->given & OPT_DEAD) && SUBCOMMANDS[i].run != retire)
            return cli_usage(cli, "datacenter %s does not take --dead", cli->argv[1]);
        return SUBCOMMANDS[i].run(cli);
    }
    return cli_usage(cli, "unknown command 'datacenter %s'", cli->argv[1]);
}
