#include "cmd/kvcerts/enrolment.h"

#include <stdlib.h>
#include <time.h>

#include "cmd/kvcerts/client_file.h"
#include "cmd/kvcerts/register.h"
#include "net/tls/settings.h"
#include "net/tls/user_line.h"

static struct bytes public_key(const char *request, enum enrolment_key which)
{
    return pem_block(bytes_str(request), "PUBLIC KEY", which);
}

/* Returns NULL if the request comes from the holder of an open invitation. */
static const char *why_unauthentic(const struct authority *a, const char *request,
                                   struct certificate *invitation)
{
    struct bytes pem = pem_block(bytes_str(request), "CERTIFICATE", 0);
    if (!bytes_starts_with(bytes_str(request), bytes_str(ENROLMENT_FIRST_LINE)) ||
        !certificate_read(pem, invitation) || !ca_has_issued(a->ca, pem) ||
        !certificate_has_signed(pem, bytes_str(request)))
        return "the request is not signed with an invitation of this cluster";
    if (!*authority_get(a, ACCESS_INVITATION, invitation->serial))
        return "the certificate authority has no record of the invitation";
    if (access_list_revokes(&a->list, invitation->serial) || !register_machine_of(a, invitation->who.name))
        return "the invitation was used or revoked";
    return invitation->end_s <= time(NULL) ? "the invitation has expired" : NULL;
}

static bool is_well_formed(const char *request, const char *machine, const char *user_line)
{
    struct user_line user;
    if (!ca_is_public_key(public_key(request, KEY_OF_NODE)) ||
        !ca_is_public_key(public_key(request, KEY_OF_GATEWAY)))
        return false;
    return !*user_line ||
           (ca_is_public_key(public_key(request, KEY_OF_ADMIN)) && user_line_parse(user_line, &user) &&
            strcmp(user.who.name, text("%s" ADMIN_SUFFIX, machine)) == 0);
}

/* A survivor's data directory belongs to the old cluster, which would run beside the rebuilt one under the same name. */
static bool has_survived_rebuild(const struct authority *a, const char *request)
{
    const char *since = text_of(settings_find(request, "since"));
    return *since && strtoll(since, NULL, 10) <
                         strtoll(authority_get(a, ACCESS_REBUILT, ACCESS_REBUILT_NAME), NULL, 10);
}

static const char *issue(struct authority *a, struct ca_order order)
{
    const char *certificate = register_issue(a, order);
    write_credentials(authority_path(a, order.name), a->pem, certificate, NULL);
    return certificate;
}

struct grant enrolment_grant(struct authority *a, const struct cluster *c, const char *request)
{
    struct certificate invitation;
    const char *why = why_unauthentic(a, request, &invitation),
               *user_line = text_of(settings_find(request, "user"));
    const char *machine = why ? NULL : register_machine_of(a, invitation.who.name);
    if (!machine || !is_well_formed(request, machine, user_line))
        return (struct grant){.text = text("refused = %s\n", why ? why : "the request is malformed")};
    if (has_survived_rebuild(a, request))
        return (struct grant){
            .text = "refused = this machine has the data of the cluster from before it was rebuilt\n"
                    "remedy = nothing was changed. To delete that data, run 'gureum clean --force' here, "
                    "with --service for a service. Then join with the same invitation\n"};
    const char *terms = words_rest(authority_get(a, ACCESS_INVITATION, invitation.serial));
    uint32_t days = (uint32_t)strtoul(terms, NULL, 10);
    authority_set(a, ACCESS_MACHINE, machine, words_rest(terms));
    const char *node = issue(a, (struct ca_order){.name = machine,
                                                  .uri = MEMBER_URI,
                                                  .hosts = LOCAL_HOSTS,
                                                  .end_s = end_after_days(a, days),
                                                  .public_key = public_key(request, KEY_OF_NODE)});
    const char *gateway = issue(
        a, (struct ca_order){.name = text("%s" GATEWAY_SUFFIX, machine),
                             .uri = client_uri("write", ""),
                             .hosts = text(LOCAL_HOSTS " %s", authority_get(a, ACCESS_MACHINE, machine)),
                             .end_s = end_after_days(a, days),
                             .public_key = public_key(request, KEY_OF_GATEWAY)});
    const char *admin = "";
    if (*user_line) {
        (void)register_revoke_name(a,
                                   text("%s" ADMIN_SUFFIX, machine)); /* The new file replaces the old one. */
        admin = client_file_register(a, user_line, public_key(request, KEY_OF_ADMIN), days);
    }
    return (struct grant){.text =
                              text("%s%s%s%s", client_file_addresses(a, c, machine), node, gateway, admin),
                          .invitation = text("%s", invitation.serial),
                          .machine = machine};
}
