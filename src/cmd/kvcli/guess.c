/* See guess.h. */
#include "cmd/kvcli/guess.h"

#include <string.h>
#include <strings.h>

#include "app/keys.h"
#include "cmd/kvcli/line.h"

/* ---- Commands ---- */

static const char *meant_command(const char *word)
{
    /* SET is the command of Redis here, because kvcli's own `set` would have been found. */
    static const struct {
        const char *word, *command;
    } SYNONYMS[] = {{"delete", "del"}, {"remove", "del"}, {"rm", "del"},    {"set", "put"},
                    {"incr", "add"},   {"keys", "scan"},  {"list", "scan"}, {"ls", "scan"}};
    const char *similar = NULL;
    for (size_t i = 0; i < sizeof SYNONYMS / sizeof *SYNONYMS; i++)
        if (strcasecmp(word, SYNONYMS[i].word) == 0)
            return SYNONYMS[i].command;
    for (const struct cli_command *c = CLI_COMMANDS; c->name; c++) {
        if (strcasecmp(word, c->name) == 0 || (c->alias && strcasecmp(word, c->alias) == 0))
            return c->name;
        if (!similar && line_is_typo(word, c->name))
            similar = c->name;
    }
    return similar;
}

int guess_command(const struct cli *cli, const char *word)
{
    const char *meant = meant_command(word);
    return meant ? cli_usage(cli, "unknown command '%s'; did you mean '%s'?", word, meant)
                 : cli_usage(cli, "unknown command '%s'", word);
}

/* ---- Nodes ---- */

struct via_choice {
    const char *typed, *chosen;
};

static void on_ring(const struct kv_ring *ring, void *arg)
{
    struct via_choice *via = arg;
    for (uint32_t i = 0; ring->status == KV_OK && i < ring->count; i++)
        if (strcmp(ring->members[i].name, via->typed) == 0)
            via->chosen = via->typed;
}

const char *guess_via(const struct cli *cli, char name[NAME_MAX_BYTES + 1])
{
    if (!cli->via || cli->via[strspn(cli->via, "0123456789")] || strlen(cli->via) >= NAME_MAX_BYTES)
        return cli->via;
    (void)snprintf(name, NAME_MAX_BYTES + 1, "n%s", cli->via);
    struct via_choice via = {cli->via, name};
    struct kv_options options = {.nodes = cli_options(cli).nodes};
    struct kv *kv = NULL;
    if (keys_connect(&options, &kv) != KV_OK)
        return cli->via; /* The command will fail in the same way, and report it. */
    if (kv_ring(kv, &(struct kv_request){.timeout_ms = cli->timeout_ms}, on_ring, &via) == KV_OK)
        kv_wait(kv);
    kv_disconnect(kv);
    return via.chosen;
}
