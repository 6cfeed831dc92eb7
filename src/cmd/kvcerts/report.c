/* Finds out which members and gateways hold the authority's list, and tells the operator. */
#include <stdio.h>
#include <unistd.h>

#include "app/os_clock.h"
#include "base/number.h"
#include "cmd/kvcerts/cluster.h"
#include "cmd/kvcerts/register.h"

#define WAIT_US  UINT64_C(5000000)
#define PAUSE_US 100000u

struct gateway {
    char name[IDENTITY_NAME_MAX + 1];
    uint64_t id, number;
};

/* One round of questions. A gateway asks the nodes in turn, so the highest number that any node has heard from it counts. */
static struct {
    uint32_t count;
    struct gateway all[GATEWAYS_MAX];
} gateways;

static void note_gateway(const struct access_holder *holder)
{
    struct gateway *g = gateways.all;
    while (g < gateways.all + gateways.count && g->id != holder->gateway)
        g++;
    if (g == gateways.all + GATEWAYS_MAX)
        return;
    if (g == gateways.all + gateways.count)
        gateways.all[gateways.count++] = (struct gateway){.id = holder->gateway};
    (void)snprintf(g->name, sizeof g->name, "%s", holder->name);
    g->number = max_u64(g->number, holder->number);
}

static void on_survey(const struct access_answer *answer, void *member)
{
    struct cluster *c = ((struct cluster_member *)member)->cluster;
    for (uint32_t i = 0; answer->status == KV_OK && i < answer->reply.holder_count; i++) {
        const struct access_holder *holder = &answer->reply.holders[i];
        if (holder->gateway)
            note_gateway(holder);
        for (uint32_t k = 0; k < c->count && !holder->gateway; k++)
            if (strcmp(c->members[k].name, holder->name) == 0)
                c->members[k].number = max_u64(c->members[k].number, holder->number);
    }
}

static bool is_revoked(const struct authority *a, const char *name)
{
    return register_count(a, name) && !register_count_valid(a, name);
}

/* Returns the names of the gateways that have the list, or of those that lack it. A revoked gateway is cut off instead. */
static const char *gateway_names(const struct authority *a, bool having)
{
    const char *names = "";
    for (const struct gateway *g = gateways.all; g < gateways.all + gateways.count; g++)
        if ((g->number >= a->list.number) == having && !is_revoked(a, g->name))
            names = words_add(names, g->name);
    return names;
}

static void survey(struct cluster *c, const struct authority *a)
{
    uint64_t until_us = os_clock_us(CLOCK_MONOTONIC) + WAIT_US;
    do {
        gateways.count = 0;
        for (uint32_t i = 0; i < c->count; i++)
            if (c->members[i].state >= MEMBER_ANSWERS)
                cluster_ask(&c->members[i], &(struct msg_access){.step = ACCESS_SURVEY}, on_survey);
        kv_wait(c->kv);
    } while (*gateway_names(a, false) && os_clock_us(CLOCK_MONOTONIC) < until_us && usleep(PAUSE_US) == 0);
}

/* Returns false if the member is running without the list. */
static bool explain_lack(const struct cluster_member *m, const struct authority *a)
{
    if (is_revoked(a, m->name)) {
        printf(
            "%s is revoked, but still a member; invite it again, or remove it with: kvcli node remove %s\n",
            m->name, m->name);
        return true;
    }
    if (m->state == MEMBER_SILENT)
        printf(
            "%s lacks the change, because it does not answer; it gets the change when it reaches a member. "
            "If it is running, it keeps the old access until then\n",
            m->name);
    else if (m->state == MEMBER_OLD)
        printf("%s lacks the change, because it runs Gureum 0.8.0; upgrade or stop it\n", m->name);
    else
        printf("%s has refused the change; its log says why, and '%s sync' tries again\n", m->name, me());
    return m->state == MEMBER_SILENT;
}

int report_change(struct cluster *c, const struct authority *a)
{
    const char *nodes = "";
    survey(c, a);
    for (uint32_t i = 0; i < c->count; i++)
        if (c->members[i].number >= a->list.number)
            nodes = words_add(nodes, c->members[i].name);
    const char *having = gateway_names(a, true), *lacking = gateway_names(a, false);
    if (*nodes)
        printf("nodes that have the change: %s\n", nodes);
    if (*having)
        printf("gateways that have the change: %s\n", having);
    bool is_complete = *nodes && !*lacking;
    for (uint32_t i = 0; i < c->count; i++) {
        const struct cluster_member *m = &c->members[i];
        const char *gateway = text("%s" GATEWAY_SUFFIX, m->name);
        if (m->number < a->list.number)
            is_complete &= explain_lack(m, a);
        else if (register_machine_of(a, m->name) && !words_have(having, gateway) &&
                 !words_have(lacking, gateway))
            printf("%s has not reported; if it is down, it gets the change when it starts, but if it runs "
                   "Gureum "
                   "0.8.0, upgrade or stop it\n",
                   gateway);
    }
    if (*lacking)
        printf("gateways that lack the change: %s; their logs say why\n", lacking);
    if (is_complete)
        return 0;
    (void)fflush(stdout);
    fprintf(stderr, "%s: the change is recorded, but is not in force %s; '%s sync' offers it again\n", me(),
            *nodes ? "on every running machine" : "on any machine", me());
    return 1;
}
