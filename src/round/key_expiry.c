#include "round/key_expiry.h"

#include "base/mutant.h"
#include "base/question_time.h"
#include "model/collection/expiry.h"

static uint64_t time_of(uint64_t ttl_ms, bool until, uint64_t now_ms)
{
    if (ttl_ms == 0)
        return EXPIRY_NEVER;
    return until ? ttl_ms : now_ms + ttl_ms;
}

static uint64_t ttl_of(uint64_t at_ms, bool until, uint64_t now_ms)
{
    if (at_ms == EXPIRY_NEVER)
        return 0;
    if (until)
        return at_ms;
    return at_ms > now_ms ? at_ms - now_ms : 1;
}

struct key_expiry key_expiry_read(struct bytes value, uint64_t row_ttl_ms, bool until, uint64_t now_ms)
{
    struct expiry_summary fields;
    uint64_t row_ms = time_of(row_ttl_ms, until, now_ms);
    if (expiry_summarize(value, now_ms, &fields) && expiry_row_is_short(&fields, row_ms))
        return (struct key_expiry){fields.key_ms, ttl_of(fields.key_ms, until, now_ms), true};
    return (struct key_expiry){row_ms, row_ttl_ms, false};
}

int key_expiry_write(struct kv_update *update, bool *until, struct key_expiry old, uint64_t now_ms,
                     struct buf *storage)
{
    if (update->what != KV_SET)
        return KV_OK;
    struct bytes value = bytes_of(update->value, update->value_len);
    struct expiry_summary fields = {.key_ms = EXPIRY_OF_ROW, .last_ms = EXPIRY_NEVER};
    (void)expiry_summarize(value, now_ms, &fields);

    uint64_t key_ms = update->ttl_ms == KV_TTL_KEEP ? old.at_ms : time_of(update->ttl_ms, *until, now_ms);
    bool shorten = fields.last_ms < key_ms;
    if (shorten || (old.row_is_short && update->ttl_ms == KV_TTL_KEEP)) {
        *until = true; /* A duration would make the row's expiry depend on the request's delay. */
        update->ttl_ms = ttl_of(shorten ? fields.last_ms : key_ms, true, now_ms);
    }

    uint64_t saved_ms = shorten ? key_ms : EXPIRY_OF_ROW;
    if (saved_ms == fields.key_ms)
        return KV_OK;
    if (buf_set(storage, value) != KV_OK)
        return KV_E_NO_MEMORY;
    expiry_set_key(storage->data, saved_ms);
    update->value = storage->data;
    update->value_len = storage->len;
    return KV_OK;
}

bool key_expiry_has_fields(struct bytes value)
{
    struct expiry_summary fields;
    return expiry_summarize(value, 0, &fields);
}

uint64_t key_expiry_reading_time(const struct kv_result *r, uint64_t now_ms)
{
    MUTANT(expiry_late_in_field, return now_ms);
    return expiry_reading_time(bytes_of(r->value, r->value_len), question_time_ms(r->asked_mark, now_ms),
                               now_ms);
}

bool key_expiry_is_empty(const struct kv_result *r, uint64_t now_ms)
{
    struct expiry_summary fields;
    return expiry_summarize(bytes_of(r->value, r->value_len), now_ms, &fields) && fields.last_ms <= now_ms &&
           fields.last_ms <= key_expiry_reading_time(r, now_ms);
}

const struct kv_result *key_expiry_hide_empty(const struct kv_result *r, uint64_t now_ms,
                                              struct kv_result *absent)
{
    if (!key_expiry_is_empty(r, now_ms))
        return r;
    *absent = (struct kv_result){.status = KV_E_NOT_FOUND, .message = "", .acked = r->acked};
    return absent;
}

uint64_t key_expiry_next(struct bytes value, uint64_t row_ttl_ms, uint64_t now_ms)
{
    struct expiry_summary fields;
    if (expiry_summarize(value, now_ms, &fields) && fields.next_ms < time_of(row_ttl_ms, false, now_ms))
        return fields.next_ms - now_ms;
    return row_ttl_ms;
}
