/* Finds the keys that remain after `restore --replace` although the backup lacks them.
 *
 * A scan and a backup are both in token order, so one pass over each compares them, with one page and one part in memory. Only the
 * keys that transactions created during the backup are out of order. Their tokens are collected while they are restored. A token
 * has 64 bits, so it stands for its key. */
#ifndef CMD_KVCLI_LEFTOVERS_H
#define CMD_KVCLI_LEFTOVERS_H

#include "cmd/kvcli/backup/archive.h"
#include "kv.h"

#define LEFTOVERS_NAMED_MAX 5U
#define LEFTOVERS_LATE_MAX  (8U << 20) /* The keys that may be out of order. Each takes 8 bytes. */

enum leftovers_state {
    LEFTOVERS_NOTING,
    LEFTOVERS_COMPARING,
    LEFTOVERS_COUNTED,
    LEFTOVERS_UNKNOWN, /* `count` may be too low, for the reason `why`. */
};

/* The caller sets the first three fields, and zeroes the rest. */
struct leftovers {
    int dir;
    uint32_t last_part;
    uint64_t
        begun_ms; /* On the cluster's clock. The backup counts as lacking the rows that had expired by then. */
    enum leftovers_state state;
    uint64_t count;
    struct buf names; /* The first keys, as a list for people. */
    char why[200];
    /* Private. */
    struct buf late;  /* The tokens that are out of order. */
    uint64_t highest; /* The highest token of the current pass over the backup. */
    bool has_row;     /* A row that counts has that token. */
    uint32_t parts_read;
    struct archive_part part;
    struct buf after_key;
    struct kv_cursor after;
};

/* Takes every row of the backup, in the order of its files. */
void leftovers_note(struct leftovers *l, const struct archive_row *row);

/* Then takes the pages of a scan, in their order. */
void leftovers_compare(struct leftovers *l, const struct kv_scan_page *page);

/* Runs that scan on a handle from kv_connect. */
void leftovers_count(struct leftovers *l, struct kv *kv, struct bytes prefix,
                     const struct kv_request *request);

/* Warns on standard error if keys remain, or may remain. */
void leftovers_report(const struct leftovers *l);

void leftovers_deinit(struct leftovers *l);

#endif
