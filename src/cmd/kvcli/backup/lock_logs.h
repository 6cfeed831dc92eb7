/* Reads the lock logs of all nodes into a cut, and checks that no commit record can have escaped them. */
#ifndef CMD_KVCLI_LOCK_LOGS_H
#define CMD_KVCLI_LOCK_LOGS_H

#include "cmd/kvcli/backup/cut.h"
#include "cmd/kvcli/kvcli.h"

#define LOCK_LOGS_RINGS_MAX 64u

struct node_log;
struct ring;

struct lock_logs {
    struct cli *cli;
    struct cut *cut;
    bool wants_images;
    uint64_t highest_hlc; /* No lock that was granted before the last poll has a later id. */
    /* Private. */
    struct node_log *nodes;
    uint32_t node_count, ring_count;
    uint32_t asking;                         /* The requests in flight. */
    struct ring *rings[LOCK_LOGS_RINGS_MAX]; /* The rings since the logs were opened. */
    uint64_t epoch;                          /* The highest that a node has reported. */
    enum consistency opening;
};

/* Starts the logs. The caller has set `cli` and `cut`, and nothing else. */
enum consistency lock_logs_open(struct lock_logs *logs);

/* Reads the logs to their end. Returns whether the cut now has every commit record that reached a majority between
 * lock_logs_open and this call. */
bool lock_logs_poll(struct lock_logs *logs);

void lock_logs_deinit(struct lock_logs *logs);

#endif
