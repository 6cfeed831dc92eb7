/* See leftovers.h. */
#include "cmd/kvcli/backup/leftovers.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "app/human.h"
#include "app/stop.h"
#include "base/failure.h"
#include "cmd/kvcli/key.h"
#include "dns/zone/layout.h"
#include "model/key.h"

static void give_up(struct leftovers *l, const char *why)
{
    l->state = LEFTOVERS_UNKNOWN;
    (void)snprintf(l->why, sizeof l->why, "%.*s", failure_cause_len(why), why);
}

static bool counts(const struct leftovers *l, const struct archive_row *row)
{
    return !row->expires_ms || row->expires_ms > l->begun_ms;
}

static size_t late_count(const struct leftovers *l)
{
    return l->late.len / sizeof(uint64_t);
}

void leftovers_note(struct leftovers *l, const struct archive_row *row)
{
    uint64_t token = key_token(row->key);
    if (token >= l->highest)
        l->highest = token;
    else if (late_count(l) == LEFTOVERS_LATE_MAX)
        give_up(l, "transactions created too many keys during the backup");
    else if (counts(l, row) && buf_append(&l->late, bytes_of(&token, sizeof token)) != KV_OK)
        give_up(l, kv_error_text(KV_E_NO_MEMORY));
}

static int by_token(const void *a, const void *b)
{
    uint64_t first = *(const uint64_t *)a, second = *(const uint64_t *)b;
    return (first > second) - (first < second);
}

static bool next_row(struct leftovers *l, struct archive_row *row)
{
    while (!archive_next(&l->part, row)) {
        if (l->parts_read == l->last_part)
            return false;
        archive_part_deinit(&l->part);
        l->part = (struct archive_part){0};
        if (archive_read(l->dir, ++l->parts_read, &l->part) != KV_OK) {
            give_up(l, "the backup cannot be read again");
            return false;
        }
    }
    return true;
}

/* The tokens of successive calls do not decrease. */
static bool backup_has(struct leftovers *l, uint64_t token)
{
    struct archive_row row;
    while (l->highest < token && next_row(l, &row)) {
        uint64_t next = key_token(row.key);
        if (next >= l->highest) {
            l->highest = next;
            l->has_row = counts(l, &row);
        }
    }
    return (l->has_row && l->highest == token) ||
           (l->late.len && bsearch(&token, l->late.data, late_count(l), sizeof token, by_token));
}

static void compare_key(struct leftovers *l, struct bytes key)
{
    /* A zone is restored as a new change, so its keys never equal those of the backup. */
    if (dns_key_parse(key).kind != DNS_KEY_FOREIGN || backup_has(l, key_token(key)) ||
        l->state != LEFTOVERS_COMPARING)
        return;
    if (++l->count > LEFTOVERS_NAMED_MAX)
        return;
    if (l->count > 1)
        (void)buf_printf(&l->names, ", ");
    (void)key_print(key, false, &l->names);
}

void leftovers_compare(struct leftovers *l, const struct kv_scan_page *page)
{
    if (l->state == LEFTOVERS_NOTING) {
        l->state = LEFTOVERS_COMPARING;
        l->highest = 0;
        if (l->late.len)
            qsort(l->late.data, late_count(l), sizeof(uint64_t), by_token);
    }
    if (page->status != KV_OK) {
        give_up(l, page->message);
        return;
    }
    for (uint32_t i = 0; i < page->count && l->state == LEFTOVERS_COMPARING; i++)
        compare_key(l, bytes_of(page->entries[i].key, page->entries[i].key_len));
    if (!page->complete)
        give_up(l, "too many replicas are down to list every key");
    else if (buf_set(&l->after_key, bytes_of(page->next.key, page->next.key_len)) != KV_OK)
        give_up(l, kv_error_text(KV_E_NO_MEMORY));
    else if (page->done && l->state == LEFTOVERS_COMPARING)
        l->state = LEFTOVERS_COUNTED;
    l->after = (struct kv_cursor){page->next.token, l->after_key.data, l->after_key.len};
}

static void on_page(const struct kv_scan_page *page, void *arg)
{
    leftovers_compare(arg, page);
}

void leftovers_count(struct leftovers *l, struct kv *kv, struct bytes prefix,
                     const struct kv_request *request)
{
    while (l->state == LEFTOVERS_NOTING || l->state == LEFTOVERS_COMPARING) {
        if (stop_signal())
            give_up(l, "the search was interrupted");
        else if (kv_scan(kv, prefix.data, prefix.len, l->after, 0, request, on_page, l) != KV_OK)
            give_up(l, kv_reason());
        kv_wait(kv);
    }
}

void leftovers_report(const struct leftovers *l)
{
    if (l->count)
        (void)fprintf(
            stderr,
            "kvcli: warning: %" PRIu64 " %s that the backup lacks: %.*s%s\n"
            "kvcli: restore deletes nothing; remove unwanted keys with kvcli del, or empty the prefix with "
            "kvcli del --prefix and restore again\n",
            l->count, human_word(l->count, "key remains", "keys remain"), (int)l->names.len,
            l->names.len ? (const char *)l->names.data : "", l->count > LEFTOVERS_NAMED_MAX ? ", ..." : "");
    if (l->state == LEFTOVERS_UNKNOWN)
        (void)fprintf(stderr, "kvcli: warning: %s may remain that the backup lacks: %s\n",
                      l->count ? "further keys" : "keys", l->why);
}

void leftovers_deinit(struct leftovers *l)
{
    archive_part_deinit(&l->part);
    buf_deinit(&l->names);
    buf_deinit(&l->late);
    buf_deinit(&l->after_key);
}
