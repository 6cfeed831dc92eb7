/* A node's lock log (model/lock_log.h). It exists only in memory, and only while a backup reads it. All backups share it.
 *
 * A row is logged before it is written, so the log has every commit record that the node has acknowledged since the log
 * began. A reader that has missed bytes can tell so from the id and the position of its next page. */
#ifndef NODE_CONDITIONAL_LOCK_LOG_H
#define NODE_CONDITIONAL_LOCK_LOG_H

#include "model/event.h"

#define LOCK_LOG_MAX_BYTES (32u << 20)         /* A larger log keeps only the newest half of this size. */
#define LOCK_LOG_LEASE_US  UINT64_C(120000000) /* The log ends when nobody has read it for this time. */
#define LOCK_LOG_IMAGES_US UINT64_C(5000000)   /* How long a request for images lasts. */

struct node;

struct lock_log {
    uint64_t id;
    uint64_t ends_us;        /* It is 0 while there is no log. */
    uint64_t images_end_us;  /* Images are large, so they are logged only on request. */
    uint64_t highest_hlc;    /* It covers the locks whose ballots the node's clock has refused to follow. */
    uint64_t first_position; /* The position of the first of `bytes`. */
    bool
        omits_roots; /* An older backup reads the log, and would save the image of a root without its pages. */
    struct buf bytes;
};

void lock_log_note(struct node *n, struct bytes key, const struct row *row, struct bytes payload);

/* Answers a MSG_SCAN that has `lock_log`. */
void lock_log_read(struct node *n, struct endpoint from, const struct message *m);

void lock_log_tick(struct node *n);
uint64_t lock_log_deadline_us(const struct node *n);
void lock_log_deinit(struct node *n);

#endif
