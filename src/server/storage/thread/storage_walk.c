/* Background work that goes over many rows and can have them from memory (server/storage/cache/walk.h): listings for watchers,
 * the searches for dead rows and locks, and the hashes that anti-entropy compares. It runs on the loop's thread, a little in each turn.
 *
 * After a start every follower and every other home asks for all of it at once, while the memory is still being filled.
 * Each would read the whole store for itself; so they wait here, and the loader reads first what they wait for. */
#include "kv_error.h"
#include "model/id.h"
#include "server/storage/thread/storage_state.h"

#define WALK_US 500u     /* then clients come first again */
#define LAST_US 2000000u /* for hashes at a stop: some tens of millions of rows */
#define MANY_LEAVES \
    (TREE_LEAVES / 4) /* fewer are read from the store sooner than their partition is loaded */

static struct storage_job *job_at(const struct list *link)
{
    return container_of(link, struct storage_job, link);
}

static uint32_t lacking(const struct storage *s, const struct storage_job *job)
{
    const struct store_tree *tree = job->tree;
    if (job->type == EF_STORE_TREE)
        return rows_lacking(&s->rows, partitions_run(tree->partition, tree->partition, tree->partitions));
    return rows_lacking(&s->rows, (struct token_run){job->run.after.token, job->run.until_token - 1});
}

/* Anti-entropy must see what the disk holds, but streaming only needs the rows. */
static bool is_streaming(const struct storage_job *job)
{
    return id_owner(job->op) == ID_TAKEOVER;
}

/* A tree that is to be hashed anew is what finds out whether the disk still has the rows. */
bool walk_takes(struct storage *s, struct storage_job *job)
{
    bool takes = job->type == EF_STORE_ROWS && job->flag;
    if (job->type == EF_STORE_ROWS && is_streaming(job))
        takes = lacking(s, job) == SEGMENT_NONE;
    if (job->type == EF_STORE_TREE && !job->flag) {
        uint32_t dirty = store_tree_dirty(s->store, job->tree);
        takes = dirty >= MANY_LEAVES || (dirty && lacking(s, job) == SEGMENT_NONE);
    }
    if (takes)
        list_push_back(&s->walks, &job->link);
    return takes;
}

uint32_t walk_awaited(const struct storage *s)
{
    list_each (it, &s->walks) {
        uint32_t segment = lacking(s, job_at(it));
        if (segment != SEGMENT_NONE && segment != s->loader.in_vain)
            return segment;
    }
    return SEGMENT_NONE;
}

bool walk_pending(const struct storage *s)
{
    if (list_empty(&s->walks) || s->read_bytes >= STORAGE_READ_MAX_BYTES)
        return false;
    uint32_t segment = s->loader.running ? lacking(s, job_at(s->walks.next)) : SEGMENT_NONE;
    return segment == SEGMENT_NONE || segment == s->loader.in_vain;
}

bool walk_page(struct storage *s, struct storage_job *job)
{
    struct rows_page page = {.after = job->run.after,
                             .prefix = buf_bytes(&job->prefix),
                             .keys = job->run.keys,
                             .filter = job->run.filter,
                             .limit = job->run.limit ? job->run.limit : SCAN_PAGE_MAX,
                             .until_token = job->run.until_token,
                             .limit_bytes = job->run.limit_bytes,
                             .values = job->type == EF_STORE_ROWS && !job->run.headers,
                             .unwraps = job->type == EF_STORE_RANGE,
                             .arena = &job->arena};
    if (rows_page(&s->rows, &page) != KV_OK)
        return false;
    job_set_page(job, KV_OK, page.entries, page.count, page.next, page.done);
    if (page.want_count) {
        fetch_for_page(s, job, &page);
        return false;
    }
    read_finish(s, job);
    return true;
}

/* The store keeps the hashes for the next start only if the memory has heard of all that it has written. */
static bool walk_tree(struct storage *s, struct storage_job *job)
{
    struct store_tree *tree = job->tree;
    if (!rows_hash(&s->rows, tree->partition, tree->partitions, tree->hashes)) {
        fetch_for_tree(s, job);
        return false;
    }
    job_set_tree(job, KV_OK, false);
    if (storage_at_rest(s) && store_tree_vouch(s->store, tree))
        gather(s, job);
    else
        read_finish(s, job);
    return true;
}

void walk_continue(struct storage *s)
{
    if (list_empty(&s->walks))
        return;
    for (uint64_t now_us = mono_us(), until_us = now_us + WALK_US; now_us < until_us && walk_pending(s);
         now_us = mono_us()) {
        struct storage_job *job = job_at(list_pop_front(&s->walks));
        bool answered = (job->type == EF_STORE_TREE ? walk_tree : walk_page)(s, job);
        job->schedule.cost_us += mono_us() - now_us;
        if (!answered)
            read_cold(s, job);
    }
}

/* After a start a node's word counts only when it has compared all its partitions. With these hashes it does that at once,
 * and not when it has read all rows again. */
void walk_keep_hashes(struct storage *s)
{
    uint32_t partitions = storage_at_rest(s) ? store_tree_partitions(s->store) : 0, kept = 0;
    uint64_t until_us = mono_us() + LAST_US;
    int rc = KV_OK;
    for (uint32_t i = 0; i < partitions && rc == KV_OK && mono_us() < until_us; i++) {
        struct store_tree tree = {.partition = i, .partitions = partitions};
        if (!store_tree_dirty(s->store, &tree) || !rows_hash(&s->rows, i, partitions, tree.hashes) ||
            !store_tree_vouch(s->store, &tree))
            continue;
        rc = store_tree_keep(s->store, &tree);
        kept++;
    }
    if (kept && rc == KV_OK)
        rc = store_sync(s->store); /* a log that ends synced is sealed when the store is closed */
    if (rc != KV_OK && rc != KV_E_FULL && rc != KV_E_AGAIN)
        storage_die("tree", rc);
}
