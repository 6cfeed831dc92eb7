/* Parts of error messages that libkv and the programs share. */
#ifndef BASE_FAILURE_H
#define BASE_FAILURE_H

#include <string.h>

#define FAILURE_MERGEABLE                                                                               \
    "the key is a causal key, or a counter or set that merges, so a write cannot depend on its value. " \
    "Read it, and then subtract that total, remove those members or write with that context "           \
    "(kvcli counter, set or put --causal; kvgate --crdt-prefix); nothing was changed"

/* The length, for "%.*s", of the part of one key's error message that gives the cause. The message may go on with "; nothing
 * was written" or the like, which is false of an operation that succeeded for other keys. */
static inline int failure_cause_len(const char *message)
{
    const char *claim = strstr(message, "; nothing was ");
    return (int)(claim ? (size_t)(claim - message) : strlen(message));
}

#endif
