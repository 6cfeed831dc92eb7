/* The lines "NAME = VALUE" at the top of a client file, and in the authority's record of its cluster. */
#ifndef TLS_SETTINGS_H
#define TLS_SETTINGS_H

#include "base/bytes.h"

#define CLIENT_FILE_MAX_BYTES (4u << 20)

/* Returns the value of the first line with this name, without the spaces around it. It is empty if there is none. */
struct bytes settings_find(const char *text, const char *name);

#endif
