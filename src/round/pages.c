/* Sends a round's large collections through the pager's commit, and obeys the rules of collection/pager/commit.h. */
#include <stdlib.h>

#include "collection/pager/collector.h"
#include "collection/pager/commit.h"
#include "round/state.h"

#define COMMITS_MAX         16U /* A round has so many in flight. */
#define COMMIT_COPIES       2U  /* A commit holds its value, and the pages that it makes of the value. */
#define CHEAP_RETRIES_BYTES (16U << 20)

/* The write of a key whose old or new value is a root. All attempts share its commit, so the copy of a busy collection
 * catches up instead of starting again. */
struct paged_write {
    struct list link;
    struct round *round;
    struct page_commit *commit; /* NULL until an attempt needs one. */
    struct cell *cell;          /* NULL: the current attempt does not write the key. */
    struct page_ticket ticket;
    size_t committed_bytes; /* The values of all attempts. */
    struct bytes key;
    uint8_t header[COLLECTION_HEADER_BYTES]; /* Of the new root, or zeros. */
};

static struct paged_write *write_of(struct list *link)
{
    return container_of(link, struct paged_write, link);
}

/* The current attempt's writes move to the back, so the search covers only what earlier attempts have left. */
static struct paged_write *take_earlier_write(struct round *round, struct bytes key)
{
    list_each (it, &round->paged_writes) {
        if (write_of(it)->cell)
            break;
        if (bytes_eq(write_of(it)->key, key)) {
            list_remove(it);
            return write_of(it);
        }
    }
    return NULL;
}

/* Returns NULL if memory has run out. */
static struct paged_write *add_write(struct round *round, struct cell *cell)
{
    struct paged_write *w = take_earlier_write(round, cell->key);
    if (!w) {
        w = malloc(sizeof *w + cell->key.len);
        if (!w)
            return NULL;
        memcpy(w + 1, cell->key.data, cell->key.len);
        *w = (struct paged_write){.round = round, .key = bytes_of(w + 1, cell->key.len)};
    }
    w->cell = cell;
    list_push_back(&round->paged_writes, &w->link);
    return w;
}

static void accept_value(struct paged_write *w)
{
    memset(w->header, 0, sizeof w->header);
    if (!collection_is_root(w->cell->now.value))
        return;
    memcpy(w->header, w->cell->now.value.data, sizeof w->header);
    MUTANT(round_root, return);
    step_cell_depend(step_cell_of(w->cell), DEPENDS_ON_VALUE);
}

static void continue_commits(struct round *round);

static void on_committed(int status, const char *message, void *arg)
{
    struct paged_write *w = arg;
    struct round *round = w->round;
    if (status != KV_OK) {
        round_note_failure(&round->reads, w->key, status, message);
    } else if (cell_recode(w->cell, page_commit_value(w->commit)) != KV_OK) {
        round_note_failure(&round->reads, w->key, KV_E_OVERLOADED, ROUND_NO_MEMORY);
    } else {
        w->ticket = page_commit_ticket(w->commit);
        round->ticket_count += w->ticket.key.len > 0;
        accept_value(w);
    }
    round->reads.pending--;
    continue_commits(round);
}

/* Each attempt writes all pages of a computed collection again, so a large one gets no minimum number of attempts. Returns false
 * after it has noted a failure. */
static bool admit_commit(struct paged_write *w, size_t bytes)
{
    struct round *round = w->round;
    round->paging_bytes += COMMIT_COPIES * bytes;
    if (w->committed_bytes > CHEAP_RETRIES_BYTES && round->conflicts > STEP_CONFLICTS_SEVERAL_KEYS &&
        member_has(round->first, TRAIT_OUT_OF_TIME))
        round_note_failure(&round->reads, w->key, KV_E_OVERLOADED,
                           "too many concurrent writes for so large a change; nothing was changed. "
                           "Make it in parts, as ZREMRANGEBYRANK can, or write its keys through one gateway");
    else if (!round->all->port->charge(&round->step, step_bytes(&round->step) + round->paging_bytes))
        round_note_failure(&round->reads, w->key, KV_E_OVERLOADED, ROUND_NO_MEMORY);
    w->committed_bytes += bytes;
    return round->reads.status == KV_OK;
}

static int begin_commit(struct round *round, struct round_key *key)
{
    struct cell *cell = &key->state.cell;
    int rc = rounds_are_closed(round->all) ? KV_E_CLOSED : cell_encode(cell);
    if (rc != KV_OK)
        return rc;
    struct page_change change = {
        cell->key, cell->now.value, key->state.stamp,
        round->all->port->policy(round->all, cell->now.value, key->inline_bytes, !key->state.stamp.hlc)};
    bool needed = page_commit_is_needed(&change);
    if (!needed && !key->was_root && !cell_is_paged(cell))
        return KV_OK;
    struct paged_write *w = add_write(round, cell);
    if (!w)
        return KV_E_NO_MEMORY;
    if (!needed) {
        accept_value(w);
        return KV_OK;
    }
    if (!admit_commit(w, change.value.len))
        return KV_OK;
    if (!w->commit)
        w->commit = page_commit_create(round->all->pager);
    rc = w->commit ? page_commit_run(w->commit, &change, on_committed, w) : KV_E_NO_MEMORY;
    round->reads.pending += rc == KV_OK;
    return rc;
}

/* A read shows sooner than another commit that a key is unavailable, so the next round must not begin from the cache. */
static void fail_commits(struct round *round)
{
    const struct round_reads *reads = &round->reads;
    known_drop(round->all, reads->failed.key);
    if (reads->status == KV_E_STALE)
        round_retry(round, NULL);
    else /* KV_E_TOO_LARGE would make the commands run one by one, which does not help. */
        round_fail(round, reads->status == KV_E_TOO_LARGE ? KV_E_OVERLOADED : reads->status, false,
                   reads->message);
}

static void continue_commits(struct round *round)
{
    struct round_reads *reads = &round->reads;
    while (reads->next < round->step.count && reads->status == KV_OK && reads->pending < COMMITS_MAX) {
        struct round_key *key = round_key_at(round, reads->next++);
        const struct cell *cell = &key->state.cell;
        if (!cell->now.changed || (!key->was_root && collection_kind_of(cell->now.value) == COLLECTION_NONE))
            continue;
        int rc = begin_commit(round, key);
        if (rc != KV_OK)
            round_note_failure(reads, cell->key, rc, rc == KV_E_CLOSED ? ROUND_STOPPING : kv_error_text(rc));
    }
    if (reads->pending == 0)
        (reads->status == KV_OK ? reads->then : fail_commits)(round);
}

void round_store_pages(struct round *round, void (*then)(struct round *round))
{
    list_each (it, &round->paged_writes) {
        write_of(it)->cell = NULL;
        write_of(it)->ticket = (struct page_ticket){0};
    }
    round_enter(round, ROUND_PAGING);
    round->ticket_count = 0;
    round->paging_bytes = 0;
    round->reads.next = 0;
    round->reads.status = KV_OK;
    round->reads.then = then;
    continue_commits(round);
}

void round_describe_tickets(const struct round *round, struct kv_txn_condition *conditions,
                            struct kv_txn_write *writes)
{
    list_each (it, &round->paged_writes) {
        struct page_ticket ticket = write_of(it)->ticket;
        struct kv_key key = {ticket.key.data, ticket.key.len};
        if (key.len == 0)
            continue;
        *conditions++ =
            (struct kv_txn_condition){.key = key, .test = KV_TXN_VERSION, .stamp = ticket.version};
        *writes++ = (struct kv_txn_write){.key = key, .remove = true};
    }
}

void round_report_roots(const struct round *round)
{
    list_each (it, &round->paged_writes) {
        const struct paged_write *w = write_of(it);
        if (w->cell)
            pager_note_write(round->all->pager, w->key, bytes_of(w->header, sizeof w->header));
    }
}

void round_free_pages(struct round *round)
{
    list_each_safe (it, &round->paged_writes) {
        page_commit_destroy(write_of(it)->commit);
        free(write_of(it));
    }
}
