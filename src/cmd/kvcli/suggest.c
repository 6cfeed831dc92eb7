/* See suggest.h. */
#include "cmd/kvcli/suggest.h"

#include <string.h>
#include <unistd.h>

#include "report/datacenters.h"
#include "report/health.h"
#include "report/next_step.h"
#include "app/human.h"
#include "app/keys.h"
#include "model/addr.h"

#define SHELL_SAFE "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+.,:/@"

void suggest_word(const char *word, struct buf *out)
{
    const char *quote = word[strspn(word, SHELL_SAFE)] ? "'" : "";
    (void)buf_printf(out, "%s", quote);
    for (; *word; word++)
        (void)buf_printf(out, *word == '\'' ? "'\\%c'" : "%c", *word);
    (void)buf_printf(out, "%s", quote);
}

/* ---- kvcli ---- */

static void put_option(const char *name, const char *value, struct buf *out)
{
    if (!value)
        return;
    (void)buf_printf(out, "--%s ", name);
    suggest_word(value, out);
    (void)buf_printf(out, " ");
}

void suggest_options(const struct cli *cli, bool has_nodes, struct buf *out)
{
    if (!has_nodes) {
        put_option("nodes", cli->nodes, out);
        put_option("via", cli->via, out);
        put_option("datacenter", cli->datacenter, out);
        if (cli->allow_remote)
            (void)buf_printf(out, "--allow-remote ");
    }
    put_option("tls-dir", cli->tls_dir, out);
}

void suggest_text(const struct cli *cli, const char *text, struct buf *out)
{
    for (const char *run = strstr(text, ADVICE_RUN); run; run = strstr(text, ADVICE_RUN)) {
        (void)buf_printf(out, "%.*s" ADVICE_RUN, (int)(run - text), text);
        text = run + strlen(ADVICE_RUN);
        suggest_options(cli, strncmp(text, "--nodes ", strlen("--nodes ")) == 0, out);
    }
    (void)buf_printf(out, "%s", text);
}

void suggest_print(const struct cli *cli, const char *lead, const char *text)
{
    struct buf line = {0};
    suggest_text(cli, text, &line);
    if (line.len && !cli->json && fflush(stdout) == 0)
        (void)fprintf(stderr, "%s%.*s\n", lead, (int)line.len, (const char *)line.data);
    buf_deinit(&line);
}

/* ---- kvd ---- */

/* 'gureum certs' puts a node's credentials beside those that kvcli uses. */
static void put_tls_dir(const char *own, const char *name, struct buf *out)
{
    char dir[4200], key[sizeof dir + sizeof "/key.pem"];
    size_t len = strlen(own);
    while (len > 1 && own[len - 1] == '/')
        len--;
    while (len && own[len - 1] != '/')
        len--;
    (void)snprintf(dir, sizeof dir, "%.*s%s", (int)len, own, name);
    (void)snprintf(key, sizeof key, "%s/key.pem", dir);
    (void)buf_printf(out, " --tls-dir ");
    suggest_word(access(key, F_OK) == 0 ? dir : "TLS_DIR", out);
}

void suggest_kvd(const struct new_node *node, struct buf *out)
{
    struct addr at;
    const char *credentials = keys_dir();
    (void)buf_printf(out, "kvd --name %s --data DIR --listen ", node->name);
    suggest_word(node->listen, out);
    if (credentials)
        put_tls_dir(credentials, node->name, out);
    else if (addr_parse(node->neighbour, &at) == KV_OK && !addr_is_loopback(&at))
        (void)buf_printf(out, " --trust-network");
    if (node->cluster && *node->cluster && strcmp(node->cluster, "gureum") != 0)
        (void)buf_printf(out, " --cluster %s", node->cluster);
    if (node->hub && *node->hub)
        (void)buf_printf(out, " --topology %s --hub %s", node->topology, node->hub);
}

void suggest_join(const struct kv_status *s, const struct kv_member *like, const char *datacenter,
                  struct buf *out)
{
    const char *separator = "";
    struct new_node node = {like->name, "HOST:PORT", like->address, s->cluster, s->topology, s->hub};
    suggest_kvd(&node, out);
    if (datacenters_are_named(s->datacenters))
        (void)buf_printf(out, " --datacenter %s", datacenter);
    if (*like->zone)
        (void)buf_printf(out, " --zone %s", like->zone);
    if (like->weight > 1)
        (void)buf_printf(out, " --weight %u", like->weight);
    (void)buf_printf(out, " --join ");
    for (uint32_t i = 0; i < s->count; i++) {
        if (s->members[i].state != KV_ALIVE || !s->members[i].in_ring)
            continue;
        (void)buf_printf(out, "%s", separator);
        suggest_word(s->members[i].address, out);
        separator = ",";
    }
}

/* ---- The next step ---- */

static void put_evicted(const struct kv_status *s, struct buf *out)
{
    uint32_t count = next_step_names(s, NEXT_REMOVE_EVICTED, ", ", out);
    (void)buf_printf(out, " %s evicted and still down. Start %s lost for good, " ADVICE_RUN "node remove ",
                     human_word(count, "is", "are"), human_word(count, "it. If it is", "them. If they are"));
    next_step_names(s, NEXT_REMOVE_EVICTED, " ", out);
}

static void put_shortage(const struct kv_status *s, const struct kv_datacenter *d, struct buf *out)
{
    const struct kv_member any = {.name = "NAME", .address = s->members[0].address, .zone = ""};
    bool named = datacenters_are_named(s->datacenters);
    (void)buf_printf(out, "%s%s has only %u %s for a replication factor of %u. To add a node, run: ",
                     named ? "Data centre " : "The cluster", named ? d->name : "", d->members,
                     human_word(d->members, "member", "members"), d->replicas);
    suggest_join(s, &any, d->name, out);
}

/* A node that has lost its data asks to join under its old name, and so has a second row. */
static bool asked_to_rejoin(const struct kv_status *s, const struct kv_member *member)
{
    for (uint32_t i = 0; i < s->count; i++) {
        const struct kv_member *m = &s->members[i];
        if (!m->in_ring && !m->id && !health_is_absent(m) && strcmp(m->name, member->name) == 0)
            return true;
    }
    return false;
}

static uint32_t put_down(const struct kv_status *s, bool rejoining, const char *lead, struct buf *out)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < s->count; i++)
        if (health_is_down(&s->members[i]) && asked_to_rejoin(s, &s->members[i]) == rejoining)
            (void)buf_printf(out, "%s%s", count++ ? ", " : lead, s->members[i].name);
    return count;
}

/* The node advises starting every member that is down. If some of them are running without their data, this function
 * writes other advice and returns true. */
static bool put_advice_for_empty(const struct kv_status *s, struct buf *out)
{
    enum ring_advice_command kind = ring_advice_decode(s->advice_code);
    const char *command = strstr(s->advice, ADVICE_RUN);
    uint32_t empty = command && kind != ADVISE_NOTHING ? put_down(s, true, "", out) : 0;
    if (!empty)
        return false;
    (void)buf_printf(
        out, " %s data. ",
        human_word(empty, "has asked to rejoin without its", "have asked to rejoin without their"));
    if (health_stranded_writes(s, "Writes ", out))
        (void)buf_printf(out, ". ");
    if (put_down(s, false, "Start ", out))
        (void)buf_printf(out, "%s, or repair the network",
                         strstr(s->advice, "--from-snapshots") ? " with --from-snapshots LABEL" : "");
    else if (kind == ADVISE_RECOVER)
        (void)buf_printf(out,
                         "Too few members are up to admit a node. Start from the original data directories "
                         "if they still exist");
    else /* The status does not show whether such a node has --replace, without which it exits. */
        (void)buf_printf(out,
                         "If %s exiting, mount its volume or give up its old member. Otherwise wait for the "
                         "cluster to admit it, or see its log for the obstacle",
                         human_word(empty, "it keeps", "one of them keeps"));
    (void)buf_printf(out, ". To give up the members that count as down, %s", command);
    return true;
}

static void put_renewal(const struct kv_status *s, struct buf *out)
{
    (void)buf_printf(out, "Renew the certificate of ");
    next_step_names(s, NEXT_RENEW, ", ", out);
    (void)buf_printf(out, ", whose log has the date (event=keys_end). " RENEWAL_STEPS);
}

static void put_lack_of_room(const struct kv_status *s, struct buf *out)
{
    (void)buf_printf(out, "Free disk space on ");
    next_step_names(s, NEXT_MAKE_ROOM, ", ", out);
    (void)buf_printf(out, ". The amount is store_repair_lacks_bytes in kvcli stats");
}

/* Silence precedes a suspicion, but lasts if only one link has failed, so it must not hide the advice. */
static void put_silence(const struct kv_status *s, struct buf *out)
{
    bool any = false;
    for (uint32_t i = 0; i < s->count; i++)
        any |= s->members[i].state == KV_ALIVE && (health_problems_shown(s, i) & KV_PROBLEM_UNREACHABLE);
    if (any && *s->advice)
        (void)buf_printf(out, "A member is not responding, so check again in a few seconds before you act. ");
}

void suggest_caution(const struct kv_status *s, struct buf *out)
{
    put_silence(s, out);
    if (health_stranded_writes(s, "Writes ", out))
        (void)buf_printf(out, ". ");
}

static void put_node_advice(const struct kv_status *s, struct buf *out)
{
    put_silence(s, out);
    if (s->seen_by_id && put_advice_for_empty(s, out))
        return;
    if (health_stranded_writes(s, "Writes ", out))
        (void)buf_printf(out, *s->advice ? ". " : ".");
    (void)buf_printf(out, "%s", s->advice);
}

void suggest_next(const struct kv_status *s, struct buf *out)
{
    struct next_step step = next_step_of(s);
    switch (step.action) {
    case NEXT_NOTHING: break;
    case NEXT_WAIT:
        (void)buf_printf(out, "A member is suspected to be down. To check again in a few seconds, " ADVICE_RUN
                              "health");
        break;
    case NEXT_REMOVE_EVICTED: put_evicted(s, out); break;
    case NEXT_RENEW: put_renewal(s, out); break;
    case NEXT_MAKE_ROOM: put_lack_of_room(s, out); break;
    case NEXT_ADD: put_shortage(s, step.datacenter, out); break;
    default: put_node_advice(s, out);
    }
}

void suggest_warn_of_loss(const struct kv_status *s)
{
    struct buf text = {0};
    if (health_stranded_writes(s, "kvcli: warning: writes ", &text) && text.len)
        (void)fprintf(stderr, "%s; removal loses those writes\n", (const char *)text.data);
    buf_deinit(&text);
}
