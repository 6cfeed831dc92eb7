/* The commands of the paged workload. Each uses up to three keys, and records what it has read and written. */
#include "sim/workloads/paged_state.h"

#define NAME_BYTES 12U
#define SUM_BITS   24U /* A whole seal must fit into a score. */
#define SUM_MASK   ((1U << SUM_BITS) - 1)
#define DAYS       4U
#define DAY_MS     UINT64_C(86400000)

/* ---- values: item i is named by the i-th letter, and the value 0 means that it is absent ---- */

static uint64_t get_field(struct items *items, uint64_t field)
{
    uint8_t name[NAME_BYTES];
    const struct collection_item *item =
        items_find(items, bytes_of(memset(name, 'a' + (int)field, sizeof name), sizeof name));
    uint64_t value = item ? (uint64_t)item->score : 0;
    if (item && items->kind == COLLECTION_HASH)
        memcpy(&value, item->value.data, sizeof value);
    return value;
}

static void set_field(struct items *items, uint64_t field, uint64_t value)
{
    uint8_t name[NAME_BYTES];
    struct collection_item item = {.name = bytes_of(memset(name, 'a' + (int)field, sizeof name), sizeof name),
                                   .value = bytes_of(&value, sizeof value)};
    if (items->kind == COLLECTION_SORTED)
        item.score = (double)value;
    if (value)
        items_put(items, item);
    else
        items_remove(items, item.name);
}

static uint32_t share_of(uint64_t field, uint64_t value)
{
    return value ? (uint32_t)hash64_mix(value * PAGED_FIELDS + field) & SUM_MASK : 0;
}

struct paged_seal paged_seal_of(struct items *items)
{
    uint64_t value = get_field(items, PAGED_FIELDS);
    uint32_t high = (uint32_t)(value >> SUM_BITS);
    return (struct paged_seal){value ? high / DAYS : SERIAL_ABSENT, high % DAYS, (uint32_t)value & SUM_MASK};
}

bool paged_is_sealed(struct items *items)
{
    struct paged_seal seal = paged_seal_of(items);
    for (uint32_t field = 0; field < PAGED_FIELDS; field++)
        seal.sum ^= share_of(field, get_field(items, field));
    return seal.writer != SERIAL_ABSENT && seal.sum == 0;
}

void paged_change(struct items *items, struct prng *prng, struct paged_seal seal)
{
    bool is_new = items->count == 0;
    for (uint64_t left = prng_below(prng, is_new && prng_below(prng, 4) ? PAGED_FIELDS : 4); left > 0;
         left--) {
        uint64_t field = prng_below(prng, PAGED_FIELDS);
        uint64_t value = is_new || prng_below(prng, 3) ? 1 + prng_below(prng, UINT8_MAX) : 0;
        seal.sum ^= share_of(field, get_field(items, field)) ^ share_of(field, value);
        set_field(items, field, value);
    }
    set_field(items, PAGED_FIELDS, ((uint64_t)seal.writer * DAYS + seal.days) << SUM_BITS | seal.sum);
}

/* ---- one access, which is repeated when its pages have arrived ---- */

static void take_ttl(const struct kv_result *r, void *ttl_ms)
{
    *(uint64_t *)ttl_ms = r->ttl_ms;
}

/* Returns the TTL in days. */
static uint32_t ask(struct cell *cell, struct kv_update u, bool until)
{
    uint64_t ttl_ms = 0;
    u.ttl_ms += until && u.ttl_ms ? cell->now_ms : 0;
    (void)cell_update(cell, &u, until, cell->now_ms, take_ttl, &ttl_ms);
    return (uint32_t)((ttl_ms + DAY_MS / 2) / DAY_MS);
}

static void note_read(struct paged_command *c, uint32_t key, uint32_t writer)
{
    struct serial_op *op = paged_op(c->gateway->paged, c->number);
    if (!op->writes[key])
        op->reads[key] = writer;
}

static void delete_key(struct paged_command *c, uint32_t key)
{
    struct serial_op *op = paged_op(c->gateway->paged, c->number);
    struct cell *cell = step_use(c->member.step, paged_key(key));
    if (!op->reads[key])
        note_read(c, key, cell->now.there ? SERIAL_PRESENT : SERIAL_ABSENT);
    (cell->now.there ? cell_remove : cell_bury)(cell);
    op->writes[key] = SERIAL_DELETE;
}

static int use_value(struct paged_command *c, const struct paged_access *a, uint32_t key, struct cell *cell)
{
    struct paged *p = c->gateway->paged;
    struct prng prng;
    prng_init(&prng, a->seed);
    struct cell *source = a->verb >= DO_COPY && c->run.source != key
                              ? step_use(c->member.step, paged_key(c->run.source))
                              : NULL;
    bool copies = source && source->now.there, reads = !copies && a->verb != DO_OVERWRITE;
    int rc = copies ? cell_copy(cell, source) : KV_OK;
    if (a->verb == DO_OVERWRITE)
        cell_remove(cell);
    struct items items = cell_items(cell);
    items.kind = p->kind;
    items.pages = page_view_source(c->view);
    if (rc == KV_OK && cell->now.there && items.count == 0)
        rc = items_read(&items, cell->now.value);
    KV_ASSERT(rc == KV_OK);
    (void)items_snapshot(&items);
    struct paged_seal old = paged_seal_of(&items), seal = {c->number, old.days, old.sum};
    /* Only an exempt key can do without a seal of its own, or inherit a TTL that a tool has set. */
    bool changes = a->verb >= DO_CHANGE && !(copies && p->exempt >> key & 1U && prng_below(&prng, 2));
    bool expires = changes && (prng_below(&prng, 4) == 0 || (copies && c->run.source < PAGED_TOOL_KEYS));
    seal.days = expires ? (uint32_t)prng_below(&prng, DAYS) : old.days;
    if (changes)
        paged_change(&items, &prng, seal);
    if ((rc = cell_keep_items(cell, &items, changes)) != KV_OK)
        return rc;
    if (reads && ask(cell, (struct kv_update){.what = KV_READ}, false) != old.days)
        c->run.wrong_ttls |= 1U << key;
    if (expires)
        (void)ask(cell, (struct kv_update){.what = KV_EXPIRE, .ttl_ms = seal.days * DAY_MS},
                  prng_below(&prng, 2));
    if (reads || copies)
        note_read(c, copies ? c->run.source : key, c->run.seen = old.writer);
    if (a->verb >= DO_CHANGE)
        paged_op(p, c->number)->writes[key] = SERIAL_PUT;
    if (copies && a->verb == DO_RENAME)
        delete_key(c, c->run.source);
    c->run.source = key;
    return KV_OK;
}

/* ---- a run ---- */

static void end_run(struct paged_command *c, bool failed)
{
    struct paged *p = c->gateway->paged;
    struct serial_op *op = paged_op(p, c->number);
    c->run.failed = failed;
    op->likely_us = p->sim->now_us;
    if (failed)
        memset(op->writes, SERIAL_NO_WRITE, SERIAL_KEYS_MAX);
    paged_round_port.defer(c->member.all, c->run.resume);
}

static bool announce(struct round_member *m, struct bytes key, uint64_t *site, void *command)
{
    (void)m;
    (void)command;
    *site = hash64(key);
    return true;
}

static void on_fetched(enum fetch_outcome outcome, void *command)
{
    if (outcome == FETCH_DONE)
        paged_command_continue(command);
    else
        end_run(command, true);
}

static void on_pages(int status, const char *message, void *command)
{
    struct paged_command *c = command;
    if (status != KV_OK)
        round_lacks_pages(&c->member.step->cells[0]->cell, status, message);
    on_fetched(status == KV_OK ? FETCH_DONE : FETCH_INTERRUPTED, c);
}

void paged_command_continue(struct paged_command *c)
{
    /* The checker reads a watched key, but only the watch may guard that key. */
    static const enum dependency NEEDS[] = {DEPENDS_UNUSED,     DEPENDS_ON_VALUE,    DEPENDS_ON_VALUE,
                                            DEPENDS_ON_NOTHING, DEPENDS_ON_PRESENCE, DEPENDS_ON_VALUE,
                                            DEPENDS_ON_VALUE};
    struct step_state *step = c->member.step;
    int rc = c->gateway->closed ? KV_E_CLOSED : KV_OK;
    bool aborts = c->run.at == 0 && watch_is_broken(&c->watches, step);
    while (rc == KV_OK && !aborts && c->run.at < c->access_count && c->accesses[c->run.at].verb != DO_FAIL) {
        const struct paged_access *a = &c->accesses[c->run.at];
        uint32_t key =
            a->key < PAGED_KEYS ? a->key : (c->run.seen + (uint32_t)a->seed) % c->gateway->paged->keys;
        struct hashed_key name = {paged_key(key), hash64(paged_key(key))};
        if (!step_is_visible(step_find(step, name.key)) &&
            !round_fetch(step, &(struct key_set){.at = &name, .count = 1},
                         (struct fetch_order){announce, on_fetched, c}))
            return;
        step->dependency = NEEDS[a->verb];
        if (a->verb == DO_DELETE)
            delete_key(c, key);
        else
            rc = use_value(c, a, key, step_use(step, name.key));
        c->run.at += rc == KV_OK;
    }
    if (rc == KV_OK && !aborts)
        watch_guard_commit(&c->watches, step);
    if (rc == KV_OK)
        end_run(c, c->run.at < c->access_count);
    else if (rc != KV_E_AGAIN || (rc = page_view_fetch(c->view, on_pages, c)) != KV_OK)
        on_pages(rc, "", c);
}

void paged_command_draw(struct paged_command *c, bool watches, uint32_t read_key)
{
    static const uint8_t MIX[] = {DO_READ,   DO_CHANGE, DO_CHANGE, DO_CHANGE, DO_OVERWRITE, DO_DELETE,
                                  DO_DELETE, DO_READ,   DO_COPY,   DO_RENAME, DO_FAIL};
    struct paged *p = c->gateway->paged;
    bool only_reads = read_key < PAGED_KEYS || (!watches && !paged_one_in(p, c->gateway->writes_every));
    c->access_count = !watches && !paged_one_in(p, p->unordered ? 4 : 2)
                          ? 1
                          : (uint32_t)sim_between(p->sim, 2, PAGED_ACCESSES_MAX);
    for (uint32_t i = 0; i < c->access_count; i++) {
        struct paged_access *a = &c->accesses[i];
        a->verb = watches && i == 0 ? DO_WATCH
                  : only_reads      ? DO_READ
                                    : MIX[sim_between(p->sim, 0, sizeof MIX - (i ? 1 : 5))];
        a->key = a->verb != DO_WATCH && paged_one_in(p, i ? 4 : 16)
                     ? PAGED_KEYS
                     : (uint32_t)sim_between(p->sim, 0, p->keys - 1);
        a->key = i == 0 && read_key < PAGED_KEYS ? read_key : a->key;
        a->seed = prng_u64(&p->sim->prng);
        if (a->key < PAGED_KEYS)
            KV_ASSERT(key_set_add(&c->keys, &c->arena, paged_key(a->key)));
    }
    /* These traits only guide a round's choices, so a command may have any of them. */
    for (uint32_t trait = 0; trait <= TRAIT_CACHES; trait++)
        c->traits |= (uint32_t)paged_one_in(p, trait == TRAIT_ONLY_READS && only_reads ? 2 : 8) << trait;
}
