/* The rows that the members have listed for one page of a scan, and which of their keys are live.
 *
 * Members list only headers. The newest header decides for a plain key, but different states of a mergeable key must be
 * merged: a tombstone may or may not have observed an older state. Such states are read in one further round. */
#ifndef COORD_SCAN_ROWS_H
#define COORD_SCAN_ROWS_H

#include "base/buf.h"
#include "model/outbox.h"

#define SCAN_STATES_MAX       256u /* The reads of states for one page. */
#define SCAN_STATES_MAX_BYTES (4u << 20)

struct scan_row {
    uint64_t token;
    size_t offset; /* Of the key in scan_rows.keys. */
    uint32_t len;
    uint32_t member;
    struct row header;
};

struct state_read;

/* {0} is empty. */
struct scan_rows {
    struct scan_row *at;
    size_t count, cap;
    struct buf keys;
    struct state_read *reads;
    uint32_t read_count;
    uint32_t awaited; /* Reads without an answer. */
    bool reverse;     /* Keys of one token are sorted in descending order. */
};

void scan_rows_deinit(struct scan_rows *rows);

/* KV_E_NO_MEMORY. */
int scan_rows_add(struct scan_rows *rows, uint32_t member, uint64_t token, const struct scan_entry *entry);

struct bytes scan_rows_key(const struct scan_rows *rows, size_t index);

/* Sorts the rows into the order of a scan, with the newest row of each key first. The functions below need this order. */
void scan_rows_sort(struct scan_rows *rows);

/* The index behind the rows of the key that begins at `first`. */
size_t scan_rows_next_key(const struct scan_rows *rows, size_t first);

/* The header that stands for the key that begins at `first`, or NULL if the key is dead. If a state could not be read, any
 * live state keeps the key alive. */
const struct row *scan_rows_live(const struct scan_rows *rows, size_t first, uint64_t hlc);

/* Whether any member has locked the key that begins at `first`. */
bool scan_rows_locked(const struct scan_rows *rows, size_t first);

/* Makes the client's entry for the key that begins at `first`, from the result of scan_rows_live. A dead key becomes a tombstone
 * with its newest version. KV_E_OVERLOADED. */
int scan_rows_entry(const struct scan_rows *rows, size_t first, const struct row *live, bool marks_locks,
                    struct arena *arena, struct scan_entry *out);

/* Reads the differing states among the first `limit` keys that may be live. Read number i has the id `first_id` + i.
 * Returns the index at which the page must end, because later keys are not examined. */
size_t scan_rows_read_states(struct scan_rows *rows, struct outbox *out, uint64_t hlc, uint32_t limit,
                             uint64_t first_id);

/* Unknown and repeated answers are ignored. */
void scan_rows_take_state(struct scan_rows *rows, uint32_t number, const struct msg_read_reply *reply);

#endif
