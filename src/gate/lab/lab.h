/* The web page at /, whose files are in page/, and what it asks for: a table of routes for the server (gate/httpd/).
 *
 *     lab.c             the table, and the state that its routes share
 *     http_page.c       the files
 *     http_playground.c /playground: the files of docs/course/playground.md, only with --lab
 *     http_view.c       /view: the cluster as kvcli watch sees it
 *     http_vnodes.c     /vnodes: the virtual nodes of the ring
 *     http_load.c       /load, /beside: the gateway's own requests, to have something to watch (load.h)
 *     http_lab.c        /lab: orders to the cluster
 */
#ifndef GATE_LAB_LAB_H
#define GATE_LAB_LAB_H

#include "gate/httpd/handler.h"

struct lab {
    char token[33]; /* Only this gateway's page can read it, and sends it with each order. */
    struct viewer *viewer;
    struct load *load;
    struct runner *runner;
    /* These are NULL without --lab-centre. */
    struct compared {
        struct load *load;
        struct node_poll *poll;
    } centre, ring; /* The centralised cluster, and this gateway's cluster. */
    struct runner *centre_runner;
};

/* The context of these routes is a struct lab. */
extern const struct http_route LAB_ROUTES[];

/* `lab` must be zeroed. Returns false if memory runs out. */
bool lab_init(struct lab *lab, struct gate *g);
void lab_disconnect(struct lab *lab); /* Closes the lab's handles of libkv, which gate.clients counts. */
void lab_deinit(struct lab *lab);

/* ---- What the files of the lab share. ---- */

/* Whether an order has the token. False after an answer. */
bool lab_is_ordered(struct http_request *q);

struct viewer *viewer_make(struct gate *g);
uint32_t viewer_member(const struct viewer *v, uint32_t number); /* the id of node nI; 0: not known */
struct runner *runner_make(struct gate *g, const char *dir);     /* where cluster.sh has its cluster */
bool playground_is_built(const struct gate *gate);

/* The handlers of the routes. */
void http_playground(struct http_request *q);
void http_page(struct http_request *q);
void http_view(struct http_request *q);
void http_vnodes(struct http_request *q);
void http_load(struct http_request *q);
void http_set_load(struct http_request *q);
void http_beside(struct http_request *q);
void http_lab(struct http_request *q);
void http_order(struct http_request *q);
void http_line(struct http_request *q);

#endif
