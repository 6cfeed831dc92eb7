/* LMPOP, ZMPOP, BLMPOP and BZMPOP. They name several keys, but pop from only the first that exists. The caller tries
 * the keys in turn (redis_wait.c), and gives type_multi_pop the words `NAME KEY END COUNT` for each. */
#ifndef GATE_TYPES_MULTI_POP_H
#define GATE_TYPES_MULTI_POP_H

#include "gate/redis/types/type.h"

#define MULTI_POP_OPTIONS 2u /* END and COUNT */

/* Parses `numkeys key... END [COUNT count]`. Returns NULL and the two options, or else the text of the error reply. */
const char *multi_pop_parse(enum collection_kind kind, const struct bytes *words, uint32_t count,
                            struct bytes options[MULTI_POP_OPTIONS]);

void type_multi_pop(struct type_call *t);

#endif
