/* invite and serve: the authority's side of an enrolment (enrolment.h). */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "app/os_clock.h"
#include "cmd/kvcerts/enrolment.h"
#include "cmd/kvcerts/register.h"

#define MACHINE_NAME_MAX (NAME_MAX_BYTES - (sizeof GATEWAY_SUFFIX - 1))
#define NO_KEYS_PREFIX   "gureum-invitation-reads-no-key/"
#define PAUSE_US         200000u
#define DELIVERY_US      UINT64_C(15000000)

/* ---- invite ---- */

static void check_machine_name(const struct authority *a, const struct cluster *c, const char *name)
{
    const char *owner = register_machine_of(a, name);
    if (owner && strcmp(owner, name) != 0)
        die("the name %s belongs to the machine %s; choose another name", name, owner);
    if (owner || *cluster_host_of(c, name))
        return;
    for (const char *names = text("%s %s" GATEWAY_SUFFIX " %s" ADMIN_SUFFIX, name, name, name); *names;
         names = words_rest(names))
        if (register_count_valid(a, words_first(names)))
            die("the name %s belongs to a client; revoke it, or give the machine another name",
                words_first(names));
    if (*authority_get(a, ACCESS_USER, text("%s" ADMIN_SUFFIX, name)))
        die("the name %s" ADMIN_SUFFIX " belongs to a user; remove it, or give the machine another name",
            name);
}

/* A renewal keeps the gateway's names, but follows a member that has received another address. */
static const char *choose_hosts(const struct authority *a, const struct cluster *c, const char *name,
                                const char *given)
{
    const char *known = authority_get(a, ACCESS_MACHINE, name), *current = cluster_host_of(c, name);
    if (*given) {
        for (; *known; known = words_rest(known))
            if (!words_have(given, words_first(known)))
                warn("once %s joins with this invitation, its gateway will no longer have the name %s", name,
                     words_first(known));
        return given;
    }
    if (!*known && !*current)
        wrong("the address of %s is not known; give its host name or IP address, as in %s=HOST", name, name);
    const char *hosts = *current ? current : words_first(known);
    for (known = words_have(known, hosts) ? known : words_rest(known); *known; known = words_rest(known))
        hosts = words_add(hosts, words_first(known));
    return hosts;
}

int cmd_invite(const struct options *o)
{
    struct authority a;
    struct certificate issued;
    const char *name = o->words[0], *holder = text("%s" INVITATION_SUFFIX, name);
    check_certificate_name(name);
    if (strlen(name) > MACHINE_NAME_MAX || !o->out)
        wrong("invite needs --out, and a name of at most %zu characters", MACHINE_NAME_MAX);
    const char *hosts = check_hosts(o->words + 1, o->word_count - 1);
    authority_open(&a, o, NEED_CA);
    struct cluster *c = cluster_begin(&a, FOR_RECORD);
    check_machine_name(&a, c, name);
    authority_require_room(&a);
    hosts = choose_hosts(&a, c, name, hosts);
    if (!*authority_get(&a, ACCESS_MACHINE, name) || !register_count_valid(&a, name))
        authority_set(&a, ACCESS_MACHINE, name,
                      hosts);               /* A running gateway keeps its hosts until it enrols. */
    (void)register_revoke_name(&a, holder); /* Only the latest invitation of a machine is open. */
    struct key_pair pair = new_key_pair();
    const char *certificate = register_issue(&a, (struct ca_order){.name = holder,
                                                                   .uri = client_uri("read", NO_KEYS_PREFIX),
                                                                   .hosts = "",
                                                                   .end_s = time(NULL) + INVITATION_S,
                                                                   .public_key = bytes_str(pair.public_key)});
    (void)certificate_read(bytes_str(certificate), &issued);
    authority_set(&a, ACCESS_INVITATION, issued.serial,
                  text("%lld %u %s", (long long)issued.end_s, o->days, hosts));
    (void)cluster_commit(c, &a);
    write_credentials(o->out, a.pem, certificate, pair.private_key);
    write_file(text("%s/crl.pem", o->out), read_file(authority_path(&a, "crl.pem")), 0644);
    puts(hosts);
    cluster_close(c);
    authority_close(&a);
    return 0;
}

/* ---- serve ---- */

static volatile sig_atomic_t is_stopping;

static void stop(int signal_number)
{
    (void)signal_number;
    is_stopping = true;
}

static struct {
    const char *request; /* NULL: no member has one. */
    uint64_t ticket;
    struct cluster_member member;
    bool is_waiting; /* The machine has not taken its grant yet. */
} mail;

static void on_collected(const struct access_answer *answer, void *member)
{
    if (answer->status != KV_OK || !answer->reply.text || mail.request)
        return;
    mail.request = text_of(blob_bytes(answer->reply.text));
    mail.ticket = answer->reply.ticket;
    mail.member = *(const struct cluster_member *)member;
}

static void on_granted(const struct access_answer *answer, void *member)
{
    (void)member;
    mail.is_waiting = answer->status != KV_OK || answer->reply.status == KV_OK;
}

static bool collect(struct cluster *c)
{
    mail.request = NULL;
    if (!cluster_find_members(c))
        return false;
    for (uint32_t i = 0; i < c->count; i++)
        if (!c->members[i].is_down)
            cluster_ask(&c->members[i], &(struct msg_access){.step = ACCESS_COLLECT}, on_collected);
    kv_wait(c->kv);
    return mail.request != NULL;
}

/* The machine needs its invitation to fetch a grant, so the revocation has to wait for that. */
static void deliver(struct cluster *c, const struct grant *grant)
{
    struct msg_access step = {
        .step = ACCESS_GRANT, .ticket = mail.ticket, .text = blob_copy(bytes_str(grant->text))};
    uint64_t until_us = os_clock_us(CLOCK_MONOTONIC) + DELIVERY_US;
    do {
        cluster_ask(&mail.member, &step, on_granted);
        kv_wait(c->kv);
    } while (grant->invitation && mail.is_waiting && os_clock_us(CLOCK_MONOTONIC) < until_us &&
             (usleep(PAUSE_US / 4), true));
    blob_unref(step.text);
}

static void answer_request(struct cluster *c, const struct options *o)
{
    struct authority a;
    authority_open(&a, o, NEED_CA);
    if (cluster_fetch(c, &a)) {
        struct grant grant = enrolment_grant(&a, c, mail.request);
        (void)cluster_commit(c, &a);
        deliver(c, &grant);
        if (grant.invitation)
            register_revoke_serial(&a, grant.invitation);
        (void)cluster_commit(c, &a);
        printf("%s %s", date_text("%FT%TZ", time(NULL)),
               grant.invitation ? text("enrolled %s\n", grant.machine) : grant.text);
        (void)fflush(stdout);
    }
    authority_close(&a);
}

/* When the last open invitation ends, or 0. The authority is read only after a change, because other commands need its lock. */
static int64_t open_until_s(const struct options *o, const char *list_path)
{
    static struct stat seen;
    static int64_t until_s;
    struct stat now;
    if (stat(list_path, &now) != 0)
        return 0;
    if (now.st_ino == seen.st_ino && memcmp(&now.st_ctim, &seen.st_ctim, sizeof now.st_ctim) == 0)
        return until_s;
    struct authority a;
    seen = now;
    until_s = 0;
    authority_open(&a, o, NEED_CA);
    for (const struct access_entry *e = NULL; (e = access_list_next(&a.list, ACCESS_INVITATION, e));)
        if (!access_list_revokes(&a.list, e->name) && strtoll(e->data, NULL, 10) > until_s)
            until_s = strtoll(e->data, NULL, 10);
    authority_close(&a);
    return until_s;
}

int cmd_serve(const struct options *o)
{
    struct authority a;
    (void)signal(SIGTERM, stop); /* A request in hand is finished first. */
    authority_open(&a, o, NEED_CA);
    struct cluster *c = cluster_open(&a, FOR_RECORD);
    const char *list_path = authority_path(&a, "authority.list");
    authority_close(&a);
    while (!is_stopping && time(NULL) < open_until_s(o, list_path)) {
        if (collect(c))
            answer_request(c, o);
        else
            (void)usleep(PAUSE_US);
    }
    cluster_close(c);
    return 0;
}
