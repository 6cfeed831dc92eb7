/* Files of credentials, which are read and replaced as a whole. Both functions return 0 or an errno value. */
#ifndef TLS_WHOLE_FILE_H
#define TLS_WHOLE_FILE_H

#include <sys/types.h>

#include "base/buf.h"

/* Replaces the content of `out`, and puts a NUL behind it. EFBIG: the file has more than `max_bytes`. */
int whole_file_read(const char *path, size_t max_bytes, struct buf *out);

/* A reader sees the old content or the new one, also after a power failure. */
int whole_file_replace(const char *path, struct bytes content, mode_t mode);

#endif
