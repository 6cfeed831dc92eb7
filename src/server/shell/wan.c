/* See wan.h. */
#include "server/shell/wan.h"

#include <stdio.h>
#include <stdlib.h>

#include "kv_error.h"
#include "server/shell/shell.h"

/* ---- the file ---- */

static bool parse_link(char *line, struct wan_link *link)
{
    char *rest = NULL, *end = NULL;
    const char *name = strtok_r(line, " \t\r\n", &rest), *value = strtok_r(NULL, " \t\r\n", &rest);
    if (!name || !value || strtok_r(NULL, " \t\r\n", &rest) || strlen(name) > NAME_MAX_BYTES)
        return false;
    *link = (struct wan_link){.cut = strcmp(value, "cut") == 0};
    (void)snprintf(link->datacenter, sizeof link->datacenter, "%s", name);
    if (link->cut)
        return true;
    unsigned long ms = strtoul(value, &end, 10);
    link->delay_ms = (uint32_t)ms;
    return !*end && ms <= FAULT_DELAY_MAX_MS;
}

static void load(struct shell *s)
{
    struct wan *w = &s->wan;
    char line[128], text[160];
    FILE *file = fopen(s->options.lab_links, "re");
    w->loaded_us = shell_now_us();
    w->count = 0;
    if (!file)
        return;
    for (uint32_t number = 1; fgets(line, sizeof line, file); number++) {
        if (w->count < WAN_LINKS_MAX && parse_link(line, &w->links[w->count])) {
            w->count++;
        } else if (line[strspn(line, " \t\r\n")]) {
            (void)snprintf(text, sizeof text,
                           "line %u of the --lab-links file is ignored; expected at most %u lines of NAME MS "
                           "or NAME cut, with MS up to %u",
                           number, WAN_LINKS_MAX, FAULT_DELAY_MAX_MS);
            shell_complain(s, "-", "lab_link_ignored", KV_E_INVALID, text);
        }
    }
    (void)fclose(file);
}

/* ---- the link to a peer ---- */

static const char *datacenter_of(const struct shell *s, uint32_t member)
{
    const struct ring_value *ring = node_ring_value(s->node);
    const struct member *m = ring && member ? ring_value_find(ring, member) : NULL;
    return m ? ring_value_datacenter_name(ring, m->datacenter) : "";
}

static struct wan_link link_to(struct shell *s, const char *datacenter)
{
    struct wan_link other = {0};
    const struct ring_value *ring = node_ring_value(s->node);
    uint32_t known =
        ring && *datacenter ? ring_value_find_datacenter_alias(ring, datacenter) : DATACENTER_NONE;
    if (known != DATACENTER_NONE)
        datacenter = ring_value_datacenter_name(ring, known);
    if (!*datacenter || strcmp(datacenter, datacenter_of(s, node_self(s->node))) == 0)
        return other;
    if (shell_now_us() - s->wan.loaded_us >= WAN_RELOAD_US)
        load(s);
    for (uint32_t i = 0; i < s->wan.count; i++) {
        const struct wan_link *link = &s->wan.links[i];
        if (strcmp(link->datacenter, datacenter) == 0)
            return *link;
        if (strcmp(link->datacenter, "*") == 0)
            other = *link;
    }
    return other;
}

/* The ring comes first, because a data centre can be renamed while a connection is open. */
static struct wan_link link_of(struct shell *s, const struct conn *c)
{
    const char *in_ring = datacenter_of(s, c->member);
    return link_to(s, *in_ring ? in_ring : c->wan.datacenter);
}

bool wan_is_cut(struct shell *s, uint32_t member)
{
    return s->options.lab_links && link_to(s, datacenter_of(s, member)).cut;
}

/* ---- verdicts ---- */

static void judge_frame(struct shell *s, struct conn *c, uint64_t *due_ms, struct verdict *v)
{
    if (c->wan.is_client && !c->wan.datacenter[0]) /* Such a client is behind no link. */
        return;
    struct wan_link link = link_of(s, c);
    uint64_t now_ms = uv_now(s->loop);
    if (link.cut && !list_linked(&c->wan.severed))
        list_push_back(&s->wan.severed, &c->wan.severed);
    if (list_linked(&c->wan.severed)) {
        v->drop = true;
        return;
    }
    if (!link.delay_ms && *due_ms < now_ms)
        return;
    /* A timer that is due now may not have fired yet, so the delay is never 0 here. */
    uint64_t earliest_ms = now_ms + (link.delay_ms ? link.delay_ms : 1);
    *due_ms = *due_ms > earliest_ms ? *due_ms : earliest_ms;
    v->delay_ms += (uint32_t)(*due_ms - now_ms);
}

void wan_judge_received(struct shell *s, struct conn *c, const struct message *m, struct verdict *v)
{
    if (!s->options.lab_links)
        return;
    const char *named = m->type == MSG_HELLO     ? m->hello.datacenter
                        : m->type == MSG_WELCOME ? m->welcome.datacenter
                                                 : NULL;
    if (m->type == MSG_HELLO && (!named || !*named))
        named = datacenter_of(s, m->hello.member_id);
    if (named && *named)
        (void)snprintf(c->wan.datacenter, sizeof c->wan.datacenter, "%s", named);
    if (m->type == MSG_HELLO)
        c->wan.is_client = m->hello.role == ROLE_CLIENT;
    judge_frame(s, c, &c->wan.in_due_ms, v);
}

/* A refusal is not held back, because the connection is closed right after it. */
void wan_judge_sent(struct shell *s, struct conn *c, const struct message *m, struct verdict *v)
{
    if (c->wan.is_client && m->type != MSG_REFUSED)
        judge_frame(s, c, &c->wan.out_due_ms, v);
}

void wan_judge_datagram(struct shell *s, uint32_t member, struct verdict *v)
{
    struct wan_link link = link_to(s, datacenter_of(s, member));
    v->drop |= link.cut;
    v->delay_ms += link.delay_ms;
}

void wan_init(struct shell *s)
{
    list_init(&s->wan.severed);
    wan_tick(s);
}

void wan_tick(struct shell *s)
{
    if (!s->options.lab_links)
        return;
    load(s);
    for (struct list *at = s->wan.severed.next, *next; at != &s->wan.severed; at = next) {
        struct conn *c = container_of(at, struct conn, wan.severed);
        next = at->next;
        if (!link_of(s, c).cut)
            conn_close(c);
    }
}
