/* A blocking, pipelined RESP2 connection to the Redis server that is being imported.
 *
 * Replies are read piece by piece, so a value that is too large is skipped without being held in memory. The first failure
 * is kept in `failure`, and all later calls do nothing, so a caller needs to check only once per pipeline. */
#ifndef CMD_KVCLI_IMPORT_SOURCE_H
#define CMD_KVCLI_IMPORT_SOURCE_H

#include "app/resp_reply.h"
#include "base/buf.h"
#include "cmd/kvcli/import/url.h"

struct source_address {
    char host[256];
    uint16_t port;
};

/* Why an import has ended early. */
struct import_failure {
    int exit_status; /* EXIT_OK if nothing has failed. */
    char text[700];
};

struct source {
    struct source_address address;
    struct import_failure *failure;
    uint32_t timeout_ms;
    int fd;
    struct tls_client *tls;
    struct buf out;
    size_t in_at, in_len;
    uint8_t in[65536];
};

/* The errors that an import acts on. Redis has no error codes, so source_read classifies the text. */
enum source_error {
    SOURCE_OTHER,
    SOURCE_NOT_READY, /* It concerns the whole server and will pass. */
    SOURCE_NEEDS_PASSWORD,
    SOURCE_HAS_NO_PASSWORD,
    SOURCE_WRONG_TYPE,
    SOURCE_NO_SUCH_KEY,
    SOURCE_NO_SUCH_GROUP,
    SOURCE_OUT_OF_RANGE,
    SOURCE_UNKNOWN_COMMAND,
};

/* The head of a reply. The bytes of a string and the elements of an array follow, and the caller must read or skip them. */
struct source_reply {
    enum resp_type type; /* RESP_NONE after a failure. */
    enum source_error error;
    int64_t number; /* An integer, or the length of a string or an array. */
    char text[200]; /* A status or an error, in printable characters. */
};

/* Connects and logs in. Call source_disconnect even if that fails. */
void source_connect(struct source *s, const struct redis_url *url, struct source_address address,
                    uint32_t timeout_ms, struct import_failure *failure);
void source_disconnect(struct source *s);

bool source_is_ok(const struct source *s);
void source_fail(struct source *s, int exit_status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Fails the connection because of a reply to `command` that the caller cannot use. */
void source_reject(struct source *s, const char *command, const struct source_reply *reply);

/* Queue a command: source_begin is followed by one source_word for each word. The next read sends the queue. */
void source_begin(struct source *s, size_t words);
void source_word(struct source *s, struct bytes word);

/* Queues the space-separated words of `before`, then `key` unless its data is NULL, and then the words of `after`. */
void source_send(struct source *s, const char *before, struct bytes key, const char *after);

struct source_reply source_read(struct source *s);

/* Sends a command without a key, and reads the head of its reply. */
struct source_reply source_call(struct source *s, const char *command);

/* Appends the bytes of the string that `head` announces. */
void source_read_string(struct source *s, const struct source_reply *head, struct buf *to);

/* Discards whatever follows `head`, and returns the total length of its strings. */
size_t source_skip(struct source *s, const struct source_reply *head);

#endif
