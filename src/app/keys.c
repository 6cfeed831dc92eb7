#include "app/keys.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "app/locality.h"
#include "kv_keys.h"

static _Thread_local bool unusable;

bool keys_unusable(void)
{
    return unusable;
}

const char *keys_dir(void)
{
    const char *dir = getenv("KV_TLS_DIR");
    if (!dir || !*dir)
        dir = getenv("KV_KEYS");
    return dir && *dir ? dir : NULL;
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

static int use(struct kv *kv, const struct kv_options *options)
{
    static bool warned;
    const char *dir = keys_dir(), *alias = getenv("KV_KEYS");
    if (dir && alias && *alias && strcmp(dir, alias) != 0 && !warned) {
        warned = true;
        fprintf(stderr, "%s: warning: KV_TLS_DIR and KV_KEYS differ; using KV_TLS_DIR (%s)\n",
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
static struct kv_options with_cluster(const struct kv_options *options)
{
    struct kv_options o = *options;
    const char *nodes = getenv("KV_NODES"), *cluster = getenv("KV_CLUSTER");
    if (!o.cluster && o.nodes && nodes && strcmp(o.nodes, nodes) == 0 && cluster && *cluster)
        o.cluster = cluster;
    return o;
}

int keys_open(struct uv_loop_s *loop, const struct kv_options *options, struct kv **out)
{
    const struct kv_options o = with_cluster(options);
    int rc = kv_open(loop, &o, out);
    if (rc == KV_OK && (rc = use(*out, &o)) != KV_OK)
        kv_close(*out, NULL, NULL);
    return rc;
}

int keys_connect(const struct kv_options *options, struct kv **out)
{
    const struct kv_options o = with_cluster(options);
    int rc = kv_connect(&o, out);
    if (rc == KV_OK && (rc = use(*out, &o)) != KV_OK) {
        kv_disconnect(*out);
        *out = NULL;
    }
    return rc;
}

void keys_set(const char *dir)
{
    (void)setenv("KV_TLS_DIR", dir, 1);
    (void)setenv("KV_KEYS", dir, 1);
}
