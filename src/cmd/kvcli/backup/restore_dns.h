/* Restores DNS zones. A zone remembers which records were removed, so putting its old keys back would restore nothing.
 * The zone of the backup is rebuilt in memory instead, and its differences from the cluster's are stored as a new change. */
#ifndef CMD_KVCLI_RESTORE_DNS_H
#define CMD_KVCLI_RESTORE_DNS_H

#include "base/map.h"
#include "cmd/kvcli/backup/archive.h"
#include "cmd/kvcli/kvcli.h"

struct restore_dns {
    struct map zones; /* by hash64 of the zone's name as text */
    bool lacks_rows;  /* Some rows of the backup were not read, so no zone is restored. */
    /* The zones' keys, by what became of their zone. */
    uint64_t restored, kept, skipped, failed;
};

enum restore_dns_claim {
    RESTORE_DNS_OTHER_KEY, /* The row is not part of a zone. */
    RESTORE_DNS_TAKEN,
    RESTORE_DNS_UNWANTED, /* `prefix` does not select the row's zone, whose keys begin with dns/ZONE/. */
    RESTORE_DNS_NO_MEMORY,
};

/* Keeps a copy of a row that belongs to a selected zone. */
enum restore_dns_claim restore_dns_take(struct restore_dns *d, const struct archive_row *row,
                                        struct bytes prefix);

/* Restores the zones and counts their keys. Prints each failure. */
void restore_dns_run(struct restore_dns *d, struct cli *cli);

void restore_dns_deinit(struct restore_dns *d);

#endif
