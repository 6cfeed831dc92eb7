/* health: one node's report on the replicas, corrected by what the other members answer themselves (survey.h). */
#include "app/keys.h"
#include "cmd/kvcli/admin/list_holders.h"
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
    struct summary summary;
    struct buf lacking; /* The members that lack the newest access list. */
    struct buf advice;
    struct buf step; /* The records of --tsv that describe the advice. */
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
    buf_clear(&r->advice);
    suggest_next(s, &r->advice);
    take_step(r, s);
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

static void add_lacking(struct report *r, struct kv *kv)
{
    json_t *names = json_array();
    list_holders_lacking(kv, r->survey.witness, SURVEY_MS + r->survey.travel_ms, &r->lacking);
    for (size_t at = 0, len; at < r->lacking.len; at += len + 1) {
        const char *name = (const char *)r->lacking.data + at;
        len = strcspn(name, " ");
        json_array_append_new(names, json_stringn(name, len));
    }
    json_object_set_new(r->json, "lack_access_list", names);
}

static void report_deinit(struct report *r)
{
    json_decref(r->json);
    buf_deinit(&r->text);
    buf_deinit(&r->datacenters);
    buf_deinit(&r->requests);
    buf_deinit(&r->advice);
    buf_deinit(&r->step);
    buf_deinit(&r->lacking);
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
    add_partition(r);
    if (keys_dir())
        add_lacking(r, kv);
    /* With TLS, only an administrator may list faults, and the nodes would log each refusal of a monitor. */
    if (!r->cli->json && (!keys_dir() || r->cli->given & OPT_TSV))
        summary_add_faults(&r->summary, survey_faults(&r->survey, kv, SURVEY_MS));
}

static void print_records(const struct report *r, const char *advice)
{
    for (uint32_t topic = 0; topic < SUMMARY_NEXT; topic++)
        if (*r->summary.lines[topic])
            printf("%s\t%s\n", SUMMARY_LABELS[topic], r->summary.lines[topic]);
    if (r->lacking.len)
        printf("lack_access_list\t%s\n", (const char *)r->lacking.data);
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
    if (r->lacking.len)
        printf("access: these members have not confirmed the latest users and revocations: %s\n",
               (const char *)r->lacking.data);
    suggest_print(r->cli, "fault: ", r->summary.lines[SUMMARY_FAULT]);
    suggest_print(r->cli, "next: ", advice);
    return r->exit;
}

/* A node that reaches no member does not learn that it has been removed. */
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
