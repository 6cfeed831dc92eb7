/* health: one node's report on the replicas, corrected by what the other members answer themselves (survey.h). */
#include <stdlib.h>

#include "cmd/kvcli/survey.h"
#include "cmd/shared/health.h"
#include "cmd/shared/health_datacenters.h"

#define SURVEY_MS 500u

struct report {
    struct cli *cli;
    struct survey survey;
    struct buf text;
    struct buf datacenters; /* The lines after the first. */
    struct buf unordering;  /* The names of the members whose release cannot order writes. */
    json_t *json;
    int exit;
};

static void take_status(struct report *r, const struct kv_status *s)
{
    buf_clear(&r->text);
    r->exit = health_text(s, &r->text) ? EXIT_OK : EXIT_CONDITION;
    buf_clear(&r->datacenters);
    datacenters_put_lines(s, &r->datacenters);
    json_decref(r->json);
    r->json = json_health(s);
    json_object_set_new(r->json, "advice", json_string(s->advice));
}

static void on_stats(const struct kv_stats *s, void *arg)
{
    struct report *r = arg;
    if (s->status != KV_OK)
        return;
    for (uint32_t i = 0; i < s->count; i++)
        if (strcmp(s->stats[i].name, "ordering_support") == 0)
            return;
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
        r->exit = survey_fail(r->cli, s->status, s->message);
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

static void add_partition(struct report *r)
{
    json_t *cut_off = json_array();
    for (uint32_t i = 0; i < r->survey.count; i++)
        if (r->survey.members[i].finding == SURVEY_CUT_OFF)
            json_array_append_new(cut_off, json_string(r->survey.members[i].name));
    if (json_array_size(cut_off) > 0) {
        buf_clear(&r->text);
        survey_partition(&r->survey, &r->text);
        json_object_set_new(r->json, "advice", json_string("")); /* The members that seem down are running. */
        r->exit = EXIT_CONDITION;
        json_object_update_new(r->json, json_pack("{s:b, s:i, s:s%}", "whole", 0, "may_die", 0, "text",
                                                  r->text.data, r->text.len));
    }
    json_object_set_new(r->json, "cut_off", cut_off);
}

int cmd_health(struct cli *cli)
{
    if (cli->given & OPT_OK_TO_STOP)
        return cmd_ok_to_stop(cli);
    struct kv *kv = cli_kv(cli);
    if (!kv)
        return EXIT_USAGE;
    struct report r = {.cli = cli, .exit = EXIT_REFUSED};
    struct kv_request request = cli_request(cli);
    int rc = kv_status(kv, &request, on_first_status, &r);
    if (rc != KV_OK)
        return cli_fail_status(cli, rc, kv_reason());
    kv_wait(kv);
    if (r.text.len > 0) {
        survey_run(&r.survey, kv, SURVEY_MS);
        add_old_releases(&r, kv);
        add_partition(&r);
        if (cli->json)
            json_print(json_incref(r.json));
        else
            printf("%.*s%.*s\n", (int)r.text.len, (const char *)r.text.data, (int)r.datacenters.len,
                   r.datacenters.len ? (const char *)r.datacenters.data : "");
    }
    const char *advice = json_string_value(json_object_get(r.json, "advice"));
    if (advice && *advice && !cli->json && fflush(stdout) == 0)
        fprintf(stderr, "next: %s\n", advice);
    if (r.unordering.len && !cli->json)
        fprintf(stderr,
                "kvcli: warning: puts are unordered until every member runs 0.5.0 or later; upgrade %.*s\n",
                (int)r.unordering.len, (const char *)r.unordering.data);
    buf_deinit(&r.unordering);
    json_decref(r.json);
    buf_deinit(&r.text);
    buf_deinit(&r.datacenters);
    survey_deinit(&r.survey);
    return r.exit;
}
