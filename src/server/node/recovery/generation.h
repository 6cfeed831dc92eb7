/* The generation of a process, which kvd and the simulator choose at each start.
 *
 * Two starts from the same state of a store must not look alike. Otherwise the peers would take a copy that was made while the node was
 * stopped for the process that they already know (stores.c). Each start therefore draws a random number from the next block of
 * GENERATION_BLOCK numbers. Two such starts draw the same number once in 65,535 times.
 *
 *   - No clock is involved, so a wrong clock can neither repeat a generation nor push it far ahead.
 *   - A start from a later state is in a later block, and outranks all starts from earlier states.
 *   - The first number of a block is never drawn, because the stores of older releases may have reached it by adding one.
 *   - Membership ignores gossip that is more than 2^20 ahead, until the member says HELLO. That allows for 15 unseen restarts. */
#ifndef NODE_RECOVERY_GENERATION_H
#define NODE_RECOVERY_GENERATION_H

#include <stdint.h>

#define GENERATION_BLOCK (UINT64_C(1) << 16)

/* `previous` is 0 for a new store. Its first generation is 1, by which nodes tell a first start from a restart. */
uint64_t generation_next(uint64_t previous, uint64_t random);

#endif
