/* The writer of RESP frames, for the gateway's replies and for the commands that kvcli sends to Redis. */
#ifndef APP_RESP_WRITE_H
#define APP_RESP_WRITE_H

#include "base/buf.h"

#define RESP_DOUBLE_BYTES 32U

/* Appends a line such as "*3\r\n". Both functions return KV_OK or KV_E_NO_MEMORY. */
int resp_write_head(struct buf *to, char kind, int64_t number);
int resp_write_string(struct buf *to, struct bytes string);

/* Returns text from which Redis reads the same number, also for the infinities. */
const char *resp_print_double(double number, char text[RESP_DOUBLE_BYTES]);

#endif
