#include "app/keys.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "app/locality.h"
#include "kv_keys.h"

#define WARN_AGAIN_S 3600

static _Thread_local bool unusable;
static bool chosen; /* An option has named the credentials. */

bool keys_unusable(void)
{
    return unusable;
}

const char *keys_client_file(void)
{
    const char *file = getenv("KV_CLIENT_FILE");
    return file && *file ? file : NULL;
}

const char *keys_dir(void)
{
    const char *dir = getenv("KV_TLS_DIR");
    if (!dir || !*dir)
        dir = getenv("KV_KEYS");
    return dir && *dir ? dir : keys_client_file();
}

/* libkv reports this through the log of a handle. A program whose first handle has no log warns on standard error instead. */
static void warn_of_missing_list(const struct kv_options *options)
{
    static bool looked;
    const char *list = getenv("KV_TLS_CRL");
    if (!list || !*list || looked)
        return;
    looked = true;
    if (!options->log && access(list, F_OK) != 0 && errno == ENOENT)
        fprintf(stderr, "%s: warning: the revocation list %s does not exist; check KV_TLS_CRL\n",
                program_invocation_short_name, list);
}

/* The log of a handle that has none. A job that nobody watches must still say that its certificate is about to expire. */
static void warn_of_expiry(const char *line, void *arg)
{
    static const char EVENT[] = "event=keys_end ";
    static _Atomic time_t warned_s; /* A program may open many handles. */
    (void)arg;
    if (strncmp(line, EVENT, strlen(EVENT)) != 0 || time(NULL) - warned_s < WARN_AGAIN_S)
        return;
    warned_s = time(NULL);
    fprintf(stderr, "%s: warning: %s\n", program_invocation_short_name, line + strlen(EVENT));
}

static int use(struct kv *kv, const struct kv_options *options)
{
    static bool warned;
    const char *dir = keys_dir(), *alias = getenv("KV_KEYS");
    if (dir && alias && *alias && strcmp(dir, alias) != 0 && !warned) {
        warned = true;
        fprintf(stderr, "%s: warning: KV_TLS_DIR and KV_KEYS differ; using KV_TLS_DIR (%s)\n",
                program_invocation_short_name, dir);
    }
    if (keys_client_file() && strcmp(dir, keys_client_file()) != 0 && !warned && !chosen) {
        warned = true;
        fprintf(
            stderr,
            "%s: warning: using the identity in %s, because KV_TLS_DIR and KV_KEYS override KV_CLIENT_FILE\n",
            program_invocation_short_name, dir);
    }
    if (dir)
        warn_of_missing_list(options);
    const struct kv_locality *locality = locality_settings();
    int rc = locality ? kv_use_datacenter(kv, locality) : KV_OK;
    if (rc == KV_OK && dir) {
        rc = kv_use_keys(kv, dir);
        unusable = rc != KV_OK;
    }
    return rc;
}

/* The ports of $KV_NODES may have passed to somebody else's cluster since a terminal was told of them. */
static struct kv_options with_defaults(const struct kv_options *options)
{
    struct kv_options o = *options;
    const char *nodes = getenv("KV_NODES"), *cluster = getenv("KV_CLUSTER");
    if (!o.cluster && o.nodes && nodes && strcmp(o.nodes, nodes) == 0 && cluster && *cluster)
        o.cluster = cluster;
    o.log = o.log ? o.log : warn_of_expiry;
    return o;
}

int keys_open(struct uv_loop_s *loop, const struct kv_options *options, struct kv **out)
{
    const struct kv_options o = with_defaults(options);
    int rc = kv_open(loop, &o, out);
    unusable = rc != KV_OK && !o.nodes && keys_client_file();
    if (rc == KV_OK && (rc = use(*out, options)) != KV_OK)
        kv_close(*out, NULL, NULL);
    return rc;
}

int keys_connect(const struct kv_options *options, struct kv **out)
{
    const struct kv_options o = with_defaults(options);
    int rc = kv_connect(&o, out);
    unusable = rc != KV_OK && !o.nodes && keys_client_file();
    if (rc == KV_OK && (rc = use(*out, options)) != KV_OK) {
        kv_disconnect(*out);
        *out = NULL;
    }
    return rc;
}

void keys_set(const char *dir)
{
    chosen = true;
    (void)setenv("KV_TLS_DIR", dir, 1);
    (void)setenv("KV_KEYS", dir, 1);
}
