#include "app/locality.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "app/exit.h"
#include "app/flag.h"
#include "model/addr.h"

#define NAME_RULE "1 to %u letters, digits, '-', '_' or '.'"

static struct kv_locality settings;

error_t locality_parse(int key, const char *arg, struct argp_state *state)
{
    switch (key) {
    case LOCALITY_KEY_DATACENTER:
        if (!name_ok(arg)) {
            argp_error(state, "--datacenter '%s': expected " NAME_RULE, arg, NAME_MAX_BYTES);
            return EINVAL;
        }
        free((char *)settings.datacenter); /* The command line overrides a configuration file. */
        settings.datacenter = flag_keep(arg);
        return 0;
    case LOCALITY_KEY_LOCAL_QUORUM: settings.local_quorum = true; return 0;
    case LOCALITY_KEY_ALLOW_REMOTE: settings.allow_remote = true; return 0;
    default: return ARGP_ERR_UNKNOWN;
    }
}

static bool is_switched_on(const char *variable)
{
    const char *value = getenv(variable);
    if (!value || !*value || strcmp(value, "0") == 0)
        return false;
    if (strcmp(value, "1") == 0)
        return true;
    fprintf(stderr, "%s: %s is '%s'; expected 1 or 0\n", program_invocation_short_name, variable, value);
    exit(EXIT_USAGE);
}

const struct kv_locality *locality_settings(void)
{
    const char *name = getenv("KV_DATACENTER");
    if (!settings.datacenter && name && *name) {
        if (!name_ok(name)) {
            fprintf(stderr, "%s: KV_DATACENTER is '%s'; expected " NAME_RULE "\n",
                    program_invocation_short_name, name, NAME_MAX_BYTES);
            exit(EXIT_USAGE);
        }
        settings.datacenter = flag_keep(name);
    }
    settings.local_quorum |= is_switched_on("KV_LOCAL_QUORUM");
    settings.allow_remote |= is_switched_on("KV_ALLOW_REMOTE");
    return settings.datacenter || settings.local_quorum || settings.allow_remote ? &settings : NULL;
}
