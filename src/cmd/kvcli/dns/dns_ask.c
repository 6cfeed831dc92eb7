/* Asks the servers for the records of a name whose zone may be unreadable (dns/zone/excerpt.h). */
#include <sys/random.h>
#include <unistd.h>

#include "cmd/kvcli/dns/dns.h"
#include "dns/zone/excerpt.h"
#include "dns/zone/layout.h"

#define PATIENCE_MS 2000u /* No server may be running. A longer --timeout extends the wait. */
#define POLL_US     20000u

static int exchange(struct cli *cli, struct bytes question_key, struct bytes excerpt_key, struct bytes name,
                    struct kv_result *reply)
{
    struct kv_request get = cli_request(cli), put = get;
    put.ttl_ms = DNS_EXCERPT_TTL_MS;
    int rc = kv_put_wait(cli->kv, question_key.data, question_key.len, name.data, name.len, &put, reply);
    if (rc != KV_OK)
        return rc;
    uint64_t deadline_ms = cli_now_ms() + (cli->timeout_ms > PATIENCE_MS ? cli->timeout_ms : PATIENCE_MS);
    do {
        usleep(POLL_US);
        rc = kv_get_wait(cli->kv, excerpt_key.data, excerpt_key.len, &get, reply);
    } while (rc != KV_OK && cli_now_ms() < deadline_ms);
    return rc;
}

/* Returns whether a server has answered. Its excerpt, which may be empty, is then in w->zones. */
static bool ask(struct dns_work *w, struct bytes name)
{
    struct buf question_key = {0}, excerpt_key = {0};
    struct kv_result reply;
    uint64_t id;
    bool answered =
        getrandom(&id, sizeof id, 0) == sizeof id && dns_question_key(id, &question_key) == KV_OK &&
        dns_excerpt_key(buf_bytes(&question_key), &excerpt_key) == KV_OK &&
        exchange(w->cli, buf_bytes(&question_key), buf_bytes(&excerpt_key), name, &reply) == KV_OK &&
        dns_excerpt_apply(&w->zones, bytes_of(reply.value, reply.value_len)) == KV_OK;
    buf_deinit(&question_key);
    buf_deinit(&excerpt_key);
    return answered;
}

bool dns_work_ask_servers(struct dns_work *w, struct bytes name)
{
    w->zone = ask(w, name) ? dns_zones_find(&w->zones, name) : NULL;
    return w->zone != NULL;
}

enum dns_soa dns_work_find_soa(struct dns_work *w)
{
    if (dns_zone_soa(w->zone))
        return DNS_SOA_LISTED;
    if (w->incomplete && !ask(w, dns_node_name(w->zone->apex)))
        return DNS_SOA_UNKNOWN;
    return dns_zone_soa(w->zone) ? DNS_SOA_AT_SERVERS : DNS_SOA_ABSENT;
}
