/* kvcli dump --format redis: turns the rows of a sweep into commands for redis-cli --pipe, and lists what Redis cannot hold. */
#ifndef CMD_KVCLI_EXPORT_EXPORT_H
#define CMD_KVCLI_EXPORT_EXPORT_H

#include "cmd/kvcli/data/sweep.h"
#include "cmd/kvcli/export/command_pipe.h"

struct redis_export {
    struct command_pipe pipe;
    uint32_t database;    /* The one that the commands have selected. */
    uint64_t omitted;     /* The keys and DNS zones that have been listed. */
    struct buf zone_keys; /* As in struct dns_listing. */
};

void export_begin(struct redis_export *e);

/* Takes a row that has a value. `now_ms` is the cluster's time. */
void export_row(struct redis_export *e, const struct sweep_row *row, uint64_t now_ms);

/* Ends the output. `has_all_rows` and `exit` describe the sweep, and the result is the exit status of the whole dump. Unless the
 * output holds everything, its last command makes redis-cli fail, because a pipeline has only the status of its last program. */
int export_end(struct redis_export *e, struct cli *cli, bool has_all_rows, int exit);

#endif
