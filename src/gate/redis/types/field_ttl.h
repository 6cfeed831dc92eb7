/* The commands on the TTLs of hash fields. */
#ifndef GATE_TYPES_FIELD_TTL_H
#define GATE_TYPES_FIELD_TTL_H

#include "gate/redis/types/type.h"

void type_hexpire(struct type_call *t); /* also HPEXPIRE, HEXPIREAT and HPEXPIREAT */
void type_httl(struct type_call *t);    /* also HPTTL, HEXPIRETIME and HPEXPIRETIME */
void type_hpersist(struct type_call *t);

#endif
