/* The statistics of a node (model/stats.h) in the text format of Prometheus. */
#ifndef CMD_SERIES_H
#define CMD_SERIES_H

#include "base/buf.h"
#include "kv.h"

/* Appends HELP, TYPE and the sample of one statistic of `node`. Times are converted to seconds, and the name of a
 * counter ends with _total. KV_E_NO_MEMORY. */
int series_write(const char *node, const struct kv_stat *stat, struct buf *out);

/* Writes all statistics of a node. Those that exist for each data centre become one series with a label. */
int series_write_all(const char *node, const struct kv_stat *stats, size_t count, struct buf *out);

#endif
