#include "app/lines.h"

#include "app/utf8.h"
#include "base/base64.h"
#include "base/number.h"
#include "kv_error.h"

void lines_init(struct lines *l, FILE *file)
{
    *l = (struct lines){0};
    text_init(&l->text, file, TEXT_BYTES);
}

void lines_deinit(struct lines *l)
{
    text_deinit(&l->text);
    buf_deinit(&l->key);
    buf_deinit(&l->value);
    buf_deinit(&l->state);
}

int lines_unescape(struct bytes field, struct buf *out)
{
    int rc = buf_reserve(out, field.len);
    for (size_t i = 0; i < field.len && rc == KV_OK; i++) {
        uint8_t c = field.data[i];
        if (c == '\\') {
            uint8_t e = i + 1 < field.len ? field.data[i + 1] : 0;
            i++;
            if (e == 't' || e == 'n' || e == '\\') {
                c = e == 't' ? '\t' : e == 'n' ? '\n' : '\\';
            } else if (e == 'x' && i + 2 < field.len && hex_digit(field.data[i + 1]) >= 0 &&
                       hex_digit(field.data[i + 2]) >= 0) {
                c = (uint8_t)(hex_digit(field.data[i + 1]) << 4 | hex_digit(field.data[i + 2]));
                i += 2;
            } else {
                return KV_E_MALFORMED;
            }
        }
        rc = buf_append_byte(out, c);
    }
    return rc;
}

static const uint8_t MARK[] = {0xef, 0xbb, 0xbf}; /* of byte order: it means nothing inside a file */

int lines_escape(struct bytes field, struct buf *out)
{
    static const char HEX[] = "0123456789abcdef";
    int rc = KV_OK;
    if (bytes_starts_with(field, bytes_of(MARK, sizeof MARK))) {
        rc = buf_printf(out, "\\x%02x", field.data[0]);
        field = bytes_of(field.data + 1, field.len - 1);
    }
    for (size_t i = 0; i < field.len && rc == KV_OK; i++) {
        uint8_t c = field.data[i];
        size_t len = utf8_next(bytes_of(field.data + i, field.len - i));
        if (c == '\t')
            rc = buf_append(out, bytes_str("\\t"));
        else if (c == '\n')
            rc = buf_append(out, bytes_str("\\n"));
        else if (c == '\\')
            rc = buf_append(out, bytes_str("\\\\"));
        else if (c < 0x20 || c == 0x7f ||
                 len == 0) /* An editor or grep would change or drop a line that is not UTF-8. */
            rc = buf_append(out, bytes_of((char[]){'\\', 'x', HEX[c >> 4], HEX[c & 15]}, 4));
        else
            rc = len == 1 ? buf_append_byte(out, c) : buf_append(out, bytes_of(field.data + i, len));
        i += len > 1 ? len - 1 : 0;
    }
    return rc;
}

/* A number of at most 18 digits and nothing else. */
static bool parse_time(struct bytes field, uint64_t *out)
{
    *out = 0;
    for (size_t i = 0; i < field.len; i++) {
        if (field.data[i] < '0' || field.data[i] > '9')
            return false;
        *out = *out * 10 + (field.data[i] - '0');
    }
    return field.len > 0 && field.len <= 18;
}

static int parse_third_column(struct lines *l, struct bytes field)
{
    if (!bytes_starts_with(field, bytes_str(LINES_STATE_WORD)))
        return parse_time(field, &l->expires_ms) ? KV_OK : KV_E_MALFORMED;
    struct base64_decoder decoder = {.variant = BASE64_STANDARD};
    int rc = KV_OK;
    while (field.data[field.len - 1] == '=')
        field.len--;
    for (size_t i = strlen(LINES_STATE_WORD); i < field.len && rc == KV_OK; i++) {
        int byte = base64_feed(&decoder, field.data[i]);
        if (byte != BASE64_MORE)
            rc = byte == BASE64_NOT_DIGIT ? KV_E_MALFORMED : buf_append_byte(&l->state, (uint8_t)byte);
    }
    return rc == KV_OK && l->state.len == 0 ? KV_E_MALFORMED : rc;
}

bool lines_is_mark(struct bytes line)
{
    return bytes_starts_with(line, bytes_str(LINES_MARK)) && !memchr(line.data, '\t', line.len);
}

static int parse_mark(struct lines *l, struct bytes line)
{
    bool begins = bytes_starts_with(line, bytes_str(LINES_BEGIN));
    bool incomplete = bytes_starts_with(line, bytes_str(LINES_END_INCOMPLETE));
    if (begins && l->unfinished)
        return KV_E_MALFORMED;
    l->marked = true;
    l->incomplete |= incomplete;
    l->unfinished =
        begins || (l->unfinished && !incomplete && !bytes_starts_with(line, bytes_str(LINES_END)));
    return 0;
}

int lines_parse(struct lines *l, struct bytes line)
{
    l->expires_ms = 0;
    buf_clear(&l->state);
    if (line.len == 0)
        return 0;
    const uint8_t *tab = memchr(line.data, '\t', line.len);
    if (lines_is_mark(line))
        return parse_mark(l, line);
    if (!tab || tab == line.data)
        return KV_E_MALFORMED;
    struct bytes key = bytes_of(line.data, (size_t)(tab - line.data));
    struct bytes value = bytes_of(tab + 1, line.len - key.len - 1);
    const uint8_t *third = value.len ? memchr(value.data, '\t', value.len) : NULL;
    if (third) {
        size_t n = (size_t)(third - value.data);
        int rc = parse_third_column(l, bytes_of(third + 1, value.len - n - 1));
        if (rc != KV_OK)
            return rc;
        value.len = n;
    }
    buf_clear(&l->key);
    buf_clear(&l->value);
    int rc = lines_unescape(key, &l->key);
    rc = rc ? rc : lines_unescape(value, &l->value);
    return rc ? rc : 1;
}

int lines_next(struct lines *l)
{
    struct bytes line;
    int rc;
    while ((rc = text_next(&l->text, &line)) == 1 && (rc = lines_parse(l, line)) == 0)
        ;
    return rc == 0 && l->unfinished ? KV_E_MALFORMED : rc;
}

int lines_write(struct bytes key, struct bytes value, uint64_t expires_ms, struct bytes state,
                struct buf *out)
{
    int rc = lines_escape(key, out);
    rc = rc ? rc : buf_append_byte(out, '\t');
    rc = rc ? rc : lines_escape(value, out);
    if (rc == KV_OK && state.len) {
        rc = buf_append(out, bytes_str("\t" LINES_STATE_WORD));
        rc = rc ? rc : base64_append(BASE64_STANDARD, state, out);
    } else if (rc == KV_OK && expires_ms) {
        rc = buf_printf(out, "\t%llu", (unsigned long long)expires_ms);
    }
    return rc ? rc : buf_append_byte(out, '\n');
}
