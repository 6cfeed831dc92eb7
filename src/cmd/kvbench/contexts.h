/* The latest context of each key of the causal workload. The contexts of the load are kept for the run. */
#ifndef CMD_KVBENCH_CONTEXTS_H
#define CMD_KVBENCH_CONTEXTS_H

#include <stdint.h>

/* Returns NULL if no context of the key is known. */
const char *contexts_get(uint64_t key_number);

/* Copies the context. If memory is short, the key keeps its earlier context. */
void contexts_set(uint64_t key_number, const char *context);

void contexts_clear(void);

#endif
