/* Reads the TTLs of hash fields, and appends them to the values. */
#include "base/number.h"
#include "cmd/kvcli/import/fetch.h"
#include "cmd/kvcli/kvcli.h"
#include "model/collection/expiry.h"

#define PIECE_FIELDS 10000U

/* Without arguments the command fails in any case, but the error shows whether the server knows it. */
bool source_has_field_ttls(struct source *s)
{
    return source_call(s, "HPTTL").error != SOURCE_UNKNOWN_COMMAND;
}

/* Asks for the next piece of `fields`. */
static void ask_for_field_ttls(struct source *s, const struct import_key *key, struct collection *fields)
{
    char count[16];
    uint32_t left = min_u32(fields->left, PIECE_FIELDS);
    (void)snprintf(count, sizeof count, "%u", left);
    const struct bytes words[] = {bytes_str("HPTTL"), buf_bytes(&key->name), bytes_str("FIELDS"),
                                  bytes_str(count)};
    source_begin(s, sizeof words / sizeof *words + left);
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        source_word(s, words[i]);
    for (struct collection_item field; left > 0 && collection_next(fields, &field); left--)
        source_word(s, field.name);
}

/* If all fields expire before the key, the row must expire with the last field; see model/collection/expiry.h. */
static int attach_expiries(struct import_key *key, struct bytes table, uint64_t now_ms)
{
    struct expiry_summary fields;
    int rc = expiry_begin_table(&key->value, 0);
    rc = rc ? rc : buf_append(&key->value, table);
    if (rc != KV_OK || !expiry_summarize(buf_bytes(&key->value), now_ms, &fields))
        return rc ? rc : KV_E_MALFORMED;
    uint64_t key_ms = key->expires_ms ? key->expires_ms : EXPIRY_NEVER;
    if (fields.last_ms < key_ms) {
        expiry_set_key(key->value.data, key_ms);
        key->expires_ms = fields.last_ms;
    }
    return KV_OK;
}

/* Appends one reply to `table`, and returns whether it has a TTL. A field that has vanished meanwhile is stored as expired. */
static bool read_piece(struct source *s, struct import_key *key, uint64_t now_ms, struct buf *table)
{
    struct source_reply head, ttl;
    bool any = false;
    if (!import_expect(s, key, RESP_ARRAY, &head))
        return false;
    if (head.number == 0)
        key->state = IMPORT_VANISHED;
    for (int64_t i = 0; i < head.number && import_expect(s, key, RESP_INTEGER, &ttl); i++) {
        uint64_t expires_ms = ttl.number == TTL_MISSING ? 1 : import_expiry(ttl.number, now_ms);
        any |= expires_ms != 0;
        if (buf_append_be64(table, expires_ms) != KV_OK)
            import_key_fail(key, "%s", kv_error_text(KV_E_NO_MEMORY));
    }
    return any;
}

static void read_field_ttls(struct source *s, struct import_key *key, struct collection *unasked,
                            uint64_t now_ms)
{
    struct buf table = {0};
    uint64_t begun_ms = cli_now_ms();
    bool any = read_piece(s, key, now_ms, &table);
    while (unasked->left > 0 && key->state == IMPORT_FETCHED && source_is_ok(s)) {
        ask_for_field_ttls(s, key, unasked);
        any |= read_piece(s, key, now_ms + cli_now_ms() - begun_ms, &table);
    }
    int rc = any && key->state == IMPORT_FETCHED && source_is_ok(s)
                 ? attach_expiries(key, buf_bytes(&table), now_ms)
                 : KV_OK;
    if (rc != KV_OK)
        import_key_fail(key, "cannot store the TTLs of its fields: %s", kv_error_text(rc));
    buf_deinit(&table);
}

static bool open_hash(const struct import_key *key, struct collection *fields)
{
    return collection_open(buf_bytes(&key->value), fields) == COLLECTION_HASH;
}

/* The hashes of a single piece share one pipeline. */
void fetch_field_ttls(struct source *s, struct import_keys keys, uint64_t now_ms)
{
    struct collection fields;
    for (struct import_key *key = NULL; (key = import_keys_next(keys, IMPORT_FETCHED, key));)
        if (open_hash(key, &fields) && fields.left <= PIECE_FIELDS)
            ask_for_field_ttls(s, key, &fields);
    for (struct import_key *key = NULL; (key = import_keys_next(keys, IMPORT_FETCHED, key));)
        if (open_hash(key, &fields) && fields.left <= PIECE_FIELDS)
            read_field_ttls(s, key, &(struct collection){0}, now_ms);
    for (struct import_key *key = NULL; (key = import_keys_next(keys, IMPORT_FETCHED, key));) {
        if (open_hash(key, &fields) && fields.left > PIECE_FIELDS) {
            ask_for_field_ttls(s, key, &fields);
            read_field_ttls(s, key, &fields, now_ms);
        }
    }
}
