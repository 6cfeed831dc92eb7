#include "cmd/kvcerts/register.h"

#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "base/number.h"
#include "model/access/exchange.h"

/* A revocation of a machine also covers the next serial numbers of its sequences. */
#define SERIALS_AHEAD 32u

static const char *const MACHINE_SUFFIXES[] = {"", GATEWAY_SUFFIX, ADMIN_SUFFIX, INVITATION_SUFFIX, NULL};

struct key_pair new_key_pair(void)
{
    struct buf private_key = {0}, public_key = {0};
    if (!ca_make_key(&private_key, &public_key))
        die("cannot create a private key: %s", ca_error());
    return (struct key_pair){text_from(&private_key), text_from(&public_key)};
}

const char *client_uri(const char *role, const char *prefix)
{
    return text("gureum:client:%s:%s", role, prefix);
}

int64_t end_after_days(const struct authority *a, uint32_t days)
{
    return days ? time(NULL) + days * DAY_S : ca_end_s(a->ca);
}

const char *register_machine_of(const struct authority *a, const char *name)
{
    for (const char *const *suffix = MACHINE_SUFFIXES; *suffix; suffix++) {
        if (strlen(name) <= strlen(*suffix))
            continue;
        size_t len = strlen(name) - strlen(*suffix);
        const char *machine = text_of(bytes_of(name, len));
        if (strcmp(name + len, *suffix) == 0 && *authority_get(a, ACCESS_MACHINE, machine))
            return machine;
    }
    return NULL;
}

/* ---- Issuing ---- */

/* Returns the serial number that lies `ahead` behind the last one of this name that was issued or revoked. */
static const char *serial_in_sequence(const struct authority *a, const char *name, uint32_t ahead)
{
    char prefix[SERIAL_PREFIX_DIGITS + 1];
    uint64_t last = 0;
    if (!ca_serial_prefix(bytes_str(a->key), name, prefix))
        die("cannot derive a serial number: %s", ca_error());
    for (uint32_t i = 0; i < a->list.count; i++)
        if (bytes_starts_with(bytes_str(a->list.entries[i].name), bytes_str(prefix)))
            last = max_u64(last, strtoul(a->list.entries[i].name + SERIAL_PREFIX_DIGITS, NULL, 16));
    if (ahead == 1 && last + SERIALS_AHEAD >= SERIAL_COUNTER_MAX)
        die("the serial numbers for %s are used up; give the machine another name", name);
    return text("%s%08X", prefix, (unsigned)min_u64(last + ahead, SERIAL_COUNTER_MAX));
}

const char *sign_certificate(const struct authority *a, struct ca_order order)
{
    struct buf certificate = {0};
    if (ca_end_s(a->ca) <= time(NULL))
        die("the certificate authority in %s expired on %s; if this machine's clock is right, replace the CA",
            a->o->dir, date_text("%F", ca_end_s(a->ca)));
    if (!ca_issue(a->ca, &order, &certificate))
        die("cannot issue the certificate of %s: %s", order.name, ca_error());
    return text_from(&certificate);
}

const char *register_issue(struct authority *a, struct ca_order order)
{
    struct certificate issued;
    order.serial = register_machine_of(a, order.name) ? serial_in_sequence(a, order.name, 1) : NULL;
    const char *pem = sign_certificate(a, order);
    if (!certificate_read(bytes_str(pem), &issued))
        die("cannot read the new certificate of %s: %s", order.name, ca_error());
    authority_set(a, ACCESS_ISSUED, issued.serial, order.name);
    return pem;
}

void write_credentials(const char *dir, const char *authorities, const char *certificate,
                       const char *private_key)
{
    make_directory(dir);
    write_file(text("%s/authority.pem", dir), authorities, 0644);
    write_file(text("%s/cert.pem", dir), certificate, 0600);
    if (private_key)
        write_file(text("%s/key.pem", dir), private_key, 0600);
    else
        (void)unlink(text("%s/key.pem", dir)); /* It belongs to an earlier certificate. */
}

/* ---- Revoking ---- */

static const char *serials_of(const struct authority *a, const char *name, bool only_valid, uint32_t *count)
{
    struct buf serials = {0};
    *count = 0;
    for (const struct access_entry *e = NULL; (e = access_list_next(&a->list, ACCESS_ISSUED, e));)
        if (strcmp(e->data, name) == 0 && !(only_valid && access_list_revokes(&a->list, e->name)))
            must(buf_printf(&serials, "%s%s", (*count)++ ? " " : "", e->name));
    return text_from(&serials);
}

uint32_t register_count(const struct authority *a, const char *name)
{
    uint32_t count;
    (void)serials_of(a, name, false, &count);
    return count;
}

uint32_t register_count_valid(const struct authority *a, const char *name)
{
    uint32_t count;
    (void)serials_of(a, name, true, &count);
    return count;
}

static const char *revocation_time(void)
{
    return date_text("%y%m%d%H%M%SZ", time(NULL));
}

void register_revoke_serial(struct authority *a, const char *serial)
{
    if (!access_list_revokes(&a->list, serial))
        authority_set(a, ACCESS_REVOKED, serial, revocation_time());
}

const char *register_revoke_name(struct authority *a, const char *name)
{
    uint32_t count;
    const char *serials = serials_of(a, name, false, &count);
    for (const char *rest = serials; *rest; rest = words_rest(rest))
        register_revoke_serial(a, words_first(rest));
    if (*authority_get(a, ACCESS_PAIRED, name)) {
        authority_set(a, ACCESS_USER, name, "");
        authority_set(a, ACCESS_PAIRED, name, "");
    }
    return serials;
}

void register_revoke_machine(struct authority *a, const char *machine)
{
    for (const char *const *suffix = MACHINE_SUFFIXES; *suffix; suffix++) {
        const char *name = text("%s%s", machine, *suffix);
        authority_set(a, ACCESS_THROUGH, serial_in_sequence(a, name, SERIALS_AHEAD), revocation_time());
        (void)register_revoke_name(a, name);
    }
    authority_set(a, ACCESS_MACHINE, machine, "");
}
