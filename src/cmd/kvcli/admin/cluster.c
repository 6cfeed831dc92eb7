/* status, ring, where, stats: looking at the cluster. */
#include <inttypes.h>
#include <string.h>

#include "report/datacenters.h"
#include "report/health.h"
#include "app/human.h"
#include "app/keys.h"
#include "cmd/kvcli/admin/activity.h"
#include "cmd/kvcli/kvcli.h"
#include "cmd/kvcli/data/replica_versions.h"
#include "cmd/kvcli/admin/replication.h"
#include "cmd/kvcli/admin/status_records.h"

/* A callback's answer on its way to the command: printed there and then, since it is borrowed. */
struct view {
    struct cli *cli;
    int exit;
    json_t *replicas; /* For where: see replica_versions.h. */
};

/* What is asked for, and how far the first of it is. */
static void print_change(const struct kv_status *s)
{
    if (s->phase != KV_STABLE)
        printf("the ring changes (%s): %s\n", phase_word(s->phase), s->queue_count ? s->queue[0] : "?");
    for (uint32_t i = s->phase != KV_STABLE; i < s->queue_count; i++)
        printf("waits: %s (this ring change is queued and has not begun)\n", s->queue[i]);
    for (uint32_t i = 0; i < s->count; i++) {
        const struct kv_member *m = &s->members[i];
        char bytes[HUMAN_MAX];
        if (m->partitions_total)
            printf("%s has taken over %u of %u partitions, %s\n", m->name, m->partitions_done,
                   m->partitions_total, human_bytes((double)m->moved_bytes, bytes));
    }
}

/* The member whose name follows that of `previous` in natural order (n2 before n10); the first one for NULL. */
static const struct kv_member *next_by_name(const struct kv_member *members, uint32_t count,
                                            const struct kv_member *previous)
{
    const struct kv_member *next = NULL;
    for (const struct kv_member *m = members; m < members + count; m++) {
        int order = previous ? strverscmp(m->name, previous->name) : 1;
        if ((order > 0 || (order == 0 && m > previous)) && (!next || strverscmp(m->name, next->name) < 0))
            next = m;
    }
    return next;
}

/* The last column, which only a cluster with named data centres has. `index` is UINT32_MAX for the heading. */
static void end_row(const struct kv_datacenters *all, uint32_t index, bool tsv)
{
    const char *name = index == UINT32_MAX ? "datacenter" : datacenter_of_member(all, index);
    if (datacenters_are_named(all))
        printf("%s%s", tsv ? "\t" : "  ", *name || tsv ? name : "-");
    putchar('\n');
}

static void print_status(const struct kv_status *s)
{
    printf("cluster %s, seen by %s", s->cluster, s->seen_by);
    if (*s->hub)
        printf("; topology %s, its hub is %s", s->topology, s->hub);
    printf("\n");
    printf("%-8s %-21s %-6s %-7s %-7s %10s %6s %7s", "node", "address", "zone", "state", "ring", "partitions",
           "share", "rtt us");
    end_row(s->datacenters, UINT32_MAX, false);
    for (const struct kv_member *m = NULL; (m = next_by_name(s->members, s->count, m)) != NULL;) {
        printf("%-8s %-21s %-6s %-7s %-8s%10u %5.1f%% ", m->name, m->address, *m->zone ? m->zone : "-",
               state_text(m->state), ring_text(m), m->partitions, 100 * m->share);
        if (m->rtt_us)
            printf("%7u", m->rtt_us);
        else
            printf("%7s", "-");
        end_row(s->datacenters, (uint32_t)(m - s->members), false);
    }
    if (datacenters_are_named(s->datacenters))
        replication_print(s->datacenters);
    print_change(s);
}

static void print_problems(const struct kv_status *s)
{
    struct buf problems = {0};
    health_problem_lines(s, &problems);
    if (problems.len)
        printf("%.*s", (int)problems.len, (const char *)problems.data);
    buf_deinit(&problems);
}

static void print_member_rows(const struct kv_status *s, const char *lead)
{
    for (uint32_t i = 0; i < s->count; i++) {
        const struct kv_member *m = &s->members[i];
        printf("%s%s\t%u\t%s\t%s\t%s\t%s\t%u\t%.4f\t%u\t%u\t%" PRIu64, lead, m->name, m->id, m->address,
               m->zone, state_word(m->state), ring_word(m), m->partitions, m->share, m->partitions_done,
               m->partitions_total, m->moved_bytes);
        end_row(s->datacenters, i, true);
    }
}

static void on_status(const struct kv_status *s, void *arg)
{
    struct view *v = arg;
    if (s->status != KV_OK) {
        v->exit = cli_fail_status(v->cli, s->status, s->message);
    } else if (v->cli->json) {
        json_print(json_status(s));
    } else if (v->cli->given & OPT_TSV) {
        print_member_rows(s, "");
    } else {
        print_status(s);
        if (!(v->cli->given & OPT_BRIEF))
            print_problems(s);
    }
}

static void on_status_records(const struct kv_status *s, void *arg)
{
    struct view *v = arg;
    if (s->status != KV_OK) {
        status_records_print_error(status_records_error_code(s), s->message);
        v->exit = cli_fail_status(v->cli, s->status, s->message);
        return;
    }
    status_records_print_cluster(s);
    print_member_rows(s, "member\t");
    status_records_print_changes(s);
}

static void on_ring(const struct kv_ring *r, void *arg)
{
    struct view *v = arg;
    if (r->status != KV_OK) {
        v->exit = cli_fail_status(v->cli, r->status, r->message);
        return;
    }
    if (v->cli->json) {
        json_print(json_ring(r));
        return;
    }
    bool tsv = v->cli->given & OPT_TSV;
    if (!tsv) {
        printf("ring %016" PRIx64 ", epoch %" PRIu64
               ": %u partitions, %u %s;\nbusiest member %.2f of the mean\n",
               r->ring_hash, r->epoch, r->partitions, r->replicas,
               human_word(r->replicas, "replica", "replicas"), r->max_over_mean);
        printf("%-8s %-22s %6s %10s %7s", "node", "address", "weight", "partitions", "share");
        end_row(r->datacenters, UINT32_MAX, false);
    }
    const struct kv_member *m = NULL;
    for (uint32_t i = 0; i < r->count; i++) {
        m = tsv ? &r->members[i] : next_by_name(r->members, r->count, m);
        if (tsv)
            printf("%s\t%u\t%s\t%u\t%u\t%.4f", m->name, m->id, m->address, m->weight, m->partitions,
                   m->share);
        else
            printf("%-8s %-22s %6u %10u %6.1f%%", m->name, m->address, m->weight, m->partitions,
                   100 * m->share);
        end_row(r->datacenters, (uint32_t)(m - r->members), tsv);
    }
    if (!tsv && datacenters_are_named(r->datacenters))
        replication_print(r->datacenters);
}

static void print_names(const char *title, const char *const *names, uint32_t count,
                        const struct kv_datacenters *all, uint32_t first)
{
    printf("%-10s", title);
    for (uint32_t i = 0; i < count; i++) {
        printf(" %s", names[i]);
        if (datacenters_are_named(all))
            printf(" (%s)", datacenter_of_member(all, first + i));
    }
    putchar('\n');
}

static void print_moves(const struct kv_where *w)
{
    for (uint32_t i = 0; i < w->move_count; i++) {
        const struct kv_move *m = &w->moves[i];
        if (*m->from && *m->to)
            printf("%-10s from %s to %s\n", "moving", m->from, m->to);
        else
            printf("%-10s %s %s\n", "moving", *m->to ? "to" : "away from", *m->to ? m->to : m->from);
    }
}

static void on_where(const struct kv_where *w, void *arg)
{
    struct view *v = arg;
    const char *key = v->cli->argv[1];
    if (w->status != KV_OK) {
        v->exit = cli_fail_status(v->cli, w->status, w->message);
    } else if (v->cli->json) {
        json_t *o = json_where(bytes_str(key), w);
        if (v->replicas)
            json_object_set(o, "copies", v->replicas);
        json_print(o);
    } else {
        printf("%-10s %016" PRIx64 "\n%-10s %u\n", "token", w->token, "partition", w->partition);
        print_names("homes", w->homes, w->home_count, w->datacenters, 0);
        print_names("fallbacks", w->fallbacks, w->fallback_count, w->datacenters, w->home_count);
        print_moves(w);
        replica_versions_print(v->replicas);
    }
}

static void on_stats(const struct kv_stats *s, void *arg)
{
    struct view *v = arg;
    if (s->status != KV_OK) {
        v->exit = cli_fail_status(v->cli, s->status, s->message);
        return;
    }
    if (v->cli->json) {
        json_print(json_stats(s));
        return;
    }
    bool tsv = v->cli->given & OPT_TSV;
    if (!tsv)
        printf("counters of %s\n", s->node);
    for (uint32_t i = 0; i < s->count; i++) {
        if (tsv && v->cli->argc > 2)
            printf("%s\t", s->node);
        printf(tsv ? "%s\t%" PRIu64 "\n" : "%-28s %16" PRIu64 "\n", s->stats[i].name, s->stats[i].value);
    }
}

/* Sends off, waits, and gives the exit status. */
static int finish(struct view *v, struct kv *kv, int rc)
{
    if (rc != KV_OK)
        return cli_fail_status(v->cli, rc, kv_reason());
    kv_wait(kv);
    return v->exit;
}

static int status_as_records(struct cli *cli)
{
    if (cli->json || cli->given & OPT_TSV)
        return cli_usage(cli, "status --records does not take --json or --tsv");
    struct view v = {.cli = cli};
    struct kv *kv = cli_kv(cli);
    struct kv_request request = cli_request(cli);
    if (!kv) {
        status_records_print_error(keys_unusable() ? "credentials_unusable" : kv_error_word(KV_E_INVALID),
                                   kv_reason());
        return EXIT_USAGE;
    }
    int rc = kv_status(kv, &request, on_status_records, &v);
    if (rc != KV_OK)
        status_records_print_error(kv_error_word(rc), kv_reason());
    return finish(&v, kv, rc);
}

int cmd_status(struct cli *cli)
{
    if (cli->given & OPT_RECORDS)
        return status_as_records(cli);
    struct view v = {.cli = cli};
    struct kv *kv = cli_kv(cli);
    struct kv_request request = cli_request(cli);
    return kv ? finish(&v, kv, kv_status(kv, &request, on_status, &v)) : EXIT_USAGE;
}

int cmd_ring(struct cli *cli)
{
    struct view v = {.cli = cli};
    struct kv *kv = cli_kv(cli);
    struct kv_request request = cli_request(cli);
    return kv ? finish(&v, kv, kv_ring(kv, &request, on_ring, &v)) : EXIT_USAGE;
}

int cmd_where(struct cli *cli)
{
    struct view v = {.cli = cli};
    struct kv *kv = cli_kv(cli);
    struct kv_request request = cli_request(cli);
    if (!kv)
        return EXIT_USAGE;
    v.replicas = replica_versions_fetch(cli);
    int exit = finish(&v, kv, kv_where(kv, cli->key.data, cli->key.len, &request, on_where, &v));
    json_decref(v.replicas);
    return exit;
}

int cmd_stats(struct cli *cli)
{
    if (cli->given & OPT_HOT)
        return cmd_hot_keys(cli);
    if (cli->given & OPT_LIMIT)
        return cli_usage(cli, "stats takes --limit only with --hot");
    for (int i = 1; i < cli->argc; i++)
        if (!*cli->argv[i])
            return cli_usage(cli, "the node name is empty; name a node, or leave it out");
    struct view v = {.cli = cli};
    struct kv *kv = cli_kv(cli);
    struct kv_request request = cli_request(cli);
    if (!kv)
        return EXIT_USAGE;
    if (cli->argc == 1)
        return finish(&v, kv, kv_stats(kv, &request, on_stats, &v));
    for (int i = 1; i < cli->argc; i++) {
        request.via = cli->argv[i];
        v.exit = finish(&v, kv, kv_stats(kv, &request, on_stats, &v));
    }
    return v.exit;
}
