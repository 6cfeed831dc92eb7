/* A run chooses its guard, copies foreign pages, flushes the tree, and stores the new pages. The steps stand in reverse order. */
#include "collection/pager/commit.h"

#include <stdlib.h>

#include "base/mutant.h"
#include "collection/pager/state.h"
#include "model/collection/collection.h"

#define OFFLOAD_MIN_BYTES (512U << 10) /* A smaller value is not worth waiting for the other thread. */

static struct page_commit *commit_of(struct task *task)
{
    return container_of(task, struct page_commit, view.task);
}

static bool is_zero(struct kv_stamp version)
{
    return version_eq(version, (struct kv_stamp){0});
}

static struct paging_policy policy_of(const struct page_change *change)
{
    struct paging_policy policy = change->policy;
    if (change->key.len > PAGER_KEY_MAX_BYTES &&
        collection_counted_bytes(change->value) <= COLLECTION_MAX_BYTES)
        policy.inline_max_bytes = SIZE_MAX;
    return policy;
}

/* Without a version, nothing keeps the key's own old pages alive until the write. */
static bool needs_copy(const struct page_change *change)
{
    return collection_is_root(change->value) &&
           (is_zero(change->version) || !bytes_eq(root_key(change->value), change->key));
}

bool page_commit_is_needed(const struct page_change *change)
{
    return needs_copy(change) || root_needs_flush(change->value, change->key, policy_of(change));
}

/* ---- new pages ---- */

static struct page_id new_id(struct page_commit *c, struct prng *prng)
{
    struct pager *pager = c->view.task.pager;
    uint64_t random = prng_u64(prng);
    MUTANT(page_fresh, if (guard_kind_of(&c->guard) == GUARD_VERSION) random = map_count(&c->unwritten.by_hash));
    return page_id_new(c->change.key, &c->guard, pager->config.partitions, random);
}

static void on_stored(struct task *task, struct reply reply)
{
    struct page_record *original = reply.item;
    if (!task_check(task, reply.status))
        return;
    task->pager->stats.pages_written++;
    if (original)
        original->state = PAGE_COPIED;
}

static void store(struct page_commit *c, const struct page_id *id, struct bytes page,
                  struct page_record *original)
{
    struct task *task = &c->view.task;
    struct pager_order put = {
        .op = PAGER_PUT, .key = c->change.key, .value = page, .request.flags = KV_SLOPPY};
    MUTANT(page_majority, put.request.w = 1);
    task_request(task, put, id, on_stored, original);
    schedule_note_page(task->pager, &c->change, id, page.len);
    if (!original || !original->is_leaf) /* A large copy must not empty the cache. */
        cache_add(task->pager, c->change.key, id, page);
}

static void store_pages(struct task *task)
{
    struct page_commit *c = commit_of(task);
    while (task_has_room(task) && !list_empty(&c->unwritten.records)) {
        struct page_record *record = container_of(c->unwritten.records.next, struct page_record, link);
        store(c, &record->id, blob_bytes(record->page), NULL);
        page_set_remove(&c->unwritten, record);
    }
    if (task->pending == 0)
        task->step = c->then;
}

/* If the condition has failed, an earlier attempt of the same request has created the ticket. */
static void on_ticket_created(struct task *task, struct reply reply)
{
    commit_of(task)->ticket_version = reply.result->stamp;
}

/* The ticket precedes its first page. It must not precede a long flush, because a collector revokes an idle ticket. */
static void create_ticket(struct page_commit *c)
{
    struct pager_order create = {
        .op = PAGER_UPDATE, .key = c->change.key, .update = {.condition = KV_IF_ABSENT, .what = KV_SET}};
    MUTANT(page_ticket, return);
    if (guard_kind_of(&c->guard) == GUARD_TICKET && is_zero(c->ticket_version))
        task_request(&c->view.task, create, &c->ticket, on_ticket_created, NULL);
}

struct commit_sink {
    struct page_sink sink;
    struct page_commit *commit;
    struct prng *prng;
};

static int take_page(struct page_sink *sink, struct bytes page, struct page_id *id)
{
    const struct commit_sink *to = container_of(sink, struct commit_sink, sink);
    struct page_commit *c = to->commit;
    *id = new_id(c, to->prng);
    struct page_record *record = page_set_note(&c->unwritten, c->change.key, id);
    return record ? page_set_keep(&c->unwritten, record, page) : KV_E_NO_MEMORY;
}

static void cut_pages(struct page_commit *c, struct prng *prng)
{
    struct commit_sink sink = {{take_page}, c, prng};
    struct bytes value = c->renamed.len ? buf_bytes(&c->renamed) : c->change.value;
    buf_clear(&c->output);
    c->flush_status =
        root_flush(value, c->change.key, policy_of(&c->change), &c->view.source, &sink.sink, &c->output);
}

static void cut_pages_on_thread(void *task)
{
    struct page_commit *c = commit_of(task);
    cut_pages(c, &c->thread_prng);
}

static void flush(struct task *task);

static void end_flush(struct task *task)
{
    struct page_commit *c = commit_of(task);
    if (c->flush_status == KV_E_AGAIN) {
        task->step = flush;
    } else if (task_check(task, c->flush_status)) {
        create_ticket(c);
        task->step = store_pages;
    }
}

static void flush(struct task *task)
{
    struct page_commit *c = commit_of(task);
    if (!page_view_advance(&c->view))
        return;
    task->step = end_flush;
    if (task->pager->config.offload && c->change.value.len >= OFFLOAD_MIN_BYTES) {
        prng_init(&c->thread_prng, prng_u64(&task->pager->prng));
        task_offload(task, cut_pages_on_thread);
    } else {
        cut_pages(c, &task->pager->prng);
    }
}

/* ---- copying: a page gets its new id when its parent is copied, so the pages can be stored in any order ---- */

static int rename_child(const struct page_id *id, bool is_leaf, void *arg)
{
    (void)is_leaf;
    struct page_commit *c = arg;
    struct page_record *original = page_set_find(&c->originals, buf_bytes(&c->walk.key), id);
    if (guard_kind_of(&original->copy) == GUARD_NONE)
        original->copy = new_id(c, &c->view.task.pager->prng);
    *(struct page_id *)id = original->copy;
    return KV_OK;
}

static bool may_lack_copies(const struct walk *walk, const struct page_record *record)
{
    return record->state != PAGE_COPIED || (!record->is_leaf && commit_of(walk->task)->unfinished_walks > 1);
}

static void copy_page(struct walk *walk, struct page_record *original, struct bytes page)
{
    struct task *task = walk->task;
    struct page_commit *c = commit_of(task);
    struct buf copy = {0};
    if (page.len == 0)
        diagnosis_begin(task, buf_bytes(&walk->key), &original->id);
    else if (original->is_leaf)
        store(c, &original->copy, page, original);
    else if (original->state != PAGE_COPIED && task_check(task, buf_set(&copy, page)) &&
             task_check(task, page_each_child(buf_bytes(&copy), rename_child, c)))
        store(c, &original->copy, buf_bytes(&copy), original);
    buf_deinit(&copy);
}

static void copy_pages(struct task *task)
{
    struct page_commit *c = commit_of(task);
    if (!page_walk_advance(&c->walk))
        return;
    c->unfinished_walks--;
    task->step = flush;
}

static void begin_copy(struct task *task)
{
    struct page_commit *c = commit_of(task);
    MUTANT(page_owner, task->step = flush; return);
    c->unfinished_walks++;
    page_walk_begin(&c->walk, c->change.value);
    if (task_check(task, root_change_key(c->change.value, c->change.key, &c->renamed)))
        task_check(task, root_each_child(buf_bytes(&c->renamed), rename_child, c));
    task->step = copy_pages;
}

/* ---- the guard ---- */

static void choose_ticket(struct page_commit *c)
{
    struct task *task = &c->view.task;
    uint8_t room[KV_KEY_MAX_BYTES];
    page_set_clear(&c->originals);
    c->unfinished_walks = 0;
    c->ticket = guard_new_ticket(c->change.key, task->pager->config.partitions, &task->pager->prng);
    task_check(task, buf_set(&c->ticket_key, page_key_of(c->change.key, &c->ticket, room)));
    MUTANT(page_ticket, buf_clear(&c->ticket_key));
}

static void use_ticket(struct task *task)
{
    struct page_commit *c = commit_of(task);
    if (is_zero(c->ticket_version))
        choose_ticket(c);
    c->guard = c->ticket;
    if (needs_copy(&c->change))
        create_ticket(c);
    task->step = needs_copy(&c->change) ? begin_copy : flush;
}

/* A late duplicate can create a revoked ticket again, but only with another version. */
static void on_ticket_read(struct task *task, struct reply reply)
{
    struct page_commit *c = commit_of(task);
    if (reply.status != KV_OK || !version_eq(reply.result->stamp, c->ticket_version))
        c->ticket_version = (struct kv_stamp){0};
}

static void check_ticket(struct task *task)
{
    struct page_commit *c = commit_of(task);
    if (!is_zero(c->ticket_version))
        task_request(task, order_strict_get(c->change.key), &c->ticket, on_ticket_read, NULL);
    task->step = use_ticket;
}

void commit_first_step(struct task *task)
{
    struct page_commit *c = commit_of(task);
    const struct page_change *change = &c->change;
    size_t bytes = collection_counted_bytes(change->value);
    page_set_clear(&c->view.pages);
    c->view.counted_bytes = 0;
    page_set_clear(&c->unwritten);
    buf_clear(&c->renamed);
    c->guard = (struct page_id){0};
    if (!page_commit_is_needed(change)) {
        task_check(task, buf_set(&c->output, change->value));
        task->step = c->then;
    } else if (root_belongs_inline(change->value, policy_of(change))) {
        task->step = flush;
    } else if (bytes > PAGER_COLLECTION_MAX_BYTES) {
        task_fail(task, KV_E_TOO_LARGE, "the collection has %zu bytes; the limit is %u (1 GiB)", bytes,
                  PAGER_COLLECTION_MAX_BYTES);
    } else if (change->key.len > PAGER_KEY_MAX_BYTES) {
        task_fail(task, KV_E_TOO_LARGE,
                  "the key has %zu bytes; for a collection above 1 MiB the limit is %zu", change->key.len,
                  PAGER_KEY_MAX_BYTES);
    } else if (is_zero(change->version) || needs_copy(change)) {
        task->step = check_ticket;
    } else {
        c->guard = guard_from_version(change->version);
        task->step = flush;
    }
}

/* ---- the interface ---- */

void commit_init(struct page_commit *c, struct pager *pager)
{
    *c = (struct page_commit){.walk = {.task = &c->view.task,
                                       .pages = &c->originals,
                                       .wants = may_lack_copies,
                                       .visit = copy_page,
                                       .uses_cache = true}};
    page_view_init(&c->view, pager, PAGER_COLLECTION_MAX_BYTES);
    page_set_init(&c->unwritten);
    page_set_init(&c->originals);
}

void commit_deinit(struct page_commit *c)
{
    page_view_deinit(&c->view);
    page_walk_deinit(&c->walk);
    page_set_clear(&c->unwritten);
    page_set_clear(&c->originals);
    buf_deinit(&c->key);
    buf_deinit(&c->input);
    buf_deinit(&c->renamed);
    buf_deinit(&c->output);
    buf_deinit(&c->ticket_key);
}

struct page_commit *page_commit_create(struct pager *pager)
{
    struct page_commit *commit = malloc(sizeof *commit);
    if (commit)
        commit_init(commit, pager);
    return commit;
}

void page_commit_destroy(struct page_commit *commit)
{
    if (commit)
        commit_deinit(commit);
    free(commit);
}

int page_commit_run(struct page_commit *commit, const struct page_change *change, pager_done_fn done,
                    void *arg)
{
    struct task *task = &commit->view.task;
    MUTANT(page_one_attempt, if (task->status == KV_OK && bytes_eq(change->value, commit->change.value)) return task_start(task, NULL, done, arg));
    if (buf_set(&commit->key, change->key) != KV_OK || buf_set(&commit->input, change->value) != KV_OK)
        return KV_E_NO_MEMORY;
    commit->change = (struct page_change){buf_bytes(&commit->key), buf_bytes(&commit->input), change->version,
                                          change->policy};
    return task_start(task, commit_first_step, done, arg);
}

struct bytes page_commit_value(const struct page_commit *commit)
{
    return buf_bytes(&commit->output);
}

struct page_ticket page_commit_ticket(const struct page_commit *commit)
{
    if (guard_kind_of(&commit->guard) != GUARD_TICKET)
        return (struct page_ticket){0};
    return (struct page_ticket){buf_bytes(&commit->ticket_key), commit->ticket_version};
}
