/* A node's file, in two copies: what the node reads, and what survives a crash. */
#include "course/testbed/judge.h"
#include "course/testbed/timeline.h"

static size_t smaller(size_t a, size_t b)
{
    return a < b ? a : b;
}

static void resize(struct buf *file, size_t size)
{
    if (size > file->len) {
        KV_ASSERT(buf_reserve(file, size - file->len) == KV_OK);
        memset(file->data + file->len, 0, size - file->len);
    }
    file->len = size;
}

static void mark_dirty(struct host_disk *disk, size_t from, size_t to)
{
    disk->dirty_from = disk->dirty_to ? smaller(disk->dirty_from, from) : from;
    disk->dirty_to = disk->dirty_to > to ? disk->dirty_to : to;
}

/* Makes the copies equal. Returns whether `target` has changed. */
static bool reconcile(struct host_disk *disk, struct buf *target, const struct buf *source)
{
    size_t from = disk->dirty_from, to = smaller(disk->dirty_to, source->len);
    bool resized = target->len != source->len;
    resize(target, source->len);
    disk->dirty_from = disk->dirty_to = 0;
    if (from >= to || memcmp(target->data + from, source->data + from, to - from) == 0)
        return resized;
    memcpy(target->data + from, source->data + from, to - from);
    return true;
}

static bool fits(const struct host *host, size_t offset, size_t size)
{
    if (offset <= TESTBED_DISK_BYTES && size <= TESTBED_DISK_BYTES - offset)
        return true;
    judge_fail(BROKEN_CONTRACT, "n%u used %zu bytes at offset %zu of its disk, which has only %d bytes.",
               host->id, size, offset, TESTBED_DISK_BYTES);
    return false;
}

size_t env_disk_size(void)
{
    return host_calling(__func__)->disk.cached.len;
}

size_t env_disk_read(size_t offset, void *data, size_t size)
{
    const struct buf *file = &host_calling(__func__)->disk.cached;
    if (offset >= file->len || !size)
        return 0;
    size = smaller(size, file->len - offset);
    memcpy(data, file->data + offset, size);
    return size;
}

void env_disk_write(size_t offset, const void *data, size_t size)
{
    struct host *host = host_calling(__func__);
    struct buf *file = &host->disk.cached;
    if (!size || !fits(host, offset, size))
        return;
    if (offset + size > file->len)
        resize(file, offset + size);
    memcpy(file->data + offset, data, size);
    mark_dirty(&host->disk, offset, offset + size);
    testbed.disk_writes++;
}

void env_disk_truncate(size_t size)
{
    struct host *host = host_calling(__func__);
    if (!fits(host, 0, size))
        return;
    if (size < host->disk.cached.len)
        mark_dirty(&host->disk, size, host->disk.cached.len);
    resize(&host->disk.cached, size);
}

static bool is_doomed_now(const struct host *host)
{
    switch (host->doom) {
    case DOOM_NEXT_SYNC: return true;
    case DOOM_LATE_SYNC: return host->outputs && host->disk.dirty_to;
    case DOOM_SECOND_SYNC: return host->syncs;
    default: return false;
    }
}

void env_disk_sync(void)
{
    struct host *host = host_calling(__func__);
    struct host_disk *disk = &host->disk;
    if (is_doomed_now(host))
        host->state = HOST_DYING;
    host->syncs++;
    if (host->state != HOST_UP || !reconcile(disk, &disk->durable, &disk->cached))
        return;
    timeline_detail(host->id, SKETCH_DISK, "syncs");
    disk->changed_us = testbed.sim->now_us;
    host->usage.growth_bytes +=
        disk->durable.len - smaller(disk->durable.len, (size_t)host->usage.disk_bytes);
    host->usage.disk_bytes = disk->durable.len;
}

void host_disk_revert(struct host_disk *disk)
{
    (void)reconcile(disk, &disk->cached, &disk->durable);
}

void host_disk_wipe(struct host *host)
{
    KV_ASSERT(host->state == HOST_DOWN);
    host->disk.cached.len = host->disk.durable.len = 0;
    host->usage.disk_bytes = 0;
    timeline_landmark(host->id, SKETCH_DISK, "loses its disk");
}
