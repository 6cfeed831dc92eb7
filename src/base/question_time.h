/* The time at which a request first asked the nodes, which decides whether a result may report an expiry.
 *
 * Programs allocate the result structs of libkv, so those structs cannot grow. They carry only the low 32 bits of that time, the
 * *mark*, in what used to be padding. The present time supplies the other bits, for a question of the last 49 days. */
#ifndef BASE_QUESTION_TIME_H
#define BASE_QUESTION_TIME_H

#include <stdint.h>

/* A correction of the clock can put a question slightly into the future. */
#define QUESTION_AHEAD_MAX_MS UINT32_C(3600000)

/* A time of 0 is unknown, and has the mark 0. Another time with those low bits is marked one millisecond early, which is safe. */
static inline uint32_t question_mark(uint64_t asked_ms)
{
    return asked_ms == 0 || (uint32_t)asked_ms != 0 ? (uint32_t)asked_ms : UINT32_MAX;
}

/* Returns the time of the question, which is at most `now_ms`. Without a mark, the result is `now_ms`. */
static inline uint64_t question_time_ms(uint32_t mark, uint64_t now_ms)
{
    uint32_t age_ms = (uint32_t)now_ms - mark;
    if (mark == 0 || age_ms > UINT32_MAX - QUESTION_AHEAD_MAX_MS || age_ms > now_ms)
        return now_ms;
    return now_ms - age_ms;
}

#endif
