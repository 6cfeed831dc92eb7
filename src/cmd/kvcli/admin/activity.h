/* kvcli slowlog and kvcli stats --hot. Both ask every member, or the one that the command line names. */
#ifndef CMD_KVCLI_ACTIVITY_H
#define CMD_KVCLI_ACTIVITY_H

#include "cmd/kvcli/kvcli.h"
#include "kv_activity.h"
#include "model/activity.h"
#include "model/limits.h"

#define ACTIVITY_ROWS_DEFAULT 20u

int cmd_slowlog(struct cli *cli);
int cmd_hot_keys(struct cli *cli);

/* Returns false if there is no memory. */
typedef bool activity_visit(const struct kv_activity_report *report, void *arg);

/* Passes each node's report to `visit`, and counts these nodes in `*answered`. Every other node is named on standard
 * error, and makes the returned exit status nonzero. */
int activity_collect(struct cli *cli, activity_visit *visit, void *arg, uint32_t *answered);

/* A key as a node reports it: complete, truncated (len < size) or withheld (len == 0 < size). */
struct activity_key {
    size_t len, size;
    uint8_t data[ACTIVITY_KEY_BYTES];
};

void activity_key_set(struct activity_key *key, const void *data, size_t len, size_t size);

/* Prints the key as the last column of a row, and ends the line. */
void activity_key_print(const struct activity_key *key);

/* Adds the fields "key" and "key_size". */
void activity_key_json(const struct activity_key *key, json_t *object);

#endif
