/* Visits the pages that a root reaches, as a part of a task. */
#ifndef COLLECTION_PAGER_WALK_H
#define COLLECTION_PAGER_WALK_H

#include "collection/pager/page_set.h"
#include "collection/pager/task.h"

/* The user sets the fields up to `uses_cache`. Every page that is reached gets a record in `pages`. */
struct walk {
    struct task *task;
    struct page_set *pages;
    bool (*wants)(const struct walk *walk, const struct page_record *record); /* NULL: all pages are read. */
    /* `page` is empty if it is missing. Its children have their records by now. */
    void (*visit)(struct walk *walk, struct page_record *record, struct bytes page);
    bool uses_cache;

    struct buf key;
    struct list queue;
};

void page_walk_begin(struct walk *walk, struct bytes root);
bool page_walk_advance(
    struct walk *walk); /* True: the walk is complete, and the task has no request pending. */
void page_walk_deinit(struct walk *walk);

/* Takes over a task that has missed a page, and fails it: with KV_E_CORRUPT if the page is lost, and otherwise with KV_E_STALE. */
void diagnosis_begin(struct task *task, struct bytes key, const struct page_id *id);
void diagnosis_destroy(struct diagnosis *d);

void task_fail_as_lost(struct task *task);

#endif
