/* The windows that limit a handle's requests in flight. window.c explains how they adapt. */
#ifndef CLIENT_WINDOW_H
#define CLIENT_WINDOW_H

#include <stdint.h>

#include "base/list.h"

struct client;
struct client_request;

struct client_window {
    struct list waiting;  /* for their turn */
    uint32_t begun;       /* pending ones that had it */
    uint32_t size;        /* so many at a time */
    int32_t mean_share;   /* of their time that ended ones took */
    uint64_t narrowed_us; /* when the window last became smaller */
    uint64_t progress_us; /* when something was last answered */
    size_t bulk_bytes;    /* Of the puts in flight, in `bulk_window`; otherwise 0. */
    bool admitting;
};

void client_window_wait(struct client *c, uint64_t now_us, struct client_request *r); /* or begin at once */
void client_window_init(struct client_window *w);
struct client_window *client_window_of(struct client *c, bool linearizable);
void client_window_fill(struct client *c, uint64_t now_us); /* begins as many as there is room for */
/* The time of a waiting request is up. It gets more while others are answered, and fails otherwise. */
void client_window_overdue(struct client *c, uint64_t now_us, struct client_request *r);
void client_window_wait_until(struct client *c, uint64_t now_us, struct client_request *r, uint64_t until_us);
void client_window_over(uint64_t now_us, const struct client_request *r, int status);

#endif
