/* The merge laws as the engine calls them: for rows that of model/causal/causal.h, which is the larger stamp unless a row is
 * mergeable or guarded; for hints the larger stamp, so that an older write that comes late cannot replace the stamp of a hint.
 *
 * Two rules of the engine's C interface shape this file. A full merge that fails makes every later write of
 * the key fail, or the process abort: so these cannot fail, bytes that are no row just lose. And the engine
 * copies a result before it hands it back to `delete_value`: so a result may be one of the operands itself.
 * A merge of plain rows allocates nothing and copies once. */
#include "server/storage/engine/engine.h"

#include <stdio.h>
#include <stdlib.h>

#include "model/causal/causal.h"

/* The result of this thread's merge in progress, if it is none of the operands. `delete_value` frees it. */
static _Thread_local struct buf merge_result;

static struct row_view view_of_encoded(struct bytes encoded)
{
    struct row_view view = {.head = row_absent()};
    if (row_peek(encoded, &view.head) == KV_OK)
        view.payload = bytes_of(encoded.data + ROW_HEADER_BYTES, encoded.len - ROW_HEADER_BYTES);
    return view;
}

int merge_encoded_rows(struct bytes *row, struct bytes other, struct buf *storage)
{
    struct row_view a = view_of_encoded(*row), b = view_of_encoded(other);
    if (rows_merge_by_stamp(&a.head, &b.head)) {
        *row = row_wins(&b.head, &a.head) ? other : *row;
        return KV_OK;
    }
    enum merge_result result;
    struct row merged = row_absent();
    int status = causal_merge(a, b, &result, &merged);
    if (status != KV_OK || result != MERGE_NEW) {
        *row = status == KV_OK && result == MERGE_SECOND ? other : *row;
        return status;
    }
    uint8_t header[ROW_HEADER_BYTES];
    row_encode_header(&merged, header);
    status = buf_set(storage, bytes_of(header, sizeof header));
    if (status == KV_OK)
        status = buf_append(storage, blob_bytes(merged.payload));
    *row = buf_bytes(storage);
    row_release(&merged);
    return status;
}

/* Without memory the process ends, as it does when the engine itself runs out. Any result would lose writes. */
static struct bytes merge_rows(struct bytes a, struct bytes b)
{
    if (merge_encoded_rows(&a, b, &merge_result) != KV_OK) {
        fputs("out of memory while merging rows\n", stderr);
        abort();
    }
    return a;
}

static struct bytes merge_hints(struct bytes a, struct bytes b)
{
    struct hint hint_a = {0}, hint_b = {0};
    (void)hint_decode(a, &hint_a);
    (void)hint_decode(b, &hint_b);
    return stamp_cmp(hint_b.stamp, hint_a.stamp) > 0 ? b : a;
}

typedef struct bytes (*merge_law)(struct bytes a, struct bytes b);

/* The merge of `best` (may be none) and the operands. */
static char *fold(merge_law law, struct bytes best, const char *const *operands, const size_t *lengths,
                  int count, unsigned char *success, size_t *length)
{
    for (int i = 0; i < count; i++) {
        struct bytes operand = bytes_of(operands[i], lengths[i]);
        best = best.data ? law(best, operand) : operand;
    }
    *success = 1;
    *length = best.len;
    union {
        const uint8_t *in;
        char *out;
    } result = {.in = best.data}; /* the interface wants to be given what it could free; see the head */
    return result.out;
}

static char *row_full_merge(void *state, const char *key, size_t key_length, const char *existing,
                            size_t existing_length, const char *const *operands, const size_t *lengths,
                            int count, unsigned char *success, size_t *length)
{
    (void)state, (void)key, (void)key_length;
    return fold(merge_rows, bytes_of(existing, existing_length), operands, lengths, count, success, length);
}

/* Whether the operands may be merged before the older rows of their key are known. The law of model/guarded.h is not associative
 * for every mixture of rounds and other writes, so such a group could change a stored row without a write. */
static bool may_group(const char *const *operands, const size_t *lengths, int count)
{
    uint8_t in_any = 0, in_all = UINT8_MAX;
    for (int i = 0; i < count; i++) {
        uint8_t flags = view_of_encoded(bytes_of(operands[i], lengths[i])).head.flags;
        in_any |= flags;
        in_all &= flags;
    }
    return !(in_any & ROW_WRAPPED) && (in_any & ROW_ROUND_FLAGS) == (in_all & ROW_ROUND_FLAGS);
}

/* If a partial merge declines, the engine keeps the operands for the full merge. */
static char *row_partial_merge(void *state, const char *key, size_t key_length, const char *const *operands,
                               const size_t *lengths, int count, unsigned char *success, size_t *length)
{
    (void)state, (void)key, (void)key_length;
    static char nothing[1];
    if (may_group(operands, lengths, count))
        return fold(merge_rows, (struct bytes){NULL, 0}, operands, lengths, count, success, length);
    *success = 0;
    *length = 0;
    return nothing;
}

static char *hint_full_merge(void *state, const char *key, size_t key_length, const char *existing,
                             size_t existing_length, const char *const *operands, const size_t *lengths,
                             int count, unsigned char *success, size_t *length)
{
    (void)state, (void)key, (void)key_length;
    return fold(merge_hints, bytes_of(existing, existing_length), operands, lengths, count, success, length);
}

static char *hint_partial_merge(void *state, const char *key, size_t key_length, const char *const *operands,
                                const size_t *lengths, int count, unsigned char *success, size_t *length)
{
    (void)state, (void)key, (void)key_length;
    return fold(merge_hints, (struct bytes){NULL, 0}, operands, lengths, count, success, length);
}

static char *index_full_merge(void *state, const char *key, size_t key_length, const char *existing,
                              size_t existing_length, const char *const *operands, const size_t *lengths,
                              int count, unsigned char *success, size_t *length)
{
    (void)state, (void)key, (void)key_length;
    return fold(index_merge, bytes_of(existing, existing_length), operands, lengths, count, success, length);
}

static char *index_partial_merge(void *state, const char *key, size_t key_length, const char *const *operands,
                                 const size_t *lengths, int count, unsigned char *success, size_t *length)
{
    return index_full_merge(state, key, key_length, NULL, 0, operands, lengths, count, success, length);
}

static void keep_value(void *state, const char *value, size_t length)
{
    (void)state, (void)value, (void)length;
}

static void release_result(void *state, const char *value, size_t length)
{
    (void)state, (void)value, (void)length;
    if (merge_result.data)
        buf_deinit(&merge_result);
}

static void keep_state(void *state)
{
    (void)state;
}

/* The names are on the disk: a store opened with another law is refused (dir.c). */
static const char row_law[] = "gureum.row.1", hint_law[] = "gureum.note.1", index_law[] = "gureum.index.1";

const char *family_law(enum family family)
{
    if (family == FAMILY_INDEX)
        return index_law;
    return family == FAMILY_DATA ? row_law : family == FAMILY_HINTS ? hint_law : NULL;
}

static const char *row_name(void *state)
{
    const struct store *s = state;
    return fence_law(atomic_load(&s->fence));
}

static const char *hint_name(void *state)
{
    (void)state;
    return hint_law;
}

rocksdb_mergeoperator_t *row_merge_create(struct store *s)
{
    return rocksdb_mergeoperator_create(s, keep_state, row_full_merge, row_partial_merge, release_result,
                                        row_name);
}

rocksdb_mergeoperator_t *hint_merge_create(void)
{
    return rocksdb_mergeoperator_create(NULL, keep_state, hint_full_merge, hint_partial_merge, keep_value,
                                        hint_name);
}

static const char *index_name(void *state)
{
    (void)state;
    return index_law;
}

rocksdb_mergeoperator_t *index_merge_create(void)
{
    return rocksdb_mergeoperator_create(NULL, keep_state, index_full_merge, index_partial_merge, keep_value,
                                        index_name);
}
