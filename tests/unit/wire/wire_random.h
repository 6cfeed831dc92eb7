/* Random messages of those that members say about the ring and about their stores: part of wire_support.c,
 * which includes it once. */
#ifndef TESTS_UNIT_WIRE_RANDOM_H
#define TESTS_UNIT_WIRE_RANDOM_H

static struct ballot any_ballot(struct prng *p)
{
    return (struct ballot){any_u64(p), any_u32(p)};
}

static void random_paxos(struct maker *k, struct message *m)
{
    m->paxos = (struct msg_paxos){
        .epoch = any_u64(k->p),
        .ballot = any_ballot(k->p),
        .other = any_ballot(k->p),
        .value =
            any_blob(k->p, m->type == MSG_PROMISE || m->type == MSG_ACCEPT ? up_to(k->p, k->value_max) : 0),
    };
}

static struct ring_change any_change(struct maker *k)
{
    struct prng *p = k->p;
    struct ring_change c = {
        .kind = any_u8(p, RING_RECOVER),
        .member = any_u32(p),
        .store_id = any_u64(p),
        .weight = up_to(p, WEIGHT_MAX),
        .addr = any_addr(p),
    };
    strcpy(c.name, any_text(p, k->arena, 0, NAME_MAX_BYTES, NAME_CHARS));
    strcpy(c.zone, any_text(p, k->arena, 0, NAME_MAX_BYTES, NAME_CHARS));
    strcpy(c.datacenter, any_text(p, k->arena, 0, NAME_MAX_BYTES, NAME_CHARS));
    c.dead = c.kind == RING_RETIRE && c.weight % 2;
    if (c.kind != RING_REPLICATION)
        return c;
    c.replication = (struct replication){0};
    for (uint32_t i = 1 + up_to(p, DATACENTERS_MAX - 1); i > 0; i--)
        replication_set(&c.replication, any_name(p, k->arena), up_to(p, 1));
    return c;
}

static void random_datacenters(struct maker *k, struct msg_status *status)
{
    struct prng *p = k->p;
    struct status_datacenter *list = arena_alloc(k->arena, DATACENTERS_MAX * sizeof *list);
    status->datacenters = list;
    status->datacenter_count = up_to(p, DATACENTERS_MAX);
    for (uint32_t i = 0; i < status->datacenter_count; i++)
        list[i] = (struct status_datacenter){
            .name = any_name(p, k->arena),
            .members = any_u32(p),
            .replicas = any_u8(p, REPLICAS_MAX),
            .target = any_u8(p, REPLICAS_MAX),
            .serves_locally = any_u8(p, 1),
            .retiring = any_u8(p, 1),
            .health = {any_u8(p, REPLICAS_MAX), any_u8(p, REPLICAS_MAX), any_u8(p, 1), any_u64(p)},
        };
}

static void random_change(struct maker *k, struct message *m)
{
    struct prng *p = k->p;
    switch (m->type) {
    case MSG_CHANGE:
        m->change = (struct msg_change){any_change(k), any_u32(p), any_u8(p, 1),
                                        any_text(p, k->arena, 0, 255, TEXT_CHARS)};
        break;
    case MSG_CHANGE_REPLY:
        m->change_reply = (struct msg_change_reply){
            .status = any_status(p),
            .text = any_text(p, k->arena, 0, 255, TEXT_CHARS),
            .epoch = any_u64(p),
            .moved = any_u32(p),
            .least = any_u32(p),
            .lost = any_u32(p),
            .stale = any_u32(p),
            .locks = any_u32(p),
            .total = any_u32(p),
            .max_over_mean_milli = any_u32(p),
            .hub_addr = any_addr(p),
        };
        break;
    default:
        m->progress = (struct msg_progress){any_u64(p), any_u8(p, 1), any_u32(p), any_u32(p), any_u64(p)};
    }
}

static const struct partition_root *random_roots(struct maker *k, uint32_t *count)
{
    *count = list_count(k, COMPARE_PARTITIONS_MAX);
    struct partition_root *roots = arena_alloc(k->arena, *count * sizeof *roots);
    for (uint32_t i = 0; i < *count; i++)
        roots[i] = (struct partition_root){any_u32(k->p), any_u64(k->p)};
    return roots;
}

static const struct partition_leaves *random_leaves(struct maker *k, uint32_t *count)
{
    *count = list_count(k, COMPARE_PARTITIONS_MAX);
    struct partition_leaves *partitions = arena_alloc(k->arena, *count * sizeof *partitions);
    for (uint32_t i = 0; i < *count; i++) {
        uint64_t filled = any_u64(k->p);
        uint32_t bytes = (any_u8(k->p, 1) ? 8 : 4) * (uint32_t)__builtin_popcountll(filled);
        partitions[i] = (struct partition_leaves){any_u32(k->p), any_u8(k->p, 1), filled,
                                                  any_bytes(k->p, k->arena, bytes, bytes)};
    }
    return partitions;
}

static const struct partition_leaf_set *random_sets(struct maker *k, uint32_t *count)
{
    *count = list_count(k, COMPARE_PARTITIONS_MAX);
    struct partition_leaf_set *sets = arena_alloc(k->arena, *count * sizeof *sets);
    for (uint32_t i = 0; i < *count; i++)
        sets[i] = (struct partition_leaf_set){any_u32(k->p), any_u64(k->p)};
    return sets;
}

static const struct compare_conflict *random_conflicts(struct maker *k, uint32_t *count)
{
    *count = list_count(k, COMPARE_DIGESTS_MAX);
    struct compare_conflict *conflicts = arena_alloc(k->arena, *count * sizeof *conflicts);
    for (uint32_t i = 0; i < *count; i++)
        conflicts[i] = (struct compare_conflict){
            up_to(k->p, COMPARE_DIGESTS_MAX - 1), {any_u64(k->p), any_u64(k->p)}, i % 2 == 1};
    return conflicts;
}

static struct key_range random_range(struct maker *k, struct bytes prefix)
{
    return (struct key_range){
        any_bytes(k->p, k->arena, 0, k->key_max), any_bytes(k->p, k->arena, 0, k->key_max),
        any_bytes(k->p, k->arena, 0, k->key_max), (uint32_t)prefix.len, any_u8(k->p, 1)};
}

static void random_scan(struct maker *k, struct message *m)
{
    struct prng *p = k->p;
    struct cursor cursor = any_cursor(p, k->arena, k->key_max);
    struct bytes prefix = any_bytes(p, k->arena, 0, k->key_max);
    bool ordered = any_u8(p, 1);
    struct key_range range = ordered ? random_range(k, prefix) : (struct key_range){.reverse = false};
    switch (m->type) {
    case MSG_SCAN:
        m->scan = (struct msg_scan){cursor,       prefix,       any_u32(p),   any_u8(p, 1), any_u32(p),
                                    any_u8(p, 1), any_u8(p, 1), any_u8(p, 1), any_u8(p, 1), any_u8(p, 1),
                                    any_u8(p, 1), any_u8(p, 1), ordered,      any_u8(p, 1), range};
        break;
    case MSG_SCAN_PAGE:
        m->scan_page = (struct msg_scan_page){.status = any_status(p),
                                              .done = any_u8(p, 1),
                                              .complete = any_u8(p, 1),
                                              .least_fence = any_u8(p, 1),
                                              .ordered = ordered,
                                              .next = cursor};
        m->scan_page.entries = random_entries(k, &m->scan_page.count);
        break;
    case MSG_RANGE:
        m->range = (struct msg_range){cursor,       prefix,     any_u32(p), any_u8(p, 1), any_u8(p, 1),
                                      any_u8(p, 1), any_u64(p), ordered,    range,        any_u64(p)};
        break;
    default:
        m->range_page = (struct msg_range_page){.status = any_status(p),
                                                .done = any_u8(p, 1),
                                                .behind = any_u8(p, 1),
                                                .ordered = ordered,
                                                .next = cursor};
        m->range_page.entries = random_entries(k, &m->range_page.count);
    }
}

static void random_entropy(struct maker *k, struct message *m)
{
    struct prng *p = k->p;
    switch (m->type) {
    case MSG_ROOTS:
        m->roots.takes_over = any_u8(p, 1);
        m->roots.roots = random_roots(k, &m->roots.count);
        break;
    case MSG_LEAVES:
        m->leaves.status = any_status(p);
        m->leaves.lacks = any_u8(p, 1);
        m->leaves.partitions = random_leaves(k, &m->leaves.count);
        break;
    case MSG_COMPARE:
        m->compare = (struct msg_compare){
            .after = any_cursor(p, k->arena, k->key_max),
            .upto = any_cursor(p, k->arena, k->key_max),
            .until_hlc = any_u64(p),
            .fetch = any_u8(p, 1),
            .takes_over = any_u8(p, 1),
            .limit_bytes = any_u32(p),
            .digests = any_blob(p, up_to(p, k->value_max)),
        };
        m->compare.sets = random_sets(k, &m->compare.count);
        break;
    case MSG_COMPARED:
        m->compared = (struct msg_compared){
            .status = any_status(p),
            .done = any_u8(p, 1),
            .next = any_cursor(p, k->arena, k->key_max),
            .began_hlc = any_u64(p),
            .wants = any_bytes(p, k->arena, 0, COMPARE_DIGESTS_MAX / 8),
            .pack = any_blob(p, up_to(p, k->value_max)),
        };
        m->compared.conflicts = random_conflicts(k, &m->compared.count);
        break;
    case MSG_RELAY:
    case MSG_MERGE: m->merge = (struct msg_merge){any_u64(p), any_blob(p, up_to(p, k->value_max))}; break;
    case MSG_RELAYED:
    case MSG_MERGED: m->merged.status = any_status(p); break;
    case MSG_REPAIR_REPLY:
        m->repair_reply = (struct msg_repair_reply){any_status(p), any_u32(p), any_u32(p)};
        break;
    default: break; /* REPAIR says nothing */
    }
}

static void random_follow(struct maker *k, struct message *m)
{
    struct prng *p = k->p;
    struct cursor cursor = any_cursor(p, k->arena, k->key_max);
    if (m->type == MSG_FOLLOW) {
        m->follow = (struct msg_follow){.step = any_u8(p, FOLLOW_END),
                                        .follower = any_u32(p),
                                        .taken = any_u64(p),
                                        .prefix = any_bytes(p, k->arena, 0, k->key_max),
                                        .partitions = any_bytes(p, k->arena, 0, RING_PARTITIONS_MAX / 8),
                                        .lists = any_bytes(p, k->arena, 0, RING_PARTITIONS_MAX / 8),
                                        .after = cursor,
                                        .local_quorum = any_u8(p, 1)};
        return;
    }
    m->followed = (struct msg_followed){.status = any_status(p),
                                        .step = any_u8(p, FOLLOW_END),
                                        .follower = any_u32(p),
                                        .told = any_u64(p),
                                        .misses = any_u8(p, 1),
                                        .done = any_u8(p, 1),
                                        .pack = any_blob(p, up_to(p, k->value_max))};
    if (m->followed.step == FOLLOW_LIST)
        m->followed.next = cursor;
}

static void random_access(struct maker *k, struct message *m)
{
    uint32_t count = up_to(k->p, 5);
    struct access_holder *holders = arena_alloc(k->arena, 5 * sizeof *holders);
    for (uint32_t i = 0; i < count; i++)
        holders[i] = (struct access_holder){any_name(k->p, k->arena), any_u64(k->p), any_u64(k->p)};
    m->access = (struct msg_access){.step = any_u8(k->p, ACCESS_GRANT),
                                    .status = any_status(k->p),
                                    .number = any_u64(k->p),
                                    .gateway = any_u64(k->p),
                                    .ticket = any_u64(k->p),
                                    .text = any_blob(k->p, up_to(k->p, 60)),
                                    .holder_count = count,
                                    .holders = holders};
}

static void random_purge(struct maker *k, struct message *m)
{
    struct prng *p = k->p;
    if (m->type == MSG_PURGE_REPLY) {
        m->purge_reply =
            (struct msg_purge_reply){any_status(p), any_u64(p), any_bytes(p, k->arena, 0, PURGE_BITS_BYTES)};
        return;
    }
    uint32_t count = 1 + list_count(k, STORE_KEYS_MAX - 1);
    uint32_t key_max = k->key_max > 1000 ? 1000 : k->key_max; /* together they fit a body */
    struct row_version *rows = arena_alloc(k->arena, count * sizeof *rows);
    for (uint32_t i = 0; i < count; i++)
        rows[i] = (struct row_version){any_bytes(p, k->arena, 1, key_max), {1 + prng_u64(p) / 2, any_u64(p)}};
    m->purge = (struct msg_purge){(uint8_t)(1 + up_to(p, PURGE_DELETE - 1)),
                                  up_to(p, RING_PARTITIONS_MAX - 1),
                                  any_u64(p),
                                  any_u64(p),
                                  count,
                                  rows};
}

#endif
