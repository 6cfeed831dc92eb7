/* See spared.h. */
#include "cmd/kvcli/spared.h"

#include <inttypes.h>
#include <stdio.h>

#include "app/human.h"
#include "cmd/kvcli/key.h"

#define NAMED_MAX 20U

void spared_note(uint64_t *count, struct cli_progress *progress, const struct spare_result *lock)
{
    struct buf name = {0};
    if (++*count > NAMED_MAX)
        return;
    cli_progress_clear(progress);
    if (key_print(lock->key, false, &name) == KV_OK)
        (void)fprintf(stderr, "kvcli: spared the lock %.*s, because %s\n", (int)name.len,
                      (const char *)name.data, lock->why);
    buf_deinit(&name);
}

void spared_report(uint64_t count)
{
    if (count)
        (void)fprintf(stderr, "kvcli: %" PRIu64 " %s spared; to break a lock, name it in kvcli del\n", count,
                      human_word(count, "lock was", "locks were"));
}
