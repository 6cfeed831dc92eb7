/* Protects paged collections from clients whose HELLO lacks `large`, which would copy a root without its pages. For such a
 * client, the collection is a value that is too large to read, but can be deleted, replaced or given a TTL.
 *
 * Its watches still receive roots. They look like collections of an unknown kind, and the client cannot write them. */
#ifndef NODE_PAGED_H
#define NODE_PAGED_H

#include "model/message.h"

struct inbound;
struct node;

bool paged_is_hidden_from(const struct inbound *c);

/* Returns KV_E_TOO_LARGE if the row is a root or a page that this sender may not write. */
int paged_check_write(const struct inbound *c, struct bytes key, const struct row *row);

/* The same for any request. It also makes a write fail whose result would have to be withheld. */
int paged_check_request(const struct inbound *c, struct msg_request *q);

/* Turns an answer into a refusal if it has a root that the connection must not receive. */
void paged_withhold_root(const struct node *n, uint64_t conn, struct message *answer);

#endif
