/* What the files behind model/causal/causal.h share: version vectors, and the encoding and merging of decoded states. */
#ifndef MODEL_CAUSAL_INTERNAL_H
#define MODEL_CAUSAL_INTERNAL_H

#include "base/number.h"
#include "model/causal/causal.h"

/* causal_vector.c */

/* Orders actors by birth, so that a floor always replaces the front of a vector. */
int actor_cmp(const struct causal_actor *a, const struct causal_actor *b);

/* NULL if the vector has no entry for the actor. */
struct causal_entry *vector_find(const struct causal_vector *v, const struct causal_actor *actor);

bool vector_covers(const struct causal_vector *v, const struct causal_actor *actor, uint64_t count);

/* Merges `other` into `v`. KV_E_NO_MEMORY leaves `v` as it was. */
int vector_merge(struct causal_vector *v, const struct causal_vector *other);

/* Forgets the actors, and the floor, whose last operation is not later than `hlc`. */
void vector_forget(struct causal_vector *v, uint64_t hlc);

/* The floor that would replace the entries of all actors born up to `born_hlc`. UINT64_MAX sums up the whole vector. */
struct causal_floor vector_sum(const struct causal_vector *v, uint64_t born_hlc);

void vector_prune(struct causal_vector *v, uint64_t born_hlc);

/* causal_codec.c */

int value_cmp(const struct causal_value *a, const struct causal_value *b);

/* Appends the encoding of a state. KV_E_NO_MEMORY. */
int state_encode(const struct causal_state *s, struct buf *out);

/* KV_E_CORRUPT, KV_E_NO_MEMORY. */
int state_decode(uint8_t kind, struct bytes in, struct causal_state *out);

/* The header of the row whose payload is `encoded`, the encoding of `s`. */
struct row state_header(const struct causal_state *s, struct bytes encoded);

/* `s` must have seen at least one operation. KV_E_NO_MEMORY. */
int state_to_row(const struct causal_state *s, struct row *out);

bool state_is_live(const struct causal_state *s);

/* causal_state.c */

/* Merges `other`, a state of the same kind, into `s`, which then also borrows from `other`. KV_E_NO_MEMORY. */
int state_merge(struct causal_state *s, const struct causal_state *other);

/* causal_context.c */

/* Decodes a context as a state without values, whose kind may be ROW_REGISTER. KV_E_INVALID, KV_E_NO_MEMORY. */
int context_decode(struct bytes key, struct bytes context, struct causal_state *out);

#endif
