#include "dns/zonefile/servers.h"

#include "base/hash.h"
#include "base/map.h"
#include "kv_error.h"

struct server_check {
    struct dns_contents *file;
    struct map names; /* Every name that exists, even without records, by hash64. Filled on first use. */
};

static int index_names(struct server_check *check)
{
    const struct dns_contents *c = check->file;
    int rc = KV_OK;
    for (size_t i = 0; rc == KV_OK && i < c->count; i++)
        for (struct bytes name = c->entries[i]->record.owner;
             rc == KV_OK && name.len > c->zone_len && !map_get(&check->names, hash64(name));
             name = dns_name_parent(name))
            rc = map_set(&check->names, hash64(name), check);
    return rc;
}

/* Replaces a name that does not exist with the wildcard that would answer for it (RFC 4592, section 3.3.1). */
static int apply_wildcard(struct server_check *check, struct bytes *name, uint8_t wildcard[DNS_NAME_MAX])
{
    if (dns_contents_first(check->file, *name, 0))
        return KV_OK;
    int rc = map_count(&check->names) > 0 ? KV_OK : index_names(check);
    struct bytes encloser = *name;
    while (encloser.len > check->file->zone_len && !map_get(&check->names, hash64(encloser)))
        encloser = dns_name_parent(encloser);
    if (encloser.len < name->len) {
        wildcard[0] = 1;
        wildcard[1] = '*';
        memcpy(wildcard + 2, encloser.data, encloser.len);
        *name = bytes_of(wildcard, encloser.len + 2);
    }
    return rc;
}

static int check_server(struct server_check *check, const struct dns_entry *ns)
{
    struct dns_contents *c = check->file;
    uint8_t lower[DNS_NAME_MAX], wildcard[DNS_NAME_MAX];
    char text[DNS_NAME_TEXT_MAX];
    struct bytes server =
        bytes_of(memcpy(lower, ns->record.data.data, ns->record.data.len), ns->record.data.len);
    dns_name_lower(lower, server.len);
    dns_name_print(server, text);
    if (!dns_name_within(server, bytes_of(c->zone, c->zone_len)))
        return KV_OK;
    const struct dns_entry *occluder = dns_contents_occluder(c, server, 0);
    if (occluder) {
        if (occluder->record.type == DNS_DNAME)
            dns_contents_fail(c, ns, "the name server %s is below a DNAME, which hides its address", text);
        return KV_OK;
    }
    int rc = apply_wildcard(check, &server, wildcard);
    if (dns_contents_first(c, server, DNS_CNAME))
        dns_contents_fail(c, ns, "the name server %s is a CNAME; name the CNAME's target in the NS record",
                          text);
    /* Only a warning, because kvcli dns zone add creates such zones, and their exports must be importable. */
    else if (!dns_contents_first(c, server, DNS_A) && !dns_contents_first(c, server, DNS_AAAA))
        dns_contents_warn(c, ns, "the name server %s has no A or AAAA record in this file", text);
    return rc;
}

int dns_contents_check_servers(struct dns_contents *c)
{
    struct server_check check = {.file = c};
    int rc = KV_OK;
    for (size_t i = 0; rc == KV_OK && i < c->count; i++) {
        const struct dns_entry *e = c->entries[i];
        if (e->record.type == DNS_NS && e->record.owner.len == c->zone_len)
            rc = check_server(&check, e);
    }
    map_deinit(&check.names);
    return rc;
}
