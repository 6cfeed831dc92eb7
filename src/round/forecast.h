/* Predicts that a computed key is absent. A script must otherwise wait for a read of each such key, although most of them are named
 * after a new ID. The commit checks the absence, so a wrong forecast costs only a conflict.
 *
 * A forecast belongs to a *site*: a script, one of its commands, and a key name without the words that contain digits. */
#ifndef ROUND_FORECAST_H
#define ROUND_FORECAST_H

#include "base/bytes.h"

#define FORECAST_SITES 4096u

/* A zeroed table predicts nothing. A site displaces another that has the same slot. */
struct forecasts {
    struct forecast {
        uint64_t site;
        uint32_t doubts; /* So many further reads must find no key. */
    } at[FORECAST_SITES];
};

uint64_t forecast_site(struct bytes script, const char *command, struct bytes key); /* Never 0. */
bool forecast_is_absent(const struct forecasts *all, uint64_t site);
void forecast_learn(struct forecasts *all, uint64_t site, bool present);

#endif
