/* Writes random keys and values in each format of kvcli load, and reads them back unchanged. */
#include <stdio.h>

#include "unit/seeds.h"

#include "base/base64.h"
#include "base/prng.h"
#include "cmd/kvcli/data/records.h"
#include "cmd/kvcli/key.h"
#include "kv_error.h"
#include "report/json.h"

#define ROWS_MAX 30U /* More than the reader looks ahead. */

/* What a format can hold. CSV reads CR LF as a line end, also within quotes. */
enum content { ANY_BYTES, ANY_TEXT, ONE_CELL, ENV_NAME };

struct form {
    const char *name, *head, *between, *tail;
    void (*write)(const struct form *form, struct bytes key, struct bytes value, struct buf *out);
    enum content keys, values;
    enum record_format format;
    char separator;
};

static struct prng prng;

/* The parts are chosen so that fields often resemble the syntax of some format. */
static void draw(enum content content, bool is_key, struct buf *out)
{
    static const char *const PARTS[] = {"\r\n", "\ra",      "\n",      "\t",   "\xef\xbb\xbf",
                                        " ",    "\"",       "'",       "#",    ",",
                                        ";",    "=",        "= ",      "\"\"", "$'",
                                        "$'x'", LINES_MARK, "sep=",    "|",    "\\",
                                        "\\n",  "\\x41",    "C:\\new", "$",    "-",
                                        "{",    "}",        "[",       "]",    "key",
                                        "name", "value",    "export",  "1.10", "a",
                                        "YQ",   "구름"};
    static const size_t FIRST[] = {[ANY_BYTES] = 0, [ANY_TEXT] = 1, [ONE_CELL] = 5, [ENV_NAME] = 18};
    size_t first = FIRST[content];
    buf_clear(out);
    for (uint64_t n = prng_below(&prng, prng_below(&prng, 2) ? 2 : 6) + is_key; n > 0; n--) {
        if (content == ANY_BYTES && prng_below(&prng, 8) == 0)
            buf_append_byte(out, (uint8_t)prng_u64(&prng));
        else
            buf_append(out,
                       bytes_str(PARTS[first + prng_below(&prng, sizeof PARTS / sizeof *PARTS - first)]));
    }
}

static void write_dump(const struct form *form, struct bytes key, struct bytes value, struct buf *out)
{
    lines_write(key, value, prng_below(&prng, 2) * 1766034000123, bytes_str(""), out);
    out->len--;
}

static void write_listing(const struct form *form, struct bytes key, struct bytes value, struct buf *out)
{
    struct buf line = {0};
    key_print(key, false, &line);
    buf_append_byte(&line, '\t');
    key_print_value(value, &line);
    if (tsv_is_doubtful(buf_bytes(&line)))
        tsv_quote_key(key, &line);
    buf_append(out, buf_bytes(&line));
    buf_deinit(&line);
}

static void write_literal(const struct form *form, struct bytes key, struct bytes value, struct buf *out)
{
    buf_append(out, key);
    buf_append_byte(out, '\t');
    buf_append(out, value);
}

static void write_cell(struct bytes cell, char separator, struct buf *out)
{
    bool quoted = prng_below(&prng, 4) == 0;
    for (size_t i = 0; i < cell.len; i++)
        quoted |= cell.data[i] == (uint8_t)separator || strchr("\"\r\n", cell.data[i]);
    buf_append(out, bytes_str(quoted ? "\"" : ""));
    for (size_t i = 0; i < cell.len; i++)
        buf_append(out, cell.data[i] == '"' ? bytes_str("\"\"") : bytes_of(cell.data + i, 1));
    buf_append(out, bytes_str(quoted ? "\"" : ""));
}

static void write_csv(const struct form *form, struct bytes key, struct bytes value, struct buf *out)
{
    write_cell(key, form->separator, out);
    buf_append_byte(out, (uint8_t)form->separator);
    write_cell(value, form->separator, out);
}

static void write_env(const struct form *form, struct bytes key, struct bytes value, struct buf *out)
{
    buf_append(out, bytes_str(prng_below(&prng, 2) ? "export " : ""));
    buf_append(out, key);
    buf_append(out, bytes_str("=\""));
    for (size_t i = 0; i < value.len; i++) {
        /* In "\\x41\ra", the escapes would also spell the Windows path of a share, and be refused. */
        bool escapes_return = value.data[i] == '\r' && value.data[0] != '\\';
        buf_append(out, bytes_str(strchr("\\\"$", value.data[i]) || escapes_return ? "\\" : ""));
        buf_append_byte(out, escapes_return ? 'r' : value.data[i]);
    }
    buf_append(out, bytes_str(prng_below(&prng, 2) ? "\"\t# remark" : "\""));
}

static void append_json(json_t *json, struct buf *out)
{
    char *text = json_dumps(json, JSON_ENCODE_ANY | (prng_below(&prng, 2) ? JSON_COMPACT : JSON_INDENT(2)));
    buf_append(out, bytes_str(text));
    free(text);
    json_decref(json);
}

static void write_json(const struct form *form, struct bytes key, struct bytes value, struct buf *out)
{
    append_json(json_pack("{s:o, s:o}", "key", json_bytes(key.data, key.len), "value",
                          json_bytes(value.data, value.len)),
                out);
}

static void write_member(const struct form *form, struct bytes key, struct bytes value, struct buf *out)
{
    append_json(json_bytes(key.data, key.len), out);
    buf_append_byte(out, ':');
    append_json(json_bytes(value.data, value.len), out);
}

static json_t *encoded(struct bytes bytes)
{
    struct buf text = {0};
    base64_append(BASE64_STANDARD, bytes, &text);
    json_t *json = json_stringn(text.len ? (const char *)text.data : "", text.len);
    buf_deinit(&text);
    return json;
}

static void write_consul(const struct form *form, struct bytes key, struct bytes value, struct buf *out)
{
    append_json(json_pack("{s:o, s:i, s:o}", "key", json_bytes(key.data, key.len), "flags", 0, "value",
                          encoded(value)),
                out);
}

static void write_etcd(const struct form *form, struct bytes key, struct bytes value, struct buf *out)
{
    append_json(json_pack("{s:o, s:i, s:o}", "key", encoded(key), "mod_revision", 2, "value", encoded(value)),
                out);
}

static const struct form FORMS[] = {
    {"dump", LINES_BEGIN "\n", "\n", "\n" LINES_END "\n", write_dump, ANY_BYTES, ANY_BYTES, FORMAT_TEXT, 0},
    {"listing.tsv", "", "\n", "\n", write_listing, ANY_BYTES, ANY_BYTES, FORMAT_TEXT, 0},
    {"named listing", "", "\n", "\n", write_listing, ANY_BYTES, ANY_BYTES, FORMAT_SCAN, 0},
    {"literal", "", "\r\n", "\r\n", write_literal, ONE_CELL, ONE_CELL, FORMAT_TSV, 0},
    {"commas.csv", "Key,Value\r\n", "\r\n", "\r\n", write_csv, ANY_TEXT, ANY_TEXT, FORMAT_TEXT, ','},
    {"semicolons", "Title\nSETTING;VALUE\n", "\n", "\n", write_csv, ANY_TEXT, ANY_TEXT, FORMAT_TEXT, ';'},
    {"tabs", "key\tvalue\n", "\n", "", write_csv, ANY_TEXT, ANY_TEXT, FORMAT_CSV, '\t'},
    {".env", "# settings\n", "\n", "\n", write_env, ENV_NAME, ANY_TEXT, FORMAT_TEXT, 0},
    {"json lines", "", "\n", "\n", write_json, ANY_BYTES, ANY_BYTES, FORMAT_JSON, 0},
    {"json array", "[", ",", "]", write_json, ANY_BYTES, ANY_BYTES, FORMAT_JSON, 0},
    {"object", "{", ",\n", "}", write_member, ANY_TEXT, ANY_BYTES, FORMAT_OBJECT, 0},
    {"consul", "[\n", ",\n", "\n]\n", write_consul, ANY_TEXT, ANY_BYTES, FORMAT_TEXT, 0},
    {"etcd", "{\"kvs\":[", ",", "]}\n", write_etcd, ANY_BYTES, ANY_BYTES, FORMAT_TEXT, 0},
    {"etcd entries", "", "\n", "\n", write_etcd, ANY_BYTES, ANY_BYTES, FORMAT_TEXT, 0},
};

/* An object cannot repeat a name. In the text formats, a row of blanks is empty, and a line may begin with a byte-order mark. */
static bool is_usable(const struct form *form, const struct buf *keys, size_t index)
{
    struct bytes key = buf_bytes(&keys[index]);
    bool usable = form->keys == ANY_BYTES || (key.data[key.len - 1] != ' ' && key.data[0] != 0xef);
    for (size_t i = 0; i < index; i++)
        usable &= !bytes_eq(buf_bytes(&keys[i]), key);
    return usable;
}

static void round_trip(const struct form *form)
{
    struct buf keys[ROWS_MAX] = {0}, values[ROWS_MAX] = {0}, text = {0};
    size_t count = 1 + prng_below(&prng, prng_below(&prng, 2) ? 2 : ROWS_MAX);
    for (size_t i = 0; i < count; i++) {
        do
            draw(form->keys, true, &keys[i]);
        while (!is_usable(form, keys, i));
        draw(form->values, false, &values[i]);
        buf_append(&text, bytes_str(i ? form->between : form->head));
        form->write(form, buf_bytes(&keys[i]), buf_bytes(&values[i]), &text);
    }
    buf_printf(&text, "%s", form->tail);
    FILE *file = tmpfile();
    assert_int_equal(fwrite(text.data, 1, text.len, file), text.len);
    assert_int_equal(fseek(file, 0, SEEK_SET), 0);
    struct records r;
    int rc = records_init(&r, file, form->name, form->format, NULL);
    for (size_t i = 0; i < count; i++) {
        if (rc != KV_OK || records_next(&r) != 1 || !bytes_eq(buf_bytes(&r.lines.key), buf_bytes(&keys[i])) ||
            !bytes_eq(buf_bytes(&r.lines.value), buf_bytes(&values[i])))
            fail_msg("%s: record %zu, line %d: %s\n%s", form->name, i + 1, (int)r.number, r.problem,
                     (char *)text.data);
        buf_deinit(&keys[i]);
        buf_deinit(&values[i]);
    }
    assert_int_equal(records_next(&r), 0);
    records_deinit(&r);
    buf_deinit(&text);
    assert_int_equal(fclose(file), 0);
}

static void test_round_trips(void **state)
{
    for (seed = first_seed; seed < first_seed + runs; seed++) {
        prng_init(&prng, seed);
        for (size_t i = 0; i < sizeof FORMS / sizeof *FORMS; i++)
            round_trip(&FORMS[i]);
    }
}

int main(int argc, char **argv)
{
    take_seeds(argc, argv, 500);
    const struct CMUnitTest tests[] = {cmocka_unit_test_teardown(test_round_trips, tell_seed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
