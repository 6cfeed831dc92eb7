/* What this node has promised to updates (server/coord/conditional/update.h): to accept none of a key below a stamp. Part of
 * internal.h.
 *
 * A row that arrives below a promise in any other way than by an accept is *late*. The replica stores it, but rejects it
 * (rejections.h): the promised round may have replaced the row without having seen it. That round may have left its own row on
 * a disk that is absent, so the age of the promise does not matter. */
#ifndef NODE_PROMISES_H
#define NODE_PROMISES_H

#include "base/list.h"
#include "base/map.h"
#include "server/node/node.h"

/* Kept in memory, by hash, so that a promise may hold for other keys too: that only costs another round. Over
 * a restart each is replaced by the latest time that any can have had, which is on disk. */
struct promise {
    struct stamp stamp; /* the largest of all keys; */
    uint64_t token;     /* ... of this one, which was promised or updated last, */
    struct stamp own;   /* ... the largest that was promised or is here */
    uint32_t writing;   /* rows of these keys on their way to the disk */
};

struct promises {
    struct promise *table; /* NULL: none was ever asked for */
    uint64_t until;        /* none is given above; on disk */
    uint64_t asked;        /* ... what is being written; 0: nothing is */
    bool unnoted;          /* the disk has refused that: nobody waits for it */
    struct stamp before;   /* of an earlier life: for all keys */
    struct map packs;      /* blobs of rows, on their way to the disk: by operation */
    struct map bare;       /* promised, and no row as new as that is here */
    struct list bare_by_age;
    struct stamp
        lapsed; /* The highest promise that has left `bare` because of its age, or for lack of room. */
    uint64_t highest_hlc; /* Of all promises and accepts. */
};

int promises_restore(struct node *n, struct bytes noted); /* KV_E_CORRUPT */

/* Whether the disk has to be waited for before this promise can be given (held.h). */
bool promise_waits(struct node *n, uint64_t token, struct stamp stamp);

/* The same for a row of an update that came by WRITE: whether it may come in when the disk has noted more. */
bool promise_holds_up(struct node *n, const struct msg_write *w);

/* Of READ: KV_E_AGAIN and the like, or no update below `stamp` is accepted from now on, and the row that is read next is
 * the newest that was. */
int promise_give(struct node *n, uint64_t token, struct stamp stamp);

/* Whether a row may come in by WRITE; puts always may. While the promised round may still run, a late row is refused if it
 * comes from read repair, or if a member runs a release that does not know rejected rows. */
bool promise_admit(const struct node *n, const struct msg_write *w);

/* Whether a row that arrives at this position is late. */
bool promise_is_above(const struct node *n, uint64_t token, struct stamp position);

/* An upper bound on the promises that this node has given or inherited, for any key. */
uint64_t promises_highest_hlc(const struct node *n);

/* Whether nothing has happened to the key since this was promised or written (server/coord/conditional/streak.h). */
bool promise_is_last(void *node, uint64_t token, struct stamp stamp);

/* A row is given to the store, once there is a table; and is there. */
void promise_writing(struct node *n, uint64_t token, const struct row *row);
void promise_written(struct node *n, uint64_t token, struct stamp position, int status);

/* After KV_E_NO_MEMORY, a prepare may overlook the rows. */
int promise_pack(struct node *n, uint64_t op, struct blob *pack);
void promise_pack_written(struct node *n, uint64_t op);

/* Admits the rows of a repair, as promise_admit does. Returns true if a row is held back. */
bool promises_hold(struct node *n, const struct blob *pack);

/* The others. NULL: there are none, or no memory. Partitions of those that are held back are compared again soon. */
struct blob *promises_pass(struct node *n, const struct blob *pack);

void promises_noted(struct node *n, int status);
void promises_deinit(struct node *n);

#endif
