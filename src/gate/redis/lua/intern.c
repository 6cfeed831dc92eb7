/* Interns Lua's strings by a hash of all their bytes.
 *
 * Lua 5.1 hashes at most 32 bytes of a string. JSON documents that differ only in an id therefore collide, and creating them takes
 * quadratic time. Lua has no hook for its hash, so the Makefile links the static library and replaces luaS_newlstr. Where that
 * library is missing, this file is not linked.
 *
 * The structures describe the leading fields of Lua's private ones. They cannot change, since 5.1.5 is the last release of 5.1. */
#include <limits.h>
#include <lua.h>

#include "base/hash.h"

static_assert(LUA_VERSION_NUM == 501, "the structures below are those of Lua 5.1");

/* Lua hashes a shorter string in full. Such a string keeps that hash, so that `pairs` and cjson order keys as they do in Redis. */
#define SAMPLED_MIN_BYTES 32u

/* The collector alternates between two bits for "not reached yet". An object with the bit of the previous cycle is garbage. */
#define WHITE_BITS 3u

struct interned {
    struct interned *next;
    uint8_t type, colour, keyword;
    unsigned hash;
    size_t len;
    alignas(LUAI_USER_ALIGNMENT_T) char text[];
};

struct shared_state {
    struct interned **buckets;
    uint32_t string_count;
    int bucket_count; /* A power of two. */
    void *allocator[2];
    uint8_t white;
};

struct thread_state {
    void *next;
    uint8_t type, colour, status;
    void *stack[2];
    struct shared_state *shared;
};

/* Both functions raise a Lua error if memory runs out. */
void *luaM_realloc_(struct thread_state *thread, void *old, size_t old_size, size_t size);
void luaS_resize(struct thread_state *thread, int bucket_count);

struct interned *stock_intern(struct thread_state *thread, const char *data,
                              size_t len) __asm__("__real_luaS_newlstr");
struct interned *script_intern(struct thread_state *thread, const char *data,
                               size_t len) __asm__("__wrap_luaS_newlstr");

static struct interned **bucket_of(const struct shared_state *shared, unsigned hash)
{
    return &shared->buckets[hash & ((unsigned)shared->bucket_count - 1)];
}

static struct interned *insert(struct thread_state *thread, struct bytes text, unsigned hash)
{
    struct shared_state *shared = thread->shared;
    struct interned *added = luaM_realloc_(thread, NULL, 0, sizeof *added + text.len + 1);
    struct interned **bucket = bucket_of(shared, hash);
    *added = (struct interned){.next = *bucket,
                               .type = LUA_TSTRING,
                               .colour = shared->white & WHITE_BITS,
                               .hash = hash,
                               .len = text.len};
    memcpy(added->text, text.data, text.len);
    added->text[text.len] = '\0';
    *bucket = added;
    if (++shared->string_count > (uint32_t)shared->bucket_count && shared->bucket_count < INT_MAX / 2)
        luaS_resize(thread, 2 * shared->bucket_count);
    return added;
}

struct interned *script_intern(struct thread_state *thread, const char *data, size_t len)
{
    if (len < SAMPLED_MIN_BYTES)
        return stock_intern(thread, data, len);
    struct bytes text = bytes_of(data, len);
    unsigned hash = (unsigned)hash64(text);
    struct interned *found = *bucket_of(thread->shared, hash);
    while (found && (found->hash != hash || !bytes_eq(text, bytes_of(found->text, found->len))))
        found = found->next;
    if (!found)
        return insert(thread, text, hash);
    if (found->colour & WHITE_BITS &
        ~(unsigned)thread->shared->white) /* The collector has not swept this garbage yet. */
        found->colour ^= WHITE_BITS;
    return found;
}
