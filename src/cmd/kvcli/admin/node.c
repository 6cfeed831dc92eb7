/* node: changes of the ring's members. change_run.c follows a change; the member shows whether it was made. */
#include <stdlib.h>
#include <string.h>

#include "base/list.h"
#include "base/number.h"
#include "client/shell/uv_handle.h"
#include "report/datacenters.h"
#include "report/evaluate.h"
#include "report/health.h"
#include "app/human.h"
#include "app/keys.h"
#include "cmd/kvcli/admin/change_run.h"
#include "cmd/kvcli/admin/node_cancel.h"
#include "cmd/kvcli/suggest.h"
#include "model/addr.h"

#define WEIGHT_CEILING 16u
#define PROBE_MS       1000u

struct node_run {
    struct change_run run;
    struct kv_change change; /* What is requested for each of the names. */
    const char *value;       /* The weight or zone as text, or "". */
    char *const *names;
    uint32_t count;
    uint32_t ids[RING_QUEUE_MAX]; /* For each name, the member's id, or 0. */
    bool made[RING_QUEUE_MAX];
    const char *returned; /* The name of a member to remove that is running again, or NULL. */
    const char *replaced; /* The name of a member to remove that has an unfinished replacement, or NULL. */
    uint32_t replacement; /* The id of that replacement. */
};

static const char *const KINDS[] = {"", "join", "leave", "remove", "weight", "zone"};

/* Warns of what the removal of the members on the command line loses, and finds their unfinished replacement. */
static void prepare_removal(struct node_run *r, const struct kv_status *s)
{
    const struct cli *cli = r->run.cli;
    bool any_down = false;
    for (int i = 2; i < cli->argc; i++) {
        const struct kv_member *m = member_find(s, 0, cli->argv[i]);
        if (!m)
            continue;
        any_down |= health_is_down(m);
        while (++m < s->members + s->count) {
            if (m->in_ring && strcmp(m->name, cli->argv[i]) == 0) {
                r->replaced = cli->argv[i];
                r->replacement = m->id;
            }
        }
    }
    if (any_down)
        suggest_warn_of_loss(s);
    if (r->replaced)
        (void)fprintf(
            stderr, "kvcli: note: the unfinished replacement of %s is removed first%s\n", r->replaced,
            cli->given & OPT_NO_WAIT ? "; repeat the command afterwards to remove the original member" : "");
}

/* The nodes take a name to mean the replacement while there is one, so the original member needs a second request. */
static void remove_original(struct node_run *r, const struct kv_status *s)
{
    struct kv_change what = {.kind = KV_CHANGE_REMOVE, .name = r->replaced};
    struct kv_request request = {.timeout_ms = r->run.cli->timeout_ms, .via = r->run.cli->via};
    if (!r->replaced || member_find(s, r->replacement, "") || !member_find(s, 0, r->replaced))
        return;
    r->replaced = NULL;
    r->run.over = false;
    int rc = kv_change(r->run.kv, &what, &request, change_run_answered, &r->run);
    if (rc != KV_OK)
        r->run.exit = cli_fail_status(r->run.cli, rc, kv_reason());
}

static bool is_as_wanted(const struct kv_change *change, const struct kv_member *m)
{
    switch (change->kind) {
    case KV_CHANGE_WEIGHT: return m && m->weight == change->weight;
    case KV_CHANGE_ZONE: return m && strcmp(m->zone, change->zone) == 0;
    default: return !m;
    }
}

/* Whether the ring is as the change wants it. */
static bool is_made(struct change_run *run, const struct kv_status *s)
{
    struct node_run *r = container_of(run, struct node_run, run);
    bool all = true;
    remove_original(r, s);
    for (uint32_t i = 0; i < r->count; i++) {
        const struct kv_member *m = member_find(s, r->ids[i], r->names[i]);
        r->made[i] = is_as_wanted(&r->change, m);
        all &= r->made[i];
        if (run->over && r->change.kind == KV_CHANGE_REMOVE && m && m->state == KV_ALIVE)
            r->returned = r->names[i];
    }
    return all;
}

/* Appends words such as "weight n1 n2 3" for the members whose change is, or is not, made. Returns whether there are any. */
static bool put_words(const struct node_run *r, bool made, struct buf *out)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < r->count; i++)
        if (r->made[i] == made)
            (void)buf_printf(out, "%s %s", count++ ? "" : KINDS[r->change.kind], r->names[i]);
    if (count && *r->value)
        (void)buf_printf(out, " %s", r->value);
    return count > 0;
}

static int say_unmade(const struct node_run *r)
{
    struct buf text = {0};
    if (put_words(r, true, &text))
        (void)buf_printf(&text, " is done, but ");
    put_words(r, false, &text);
    (void)buf_printf(&text, " was cancelled, by another command or by the nodes");
    if (r->returned)
        (void)buf_printf(&text, " because %s is running again", r->returned);
    else if (r->run.awaited[0])
        (void)buf_printf(&text, " after a wait for %s", r->run.awaited);
    (void)buf_printf(&text, "; see 'kvcli health'");
    int exit = cli_fail_status(r->run.cli, KV_E_UNAVAILABLE, text.len ? (const char *)text.data : "");
    buf_deinit(&text);
    return exit;
}

static int say_over(const struct change_run *r)
{
    char bytes[HUMAN_MAX];
    if (!r->made)
        return say_unmade(container_of(r, const struct node_run, run));
    if (r->cli->json)
        json_print(json_pack("{s:s, s:s, s:I}", "status", "ok", "change", r->words, "moved_bytes",
                             (json_int_t)r->moved_bytes));
    else
        printf("%s: done, %s moved\n", r->words, human_bytes((double)r->moved_bytes, bytes));
    return EXIT_OK;
}

/* ---- checking it ---- */

static void refuse(struct node_run *r, const char *before, const char *name, const char *after)
{
    char text[256];
    (void)snprintf(text, sizeof text, "%s%s%s", before, name, after);
    if (r->run.exit == EXIT_OK)
        r->run.exit = cli_fail_status(r->run.cli, KV_E_INVALID, text);
}

static void on_excluded_member(const struct kv_status *s, void *arg)
{
    struct node_run *r = arg;
    for (uint32_t i = 0; s->status == KV_OK && i < r->count; i++)
        if (strcmp(s->seen_by, r->names[i]) == 0)
            refuse(r, "", r->names[i],
                   " is running, and is excluded only until the ring change ends. Use 'kvcli node leave' "
                   "then, or stop the node first");
}

/* The nodes check each request too, but by then the earlier members of a list are in the queue. They cannot know whether
 * an excluded member is running. */
static void check_state(struct node_run *r, const struct kv_member *m)
{
    struct kv_request probe = {.timeout_ms = PROBE_MS, .via = m->address};
    bool removes = r->change.kind == KV_CHANGE_REMOVE;
    if (removes && ring_excludes(m))
        (void)kv_status(r->run.kv, &probe, on_excluded_member, r);
    else if (r->count > 1 && removes && !health_is_absent(m))
        refuse(r, "'", m->name, "' is not a dead member; nothing was changed");
    else if (r->count > 1 && r->change.kind == KV_CHANGE_LEAVE && health_is_absent(m))
        refuse(r, "", m->name, " is down and cannot hand over its data; nothing was changed");
}

static void on_first_look(const struct kv_status *s, void *arg)
{
    struct node_run *r = arg;
    if (s->status != KV_OK) {
        r->run.exit = cli_fail_status(r->run.cli, s->status, s->message);
        return;
    }
    bool removes = r->change.kind == KV_CHANGE_REMOVE;
    bool needs_recovery = ring_advice_decode(s->advice_code) == ADVISE_RECOVER;
    if (removes && needs_recovery && r->count > 1)
        refuse(
            r,
            "too many members are down for a safe removal; 'kvcli recover --plan' shows what would be lost",
            "", "");
    for (uint32_t i = 0; i < r->count; i++) {
        const struct kv_member *m = member_find(s, 0, r->names[i]);
        r->ids[i] = m ? m->id : 0;
        if (!m && r->change.kind != KV_CHANGE_JOIN)
            refuse(r, "no member of the ring is named ", r->names[i], "");
        else if (m && !r->change.plan)
            check_state(r, m);
    }
    if (!removes || r->run.exit != EXIT_OK)
        return;
    prepare_removal(r, s);
    if (!r->run.cli->json && needs_recovery && s->copy_count && s->copies[0])
        fprintf(
            stderr,
            "kvcli: warning: %u partitions have no live replica; removing their members loses their keys\n",
            s->copies[0]);
}

/* Fewer members than replicas is allowed, and rarely meant. */
static void note_shortage(const struct node_run *r, const struct kv_ring *ring, const struct kv_datacenter *d)
{
    struct buf names = {0};
    uint32_t left = d->members;
    bool named = datacenters_are_named(ring->datacenters);
    for (uint32_t i = 0; i < ring->count; i++) {
        const struct kv_member *m = &ring->members[i];
        if (left && m->weight && u32_listed(r->ids, r->count, m->id) &&
            strcmp(datacenter_of_member(ring->datacenters, i), d->name) == 0) {
            health_list_label(m->name, &names);
            left--;
        }
    }
    if (names.len && left && left < d->replicas)
        fprintf(
            stderr,
            "kvcli: note: without %s each key has %u %s instead of %u%s%s, because too few nodes remain\n",
            (const char *)names.data, left, human_word(left, "replica", "replicas"), d->replicas,
            named ? " in " : "", named ? d->name : "");
    buf_deinit(&names);
}

/* A node plans only one change, so kvcli plans a list itself. That also finds a list that cannot be carried out to its end.
 * A client's ring lacks the evicted members, which have nothing to move. */
static void plan_list(struct node_run *r, const struct ring_value *v)
{
    struct ring_change changes[RING_QUEUE_MAX];
    struct ring_plan plan;
    char error[128];
    uint32_t count = 0;
    for (uint32_t i = 0; i < r->count; i++) {
        const struct member *m = ring_value_find(v, r->ids[i]);
        if (!m || !m->weight || u32_listed(r->ids, i, m->id))
            continue;
        struct ring_change *c = &changes[count++];
        *c = (struct ring_change){.kind = r->change.kind, .member = m->id, .weight = r->change.weight};
        (void)snprintf(c->zone, sizeof c->zone, "%s", r->change.zone ? r->change.zone : "");
    }
    int status = ring_change_plan_all(v, changes, count, &plan, error);
    struct kv_changed answer = {.status = status,
                                .message = *error ? error : kv_error_text(status),
                                .epoch = v->epoch,
                                .moved = plan.moved,
                                .least = plan.least,
                                .total = plan.total,
                                .max_over_mean = plan.max_over_mean};
    /* The plan ignores the queue, so only the nodes can refuse a list while other changes wait. */
    if (r->change.plan || (status != KV_OK && !v->queue_count))
        change_run_answered(&answer, &r->run);
}

static void on_ring(const struct kv_ring *ring, void *arg)
{
    struct node_run *r = arg;
    bool fewer = r->change.kind == KV_CHANGE_LEAVE || r->change.kind == KV_CHANGE_REMOVE;
    if (ring->status != KV_OK) {
        r->run.exit = cli_fail_status(r->run.cli, ring->status, ring->message);
        return;
    }
    if (r->count > 1)
        plan_list(r, client_ring_value(r->run.kv->core));
    for (uint32_t i = 0; fewer && r->run.exit == EXIT_OK && i < ring->datacenters->count; i++)
        note_shortage(r, ring, &ring->datacenters->list[i]);
}

/* ---- asking for it ---- */

static void on_queued(const struct kv_changed *c, void *arg)
{
    if (c->status != KV_OK)
        change_run_answered(c, arg);
}

/* All changes are queued before any is awaited, because the nodes make the queued removals in one ring change. */
static int request_all(struct node_run *r, const struct kv_request *request)
{
    const struct cli *cli = r->run.cli;
    struct kv_datacenter_change join = {.kind = KV_PLAN_JOIN, .name = cli->into, .join = &r->change};
    for (uint32_t i = 0; i < r->count; i++) {
        kv_change_fn done = i + 1 < r->count ? on_queued : change_run_answered;
        r->change.name = r->names[i];
        int rc = cli->given & OPT_INTO ? kv_datacenter_change(r->run.kv, &join, request, done, &r->run)
                                       : kv_change(r->run.kv, &r->change, request, done, &r->run);
        if (change_run_await(&r->run, rc))
            continue;
        for (uint32_t k = 0; k < i; k++)
            fprintf(stderr, "kvcli: note: %s %s was accepted, and continues in the cluster\n",
                    KINDS[r->change.kind], r->names[k]);
        break;
    }
    return change_run_finish(&r->run, KV_OK);
}

static int change(struct cli *cli, struct kv_change what, const char *value)
{
    struct kv *kv = cli_kv(cli);
    bool has_value = what.kind == KV_CHANGE_WEIGHT || what.kind == KV_CHANGE_ZONE;
    struct node_run r = {.run = {.cli = cli, .kv = kv, .judge = is_made, .report = say_over},
                         .change = what,
                         .value = value,
                         .names = &cli->argv[2],
                         .count = (uint32_t)(cli->argc - 2 - has_value)};
    struct kv_request request = {.timeout_ms = cli->timeout_ms, .via = cli->via};
    struct buf words = {0};
    if (!kv)
        return EXIT_USAGE;
    put_words(&r, false, &words);
    (void)snprintf(r.run.words, sizeof r.run.words, "%s", words.len ? (const char *)words.data : "");
    buf_deinit(&words);
    r.run.entry = r.count > 1 ? KINDS[what.kind] : NULL;
    r.change.plan = cli->given & OPT_PLAN;
    if (!change_run_await(&r.run, kv_status(kv, &request, on_first_look, &r)) ||
        !change_run_await(&r.run, kv_ring(kv, &request, on_ring, &r)))
        return r.run.exit;
    return r.change.plan && r.count > 1 ? EXIT_OK : request_all(&r, &request);
}

/* ---- replace ---- */

struct replacement {
    struct cli *cli;
    int exit;
};

static void explain_replacement(struct replacement *r, const struct kv_status *s, const char *name)
{
    const struct kv_member *m = s->status == KV_OK ? member_find(s, 0, name) : NULL;
    char text[160];
    if (s->status != KV_OK) {
        r->exit = cli_fail_status(r->cli, s->status, s->message);
    } else if (!m) {
        (void)snprintf(text, sizeof text, "no member of the ring is named %s", name);
        r->exit = cli_fail_status(r->cli, KV_E_INVALID, text);
    } else if (!health_is_absent(m)) {
        (void)snprintf(text, sizeof text, "%s is %s; only a dead member can be replaced: stop it first", name,
                       state_word(m->state));
        r->exit = cli_fail_status(r->cli, KV_E_INVALID, text);
    } else {
        struct buf command = {0};
        suggest_join(s, m, datacenter_of_member(s->datacenters, (uint32_t)(m - s->members)), &command);
        printf("Start the new node under the old node's name, with an empty data directory:\n  %s --replace\n"
               "It streams the data of %s from the other replicas; 'kvcli top' shows its progress.\n",
               command.len ? (const char *)command.data : "", name);
        buf_deinit(&command);
    }
}

static void on_replace(const struct kv_status *s, void *arg)
{
    struct replacement *r = arg;
    for (int i = 2; i < r->cli->argc && r->exit == EXIT_OK; i++)
        explain_replacement(r, s, r->cli->argv[i]);
}

static int replace(struct cli *cli)
{
    struct replacement r = {.cli = cli};
    struct kv *kv = cli_kv(cli);
    struct kv_request request = cli_request(cli);
    if (!kv)
        return EXIT_USAGE;
    int rc = kv_status(kv, &request, on_replace, &r);
    if (rc != KV_OK)
        return cli_fail_status(cli, rc, kv_reason());
    kv_wait(kv);
    return r.exit;
}

/* ---- words ---- */

static int set_weight(struct cli *cli)
{
    const char *typed = cli->argv[cli->argc - 1];
    char *end;
    long weight = strtol(typed, &end, 10);
    if (!*typed || *end || weight < 1 || weight > (long)WEIGHT_CEILING)
        return cli_usage(cli, "node weight: '%s' is not a number from 1 to %u", typed, WEIGHT_CEILING);
    char words[8];
    (void)snprintf(words, sizeof words, "%ld", weight);
    return change(cli, (struct kv_change){.kind = KV_CHANGE_WEIGHT, .weight = (uint32_t)weight}, words);
}

static int add(struct cli *cli)
{
    const char *name = cli->argv[2];
    if (!(cli->given & OPT_PLAN))
        return cli_usage(cli,
                         "node add: a node joins when you start it like this:\n"
                         "  kvd --name %s --data DIR --listen HOST:PORT%s --join HOST:PORT,...\n"
                         "'node add %s --plan' shows what would move",
                         name, keys_dir() ? " --tls-dir TLS_DIR" : "", name);
    if (cli->zone && !name_ok(cli->zone))
        return cli_usage(cli, "--zone '%s' is not a valid name: use 1 to 31 letters, digits, '.', '_' or '-'",
                         cli->zone);
    return change(cli,
                  (struct kv_change){
                      .kind = KV_CHANGE_JOIN, .weight = cli->weight ? cli->weight : 1, .zone = cli->zone},
                  "");
}

static int set_zone(struct cli *cli)
{
    const char *typed = cli->argv[cli->argc - 1];
    const char *zone = strcmp(typed, "-") == 0 ? "" : typed;
    if (!*typed)
        return cli_usage(cli, "node zone: the zone is empty; use - to take the node out of its zone");
    if (*zone && !name_ok(zone))
        return cli_usage(
            cli, "node zone: '%s' is not a valid name: use 1 to 31 letters, digits, '.', '_' or '-'", zone);
    return change(cli, (struct kv_change){.kind = KV_CHANGE_ZONE, .zone = zone}, zone);
}

static int leave(struct cli *cli)
{
    return change(cli, (struct kv_change){.kind = KV_CHANGE_LEAVE}, "");
}

static int remove_dead(struct cli *cli)
{
    return change(cli, (struct kv_change){.kind = KV_CHANGE_REMOVE}, "");
}

static int list(struct cli *cli)
{
    return cmd_status(cli);
}

/* `recover` prints lists such as n3,n4, so the commands that take only names accept them. Returns false if memory runs out. */
static bool split_names(struct cli *cli)
{
    size_t room = 1;
    for (int i = 0; i < cli->argc; i++)
        room += strlen(cli->argv[i]) + 1;
    char **words = calloc(room, sizeof *words);
    if (!words)
        return false;
    int count = 0;
    for (int i = 0; i < cli->argc; i++)
        while (cli->argv[i])
            words[count++] = strsep(&cli->argv[i], ",");
    free(cli->argv);
    cli->argv = words;
    cli->argc = count;
    return true;
}

static int check_names(const struct cli *cli, int count)
{
    if (count > (int)RING_QUEUE_MAX)
        return cli_usage(cli, "node %s takes at most %u names", cli->argv[1], RING_QUEUE_MAX);
    for (int i = 0; i < count; i++)
        if (!name_ok(cli->argv[2 + i]))
            return cli_usage(
                cli, "node %s: '%s' is not a valid name: use 1 to 31 letters, digits, '.', '_' or '-'",
                cli->argv[1], cli->argv[2 + i]);
    return EXIT_OK;
}

int cmd_node(struct cli *cli)
{
    static const struct {
        const char *word, *arguments;
        int words; /* behind it */
        uint64_t options;
        int (*run)(struct cli *cli);
    } WORDS[] = {
        {"list", "", 0, OPT_TSV, list},
        {"add", "NAME --plan [--weight W] [--zone ZONE] [--into DATACENTER]", 1,
         OPT_PLAN | OPT_WEIGHT | OPT_ZONE | OPT_INTO, add},
        {"leave", "NAME...", 1, OPT_PLAN | OPT_NO_WAIT, leave},
        {"remove", "NAME...", 1, OPT_PLAN | OPT_NO_WAIT, remove_dead},
        {"cancel", "NAME...", 1, 0, node_cancel},
        {"replace", "NAME...", 1, 0, replace},
        {"weight", "NAME... W", 2, OPT_PLAN | OPT_NO_WAIT, set_weight},
        {"zone", "NAME... ZONE (- for no zone)", 2, OPT_PLAN | OPT_NO_WAIT, set_zone},
    };
    const char *word = cli->argv[1];
    for (size_t i = 0; i < sizeof WORDS / sizeof *WORDS; i++) {
        if (strcmp(word, WORDS[i].word) != 0)
            continue;
        bool several = WORDS[i].run != list && WORDS[i].run != add;
        if (several && WORDS[i].words == 1 && !split_names(cli))
            return cli_fail_status(cli, KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY));
        if (cli->argc < 2 + WORDS[i].words || (!several && cli->argc > 2 + WORDS[i].words))
            return cli_usage(cli, "node %s takes: %s", word,
                             WORDS[i].words ? WORDS[i].arguments : "no arguments");
        if (cli->given & ~WORDS[i].options)
            return cli_usage(cli, "node %s does not take --%s", word,
                             cli_option_word(cli->given & ~WORDS[i].options));
        int exit = check_names(cli, cli->argc - 2 - (WORDS[i].words == 2));
        return exit != EXIT_OK ? exit : WORDS[i].run(cli);
    }
    return cli_usage(cli, "unknown command 'node %s'", word);
}
