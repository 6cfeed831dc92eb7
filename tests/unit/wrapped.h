/* Wrapped rows for tests. The caller owns the result. */
#ifndef TESTS_UNIT_WRAPPED_H
#define TESTS_UNIT_WRAPPED_H

#include "base/assert.h"
#include "kv_error.h"
#include "model/lock.h"

static const struct lock SOME_LOCK = {
    .id = {1, 1}, .txn = {1, 2}, .state = LOCK_HELD, .intent = LOCK_INTENT_DELETE};

static inline struct row wrap_row(struct row owned, const struct lock *lock, uint64_t ballot_hlc)
{
    struct row wrapped;
    struct lock acquired = lock ? *lock : SOME_LOCK;
    acquired.acquired_hlc = ballot_hlc;
    int status = row_wrap(&owned, lock ? &acquired : NULL, &wrapped);
    KV_ASSERT(status == KV_OK);
    row_release(&owned);
    wrapped.stamp = (struct stamp){ballot_hlc, 1};
    wrapped.flags &= (uint8_t)~ROW_UPDATED; /* A replica then takes the row without a promise. */
    return wrapped;
}

/* A NULL value gives the absent row. */
static inline struct row visible_row(const char *value, uint64_t version_hlc)
{
    if (!value)
        return row_absent();
    return (struct row){.kind = ROW_REGISTER,
                        .raw_size = (uint32_t)strlen(value),
                        .stamp = {version_hlc, 1},
                        .payload = blob_copy(bytes_str(value))};
}

static inline struct row locked_row(const char *value, uint64_t version_hlc, uint64_t ballot_hlc)
{
    return wrap_row(visible_row(value, version_hlc), &SOME_LOCK, ballot_hlc);
}

static inline struct row unlocked_row(const char *value, uint64_t version_hlc, uint64_t ballot_hlc)
{
    return wrap_row(visible_row(value, version_hlc), NULL, ballot_hlc);
}

/* The row as a round of an upgraded cluster writes it. */
static inline struct row guarded_row(struct row owned)
{
    owned.flags |= ROW_ROUND_FLAGS;
    return owned;
}

#endif
