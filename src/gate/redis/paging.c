#include "gate/redis/paging.h"

#include "base/number.h"
#include "client/shell/uv_pager.h"
#include "collection/pager/collector.h"
#include "collection/pager/view.h"
#include "gate/redis/redis.h"

#define CACHE_MEMORY_SHARE 2U
#define LAB_SCAN_MS        2000U

/* The pages of a new key need a ticket and a transaction, so a somewhat larger collection stays inline until its next change. */
#define NEW_INLINE_FACTOR 4U

static void lock(void *mutex)
{
    uv_mutex_lock(mutex);
}

static void unlock(void *mutex)
{
    uv_mutex_unlock(mutex);
}

static void on_tick(uv_timer_t *timer)
{
    struct redis *redis = container_of(timer, struct redis, paging.timer);
    const struct gate *gate = redis->gate;
    bool may_delete = !gate->keys || tls_keys_own(gate->keys)->role != IDENTITY_READER;
    if (gate->kv && may_delete && !redis->stopping)
        pager_tick(redis->paging.pager, uv_now(timer->loop));
}

static struct pager_config config_of(const struct gate_options *o)
{
    struct pager_config config = pager_defaults();
    config.cache_bytes = o->lab_page_cache_bytes ? o->lab_page_cache_bytes
                                                 : ((size_t)o->memory_mib << 20) / CACHE_MEMORY_SHARE;
    config.patience_ms = gate_timeout_ms(o);
    if (o->lab_page_grace_ms >= 0) {
        config.grace_ms = (uint32_t)o->lab_page_grace_ms;
        config.scan_ms = config.grace_ms + LAB_SCAN_MS;
        config.abandon_ms = (uint32_t)max_u64(config.scan_ms, config.patience_ms);
    }
    return config;
}

bool paging_start(struct redis *redis)
{
    struct paging *paging = &redis->paging;
    struct pager_config config = config_of(redis->gate->o);
    config.lock = lock;
    config.unlock = unlock;
    config.lock_arg = &paging->lock;
    config.offload = type_jobs_offload;
    config.offload_context = redis;
    if (uv_mutex_init(&paging->lock) != 0)
        return false;
    paging->pager = redis->rounds.pager = uv_pager_create(redis->gate->kv, &config);
    if (!paging->pager)
        return false;
    uv_timer_init(redis->gate->loop, &paging->timer);
    uv_timer_start(&paging->timer, on_tick, PAGER_TICK_MS, PAGER_TICK_MS);
    uv_unref((uv_handle_t *)&paging->timer);
    return true;
}

void paging_destroy(struct paging *paging)
{
    pager_destroy(paging->pager);
    uv_mutex_destroy(&paging->lock);
}

/* ---- the policy ---- */

size_t paging_inline_limit_bytes(const struct gate *gate)
{
    size_t option_bytes = (size_t)gate->o->collection_max_mib << 20;
    return option_bytes <= KV_VALUE_MAX_BYTES ? option_bytes : COLLECTION_MAX_BYTES;
}

size_t paging_limit_bytes(const struct gate *gate)
{
    return (size_t)gate->o->collection_max_mib << 20;
}

struct paging_policy paging_policy_for(const struct gate *gate, struct bytes value, size_t stored_bytes,
                                       bool is_new)
{
    uint32_t page_bytes = gate->o->lab_page_bytes ? gate->o->lab_page_bytes : PAGE_DEFAULT_BYTES;
    if (!gate->o->inline_collections)
        return (struct paging_policy){(size_t)page_bytes * (is_new ? NEW_INLINE_FACTOR : 1), page_bytes};
    size_t inline_bytes = max_u64(paging_inline_limit_bytes(gate), stored_bytes);
    size_t value_bytes = max_u64(kv_value_limit(gate->kv), COLLECTION_MAX_BYTES);
    /* The TTLs of a hash's fields count towards the nodes' limit, but not towards that of the policy. */
    return (struct paging_policy){value.len > value_bytes ? page_bytes : min_u64(inline_bytes, value_bytes),
                                  page_bytes};
}

/* ---- scripts ---- */

void paging_lend(struct paging *paging, struct bytes key, const struct page_id *id, struct buf *to)
{
    struct page_view *view = page_view_create(paging->pager, KV_VALUE_MAX_BYTES);
    struct arena arena;
    if (!view)
        return;
    arena_init(&arena, KV_VALUE_MAX_BYTES);
    struct page_source *source = page_view_source(view);
    (void)buf_append(to, source->find(source, key, id, PAGE_OPTIONAL, &arena));
    arena_deinit(&arena);
    page_view_destroy(view);
}
