/* SHA-1, as a name for what is known anyway: not against those who look for two texts with one name. */
#ifndef TLS_DIGEST_H
#define TLS_DIGEST_H

#include "base/bytes.h"

#define DIGEST_BYTES 20u

int digest_of(struct bytes text, uint8_t out[DIGEST_BYTES]); /* KV_E_NO_MEMORY */

#endif
