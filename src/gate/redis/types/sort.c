/* SORT and SORT_RO. A pattern of BY or GET names another key for each element, which type_call.lookup provides. */
#include <math.h>
#include <stdlib.h>

#include "gate/redis/types/type.h"
#include "gate/word.h"
#include "kv_error.h"

struct element {
    struct bytes name;
    struct type_value weight; /* With ALPHA. */
    double score;             /* Without ALPHA. */
    uint32_t place;
};

struct sort {
    bool unsorted, alpha, descending;
    int64_t offset, limit;
    struct bytes by, *gets;
    uint32_t get_count;
    struct element *elements;
    uint32_t count;
};

static const uint8_t *star_of(struct bytes pattern)
{
    return pattern.len ? memchr(pattern.data, '*', pattern.len) : NULL;
}

bool type_sort_looks_up(const struct bytes *words, uint32_t count)
{
    for (uint32_t i = 2; i + 1 < count; i++)
        if ((word_is(words[i], "by") || word_is(words[i], "get")) && star_of(words[i + 1]))
            return true;
    return false;
}

static bool parse(struct type_call *t, struct sort *s)
{
    *s = (struct sort){
        .limit = -1, .by = bytes_str("#"), .gets = type_allocate(t, t->count / 2 * sizeof *s->gets)};
    if (!s->gets)
        return false;
    for (uint32_t i = 2; i < t->count; i++) {
        struct bytes word = t->words[i];
        uint32_t left = t->count - i - 1;
        if (word_is(word, "asc") || word_is(word, "desc")) {
            s->descending = word_is(word, "desc");
        } else if (word_is(word, "alpha")) {
            s->alpha = true;
        } else if (left >= 2 && word_is(word, "limit")) {
            if (!type_number(t, i + 1, &s->offset) || !type_number(t, i + 2, &s->limit))
                return false;
            i += 2;
        } else if (left && t->stores && word_is(word, "store")) {
            i++;
        } else if (left && word_is(word, "by")) {
            s->by = t->words[++i];
            s->unsorted |= !star_of(s->by);
        } else if (left && word_is(word, "get")) {
            s->gets[s->get_count++] = t->words[++i];
        } else {
            type_syntax(t);
            return false;
        }
    }
    if (s->get_count == 0)
        s->gets[s->get_count++] = bytes_str("#");
    return true;
}

/* A pattern is `#` for the element itself, or a key with a star for the element, which `->FIELD` may follow. */
static struct type_value resolve(struct type_call *t, struct bytes pattern, struct bytes element)
{
    const uint8_t *star = star_of(pattern);
    if (!star || !t->lookup)
        return word_is(pattern, "#") ? (struct type_value){true, element} : (struct type_value){0};
    struct bytes prefix = bytes_of(pattern.data, (size_t)(star - pattern.data)), field = {0};
    struct bytes suffix = bytes_of(star + 1, pattern.len - prefix.len - 1);
    const uint8_t *arrow = suffix.len ? memmem(suffix.data, suffix.len - 1, "->", 2) : NULL;
    if (arrow) {
        field = bytes_of(arrow + 2, suffix.len - (size_t)(arrow + 2 - suffix.data));
        suffix.len -= field.len + 2;
    }
    struct buf key = {0};
    t->items.failed |= buf_append(&key, prefix) != KV_OK || buf_append(&key, element) != KV_OK ||
                       buf_append(&key, suffix) != KV_OK;
    struct type_value found = t->items.failed ? (struct type_value){0} : t->lookup(t, buf_bytes(&key), field);
    buf_deinit(&key);
    return found;
}

/* Redis is more lenient here than with scores: it skips spaces, stops at a NUL, and takes the empty string for 0.
 * It refuses a subnormal number, though. */
static bool parse_weight(struct bytes word, double *out)
{
    size_t from = 0, end = word.len ? strnlen((const char *)word.data, word.len) : 0;
    while (from < end && word_is_space(word.data[from]))
        from++;
    return end == 0 ||
           (word_double(bytes_of(word.data + from, end - from), out) && fpclassify(*out) != FP_SUBNORMAL);
}

static bool collect(struct type_call *t, struct sort *s)
{
    bool numeric = true;
    s->count = t->items.count;
    s->elements = type_allocate(t, s->count * sizeof *s->elements);
    for (uint32_t i = 0; s->elements && i < s->count; i++)
        s->elements[i] = (struct element){.name = items_at(&t->items, i)->name, .place = i};
    if (items_lack_pages(&t->items))
        return false;
    for (uint32_t i = 0; s->elements && i < s->count; i++) {
        struct element *e = &s->elements[i];
        if (!s->unsorted)
            e->weight = resolve(t, s->by, e->name);
        numeric = numeric && (s->alpha || parse_weight(e->weight.bytes, &e->score));
    }
    if (!numeric)
        reply_error(t->reply, "ERR One or more scores can't be converted into double");
    return s->elements && numeric;
}

static int ascending_order(const struct sort *s, const struct element *a, const struct element *b)
{
    if (s->unsorted)
        return u64_cmp(a->place, b->place);
    if (s->alpha)
        return a->weight.there && b->weight.there ? bytes_cmp(a->weight.bytes, b->weight.bytes)
                                                  : a->weight.there - b->weight.there;
    return a->score < b->score ? -1 : a->score > b->score ? 1 : bytes_cmp(a->name, b->name);
}

static int compare(const void *first, const void *second, void *sort)
{
    const struct sort *s = sort;
    const struct element *a = first, *b = second;
    int order = s->descending ? ascending_order(s, b, a) : ascending_order(s, a, b);
    return order ? order : u64_cmp(a->place, b->place);
}

static void deliver(struct type_call *t, const struct sort *s)
{
    uint32_t first = s->offset < 0 ? 0 : (uint32_t)min_u64((uint64_t)s->offset, s->count);
    uint64_t total = min_u64(s->count - first, s->limit < 0 ? UINT64_MAX : (uint64_t)s->limit) * s->get_count;
    if (t->stores) {
        t->items = (struct items){.arena = t->items.arena,
                                  .pages = t->items.pages,
                                  .limit_bytes = t->items.limit_bytes,
                                  .kind = COLLECTION_LIST,
                                  .failed = t->items.failed};
        t->changed = true;
        reply_integer(t->reply, (int64_t)total);
    } else {
        reply_array(t->reply, total);
    }
    for (uint64_t i = 0; i < total && !t->items.failed && !t->reply->failed; i++) {
        struct type_value value =
            resolve(t, s->gets[i % s->get_count], s->elements[first + i / s->get_count].name);
        if (t->stores)
            items_insert(&t->items, t->items.count, (struct collection_item){.name = value.bytes});
        else if (value.there)
            reply_bytes(t->reply, value.bytes);
        else
            reply_null(t->reply);
    }
}

void type_sort(struct type_call *t)
{
    struct sort s;
    enum collection_kind kind = collection_kind_of(t->value.bytes);
    if (kind != COLLECTION_SET && kind != COLLECTION_SORTED)
        kind = COLLECTION_LIST;
    if (!parse(t, &s) || !type_open(t, kind) || !collect(t, &s) || t->lacks_keys ||
        items_lack_pages(&t->items))
        return;
    qsort_r(s.elements, s.count, sizeof *s.elements, compare, &s);
    deliver(t, &s);
}
