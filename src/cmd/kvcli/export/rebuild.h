/* The commands that rebuild one value in Redis. They replace whatever the key holds there. An expiry is a Unix time in
 * milliseconds, or 0. It is sent as a time, so it stays right if the commands are saved and sent later. */
#ifndef CMD_KVCLI_EXPORT_REBUILD_H
#define CMD_KVCLI_EXPORT_REBUILD_H

#include "cmd/kvcli/export/command_pipe.h"
#include "kv_causal.h"

void rebuild_string(struct command_pipe *p, struct bytes key, struct bytes value, uint64_t expires_ms);
void rebuild_set(struct command_pipe *p, struct bytes key, const struct kv_bytes *members, size_t count);

/* Takes the inline form and the expiry of its row, and omits the fields that have expired by `now_ms`. Returns false, and writes
 * nothing, if the collection cannot be read. */
bool rebuild_collection(struct command_pipe *p, struct bytes key, struct bytes value, uint64_t expires_ms,
                        uint64_t now_ms);

#endif
