#include "dns/server/access.h"

#include <errno.h>
#include <stdio.h>

#include "dns/server/kvdns.h"
#include "app/address.h"
#include "app/file.h"
#include "app/typed.h"
#include "kv_error.h"
#include "net/tls/readers.h"

#define FILE_BYTES_MAX (4U << 20)
#define PROBLEM_BYTES  (DNS_NAME_TEXT_MAX + 100)
#define CHANGES_LOGGED 8U

/* ---- files ---- */

/* Reads a file as UTF-8, and ends every line with a line feed. Returns the problem, or NULL. */
static const char *read_text(const char *path, struct buf *out)
{
    struct typed text;
    FILE *file = file_open(path);
    if (!file)
        return strerror(errno);
    int rc = KV_OK;
    typed_init(&text, file);
    for (const char *line; rc == KV_OK && out->len < FILE_BYTES_MAX && (line = typed_line(&text));)
        rc = buf_printf(out, "%s\n", line);
    const char *problem = text.problem;
    typed_deinit(&text);
    (void)fclose(file);
    if (problem)
        return problem;
    return rc ? kv_error_text(rc) : out->len >= FILE_BYTES_MAX ? "the file is larger than 4 MiB" : NULL;
}

static int load_keys(const char *path, struct tsig_keys *keys, char *why, size_t why_size)
{
    char detail[PROBLEM_BYTES];
    struct buf text = {0};
    const char *problem = read_text(path, &text);
    if (!problem && readers_others(path, detail, sizeof detail))
        problem = "other users can read the file; restrict it with chmod 600";
    if (!problem && tsig_keys_parse(buf_bytes(&text), keys, detail, sizeof detail) != KV_OK)
        problem = detail;
    buf_deinit(&text);
    if (problem)
        (void)snprintf(why, why_size, "--update-keys: %s: %s", path, problem);
    return problem ? KV_E_INVALID : KV_OK;
}

static int load_policy(const char *path, struct dns_policy *policy, char *why, size_t why_size)
{
    char detail[PROBLEM_BYTES];
    struct buf text = {0};
    const char *problem = read_text(path, &text);
    int rc = problem ? KV_E_INVALID : KV_OK;
    if (problem)
        (void)snprintf(why, why_size, "--update-policy: %s: %s", path, problem);
    for (size_t at = 0, number = 1; rc == KV_OK && at < text.len; number++) {
        const uint8_t *line = text.data + at, *end = memchr(line, '\n', text.len - at);
        rc = dns_policy_add(policy, bytes_of(line, (size_t)(end - line)), detail, sizeof detail);
        if (rc != KV_OK)
            (void)snprintf(why, why_size, "--update-policy: %s: line %zu: %s", path, number,
                           rc == KV_E_INVALID ? detail : kv_error_text(rc));
        at += (size_t)(end - line) + 1;
    }
    buf_deinit(&text);
    return rc;
}

int access_load(struct dns_access *access, const struct dns_options *o, char *why, size_t why_size)
{
    struct dns_access fresh = {0};
    int rc = o->update_keys ? load_keys(o->update_keys, &fresh.keys, why, why_size) : KV_OK;
    if (rc == KV_OK && o->update_policy)
        rc = load_policy(o->update_policy, &fresh.policy, why, why_size);
    if (rc == KV_OK) {
        struct dns_policy old = access->policy;
        access->policy = fresh.policy;
        fresh.policy = old;
        tsig_keys_replace(&access->keys, &fresh.keys);
    }
    access_deinit(&fresh);
    return rc;
}

void access_deinit(struct dns_access *access)
{
    tsig_keys_deinit(&access->keys);
    dns_policy_deinit(&access->policy);
}

static void warn_of_key(const struct server *s, struct bytes key, const char *event, const char *text)
{
    char name[DNS_NAME_TEXT_MAX];
    dns_name_print(key, name);
    log_line(&s->log, LOG_WARN, "event=%s key=\"%s\" text=\"%s\"", event, name, text);
}

static bool has_grant(const struct dns_policy *policy, struct bytes key)
{
    for (size_t i = 0; i < dns_policy_count(policy); i++)
        if (bytes_eq(dns_policy_key(policy, i), key))
            return true;
    return false;
}

/* A grant for an unknown key is no error. Otherwise, removing a key from its file alone would fail and leave it valid. */
void access_warn(const struct server *s)
{
    const struct dns_access *access = s->access;
    for (const struct tsig_key *key = access->keys.active; key; key = key->next) {
        struct bytes name = bytes_of(key->name, key->name_len);
        if (tsig_keys_find(&access->keys, name) != key)
            warn_of_key(s, name, "repeated_key",
                        "only the first TSIG key with this name counts; give each TSIG key its own name");
        if (strcmp(key->algorithm->digest, "md5") == 0)
            warn_of_key(s, name, "weak_key",
                        "hmac-md5 is deprecated; replace the key with an hmac-sha256 key");
        if (s->o->update_policy && !has_grant(&access->policy, name))
            warn_of_key(s, name, "unused_key",
                        "the policy has no line for this key, so the key can do nothing");
    }
    for (size_t i = 0; i < dns_policy_count(&access->policy); i++)
        if (!tsig_keys_find(&access->keys, dns_policy_key(&access->policy, i)))
            warn_of_key(s, dns_policy_key(&access->policy, i), "unknown_key",
                        "the policy names a key that is not in the key file");
}

void access_reload(struct server *s)
{
    char why[2 * PROBLEM_BYTES];
    if (!s->o->update_keys) {
        log_line(&s->log, LOG_INFO,
                 "event=sighup text=\"no TSIG keys were reloaded, because there is no --update-keys file\"");
    } else if (access_load(s->access, s->o, why, sizeof why) != KV_OK) {
        log_line(&s->log, LOG_WARN,
                 "event=reload_failed text=\"%s; the previous keys and policy stay in use\"", why);
    } else {
        access_warn(s);
        log_line(&s->log, LOG_INFO, "event=sighup text=\"reloaded the TSIG keys%s\"",
                 s->o->update_policy ? " and the policy" : "");
    }
}

/* ---- decisions ---- */

/* The fields that every line about a request has. The key is empty if the request is not signed. */
struct requester {
    char client[ADDRESS_TEXT_MAX], key[DNS_NAME_TEXT_MAX], zone[DNS_NAME_TEXT_MAX];
};

#define REQUESTER "client=%s key=\"%s\" zone=\"%s\""

static struct requester requester_of(const struct sockaddr *from, const struct dns_question *q,
                                     const struct tsig *tsig)
{
    struct requester who = {0};
    (void)address_text(from, who.client);
    if (tsig->name_len)
        dns_name_print(bytes_of(tsig->name, tsig->name_len), who.key);
    if (q->name_len)
        dns_name_print(dns_question_name(q), who.zone);
    return who;
}

static const char *signature_problem(const struct tsig *tsig)
{
    switch (tsig->error) {
    case DNS_BADKEY: return "no key has this name and algorithm";
    case DNS_BADTIME: return "the clocks of the client and the server differ too much";
    case TSIG_BADSIG: return "the signature does not match the key's secret";
    case TSIG_BADTRUNC: return "the MAC is shorter than the key's algorithm allows";
    default: return "the signature is malformed";
    }
}

unsigned access_check_signature(struct server *s, const struct sockaddr *from, struct bytes in,
                                const struct dns_question *q, struct tsig *out)
{
    unsigned rcode = tsig_check(&s->access->keys, in, q, server_now_ms() / 1000, out);
    if (rcode == DNS_NOERROR)
        return rcode;
    struct requester who = requester_of(from, q, out);
    log_rated(&s->log, &s->access->bad_signatures, uv_now(s->loop) * 1000, LOG_WARN,
              "event=bad_signature " REQUESTER " reason=\"%s\"", who.client, who.key, who.zone,
              signature_problem(out));
    if (rcode == DNS_FORMERR)
        *out = (struct tsig){0}; /* the response to a malformed signature is not signed */
    return rcode;
}

static bool key_may(const struct server *s, const struct tsig *tsig, enum dns_action action,
                    const struct dns_question *q)
{
    return !s->o->update_policy || dns_policy_allows(&s->access->policy, bytes_of(tsig->name, tsig->name_len),
                                                     action, dns_question_name(q));
}

static bool is_trusted_address(const struct server *s, const struct sockaddr *from)
{
    for (uint32_t i = 0; i < s->o->secondary_count; i++)
        if (address_same_host((const struct sockaddr *)&s->o->secondaries[i], from))
            return true;
    return !s->o->secure && address_is_loopback(from);
}

bool access_may_transfer(struct server *s, const struct sockaddr *from, const struct dns_question *q,
                         const struct tsig *tsig)
{
    struct requester who = requester_of(from, q, tsig);
    uint64_t now_us = uv_now(s->loop) * 1000;
    bool allowed = tsig->key ? key_may(s, tsig, DNS_ACTION_TRANSFER, q) : is_trusted_address(s, from);
    if (!allowed)
        log_rated(&s->log, &s->access->refused_transfers, now_us, LOG_WARN,
                  "event=transfer_refused " REQUESTER " reason=\"%s\"", who.client, who.key, who.zone,
                  tsig->key ? "the policy does not let this key transfer this zone"
                            : "the request is not signed, and the client is not listed in --secondary");
    return allowed;
}

/* Iterates over the update section of a message. */
struct changes {
    struct bytes message;
    size_t at;
    unsigned left;
};

static struct changes changes_of(struct bytes in, const struct dns_question *q)
{
    struct changes changes = {in, DNS_HEADER_BYTES + q->name_len + 4U, be16_get(in.data + 8)};
    struct dns_wire_record prerequisite;
    for (unsigned i = be16_get(in.data + 6); i > 0; i--)
        (void)dns_wire_record_read(in, &changes.at,
                                   &prerequisite); /* dns_question_read has checked the records */
    return changes;
}

static bool next_change(struct changes *changes, struct dns_wire_record *out)
{
    if (changes->left == 0 || !dns_wire_record_read(changes->message, &changes->at, out))
        return false;
    changes->left--;
    dns_name_lower(out->owner, out->owner_len);
    return true;
}

static void describe_change(const struct dns_wire_record *change, struct buf *out)
{
    char owner[DNS_NAME_TEXT_MAX], type[DNS_RRTYPE_TEXT_MAX];
    dns_name_print(bytes_of(change->owner, change->owner_len), owner);
    (void)buf_printf(out, "%s %s %s", change->class == DNS_CLASS_IN ? "add" : "delete", owner,
                     change->type == DNS_ANY ? "ANY" : dns_rrtype_name(change->type, type));
}

/* Returns the reason for a refusal, or NULL. `text` holds the reason if it has to be composed. */
static const char *update_problem(const struct server *s, const struct sockaddr *from, struct bytes in,
                                  const struct dns_question *q, const struct tsig *tsig, struct buf *text)
{
    struct dns_wire_record change;
    if (!tsig->key)
        return !s->o->update_keys && !s->o->secure && address_is_loopback(from) ? NULL
                                                                                : "the update is not signed";
    if (!key_may(s, tsig, DNS_ACTION_UPDATE, q))
        return "the policy does not let this key update this zone";
    for (struct changes changes = changes_of(in, q); s->o->update_policy && next_change(&changes, &change);) {
        if (dns_policy_allows_change(&s->access->policy, bytes_of(tsig->name, tsig->name_len),
                                     dns_question_name(q), bytes_of(change.owner, change.owner_len),
                                     change.type))
            continue;
        (void)buf_printf(text, "the policy does not let this key ");
        describe_change(&change, text);
        return text->len ? (const char *)text->data : "the policy forbids a change";
    }
    return NULL;
}

bool access_may_update(struct server *s, const struct sockaddr *from, struct bytes in,
                       const struct dns_question *q, const struct tsig *tsig)
{
    struct buf text = {0};
    const char *problem = update_problem(s, from, in, q, tsig, &text);
    if (!problem)
        return true;
    struct requester who = requester_of(from, q, tsig);
    log_rated(&s->log, &s->access->refused_updates, uv_now(s->loop) * 1000, LOG_WARN,
              "event=update_refused " REQUESTER " reason=\"%s\"", who.client, who.key, who.zone, problem);
    buf_deinit(&text);
    return false;
}

void access_log_update(const struct server *s, const struct sockaddr *from, struct bytes in,
                       const struct dns_question *q, const struct tsig *tsig, unsigned rcode)
{
    struct requester who = requester_of(from, q, tsig);
    struct changes changes = changes_of(in, q);
    struct dns_wire_record change;
    struct buf text = {0};
    for (unsigned i = 0; i < CHANGES_LOGGED && next_change(&changes, &change); i++) {
        (void)buf_printf(&text, "%s", i ? ", " : "");
        describe_change(&change, &text);
    }
    if (changes.left)
        (void)buf_printf(&text, ", and %u more", changes.left);
    log_line(&s->log, LOG_INFO, "event=update " REQUESTER " result=%s changes=\"%s\"", who.client, who.key,
             who.zone, metrics_rcode_name(rcode), text.len ? (const char *)text.data : "");
    buf_deinit(&text);
}
