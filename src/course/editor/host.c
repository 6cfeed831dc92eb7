/* Replaces the parts that need Linux: course/bridge/process.c, course/harness/escape.c and sim/explain/system.c.
 * src/course/editor/page/process.js implements the imported functions. */
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "course/bridge/bridge.h"
#include "course/harness/escape.h"
#include "kv_error.h"
#include "sim/explain/explain.h"
#include "sim/explain/system.h"

#ifdef __wasi__
#define IMPORT(name) __attribute__((import_module("host"), import_name(name)))
#else
#define IMPORT(name)
#endif

IMPORT("request") size_t host_request(const void *line, size_t size); /* returns the size of the reply */
IMPORT("takeReply") void host_take_reply(void *place);
IMPORT("catchEscape") bool host_catch_escape(void (*part)(void *arg), void *arg);
[[noreturn]] IMPORT("escape") void host_escape(void);
IMPORT("share") void host_share(void *memory, size_t size);
IMPORT("unshare") void host_unshare(void *memory);
IMPORT("fork") void host_fork(void (*work)(void *arg), void *arg);
IMPORT("now") double host_now_ms(void);

void bridge_exchange(struct bytes request, struct buf *reply)
{
    size_t size = host_request(request.data, request.len);
    KV_ASSERT(buf_reserve(reply, size) == KV_OK);
    host_take_reply(reply->data + reply->len);
    reply->len += size;
}

bool escape_catch(void (*part)(void *arg), void *arg)
{
    return host_catch_escape(part, arg);
}

void escape(void)
{
    host_escape();
}

void *trial_share(size_t size)
{
    void *memory = calloc(1, size);
    KV_ASSERT(memory);
    host_share(memory, size);
    return memory;
}

void trial_unshare(void *memory, size_t size)
{
    (void)size;
    host_unshare(memory);
    free(memory);
}

/* The page limits the time of the whole run, and stops endless loops by itself. */
void system_run_child(void (*work)(void *arg), void *arg, uint64_t stall_ms, uint64_t limit_ms,
                      struct child_report *report)
{
    (void)stall_ms, (void)limit_ms;
    (void)fflush(NULL);
    host_fork(work, arg);
    if (report->finished)
        return;
    struct outcome *outcome = &report->outcome;
    (void)snprintf(outcome->invariant, sizeof outcome->invariant, "crash");
    (void)snprintf(outcome->detail, sizeof outcome->detail, "the simulation ended early");
}

void system_note_progress(void) {}

uint64_t system_spent_ms(void)
{
    return (uint64_t)host_now_ms();
}

bool kvsim_write_page(const char *path, const struct buf *page)
{
    FILE *file = fopen(path, "w");
    bool written = file && fwrite(page->data, 1, page->len, file) == page->len;
    return file && fclose(file) == 0 && written;
}
