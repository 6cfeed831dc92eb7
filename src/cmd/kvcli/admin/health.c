/* health: one node's report on the replicas, corrected by what the other members answer themselves (survey.h). */
#include <stdlib.h>

#include "app/keys.h"
#include "cmd/kvcli/admin/no_status.h"
#include "cmd/kvcli/suggest.h"
#include "cmd/kvcli/admin/survey.h"
#include "report/datacenters.h"
#include "report/health.h"
#include "report/health_datacenters.h"
#include "report/next_step.h"

#define SURVEY_MS 500u

struct report {
    struct cli *cli;
    struct survey survey;
    struct buf text;
    struct buf datacenters; /* The lines after the first. */
    struct buf requests;    /* The same without data centres. */
    struct buf unordering;  /* The names of the members whose release cannot order writes. */
    struct summary summary;
    struct buf advice;
    struct buf step;                  /* The records of --tsv that describe the advice. */
    char adviser[NAME_MAX_BYTES + 1]; /* In a mixed cluster, a member that is new enough to give advice. */
    enum {
        ADVICE_COMPLETE,
        ADVICE_IN_DOUBT,
        ADVICE_MISSING
    } advice_state; /* Nodes before 0.5.0 give no advice. */
    struct no_status failure;
    json_t *json;
    int exit;
};

static void take_step(struct report *r, const struct kv_status *s)
{
    struct next_step step = next_step_of(s);
    buf_clear(&r->step);
    (void)buf_printf(&r->step, "action\t%s\nnodes\t", next_action_word(step.action));
    next_step_names(s, step.action, " ", &r->step);
    if (step.datacenter && datacenters_are_named(s->datacenters))
        (void)buf_printf(&r->step, "\ndatacenter\t%s", step.datacenter->name);
    (void)buf_printf(&r->step, "\ncaution\t");
    suggest_caution(s, &r->step);
}

/* The survey has found something that the node did not know. */
static void discard_advice(struct report *r)
{
    buf_clear(&r->advice);
    buf_clear(&r->step);
    (void)buf_printf(&r->step, "action\t%s", next_action_word(NEXT_OTHER));
}

static void take_advice(struct report *r, const struct kv_status *s)
{
    buf_clear(&r->advice);
    r->advice_state = suggest_next(s, &r->advice) ? ADVICE_COMPLETE : ADVICE_IN_DOUBT;
    take_step(r, s);
}

static void take_status(struct report *r, const struct kv_status *s)
{
    buf_clear(&r->text);
    r->exit = health_text(s, &r->text) ? EXIT_OK : EXIT_CONDITION;
    buf_clear(&r->datacenters);
    datacenters_put_lines(s, &r->datacenters);
    buf_clear(&r->requests);
    health_requests_line(s, &r->requests);
    json_decref(r->json);
    r->json = json_health(s);
    summary_init(&r->summary, s);
    take_advice(r, s);
}

static void on_stats(const struct kv_stats *s, void *arg)
{
    struct report *r = arg;
    if (s->status != KV_OK)
        return;
    for (uint32_t i = 0; i < s->count; i++) {
        if (strcmp(s->stats[i].name, "ordering_support") == 0) {
            (void)snprintf(r->adviser, sizeof r->adviser, "%s", s->node);
            return;
        }
    }
    if (r->advice_state == ADVICE_IN_DOUBT && strcmp(s->node, r->survey.witness) == 0)
        r->advice_state = ADVICE_MISSING;
    health_list_label(s->node, &r->unordering);
}

/* The status does not name the members of 0.4.0, and a cluster that is still forming does not order writes either. */
static void find_unordering(struct report *r, const struct kv_status *s)
{
    if (s->status != KV_OK || s->orders_writes || health_is_mixed(s))
        return;
    for (uint32_t i = 0; i < s->count; i++) {
        struct kv_request request = {.timeout_ms = SURVEY_MS + r->survey.travel_ms,
                                     .via = s->members[i].address};
        if (s->members[i].in_ring && !health_is_absent(&s->members[i]))
            (void)kv_stats(cli_kv(r->cli), &request, on_stats, r);
    }
}

static void on_first_status(const struct kv_status *s, void *arg)
{
    struct report *r = arg;
    if (s->status != KV_OK)
        r->exit = no_status_fail(&r->failure, r->cli, s);
    else if (survey_init(&r->survey, s) != KV_OK)
        r->exit = cli_fail_status(r->cli, KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY));
    else
        take_status(r, s);
    find_unordering(r, s);
}

/* If this fails, the first report stands. It names the witness as an old node, and so makes no guarantee either. */
static void on_second_status(const struct kv_status *s, void *arg)
{
    struct report *r = arg;
    uint32_t *problems = s->status == KV_OK ? calloc(s->count + 1, sizeof *problems) : NULL;
    if (!problems)
        return;
    for (uint32_t i = 0; i < s->count; i++) {
        problems[i] = health_problems_of(s, i);
        for (uint32_t k = 0; k < r->survey.count; k++)
            if (r->survey.members[k].id == s->members[i].id && r->survey.members[k].old_release)
                problems[i] |= KV_PROBLEM_OLD_RELEASE;
    }
    struct kv_status corrected = *s;
    corrected.problems = problems;
    take_status(r, &corrected);
    free(problems);
}

static void add_old_releases(struct report *r, struct kv *kv)
{
    struct kv_request request = {.timeout_ms = r->cli->timeout_ms, .via = r->survey.witness};
    bool any = false;
    for (uint32_t i = 0; i < r->survey.count; i++)
        any |= r->survey.members[i].old_release;
    if (any && kv_status(kv, &request, on_second_status, r) == KV_OK)
        kv_wait(kv);
}

static void on_advice(const struct kv_status *s, void *arg)
{
    if (s->status == KV_OK)
        take_advice(arg, s);
}

static void add_missing_advice(struct report *r, struct kv *kv)
{
    struct kv_request request = {.timeout_ms = r->cli->timeout_ms, .via = r->adviser};
    if (r->advice_state == ADVICE_MISSING && r->adviser[0] && kv_status(kv, &request, on_advice, r) == KV_OK)
        kv_wait(kv);
    if (r->advice_state == ADVICE_MISSING)
        (void)buf_printf(
            &r->advice,
            "%sStart the members that are down, or repair the network. If they are lost for good, upgrade "
            "%s to 0.5.0 or later, and " ADVICE_RUN "health",
            r->advice.len ? " " : "", r->survey.witness);
}

static void add_partition(struct report *r)
{
    json_t *cut_off = json_array();
    /* A node that is waiting to be admitted reaches no member, even if the network is fine. */
    const struct survey_member *insider = survey_insider(&r->survey);
    if (insider && !r->advice.len)
        (void)buf_printf(&r->advice, "To ask a member, " ADVICE_RUN "--nodes %s health", insider->address);
    for (uint32_t i = 0; !insider && i < r->survey.count; i++)
        if (r->survey.members[i].finding == SURVEY_CUT_OFF)
            json_array_append_new(cut_off, json_string(r->survey.members[i].name));
    if (json_array_size(cut_off) > 0) {
        buf_clear(&r->text);
        buf_clear(&r->requests);
        survey_partition(&r->survey, &r->text);
        struct buf names = {0};
        survey_cut_off(&r->survey, &names);
        summary_add_partition(&r->summary, buf_bytes(&names), r->survey.witness);
        buf_deinit(&names);
        discard_advice(r); /* The members that seem down are running. */
        (void)buf_printf(&r->advice, "Repair the network. Do not remove the members that are cut off.");
        r->exit = EXIT_CONDITION;
        json_object_update_new(r->json, json_pack("{s:b, s:i, s:s%}", "whole", 0, "may_die", 0, "text",
                                                  r->text.data, r->text.len));
    }
    json_object_set_new(r->json, "cut_off", cut_off);
}

static void report_deinit(struct report *r)
{
    json_decref(r->json);
    buf_deinit(&r->text);
    buf_deinit(&r->datacenters);
    buf_deinit(&r->requests);
    buf_deinit(&r->unordering);
    buf_deinit(&r->advice);
    buf_deinit(&r->step);
    survey_deinit(&r->survey);
}

static void gather(struct report *r, struct kv *kv, const char *via)
{
    struct kv_request request = cli_request(r->cli);
    request.via = via;
    int rc = kv_status(kv, &request, on_first_status, r);
    if (rc != KV_OK)
        r->exit = cli_fail_status(r->cli, rc, kv_reason());
    kv_wait(kv);
    no_status_advise(&r->failure, r->cli);
    if (r->text.len == 0)
        return;
    survey_run(&r->survey, kv, SURVEY_MS);
    add_old_releases(r, kv);
    add_missing_advice(r, kv);
    add_partition(r);
    /* With TLS, only an administrator may list faults, and the nodes would log each refusal of a monitor. */
    if (!r->cli->json && (!keys_dir() || r->cli->given & OPT_TSV))
        summary_add_faults(&r->summary, survey_faults(&r->survey, kv, SURVEY_MS));
}

static void print_records(const struct report *r, const char *advice)
{
    for (uint32_t topic = 0; topic < SUMMARY_NEXT; topic++)
        if (*r->summary.lines[topic])
            printf("%s\t%s\n", SUMMARY_LABELS[topic], r->summary.lines[topic]);
    if (r->step.len)
        puts((const char *)r->step.data);
    const char *run = strstr(advice, "run: ");
    const char *command = run ? run + strlen("run: ") : advice + strlen(advice);
    printf("advice\t%.*s\ncommand\t%s\n", (int)(command - advice), advice, command);
}

static int print_report(const struct report *r)
{
    const char *advice = r->advice.len ? (const char *)r->advice.data : "";
    if (r->text.len == 0)
        return r->exit;
    if (r->cli->json) {
        json_object_set_new(r->json, "advice", json_string(advice));
        json_print(json_incref(r->json));
        return r->exit;
    }
    if (r->cli->given & OPT_TSV) {
        print_records(r, advice);
        return r->exit;
    }
    const struct buf *more = r->requests.len ? &r->requests : &r->datacenters;
    printf("%.*s%.*s\n", (int)r->text.len, (const char *)r->text.data, (int)more->len,
           more->len ? (const char *)more->data : "");
    suggest_print(r->cli, "fault: ", r->summary.lines[SUMMARY_FAULT]);
    suggest_print(r->cli, "next: ", advice);
    if (r->unordering.len)
        fprintf(stderr,
                "kvcli: warning: puts are unordered until every member runs 0.5.0 or later; upgrade %.*s\n",
                (int)r->unordering.len, (const char *)r->unordering.data);
    return r->exit;
}

/* The cluster refuses a node of 0.4.0 for its release, so that node never learns that it is no longer a member. */
static int report_without(struct cli *cli, const char *outsider, const struct survey_member *member)
{
    struct report r = {.cli = cli, .exit = EXIT_REFUSED};
    gather(&r, cli->kv, member->address);
    discard_advice(&r);
    (void)buf_printf(
        &r.advice,
        "%s is no longer a member, but still answers clients with outdated data. Stop it, and " ADVICE_RUN
        "--nodes %s health",
        outsider, member->address);
    int exit = print_report(&r);
    report_deinit(&r);
    return exit;
}

int cmd_health(struct cli *cli)
{
    if (cli->given & OPT_OK_TO_STOP)
        return cli->given & OPT_TSV ? cli_usage(cli, "health --ok-to-stop does not take --tsv")
                                    : cmd_ok_to_stop(cli);
    struct kv *kv = cli_kv(cli);
    if (!kv)
        return EXIT_USAGE;
    struct report r = {.cli = cli, .exit = EXIT_REFUSED};
    gather(&r, kv, cli->via);
    const struct survey_member *insider = cli->via ? NULL : survey_insider(&r.survey);
    if (insider) {
        struct report first = r;
        r = (struct report){.cli = cli, .exit = EXIT_REFUSED};
        gather(&r, kv, insider->address);
        report_deinit(&first);
    }
    const struct survey_member *disowner = survey_disowner(&r.survey);
    int exit = disowner ? report_without(cli, r.survey.witness, disowner) : print_report(&r);
    report_deinit(&r);
    return exit;
}
