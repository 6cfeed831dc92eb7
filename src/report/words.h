/* The words for what nodes say of themselves and of the ring; scripts read them too. */
#ifndef CMD_SHARED_WORDS_H
#define CMD_SHARED_WORDS_H

#include "kv.h"
#include "kv_follow.h"

const char *state_word(uint8_t state);            /* enum kv_member_state */
const char *state_text(uint8_t state);            /* the same for people: one that "left" is a member still */
const char *ring_word(const struct kv_member *m); /* its enum kv_ring_state */
/* Whether a ring change has given the member up, and will readmit it. JSON keeps the released word "removed" for that. */
bool ring_excludes(const struct kv_member *m);
const char *ring_text(const struct kv_member *m);
const char *phase_word(uint8_t phase); /* enum kv_ring_phase */
const char *event_word(enum kv_event_kind kind);

#endif
