/* Counts what each kind of operation costs on a simulated cluster without faults. scripts/costs/main.py runs this program under
 * callgrind, which counts the instructions of each call of measured_operations.
 *
 * Every message takes the same time and the disks take almost none, so the latency of an operation gives its round trips. */
#include <math.h>
#include <stdio.h>

#include "base/assert.h"
#include "client/session/session.h"
#include "sim/world/kv.h"

#define NODES       5u
#define KEYS        40u
#define VALUE_BYTES 100u
#define ONE_WAY_US  UINT64_C(50)
#define DRAIN_US    (20 * ONE_WAY_US) /* Late replicas and the release of locks follow the reply. */
#define SETTLE_US   UINT64_C(4000000) /* Reservations and the one-round path of a key have ended by then. */
#define WARM_UPS    10u /* After so many passes, every set of replicas has its private primaries. */
#define PENDING     1   /* No status is positive. */

enum action { GET, PUT, DELETE, INCREMENT, COUNTER_ADD, READ_TWO, WRITE_TWO };

static const struct kind {
    const char *name;
    enum action operation;
    uint32_t flags;
    enum { MANY_KEYS, ABSENT_KEYS, ONE_KEY, IN_SESSION, IN_SERIES } usage;
} KINDS[] = {
    {"get", GET, 0, MANY_KEYS},
    {"get of an absent key", GET, 0, ABSENT_KEYS},
    {"get, coordinated by a node", GET, KV_THROUGH_NODE, MANY_KEYS},
    {"get in a session", GET, 0, IN_SESSION},
    {"strict get", GET, KV_STRICT, MANY_KEYS},
    {"put", PUT, 0, MANY_KEYS},
    {"put, coordinated by a node", PUT, KV_THROUGH_NODE, MANY_KEYS},
    {"strict put", PUT, KV_STRICT, MANY_KEYS},
    {"delete", DELETE, 0, MANY_KEYS},
    {"conditional write", INCREMENT, 0, MANY_KEYS},
    {"conditional write, repeated within 2 s", INCREMENT, 0, ONE_KEY},
    {"addition to a CRDT counter", COUNTER_ADD, 0, MANY_KEYS},
    {"transaction that reads two keys", READ_TWO, 0, MANY_KEYS},
    {"transaction that writes two keys", WRITE_TWO, 0, MANY_KEYS},
    {"the same, with a private primary", WRITE_TWO, 0, IN_SERIES},
};

struct meter {
    const struct kind *kind;
    struct sim *sim;
    struct sim_kv *kv;
    struct kv_session *session;
    uint8_t value[VALUE_BYTES];
    int status;
    struct counts {
        uint64_t messages, sequential_messages, synced_writes;
    } counts;
};

static void count_event(const struct sim_event *e, void *counts)
{
    struct counts *c = counts;
    c->messages += e->type == SIM_MESSAGE_SENT && message_class(e->message->type) == CLASS_REQUEST;
    c->synced_writes += e->type == SIM_ROW_WRITING || e->type == SIM_STATE_STORED;
}

static void on_result(const struct kv_result *result, void *status)
{
    *(int *)status = result->status;
}

static void on_causal(const struct kv_causal_result *result, void *status)
{
    on_result(&result->result, status);
}

static void on_txn(const struct kv_txn_result *result, void *status)
{
    *(int *)status = result->status;
}

static bool has_ended(struct sim *s, void *status)
{
    (void)s;
    return *(const int *)status != PENDING;
}

static void submit(struct meter *m, enum action operation, const struct kv_key keys[2])
{
    static const struct kv_update increment = {.what = KV_ADD, .number = 1};
    static const struct kv_causal_op addition = {.action = KV_COUNTER_ADD, .amount = 1};
    const struct kv_request request = {.flags = m->kind->flags};
    const struct kv_txn_write writes[] = {{.key = keys[0], .value = m->value, .value_len = VALUE_BYTES},
                                          {.key = keys[1], .value = m->value, .value_len = VALUE_BYTES}};
    const struct kv_txn read_two = {.reads = keys, .read_count = 2},
                        write_two = {.writes = writes, .write_count = 2};
    struct client_order order = {.key = bytes_of(keys->data, keys->len),
                                 .request = &request,
                                 .session = m->session,
                                 .callback.result = on_result,
                                 .arg = &m->status};
    switch (operation) {
    case GET: order.op = CLIENT_GET; break;
    case DELETE: order.op = CLIENT_DEL; break;
    case PUT:
        order.op = CLIENT_PUT;
        order.value = bytes_of(m->value, VALUE_BYTES);
        break;
    case INCREMENT:
        order.op = CLIENT_UPDATE;
        order.update = &increment;
        break;
    case COUNTER_ADD:
        order = client_causal_order(order.key, &addition, &request, on_causal, &m->status);
        break;
    case READ_TWO:
    case WRITE_TWO:
        order = (struct client_order){.op = CLIENT_TXN,
                                      .txn = operation == READ_TWO ? &read_two : &write_two,
                                      .callback.txn = on_txn,
                                      .arg = &m->status};
        break;
    }
    m->status = PENDING;
    int status = sim_kv_submit(m->kv, &order);
    KV_ASSERT(status == KV_OK);
}

/* Applies the operation to `count` keys, one at a time. */
static void perform(struct meter *m, enum action operation, uint32_t first, uint32_t count)
{
    for (uint32_t i = first; i < first + count; i++) {
        char names[2][24];
        (void)snprintf(names[0], sizeof *names, "first/%06u", m->kind->usage == ONE_KEY ? 0 : i);
        (void)snprintf(names[1], sizeof *names, "other/%06u", i);
        uint64_t began_us = sim_now_us(m->sim);
        submit(m, operation, (struct kv_key[]){{names[0], strlen(names[0])}, {names[1], strlen(names[1])}});
        (void)sim_run_until(m->sim, has_ended, &m->status, SETTLE_US);
        KV_ASSERT(m->status == (m->kind->usage == ABSENT_KEYS ? KV_E_NOT_FOUND : KV_OK));
        m->counts.sequential_messages += (sim_now_us(m->sim) - began_us) / ONE_WAY_US;
    }
    sim_run(m->sim, DRAIN_US);
}

__attribute__((noinline)) void measured_operations(struct meter *m)
{
    m->counts = (struct counts){0};
    perform(m, m->kind->operation, 0, KEYS);
}

static enum action operation_that_creates_keys(const struct kind *kind)
{
    switch (kind->operation) {
    case GET: return kind->usage == ABSENT_KEYS ? GET : PUT;
    case DELETE: return PUT;
    case READ_TWO: return WRITE_TWO;
    default: return kind->operation;
    }
}

/* Rounding removes the periodic work of clocks, which falls into some runs by chance. */
static double per_operation(uint64_t count)
{
    return round((double)count / KEYS);
}

static void measure(const struct kind *kind)
{
    struct meter m = {.kind = kind};
    m.sim = sim_create(&(struct sim_config){.seed = 1,
                                            .nodes = NODES,
                                            .partitions = 16,
                                            .delay_min_us = ONE_WAY_US,
                                            .delay_max_us = ONE_WAY_US,
                                            .disk_min_us = 1,
                                            .disk_max_us = 1,
                                            .repair_round_us = UINT64_MAX,
                                            .check_steps = UINT32_MAX,
                                            .observer = {count_event, &m.counts}});
    int status = kind->usage == IN_SESSION ? session_open(bytes_str(KV_SESSION_NEW), &m.session) : KV_OK;
    for (uint32_t node = 1; status == KV_OK && node <= NODES; node++)
        status = sim_start(m.sim, node);
    KV_ASSERT(status == KV_OK);
    for (uint32_t i = 0; i < VALUE_BYTES; i++)
        m.value[i] = (uint8_t)prng_u64(sim_prng(m.sim));
    sim_run(m.sim, SETTLE_US);
    m.kv = sim_kv_create(m.sim);
    if (kind->operation == WRITE_TWO && kind->usage != IN_SERIES)
        sim_kv_set_waits(m.kv); /* Such a handle has no private primaries. */
    perform(&m, operation_that_creates_keys(kind), 0, KEYS + KEYS / 4);
    sim_run(m.sim, SETTLE_US);
    perform(&m, kind->operation, KEYS,
            KEYS / 4); /* The first operations after a pause renew the clock and the promises. */
    for (uint32_t i = 0; kind->usage == IN_SERIES && i < WARM_UPS; i++)
        perform(&m, kind->operation, (2 + i) * KEYS, KEYS);
    measured_operations(&m);
    printf("%s\t%u\t%g\t%g\t%g\n", kind->name, KEYS, per_operation(m.counts.messages),
           per_operation(m.counts.sequential_messages) / 2, per_operation(m.counts.synced_writes));
    sim_kv_destroy(m.kv);
    if (m.session)
        session_unref(m.session);
    sim_destroy(m.sim);
}

int main(void)
{
    for (size_t i = 0; i < sizeof KINDS / sizeof *KINDS; i++)
        measure(&KINDS[i]);
    return 0;
}
