/* Error messages of operations on many keys. */
#ifndef BASE_FAILURE_H
#define BASE_FAILURE_H

#include <string.h>

/* The length, for "%.*s", of the part of one key's error message that gives the cause. The message may go on with "; nothing
 * was written" or the like, which is false of an operation that succeeded for other keys. */
static inline int failure_cause_len(const char *message)
{
    const char *claim = strstr(message, "; nothing was ");
    return (int)(claim ? (size_t)(claim - message) : strlen(message));
}

#endif
