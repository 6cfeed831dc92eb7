/* The version of all programs. kv.h defines the number, because applications need it too. */
#ifndef CMD_SHARED_VERSION_H
#define CMD_SHARED_VERSION_H

#include "kv.h"

#define GUREUM_VERSION               KV_VERSION
#define GUREUM_VERSION_TEXT(program) program " (Gureum) " GUREUM_VERSION

#endif
