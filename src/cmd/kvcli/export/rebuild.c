#include "cmd/kvcli/export/rebuild.h"

#include "app/resp_write.h"
#include "cmd/kvcli/export/rebuild_stream.h"
#include "model/collection/expiry.h"
#include "round/key_expiry.h"

/* A command ends once it has this size, so that it neither blocks Redis for long nor exceeds its query buffer. */
#define BATCH_BYTES (16U << 10)

void rebuild_string(struct command_pipe *p, struct bytes key, struct bytes value, uint64_t expires_ms)
{
    pipe_begin(p, "SET", key);
    pipe_word(p, value);
    if (expires_ms) {
        pipe_text(p, "PXAT");
        pipe_number(p, (int64_t)expires_ms);
    }
    pipe_end(p);
}

static void delete_key(struct command_pipe *p, struct bytes key)
{
    pipe_begin(p, "UNLINK", key);
    pipe_end(p);
}

/* Adds an item to the current batch. The caller ends the last batch. */
static void add_item(struct command_pipe *p, struct bytes key, enum collection_kind kind,
                     const struct collection_item *item)
{
    char score[RESP_DOUBLE_BYTES];
    if (p->word_count == 0)
        pipe_begin(p,
                   kind == COLLECTION_HASH   ? "HSET"
                   : kind == COLLECTION_LIST ? "RPUSH"
                   : kind == COLLECTION_SET  ? "SADD"
                                             : "ZADD",
                   key);
    if (kind == COLLECTION_SORTED)
        pipe_text(p, resp_print_double(item->score, score));
    pipe_word(p, item->name);
    if (kind == COLLECTION_HASH)
        pipe_word(p, item->value);
    if (p->words.len >= BATCH_BYTES)
        pipe_end(p);
}

void rebuild_set(struct command_pipe *p, struct bytes key, const struct kv_bytes *members, size_t count)
{
    delete_key(p, key);
    for (const struct kv_bytes *m = members; m < members + count; m++)
        add_item(p, key, COLLECTION_SET, &(struct collection_item){.name = bytes_of(m->data, m->len)});
    pipe_end(p);
}

static void add_items(struct command_pipe *p, struct bytes key, struct collection c)
{
    for (struct collection_item item; collection_next(&c, &item);)
        add_item(p, key, c.kind, &item);
    pipe_end(p);
}

static void expire_fields(struct command_pipe *p, struct bytes key, struct collection hash)
{
    for (struct collection_item field; collection_next(&hash, &field);) {
        if (!field.expires_ms)
            continue;
        pipe_begin(p, "HPEXPIREAT", key);
        pipe_number(p, (int64_t)field.expires_ms);
        pipe_text(p, "FIELDS");
        pipe_text(p, "1");
        pipe_word(p, field.name);
        pipe_end(p);
    }
}

static bool is_intact(struct collection c)
{
    for (struct collection_item item; collection_next(&c, &item);)
        continue;
    return !c.broken;
}

/* The key's TTL comes last. If the key expired earlier, the remaining commands would create it again without a TTL. */
bool rebuild_collection(struct command_pipe *p, struct bytes key, struct bytes value, uint64_t expires_ms,
                        uint64_t now_ms)
{
    struct collection c;
    if (collection_open(value, &c) == COLLECTION_UNKNOWN || !is_intact(c))
        return false;
    expiry_skip_expired(&c, now_ms);
    delete_key(p, key);
    (c.kind == COLLECTION_STREAM ? rebuild_stream : add_items)(p, key, c);
    if (c.expiries.len)
        expire_fields(p, key, c);
    uint64_t key_ms = key_expiry_read(value, expires_ms, true, now_ms).at_ms;
    if (key_ms != EXPIRY_NEVER) {
        pipe_begin(p, "PEXPIREAT", key);
        pipe_number(p, (int64_t)key_ms);
        pipe_end(p);
    }
    return true;
}
