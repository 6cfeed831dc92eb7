/* What a Redis client may send, in pieces of any size. However it is cut, the same commands come out; what is kept
 * stays in its limits; and no pattern takes longer than the product of the lengths. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/hash.h"
#include "gate/redis/glob.h"
#include "gate/redis/conn/resp.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define LIMIT 1000u

static uint64_t hash_command(const struct resp *r, struct bytes in, uint64_t hash)
{
    for (uint32_t i = 0; i < r->count; i++) {
        struct bytes word = resp_word(r, in, i);
        KV_ASSERT(word.len <= LIMIT || r->typed);
        hash = hash64_seeded(word, hash + 1);
        if (i > 0)
            (void)glob_matches(resp_word(r, in, i - 1), word);
    }
    return hash64_mix(hash + r->count);
}

/* Reads all of it, `step` bytes at a time. */
static uint64_t read_all(const uint8_t *data, size_t size, size_t step)
{
    struct resp r = {0};
    uint64_t hash = 0;
    size_t from = 0, to = 0, used;
    bool broken = false;
    while (!broken) {
        struct bytes in = bytes_of(data + from, to - from);
        enum resp_result result = in.len ? resp_next(&r, in, LIMIT, &used) : RESP_MORE;
        if (result == RESP_MORE || result == RESP_SKIP) {
            from += result == RESP_SKIP ? used : 0;
            if (to == size)
                break;
            to += size - to < step ? size - to : step;
            continue;
        }
        broken = result == RESP_BROKEN;
        hash =
            result == RESP_COMMAND ? hash_command(&r, in, hash) : hash64_mix(hash + (uint64_t)result + 100);
        KV_ASSERT(broken || (used > 0 && used <= in.len));
        from += used;
        resp_reset(&r);
    }
    resp_deinit(&r);
    return hash;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint64_t whole = read_all(data, size, size ? size : 1);
    KV_ASSERT(read_all(data, size, 1) == whole);
    KV_ASSERT(read_all(data, size, 7) == whole);
    return 0;
}
