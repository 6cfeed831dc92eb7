#include "gate/redis/lua/heap.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#define ALIGNMENT alignof(max_align_t)

struct block {
    struct list link;
    alignas(max_align_t) unsigned char data[];
};

void script_heap_init(struct script_heap *heap, size_t limit, void (*exhausted)(void))
{
    heap->region_used = heap->block_bytes = heap->snapshot_len = 0;
    heap->block_limit = limit;
    heap->exhausted = exhausted;
    heap->snapshot = NULL;
    list_init(&heap->blocks);
}

static void free_blocks(struct script_heap *heap)
{
    list_each_safe (it, &heap->blocks)
        free(container_of(it, struct block, link));
    list_init(&heap->blocks);
    heap->block_bytes = 0;
}

void script_heap_deinit(struct script_heap *heap)
{
    free_blocks(heap);
    free(heap->snapshot);
}

static bool in_region(const struct script_heap *heap, const void *p)
{
    return (uintptr_t)p - (uintptr_t)heap->region < sizeof heap->region;
}

/* Resizes a block, or allocates one if `old` is NULL. Block headers count against the limit. */
static void *resize_block(struct script_heap *heap, struct block *old, size_t old_size, size_t size)
{
    size_t others = heap->block_bytes - (old ? sizeof *old + old_size : 0);
    bool fits = size <= heap->block_limit && others + sizeof *old + size <= heap->block_limit;
    if (old)
        list_remove(&old->link);
    struct block *resized = fits ? realloc(old, sizeof *old + size) : NULL;
    if (!resized) {
        if (old)
            list_push_back(&heap->blocks, &old->link);
        heap->exhausted();
        return NULL;
    }
    list_push_back(&heap->blocks, &resized->link);
    heap->block_bytes = others + sizeof *resized + size;
    return resized->data;
}

static void *allocate(struct script_heap *heap, size_t size)
{
    if (size > sizeof heap->region - heap->region_used)
        return resize_block(heap, NULL, 0, size);
    void *p = heap->region + heap->region_used;
    heap->region_used += (size + ALIGNMENT - 1) & ~(ALIGNMENT - 1);
    return p;
}

void *script_heap_allocate(void *arg, void *old, size_t old_size, size_t size)
{
    struct script_heap *heap = arg;
    if (!old)
        return size ? allocate(heap, size) : NULL;
    if (in_region(heap, old)) {
        if (size <= old_size)
            return size ? old : NULL;
        void *grown = allocate(heap, size);
        return grown ? memcpy(grown, old, old_size) : NULL;
    }
    struct block *block = container_of(old, struct block, data);
    if (size)
        return resize_block(heap, block, old_size, size);
    heap->block_bytes -= sizeof *block + old_size;
    list_remove(&block->link);
    free(block);
    return NULL;
}

bool script_heap_snapshot(struct script_heap *heap)
{
    heap->snapshot = list_empty(&heap->blocks) ? malloc(heap->region_used) : NULL;
    if (!heap->snapshot)
        return false;
    heap->snapshot_len = heap->region_used;
    memcpy(heap->snapshot, heap->region, heap->snapshot_len);
    return true;
}

void script_heap_restore(struct script_heap *heap)
{
    free_blocks(heap);
    memcpy(heap->region, heap->snapshot, heap->snapshot_len);
    heap->region_used = heap->snapshot_len;
}
