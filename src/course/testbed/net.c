/* The student's messages, as opaque datagrams on the simulator's links. A link decides on a message when the message
 * arrives, so a script that cuts a link also stops the messages that are under way. */
#include <stdalign.h>
#include <stdlib.h>

#include "course/testbed/assignment.h"
#include "course/testbed/timeline.h"
#include "sim/world/fault.h"

#define LATE_MAX_US  400000u
#define BUSY_EVENTS  128u    /* pending messages and timers */
#define MESSAGES_MAX 300000u /* in one run */

struct packet {
    struct sim_timer timer;
    uint32_t from, to;
    uint32_t mark; /* in the timeline */
    size_t size;
    alignas(max_align_t) uint8_t data[];
};

static void deliver(struct sim *sim, struct sim_timer *timer)
{
    (void)sim;
    struct packet *packet = container_of(timer, struct packet, timer);
    struct host *host = &testbed.hosts[packet->to];
    if (host->state == HOST_UP) {
        timeline_deliver(packet->mark);
        host->usage.received += packet->from != packet->to;
        host_enter(host);
        program_on_message(host, packet->from, bytes_of(packet->data, packet->size));
        host_leave(host);
    } else {
        timeline_lose(packet->mark, "the node is down");
    }
    free(packet);
}

static void arrive(struct sim *sim, struct sim_timer *timer)
{
    struct packet *packet = container_of(timer, struct packet, timer);
    struct route *route = &testbed.routes[packet->from][packet->to];
    if (sim->now_us < route->hold_until_us) {
        list_push_back(&route->held, &timer->waiting);
    } else if (route->cut || net_is_cut(sim, packet->from, packet->to) ||
               sim->now_us < route->delivered_us + route->gap_us) {
        timeline_lose(packet->mark, "the link is cut");
        free(packet);
    } else {
        route->delivered_us = sim->now_us;
        deliver(sim, timer);
    }
}

static void launch(uint32_t from, uint32_t to, struct bytes data, uint32_t mark)
{
    struct sim *sim = testbed.sim;
    struct packet *packet = sim_must(malloc(sizeof *packet + data.len));
    *packet = (struct packet){
        .timer.fire = from == to ? deliver : arrive, .from = from, .to = to, .mark = mark, .size = data.len};
    bytes_put(packet->data, data);
    uint64_t delay_us = net_delay_us(sim, from, to);
    if (net_chance(sim, sim_link(sim, from, to)->reorder_percent + testbed.flaky_percent))
        delay_us += sim_between(sim, 0, LATE_MAX_US);
    sim_schedule(sim, &packet->timer, sim->now_us + delay_us);
}

/* A busy network makes no duplicates. They would multiply without bound if a node answers every reply with new entries. */
static uint32_t draw_copies(const struct sim_link *link)
{
    if (net_chance(testbed.sim, link->loss_percent + testbed.flaky_percent))
        return 0;
    if (testbed.sim->events.count >= BUSY_EVENTS)
        return 1;
    return net_chance(testbed.sim, link->duplicate_percent + testbed.flaky_percent) ? 2 : 1;
}

void env_send(int to, const void *data, size_t size, const char *label, ...)
{
    struct host *host = host_calling(__func__);
    if (to < 1 || to > (int)testbed.nodes)
        judge_fail(BROKEN_CONTRACT, "n%u sent a message to node %d, but the nodes are 1 to %u.", host->id, to,
                   testbed.nodes);
    if (size > testbed.config.message_bytes)
        judge_fail(BROKEN_CONTRACT,
                   "n%u sent a message of %zu bytes, but the limit is %u. Send fewer entries at a time.",
                   host->id, size, testbed.config.message_bytes);
    if (++testbed.messages > MESSAGES_MAX)
        judge_fail(TOO_MANY_MESSAGES, "The nodes sent more than %u messages in one run.", MESSAGES_MAX);
    if (judge.violation || host->state == HOST_DYING)
        return;
    host->outputs++;
    if ((uint32_t)to != host->id) {
        host->usage.sent++;
        host->usage.sent_bytes += size;
    }
    for (uint32_t copies = draw_copies(sim_link(testbed.sim, host->id, (uint32_t)to)); copies; copies--) {
        va_list args;
        va_start(args, label);
        uint32_t mark = timeline_send(host->id, (uint32_t)to, label ? label : "message", args);
        va_end(args);
        launch(host->id, (uint32_t)to, bytes_of(data, size), mark);
    }
}

void route_release(struct route *route)
{
    route->hold_until_us = 0;
    for (bool first = true; !list_empty(&route->held); first = false) {
        struct sim_timer *timer = container_of(list_pop_front(&route->held), struct sim_timer, waiting);
        timeline_release(container_of(timer, struct packet, timer)->mark, first || list_empty(&route->held));
        timer->fire = deliver;
        sim_schedule(testbed.sim, timer, testbed.sim->now_us);
    }
}

void route_repeat(struct route *route)
{
    route->hold_until_us = 0;
    list_each (link, &route->held) {
        const struct packet *packet = container_of(link, struct packet, timer.waiting);
        launch(packet->from, packet->to, bytes_of(packet->data, packet->size), timeline_copy(packet->mark));
    }
}

void routes_set_cut(uint32_t one_side, uint32_t other_side, bool cut)
{
    hosts_each (a, one_side)
        hosts_each (b, other_side)
            testbed.routes[a->id][b->id].cut = testbed.routes[b->id][a->id].cut = cut;
}

void routes_heal(void)
{
    faults_destroy(testbed.faults); /* faults_heal() would start the nodes of Gureum. */
    testbed.faults = NULL;
    sim_heal(testbed.sim);
    testbed.flaky_percent = 0;
    for (uint32_t from = 1; from <= testbed.nodes; from++) {
        for (uint32_t to = 1; to <= testbed.nodes; to++) {
            struct route *route = &testbed.routes[from][to];
            route->cut = false;
            route->gap_us = 0;
            route_release(route);
        }
    }
}
