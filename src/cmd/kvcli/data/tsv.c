/* The header row of tab-separated text: a row that has the columns "key" and "value", in any order and case.
 * A header is recognised only when the format is guessed, so that --format tsv can store any row. */
#include "cmd/kvcli/data/records.h"

struct bytes tsv_take_column(struct bytes *rest)
{
    struct bytes column = *rest;
    const uint8_t *tab = rest->len ? memchr(rest->data, '\t', rest->len) : NULL;
    if (tab)
        column.len = (size_t)(tab - rest->data);
    *rest = tab ? bytes_of(tab + 1, rest->len - column.len - 1) : bytes_of(NULL, 0);
    return column;
}

bool tsv_read_header(struct bytes line, struct tsv_columns *out)
{
    struct tsv_columns found = {0};
    size_t keys = 0, values = 0;
    for (size_t i = 0; line.data; i++) {
        struct bytes column = tsv_take_column(&line);
        if (lines_is_word(column, "key")) {
            found.key = i;
            keys++;
        } else if (lines_is_word(column, "value")) {
            found.value = i;
            values++;
        }
        if (column.len > 0)
            found.count = i + 1;
    }
    if (keys != 1 || values != 1)
        return false;
    *out = found;
    return true;
}

bool tsv_is_quoted_header(struct bytes line)
{
    uint8_t plain[256];
    size_t len = 0;
    if (line.len == 0 || line.len > sizeof plain || line.data[0] != '"')
        return false;
    for (size_t i = 0; i < line.len; i++)
        if (line.data[i] != '"')
            plain[len++] = line.data[i];
    return tsv_read_header(bytes_of(plain, len), &(struct tsv_columns){0});
}

const char *tsv_split(const struct tsv_columns *columns, struct bytes line, struct bytes *key,
                      struct bytes *value)
{
    *key = *value = bytes_of(NULL, 0);
    for (size_t i = 0; line.data; i++) {
        if (i == columns->value && i + 1 == columns->count) { /* the last column may contain tabs */
            *value = line;
            while (value->len > 0 && value->data[value->len - 1] == '\t')
                value->len--;
            break;
        }
        struct bytes column = tsv_take_column(&line);
        if (i == columns->key)
            *key = column;
        else if (i == columns->value)
            *value = column;
        else if (i >= columns->count && column.len > 0)
            return "the row has more columns than the header";
    }
    if (!key->data || !value->data)
        return "the row has fewer columns than the header";
    return key->len ? NULL : "the key is empty";
}
