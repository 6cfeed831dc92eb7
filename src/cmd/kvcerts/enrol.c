/* enrol: the invited machine's side of an enrolment (enrolment.h). */
#include <stdio.h>
#include <unistd.h>

#include "app/os_clock.h"
#include "cmd/kvcerts/client_file.h"
#include "cmd/kvcerts/enrolment.h"
#include "cmd/kvcerts/register.h"
#include "kv_keys.h"
#include "net/tls/settings.h"

#define ASK_TIMEOUT_MS 2000u
#define PAUSE_US       100000u

struct enrolment {
    const char *invitation; /* The directory of its credentials. */
    const char *in_use;     /* The file of the node's present certificate, or NULL. */
    const char *machine, *password;
    struct key_pair keys[ENROLMENT_KEYS];
    const char *request, *grant;
    bool was_posted;     /* A member has taken the request. */
    const char *failure; /* Of the last member that has not. */
};

static const char *invitation_file(const struct enrolment *e, const char *name)
{
    return read_file(text("%s/%s", e->invitation, name));
}

static void make_request(struct enrolment *e, bool wants_admin)
{
    struct certificate invitation;
    struct buf request = {0};
    const char *certificate = invitation_file(e, "cert.pem");
    const char *suffix =
        certificate_read(bytes_str(certificate), &invitation) ? strrchr(invitation.who.name, '.') : NULL;
    if (!suffix || strcmp(suffix, INVITATION_SUFFIX) != 0)
        die("%s/cert.pem is not the certificate of an invitation", e->invitation);
    e->machine = text_of(bytes_of(invitation.who.name, (size_t)(suffix - invitation.who.name)));
    must(buf_printf(&request, ENROLMENT_FIRST_LINE "%s", certificate));
    struct certificate present;
    const char *pem = e->in_use ? read_file_if_any(e->in_use) : NULL;
    if (pem && certificate_read(bytes_str(pem), &present))
        must(buf_printf(&request, "since = %lld\n", (long long)present.begin_s));
    if (wants_admin) {
        e->password = new_password();
        must(buf_printf(&request, "user = %s\n",
                        user_line_of(text("%s" ADMIN_SUFFIX, e->machine), "admin", "", e->password)));
    }
    for (uint32_t i = 0; i < (wants_admin ? ENROLMENT_KEYS : KEY_OF_ADMIN); i++) {
        e->keys[i] = new_key_pair();
        must(buf_printf(&request, "%s", e->keys[i].public_key));
    }
    if (!key_sign(bytes_str(invitation_file(e, "key.pem")), &request))
        die("cannot sign with the key of the invitation: %s", ca_error());
    e->request = text_from(&request);
}

/* The authority's own machine needs no member, and so can found a cluster, or repair one whose certificates have expired. */
static void ask_locally(struct enrolment *e, const struct options *o)
{
    struct authority a;
    authority_open(&a, o, NEED_CA);
    struct cluster *c = cluster_begin(&a, FOR_RECORD);
    struct grant grant = enrolment_grant(&a, c, e->request);
    if (grant.invitation)
        register_revoke_serial(&a, grant.invitation);
    (void)cluster_commit(c, &a);
    e->grant = grant.text;
    cluster_close(c);
    authority_close(&a);
}

static void on_answer(const struct access_answer *answer, void *arg)
{
    struct enrolment *e = arg;
    if (answer->status != KV_OK || answer->reply.status != KV_OK) {
        e->failure = text("%s", answer->status ? answer->message : kv_error_text(answer->reply.status));
        return;
    }
    e->was_posted = true;
    if (answer->reply.text && (!e->grant || settings_find(e->grant, "refused").len))
        e->grant = text_of(blob_bytes(answer->reply.text));
}

/* The authority may reach only some of the members, so the request goes to every seed. */
static void ask_members(struct enrolment *e, const struct options *o)
{
    struct kv *kv;
    struct msg_access step = {.step = ACCESS_REQUEST, .text = blob_copy(bytes_str(e->request))};
    uint64_t until_us = os_clock_us(CLOCK_MONOTONIC) + o->timeout_s * UINT64_C(1000000);
    if (kv_connect(&(struct kv_options){.nodes = o->nodes, .cluster = o->cluster}, &kv) != KV_OK ||
        kv_use_keys(kv, e->invitation) != KV_OK)
        die("%s", kv_reason());
    while (!e->grant && !kv_certificate_revoked(kv) && os_clock_us(CLOCK_MONOTONIC) < until_us) {
        for (char *rest = text("%s", o->nodes), *seed; (seed = strsep(&rest, ","));)
            (void)kv_access(kv, &step, &(struct kv_request){.timeout_ms = ASK_TIMEOUT_MS, .via = seed},
                            on_answer, e);
        kv_wait(kv);
        if (!e->grant)
            (void)usleep(PAUSE_US);
    }
    if (!e->grant && kv_certificate_revoked(kv))
        e->grant = "refused = the invitation was used or revoked";
    kv_disconnect(kv);
    blob_unref(step.text);
    if (!e->grant && e->was_posted)
        die("the machine with the certificate authority has not answered within %u s. Start it with 'gureum "
            "up' there, "
            "and repeat this command",
            o->timeout_s);
    if (!e->grant)
        die("no member has taken the request for certificates: %s", e->failure ? e->failure : "no answer");
}

static const char *granted_certificate(const struct enrolment *e, enum enrolment_key which)
{
    struct bytes pem = pem_block(bytes_str(e->grant), "CERTIFICATE", which);
    if (!certificate_is_by(pem, bytes_str(invitation_file(e, "authority.pem"))) ||
        !certificate_has_key(pem, bytes_str(e->keys[which].private_key)))
        die("the answer to the request has no valid certificate for this machine's key");
    return text_of(pem);
}

static const char *granted_addresses(const struct enrolment *e)
{
    return text("cluster = %s\nnodes = %s\ngateways = %s\n", text_of(settings_find(e->grant, "cluster")),
                text_of(settings_find(e->grant, "nodes")), text_of(settings_find(e->grant, "gateways")));
}

int cmd_enrol(const struct options *o)
{
    struct enrolment e = {.invitation = o->words[0], .in_use = o->word_count > 1 ? o->words[1] : NULL};
    if (!o->out || (!o->local && !o->nodes))
        wrong("enrol needs --out, and either --nodes or --local");
    make_directory(o->out);
    make_request(&e, o->admin);
    (o->local ? ask_locally : ask_members)(&e, o);
    if (settings_find(e.grant, "remedy").len)
        die("%s; %s", text_of(settings_find(e.grant, "refused")), text_of(settings_find(e.grant, "remedy")));
    if (settings_find(e.grant, "refused").len)
        die("%s; write a new one on the first machine with: gureum invite %s",
            text_of(settings_find(e.grant, "refused")), e.machine);
    const char *authorities = invitation_file(&e, "authority.pem");
    for (enum enrolment_key key = KEY_OF_NODE; key <= KEY_OF_GATEWAY; key++)
        write_credentials(text("%s/%s", o->out, key == KEY_OF_NODE ? "node" : "gate"), authorities,
                          granted_certificate(&e, key), e.keys[key].private_key);
    if (!o->admin)
        return 0;
    struct client_file file = {.addresses = granted_addresses(&e),
                               .password = e.password,
                               .certificate = granted_certificate(&e, KEY_OF_ADMIN),
                               .private_key = e.keys[KEY_OF_ADMIN].private_key,
                               .authorities = authorities,
                               .crl = invitation_file(&e, "crl.pem")};
    write_file(text("%s/admin.client", o->out), client_file_text(&file), 0600);
    return 0;
}
