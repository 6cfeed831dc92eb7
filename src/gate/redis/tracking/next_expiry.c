/* See next_expiry.h. */
#include "gate/redis/tracking/next_expiry.h"

#include <stdlib.h>

#include "collection/pager/view.h"
#include "gate/redis/redis.h"
#include "model/collection/expiry.h"

#define SEARCHES_MAX     64u        /* So many may wait for pages. */
#define SEARCH_MAX_BYTES (4u << 20) /* A search reads at most two paths of the index. */

struct search {
    struct tracks *all;
    struct page_view *view;
};

static void on_fetched(int status, const char *message, void *arg)
{
    struct search *search = arg;
    (void)status;
    (void)message;
    search->all->expiry_searches--;
    page_view_destroy(search->view);
    free(search);
}

/* Returns true if the fetch has begun, and has taken over the view. */
static bool fetch_into_cache(struct redis *redis, struct page_view *view)
{
    struct tracks *all = &redis->track;
    struct search *search =
        redis->gate->kv && all->expiry_searches < SEARCHES_MAX ? malloc(sizeof *search) : NULL;
    if (!search)
        return false;
    *search = (struct search){all, view};
    if (page_view_fetch(view, on_fetched, search) != KV_OK) {
        free(search);
        return false;
    }
    all->expiry_searches++;
    return true;
}

/* Returns a time after `now_ms`, or EXPIRY_NEVER. */
static uint64_t search_index(struct redis *redis, struct bytes root, uint64_t now_ms)
{
    struct page_view *view = page_view_create(redis->paging.pager, SEARCH_MAX_BYTES);
    if (!view)
        return now_ms + 1;
    struct arena arena;
    arena_init(&arena, SEARCH_MAX_BYTES);
    struct page_source *pages = page_view_source(view);
    struct items items = {.arena = &arena, .kind = COLLECTION_HASH, .pages = pages, .now_ms = now_ms};
    uint64_t next_ms = items_read(&items, root) == KV_OK ? items_next_expiry_ms(&items) : 0;
    bool found = next_ms > now_ms && items_status(&items) == KV_OK;
    arena_deinit(&arena);
    if (pages->status != KV_E_AGAIN || !fetch_into_cache(redis, view))
        page_view_destroy(view);
    return found ? next_ms : now_ms + 1;
}

uint64_t next_expiry_find(struct redis *redis, struct bytes value, uint64_t row_ttl_ms, uint64_t now_ms)
{
    uint64_t least_ms = key_expiry_next(value, row_ttl_ms, now_ms);
    if (least_ms != 1 || least_ms == row_ttl_ms || !collection_is_root(value))
        return least_ms;
    uint64_t next_ms = search_index(redis, value, now_ms);
    bool row_is_first = next_ms == EXPIRY_NEVER || (row_ttl_ms && row_ttl_ms < next_ms - now_ms);
    return row_is_first ? row_ttl_ms : next_ms - now_ms;
}
