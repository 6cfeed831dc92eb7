/* /load: how many requests a second the gate itself makes, so that there is something to watch. /beside: the same for two
 * clusters at once, one with a centre and one without, which the page shows side by side.
 *
 * Those two are under load while a page looks, however many do; more pages cause no more requests to the nodes. */
#include "gate/lab/lab.h"
#include "gate/lab/load.h"

#define BESIDE_RATE \
    32u /* of each: as many dots as an eye can follow, and next to no work for a small machine */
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

static json_t *network(struct load *l, uint64_t after)
{
    const struct lab_state *lab = load_lab(l);
    if (lab->founded)
        load_run(l, BESIDE_RATE, BESIDE_PATIENCE);
    json_t *o = load_json(l);
    json_object_set_new(o, "ways", load_ways(l, after));
    json_object_set_new(o, "control_messages", load_control_messages(l));
    json_object_set_new(o, "lab", lab_state_json(lab));
    json_object_set_new(o, "has_datacenters", json_boolean(lab_has_datacenters(lab)));
    return o;
}

void http_beside(struct http_request *q)
{
    uint64_t after;
    if (!lab_is_ordered(q) || !http_number(q, "after", INT64_MAX, INT64_MAX, &after))
        return;
    struct lab *lab = q->context;
    if (!lab->beside[0] || !http_is_from_here(q)) {
        http_fail(q, KV_E_NOT_PERMITTED,
                  "the comparison works only on the web page that cluster.sh starts, and only from the same "
                  "machine",
                  NULL);
        return;
    }
    http_answer_json(q, MHD_HTTP_OK,
                     json_pack("{s:I, s:o, s:o}", "clock", (json_int_t)(uv_hrtime() / 1000), "centre",
                               network(lab->beside[0], after), "ring", network(lab->beside[1], after)));
}
