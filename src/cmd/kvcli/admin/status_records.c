/* See status_records.h. */
#include "cmd/kvcli/admin/status_records.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "app/keys.h"
#include "client/client.h"
#include "kv_datacenter.h"

void status_records_print_cluster(const struct kv_status *s)
{
    uint32_t replicas = 0;
    for (uint32_t i = 0; s->datacenters && i < s->datacenters->count; i++)
        replicas += s->datacenters->list[i].replicas;
    printf("cluster\t%s\nreplicas\t%u\n", s->cluster, replicas);
}

/* Nodes send a change as the words "KIND OPERAND...", and a join as "join NAME ADDRESS ...". */
void status_records_print_changes(const struct kv_status *s)
{
    for (uint32_t i = 0; i < s->queue_count; i++) {
        char kind[32] = "", name[NAME_MAX_BYTES + 1] = "", address[320] = "";
        (void)sscanf(s->queue[i], "%31s %31s %319s", kind, name, address);
        bool of_cluster = strcmp(kind, "replication") == 0 || strcmp(kind, "retire") == 0 ||
                          strcmp(kind, "rename") == 0 || strcmp(kind, "recover") == 0;
        printf("change\t%u\t%s\t%s\t%s\n", i + 1, kind, of_cluster ? "" : name,
               strcmp(kind, "join") == 0 ? address : "");
    }
}

/* The message may quote a path or a node's text, which must not begin another field or record. */
void status_records_print_error(const char *code, const char *message)
{
    printf("error\t%s\t", code);
    for (; *message; message++)
        putchar(iscntrl((unsigned char)*message) ? ' ' : *message);
    putchar('\n');
}

const char *status_records_error_code(const struct kv_status *s)
{
    switch (client_cause_of(s)->tls) {
    case TLS_FAILURE_OWN_REVOKED: return "certificate_revoked";
    case TLS_FAILURE_OWN_EXPIRED: return "certificate_expired";
    case TLS_FAILURE_OWN_REJECTED: return "certificate_rejected";
    case TLS_FAILURE_PEER_EXPIRED: return "peer_expired";
    case TLS_FAILURE_PEER_UNTRUSTED: return "peer_untrusted";
    case TLS_FAILURE_HANDSHAKE: return "tls_refused";
    case TLS_FAILURE_NONE: break;
    }
    /* Only certificates carry roles, so a node has no other reason to deny a status to a client without one. */
    return s->status == KV_E_NOT_PERMITTED && !keys_dir() ? "tls_required" : kv_error_word(s->status);
}
