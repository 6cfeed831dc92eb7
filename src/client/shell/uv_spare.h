/* Changes one key for a command on many keys, and spares it if it is a lock in use (client/lock/spare.h). */
#ifndef CLIENT_UV_SPARE_H
#define CLIENT_UV_SPARE_H

#include "client/lock/spare.h"

struct spare_result {
    enum spare_step outcome; /* It is neither SPARE_READ nor SPARE_UPDATE. */
    struct bytes key;
    const char *why; /* For SPARE_SPARED. */
    /* For SPARE_NO_LOCK, the last answer, which is usually that of a get. For SPARE_DONE, SPARE_ABSENT and SPARE_FAILED, it
     * stands for the result of the caller's write. */
    struct kv_result result;
};

typedef void (*spare_fn)(const struct spare_result *result, void *arg);

/* Returns and calls back as kv_put does, but borrows what the order points to until the callback. */
int uv_spare(struct kv *kv, const struct spare_order *order, spare_fn done, void *arg);

#endif
