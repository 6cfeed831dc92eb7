/* What an update does to a row: pure, and one after the other. */
#ifndef COORD_MODIFY_H
#define COORD_MODIFY_H

#include "model/message.h"

/* The row after so many changes. */
struct modify_base {
    struct row row; /* there or not: a dead one counts for nothing, but may have to be written again */
    bool there;
    uint32_t version;
    uint64_t hlc;
    uint32_t value_max_bytes;
};

struct modify {
    struct update update;
    struct row row;   /* of SET and APPEND */
    bool wants_state; /* The answer to a read is not flattened. */
    int status;
    struct row answer; /* absent: nothing was there */
    uint32_t version;  /* of the answer */
};

void modify_init(struct modify *c, const struct update *update, const struct row *row);
void modify_deinit(struct modify *c);

/* Takes a reference of `newest`. */
struct modify_base modify_begin(const struct row *newest, uint64_t hlc, uint32_t value_max_bytes);
void modify_apply(struct modify *c, struct modify_base *base);

/* The row is written again though the change did nothing. */
void modify_leave_trace(struct modify *c, struct modify_base *base);

/* What homes are to recall of it, after `last` changes; and the way back, when the row is `newest`. False: the answer is
 * not known any more. */
struct deed modify_deed(const struct modify *c, struct stamp id, uint32_t last);
bool modify_recall(struct modify *c, const struct deed *deed, const struct row *newest);

/* The row that is to be written: owned by the caller, without its stamp if it was changed. */
struct row modify_end(struct modify_base *base);

/* What the client is told, owned by the caller. `stamp`: of the row that stands in the end, after `last`
 * changes. An answer that others changed in the same round has a stamp that no row ever has. */
struct row modify_answer(struct modify *c, struct stamp stamp, uint32_t last);

#endif
