/* Recognises a Redis snapshot, which kvcli cannot read, so that a command can say how to import it. */
#ifndef CMD_KVCLI_IMPORT_RDB_H
#define CMD_KVCLI_IMPORT_RDB_H

#include "base/bytes.h"

#define RDB_ADVICE                                                                                      \
    "this is a Redis snapshot (an RDB file). Serve it with 'redis-server --bind 127.0.0.1 --port 6390 " \
    "--save \"\" --dir DIRECTORY --dbfilename FILE', and then run 'kvcli import redis://127.0.0.1:6390'"

bool rdb_begins(struct bytes start);

/* Neither function consumes input, so a pipe is never recognised. */
bool rdb_is_open_file(int fd);
bool rdb_is_file(const char *path);

#endif
