/* See pieces.h. */
#include "cmd/kvcli/data/pieces.h"

#include <ctype.h>
#include <inttypes.h>

#include "cmd/kvcli/data/records.h"
#include "kv_error.h"

#define COLUMN     "\tpiece "
#define DIGITS_MAX 10U

int piece_append_column(struct piece_place place, struct buf *line)
{
    line->len--; /* The newline moves behind the column. */
    return buf_printf(line, COLUMN "%" PRIu64 "/%" PRIu64 "\n", place.offset, place.total);
}

static bool take_number_after(const char *word, struct bytes *in, uint64_t *out)
{
    size_t first = strlen(word), end = first;
    if (!bytes_starts_with(*in, bytes_str(word)))
        return false;
    for (*out = 0; end < in->len && end - first < DIGITS_MAX && isdigit(in->data[end]); end++)
        *out = *out * 10 + (in->data[end] - '0');
    *in = bytes_of(in->data + end, in->len - end);
    return end > first;
}

struct piece_place piece_take_column(struct bytes *line)
{
    struct piece_place place = {0};
    const uint8_t *tab = memrchr(line->data, '\t', line->len);
    if (!tab || tab == memchr(line->data, '\t', line->len))
        return place;
    size_t len = (size_t)(tab - line->data);
    struct bytes column = bytes_of(tab, line->len - len);
    if (!take_number_after(COLUMN, &column, &place.offset) ||
        !take_number_after("/", &column, &place.total) || column.len > 0 || place.total == 0)
        return (struct piece_place){0};
    line->len = len;
    return place;
}

int pieces_check(struct records *r, bool at_end)
{
    struct piece_place *next = &r->next_piece;
    struct bytes key = buf_bytes(&r->lines.key);
    if (!next->total && !r->piece.total)
        return !at_end;
    uint64_t end = r->piece.offset + r->lines.value.len;
    if (at_end || r->piece.offset != next->offset || end > r->piece.total ||
        (next->total && (r->piece.total != next->total || !bytes_eq(key, buf_bytes(&r->piece_key)))))
        return records_refuse(r, "pieces of a collection are missing or out of order; keep its lines "
                                 "together, as dump wrote them");
    *next = end < r->piece.total ? (struct piece_place){end, r->piece.total} : (struct piece_place){0};
    return buf_set(&r->piece_key, key) == KV_OK ? 1 : KV_E_NO_MEMORY;
}

int pieces_add(struct pieces *p, const struct records *from, bool keeps_raw)
{
    int rc = KV_OK;
    if (from->piece.offset == 0) {
        p->first_line = from->number;
        rc = buf_set(&p->key, buf_bytes(&from->lines.key));
    }
    if (rc == KV_OK && p->raw.len)
        rc = buf_append_byte(&p->raw, '\n');
    if (rc == KV_OK && keeps_raw)
        rc = buf_append(&p->raw, buf_bytes(&from->raw));
    return rc ? rc : buf_append(&p->value, buf_bytes(&from->lines.value));
}

void pieces_deinit(struct pieces *p)
{
    buf_deinit(&p->key);
    buf_deinit(&p->value);
    buf_deinit(&p->raw);
    *p = (struct pieces){0};
}
