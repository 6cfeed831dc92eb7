/* The ids of /follow events. An id holds a position in a feed, encrypted with a key that never leaves the process. A feed
 * may cover more keys than a user may read, so plain positions would reveal how often those other keys change. */
#ifndef GATE_HTTP_EVENT_ID_H
#define GATE_HTTP_EVENT_ID_H

#include <gnutls/crypto.h>
#include <stdint.h>

#define EVENT_ID_CHARS 32u

struct event_ids {
    gnutls_cipher_hd_t cipher;
    uint32_t nonce; /* Makes two ids of the same position differ. */
};

struct event_position {
    uint32_t feed;
    uint64_t serial;
};

bool event_ids_init(struct event_ids *ids);
void event_ids_deinit(struct event_ids *ids);

void event_id_write(struct event_ids *ids, struct event_position at, char out[EVENT_ID_CHARS + 1]);

/* Returns false if the text is malformed. The id of another gateway yields a random position, which no feed has. */
bool event_id_read(struct event_ids *ids, const char *text, struct event_position *out);

#endif
