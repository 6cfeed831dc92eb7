/* Fault orders (MSG_FAULT): carried out by the shell, never seen by the core; refused without --lab. */
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>

#include "kv_error.h"
#include "server/shell/shell.h"

/* A cut link is listed as one rule for each member behind it, so that gateways treat it like any other network partition. */
static uint32_t list_rules(struct shell *s, struct msg_fault rules[FAULT_RULES_MAX])
{
    const struct ring_value *ring = node_ring_value(s->node);
    uint32_t count = s->faults.count;
    memcpy(rules, s->faults.rules, count * sizeof *rules);
    for (uint32_t i = 0; ring && i < ring->member_count && count < FAULT_RULES_MAX; i++)
        if (wan_is_cut(s, ring->members[i].id))
            rules[count++] =
                (struct msg_fault){.kind = FAULT_DROP, .from = ring->members[i].id, .percent = 100};
    return count;
}

void lab_order(struct shell *s, struct conn *c, const struct message *m)
{
    struct message reply = {.type = MSG_FAULT_REPLY,
                            .id = m->id,
                            .cluster = node_cluster_hash(s->node),
                            .fault_reply = {.status = KV_E_NOT_PERMITTED}};
    struct msg_fault rules[FAULT_RULES_MAX];
    if (s->options.lab) {
        s->faults.self = node_self(s->node);
        reply.fault_reply.status = faults_order(&s->faults, &m->fault);
        reply.fault_reply.count = list_rules(s, rules);
        reply.fault_reply.rules = rules;
        storage_slow_disk(s->storage, s->faults.slow_disk_ms);
        if (m->fault.kind != FAULT_LIST)
            shell_log(s, LOG_INFO, "event=fault_order kind=%u from=%u percent=%u amount=%u status=%s",
                      m->fault.kind, m->fault.from, m->fault.percent, m->fault.amount,
                      kv_error_word(reply.fault_reply.status));
    }
    conn_send(c, &reply);
}

/* If the write fails, cluster.sh advises starting a removed node, which then learns of its removal. */
void lab_note_admission(struct shell *s)
{
    if (!s->options.lab_data || s->admission_noted || !node_self(s->node))
        return;
    char path[PATH_MAX];
    s->admission_noted = true;
    (void)snprintf(path, sizeof path, "%s/ADMITTED", s->options.lab_data);
    FILE *file = fopen(path, "we");
    if (!file)
        return;
    (void)fprintf(file, "%" PRIu64 "\n", node_ring_value(s->node)->epoch);
    (void)fclose(file);
}
