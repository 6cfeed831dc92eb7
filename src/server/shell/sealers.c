#include "server/shell/sealers.h"

#include <stdlib.h>

#include "kv_error.h"

static struct sealer *oldest(struct sealers *s)
{
    struct sealer *old = &s->all[0];
    for (uint32_t i = 1; i < s->count; i++)
        if (s->all[i].used_us < old->used_us)
            old = &s->all[i];
    return old;
}

static struct sealer *place(struct sealers *s, uint32_t to)
{
    for (uint32_t i = 0; to && i < s->count; i++)
        if (s->all[i].to == to)
            return &s->all[i];
    if (s->count == SEALERS_MAX)
        return oldest(s);
    if (s->count == s->cap) {
        uint32_t cap = s->cap ? 2 * s->cap : 16;
        struct sealer *all = realloc(s->all, cap * sizeof *all);
        if (!all)
            return NULL;
        s->all = all;
        s->cap = cap;
    }
    return &s->all[s->count++];
}

int sealers_add(struct sealers *s, uint32_t to, const uint8_t secret[TLS_SECRET_BYTES],
                const struct tls_chain *peer, uint64_t now_us)
{
    struct sealer *one = place(s, to);
    if (!one)
        return KV_E_NO_MEMORY;
    *one = (struct sealer){.to = to, .used_us = now_us, .peer = *peer};
    seal_init(&one->seal, secret);
    return KV_OK;
}

struct seal *sealers_to(struct sealers *s, uint32_t to, uint64_t now_us)
{
    for (uint32_t i = 0; i < s->count; i++) {
        if (to == 0 || s->all[i].to != to)
            continue;
        s->all[i].used_us = now_us;
        return &s->all[i].seal;
    }
    return NULL;
}

void sealers_forget(struct sealers *s, uint32_t to)
{
    uint32_t i = 0;
    while (i < s->count && s->all[i].to != to)
        i++;
    if (i < s->count)
        s->all[i] = s->all[--s->count];
}

void sealers_forget_revoked(struct sealers *s, const struct tls_keys *keys)
{
    for (uint32_t i = s->count; i-- > 0;)
        if (tls_chain_is_revoked(keys, &s->all[i].peer))
            s->all[i] = s->all[--s->count];
}

struct seal *sealers_of(struct sealers *s, uint64_t id, uint64_t now_us)
{
    for (uint32_t i = 0; id && i < s->count; i++) {
        if (s->all[i].to != 0 || s->all[i].seal.id != id)
            continue;
        s->all[i].used_us = now_us;
        return &s->all[i].seal;
    }
    return NULL;
}

void sealers_deinit(struct sealers *s)
{
    free(s->all);
}
