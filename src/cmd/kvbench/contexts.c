/* See contexts.h. */
#include "cmd/kvbench/contexts.h"

#include <stdlib.h>
#include <string.h>

#include "base/map.h"
#include "kv_error.h"

#define PAGE_KEYS 1024u

/* Arrays of PAGE_KEYS strings. An entry of the map for each key would cost the load generator too much time. */
static struct map pages;

const char *contexts_get(uint64_t key_number)
{
    char **page = map_get(&pages, key_number / PAGE_KEYS);
    return page ? page[key_number % PAGE_KEYS] : NULL;
}

void contexts_set(uint64_t key_number, const char *context)
{
    char **page = map_get(&pages, key_number / PAGE_KEYS);
    if (!page) {
        page = calloc(PAGE_KEYS, sizeof *page);
        if (!page || map_set(&pages, key_number / PAGE_KEYS, page) != KV_OK) {
            free(page);
            return;
        }
    }
    size_t size = strlen(context) + 1;
    char *copy = realloc(page[key_number % PAGE_KEYS], size);
    if (copy)
        page[key_number % PAGE_KEYS] = memcpy(copy, context, size);
}

static void free_page(uint64_t number, void *value, void *arg)
{
    char **page = value;
    (void)number, (void)arg;
    for (uint32_t i = 0; i < PAGE_KEYS; i++)
        free(page[i]);
    free(page);
}

void contexts_clear(void)
{
    map_each(&pages, free_page, NULL);
    map_deinit(&pages);
}
