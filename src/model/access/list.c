#include "model/access/list.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/number.h"
#include "kv_error.h"

#define FIRST_LINE "gureum access list 1\n"

void access_list_deinit(struct access_list *l)
{
    for (uint32_t i = 0; i < l->count; i++)
        free(l->entries[i].kind);
    free(l->entries);
    *l = (struct access_list){0};
}

/* ---- Entries ---- */

static int compare(const struct access_entry *e, const char *kind, const char *name)
{
    int order = strcmp(e->kind, kind);
    return order ? order : strcmp(e->name, name);
}

/* Returns the index of the first entry that does not sort before this kind and name. */
static uint32_t lower_bound(const struct access_list *l, const char *kind, const char *name)
{
    uint32_t low = 0, high = l->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (compare(&l->entries[middle], kind, name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static const struct access_entry *of_kind_at(const struct access_list *l, const char *kind, size_t index)
{
    return index < l->count && strcmp(l->entries[index].kind, kind) == 0 ? &l->entries[index] : NULL;
}

const struct access_entry *access_list_find(const struct access_list *l, const char *kind, const char *name)
{
    const struct access_entry *e = of_kind_at(l, kind, lower_bound(l, kind, name));
    return e && strcmp(e->name, name) == 0 ? e : NULL;
}

const struct access_entry *access_list_next(const struct access_list *l, const char *kind,
                                            const struct access_entry *after)
{
    return of_kind_at(l, kind, after ? (size_t)(after - l->entries) + 1 : lower_bound(l, kind, ""));
}

/* The data breaks a tie, so that a merge has the same result in any order. */
static bool is_current(const struct access_entry *e, uint64_t number, const char *data)
{
    return e && (e->number != number ? e->number > number : strcmp(e->data, data) >= 0);
}

static bool is_serial(const char *text)
{
    size_t digits = strspn(text, "0123456789ABCDEF");
    return !text[digits] && digits <= SERIAL_MAX_DIGITS;
}

/* Returns the position of a serial number in its sequence, or 0 if it has none. */
static uint32_t counter_of(const char *serial)
{
    if (!is_serial(serial) || strlen(serial) != SERIAL_PREFIX_DIGITS + SERIAL_COUNTER_DIGITS)
        return 0;
    unsigned long counter = strtoul(serial + SERIAL_PREFIX_DIGITS, NULL, 16);
    return counter <= SERIAL_COUNTER_MAX ? (uint32_t)counter : 0;
}

static bool is_valid(const char *kind, const char *name, uint64_t number, const char *data)
{
    if (!*kind || !*name || strpbrk(kind, "\t\n") || strpbrk(name, "\t\n") || strchr(data, '\n') || !number)
        return false;
    if (strcmp(kind, ACCESS_THROUGH) == 0)
        return counter_of(name) != 0;
    return (strcmp(kind, ACCESS_REVOKED) != 0 && strcmp(kind, ACCESS_ISSUED) != 0) || is_serial(name);
}

static bool reserve_entry(struct access_list *l)
{
    if (l->count < l->cap)
        return true;
    uint32_t cap = l->cap ? 2 * l->cap : 16;
    struct access_entry *entries = realloc(l->entries, cap * sizeof *entries);
    if (!entries)
        return false;
    l->entries = entries;
    l->cap = cap;
    return true;
}

int access_list_put(struct access_list *l, const char *kind, const char *name, uint64_t number,
                    const char *data)
{
    if (!is_valid(kind, name, number, data))
        return KV_E_INVALID;
    const struct access_entry *old = access_list_find(l, kind, name);
    if (is_current(old, number, data))
        return KV_OK;
    uint32_t at = lower_bound(l, kind, name);
    size_t kind_size = strlen(kind) + 1, name_size = strlen(name) + 1, data_size = strlen(data) + 1;
    char *strings = old || reserve_entry(l) ? malloc(kind_size + name_size + data_size) : NULL;
    if (!strings)
        return KV_E_NO_MEMORY;
    struct access_entry e = {.kind = memcpy(strings, kind, kind_size),
                             .name = memcpy(strings + kind_size, name, name_size),
                             .data = memcpy(strings + kind_size + name_size, data, data_size),
                             .number = number};
    if (old)
        free(old->kind);
    else
        memmove(&l->entries[at + 1], &l->entries[at], (l->count++ - at) * sizeof e);
    l->entries[at] = e;
    l->number = max_u64(l->number, number);
    return KV_OK;
}

int access_list_merge(struct access_list *into, const struct access_list *from)
{
    int rc = KV_OK;
    into->number = max_u64(into->number, from->number);
    for (uint32_t i = 0; i < from->count && rc == KV_OK; i++) {
        const struct access_entry *e = &from->entries[i];
        rc = access_list_put(into, e->kind, e->name, e->number, e->data);
    }
    return rc;
}

bool access_list_covers(const struct access_list *l, const struct access_list *older)
{
    for (uint32_t i = 0; i < older->count; i++) {
        const struct access_entry *e = &older->entries[i];
        if (!is_current(access_list_find(l, e->kind, e->name), e->number, e->data))
            return false;
    }
    return true;
}

/* ---- Revocations ---- */

static bool in_sequence_of(const struct access_entry *through, const char *serial)
{
    return through && strncmp(through->name, serial, SERIAL_PREFIX_DIGITS) == 0;
}

bool access_list_revokes(const struct access_list *l, const char *serial)
{
    return access_list_find(l, ACCESS_REVOKED, serial) ||
           (counter_of(serial) &&
            in_sequence_of(of_kind_at(l, ACCESS_THROUGH, lower_bound(l, ACCESS_THROUGH, serial)), serial));
}

bool access_list_each_revoked(const struct access_list *l, access_serial_fn visit, void *arg)
{
    const struct access_entry *e = NULL, *previous = NULL;
    while ((e = access_list_next(l, ACCESS_REVOKED, e)))
        if (!visit(e->name, e->data, arg))
            return false;
    for (; (e = access_list_next(l, ACCESS_THROUGH, e)); previous = e) {
        uint32_t visited = in_sequence_of(previous, e->name) ? counter_of(previous->name) : 0;
        for (uint32_t counter = visited + 1, last = counter_of(e->name); counter <= last; counter++) {
            char serial[SERIAL_MAX_DIGITS + 1];
            (void)snprintf(serial, sizeof serial, "%.*s%08" PRIX32, SERIAL_PREFIX_DIGITS, e->name, counter);
            if (!access_list_find(l, ACCESS_REVOKED, serial) && !visit(serial, e->data, arg))
                return false;
        }
    }
    return true;
}

/* ---- The text ---- */

int access_list_format(const struct access_list *l, struct buf *out)
{
    int rc = buf_printf(out, FIRST_LINE "%s\t%" PRIu64 "\n", l->cluster, l->number);
    for (uint32_t i = 0; i < l->count && rc == KV_OK; i++) {
        const struct access_entry *e = &l->entries[i];
        rc = buf_printf(out, "%s\t%s\t%" PRIu64 "\t%s\n", e->kind, e->name, e->number, e->data);
    }
    return rc;
}

/* Returns 0 unless the field is a number from 1 to `max`. */
static uint64_t number_of(const char *field, uint64_t max)
{
    int64_t number;
    bool valid = field && word_integer(bytes_str(field), &number) && number > 0 && (uint64_t)number <= max;
    return valid ? (uint64_t)number : 0;
}

/* Entries must come in order, so that each is appended, and parsing takes linear time. */
static int parse_entry(char *line, struct access_list *l)
{
    const char *kind = strsep(&line, "\t"), *name = strsep(&line, "\t");
    uint64_t number = number_of(strsep(&line, "\t"), l->number);
    if (!line || (l->count && compare(&l->entries[l->count - 1], kind, name) >= 0))
        return KV_E_MALFORMED;
    int rc = access_list_put(l, kind, name, number, line);
    return rc == KV_E_INVALID ? KV_E_MALFORMED : rc;
}

static int parse_lines(char *lines, struct access_list *l)
{
    char *header = strsep(&lines, "\n");
    const char *cluster = strsep(&header, "\t");
    l->number = number_of(header, ACCESS_NUMBER_MAX);
    if (!l->number || strlen(cluster) >= sizeof l->cluster)
        return KV_E_MALFORMED;
    memcpy(l->cluster, cluster, strlen(cluster) + 1);
    int rc = KV_OK;
    while (lines && rc == KV_OK)
        rc = parse_entry(strsep(&lines, "\n"), l);
    return rc;
}

int access_list_parse(struct bytes text, struct access_list *out)
{
    const size_t skipped = sizeof FIRST_LINE - 1;
    *out = (struct access_list){0};
    if (text.len > ACCESS_LIST_MAX_BYTES)
        return KV_E_TOO_LARGE;
    if (text.len <= skipped || !bytes_starts_with(text, bytes_str(FIRST_LINE)) ||
        text.data[text.len - 1] != '\n' || memchr(text.data, 0, text.len))
        return KV_E_MALFORMED;
    char *lines = strndup((const char *)text.data + skipped, text.len - skipped - 1);
    int rc = lines ? parse_lines(lines, out) : KV_E_NO_MEMORY;
    free(lines);
    if (rc != KV_OK)
        access_list_deinit(out);
    return rc;
}
