/* A collection as it may be in the store, and commands on it, first inline and then with tiny pages. What can be read is written
 * again as the same bytes; what a command leaves can be read; and an answer is whole. */
#include <stdlib.h>

#include "base/assert.h"
#include "collection/root.h"
#include "gate/redis/cluster/key_spec.h"
#include "model/collection/expiry.h"
#include "gate/redis/conn/resp.h"
#include "gate/redis/types/type.h"
#include "gate/word.h"
#include "kv_error.h"

#define WORDS_MAX    12U
#define COMMANDS_MAX 16U
#define PAGES_MAX    1024U

static struct {
    struct arena arena;
    struct bytes pages[PAGES_MAX];
    uint32_t count;
} store;

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_again(struct bytes value)
{
    struct arena arena;
    struct buf out = {0};
    struct items items = {.arena = &arena, .kind = collection_kind_of(value)};
    size_t len = collection_bytes(value);
    arena_init(&arena, 64u << 20);
    if (items_read(&items, value) == KV_OK) {
        KV_ASSERT(items_write(&items, &out) == KV_OK);
        struct expiry_summary read, written;
        if (collection_is_root(value)) { /* Only the inline form is canonical. */
            struct items again = {.arena = &arena, .kind = items.kind};
            KV_ASSERT(!items.count ||
                      (items_read(&again, buf_bytes(&out)) == KV_OK && again.count == items.count));
        } else if (!expiry_summarize(value, 0, &read) || read.next_ms != EXPIRY_NEVER) {
            /* items_write leaves the key expiry to its caller, and drops a table without any TTL. */
            if (expiry_summarize(buf_bytes(&out), 0, &written))
                expiry_set_key(out.data, read.key_ms);
            KV_ASSERT(bytes_eq(buf_bytes(&out), bytes_of(value.data, len)));
        }
    }
    buf_deinit(&out);
    arena_deinit(&arena);
}

/* A root from the input may refer to pages that do not exist. */
static struct bytes find_page(struct page_source *source, struct bytes key, const struct page_id *id,
                              enum page_need need, struct arena *arena)
{
    uint32_t i = be32_get(id->bytes);
    return i < store.count ? store.pages[i] : (struct bytes){0};
}

static int put_page(struct page_sink *sink, struct bytes page, struct page_id *id)
{
    if (store.count == PAGES_MAX)
        return KV_E_NO_MEMORY;
    *id = (struct page_id){0};
    be32_put(id->bytes, store.count);
    store.pages[store.count++] = arena_copy(&store.arena, page);
    return KV_OK;
}

static struct bytes flush(struct bytes value)
{
    struct paging_policy policy = {0, PAGE_MIN_BYTES};
    struct bytes key = collection_is_root(value) ? root_key(value) : bytes_str("k");
    struct buf out = {0};
    if (root_needs_flush(value, key, policy) &&
        root_flush(value, key, policy, &(struct page_source){.find = find_page},
                   &(struct page_sink){put_page}, &out) == KV_OK)
        value = arena_copy(&store.arena, buf_bytes(&out));
    buf_deinit(&out);
    return value;
}

/* The gateway checks the number of words and the subcommand before it calls `work`. */
static bool is_callable(const struct command_info *info, const struct bytes *words, uint32_t count)
{
    if (!info || !info->work || (info->group == GROUP_STREAM ? !command_arity_fits(info, count) : count < 5))
        return false;
    const struct subcommand_info *sub = info->subcommands;
    while (sub && sub->name && !word_is(words[1], sub->name))
        sub++;
    return !sub || (sub->work && command_arity_fits(&(struct command_info){.arity = sub->arity}, count));
}

/* Every key has `value`. Returns the value that the command leaves. */
static struct bytes run(struct bytes value, const struct bytes *words, uint32_t count)
{
    const struct command_info *info = count ? command_find(words[0]) : NULL;
    if (!is_callable(info, words, count))
        return value;
    struct prng random;
    struct arena arena;
    struct buf answer = {0}, out = {0};
    struct reply reply = {.to = &answer, .resp3 = value.len % 2, .limit = TYPE_ANSWER_MAX_BYTES};
    struct page_source pages = {.find = find_page};
    struct type_value values[WORDS_MAX];
    struct type_call *calls[WORDS_MAX];
    prng_init(&random, 1);
    arena_init(&arena, 64u << 20);
    struct type_call t = {.info = info,
                          .words = words,
                          .count = count,
                          .key = words[1],
                          .value = {value.len > 0, value},
                          .others = values,
                          .other_count = info->group == GROUP_HYPERLOGLOG,
                          .target = &t,
                          .calls = calls,
                          .reply = &reply,
                          .random = &random,
                          .items = {.arena = &arena, .pages = &pages}};
    for (uint32_t i = 0; i < WORDS_MAX; i++) {
        values[i] = t.value;
        calls[i] = &t;
    }
    if (info->last == KEYS_STREAMS)
        t.other_count = (uint32_t)key_spec_count(key_spec_in(info, words, count), words, count);
    info->work(&t);
    KV_ASSERT(answer.len > 0 || t.items.failed || pages.status != KV_OK);
    if (t.changed && t.items.count && items_write(&t.items, &out) == KV_OK) {
        check_again(buf_bytes(&out));
        value = arena_copy(&store.arena, buf_bytes(&out));
    }
    buf_deinit(&answer);
    buf_deinit(&out);
    arena_deinit(&arena);
    return value;
}

static bool take_word(struct bytes *in, struct bytes *word)
{
    uint8_t len;
    return bytes_take_byte(in, &len) == KV_OK && bytes_take(in, len, word) == KV_OK;
}

/* The word ";" separates commands, so that an input can build a consumer group and then use it. */
static void run_all(struct bytes value, struct bytes in, bool is_paged)
{
    store.count = 0;
    arena_init(&store.arena, 64u << 20);
    for (uint32_t i = 0; i < COMMANDS_MAX && in.len; i++) {
        struct bytes words[WORDS_MAX];
        uint32_t count = 0;
        while (count < WORDS_MAX && take_word(&in, &words[count]) && !word_is(words[count], ";"))
            count++;
        value = run(is_paged ? flush(value) : value, words, count);
    }
    arena_deinit(&store.arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes in = bytes_of(data, size), value;
    if (!take_word(&in, &value))
        return 0;
    if (collection_kind_of(value) != COLLECTION_NONE && collection_kind_of(value) != COLLECTION_UNKNOWN)
        check_again(value);
    run_all(value, in, false);
    run_all(value, in, true);
    return 0;
}
