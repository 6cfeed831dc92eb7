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

bool pieces_continue_with(const struct pieces *p, const struct records *from)
{
    return from->piece.offset > 0 && from->piece.total == p->total &&
           bytes_eq(buf_bytes(&from->lines.key), buf_bytes(&p->key));
}

int pieces_add(struct pieces *p, const struct records *from, bool keeps_raw)
{
    int rc = KV_OK;
    if (p->state == PIECES_NONE) {
        *p = (struct pieces){.state = PIECES_PARTIAL, .total = from->piece.total, .first_line = from->number};
        rc = buf_set(&p->key, buf_bytes(&from->lines.key));
    }
    if (rc == KV_OK && p->raw.len)
        rc = buf_append_byte(&p->raw, '\n');
    if (rc == KV_OK && keeps_raw)
        rc = buf_append(&p->raw, buf_bytes(&from->raw));
    if (from->piece.offset != p->value.len || from->lines.value.len > p->total - p->value.len)
        p->state = PIECES_BROKEN;
    if (rc == KV_OK && p->state == PIECES_PARTIAL)
        rc = buf_append(&p->value, buf_bytes(&from->lines.value));
    if (p->state == PIECES_PARTIAL && p->value.len == p->total)
        p->state = PIECES_WHOLE;
    return rc;
}

void pieces_deinit(struct pieces *p)
{
    buf_deinit(&p->key);
    buf_deinit(&p->value);
    buf_deinit(&p->raw);
    *p = (struct pieces){0};
}
