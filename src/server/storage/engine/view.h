/* A view of the rows without their damaged tables.
 *
 * A walk reads all tables at once, so one table that cannot be read blocks every key of its range. For a table of level 0, that
 * is the whole store. The view lets a mend (mend.c) save what the other tables hold of such a gap.
 *
 * RocksDB cannot be told to leave out a table. The view is therefore a second, read-only engine in a subdirectory. It has a copy of
 * the MANIFEST, to which an edit is appended that deletes the unwanted tables. The other tables are *staged* there as hard links, or as
 * copies on a file system without links. That engine never sees the store's own directory, so it cannot delete a table of the store.
 *
 * A damaged table may hold the deletion of a row that an older table still has. If other replicas exist, the view therefore
 * leaves out all older tables too, because such a row would spread from here. The only replica keeps them, as the lesser harm. */
#ifndef STORE_VIEW_H
#define STORE_VIEW_H

#include <rocksdb/c.h>

#include "server/storage/engine/manifest.h"

struct view {
    enum view_state { VIEW_NONE, VIEW_FLUSHING, VIEW_TRYING_TABLES, VIEW_STAGING_TABLES, VIEW_READY } state;
    rocksdb_iterator_t *pin; /* It keeps a compaction that is still running from deleting the tables. */
    rocksdb_t *db;
    rocksdb_column_family_handle_t *unused, *rows;
    struct manifest_end manifest; /* Of the copy, without the appended edit. */
    struct buf tables;            /* An array of struct view_table, with the newest first. */
    size_t next;                  /* The table to try or to stage next. */
};

/* Takes a step towards a view of these gaps, which a walk with WALK_VIEW can then read. KV_E_AGAIN: more steps are needed. From the
 * first step on, no row may be removed from the store. KV_E_FULL, KV_E_IO, KV_E_NO_MEMORY. */
int view_prepare(struct store *s, struct view *v, const struct gaps *gaps);

/* Also removes what a crash has left of an earlier view. */
void view_end(struct store *s, struct view *v);

#endif
