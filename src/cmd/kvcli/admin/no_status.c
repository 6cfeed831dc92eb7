/* See no_status.h. */
#include "cmd/kvcli/admin/no_status.h"

#include <stdlib.h>
#include <string.h>

#include "cmd/kvcli/suggest.h"
#include "app/locality.h"
#include "client/client.h"

#define PROBE_MS 1000U

struct hub_settings {
    char topology[16], name[32], address[64];
    char member[272]; /* The address of the member that has answered. */
    bool known;
};

int no_status_fail(struct no_status *failure, const struct cli *cli, const struct kv_status *s)
{
    const struct client_cause *cause = client_cause_of(s);
    if (s->status == KV_E_NO_NODE)
        failure->cause = cause->kind == CAUSE_NO_LOCAL_NODE ? NO_STATUS_NO_LOCAL_NODE : NO_STATUS_NO_NODE;
    if (cause->tls == TLS_FAILURE_PEER_EXPIRED)
        failure->cause = NO_STATUS_EXPIRED;
    if (cause->kind == CAUSE_HUB_UNREACHABLE)
        failure->cause = NO_STATUS_NO_HUB;
    return cli_fail_status(cli, s->status, s->message);
}

/* Only the hub reports a status, but the refusal of any other member describes the hub. */
static void on_refusal(const struct kv_status *s, void *arg)
{
    const struct client_cause *cause = client_cause_of(s);
    struct hub_settings *hub = arg;
    hub->known = cause->kind == CAUSE_NOT_THE_HUB;
    if (!hub->known)
        return;
    (void)snprintf(hub->topology, sizeof hub->topology, "%s", cause->topology);
    (void)snprintf(hub->name, sizeof hub->name, "%s", cause->hub_name);
    (void)snprintf(hub->address, sizeof hub->address, "%s", cause->hub_address);
}

static void ask_seeds(const struct cli *cli, const char *seeds, struct hub_settings *hub)
{
    char *list = strdup(seeds), *rest = list;
    while (rest && !hub->known) {
        struct kv_request request = {.timeout_ms = cli->timeout_ms ? cli->timeout_ms : PROBE_MS,
                                     .via = strsep(&rest, ",")};
        if (kv_status(cli->kv, &request, on_refusal, hub) == KV_OK)
            kv_wait(cli->kv);
        if (hub->known)
            (void)snprintf(hub->member, sizeof hub->member, "%s", request.via);
    }
    free(list);
}

static void advise_new_hub(const struct cli *cli)
{
    struct hub_settings hub = {
        .topology = "TOPOLOGY", .name = "NAME", .address = "HOST:PORT", .member = "MEMBER:PORT"};
    struct buf text = {0};
    ask_seeds(cli, cli_options(cli).nodes ? cli_options(cli).nodes : KV_NODES_DEFAULT, &hub);
    struct new_node node = {hub.name, hub.address, hub.address, getenv("KV_CLUSTER"), hub.topology, hub.name};
    (void)buf_printf(
        &text,
        "Start the hub %s with its data directory, at any address. If its disk is lost for good, start a new "
        "hub with an empty DIR. If the old hub had %s--datacenter, add the same to this command:\n  ",
        hub.name, node.cluster && *node.cluster ? "" : "--cluster or ");
    suggest_kvd(&node, &text);
    if (buf_printf(&text,
                   " --join %s\nIf the new hub has another address, give it to --listen above and to --nodes "
                   "below.\nThen " ADVICE_RUN "--nodes %s recover --plan",
                   hub.member, hub.address) == KV_OK)
        suggest_print(cli, "next: ", (const char *)text.data);
    buf_deinit(&text);
}

void no_status_advise(const struct no_status *failure, const struct cli *cli)
{
    const struct kv_locality *locality = locality_settings();
    if (failure->cause == NO_STATUS_NO_NODE)
        suggest_print(cli, "next: ",
                      locality && locality->datacenter
                          ? "Start the nodes. To ask a member of any data centre, " ADVICE_RUN
                            "--nodes HOST:PORT --allow-remote health"
                          : "Start the nodes. If a member runs at another address, " ADVICE_RUN
                            "--nodes HOST:PORT health");
    if (failure->cause == NO_STATUS_NO_LOCAL_NODE)
        suggest_print(cli, "next: ",
                      "Start the nodes of this data centre. To ask another data centre, " ADVICE_RUN
                      "--allow-remote health");
    if (failure->cause == NO_STATUS_EXPIRED)
        suggest_print(
            cli, "next: ", "If this machine's clock is right, renew the nodes' certificates. " RENEWAL_STEPS);
    if (failure->cause == NO_STATUS_NO_HUB && !cli->json)
        advise_new_hub(cli);
}
