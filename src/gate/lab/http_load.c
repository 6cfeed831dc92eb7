/* /load: how many requests a second the gate itself makes, so that there is something to watch. /beside: the same for two
 * clusters at once, one with a centre and one without, which the page shows side by side.
 *
 * Those two are under load while a page looks, however many do; more pages cause no more requests to the nodes. */
#include "gate/lab/lab.h"
#include "gate/lab/load.h"
#include "gate/lab/lookups.h"
#include "gate/lab/node_poll.h"

#define CENTRE_HUB      1u
#define BESIDE_PATIENCE 10000u /* ms without a page that looks */

static void answer_load(struct http_request *q, uint64_t after)
{
    struct lab *lab = q->context;
    json_t *o = load_json(lab->load);
    json_object_set_new(o, "ways", load_ways(lab->load, after));
    json_object_set_new(o, "clock", json_integer((json_int_t)(uv_hrtime() / 1000)));
    http_answer_json(q, MHD_HTTP_OK, o);
}

void http_load(struct http_request *q)
{
    uint64_t after;
    if (http_number(q, "after", INT64_MAX, INT64_MAX, &after))
        answer_load(q, after);
}

void http_set_load(struct http_request *q)
{
    struct lab *lab = q->context;
    uint64_t rate, local;
    if (!lab_is_ordered(q) || !http_number(q, "rate", LOAD_RATE_MAX, 0, &rate) ||
        !http_number(q, "local_quorum", 1, 0, &local))
        return;
    load_use_local_quorums(lab->load, local);
    load_run(lab->load, (uint32_t)rate, 0);
    answer_load(q, INT64_MAX);
}

/* The total of each node that has answered: {"n1": 1234, ...}. */
static json_t *control_totals(json_t *nodes)
{
    json_t *totals = json_object(), *node;
    const char *name;
    json_object_foreach(nodes, name, node)
    {
        json_t *total = json_object_get(json_object_get(node, "sent"), "control_messages_out");
        if (total)
            json_object_set(totals, name, total);
    }
    return totals;
}

/* `first_octet` is for a cluster that has no address of the watched name yet. */
static json_t *network(const struct compared *cluster, uint32_t hub, uint64_t after, uint32_t octet,
                       uint32_t first_octet)
{
    struct load *l = cluster->load;
    const struct lab_state *lab = load_lab(l);
    if (lab->founded) {
        load_run(l, LOOKUP_RATE, BESIDE_PATIENCE);
        node_poll_run(cluster->poll, lab, hub);
        if (!octet && load_lacks_address(l))
            octet = first_octet;
        if (octet)
            load_change_address(l, octet);
    }
    json_t *o = load_json(l), *nodes = node_poll_json(cluster->poll);
    json_object_set_new(o, "ways", load_ways(l, after));
    json_object_set_new(o, "control_messages", control_totals(nodes));
    json_object_set_new(o, "nodes", nodes);
    json_object_set_new(o, "lab", lab_state_json(lab));
    json_object_set_new(o, "has_datacenters", json_boolean(lab_has_datacenters(lab)));
    return o;
}

void http_beside(struct http_request *q)
{
    uint64_t after, octet;
    if (!lab_is_ordered(q) || !http_number(q, "after", INT64_MAX, INT64_MAX, &after) ||
        !http_number(q, "octet", LOOKUP_OCTET_MAX, 0, &octet))
        return;
    struct lab *lab = q->context;
    if (!lab->centre.load || !http_is_from_here(q)) {
        http_fail(q, KV_E_NOT_PERMITTED,
                  "the comparison works only on the web page that cluster.sh starts, and only from the same "
                  "machine",
                  NULL);
        return;
    }
    /* `cluster.sh down` deletes the centralised cluster, so its successor gets the address that the ring has kept. */
    json_t *centre = network(&lab->centre, CENTRE_HUB, after, (uint32_t)octet, load_address(lab->ring.load));
    json_t *ring = network(&lab->ring, 0, after, (uint32_t)octet, LOOKUP_FIRST_OCTET);
    http_answer_json(q, MHD_HTTP_OK,
                     json_pack("{s:I, s:o, s:o}", "clock", (json_int_t)(uv_hrtime() / 1000), "centre", centre,
                               "ring", ring));
}
