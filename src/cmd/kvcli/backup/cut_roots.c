/* See cut_roots.h. */
#include "cmd/kvcli/backup/cut_roots.h"

#include <stdlib.h>

#include "app/stop.h"
#include "base/number.h"

#define KEPT_LARGEST_MAX 3U /* The kept pages may take this multiple of the largest collection. */

struct root_walk {
    struct cut_roots *all;
    struct cut_key *key;
    struct page_view *view;
    size_t kept_bytes;
    uint32_t failures;
};

static void forget(uint64_t address, void *value, void *arg)
{
    struct root_walk *walk = value;
    struct cut_roots *all = arg;
    (void)map_remove(&all->by_key, address);
    page_view_destroy(walk->view);
    free(walk);
}

/* A collection that has once outrun its walk keeps its pages even after a success, because the cut may move again. */
static void keep_pages(struct root_walk *walk, bool succeeded)
{
    struct cut_roots *all = walk->all;
    size_t bytes = page_view_bytes(walk->view);
    all->kept_bytes -= walk->kept_bytes;
    all->largest_bytes = max_u64(all->largest_bytes, bytes);
    if (succeeded && all->kept_bytes + bytes > KEPT_LARGEST_MAX * all->largest_bytes + WALKS_BYTES) {
        page_view_destroy(walk->view);
        walk->view = NULL;
    }
    walk->kept_bytes = walk->view ? bytes : 0;
    all->kept_bytes += walk->kept_bytes;
}

static void on_walked(struct pager_result *r, void *arg)
{
    struct root_walk *walk = arg;
    struct cut_roots *all = walk->all;
    if (r->status == KV_E_CLOSED)
        return;
    if (r->status == KV_OK) {
        cut_note_assembled(all->cut, walk->key, buf_bytes(&r->value));
    } else if (r->status == KV_E_STALE && ++walk->failures < PAGER_READ_ATTEMPTS) {
        cut_note_collected(all->cut, walk->key);
    } else {
        cli_progress_clear(all->walks->progress);
        paged_report(bytes_of(walk->key->bytes, walk->key->len), r->message);
        all->verdict = r->status == KV_E_STALE ? INCONSISTENT_OUTRUN : INCONSISTENT_DEGRADED;
    }
    if (walk->failures)
        keep_pages(walk, r->status == KV_OK);
    else
        forget((uintptr_t)walk->key, walk, all);
}

static bool begin_walk(struct cut_roots *all, struct cut_key *key)
{
    struct archive_row row;
    struct root_walk *walk = map_get(&all->by_key, (uintptr_t)key);
    if (!walk) {
        walk = malloc(sizeof *walk);
        if (!walk || map_set(&all->by_key, (uintptr_t)key, walk) != KV_OK) {
            free(walk);
            return false;
        }
        *walk = (struct root_walk){.all = all, .key = key};
    }
    if (!walk->view)
        walk->view = page_view_create(paged_pager(all->walks->cli), SIZE_MAX);
    if (!walk->view || cut_row(all->cut, key, &row) != KV_OK)
        return false;
    struct pager_read read = {
        .key = row.key, .root = row.value, .mode = PAGER_READ_EXACT, .view = walk->view};
    walks_add(all->walks, &read, on_walked, walk);
    return true;
}

/* The pass ends at the first stale key, so that few collections wait with their pages. */
enum consistency cut_roots_assemble(struct cut_roots *roots)
{
    struct cut *cut = roots->cut;
    roots->verdict = CONSISTENT;
    for (struct cut_key *key = cut->keys;
         key && !cut->stale && roots->verdict == CONSISTENT && !stop_signal(); key = key->next)
        if (cut_has_root(key) && !begin_walk(roots, key))
            roots->verdict = INCONSISTENT_TOO_BUSY;
    walks_finish(roots->walks);
    return cut->status == KV_OK ? roots->verdict : INCONSISTENT_TOO_BUSY;
}

void cut_roots_deinit(struct cut_roots *roots)
{
    map_each(&roots->by_key, forget, roots);
    map_deinit(&roots->by_key);
}
