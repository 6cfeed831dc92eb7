#include "round/forecast.h"

#include <ctype.h>

#include "base/hash.h"

#define FIRST_DOUBTS 4u
#define DOUBTS_AFTER_PRESENCE \
    1000u /* A conflict repeats a whole round, which costs as much as hundreds of reads. */

uint64_t forecast_site(struct bytes script, const char *command, struct bytes key)
{
    uint64_t site = hash64_seeded(bytes_str(command), hash64(script));
    for (size_t begin = 0, end; begin < key.len; begin = end + 1) {
        bool has_digit = false;
        for (end = begin; end < key.len && isalnum(key.data[end]); end++)
            has_digit |= isdigit(key.data[end]) != 0;
        site = hash64_seeded(bytes_of(key.data + begin, has_digit ? 0 : end - begin), site);
    }
    return site ? site : 1;
}

bool forecast_is_absent(const struct forecasts *all, uint64_t site)
{
    const struct forecast *f = &all->at[site % FORECAST_SITES];
    return f->site == site && f->doubts == 0;
}

void forecast_learn(struct forecasts *all, uint64_t site, bool present)
{
    struct forecast *f = &all->at[site % FORECAST_SITES];
    if (f->site != site)
        *f = (struct forecast){site, FIRST_DOUBTS};
    if (present)
        f->doubts = DOUBTS_AFTER_PRESENCE;
    else if (f->doubts > 0)
        f->doubts--;
}
