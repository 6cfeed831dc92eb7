#include "cmd/kvcli/export/export.h"

#include <inttypes.h>

#include "app/human.h"
#include "base/list.h"
#include "cmd/kvcli/backup/saved_state.h"
#include "cmd/kvcli/dns/dns.h"
#include "cmd/kvcli/export/rebuild.h"
#include "model/collection/database.h"

/* Redis quotes an unknown command in its error, which redis-cli prints. */
#define FAILING_COMMAND "THE DUMP IS INCOMPLETE: see the messages of kvcli dump"

void export_begin(struct redis_export *e)
{
    *e = (struct redis_export){0};
    pipe_open(&e->pipe);
}

static void omit(struct redis_export *e, const struct sweep_row *row, const char *reason)
{
    paged_report(row->key, reason);
    e->omitted++;
}

static void export_value(struct redis_export *e, const struct sweep_row *row, uint64_t now_ms)
{
    struct bytes name = database_name_of(row->key);
    if (collection_kind_of(row->value) == COLLECTION_NONE)
        rebuild_string(&e->pipe, name, row->value, row->expires_ms);
    else if (!rebuild_collection(&e->pipe, name, row->value, row->expires_ms, now_ms))
        omit(e, row, "the collection is damaged, or was written by a later release");
}

static bool has_conflict(const struct saved_state *causal)
{
    const struct kv_bytes *v = causal->values;
    for (size_t i = 1; i < causal->value_count; i++)
        if (!bytes_eq(bytes_of(v[i].data, v[i].len), bytes_of(v[0].data, v[0].len)))
            return true;
    return false;
}

/* The plain value would be ambiguous for a set, and would hide all but one sibling of a causal key. */
static void export_mergeable(struct redis_export *e, const struct sweep_row *row, uint64_t now_ms)
{
    struct saved_state saved;
    int rc = saved_state_init(&saved, row->state);
    if (rc != KV_OK)
        omit(e, row, kv_error_text(rc));
    else if (saved.kind == KV_KIND_SET)
        rebuild_set(&e->pipe, database_name_of(row->key), saved.values, saved.value_count);
    else if (saved.kind == KV_KIND_CAUSAL && has_conflict(&saved))
        omit(e, row, "Redis cannot hold siblings; replace them by one value with kvcli put");
    else
        export_value(e, row, now_ms);
    saved_state_deinit(&saved);
}

void export_row(struct redis_export *e, const struct sweep_row *row, uint64_t now_ms)
{
    uint32_t database = database_of(row->key);
    if (database_is_zone_key(row->key)) {
        if (buf_append(&e->zone_keys, row->key) != KV_OK || buf_append_byte(&e->zone_keys, 0) != KV_OK)
            cli_exit_without_memory();
        return;
    }
    if (database != e->database)
        pipe_select(&e->pipe, database);
    e->database = database;
    (row->state.len ? export_mergeable : export_value)(e, row, now_ms);
}

struct zone_search {
    struct dns_work work;
    struct redis_export *export;
};

static void omit_zone(struct dns_work *w, const char *name)
{
    paged_report(bytes_str(name), "Redis cannot hold a DNS zone; save it with kvcli dns export");
    container_of(w, struct zone_search, work)->export->omitted++;
}

/* A deleted zone leaves keys behind, so only reading a zone shows whether it exists. Returns an exit status. */
static int omit_zones(struct redis_export *e, struct cli *cli)
{
    struct zone_search search = {.export = e};
    int exit = dns_work_begin(&search.work, cli);
    search.work.listing = (struct dns_listing){e->zone_keys, .done = true};
    e->zone_keys = (struct buf){0};
    exit = exit ? exit : dns_work_each_zone(&search.work, omit_zone);
    dns_work_end(&search.work);
    return exit;
}

int export_end(struct redis_export *e, struct cli *cli, bool has_all_rows, int exit)
{
    if (has_all_rows && e->zone_keys.len)
        exit = omit_zones(e, cli);
    if (e->omitted)
        (void)fprintf(stderr, "kvcli: incomplete: the dump lacks the %" PRIu64 " %s listed above\n",
                      e->omitted, human_word(e->omitted, "item", "items"));
    if (exit == EXIT_OK && (e->omitted || !has_all_rows))
        exit = EXIT_REFUSED;
    if (exit != EXIT_OK) {
        pipe_text(&e->pipe, FAILING_COMMAND);
        pipe_end(&e->pipe);
    }
    pipe_close(&e->pipe);
    buf_deinit(&e->zone_keys);
    return exit;
}
