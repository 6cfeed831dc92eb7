/* Large payloads that the outputs of several subscribers refer to, instead of holding a copy each.
 *
 * A shared payload counts once against --memory. Closing one subscriber may not free it, so shared payloads take only a part
 * of that memory. Beyond that part, subscribers get copies, and those that do not read are closed for them. */
#ifndef GATE_PUBSUB_PAYLOADS_H
#define GATE_PUBSUB_PAYLOADS_H

#include <uv.h>

#include "base/blob.h"
#include "base/list.h"

#define PAYLOAD_SHARED_MIN_BYTES (16u << 10)

struct gate;

struct shared_payloads {
    struct gate *gate;
    struct list all;
    size_t bytes;
    uv_timer_t timer;
};

void payloads_init(struct shared_payloads *s, struct gate *g);
void payloads_deinit(struct shared_payloads *s);

/* Returns a copy of the payload, or NULL if there is no room. Take a reference before control returns to the event loop. */
struct blob *payloads_share(struct shared_payloads *s, struct bytes payload);

#endif
