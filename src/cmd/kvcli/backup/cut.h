/* The cut decides which transactions a backup includes, and holds the values that must replace those of
 * the sweep. It talks to no node. docs/internals/multi-key.md#consistent-backups has the argument.
 *
 * The caller passes all locked keys and log records of the sweep, and sets `horizon_hlc`. While any key is stale, it then
 *   1. reads the stale keys strictly;
 *   2. reads the logs to their end, and calls cut_confirm;
 *   3. reads the logs to their end again, and calls cut_settle;
 *   4. walks the roots that the cut has chosen (cut_roots.h).
 *
 * The cut never needs a transaction's outcome. If a commit record reached only a minority and the
 * transaction aborted, both the reads and the images show the old values. Including a further transaction
 * is always safe, so the cut includes one whose image is missing. The horizon keeps a late copy of an old
 * commit record from undoing anything. No step relies on the time that a clock shows. */
#ifndef CMD_KVCLI_CUT_H
#define CMD_KVCLI_CUT_H

#include "base/map.h"
#include "cmd/kvcli/backup/archive.h"
#include "model/lock_log.h"

#define CUT_MEMORY_MAX_BYTES (UINT64_C(1) << 30)

/* The bytes of a value are in the spool file. */
struct cut_value {
    bool exists, is_root;
    enum archive_kind kind;
    size_t len;
    uint64_t offset, expires_ms;
};

enum cut_key_state {
    CUT_KEY_SWEPT, /* The value from the sweep is right. */
    CUT_KEY_STALE, /* The key must be read again. */
    CUT_KEY_READ,
    CUT_KEY_SAVED, /* The backup has the new value. */
};

struct cut_key {
    struct map_link link;
    struct cut_key *next, *next_stale;
    enum cut_key_state state;
    struct stamp last_included, first_excluded; /* Ids of locks on this key, or zero. */
    struct cut_value read;
    struct cut_value *image; /* It replaces `read`, which may show an excluded transaction. */
    size_t len;
    uint8_t bytes[];
};

struct cut {
    int status; /* The first failure: KV_E_NO_MEMORY, KV_E_IO or KV_E_CORRUPT. It makes the cut useless. */
    uint64_t horizon_hlc; /* A transaction is included if its primary lock is not later than this. */
    struct cut_key *keys, *stale;
    /* Private. */
    int spool;
    uint64_t spool_bytes, memory_bytes;
    struct map by_token, images;
    struct buf late_locks; /* The locks of the transactions beyond the horizon. */
    size_t confirmed;      /* The number of these locks at the last cut_confirm. */
    struct buf value;
};

/* The cut borrows the file `spool`, and overwrites it. */
void cut_init(struct cut *c, int spool);
void cut_deinit(struct cut *c);

void cut_note_locked(struct cut *c, struct bytes key);
void cut_note_record(struct cut *c, const struct lock_record *record);

/* Takes a key off the stale list, or returns NULL. The caller must pass it to cut_note_read or, if the read fails, to
 * cut_note_locked. `row` is NULL if the key does not exist. */
struct cut_key *cut_take_stale(struct cut *c);
void cut_note_read(struct cut *c, struct cut_key *key, const struct archive_row *row);

void cut_confirm(struct cut *c);
void cut_settle(struct cut *c);

/* If the final row of a key is a root, the caller reports either its inline form, or that its pages are gone. The latter makes the
 * key stale. */
bool cut_has_root(const struct cut_key *key);
void cut_note_assembled(struct cut *c, struct cut_key *key, struct bytes value);
void cut_note_collected(struct cut *c, struct cut_key *key);

struct cut_key *cut_find(const struct cut *c, struct bytes key);

/* The final row of a key that was read, which is valid until the next call. Returns KV_E_NOT_FOUND if the key does not
 * exist in the cut, KV_E_NO_MEMORY, or KV_E_IO (errno). */
int cut_row(struct cut *c, const struct cut_key *key, struct archive_row *out);

#endif
