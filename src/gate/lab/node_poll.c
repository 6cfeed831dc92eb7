/* See node_poll.h. */
#include "gate/lab/node_poll.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "app/keys.h"
#include "gate/lab/lookups.h"
#include "report/words.h"

#define POLL_MS    400u /* A little less than the interval of a page's requests. */
#define TIMEOUT_MS 1000u

struct polled_node {
    json_t *answers; /* NULL until the node is first asked. */
    struct node_poll *poll;
    uint32_t id; /* 0 until a view has named the node. */
    uint32_t pending;
    bool
        is_home; /* Of the watched name. The temporary replicas that remain for a while after a failure are not shown. */
};

struct node_poll {
    struct gate *gate;
    const char *addresses;
    struct kv *kv; /* NULL until the first poll. */
    uint64_t next_ms;
    struct polled_node nodes[LAB_NODES_MAX + 1]; /* Indexed by the node's number. */
};

/* Takes the reference to `answer`, which is NULL if there is none. */
static void note(struct polled_node *node, const char *name, json_t *answer)
{
    node->pending--;
    if (answer)
        json_object_set_new(node->answers, name, answer);
    else
        json_object_del(node->answers, name);
}

static bool counts_sent_control_messages(const char *stat)
{
    const char *last = strrchr(stat, '_');
    return strncmp(stat, "control_", strlen("control_")) == 0 && strcmp(last, "_out") == 0 &&
           !strstr(stat, "_bytes_");
}

static void on_stats(const struct kv_stats *stats, void *arg)
{
    struct polled_node *node = arg;
    json_t *sent = stats->status == KV_OK ? json_object() : NULL;
    for (uint32_t i = 0; sent && i < stats->count; i++)
        if (counts_sent_control_messages(stats->stats[i].name))
            json_object_set_new(sent, stats->stats[i].name, json_integer((json_int_t)stats->stats[i].value));
    json_object_set_new(node->answers, "at", json_integer((json_int_t)(uv_hrtime() / 1000)));
    note(node, "sent", sent);
}

static void note_id(struct node_poll *poll, const struct kv_member *member)
{
    unsigned long number = member->name[0] == 'n' ? strtoul(member->name + 1, NULL, 10) : 0;
    if (number >= 1 && number <= LAB_NODES_MAX)
        poll->nodes[number].id = member->id;
}

static void on_status(const struct kv_status *status, void *arg)
{
    const struct polled_node *node = arg;
    json_t *sees = status->status == KV_OK ? json_object() : NULL;
    for (uint32_t i = 0; sees && i < status->count; i++) {
        json_object_set_new(sees, status->members[i].name, json_string(state_word(status->members[i].state)));
        note_id(node->poll, &status->members[i]);
    }
    note(arg, "sees", sees);
}

static void add_fault(json_t *faults, const struct node_poll *poll, const struct kv_fault *rule)
{
    if (rule->kind == KV_FAULT_DISK || rule->kind == KV_FAULT_SKEW) {
        json_array_append_new(faults, json_pack("{s:s}", "effect", "local"));
        return;
    }
    const char *effect = rule->kind == KV_FAULT_DROP && rule->percent == 100 ? "broken" : "lossy";
    if (!rule->from)
        json_array_append_new(faults, json_pack("{s:s}", "effect", effect));
    for (uint32_t number = 1; rule->from && number <= LAB_NODES_MAX; number++)
        if (poll->nodes[number].id == rule->from)
            json_array_append_new(
                faults, json_pack("{s:s, s:o}", "effect", effect, "from", json_sprintf("n%u", number)));
}

static void on_faults(const struct kv_faults *answer, void *arg)
{
    const struct polled_node *node = arg;
    json_t *faults = answer->status == KV_OK ? json_array() : NULL;
    for (uint32_t i = 0; faults && i < answer->count; i++)
        add_fault(faults, node->poll, &answer->rules[i]);
    note(arg, "faults", faults);
}

static void on_replica(const struct kv_result *result, void *arg)
{
    const struct polled_node *node = arg;
    uint32_t octet = node->is_home && result->status == KV_OK
                         ? lookup_parse(bytes_of(result->value, result->value_len)).octet
                         : 0;
    note(arg, "octet", octet ? json_integer(octet) : NULL);
}

static void on_where(const struct kv_where *where, void *arg)
{
    struct node_poll *poll = arg;
    for (uint32_t number = 1; where->status == KV_OK && number <= LAB_NODES_MAX; number++) {
        char name[16];
        (void)snprintf(name, sizeof name, "n%u", number);
        poll->nodes[number].is_home = false;
        for (uint32_t i = 0; i < where->home_count; i++)
            poll->nodes[number].is_home |= strcmp(where->homes[i], name) == 0;
    }
}

static void ask(struct kv *kv, struct polled_node *node, const char *address, const char *key, bool for_view)
{
    struct kv_request request = {.via = address, .timeout_ms = TIMEOUT_MS};
    node->pending += kv_stats(kv, &request, on_stats, node) == KV_OK;
    node->pending +=
        kv_fault(kv, &(struct kv_fault){.kind = KV_FAULT_LIST}, &request, on_faults, node) == KV_OK;
    if (for_view)
        node->pending += kv_status(kv, &request, on_status, node) == KV_OK;
    request.flags = KV_LOCAL;
    node->pending += kv_get(kv, key, strlen(key), &request, on_replica, node) == KV_OK;
}

static bool connect_once(struct node_poll *poll)
{
    if (poll->kv)
        return true;
    const struct kv_options options = {.nodes = poll->addresses, .cluster = poll->gate->o->cluster};
    if (keys_open(poll->gate->loop, &options, &poll->kv) != KV_OK)
        poll->kv = NULL;
    poll->gate->clients += poll->kv != NULL;
    return poll->kv != NULL;
}

void node_poll_run(struct node_poll *poll, const struct lab_state *lab, uint32_t hub)
{
    uint64_t now_ms = uv_now(poll->gate->loop);
    if (now_ms < poll->next_ms || !connect_once(poll))
        return;
    poll->next_ms = now_ms + POLL_MS;
    char key[LOOKUP_TEXT_BYTES];
    (void)lookup_key(LOOKUP_WATCHED, key);
    (void)kv_where(poll->kv, key, strlen(key), &(struct kv_request){.timeout_ms = TIMEOUT_MS}, on_where,
                   poll);
    for (uint32_t i = 0; i < lab->count && lab->nodes[i].number <= LAB_NODES_MAX; i++) {
        uint32_t number = lab->nodes[i].number;
        struct polled_node *node = &poll->nodes[number];
        char address[32];
        (void)snprintf(address, sizeof address, "127.0.0.1:%u", lab->base + number);
        node->poll = poll;
        if (!node->answers)
            node->answers = json_object();
        if (lab->nodes[i].is != LAB_RUNS)
            json_object_clear(node->answers);
        else if (!node->pending)
            ask(poll->kv, node, address, key, !hub || number == hub);
    }
}

json_t *node_poll_json(const struct node_poll *poll)
{
    json_t *nodes = json_object();
    for (uint32_t number = 1; number <= LAB_NODES_MAX; number++) {
        char name[16];
        if (!poll->nodes[number].answers)
            continue;
        (void)snprintf(name, sizeof name, "n%u", number);
        json_t *node = json_copy(poll->nodes[number].answers);
        json_object_set_new(node, "home", json_boolean(poll->nodes[number].is_home));
        json_object_set_new(nodes, name, node);
    }
    return nodes;
}

struct node_poll *node_poll_create(struct gate *gate, const char *nodes)
{
    struct node_poll *poll = calloc(1, sizeof *poll);
    if (poll) {
        poll->gate = gate;
        poll->addresses = nodes;
    }
    return poll;
}

static void on_closed(void *gate)
{
    ((struct gate *)gate)->clients--;
}

void node_poll_close(struct node_poll *poll)
{
    poll->next_ms = UINT64_MAX;
    kv_close(poll->kv, on_closed, poll->gate);
}

void node_poll_destroy(struct node_poll *poll)
{
    for (uint32_t number = 0; poll && number <= LAB_NODES_MAX; number++)
        json_decref(poll->nodes[number].answers);
    free(poll);
}
