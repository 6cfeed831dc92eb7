/* A table of what is known about pages, by collection and id. */
#ifndef COLLECTION_PAGER_PAGE_SET_H
#define COLLECTION_PAGER_PAGE_SET_H

#include "base/blob.h"
#include "base/list.h"
#include "base/map.h"
#include "collection/page.h"

enum page_state { PAGE_NOTED, PAGE_MISSING, PAGE_COPIED };

struct page_record {
    struct map_link chain;
    struct list link;   /* In the set's `records`. */
    struct list queued; /* In a queue of the set's user. */
    uint64_t hash;
    struct blob *page; /* NULL: its bytes are not kept. */
    uint32_t walk;     /* The latest walk that has reached the page. */
    enum page_state state;
    bool is_leaf;
    bool is_counted; /* Towards the limit of a view. */
    struct page_id id;
    union {
        struct page_id copy;     /* In a commit. */
        struct request *request; /* Among the fetches in flight. */
        struct bytes key;        /* In a view. */
    };
};

struct page_set {
    struct map by_hash;
    struct list records; /* The oldest comes first. */
    size_t bytes;        /* The memory of the records that keep a page. */
    uint32_t walks;
};

void page_set_init(struct page_set *set);
void page_set_clear(struct page_set *set);

struct page_record *page_set_find(const struct page_set *set, struct bytes key, const struct page_id *id);

/* Finds or adds the record. Returns NULL without memory. */
struct page_record *page_set_note(struct page_set *set, struct bytes key, const struct page_id *id);
int page_set_keep(struct page_set *set, struct page_record *record, struct bytes page);
void page_set_remove(struct page_set *set, struct page_record *record);

/* Takes the first record off a queue, or returns NULL. */
struct page_record *page_queue_pop(struct list *queue);
void page_queue_clear(struct list *queue);

#endif
