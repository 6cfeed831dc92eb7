#include "cmd/kvcli/backup/backup_dns.h"

#include "dns/zone/layout.h"

#define STAMP_COUNTER_BITS 16
#define CLOCK_SLACK_MS     2000u /* A base gets its version a moment before it can be read. */

static int add_base(struct cli *cli, struct bytes key, struct archive_part *part)
{
    struct kv_request request = cli_request(cli);
    struct kv_result result;
    struct buf final_key = {0};
    int rc = kv_get_wait(cli->kv, key.data, key.len, &request, &result);
    if (rc != KV_OK)
        return rc == KV_E_NOT_FOUND ? KV_OK : rc;
    rc = dns_final_base_key(dns_key_parse(key).zone, &final_key);
    if (rc == KV_OK)
        rc = archive_add(part, &(struct archive_row){.key = buf_bytes(&final_key),
                                                     .value = bytes_of(result.value, result.value_len)});
    buf_deinit(&final_key);
    return rc;
}

int backup_dns_add_final_bases(struct cli *cli, struct archive_part *part)
{
    struct kv_request request = {.timeout_ms = cli->timeout_ms, .via = cli->via};
    struct kv_scan_page page = {0};
    int rc = KV_OK;
    while (rc == KV_OK && !page.done) {
        rc =
            kv_scan_wait(cli->kv, DNS_BASE_PREFIX, sizeof DNS_BASE_PREFIX - 1, page.next, 0, &request, &page);
        for (uint32_t i = 0; rc == KV_OK && i < page.count; i++) {
            const struct kv_scan_entry *base = &page.entries[i];
            if ((base->stamp.hlc >> STAMP_COUNTER_BITS) + CLOCK_SLACK_MS >= part->begun_ms)
                rc = add_base(cli, bytes_of(base->key, base->key_len), part);
        }
    }
    return rc;
}
