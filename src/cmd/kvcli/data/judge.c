#include "cmd/kvcli/data/judge.h"

#include <jansson.h>
#include <math.h>

#include "base/hash.h"
#include "app/lines.h"
#include "app/utf8.h"
#include "cmd/kvcli/data/records.h"
#include "cmd/kvcli/key.h"
#include "kv_error.h"

/* Sets the judge's marks for the escapes of a field; true: it has some. */
static bool look_for_escapes(struct judge *j, struct bytes field)
{
    static const char HEX[] = "0123456789abcdefABCDEF";
    bool found = false;
    for (size_t i = 0; i < field.len; i++) {
        uint8_t c = field.data[i];
        j->no_dump |= c < 0x20 || c == 0x7f;
        if (c != '\\')
            continue;
        const uint8_t *e = field.data + i + 1;
        size_t left = field.len - i - 1;
        bool hex = left >= 3 && e[0] == 'x' && memchr(HEX, e[1], 22) && memchr(HEX, e[2], 22);
        bool letter = left >= 1 && (e[0] == 't' || e[0] == 'n' || e[0] == '\\');
        j->no_escapes |= !hex && !letter;
        j->control_escape |= hex && (e[1] == '0' || e[1] == '1');
        found |= hex || letter;
        i += hex ? 3 : 1;
    }
    return found;
}

/* How a field is quoted. A spreadsheet doubles the quotes inside, and text may go on in the next line. */
enum quoting { QUOTED_NOT, QUOTED_PLAIN, QUOTED_DOUBLED, QUOTED_OPEN };

static enum quoting quoting_of(struct bytes field)
{
    if (field.len == 0 || field.data[0] != '"')
        return QUOTED_NOT;
    bool doubled = false;
    for (size_t i = 1; i < field.len; i++) {
        if (field.data[i] != '"')
            continue;
        if (i + 1 == field.len)
            return doubled ? QUOTED_DOUBLED : QUOTED_PLAIN;
        if (field.data[++i] != '"')
            return QUOTED_NOT;
        doubled = true;
    }
    return QUOTED_OPEN;
}

/* {"a":"x\ny"}: JSON has read its own escapes by then; undoing ours first would leave a raw line end in it.
 */
static bool is_json_only_so(struct bytes value)
{
    struct buf undone = {0};
    bool there = value.len > 0 && (value.data[0] == '{' || value.data[0] == '[');
    json_t *now = there ? json_loadb((const char *)value.data, value.len, 0, NULL) : NULL;
    json_t *then = NULL;
    if (now && lines_unescape(value, &undone) == KV_OK)
        then = json_loadb((const char *)undone.data, undone.len, 0, NULL);
    bool only = now && !then;
    json_decref(now);
    json_decref(then);
    buf_deinit(&undone);
    return only;
}

static void note_first(uint64_t *line, uint64_t number, bool found)
{
    if (found && !*line)
        *line = number;
}

/* A field is from scan --values only if printing its meaning gives the same field. */
static void look_for_scan(struct judge *j, uint64_t number, struct bytes field, bool is_key)
{
    struct buf meant = {0}, printed = {0};
    if (j->no_scan && (j->scan_line || !bytes_starts_with(field, bytes_str("$'"))))
        return;
    int rc = key_parse_field(field, &meant);
    if (rc == KV_OK)
        rc = is_key ? key_print(buf_bytes(&meant), false, &printed)
                    : key_print_value(buf_bytes(&meant), &printed);
    bool same = rc == KV_OK && bytes_eq(buf_bytes(&printed), field);
    j->no_scan |= !same;
    note_first(&j->scan_line, number, same && meant.len != field.len);
    buf_deinit(&meant);
    buf_deinit(&printed);
}

void judge_cells(struct judge *j, uint64_t number, struct bytes line, size_t columns_read)
{
    for (size_t column = 0; line.data; column++) {
        bool open = quoting_of(tsv_take_column(&line)) == QUOTED_OPEN;
        note_first(&j->sheet_line, number, open);
        note_first(&j->quoted_line, number, open && column < columns_read);
    }
}

void judge_line(struct judge *j, uint64_t number, struct bytes key, struct bytes value, struct bytes meant,
                bool windows)
{
    bool in_key = !j->no_escapes && look_for_escapes(j, key),
         in_value = !j->no_escapes && look_for_escapes(j, value);
    if ((in_key || in_value) && !j->escape_line)
        j->escape_line = number;
    j->json |= in_value && !j->json && is_json_only_so(value);
    if (!j->foreign_line && !(utf8_ok(key) && utf8_ok(value)))
        j->foreign_line = number;
    enum quoting of_key = quoting_of(key), of_value = quoting_of(value);
    bool needed = of_key >= QUOTED_DOUBLED || of_value >= QUOTED_DOUBLED ||
                  (of_value == QUOTED_PLAIN && memchr(value.data, '\t', value.len));
    note_first(&j->sheet_line, number, needed);
    note_first(&j->quoted_line, number,
               needed || of_key != QUOTED_NOT || (of_value == QUOTED_PLAIN && windows));
    note_first(&j->plain_quotes_line, number, of_value == QUOTED_PLAIN);
    look_for_scan(j, number, key, true);
    look_for_scan(j, number, value, false);
    uint64_t token = hash64(meant);
    j->pairs += j->token != 0;
    j->rising += j->token != 0 && token > j->token;
    j->token = token;
}

/* A dump has its keys in the order of their tokens but for those whose answers overtook each other. In any
 * other order n pairs rise n/2 times, with a variance of (n + 2)/12: five deviations above are no accident.
 */
static bool in_token_order(const struct judge *j)
{
    double n = (double)j->pairs;
    return (double)j->rising - n / 2 > 5 * sqrt((n + 2) / 12);
}

enum verdict judge_verdict(const struct judge *j)
{
    /* A listing is in token order too. Its backslashes show that it is not a dump. */
    if (!j->no_scan && (j->scan_line || ((j->no_escapes || j->json) && in_token_order(j))))
        return VERDICT_SCAN;
    if (!j->no_dump && !j->no_escapes && (in_token_order(j) || (j->foreign_line && j->control_escape)))
        return VERDICT_DUMP;
    if (j->foreign_line)
        return VERDICT_FOREIGN;
    if (!j->no_escapes && !j->json && j->escape_line)
        return VERDICT_ESCAPES;
    return j->quoted_line ? VERDICT_QUOTES : VERDICT_TEXT;
}
