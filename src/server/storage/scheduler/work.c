/* An effect's id names the part of the node that asked for it, so the parts need not label their effects. */
#include "server/storage/scheduler/work.h"

#include "kv_error.h"
#include "model/id.h"
#include "model/key.h"
#include "model/outbox.h"
#include "model/pack.h"

static enum work_class repair_class(const struct effect *e)
{
    if (e->type == EF_STORE_TREE && e->tree.rehash)
        return WORK_SCRUBBING;
    return id_owner(e->op) == ID_TAKEOVER ? WORK_STREAMING : WORK_ANTI_ENTROPY;
}

static uint64_t first_token(const struct effect *e)
{
    if (e->type == EF_STORE_TREE)
        return partition_first_token(e->tree.partition, e->tree.partitions);
    if (e->type == EF_STORE_ROWS)
        return e->rows.after.token;
    struct bytes pack = e->type == EF_STORE_MERGE ? blob_bytes(e->merge.pack) : (struct bytes){0};
    struct packed_row row;
    return pack.len && pack_take(&pack, &row) == KV_OK ? key_token(row.key) : 0;
}

enum work_class work_class_of(const struct effect *effect, work_at_risk *at_risk, const void *arg)
{
    switch (id_owner(effect->op)) {
    case ID_HINTS: return WORK_HINTS;
    case ID_PURGE:
    case ID_EXPIRY:
    case ID_DROP: return WORK_CLEANUP;
    case ID_ORPHANS:
    case ID_LOCK_SWEEP: return effect->type == EF_STORE_ROWS ? WORK_CLEANUP : WORK_NONE;
    case ID_TAKEOVER:
    case ID_ENTROPY: break;
    default: return WORK_NONE;
    }
    enum work_class work = repair_class(effect);
    return work != WORK_SCRUBBING && at_risk && at_risk(arg, first_token(effect)) ? WORK_URGENT : work;
}
