#include "server/shell/hotkeys.h"

#include <stdlib.h>

#include "model/key.h"

#define SECOND_US UINT64_C(1000000)

void hotkeys_init(struct hotkeys *h, uint64_t now_us, uint64_t seed)
{
    h->stride = 1;
    h->second_us = h->since_us = h->window_us = now_us;
    prng_init(&h->prng, seed);
}

static void rotate(struct hotkeys *h, uint64_t now_us)
{
    uint64_t windows = (now_us - h->window_us) / HOTKEYS_WINDOW_US;
    if (windows == 0)
        return;
    if (windows > 1)
        h->sketches[h->current].count = 0;
    h->current ^= 1;
    h->sketches[h->current].count = 0;
    h->window_us += windows * HOTKEYS_WINDOW_US;
    h->since_us = h->window_us - HOTKEYS_WINDOW_US;
}

/* The gap to the next sample is random, so that a periodic workload cannot hide a key. */
static void plan_next_sample(struct hotkeys *h, uint64_t now_us)
{
    if (now_us - h->second_us >= SECOND_US) {
        h->second_us = now_us;
        h->samples_in_second = 0;
        h->stride = 1;
    }
    if (++h->samples_in_second % HOTKEYS_PER_STRIDE == 0)
        h->stride *= 2;
    h->skip = (uint32_t)prng_below(&h->prng, 2 * (uint64_t)h->stride - 1);
}

/* Returns the sketch's count if the token has no counter. */
static uint32_t find(const struct hot_sketch *s, uint64_t token)
{
    uint32_t i = 0;
    while (i < s->count && s->tokens[i] != token)
        i++;
    return i;
}

static struct bytes key_of(const struct hot_counter *c)
{
    return bytes_of(c->key, c->key_size < ACTIVITY_KEY_BYTES ? c->key_size : ACTIVITY_KEY_BYTES);
}

/* Gives the key a free counter, or else the counter of the lowest rank. */
static uint32_t admit(struct hot_sketch *s, uint64_t token, struct bytes key)
{
    uint32_t at = 0;
    if (s->count < HOTKEYS_COUNTERS) {
        at = s->count++;
        s->ranks[at] = 0;
    } else {
        uint64_t lowest = s->ranks[0];
        for (uint32_t i = 1; i < HOTKEYS_COUNTERS; i++) {
            if (s->ranks[i] < lowest) {
                lowest = s->ranks[i];
                at = i;
            }
        }
    }
    struct hot_counter *c = &s->counters[at];
    s->tokens[at] = token;
    c->reads = c->writes = c->samples = 0;
    c->key_size = (uint32_t)key.len;
    memcpy(c->key, key.data, key_of(c).len);
    return at;
}

void hotkeys_add(struct hotkeys *h, uint64_t now_us, struct bytes key, bool is_write, uint32_t weight)
{
    rotate(h, now_us);
    struct hot_sketch *s = &h->sketches[h->current];
    uint64_t token = key_token(key), amount = (uint64_t)weight * h->stride;
    uint32_t at = find(s, token);
    if (at == s->count)
        at = admit(s, token, key);
    struct hot_counter *c = &s->counters[at];
    s->ranks[at] += amount;
    *(is_write ? &c->writes : &c->reads) += amount;
    c->samples++;
    plan_next_sample(h, now_us);
}

static int busier_first(const void *a, const void *b)
{
    const struct hot_key *x = a, *y = b;
    uint64_t p = x->reads + x->writes, q = y->reads + y->writes;
    return p != q ? (p < q) - (p > q) : (x->token > y->token) - (x->token < y->token);
}

static uint64_t per_1000_seconds(uint64_t amount, uint32_t window_ms)
{
    return amount * 1000000 / HOTKEYS_REQUEST / window_ms;
}

void hotkeys_report(struct hotkeys *h, uint64_t now_us, struct bytes prefix,
                    struct hot_key out[2 * HOTKEYS_COUNTERS], struct activity_report *report)
{
    static const struct hot_counter NONE;
    rotate(h, now_us);
    uint32_t window_ms = (uint32_t)((now_us - h->since_us) / 1000) + 1, count = 0, hidden = 0;
    for (uint32_t k = 0; k < 2; k++) {
        const struct hot_sketch *s = &h->sketches[k], *other = &h->sketches[k ^ 1];
        for (uint32_t i = 0; i < s->count; i++) {
            uint32_t at = find(other, s->tokens[i]);
            const struct hot_counter *c = &s->counters[i];
            const struct hot_counter *twin = at < other->count ? &other->counters[at] : &NONE;
            if ((k == 1 && twin != &NONE) || c->samples + twin->samples < HOTKEYS_SAMPLES_MIN)
                continue;
            if (!bytes_starts_with(key_of(c), prefix)) {
                hidden++;
                continue;
            }
            out[count++] = (struct hot_key){.key = key_of(c),
                                            .key_size = c->key_size,
                                            .token = s->tokens[i],
                                            .reads = per_1000_seconds(c->reads + twin->reads, window_ms),
                                            .writes = per_1000_seconds(c->writes + twin->writes, window_ms)};
        }
    }
    qsort(out, count, sizeof *out, busier_first);
    report->hot_window_ms = window_ms;
    report->hot_hidden = hidden;
    report->hot_count = count < ACTIVITY_HOT_MAX ? count : ACTIVITY_HOT_MAX;
    report->hot = out;
}
