/* One simulated cluster of the site's first page, under the load of gate/lab/lookups.h. lesson.wasm exports these
 * functions to page/simulation.js, which creates one instance of the module for each cluster. Nodes are numbered from 1. */
#ifndef LESSON_CLUSTER_H
#define LESSON_CLUSTER_H

#include <stdbool.h>
#include <stdint.h>

/* Starts the nodes, and lets them form a cluster. The hub of a centralised cluster is node 1. Half of the requests come from a
 * client that shares the links of node 2 (side 0), and half from a client that shares those of node 1 (side 1). */
void lesson_start(uint32_t nodes, bool centralised);

/* Advances the simulation, and prints a line of JSON for each request that ends:
 *     {"second": 12, "side": 0, "op": "get", "name": "www.bank.example", "octet": 17, "end": "ok", "us": 900,
 *      "trace": [{"kind": "ask", "by": "n1", "node": "n3", "status": ""}]}
 * `second` counts from the end of lesson_start. `end` is ok, old, missed or failed. Most traces are empty. */
void lesson_run(uint32_t ms);

void lesson_switch(uint32_t node, bool on);
void lesson_cut(uint32_t from, uint32_t to, bool cut);

/* Puts a new address of the watched name. lesson_run prints the outcome. */
void lesson_change_address(uint32_t octet);

/* Prints a line of JSON with what gate/lab/node_poll.h reports of a real node, except faults. The node must be running. */
void lesson_describe(uint32_t node);

#endif
