/* See sorted_keys.h. */
#include "cmd/kvcli/data/sorted_keys.h"

#include <stdlib.h>
#include <string.h>

#include "base/list.h"
#include "model/key.h"

/* An estimate from this many keys has a standard error of 1 %, so the margin refuses no listing that would have fitted. */
#define SAMPLE_KEYS     10000u
#define ESTIMATE_MARGIN 1.1

static struct sorted_key **lines_of(const struct sorted_keys *s)
{
    return (struct sorted_key **)(void *)s->lines.data;
}

static struct bytes key_of(const struct sorted_key *line)
{
    return bytes_of(line->bytes, line->entry.key_len);
}

size_t sorted_keys_count(const struct sorted_keys *s)
{
    return s->lines.len / sizeof(struct sorted_key *);
}

const struct sorted_key *sorted_keys_at(const struct sorted_keys *s, size_t index)
{
    return lines_of(s)[index];
}

/* Returns the length of the key up to the end of its first separator, or 0 if it has none. */
static size_t level_len(const struct sorted_keys *s, struct bytes key)
{
    if (!s->separator.len || key.len < s->prefix_len)
        return 0;
    const uint8_t *at =
        memmem(key.data + s->prefix_len, key.len - s->prefix_len, s->separator.data, s->separator.len);
    return at ? (size_t)(at - key.data) + s->separator.len : 0;
}

static bool has_level(const struct sorted_keys *s, struct bytes level)
{
    for (struct map_link *it = map_get(&s->levels, hash64(level)); it; it = it->next)
        if (bytes_eq(key_of(container_of(it, struct sorted_key, same_hash)), level))
            return true;
    return false;
}

/* Only whole keys are extrapolated, because the later pages may repeat the levels that the first pages had. */
static bool will_overflow(const struct sorted_keys *s, struct bytes latest_key, size_t whole_keys)
{
    double scanned_part = (double)key_token(latest_key) / 0x1p64;
    return whole_keys >= SAMPLE_KEYS &&
           (double)whole_keys > ESTIMATE_MARGIN * scanned_part * (double)s->lines_max;
}

int sorted_keys_add(struct sorted_keys *s, const struct kv_scan_entry *entry)
{
    struct bytes key = bytes_of(entry->key, entry->key_len);
    size_t cut = level_len(s, key), count = sorted_keys_count(s);
    struct bytes text = cut ? bytes_of(key.data, cut) : key;
    if (cut && has_level(s, text))
        return KV_OK;
    if (count == s->lines_max || s->bytes + text.len > s->bytes_max ||
        will_overflow(s, key, count - map_count(&s->levels)))
        return KV_E_TOO_LARGE;
    struct sorted_key *line = malloc(sizeof *line + text.len);
    if (!line || buf_append(&s->lines, bytes_of((const void *)&line, sizeof(struct sorted_key *))) != KV_OK) {
        free(line);
        return KV_E_NO_MEMORY;
    }
    *line = (struct sorted_key){.entry = cut ? (struct kv_scan_entry){0} : *entry, .is_level = cut > 0};
    line->entry.key = memcpy(line->bytes, text.data, text.len);
    line->entry.key_len = text.len;
    s->bytes += text.len;
    return cut ? map_push(&s->levels, hash64(text), &line->same_hash) : KV_OK;
}

static int by_key(const void *a, const void *b)
{
    return bytes_cmp(key_of(*(struct sorted_key *const *)a), key_of(*(struct sorted_key *const *)b));
}

void sorted_keys_finish(struct sorted_keys *s)
{
    if (s->lines.len)
        qsort(s->lines.data, sorted_keys_count(s), sizeof(struct sorted_key *), by_key);
}

void sorted_keys_deinit(struct sorted_keys *s)
{
    for (size_t i = 0; i < sorted_keys_count(s); i++)
        free(lines_of(s)[i]);
    buf_deinit(&s->lines);
    map_deinit(&s->levels);
}
