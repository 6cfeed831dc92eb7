#include "gate/lab/lab.h"

#include <stdio.h>
#include <stdlib.h>

#include "gate/lab/load.h"
#include "gate/lab/node_poll.h"

static const char PAGE_POLICY[] = "default-src 'none'; script-src 'self'; style-src 'self'; img-src data:; "
                                  "connect-src 'self' http://localhost:* http://127.0.0.1:* "
                                  "https://localhost:* https://127.0.0.1:*; base-uri "
                                  "'none'; form-action 'none'; frame-ancestors 'none'";
static const char PLAYGROUND_POLICY[] =
    "default-src 'none'; script-src 'self' 'wasm-unsafe-eval'; style-src 'self'; img-src data:; "
    "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

const struct http_route LAB_ROUTES[] = {
    {"GET", "/", PERMIT_ANY_USER, http_page, "GET /", .policy = PAGE_POLICY},
    {"GET", "/page/", PERMIT_ANY_USER, http_page, "GET /", .policy = PAGE_POLICY},
    {"GET", "/playground/", PERMIT_ANY_USER, http_playground, "GET /playground/FILE",
     .policy = PLAYGROUND_POLICY},
    {"GET", "/view", PERMIT_READ_ALL, http_view, "GET /view", .takes = NULL},
    {"GET", "/vnodes", PERMIT_ANY_USER, http_vnodes, "GET /vnodes", .takes = NULL},
    {"GET", "/load", PERMIT_READ_ALL, http_load, "GET /load", .takes = " after "},
    {"POST", "/load", PERMIT_ADMIN_ACTION, http_set_load, "POST /load", .takes = " rate local_quorum "},
    {"GET", "/lab", PERMIT_ADMIN, http_lab, "GET /lab", .takes = NULL},
    {"POST", "/beside", PERMIT_ADMIN, http_beside, "POST /beside", .takes = " after octet "},
    {"POST", "/lab", PERMIT_ADMIN_ACTION, http_order, "POST /lab", .takes = " order nodes of "},
    {"POST", "/lab/line", PERMIT_ADMIN_ACTION, http_line, "POST /lab/line", .takes = " a b delay loss "},
    {0},
};

static bool compared_init(struct compared *cluster, struct gate *g, const char *nodes, const char *dir)
{
    cluster->load = load_make(g, LOAD_LOOKUPS, nodes, dir);
    cluster->poll = node_poll_create(g, nodes);
    return cluster->load && cluster->poll;
}

bool lab_init(struct lab *lab, struct gate *g)
{
    const struct gate_options *o = g->o;
    unsigned long long random[2];
    if (uv_random(NULL, NULL, random, sizeof random, 0, NULL) != 0)
        return false;
    (void)snprintf(lab->token, sizeof lab->token, "%016llx%016llx", random[0], random[1]);
    lab->viewer = viewer_make(g);
    lab->load = load_make(g, LOAD_NUMBERS, o->nodes, o->lab_dir);
    lab->runner = runner_make(g, o->lab_dir);
    if (o->lab_centre) {
        lab->centre_runner = runner_make(g, o->lab_centre_dir);
        if (!lab->centre_runner || !compared_init(&lab->centre, g, o->lab_centre, o->lab_centre_dir) ||
            !compared_init(&lab->ring, g, o->nodes, o->lab_dir))
            return false;
    }
    return lab->viewer && lab->load && lab->runner;
}

void lab_disconnect(struct lab *lab)
{
    struct load *all[] = {lab->load, lab->centre.load, lab->ring.load};
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++)
        if (all[i])
            load_close(all[i]);
    if (lab->centre.poll)
        node_poll_close(lab->centre.poll);
    if (lab->ring.poll)
        node_poll_close(lab->ring.poll);
}

void lab_deinit(struct lab *lab)
{
    free(lab->viewer);
    load_free(lab->load);
    load_free(lab->centre.load);
    load_free(lab->ring.load);
    node_poll_destroy(lab->centre.poll);
    node_poll_destroy(lab->ring.poll);
    free(lab->runner);
    free(lab->centre_runner);
}
