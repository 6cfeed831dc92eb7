/* RocksDB's MANIFEST lists the store's tables and column families, and says which write-ahead logs are still needed. RocksDB
 * does not miss such a log when it is gone. It also takes a MANIFEST that has lost its end for an earlier state of the store, and
 * deletes the tables that this state does not know. The store therefore reads the MANIFEST itself before RocksDB does.
 *
 * RocksDB's option track_and_verify_wals_in_manifest is no substitute. Before version 7.10, it can refuse a sound store whose log
 * was synced apart from a write, as with --sync interval. */
#ifndef STORE_MANIFEST_H
#define STORE_MANIFEST_H

#include "server/storage/engine/store.h"

struct manifest_end {
    uint64_t number; /* Of the file that CURRENT names, or 0 in a new store. */
    uint64_t bytes;  /* The length of its intact records. */
};

/* The start that has written a MANIFEST opened its first log with a number in this range, and all logs from `from` on are of its run.
 * Both are 0 if that is not known, as in a new store or after RocksDB has replaced a long MANIFEST. */
struct manifest_run {
    uint64_t from, until;
};

struct manifest {
    struct manifest_end end;
    uint64_t
        oldest_log; /* The logs below this number are obsolete. After a start, it may be the number of no log. */
    uint64_t flushed_log; /* A flush has synced all logs below this number. */
    uint64_t next_file;   /* No file that the MANIFEST knows has this number or a higher one. */
    uint64_t sequence;    /* No table has a later write. */
    struct manifest_run run;
};

/* Reads `s->manifest` while the engine is closed, and refuses a MANIFEST that is missing, damaged or shorter than it was. */
int manifest_check(struct store *s, char error[STORE_ERROR_MAX]);

/* Reads the intact part of the MANIFEST with the highest number, whether or not the file CURRENT names it. Returns errno. */
int manifest_read_newest(const char *dir, struct manifest *out);

/* Reads what the open engine has appended, and records the new end (synced.c). If it returns false, `s->manifest` is
 * outdated, and the old record stays valid. */
bool manifest_follow(struct store *s);

/* Copies the present MANIFEST and the file CURRENT to another directory. Returns errno. */
int manifest_copy(struct store *s, const char *dir, struct manifest_end *end);

struct manifest_table {
    uint64_t number;
    uint32_t level;
};

/* Replaces whatever follows `end` in such a copy by an edit that deletes these tables of a column family. Returns errno. */
int manifest_omit(const char *dir, struct manifest_end end, uint32_t family_id,
                  const struct manifest_table *tables, size_t count);

#endif
