/* What an update does to a row: pure, and one after the other. */
#ifndef COORD_MODIFY_H
#define COORD_MODIFY_H

#include "model/message.h"

/* The row after so many changes. */
struct modify_base {
    struct row
        row; /* the visible row, there or not: a dead one counts for nothing, but may have to be written again */
    bool there;
    uint32_t version;
    uint64_t hlc;
    uint32_t value_max_bytes;
    int status; /* Not KV_OK if the row could not be unwrapped or wrapped. */

    struct stamp absorbed; /* The put that takes effect with this round, or zero. */

    /* For transactions (modify_lock.h). */
    struct row wrapped; /* The newest row, if it is wrapped. */
    struct lock lock;   /* It borrows from `wrapped` and from the changes that were applied. */
    struct stamp
        ballot; /* The caller sets it. It gives locks their ids, and a changed visible row its version. */
    uint32_t acquisitions;
    bool rewrites; /* The row has to be written even if `version` is 0. */
};

#define SHELVED_ANSWERS 3u

struct modify {
    struct update update;
    struct row row;   /* of SET and APPEND */
    bool wants_state; /* The answer to a read is not flattened. */
    bool
        strict; /* The timestamp of a strict put exceeds those of all writes that had ended when the put began. */
    bool superseded; /* An earlier round has absorbed a newer put than the one that this change confirms. */
    int status;
    struct row answer; /* absent: nothing was there */
    uint32_t version;  /* of the answer */
    bool found_dead;   /* The answer is absent, but there is a tombstone or an expired row. */
    bool guarded;      /* The round cannot give the value of the answer another version. */

    struct row shelved[SHELVED_ANSWERS]; /* The latest large answers of earlier attempts. */
    uint32_t shelved_count;

    struct lock_request lock; /* Its primary key is in `primary`. */
    struct blob *primary;
    struct lock_reply reply;
    bool waited; /* The change has waited for a lock. */
};

void modify_init(struct modify *c, const struct update *update, const struct row *row);
int modify_set_lock(struct modify *c, const struct lock_request *request); /* KV_E_NO_MEMORY */
void modify_deinit(struct modify *c);

/* Takes a reference of `newest`. */
struct modify_base modify_begin(const struct row *newest, uint64_t hlc, uint32_t value_max_bytes);
void modify_apply(struct modify *c, struct modify_base *base);

/* Whether the row is the root of a collection that is too large for the client. */
bool modify_is_unreadable(const struct modify *c, const struct row *row);

/* Whether the put that `c` confirms has its place in the order under its own timestamp, as far as the row shows. */
bool modify_includes_put(const struct modify_base *base, const struct modify *c);
bool modify_condition_holds(const struct modify_base *base, const struct update *u);

/* When the value that `c` writes will expire; 0: never. */
uint64_t modify_expiry(const struct modify_base *base, const struct modify *c);

/* What homes are to recall of it, after `last` changes; and the way back, when the row is `newest`. False: the answer is
 * not known any more. `stamp` is as for modify_answer. */
struct deed modify_deed(const struct modify *c, struct stamp id, struct stamp stamp, uint32_t last);
bool modify_recall(struct modify *c, const struct deed *deed, const struct row *newest);

/* The row that is to be written: owned by the caller, without its stamp if it was changed. */
struct row modify_end(struct modify_base *base);

/* What the client is told, owned by the caller. `stamp`: of the row that stands in the end, after `last`
 * changes. An answer that others changed in the same round has a stamp that no row ever has. */
struct row modify_answer(struct modify *c, struct stamp stamp, uint32_t last);

/* The version of the dead row that the change found, or zero. The arguments are those of modify_answer. */
struct stamp modify_dead_stamp(const struct modify *c, struct stamp stamp, uint32_t last);

/* Deletes a key that is already absent. An unordered put may be on its way, and must lose against a later delete. */
void modify_renew_tombstone(struct modify_base *base);

#endif
