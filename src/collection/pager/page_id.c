#include "collection/pager/page_id.h"

#include "base/assert.h"
#include "model/key.h"

#define GUARD_BYTES 17U
#define NONCE_BYTES 4U

struct bytes page_key_of(struct bytes key, const struct page_id *id, uint8_t *room)
{
    KV_ASSERT(key.len <= PAGER_KEY_MAX_BYTES);
    memcpy(bytes_put(bytes_put(room, key), bytes_of(PAGE_MARKER, PAGE_MARKER_BYTES)), id, sizeof *id);
    return bytes_of(room, key.len + PAGE_SUFFIX_BYTES);
}

struct bytes page_key_split(struct bytes page_key, struct page_id *id)
{
    if (!collection_is_page_key(page_key))
        return (struct bytes){0};
    memcpy(id, page_key.data + page_key.len - sizeof *id, sizeof *id);
    return bytes_of(page_key.data, page_key.len - PAGE_SUFFIX_BYTES);
}

static void choose_nonce(struct bytes key, uint32_t partitions, struct page_id *id, size_t offset)
{
    uint8_t room[KV_KEY_MAX_BYTES];
    struct bytes page_key = page_key_of(key, id, room);
    uint32_t wanted = token_partition(key_token(key), partitions), nonce = 0;
    do
        be32_put(room + page_key.len - sizeof *id + offset, ++nonce);
    while (token_partition(key_token(page_key), partitions) != wanted);
    be32_put(id->bytes + offset, nonce);
}

struct page_id guard_of(const struct page_id *id)
{
    struct page_id guard = {0};
    memcpy(&guard, id, GUARD_BYTES);
    return guard;
}

struct page_id guard_from_version(struct kv_stamp version)
{
    struct page_id guard = {{GUARD_VERSION}};
    be64_put(guard.bytes + 1, version.hlc);
    be64_put(guard.bytes + 1 + sizeof version.hlc, version.origin);
    return guard;
}

struct page_id guard_new_ticket(struct bytes key, uint32_t partitions, struct prng *prng)
{
    struct page_id ticket = {{GUARD_TICKET}};
    be64_put(ticket.bytes + 1, prng_u64(prng));
    be32_put(ticket.bytes + 1 + sizeof(uint64_t), (uint32_t)prng_u64(prng));
    choose_nonce(key, partitions, &ticket, GUARD_BYTES - NONCE_BYTES);
    return ticket;
}

uint64_t guard_hlc(const struct page_id *guard)
{
    KV_ASSERT(guard_kind_of(guard) == GUARD_VERSION);
    return be64_get(guard->bytes + 1);
}

bool guard_is_below(const struct page_id *guard, struct kv_stamp version)
{
    struct page_id other = guard_from_version(version);
    return guard_kind_of(guard) == GUARD_VERSION && memcmp(guard, &other, GUARD_BYTES) < 0;
}

struct page_id page_id_new(struct bytes key, const struct page_id *guard, uint32_t partitions,
                           uint64_t random)
{
    struct page_id id = *guard;
    be64_put(id.bytes + GUARD_BYTES, random);
    choose_nonce(key, partitions, &id, PAGE_ID_BYTES - NONCE_BYTES);
    return id;
}
