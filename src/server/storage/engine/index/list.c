/* Runs of rows in token order, from the index. The entries of a bucket are in the order of their keys, so a listing reads all
 * matches of a bucket, keeps those with the lowest tokens, and sorts them. Every page reads the bucket again, and thus sees all
 * earlier writes. For a dense prefix that costs more than a walk over the tables, which then answer instead. */
#include "base/number.h"
#include "server/storage/engine/engine.h"

#include <stdlib.h>

#define BUCKETS_MAX         32U /* For one listing. Each bucket costs a seek in every sorted run. */
#define MATCHES_MIN         64U
#define MATCHES_MAX_BYTES   (8U << 20)
#define TYPICAL_ENTRY_BYTES 48U
#define ESTIMATE_SLACK_BYTES \
    (UINT64_C(8) * INDEX_BLOCK_BYTES) /* RocksDB may add a block for each sorted run. */

struct range {
    struct engine_key from, to;
};

/* Returns false if the run wants no key of this class. */
static bool range_of(uint64_t token, bool pages, const struct store_run *run, struct range *r)
{
    if (run->keys == (pages ? KEYS_OF_USERS : KEYS_OF_PAGES) || run->prefix.len > KEY_MAX_BYTES)
        return false;
    index_key(&r->from, token, pages, run->prefix);
    index_key(&r->to, token, pages, run->prefix);
    while (r->to.len > INDEX_HEAD_BYTES && r->to.data[r->to.len - 1] == UINT8_MAX)
        r->to.len--;
    r->to.data[r->to.len - 1]++;
    return true;
}

int index_walk_bucket(struct store *s, uint64_t token, const struct store_run *run, index_visit *visit,
                      void *arg)
{
    int status = KV_OK;
    for (int pages = 0; pages <= 1 && status == KV_OK; pages++) {
        struct range r;
        struct walk w;
        if (!range_of(token, pages, run, &r))
            continue;
        walk_begin_as(&w, s, FAMILY_INDEX, engine_key_bytes(&r.from), engine_key_bytes(&r.to),
                      WALK_NO_GATE | (run->keys == KEYS_ALL ? 0 : WALK_CACHED));
        for (; walk_valid(&w) && status == KV_OK; walk_next(&w))
            status = visit(arg, index_cursor(walk_key(&w)), walk_value(&w));
        int walked = walk_end(&w);
        status = status == KV_OK ? walked : status;
    }
    return status;
}

/* ---- Choosing the source */

static uint64_t bytes_between(struct store *s, enum family family, struct bytes from, struct bytes to)
{
    const char *from_data = (const char *)from.data, *to_data = (const char *)to.data;
    char *error = NULL; /* The read that follows meets the same error. */
    uint64_t bytes = 0;
    rocksdb_approximate_sizes_cf(s->db, s->families[family], 1, &from_data, &from.len, &to_data, &to.len,
                                 &bytes, &error);
    rocksdb_free(error);
    return bytes;
}

static uint64_t data_bytes_of(struct store *s, struct token_run tokens)
{
    uint8_t from[TOKEN_BYTES], to[TOKEN_BYTES];
    be64_put(from, tokens.first);
    be64_put(to, tokens.last);
    return bytes_between(s, FAMILY_DATA, bytes_of(from, sizeof from), bytes_of(to, sizeof to));
}

/* Compares the bytes that either source reads for these tokens of one bucket. The tables stop as soon as the page is full. */
static bool tables_are_cheaper(struct store *s, const struct index_listing *l, struct token_run tokens)
{
    uint64_t index_bytes = 0;
    for (int pages = 0; pages <= 1; pages++) {
        struct range r;
        if (range_of(tokens.first, pages, l->run, &r))
            index_bytes += bytes_between(s, FAMILY_INDEX, engine_key_bytes(&r.from), engine_key_bytes(&r.to));
    }
    if (index_bytes <= ESTIMATE_SLACK_BYTES || s->index.preferred)
        return false;
    uint64_t matches = index_bytes / TYPICAL_ENTRY_BYTES, listed = min_u64(matches, l->run->limit);
    uint64_t page_bytes = data_bytes_of(s, index_bucket_of(tokens.first)) / matches * listed;
    if (l->value_max)
        index_bytes += listed * INDEX_BLOCK_BYTES;
    return min_u64(page_bytes, data_bytes_of(s, tokens)) < index_bytes;
}

/* ---- One bucket */

struct match {
    uint64_t token;
    uint32_t offset; /* Of the key in `text`. The entry follows the key. */
    uint16_t key_len, entry_len;
};

struct matches {
    struct cursor after;
    struct token_run tokens; /* It shrinks as needed to bound the memory. */
    size_t max;
    struct buf list, text;
};

static struct match *match_at(const struct matches *m, size_t i)
{
    return (struct match *)(void *)m->list.data + i;
}

static size_t match_count(const struct matches *m)
{
    return m->list.len / sizeof(struct match);
}

static struct cursor match_cursor(const struct matches *m, const struct match *match)
{
    return (struct cursor){match->token, bytes_of(m->text.data + match->offset, match->key_len)};
}

static int cursor_cmp(struct cursor a, struct cursor b)
{
    if (a.token != b.token)
        return a.token < b.token ? -1 : 1;
    return bytes_cmp(a.key, b.key);
}

static int match_cmp(const void *a, const void *b, void *matches)
{
    return cursor_cmp(match_cursor(matches, a), match_cursor(matches, b));
}

static void keep_lower_half(struct matches *m)
{
    size_t kept = 0, text_len = 0;
    m->tokens.last = m->tokens.first + (m->tokens.last - m->tokens.first) / 2;
    for (size_t i = 0; i < match_count(m); i++) {
        struct match match = *match_at(m, i);
        size_t len = (size_t)match.key_len + match.entry_len;
        if (match.token > m->tokens.last)
            continue;
        memmove(m->text.data + text_len, m->text.data + match.offset, len);
        match.offset = (uint32_t)text_len;
        *match_at(m, kept++) = match;
        text_len += len;
    }
    m->list.len = kept * sizeof(struct match);
    m->text.len = text_len;
}

static int add_match(void *arg, struct cursor at, struct bytes entry)
{
    struct matches *m = arg;
    if (at.token > m->tokens.last || cursor_cmp(at, m->after) <= 0)
        return KV_OK;
    struct match match = {at.token, (uint32_t)m->text.len, (uint16_t)at.key.len, (uint16_t)entry.len};
    if (buf_append(&m->text, at.key) || buf_append(&m->text, entry) ||
        buf_append(&m->list, bytes_of(&match, sizeof match)))
        return KV_E_NO_MEMORY;
    while ((match_count(m) > m->max || m->text.len > MATCHES_MAX_BYTES) && m->tokens.first < m->tokens.last)
        keep_lower_half(m);
    return KV_OK;
}

static int visit_matches(struct store *s, const struct index_listing *l, struct matches *m)
{
    struct buf storage = {0};
    int status = KV_OK;
    if (m->list.len)
        qsort_r(m->list.data, match_count(m), sizeof(struct match), match_cmp, m);
    for (size_t i = 0; i < match_count(m) && status == KV_OK; i++) {
        struct cursor at = match_cursor(m, match_at(m, i));
        struct bytes row = bytes_of(at.key.data + at.key.len, match_at(m, i)->entry_len);
        status = index_resolve(s, at, l->value_max, &row, &storage);
        if (status == KV_OK && row.len)
            status = l->visit(l->arg, at, row);
    }
    buf_deinit(&storage);
    return status;
}

/* If the index cannot be read, the tables still can. */
static int list_bucket(struct store *s, struct index_listing *l, struct cursor after)
{
    struct matches m = {
        .after = after,
        .tokens = {after.token, min_u64(index_bucket_of(after.token).last, l->run->until_token - 1)},
        .max = MATCHES_MIN + 3 * (size_t)l->run->limit};
    int status = KV_E_NOT_FOUND;
    if (!tables_are_cheaper(s, l, m.tokens) &&
        index_walk_bucket(s, after.token, l->run, add_match, &m) == KV_OK) {
        l->last = m.tokens.last;
        status = visit_matches(s, l, &m);
    }
    buf_deinit(&m.list);
    buf_deinit(&m.text);
    return status;
}

static int list_buckets(struct store *s, struct index_listing *l)
{
    int status = list_bucket(s, l, l->run->after);
    if (status == KV_E_NOT_FOUND)
        return status;
    for (uint32_t i = 1; i < BUCKETS_MAX && status == KV_OK && l->last != l->run->until_token - 1; i++)
        status = list_bucket(s, l, (struct cursor){.token = l->last + 1});
    return status == KV_E_NOT_FOUND ? KV_OK : status;
}

/* Only the walk over the tables knows how a page ends before a gap. */
int index_list(struct store *s, struct index_listing *l)
{
    const struct store_run *run = l->run;
    struct token_run tokens = {run->after.token, run->until_token - 1};
    int status = KV_E_NOT_FOUND;
    pthread_rwlock_rdlock(&s->gate);
    bool meets_gap = !run->gaps && gaps_in(&s->gaps, tokens);
    MUTANT(index_ignores_gap, meets_gap = false);
    if (index_is_usable(s) && !meets_gap && tokens.first <= tokens.last)
        status = run->filter.kind == FILTER_NONE ? list_buckets(s, l) : due_list(s, l);
    pthread_rwlock_unlock(&s->gate);
    return status;
}
