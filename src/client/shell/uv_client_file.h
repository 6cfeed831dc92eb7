/* Opens a handle with the addresses and the identity of a client file (`gureum grant`). */
#ifndef CLIENT_UV_CLIENT_FILE_H
#define CLIENT_UV_CLIENT_FILE_H

#include "kv.h"

/* As kv_open. uv_keys.c defines the function, so it is NULL in a program that links libkv instead of libkvkeys. */
int kv_open_client_file(struct uv_loop_s *loop, const struct kv_options *options, const char *path,
                        struct kv **out) __attribute__((weak));

#endif
