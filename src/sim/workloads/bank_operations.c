/* The operations of the bank workload, and the recording of their results.
 *
 * A value is the number of the operation that wrote it, and a balance. An absent account has the balance 0. */
#include <stdio.h>
#include <stdlib.h>

#include "sim/workloads/bank_state.h"

#define VALUE_BYTES      20u
#define LONG_KEY         (BANK_FIRST_DUTY + 1)
#define LONG_VALUE_BYTES 600u /* Long enough to be compressed. */
#define ITEM_TURN_US     UINT64_C(4000000)

/* A transaction under construction. */
struct draft {
    struct bank_client *client;
    struct kv_txn txn;
    struct kv_key reads[BANK_KEYS];
    struct kv_txn_write writes[BANK_KEYS];
    char values[2 * BANK_KEYS][LONG_VALUE_BYTES];
    uint32_t keys; /* One bit for each. */
};

static uint32_t draw(const struct bank_client *c, uint32_t below)
{
    return (uint32_t)prng_below(&c->bank->sim->prng, below);
}

static unsigned client_number(const struct bank_client *c)
{
    return (unsigned)(c - c->bank->clients) + 1;
}

static struct serial_op *op_of(const struct bank_client *c)
{
    return &c->bank->ops[c->op - 1];
}

static struct kv_key key_of(uint32_t key)
{
    return (struct kv_key){bank_keys[key], strlen(bank_keys[key])};
}

/* Values. */

static size_t value_bytes(uint32_t key)
{
    return key == LONG_KEY ? LONG_VALUE_BYTES : VALUE_BYTES;
}

static void format_value(uint32_t key, uint32_t writer, int32_t balance, char out[LONG_VALUE_BYTES])
{
    memset(out, '.', value_bytes(key));
    int len = snprintf(out, VALUE_BYTES, "%u %d", writer % 10000000, balance % 100000000);
    out[len] = '.';
}

/* An empty value stands for an absent key. */
static struct bank_value parse_value(struct bank *b, uint32_t key, const void *data, size_t len)
{
    char text[VALUE_BYTES + 1] = "", again[LONG_VALUE_BYTES], *end;
    struct bank_value value = {.writer = SERIAL_ABSENT};
    if (len == 0)
        return value;
    memcpy(text, data, len < VALUE_BYTES ? len : VALUE_BYTES);
    value.writer = (uint32_t)strtoul(text, &end, 10);
    value.balance = (int32_t)strtol(end, NULL, 10);
    format_value(key, value.writer, value.balance, again);
    if (value.writer > 0 && value.writer <= b->op_count && len == value_bytes(key) &&
        memcmp(data, again, len) == 0)
        return value;
    bank_violated(b, "isolated", key, 0, "a client got %zu bytes for %s that no client has written", len,
                  bank_keys[key]);
    return (struct bank_value){.writer = SERIAL_ABSENT};
}

/* Recording. */

static void begin_operation(struct bank_client *c, bool recorded)
{
    struct bank *b = c->bank;
    c->busy = true;
    c->op = recorded ? ++b->op_count : 0;
    b->counts.pending++;
    observe_name(b->sim, sim_kv_party(c->kv), PLAN_SHARED, client_number(c), c->op);
    if (!recorded)
        return;
    b->ops = sim_must(realloc(b->ops, b->op_count * sizeof *b->ops));
    b->atomic = sim_must(realloc(b->atomic, b->op_count * sizeof *b->atomic));
    b->parties = sim_must(realloc(b->parties, b->op_count * sizeof *b->parties));
    b->parties[c->op - 1] = sim_kv_party(c->kv);
    *op_of(c) = (struct serial_op){.start_us = b->sim->now_us};
    b->atomic[c->op - 1] = false;
    b->judged_count += !b->excused;
}

static void end_operation(struct bank_client *c, const struct serial_op *result, int status,
                          const char *message)
{
    struct bank *b = c->bank;
    struct sim *s = b->sim;
    bool answered = status == KV_OK || status == KV_E_NOT_FOUND || status == KV_E_CONDITION;
    sim_note(s, c->op, (uint64_t)(int64_t)status);
    sim_say(s, 0, "bank client %u: operation %u ends: %s", client_number(c), c->op, message);
    if (s->served.watching && !answered)
        bank_violated(b, "served", 0, c->op, "operation %u failed although there was no fault: %s", c->op,
                      message);
    if (result && !b->excused) {
        *op_of(c) = *result;
        op_of(c)->end_us = s->now_us;
    }
    bank_operation_ended(c, answered);
}

/* A plain read may see a conditional write that is never decided, but no write of a transaction before its commit. */
static void glimpse(struct bank *b, uint32_t key, const void *data, size_t len)
{
    uint32_t writer = parse_value(b, key, data, len).writer;
    if (writer == SERIAL_ABSENT || b->excused || !b->atomic[writer - 1])
        return;
    struct serial_op *op = &b->ops[writer - 1];
    if (op->writes[key] == SERIAL_NO_WRITE)
        bank_violated(b, "isolated", key, writer,
                      "a plain read or a watcher saw the aborted operation %u in %s", writer, bank_keys[key]);
    op->glimpsed_us = op->glimpsed_us ? op->glimpsed_us : b->sim->now_us;
}

static uint32_t take_entry(struct bank_client *c, const struct kv_txn_entry *e)
{
    uint32_t key = bank_key_number(bytes_of(e->key.data, e->key.len));
    KV_ASSERT(key < BANK_KEYS && e->found == (e->value_len > 0));
    c->seen[key] = parse_value(c->bank, key, e->value, e->value_len);
    c->seen[key].stamp = e->stamp;
    sim_say(c->bank->sim, 0, "bank client %u: operation %u sees %s of operation %d, version %llx",
            client_number(c), c->op, bank_keys[key], (int)c->seen[key].writer,
            (unsigned long long)e->stamp.hlc);
    return key;
}

static void take_commit(struct bank_client *c, const struct kv_txn_result *r, struct serial_op *op)
{
    uint32_t accounts = 0;
    int64_t total = 0;
    for (uint32_t i = 0; i < r->read_count; i++) {
        uint32_t key = take_entry(c, &r->reads[i]);
        if (op->reads[key] && op->reads[key] != c->seen[key].writer)
            bank_violated(c->bank, "serial", key, c->op,
                          "operation %u read a value of %s that its condition excludes", c->op,
                          bank_keys[key]);
        op->reads[key] = c->seen[key].writer;
        accounts += key < BANK_ACCOUNTS;
        total += key < BANK_ACCOUNTS ? c->seen[key].balance : 0;
    }
    if (accounts == BANK_ACCOUNTS && total != 0)
        bank_violated(c->bank, "serial", 0, c->op,
                      "operation %u read balances that add up to %lld instead of 0", c->op, (long long)total);
    c->bank->sim->tally.counts[TALLY_TXN_COMMIT]++;
}

/* An aborted transaction counts as a read of the key whose condition failed. Recovery may give a value a new version, so a
 * condition on a version may fail although the value is the same. */
static void take_abort(struct bank_client *c, const struct kv_txn_result *r, struct serial_op *op)
{
    const struct kv_txn_condition *failed = &c->conditions[r->failed];
    uint32_t key = take_entry(c, &r->actual);
    bool by_version = failed->test == KV_TXN_VERSION || failed->test == KV_TXN_STILL_ABSENT;
    bool holds = failed->test == KV_TXN_PRESENT ? r->actual.found : op->reads[key] == c->seen[key].writer;
    if (by_version)
        holds = holds && failed->stamp.hlc == r->actual.stamp.hlc &&
                failed->stamp.origin == r->actual.stamp.origin;
    if (holds || failed->key.data != bank_keys[key])
        bank_violated(c->bank, "serial", key, c->op, "operation %u was aborted by a condition that holds",
                      c->op);
    if (op->glimpsed_us)
        bank_violated(c->bank, "isolated", key, c->op,
                      "operation %u was aborted, but a plain read saw its value", c->op);
    *op = (struct serial_op){.start_us = op->start_us};
    op->reads[key] = c->seen[key].writer;
    c->plan = BANK_NO_PLAN;
}

static void on_txn(const struct kv_txn_result *r, void *client)
{
    struct bank_client *c = client;
    struct serial_op op = *op_of(c);
    if (r->outcome == KV_TXN_COMMITTED)
        take_commit(c, r, &op);
    else if (r->outcome == KV_TXN_ABORTED)
        take_abort(c, r, &op);
    op.outcome = r->outcome == KV_TXN_UNKNOWN       ? SERIAL_UNKNOWN
                 : r->outcome == KV_TXN_NOT_APPLIED ? SERIAL_NOT_APPLIED
                                                    : SERIAL_DONE;
    c->bank->sim->tally.counts[TALLY_TXN_RESTART] += r->attempts > 1;
    end_operation(c, &op, r->status, r->message);
}

/* Transactions. */

static void draft_begin(struct draft *d, struct bank_client *c)
{
    begin_operation(c, true);
    d->client = c;
    d->keys = 0;
    d->txn = (struct kv_txn){.conditions = c->conditions, .reads = d->reads, .writes = d->writes};
}

static void draft_read(struct draft *d, uint32_t key)
{
    d->keys |= 1u << key;
    d->reads[d->txn.read_count++] = key_of(key);
}

static struct kv_txn_condition *draft_condition(struct draft *d, uint32_t key, enum kv_txn_test test)
{
    struct kv_txn_condition *condition = &d->client->conditions[d->txn.condition_count++];
    d->keys |= 1u << key;
    *condition = (struct kv_txn_condition){.key = key_of(key), .test = test};
    if (test == KV_TXN_ABSENT)
        op_of(d->client)->reads[key] = SERIAL_ABSENT;
    return condition;
}

static void draft_unchanged(struct draft *d, uint32_t key)
{
    const struct bank_value *seen = &d->client->seen[key];
    bool found = seen->writer != SERIAL_ABSENT;
    struct kv_txn_condition *condition = draft_condition(d, key, KV_TXN_VALUE);
    op_of(d->client)->reads[key] = seen->writer;
    if (found && draw(d->client, 4) == 0) {
        format_value(key, seen->writer, seen->balance, d->values[BANK_KEYS + key]);
        condition->value = d->values[BANK_KEYS + key];
        condition->value_len = value_bytes(key);
    } else {
        *condition = kv_txn_unchanged(
            &(struct kv_txn_entry){.key = key_of(key), .found = found, .stamp = seen->stamp});
    }
}

static void draft_write(struct draft *d, uint32_t key, enum serial_write kind, int32_t balance)
{
    struct bank_client *c = d->client;
    struct serial_op *op = op_of(c);
    if (kind == SERIAL_PUT_TTL && op->ttl_us == 0)
        op->ttl_us = 1000 * sim_between(c->bank->sim, 50, 3000);
    op->writes[key] = (uint8_t)kind;
    format_value(key, c->op, balance, d->values[key]);
    d->keys |= 1u << key;
    d->writes[d->txn.write_count++] =
        (struct kv_txn_write){.key = key_of(key),
                              .remove = kind == SERIAL_DELETE,
                              .value = d->values[key],
                              .value_len = value_bytes(key),
                              .ttl_ms = kind == SERIAL_PUT_TTL        ? op->ttl_us / 1000
                                        : kind == SERIAL_PUT_KEEP_TTL ? KV_TTL_KEEP
                                                                      : 0};
}

static void draft_any_write(struct draft *d, uint32_t key)
{
    static const uint8_t OF_ITEMS[] = {SERIAL_PUT,    SERIAL_PUT,    SERIAL_PUT_TTL, SERIAL_PUT_KEEP_TTL,
                                       SERIAL_DELETE, SERIAL_DELETE, SERIAL_DELETE};
    draft_write(d, key, key >= BANK_FIRST_ITEM ? OF_ITEMS[draw(d->client, sizeof OF_ITEMS)] : SERIAL_PUT, 0);
}

static void draft_submit(struct draft *d)
{
    struct bank_client *c = d->client;
    struct kv_request request = {0};
    uint32_t written = 0;
    if (c->bank->faulty && draw(c, 6) == 0) /* The deadline may pass in any phase. */
        request.timeout_ms = 1u << draw(c, 11);
    for (uint32_t key = 0; key < BANK_KEYS; key++)
        written |= op_of(c)->writes[key] ? 1u << key : 0;
    c->bank->atomic[c->op - 1] = __builtin_popcount(d->keys) > 1;
    sim_say(c->bank->sim, 0,
            "bank client %u: operation %u is a transaction on the keys %03x that writes %03x",
            client_number(c), c->op, d->keys, written);
    struct client_order order = {
        .op = CLIENT_TXN, .txn = &d->txn, .request = &request, .callback.txn = on_txn, .arg = c};
    KV_ASSERT(sim_kv_submit(c->kv, &order) == KV_OK);
}

static void read_keys(struct bank_client *c, uint32_t keys, enum bank_plan plan)
{
    struct draft d;
    draft_begin(&d, c);
    memset(c->seen, 0, sizeof c->seen);
    c->plan = plan;
    for (uint32_t key = 0; key < BANK_KEYS; key++)
        if (keys >> key & 1)
            draft_read(&d, key);
    draft_submit(&d);
}

static void commit_plan(struct bank_client *c)
{
    struct draft d;
    uint32_t keys[BANK_KEYS], count = 0;
    draft_begin(&d, c);
    for (uint32_t key = 0; key < BANK_KEYS; key++) {
        if (c->seen[key].writer) {
            draft_unchanged(&d, key);
            keys[count++] = key;
        }
    }
    KV_ASSERT(count > 0);
    int32_t amount = 1 + (int32_t)draw(c, 9);
    for (uint32_t i = 0; i < count && c->plan == BANK_TRANSFER; i++)
        draft_write(&d, keys[i], SERIAL_PUT,
                    c->seen[keys[i]].balance + (i ? amount : amount * (1 - (int32_t)count)));
    if (c->plan == BANK_GUARDED_WRITE)
        draft_any_write(&d, keys[draw(c, count)]);
    c->plan = BANK_NO_PLAN;
    draft_submit(&d);
}

/* Returns a duty or one of the two items whose turn it is. */
static uint32_t draw_other_key(const struct bank_client *c)
{
    uint32_t pairs = (BANK_KEYS - BANK_FIRST_ITEM) / 2;
    uint32_t turn = (uint32_t)(c->bank->sim->now_us / ITEM_TURN_US % pairs), dice = draw(c, 4);
    return dice < 2 ? BANK_FIRST_DUTY + dice : BANK_FIRST_ITEM + 2 * turn + dice - 2;
}

static uint32_t draw_keys(const struct bank_client *c, bool accounts)
{
    uint32_t keys = 0;
    for (uint32_t left = 2 + draw(c, 3); left > 0; left--)
        keys |= 1u << (accounts ? draw(c, BANK_ACCOUNTS) : draw_other_key(c));
    return keys;
}

/* The checker learns which value satisfied KV_TXN_PRESENT from a read of the same key. */
static void write_blindly(struct bank_client *c)
{
    struct draft d;
    uint32_t keys = draw_keys(c, false);
    keys |= draw(c, 4) ? 0 : 1u << draw(c, BANK_ACCOUNTS);
    draft_begin(&d, c);
    for (uint32_t key = 0; key < BANK_KEYS; key++) {
        uint32_t dice = keys >> key & 1 ? 1 + draw(c, 10) : 0;
        if (dice == 1 || dice == 2)
            draft_condition(&d, key, dice == 1 && key >= BANK_FIRST_ITEM ? KV_TXN_ABSENT : KV_TXN_PRESENT);
        if (dice > 0 && dice < 7)
            draft_read(&d, key);
        if (dice > 0 && dice != 3 && dice != 4 && key >= BANK_ACCOUNTS)
            draft_any_write(&d, key);
    }
    draft_submit(&d);
}

void bank_begin_audit(struct bank_client *c)
{
    read_keys(c, (1u << BANK_KEYS) - 1, BANK_NO_PLAN);
}

void bank_begin_hot_write(struct bank_client *c)
{
    struct draft d;
    draft_begin(&d, c);
    for (uint32_t key = BANK_FIRST_DUTY; key < BANK_FIRST_ITEM; key++) {
        draft_read(&d, key);
        draft_write(&d, key, SERIAL_PUT, 0);
    }
    draft_read(&d, draw(c, BANK_ACCOUNTS));
    draft_submit(&d);
}

/* Operations on one key. */

static void on_single(const struct kv_result *r, void *client)
{
    struct bank_client *c = client;
    struct serial_op op = *op_of(c);
    bool answered = r->status == KV_OK || (r->status == KV_E_NOT_FOUND && r->proven);
    op.outcome = answered ? SERIAL_DONE : r->unknown ? SERIAL_UNKNOWN : SERIAL_NOT_APPLIED;
    if (answered)
        op.reads[c->key] = parse_value(c->bank, c->key, r->value, r->value_len).writer;
    sim_say(c->bank->sim, 0, "bank client %u: operation %u sees %s of operation %d", client_number(c), c->op,
            bank_keys[c->key], (int)op.reads[c->key]);
    end_operation(c, &op, r->status, r->message);
}

static void on_plain(const struct kv_result *r, void *client)
{
    struct bank_client *c = client;
    glimpse(c->bank, c->key, r->value, r->value_len);
    end_operation(c, NULL, r->status, r->message);
}

static void on_page(const struct kv_scan_page *page, void *client)
{
    struct bank_client *c = client;
    for (uint32_t i = 0; i < page->count; i++) {
        const struct kv_scan_entry *e = &page->entries[i];
        uint32_t key = bank_key_number(bytes_of(e->key, e->key_len));
        KV_ASSERT(key < BANK_KEYS);
        if (e->value_len != value_bytes(key))
            bank_violated(c->bank, "isolated", key, 0,
                          "a scan lists %s with %u bytes, which no client has written", bank_keys[key],
                          e->value_len);
    }
    end_operation(c, NULL, page->status, page->message);
}

void bank_on_event(const struct kv_event *e, void *bank)
{
    uint32_t key = bank_key_number(bytes_of(e->key, e->key_len));
    if (e->kind != KV_EVENT_PUT)
        return;
    KV_ASSERT(key < BANK_KEYS);
    if (e->value_len == 0)
        bank_violated(bank, "isolated", key, 0, "a watcher got an empty value for %s", bank_keys[key]);
    glimpse(bank, key, e->value, e->value_len);
}

static void submit_single(struct bank_client *c, uint32_t key, struct client_order order)
{
    c->key = key;
    order.key = bytes_str(order.op == CLIENT_SCAN ? BANK_PREFIX : bank_keys[key]);
    order.arg = c;
    KV_ASSERT(sim_kv_submit(c->kv, &order) == KV_OK);
}

static void swap_value(struct bank_client *c)
{
    char value[LONG_VALUE_BYTES];
    uint32_t key = draw_other_key(c);
    bool removes = key >= BANK_FIRST_ITEM && draw(c, 2);
    begin_operation(c, true);
    op_of(c)->writes[key] = removes ? SERIAL_DELETE : SERIAL_PUT;
    format_value(key, c->op, 0, value);
    submit_single(c, key,
                  (struct client_order){
                      .op = CLIENT_UPDATE,
                      .update = &(struct kv_update){.what = removes ? KV_REMOVE : KV_SET, .before = true},
                      .value = bytes_of(value, removes ? 0 : value_bytes(key)),
                      .callback.result = on_single});
}

static void get_value(struct bank_client *c, bool strict)
{
    uint32_t key = draw(c, 2) ? draw(c, BANK_ACCOUNTS) : draw_other_key(c);
    struct kv_request request = {.flags = strict ? KV_STRICT : 0, .r = !strict && draw(c, 2)};
    request.flags |= draw(c, 3) ? 0 : KV_THROUGH_NODE;
    begin_operation(c, strict);
    submit_single(c, key,
                  (struct client_order){.op = CLIENT_GET,
                                        .request = &request,
                                        .callback.result = strict ? on_single : on_plain});
}

void bank_begin_any(struct bank_client *c)
{
    uint32_t dice = draw(c, 20), accounts = (1u << BANK_ACCOUNTS) - 1;
    if (c->plan) {
        commit_plan(c);
    } else if (dice < 4) {
        read_keys(c, draw_keys(c, true), BANK_TRANSFER);
    } else if (dice < 7) {
        read_keys(c, draw_keys(c, false), BANK_GUARDED_WRITE);
    } else if (dice < 10) {
        read_keys(c, accounts | (draw(c, 2) ? draw_keys(c, false) : 0), BANK_NO_PLAN);
    } else if (dice < 14) {
        write_blindly(c);
    } else if (dice < 15) {
        swap_value(c);
    } else if (dice < 19) {
        get_value(c, dice < 17);
    } else {
        begin_operation(c, false);
        submit_single(c, 0, (struct client_order){.op = CLIENT_SCAN, .callback.scan = on_page});
    }
}
