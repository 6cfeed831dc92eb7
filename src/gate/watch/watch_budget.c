#include "gate/watch/watch_budget.h"

#include <ctype.h>

#include "kv_keys.h"

static size_t common_length(struct bytes a, struct bytes b)
{
    size_t len = 0;
    while (len < a.len && len < b.len && a.data[len] == b.data[len])
        len++;
    return len;
}

struct bytes watch_choose_prefix(struct bytes wanted, const struct bytes *watched, uint32_t count,
                                 struct bytes permitted)
{
    size_t len = 0;
    if (count < WATCH_EXACT_MAX)
        return wanted;
    for (uint32_t i = 0; i < count && count + 1 < WATCH_PREFIXES_MAX; i++) {
        size_t common = common_length(wanted, watched[i]);
        len = common > len ? common : len;
    }
    /* Cutting at a separator turns user/17 and user/18 into user/, which also covers the prefixes still to come. */
    while (len && isalnum(wanted.data[len - 1]))
        len--;
    return bytes_of(wanted.data, len > permitted.len ? len : permitted.len);
}

struct bytes watch_permitted_prefix(const struct gate *g)
{
    return bytes_str(kv_permitted_prefix(g->kv));
}

void watch_charge(struct gate *g, size_t *counted, size_t now)
{
    (void)gate_waits(g, *counted, now);
    g->watch_bytes += now - *counted;
    *counted = now;
}

bool watch_memory_exceeded(const struct gate *g)
{
    return g->watch_bytes > ((size_t)g->o->memory_mib << 20) / 4 * 3;
}
