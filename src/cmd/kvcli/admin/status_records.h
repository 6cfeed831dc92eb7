/* The records of `kvcli status --records`, except those of the members, which have the columns of --tsv. Their fields and
 * the error codes are a released interface (docs/reference/programs.md). */
#ifndef CMD_KVCLI_STATUS_RECORDS_H
#define CMD_KVCLI_STATUS_RECORDS_H

#include "kv.h"

void status_records_print_cluster(const struct kv_status *s);
void status_records_print_changes(const struct kv_status *s);
void status_records_print_error(const char *code, const char *message);

/* `s` is a failure that libkv has passed to a callback. */
const char *status_records_error_code(const struct kv_status *s);

#endif
