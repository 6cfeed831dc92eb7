/* The operations of the paged workload. A change or a copy takes the steps of a gateway: read, compute, commit and write. */
#include "collection/items.h"
#include "collection/pager/collector.h"
#include "sim/workloads/paged_state.h"

#define ATTEMPTS_MAX 4U
#define NAME_BYTES   16U

static void read_source(struct paged_client *c);

static struct kv_key key_of(struct bytes key)
{
    return (struct kv_key){key.data, key.len};
}

static void must(int status)
{
    KV_ASSERT(status == KV_OK);
}

static void end_attempt(struct paged_client *c, int status)
{
    bool repeats = status == KV_E_CONDITION || status == KV_E_STALE || status == KV_E_TIMEOUT;
    if (repeats && ++c->attempts < ATTEMPTS_MAX)
        read_source(c);
    else
        paged_operation_ended(c, status);
}

/* ---- commit and write ---- */

static void on_written(const struct kv_txn_result *result, void *client)
{
    struct paged_client *c = client;
    if (result->status == KV_OK)
        pager_note_write(c->pager, paged_key(c->target), page_commit_value(c->commit));
    end_attempt(c, result->status);
}

static void write_root(struct paged_client *c)
{
    struct page_ticket ticket = page_commit_ticket(c->commit);
    struct bytes value = page_commit_value(c->commit);
    struct kv_stamp version = c->prelock.hlc && !ticket.key.len ? c->prelock : c->rows[c->source].version;
    struct kv_key source = key_of(paged_key(c->source));
    struct kv_txn_condition conditions[2] = {
        {.key = source, .test = version.hlc ? KV_TXN_VERSION : KV_TXN_ABSENT, .stamp = version}};
    struct kv_txn_write writes[3] = {{.key = key_of(paged_key(c->target)),
                                      .remove = value.len == 0,
                                      .value = value.data,
                                      .value_len = value.len,
                                      .ttl_ms = value.len && paged_one_in(c->paged, 4) ? KV_TTL_KEEP : 0}};
    struct kv_txn txn = {.conditions = conditions, .condition_count = 1, .writes = writes, .write_count = 1};
    if (c->verb == PAGED_RENAME)
        writes[txn.write_count++] = (struct kv_txn_write){.key = source, .remove = true};
    if (ticket.key.len) {
        conditions[txn.condition_count++] = (struct kv_txn_condition){
            .key = key_of(ticket.key), .test = KV_TXN_VERSION, .stamp = ticket.version};
        writes[txn.write_count++] = (struct kv_txn_write){.key = key_of(ticket.key), .remove = true};
    }
    uint32_t flags = KV_PAGED | KV_TXN_PUBLISH | (c->prelock.hlc ? KV_TXN_CLAIM : 0U);
    paged_submit(c,
                 &(struct pager_order){
                     .op = PAGER_TXN, .txn = &txn, .request.flags = flags, .on_txn = on_written, .arg = c});
}

static void on_committed(int status, const char *message, void *client)
{
    (void)message;
    if (status == KV_OK)
        write_root(client);
    else
        end_attempt(client, status);
}

/* ---- compute ---- */

static void set_item(struct paged_client *c, struct items *items, uint64_t field, uint8_t value)
{
    uint8_t name[NAME_BYTES];
    memset(name, 'a' + (int)field, sizeof name);
    struct collection_item item = {.name = bytes_of(name, sizeof name), .value = bytes_of(&value, 1)};
    if (items->kind == COLLECTION_SORTED)
        item.score = value;
    if (value)
        items_put(items, item);
    else
        items_remove(items, item.name);
    c->intended.values[field] = value;
}

/* Makes the same random changes to `stored` and to its reference. Half of the copies change nothing, so the others copy a draft. */
static int compute(struct paged_client *c, struct bytes stored)
{
    struct arena arena;
    struct prng prng;
    arena_init(&arena, SIZE_MAX / 2);
    prng_init(&prng, c->seed);
    struct items items = {.arena = &arena, .kind = c->paged->kind, .pages = page_view_source(c->view)};
    uint64_t count = stored.len ? prng_below(&prng, 2) * 2 + (c->verb == PAGED_CHANGE)
                                : 1 + prng_below(&prng, PAGED_FIELDS);
    if (stored.len)
        must(items_read(&items, stored));
    c->intended = paged_contents_of(c->paged, stored);
    for (uint64_t i = 0; i < count; i++) {
        uint8_t value =
            stored.len && prng_below(&prng, 3) == 0 ? 0 : (uint8_t)(1 + prng_below(&prng, UINT8_MAX));
        set_item(c, &items, prng_below(&prng, PAGED_FIELDS), value);
    }
    buf_clear(&c->value);
    int rc = items.count ? items_write(&items, &c->value) : items_status(&items);
    arena_deinit(&arena);
    return rc;
}

static void change(int status, const char *message, void *client)
{
    (void)message;
    struct paged_client *c = client;
    const struct paged_row *row = &c->rows[c->source];
    int rc = status == KV_OK ? compute(c, buf_bytes(&row->value)) : status;
    struct page_change next = {paged_key(c->target), buf_bytes(&c->value),
                               c->verb == PAGED_CHANGE ? row->version : (struct kv_stamp){0},
                               c->paged->policy};
    if (rc == KV_E_AGAIN)
        must(page_view_fetch(c->view, change, c));
    else if (rc == KV_OK)
        must(page_commit_run(c->commit, &next, on_committed, c));
    else
        end_attempt(c, rc);
}

/* ---- read ---- */

static void on_backup(struct pager_result *result, void *client)
{
    struct paged_client *c = client;
    if (result->status == KV_OK)
        paged_check_read(c->paged,
                         result->is_newer ? (struct bytes){0} : buf_bytes(&c->rows[c->source].value),
                         buf_bytes(&result->value));
    end_attempt(c, result->status);
}

static void use_source(struct paged_client *c)
{
    const struct paged_row *row = &c->rows[c->source];
    struct pager_read read = {.key = paged_key(c->source),
                              .root = buf_bytes(&row->value),
                              .version = row->version,
                              .mode = c->seed % 2 ? PAGER_READ_EXACT : PAGER_READ_LATEST,
                              .view = c->view};
    if (c->verb == PAGED_BACKUP)
        must(pager_read(c->pager, &read, on_backup, c));
    else
        change(KV_OK, "", c);
}

static void take_source(struct paged_client *c, struct bytes value, struct kv_stamp version)
{
    must(buf_set(&c->rows[c->source].value, value));
    c->rows[c->source].version = value.len ? version : (struct kv_stamp){0};
    if (value.len || c->verb == PAGED_CHANGE)
        use_source(c);
    else
        paged_operation_ended(c, KV_E_NOT_FOUND);
}

static void on_read(const struct kv_result *result, void *client)
{
    if (result->status == KV_OK || result->status == KV_E_NOT_FOUND)
        take_source(client, bytes_of(result->value, result->value_len), result->stamp);
    else
        end_attempt(client, result->status);
}

static void on_prelocked(const struct kv_txn_result *result, void *client)
{
    struct paged_client *c = client;
    if (result->status != KV_OK) {
        end_attempt(c, result->status);
        return;
    }
    c->prelock = result->versions[0];
    take_source(c, bytes_of(result->reads[0].value, result->reads[0].value_len), result->reads[0].stamp);
}

/* A first attempt may begin with a root of any age, or with one that is not decided. */
static void read_source(struct paged_client *c)
{
    struct paged *p = c->paged;
    struct kv_key key = key_of(paged_key(c->source));
    struct pager_order get = {.op = PAGER_GET,
                              .key = paged_key(c->source),
                              .request.flags = KV_PAGED | KV_STRICT,
                              .on_result = on_read,
                              .arg = c};
    bool is_casual = p->left && c->attempts == 0;
    c->prelock = (struct kv_stamp){0};
    if (is_casual)
        get.request = (struct kv_request){.r = 1, .flags = KV_PAGED};
    if (is_casual && c->rows[c->source].value.len && paged_one_in(p, 3))
        use_source(c);
    else if (!is_casual && c->verb == PAGED_CHANGE && paged_one_in(p, 4))
        paged_submit(c, &(struct pager_order){.op = PAGER_TXN,
                                              .txn = &(struct kv_txn){.reads = &key, .read_count = 1},
                                              .request.flags = KV_PAGED | KV_TXN_PRELOCK,
                                              .on_txn = on_prelocked,
                                              .arg = c});
    else
        paged_submit(c, &get);
}

/* ---- operations of one step ---- */

static void on_restored(struct pager_result *result, void *client)
{
    paged_operation_ended(client, result->status);
}

static void restore(struct paged_client *c)
{
    must(compute(c, (struct bytes){0}));
    struct pager_write write = {.key = paged_key(c->target),
                                .value = buf_bytes(&c->value),
                                .policy = c->paged->policy,
                                .version = c->rows[c->target].version};
    if (paged_one_in(c->paged, 3))
        write.condition = (enum kv_condition)sim_between(c->paged->sim, KV_IF_ABSENT,
                                                         write.version.hlc ? KV_IF_STAMP : KV_IF_PRESENT);
    must(pager_write(c->pager, &write, on_restored, c));
}

static void on_plain(const struct kv_result *result, void *client)
{
    paged_operation_ended(client, result->status);
}

/* A client that knows nothing of pages overwrites the key, in order or not, or changes its TTL and with that its version. */
static void write_plainly(struct paged_client *c)
{
    struct paged *p = c->paged;
    struct pager_order order = {
        .op = PAGER_DEL, .key = paged_key(c->target), .on_result = on_plain, .arg = c};
    if (c->verb == PAGED_EXPIRE) {
        order.op = PAGER_UPDATE;
        order.update = (struct kv_update){
            .what = KV_EXPIRE, .ttl_ms = paged_one_in(p, 2) ? 0 : sim_between(p->sim, 1, PAGED_TTL_MAX_MS)};
    } else if (paged_one_in(p, 2)) {
        must(compute(c, (struct bytes){0}));
        order.op = PAGER_PUT;
        order.value = buf_bytes(&c->value);
    }
    order.request.w = c->verb == PAGED_OVERWRITE && paged_one_in(p, 2);
    paged_submit(c, &order);
}

static void on_collected(int status, const char *message, void *client)
{
    (void)message;
    paged_operation_ended(client, status);
}

void paged_begin(struct paged_client *c, enum paged_verb verb, uint32_t key)
{
    static const char *const VERBS[] = {"",         "changes",    "copies",  "renames", "backs up",
                                        "restores", "overwrites", "expires", "collects"};
    struct paged *p = c->paged;
    sim_say(p->sim, 0, "paged client %u %s %s", (unsigned)(c - p->clients) + 1, VERBS[verb],
            (const char *)paged_key(key).data);
    c->verb = verb;
    c->source = key;
    c->target = verb == PAGED_COPY || verb == PAGED_RENAME ? (key + 1) % PAGED_KEYS : key;
    c->attempts = 0;
    c->seed = prng_u64(&p->sim->prng);
    c->view = sim_must(page_view_create(c->pager, SIZE_MAX));
    c->commit = sim_must(page_commit_create(c->pager));
    if (verb == PAGED_COLLECT)
        must(pager_collect(c->pager, paged_key(key), on_collected, c));
    else if (verb == PAGED_RESTORE)
        restore(c);
    else if (verb == PAGED_OVERWRITE || verb == PAGED_EXPIRE)
        write_plainly(c);
    else
        read_source(c);
}
