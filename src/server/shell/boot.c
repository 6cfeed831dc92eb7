/* The store's identity, kept in itself. */
#include "server/shell/boot.h"

#include <stdio.h>
#include <string.h>
#include <sys/random.h>

#include "kv_error.h"
#include "server/node/node.h"
#include "server/node/recovery/generation.h"

/* An 8-byte value; absent is 0. */
static int get_u64(struct store *store, const char *name, uint64_t *out)
{
    struct buf b = {0};
    *out = 0;
    int rc = store_meta_get(store, name, &b);
    if (rc == KV_OK && b.len == 8)
        *out = be64_get(b.data);
    else if (rc == KV_OK)
        rc = KV_E_CORRUPT;
    buf_deinit(&b);
    return rc == KV_E_NOT_FOUND ? KV_OK : rc;
}

static int put_u64(struct store *store, const char *name, uint64_t v)
{
    uint8_t bytes[8];
    be64_put(bytes, v);
    return store_meta_put(store, name, bytes_of(bytes, sizeof bytes));
}

static int get_optional(struct store *store, const char *name, struct buf *out)
{
    int rc = store_meta_get(store, name, out);
    return rc == KV_E_NOT_FOUND ? KV_OK : rc;
}

static int check_cluster(struct store *store, const char *cluster, char error[256])
{
    struct buf b = {0};
    int rc = store_meta_get(store, META_CLUSTER, &b);
    if (rc == KV_E_NOT_FOUND) {
        rc = store_meta_put(store, META_CLUSTER, bytes_str(cluster));
    } else if (rc == KV_OK && !bytes_eq(buf_bytes(&b), bytes_str(cluster))) {
        snprintf(error, 256, "the data belongs to cluster '%.*s', not '%s'; check --cluster and --data",
                 (int)(b.len > 64 ? 64 : b.len), (const char *)b.data, cluster);
        rc = KV_E_WRONG_CLUSTER;
    }
    buf_deinit(&b);
    return rc;
}

static int begin_generation(struct store *store, struct boot *out)
{
    uint64_t random;
    if (getrandom(&random, sizeof random, 0) != sizeof random)
        return KV_E_IO;
    int rc = get_u64(store, META_GENERATION, &out->previous_generation);
    out->generation = generation_next(out->previous_generation, random);
    return rc == KV_OK ? put_u64(store, META_GENERATION, out->generation) : rc;
}

int boot_load(struct store *store, const char *cluster, struct boot *out, char error[256])
{
    *out = (struct boot){0};
    snprintf(error, 256, "the store's metadata cannot be read");
    int rc = check_cluster(store, cluster, error);
    if (rc == KV_OK)
        rc = get_u64(store, META_STORE_ID, &out->store_id);
    if (rc == KV_OK && out->store_id == 0) {
        out->fresh = true;
        if (getrandom(&out->store_id, sizeof out->store_id, 0) != sizeof out->store_id)
            return KV_E_IO;
        rc = put_u64(store, META_STORE_ID, out->store_id);
    }
    if (rc == KV_OK)
        rc = begin_generation(store, out);
    if (rc == KV_OK)
        rc = get_u64(store, META_FLOOR, &out->hlc_floor);
    if (rc == KV_OK)
        rc = get_optional(store, META_RING, &out->ring);
    if (rc == KV_OK)
        rc = get_optional(store, META_ACCEPTED, &out->accepted);
    if (rc == KV_OK)
        rc = get_optional(store, META_TRANSFER, &out->transfer);
    if (rc == KV_OK)
        rc = get_u64(store, META_MEMBER, &out->member);
    if (rc == KV_OK)
        rc = get_optional(store, META_PAXOS, &out->paxos);
    if (rc == KV_OK)
        rc = get_optional(store, META_STORES, &out->stores);
    if (rc == KV_OK)
        rc = get_optional(store, META_ADDRESSES, &out->addresses);
    if (rc == KV_OK)
        rc = get_optional(store, META_PROMISES, &out->promises);
    if (rc == KV_OK)
        rc = get_optional(store, META_RETURNS, &out->returns);
    if (rc == KV_OK)
        rc = get_optional(store, META_SNAPSHOT, &out->snapshot);
    if (rc == KV_OK)
        rc = get_optional(store, META_SUPPORT, &out->support);
    if (rc == KV_OK)
        rc = get_optional(store, META_LOCKS, &out->locks);
    if (rc == KV_OK)
        rc = get_optional(store, META_DOUBTS, &out->doubts);
    if (rc == KV_OK)
        rc = get_optional(store, META_FLOORS, &out->floors);
    out->sequence = store_sequence(store); /* the generation was synced, and all before it with it */
    if (rc == KV_E_FULL)
        snprintf(error, 256,
                 "the disk is full, and a node must write its metadata to start; free some space");
    return rc;
}

static int put_stage(struct store *store, enum snapshot_stage stage)
{
    uint8_t byte = (uint8_t)stage;
    return store_meta_put(store, META_SNAPSHOT, bytes_of(&byte, 1));
}

bool boot_is_stale(struct store *store)
{
    struct buf stage = {0};
    bool is_stale = get_optional(store, META_SNAPSHOT, &stage) == KV_OK && stage.len == 1 &&
                    stage.data[0] == SNAPSHOT_STALE;
    buf_deinit(&stage);
    return is_stale;
}

int boot_mark_stale(struct store *store)
{
    return put_stage(store, SNAPSHOT_STALE);
}

static int check_replication(struct bytes encoded_ring, bool *replicated)
{
    struct ring_value ring;
    if (ring_value_decode(encoded_ring, &ring) != KV_OK)
        return KV_E_CORRUPT;
    *replicated = ring.replicas > 1 && ring.member_count > 1;
    ring_value_deinit(&ring);
    return KV_OK;
}

bool boot_is_only_replica(struct store *store)
{
    struct buf ring = {0};
    bool replicated = true;
    if (get_optional(store, META_RING, &ring) == KV_OK && ring.len)
        (void)check_replication(buf_bytes(&ring), &replicated);
    buf_deinit(&ring);
    return !replicated;
}

static int prepare_snapshot(struct store *store, struct bytes encoded_ring)
{
    bool replicated;
    int rc = check_replication(encoded_ring, &replicated);
    if (rc == KV_OK)
        rc = put_stage(store, SNAPSHOT_WAITING);
    if (rc == KV_OK && replicated)
        rc = store_doubt_all(store);
    return rc == KV_OK ? store_meta_put(store, META_STORES, bytes_str("")) : rc;
}

static int check_label(struct store *store, const char *label, bool *is_new)
{
    struct buf last = {0};
    int rc = get_optional(store, META_LABEL, &last);
    *is_new = rc == KV_OK && !bytes_eq(buf_bytes(&last), bytes_str(label));
    buf_deinit(&last);
    return rc;
}

bool boot_label_is_new(struct store *store, const void *label)
{
    bool is_new;
    return check_label(store, label, &is_new) == KV_OK && is_new;
}

/* The label is written last, so a start that is interrupted is repeated in full. */
int boot_from_snapshot(struct store *store, const char *label, bool *applied)
{
    struct buf ring = {0};
    bool is_new;
    int rc = check_label(store, label, &is_new);
    if (is_new)
        rc = get_optional(store, META_RING, &ring);
    *applied = is_new && rc == KV_OK && ring.len > 0;
    if (*applied)
        rc = prepare_snapshot(store, buf_bytes(&ring));
    if (is_new && rc == KV_OK)
        rc = store_meta_put(store, META_LABEL, bytes_str(label));
    buf_deinit(&ring);
    return rc;
}

void boot_deinit(struct boot *b)
{
    buf_deinit(&b->snapshot);
    buf_deinit(&b->support);
    buf_deinit(&b->locks);
    buf_deinit(&b->doubts);
    buf_deinit(&b->floors);
    buf_deinit(&b->ring);
    buf_deinit(&b->accepted);
    buf_deinit(&b->transfer);
    buf_deinit(&b->paxos);
    buf_deinit(&b->stores);
    buf_deinit(&b->addresses);
    buf_deinit(&b->promises);
    buf_deinit(&b->returns);
}
