/* Handles as the programs open them: with the TLS credentials of keys_dir(), if any, and at the nodes of $KV_NODES only to
 * the cluster that $KV_CLUSTER names. They have the settings of locality.h. */
#ifndef CMD_SHARED_KEYS_H
#define CMD_SHARED_KEYS_H

#include "kv.h"

/* As kv_open and kv_connect. */
int keys_open(struct uv_loop_s *loop, const struct kv_options *options, struct kv **out);
int keys_connect(const struct kv_options *options, struct kv **out);

/* Whether this thread's latest attempt to load the TLS credentials has failed. */
bool keys_unusable(void);

/* The TLS credentials: $KV_TLS_DIR, or else $KV_KEYS, or else $KV_CLIENT_FILE. NULL if all are unset or empty. */
const char *keys_dir(void);

/* $KV_CLIENT_FILE, or NULL. A handle whose options name no nodes takes them from this file. */
const char *keys_client_file(void);

/* Sets both variables, for --tls-dir. */
void keys_set(const char *dir);

#endif
