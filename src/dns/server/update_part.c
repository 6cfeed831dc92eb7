#include "dns/server/update_part.h"

#include <sys/random.h>

#include "dns/server/source.h"
#include "kv_error.h"

int update_part_add(struct server *s, const struct dns_wish *wish, struct dns_change *change)
{
    char name[DNS_NAME_TEXT_MAX];
    change->ignored_soa = false;
    int rc = dns_wish_apply(wish, change);
    if (change->ignored_soa) {
        dns_name_print(dns_node_name(change->zone->apex), name);
        log_line(&s->log, LOG_WARN,
                 "event=serial_ignored zone=%s serial=%u current=%u text=\"the SOA record of an update is "
                 "ignored, because its serial is not greater\"",
                 name, change->ignored_serial, dns_zone_serial(change->zone));
    }
    return rc;
}

int update_part_write(struct server *s, const struct dns_change *change, struct buf *part)
{
    uint64_t origin;
    if (!dns_change_is_any(change))
        return KV_E_NOT_FOUND;
    if (getrandom(&origin, sizeof origin, 0) != sizeof origin)
        return KV_E_IO;
    uint64_t cluster_ms = kv_time_ms(s->kv); /* A tag with a wrong time costs only a read. */
    struct dns_tag tag = dns_zone_next_tag(change->zone, cluster_ms ? cluster_ms : server_now_ms(), origin);
    buf_clear(part);
    return dns_change_write(change, tag, part);
}

int update_part_put(struct server *s, struct bytes part, kv_result_fn done, void *arg)
{
    struct dns_part parsed;
    struct buf key = {0};
    int rc = dns_part_read(part, &parsed);
    if (rc == KV_OK)
        rc = dns_part_key(parsed.zone, dns_part_tag(&parsed, 0), &key);
    if (rc == KV_OK)
        rc = kv_put(s->kv, key.data, key.len, part.data, part.len, NULL, done, arg);
    buf_deinit(&key);
    return rc;
}

unsigned update_part_finish(struct server *s, struct bytes part, const struct kv_result *put)
{
    if (put->status != KV_OK) {
        log_line(&s->log, LOG_WARN, "event=not_updated text=\"%s\"", put->message);
        return DNS_SERVFAIL;
    }
    source_withdraw(s, part);
    source_apply(s, part);
    return DNS_NOERROR;
}
