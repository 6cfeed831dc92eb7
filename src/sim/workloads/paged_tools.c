/* The operations of the paged workload that bypass the gateways, as kvcli and other users of libkv do. */
#include "collection/pager/collector.h"
#include "sim/workloads/paged_state.h"

#define ATTEMPTS_MAX 4U

static void must(int status)
{
    KV_ASSERT(status == KV_OK);
}

/* ---- backups ---- */

static void read_root(struct paged_client *c);

/* A first attempt may begin with a root of any age, or with one that is not decided. */
static bool is_casual(const struct paged_client *c)
{
    return c->attempts == 0;
}

static void end_attempt(struct paged_client *c, int status)
{
    if ((status == KV_E_STALE || status == KV_E_TIMEOUT) && ++c->attempts < ATTEMPTS_MAX)
        read_root(c);
    else
        paged_operation_ended(c, status);
}

static void on_backup(struct pager_result *result, void *client)
{
    struct paged_client *c = client;
    struct bytes stored = result->is_newer ? (struct bytes){0} : buf_bytes(&c->rows[c->key].value);
    uint32_t writer =
        result->status == KV_OK ? paged_check_read(c->paged, stored, buf_bytes(&result->value)) : 0;
    paged_op(c->paged, c->number)->reads[c->key] = is_casual(c) ? 0 : writer;
    end_attempt(c, result->status);
}

static void read_pages(struct paged_client *c)
{
    struct pager_read read = {.key = paged_key(c->key),
                              .root = buf_bytes(&c->rows[c->key].value),
                              .version = c->rows[c->key].version,
                              .mode = c->number % 2 ? PAGER_READ_EXACT : PAGER_READ_LATEST,
                              .view = c->view};
    must(pager_read(c->pager, &read, on_backup, c));
}

static void on_root(const struct kv_result *result, void *client)
{
    struct paged_client *c = client;
    must(buf_set(&c->rows[c->key].value, bytes_of(result->value, result->value_len)));
    c->rows[c->key].version = result->status == KV_OK ? result->stamp : (struct kv_stamp){0};
    if (result->status == KV_E_NOT_FOUND && !is_casual(c))
        paged_op(c->paged, c->number)->reads[c->key] = SERIAL_ABSENT;
    if (result->status == KV_OK)
        read_pages(c);
    else
        end_attempt(c, result->status);
}

static void read_root(struct paged_client *c)
{
    struct kv_request request = {.r = is_casual(c), .flags = KV_PAGED | (is_casual(c) ? 0U : KV_STRICT)};
    if (is_casual(c) && c->rows[c->key].value.len && paged_one_in(c->paged, 3))
        read_pages(c);
    else
        paged_submit(c, &(struct pager_order){PAGER_GET, paged_key(c->key), .request = request,
                                              .on_result = on_root, .arg = c});
}

/* ---- writes ---- */

static struct bytes draw_value(struct paged_client *c)
{
    struct arena arena;
    arena_init(&arena, SIZE_MAX / 2);
    struct items items = {.arena = &arena, .kind = c->paged->kind};
    paged_change(&items, &c->paged->sim->prng, (struct paged_seal){.writer = c->number});
    buf_clear(&c->value);
    must(items_write(&items, &c->value));
    arena_deinit(&arena);
    return buf_bytes(&c->value);
}

static void on_restored(struct pager_result *result, void *client)
{
    paged_operation_ended(client, result->status);
}

static void restore(struct paged_client *c)
{
    struct pager_write write = {.key = paged_key(c->key),
                                .value = draw_value(c),
                                .policy = c->paged->policy,
                                .version = c->rows[c->key].version};
    if (paged_one_in(c->paged, 3))
        write.condition = (enum kv_condition)sim_between(c->paged->sim, KV_IF_ABSENT,
                                                         write.version.hlc ? KV_IF_STAMP : KV_IF_PRESENT);
    must(pager_write(c->pager, &write, on_restored, c));
}

/* A put that has failed may still take effect as an unordered write. */
static void on_plain(const struct kv_result *result, void *client)
{
    struct paged_client *c = client;
    c->paged->exempt |= (uint32_t)(result->status != KV_OK || result->unordered) << c->key;
    paged_operation_ended(c, result->status);
}

/* A client that knows nothing of pages overwrites the key, in order or not, or changes its TTL and with that its version. */
static void write_plainly(struct paged_client *c)
{
    struct paged *p = c->paged;
    struct pager_order order = {PAGER_DEL, paged_key(c->key), .on_result = on_plain, .arg = c};
    if (c->verb == PAGED_EXPIRE) {
        order.op = PAGER_UPDATE;
        order.update = (struct kv_update){
            .what = KV_EXPIRE, .ttl_ms = paged_one_in(p, 2) ? 0 : sim_between(p->sim, 1, PAGED_TTL_MAX_MS)};
    } else if (paged_one_in(p, 2)) {
        order.op = PAGER_PUT;
        order.value = draw_value(c);
    }
    order.request.w = p->unordered && c->verb == PAGED_OVERWRITE && paged_one_in(p, 2);
    paged_op(p, c->number)->writes[c->key] = order.op == PAGER_DEL ? SERIAL_DELETE : SERIAL_PUT;
    paged_submit(c, &order);
}

static void on_collected(int status, const char *message, void *client)
{
    (void)message;
    paged_operation_ended(client, status);
}

void paged_begin(struct paged_client *c, enum paged_verb verb, uint32_t key)
{
    static const char *const VERBS[] = {
        [PAGED_BACKUP] = "backs up", "restores", "overwrites", "expires", "collects"};
    struct paged *p = c->paged;
    c->verb = verb;
    c->key = key;
    c->attempts = p->left == 0;
    c->number = paged_record_start(p);
    c->view = sim_must(page_view_create(c->pager, SIZE_MAX));
    sim_say(p->sim, 0, "paged #%u %s %s", c->number, VERBS[verb], (const char *)paged_key(key).data);
    if (verb == PAGED_COLLECT)
        must(pager_collect(c->pager, paged_key(key), on_collected, c));
    else if (verb == PAGED_RESTORE)
        restore(c);
    else if (verb == PAGED_BACKUP)
        read_root(c);
    else
        write_plainly(c);
}
