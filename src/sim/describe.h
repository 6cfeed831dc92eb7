/* Describes messages and rows in the words of a textbook. All functions are pure, and append to `out`. */
#ifndef SIM_DESCRIBE_H
#define SIM_DESCRIBE_H

#include "base/buf.h"
#include "model/message.h"

struct kv_causal_op;

enum message_topic {
    TOPIC_DATA,       /* reads and writes of single keys */
    TOPIC_SCAN,       /* scans and watches */
    TOPIC_REPAIR,     /* anti-entropy, streaming and tombstone garbage collection */
    TOPIC_MEMBERSHIP, /* failure detection and gossip */
    TOPIC_RING,       /* Paxos, and the ring that it decides */
    TOPIC_CONNECTION, /* handshakes and administration */
};

enum message_topic message_topic(enum message_type type);

/* The key of a request; empty for other messages. A reply has no key, but repeats the `id` of its request. */
struct bytes message_key(const struct message *m);

/* The row that a message carries, with its version and value; NULL if it carries none. */
const struct row *message_row(const struct message *m);

/* Optional names for the text. By default, a version reads "t=1250" (its timestamp in ms of virtual time, followed by
 * "(counter N)" if its logical counter is above 1), and the member with id 3 reads "n3". */
struct describe_names {
    void (*version)(struct stamp stamp, struct buf *out, void *arg);
    void (*member)(uint32_t id, struct buf *out, void *arg);
    void *arg;
};

/* `names` may be NULL. Examples: `write "a" t=1250`, `ack`, `has tombstone t=900`, `prepare ballot 2.n1`. */
void describe_message(const struct message *m, const struct describe_names *names, struct buf *out);
void describe_row(const struct row *row, const struct describe_names *names, struct buf *out);
void describe_gossip(const struct gossip *gossip, const struct describe_names *names, struct buf *out);
void describe_ring(const struct ring_value *ring, struct buf *out);
void describe_timestamp(struct stamp stamp, struct buf *out);

/* The values of a mergeable row and its version vector, with member ids as actors: `{"a" "b"} [1:2 3:1]`. */
void describe_state(const struct row *row, struct buf *out);
void describe_causal_op(const struct kv_causal_op *op, struct buf *out);

/* A value in quotes. Long values are shortened, and unprintable bytes become '?'. */
void describe_value(struct bytes value, struct buf *out);

/* An error code, for example "timeout" or "disk full". */
const char *describe_status(int status);

/* The result of a whole operation. KV_E_TIMEOUT reads "no quorum", because a coordinator also returns that code at once
 * when some replicas have stored a write and the others have refused it. */
const char *describe_outcome(int status);

/* printf for text of the simulator, which treats a lack of memory as fatal. */
void text_printf(struct buf *out, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
