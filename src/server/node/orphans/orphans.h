/* Reports to the collectors which collections may have orphaned pages (table.h). Only a node sees every delete, overwrite and
 * expiry, so without its reports a collector would have to read all roots to find a few.
 *
 * The table is kept in memory. After a restart, the node fills it by listing its own pages and reading their roots. That search
 * waits for the first request of a collector, so a store without pages never pays for it. Part of internal.h. */
#ifndef NODE_ORPHANS_H
#define NODE_ORPHANS_H

#include "base/buf.h"
#include "model/event.h"
#include "server/node/orphans/table.h"

struct node;

enum root_search_state { ROOT_SEARCH_DONE, ROOT_SEARCH_DUE, ROOT_SEARCH_RUNNING };

struct root_search {
    enum root_search_state state;
    uint64_t after_token;
    struct buf after_key;
    bool has_listed_all;
    struct buf unread; /* A stack of keys, each followed by its size in 32 bits. */
};

struct orphans {
    struct orphan_table table;
    struct root_search search;
};

void orphans_init(struct node *n); /* It needs the restored feature gates. */
void orphans_deinit(struct node *n);

/* Takes each row on its way into the store. */
void orphans_note(struct node *n, struct bytes key, const struct row *row, struct bytes payload);

/* Takes each MSG_RANGE for pages, and returns whether it has answered the message. */
bool orphans_range(struct node *n, struct endpoint from, const struct message *m);

/* EV_STORE_PAGE and EV_STORE_READ of ID_ORPHANS. */
void orphans_stored(struct node *n, const struct event *in);

#endif
