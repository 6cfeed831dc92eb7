#include "gate/redis/lua/loan.h"

#include "gate/redis/lua/protocol.h"
#include "kv_error.h"

/* The key follows as a word, and then the value if the terms grant any rights. */
struct loan_header {
    struct loan_terms terms;
    uint64_t now_ms;
};

/* The bytes of the value follow. */
struct value_header {
    uint64_t ttl_ms;
    uint16_t there, until;
    uint32_t same_ttl;
};

static bool take_struct(struct bytes *from, void *out, size_t size)
{
    struct bytes taken;
    if (bytes_take(from, size, &taken) != KV_OK)
        return false;
    memcpy(out, taken.data, size);
    return true;
}

bool loan_put_value(struct buf *body, struct cell *cell)
{
    const struct cell_state *now = &cell->now;
    struct value_header header = {now->ttl_ms, now->there, now->until, now->same_ttl};
    return cell_encode(cell) == KV_OK && buf_append(body, bytes_of(&header, sizeof header)) == KV_OK &&
           buf_append(body, now->value) == KV_OK;
}

static void note_status(const struct kv_result *r, void *arg)
{
    *(int *)arg = r->status;
}

bool loan_take_value(struct bytes value, struct cell *cell)
{
    struct value_header header;
    int status = KV_OK;
    if (!take_struct(&value, &header, sizeof header))
        return false;
    struct kv_update update = {
        .what = header.there ? KV_SET : KV_REMOVE, .value = value.data, .value_len = value.len};
    (void)cell_update(cell, &update, false, cell->now_ms, note_status, &status);
    if (status != KV_OK && status != KV_E_NOT_FOUND)
        return false;
    cell->now.changed = true; /* The script may have created and deleted the key. */
    cell->now.ttl_ms = header.ttl_ms;
    cell->now.until = header.until;
    cell->now.same_ttl = header.same_ttl;
    return true;
}

bool loan_put(struct buf *body, struct loan_terms terms, struct cell *cell)
{
    struct loan_header header = {terms, cell->now_ms};
    return buf_append(body, bytes_of(&header, sizeof header)) == KV_OK &&
           script_word_put(body, cell->key) == KV_OK &&
           (terms.rights == LOAN_NONE || loan_put_value(body, cell));
}

bool loan_take(struct bytes loan, struct loan_terms *terms, struct cell *cell)
{
    static const struct kv_result absent = {.status = KV_E_NOT_FOUND};
    struct loan_header header;
    struct bytes key;
    if (!take_struct(&loan, &header, sizeof header) || !script_word_take(&loan, &key) ||
        cell_init(cell, key, &absent, false, header.now_ms) != KV_OK)
        return false;
    *terms = header.terms;
    if (terms->rights != LOAN_NONE && !loan_take_value(loan, cell))
        return false;
    cell->now.changed = false;
    return true;
}
