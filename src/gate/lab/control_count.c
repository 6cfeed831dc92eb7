/* See control_count.h. */
#include "gate/lab/control_count.h"

#include <stdio.h>
#include <string.h>

#define POLL_MS 400u /* A little less than the interval of a page's requests. */

static void on_stats(const struct kv_stats *stats, void *arg)
{
    struct control_sample *sample = arg;
    *sample = (struct control_sample){0};
    for (uint32_t i = 0; stats->status == KV_OK && i < stats->count; i++)
        if (strcmp(stats->stats[i].name, "control_messages_out") == 0)
            sample->messages = stats->stats[i].value;
}

void control_count_poll(struct control_count *count, struct kv *kv, const struct lab_state *lab,
                        uint64_t now_ms)
{
    if (now_ms < count->next_poll_ms)
        return;
    count->next_poll_ms = now_ms + POLL_MS;
    for (uint32_t i = 0; i < lab->count && lab->nodes[i].number <= LAB_NODES_MAX; i++) {
        struct control_sample *sample = &count->nodes[lab->nodes[i].number];
        char address[32];
        (void)snprintf(address, sizeof address, "127.0.0.1:%u", lab->base + lab->nodes[i].number);
        /* A failed poll would warn the handle of a fault that its requests are meant to discover. */
        if (lab->nodes[i].is != LAB_RUNS || lab->cut[0])
            sample->messages = 0;
        else if (!sample->pending)
            sample->pending = kv_stats(kv, &(struct kv_request){.via = address}, on_stats, sample) == KV_OK;
    }
}

json_t *control_count_json(const struct control_count *count)
{
    json_t *counts = json_object();
    for (uint32_t number = 1; number <= LAB_NODES_MAX; number++) {
        char name[16];
        if (!count->nodes[number].messages)
            continue;
        (void)snprintf(name, sizeof name, "n%u", number);
        json_object_set_new(counts, name, json_integer((json_int_t)count->nodes[number].messages));
    }
    return counts;
}
