#include "cmd/kvcerts/cluster.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "cmd/kvcerts/register.h"
#include "kv_keys.h"
#include "net/tls/held_list.h"

#define ASK_TIMEOUT_MS   3000u
#define CREDENTIALS_DAYS 2 /* Longer than `serve` runs. */

/* The authority issues itself a certificate for each run, so no key of an administrator lies on disk. Naming a host entitles
 * it to the password hashes. */
static int make_credentials(const struct authority *a)
{
    struct key_pair pair = new_key_pair();
    const char *certificate =
        sign_certificate(a, (struct ca_order){.name = "authority",
                                              .uri = client_uri("admin", ""),
                                              .hosts = "authority.invalid",
                                              .end_s = end_after_days(a, CREDENTIALS_DAYS),
                                              .public_key = bytes_str(pair.public_key)});
    int fd = memfd_create("credentials", MFD_CLOEXEC);
    if (fd < 0 || fchmod(fd, 0600) != 0 ||
        dprintf(fd, "%s%s%s\n%s", certificate, pair.private_key, a->pem, authority_crl(a)) < 0)
        die("cannot create a file in memory: %s", strerror(errno));
    return fd;
}

struct cluster *cluster_open(const struct authority *a, enum purpose purpose)
{
    struct cluster *c = calloc(1, sizeof *c);
    if (!c)
        die("out of memory");
    c->purpose = purpose;
    (void)snprintf(c->why, sizeof c->why, "no address is known; give one with --nodes HOST:PORT");
    if (a->o->offline || !a->ca || !*a->nodes)
        return c;
    struct kv_options options = {.nodes = a->nodes, .cluster = *a->list.cluster ? a->list.cluster : NULL};
    c->first_address = text_of(bytes_of(a->nodes, strcspn(a->nodes, ",")));
    c->credentials = make_credentials(a);
    if (kv_connect(&options, &c->kv) != KV_OK ||
        kv_use_keys(c->kv, text("/proc/self/fd/%d", c->credentials)) != KV_OK)
        die("%s", kv_reason());
    return c;
}

void cluster_close(struct cluster *c)
{
    if (c->kv) {
        kv_disconnect(c->kv);
        (void)close(c->credentials);
    }
    free(c);
}

/* ---- The members ---- */

static void on_status(const struct kv_status *s, void *arg)
{
    struct cluster *c = arg;
    (void)snprintf(c->why, sizeof c->why, "%s", s->status ? s->message : "the node is not a member yet");
    if (s->status != KV_OK || !s->seen_by_id)
        return;
    (void)snprintf(c->name, sizeof c->name, "%s", s->cluster);
    (void)snprintf(c->witness, sizeof c->witness, "%s", s->seen_by);
    for (uint32_t i = 0; i < s->count && c->count < MEMBERS_MAX; i++) {
        const struct kv_member *from = &s->members[i];
        if (!from->in_ring)
            continue;
        struct cluster_member *m = &c->members[c->count++];
        *m = (struct cluster_member){.is_down = from->state != KV_ALIVE, .cluster = c};
        (void)snprintf(m->name, sizeof m->name, "%s", from->name);
        (void)snprintf(m->address, sizeof m->address, "%s", from->address);
    }
}

static bool ask_for_members(struct cluster *c, const char *via)
{
    c->count = 0;
    if (c->kv && kv_status(c->kv, &(struct kv_request){.timeout_ms = ASK_TIMEOUT_MS, .via = via}, on_status,
                           c) == KV_OK)
        kv_wait(c->kv);
    return c->count > 0;
}

/* Behind NAT, a machine may not reach its own node at the advertised address. */
bool cluster_find_members(struct cluster *c)
{
    if (ask_for_members(c, c->first_address))
        return true;
    bool found = ask_for_members(c, NULL);
    c->witness[0] = 0;
    return found;
}

void cluster_ask(struct cluster_member *m, const struct msg_access *step, access_answer_fn done)
{
    const struct cluster *c = m->cluster;
    struct kv_request request = {.timeout_ms = ASK_TIMEOUT_MS,
                                 .via = strcmp(m->name, c->witness) == 0 ? c->first_address : m->address};
    (void)kv_access(c->kv, step, &request, done, m); /* If this fails, the member stays silent. */
}

const char *cluster_host_of(const struct cluster *c, const char *name)
{
    struct addr address;
    for (uint32_t i = 0; i < c->count; i++)
        if (strcmp(c->members[i].name, name) == 0 && addr_parse(c->members[i].address, &address) == KV_OK)
            return text("%s", address.host);
    return "";
}

/* ---- Fetching ---- */

static void note_answer(struct cluster_member *m, const struct access_answer *answer)
{
    if (answer->status != KV_OK) {
        m->state = answer->status == KV_E_UNSUPPORTED ? MEMBER_OLD : MEMBER_SILENT;
        (void)snprintf(m->cluster->why, sizeof m->cluster->why, "%s", answer->message);
    } else if (strcmp(answer->node, m->name) == 0) {
        m->state = answer->reply.status == KV_OK ? MEMBER_ANSWERS : MEMBER_REFUSES;
        m->number = answer->reply.number;
    }
}

static void on_fetched(const struct access_answer *answer, void *member)
{
    struct cluster_member *m = member;
    note_answer(m, answer);
    if (answer->status == KV_OK && answer->reply.text)
        authority_merge(m->cluster->authority, text_of(blob_bytes(answer->reply.text)), answer->reply.number);
}

bool cluster_fetch(struct cluster *c, struct authority *a)
{
    struct buf addresses = {0};
    bool answered = false;
    if (!cluster_find_members(c))
        return false;
    authority_name_cluster(a, c->name);
    c->authority = a;
    struct msg_access step = {.step = ACCESS_FETCH, .number = a->list.number};
    for (uint32_t i = 0; i < c->count; i++) {
        must(buf_printf(&addresses, "%s%s", i ? "," : "", c->members[i].address));
        /* A member that seems down may be serving clients behind a network partition. */
        if (!c->members[i].is_down || c->purpose == FOR_ACCESS)
            cluster_ask(&c->members[i], &step, on_fetched);
    }
    kv_wait(c->kv);
    a->nodes = text_from(&addresses);
    for (uint32_t i = 0; i < c->count; i++)
        answered |= c->members[i].state == MEMBER_ANSWERS;
    return answered;
}

struct cluster *cluster_begin(struct authority *a, enum purpose purpose)
{
    struct cluster *c = cluster_open(a, purpose);
    if (a->o->offline || !authority_is_connected(a) || cluster_fetch(c, a))
        return c;
    /* An address that has never worked may be mistyped, and must not be recorded. */
    if (purpose == FOR_ACCESS || (!c->count && a->o->nodes && !a->o->cluster && !a->signed_list))
        die("nothing was changed, because no member of the cluster can take the change: %s", c->why);
    return c;
}

/* ---- Publishing ---- */

static void on_offered(const struct access_answer *answer, void *member)
{
    note_answer(member, answer);
}

static void offer(struct cluster *c, const struct authority *a)
{
    struct held_list held = {0};
    struct msg_access step = {
        .step = ACCESS_SYNC, .number = a->list.number, .text = blob_copy(bytes_str(a->signed_list))};
    /* This ends the connections to revoked members, which must not get the password hashes. */
    enum list_verdict verdict = held_list_offer(&held, kv_credentials(c->kv), NULL, step.text);
    if (verdict != LIST_TAKEN)
        die("the new access list %s", list_verdict_text(verdict));
    for (uint32_t i = 0; i < c->count; i++) {
        struct cluster_member *m = &c->members[i];
        if (register_count(a, m->name) && !register_count_valid(a, m->name) &&
            !register_machine_of(a, m->name))
            m->state = MEMBER_SILENT;
        if (m->state == MEMBER_ANSWERS && m->number != step.number)
            cluster_ask(m, &step, on_offered);
    }
    kv_wait(c->kv);
    held_list_deinit(&held);
    blob_unref(step.text);
}

int cluster_commit(struct cluster *c, struct authority *a)
{
    authority_save(a);
    if (c->count == 0)
        return 0;
    offer(c, a);
    return c->purpose == FOR_ACCESS ? report_change(c, a) : 0;
}
