/* What several sets have together: SINTER, SUNION, SDIFF, ZINTER, ZUNION, ZDIFF, and how many that are. Sets take part in
 * commands of sorted sets with a score of 1. */
#include <math.h>

#include "base/number.h"
#include "gate/redis/types/type.h"
#include "gate/word.h"

enum how { UNION, INTER, DIFF };
enum aggregate { SUM, MIN, MAX };

struct combining {
    enum how how;
    bool sorted, counts; /* the answer is how many there are */
    uint32_t keys, options;
    struct items *in;
    double *weights; /* NULL: 1 each */
    enum aggregate aggregate;
    bool scores;
    int64_t limit;
};

/* The number of keys, where a word says it. */
static bool parse_keys(struct type_call *t, struct combining *s)
{
    int64_t count;
    if (!s->sorted && !s->counts) {
        s->keys = t->count - 1;
        s->options = t->count;
        return true;
    }
    bool number = word_integer(t->words[1], &count);
    if (s->sorted && !number)
        reply_error(t->reply, "ERR value is not an integer or out of range");
    else if (s->sorted && count < 1)
        reply_error(t->reply, "ERR at least 1 input key is needed for '%s' command", t->info->name);
    else if (!number || count < 1)
        reply_error(t->reply, "ERR numkeys should be greater than 0");
    else if (count > (int64_t)t->count - 2 && s->sorted)
        type_syntax(t);
    else if (count > (int64_t)t->count - 2)
        reply_error(t->reply, "ERR Number of keys can't be greater than number of args");
    else {
        s->keys = (uint32_t)count;
        s->options = s->keys + 2;
        return true;
    }
    return false;
}

static bool read_key(struct type_call *t, const struct combining *s, const struct type_value *value,
                     struct items *in)
{
    struct type_call one = *t;
    enum collection_kind kind = collection_kind_of(value->bytes);
    one.value = *value;
    one.items = (struct items){.arena = t->items.arena, .pages = t->items.pages};
    if (!type_open(&one, s->sorted && kind == COLLECTION_SORTED ? COLLECTION_SORTED : COLLECTION_SET))
        return false;
    *in = one.items;
    return true;
}

static bool parse_weights(struct type_call *t, struct combining *s, uint32_t i)
{
    s->weights = arena_alloc(t->items.arena, s->keys * sizeof *s->weights);
    t->items.failed |= !s->weights;
    for (uint32_t k = 0; s->weights && k < s->keys; k++)
        if (!word_double(t->words[i + 1 + k], &s->weights[k])) {
            reply_error(t->reply, "ERR weight value is not a float");
            return false;
        }
    return true;
}

static bool parse_aggregate(struct bytes word, enum aggregate *out)
{
    static const char *const WORDS[] = {"sum", "min", "max"};
    for (*out = SUM; *out <= MAX; ++*out)
        if (word_is(word, WORDS[*out]))
            return true;
    return false;
}

static bool parse_options(struct type_call *t, struct combining *s)
{
    for (uint32_t i = s->options; i < t->count; i++) {
        struct bytes word = t->words[i];
        uint32_t left = t->count - i - 1;
        bool weighs = s->sorted && !s->counts && s->how != DIFF;
        if (weighs && left >= s->keys && word_is(word, "weights")) {
            if (!parse_weights(t, s, i))
                return false;
            i += s->keys;
        } else if (weighs && left && word_is(word, "aggregate") &&
                   parse_aggregate(t->words[i + 1], &s->aggregate)) {
            i++;
        } else if (s->sorted && !s->counts && !t->stores && word_is(word, "withscores")) {
            s->scores = true;
        } else if (s->counts && left && word_is(word, "limit")) {
            if (!word_integer(t->words[++i], &s->limit) || s->limit < 0) {
                reply_error(t->reply, "ERR LIMIT can't be negative");
                return false;
            }
        } else {
            type_syntax(t);
            return false;
        }
    }
    return true;
}

/* Infinity times 0, or minus infinity, is none. */
static double number(double score)
{
    return isnan(score) ? 0 : score;
}

static double score_of(const struct combining *s, uint32_t k, const struct collection_item *item)
{
    double score = s->in[k].kind == COLLECTION_SET ? 1 : item->score;
    return s->weights ? s->weights[k] * score : score;
}

static double together(enum aggregate how, double a, double b)
{
    if (how == SUM)
        return number(a + b);
    return how == MIN ? (b < a ? b : a) : (b > a ? b : a);
}

static void unite(struct items *out, const struct combining *s)
{
    for (uint32_t k = 0; k < s->keys; k++)
        for (uint32_t i = 0; i < s->in[k].count && !out->failed; i++) {
            const struct collection_item *item = items_at(&s->in[k], i);
            const struct collection_item *there = items_find(out, item->name);
            double score = number(score_of(s, k, item));
            if (there)
                score = together(s->aggregate, there->score, score);
            if (!there || s->sorted)
                items_put(out, (struct collection_item){.name = item->name, .score = score});
        }
}

/* The scores are summed in the order of the names and sorted afterwards, which needs no index. */
static void unite_by_score(struct items *out, const struct combining *s)
{
    struct arena arena;
    arena_init(&arena, out->arena->limit_bytes - out->arena->used_bytes);
    struct items by_name = {.arena = &arena, .pages = out->pages, .kind = COLLECTION_SET, .is_view = true};
    unite(&by_name, s);
    out->failed |= by_name.failed;
    for (uint32_t i = 0; i < by_name.count && !out->failed; i++)
        items_put_new(out, *items_at(&by_name, i));
    arena_deinit(&arena);
}

/* Whether all other sets have an item of the first, or for a difference none of them. The item gets its combined score. */
static bool stays(struct items *out, const struct combining *s, struct collection_item *item)
{
    item->score = number(score_of(s, 0, item));
    for (uint32_t k = 1; k < s->keys; k++) {
        const struct collection_item *there = items_find(&s->in[k], item->name);
        out->failed |= s->in[k].failed;
        if ((there != NULL) != (s->how == INTER))
            return false;
        if (there)
            item->score = together(s->aggregate, item->score, score_of(s, k, there));
    }
    return true;
}

static void sift(struct items *out, const struct combining *s)
{
    for (uint32_t i = 0; i < s->in[0].count && !out->failed; i++) {
        struct collection_item item = *items_at(&s->in[0], i);
        if (stays(out, s, &item))
            items_put_new(out, item);
    }
}

static uint32_t count_common(struct items *out, const struct combining *s)
{
    uint32_t end = s->in[0].count, found = 0;
    uint32_t wanted = s->limit && s->limit < end ? (uint32_t)s->limit : end;
    for (uint32_t i = 0; i < end && found < wanted && !out->failed; i++) {
        struct collection_item item = *items_at(&s->in[0], i);
        found += stays(out, s, &item);
        /* A search that misses a page looks as far ahead as it has searched in vain, so it needs few runs. */
        if (items_lack_pages(out))
            end = (uint32_t)min_u64(end, wanted + 2 * (uint64_t)(i + 1 - found));
    }
    return found;
}

/* What all have is looked for in the smallest. */
static void begin_with_smallest(struct combining *s)
{
    uint32_t smallest = 0;
    for (uint32_t k = 1; k < s->keys; k++)
        if (s->in[k].count < s->in[smallest].count)
            smallest = k;
    struct items first = s->in[0];
    s->in[0] = s->in[smallest];
    s->in[smallest] = first;
    if (s->weights) {
        double weight = s->weights[0];
        s->weights[0] = s->weights[smallest];
        s->weights[smallest] = weight;
    }
}

/* Returns false after an error, or if memory has run out. */
static bool open_sets(struct type_call *t, struct combining *s)
{
    s->how = (t->info->variant & VAR_UNION) ? UNION : (t->info->variant & VAR_DIFF) ? DIFF : INTER;
    s->sorted = t->info->group == GROUP_SORTED_SET;
    if (!parse_keys(t, s))
        return false;
    s->in = arena_alloc(t->items.arena, s->keys * sizeof *s->in);
    t->items.failed |= !s->in;
    if (!s->sorted && !parse_options(t, s))
        return false;
    for (uint32_t k = 0; s->in && k < s->keys; k++)
        if (!read_key(t, s, &t->others[k], &s->in[k]))
            return false;
    if (s->sorted && !parse_options(t, s))
        return false;
    t->items.kind = s->sorted ? COLLECTION_SORTED : COLLECTION_SET;
    t->items.is_view = true;
    if (!t->items.failed && s->how == INTER)
        begin_with_smallest(s);
    return !t->items.failed;
}

/* A negative weight can make a score -0, which Redis stores as 0. */
static void clear_negative_zeros(struct items *items)
{
    for (uint32_t i = 0; i < items->count; i++) {
        const struct collection_item *item = items_at(items, i);
        if (item->score == 0 && signbit(item->score))
            items_put(items, (struct collection_item){.name = item->name});
    }
}

void type_combine(struct type_call *t)
{
    struct combining s = {0};
    if (!open_sets(t, &s))
        return;
    if (s.how == UNION && s.sorted)
        unite_by_score(&t->items, &s);
    else if (s.how == UNION)
        unite(&t->items, &s);
    else
        sift(&t->items, &s);
    if (t->stores) {
        if (s.sorted)
            clear_negative_zeros(&t->items);
        t->changed = true;
        reply_integer(t->reply, t->items.count);
        return;
    }
    bool pairs = s.scores && t->reply->resp3;
    if (s.sorted)
        reply_array(t->reply, s.scores && !pairs ? 2 * (size_t)t->items.count : t->items.count);
    else
        reply_set(t->reply, t->items.count);
    for (uint32_t i = 0; i < t->items.count; i++) {
        if (pairs)
            reply_array(t->reply, 2);
        reply_bytes(t->reply, items_at(&t->items, i)->name);
        if (s.scores)
            reply_double(t->reply, items_at(&t->items, i)->score);
    }
}

/* SINTERCARD, ZINTERCARD */
void type_count_common(struct type_call *t)
{
    struct combining s = {.counts = true};
    if (open_sets(t, &s))
        reply_integer(t->reply, count_common(&t->items, &s));
}
