/* The allocator of a worker's Lua state, with a snapshot that isolates scripts from each other.
 *
 * The whole state lives in this heap. Restoring the snapshot of a fresh state therefore undoes everything that a script
 * did: globals, patched libraries, metatables and collector settings. That takes one small memcpy, whereas building a
 * new state takes far longer than a typical script. */
#ifndef GATE_LUA_HEAP_H
#define GATE_LUA_HEAP_H

#include <stddef.h>

#include "base/list.h"

#define SCRIPT_HEAP_REGION_BYTES (512u << 10)

struct script_heap {
    /* The first allocations are cut from `region`, and only a restore frees them. Later ones come from malloc. */
    alignas(max_align_t) unsigned char region[SCRIPT_HEAP_REGION_BYTES];
    size_t region_used;
    struct list blocks;
    size_t block_bytes, block_limit;
    void (*exhausted)(void);
    unsigned char *snapshot;
    size_t snapshot_len;
};

/* `exhausted` is called before an allocation fails. It need not return. */
void script_heap_init(struct script_heap *heap, size_t limit, void (*exhausted)(void));
void script_heap_deinit(struct script_heap *heap);

/* A lua_Alloc whose first argument is the heap. */
void *script_heap_allocate(void *arg, void *old, size_t old_size, size_t size);

/* Returns false if memory is short, or if the allocations so far exceed the region. */
bool script_heap_snapshot(struct script_heap *heap);
void script_heap_restore(struct script_heap *heap);

#endif
