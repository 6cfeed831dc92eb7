/* The commands that rebuild a stream and its consumer groups in Redis. No command can set a consumer's idle time, which restarts. */
#ifndef CMD_KVCLI_EXPORT_REBUILD_STREAM_H
#define CMD_KVCLI_EXPORT_REBUILD_STREAM_H

#include "cmd/kvcli/export/command_pipe.h"
#include "model/collection/collection.h"

/* The key must be absent in Redis. `stream` has just been opened, and is intact. */
void rebuild_stream(struct command_pipe *p, struct bytes key, struct collection stream);

#endif
