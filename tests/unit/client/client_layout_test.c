/* Programs that were built for an earlier release load today's libkv.so.0. They allocate its structs and index its arrays, so the
 * structs must keep their sizes. A new field has to fit into padding. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "kv.h"
#include "kv_activity.h"
#include "kv_causal.h"
#include "kv_datacenter.h"
#include "kv_error.h"
#include "kv_follow.h"
#include "kv_gateway.h"
#include "kv_health.h"
#include "kv_keys.h"
#include "kv_lab.h"
#include "kv_locality.h"
#include "kv_lock.h"
#include "kv_many.h"
#include "kv_session.h"
#include "kv_txn.h"
#include "kv_update.h"

struct layout {
    const char *name;
    size_t size, released_size;
};

#define LAYOUT(name, released_size) {#name, sizeof(struct name), released_size}

/* The sizes with 64-bit pointers. Only the library allocates a struct kv_event, one at a time, so that struct may grow. */
static const struct layout layouts[] = {
    LAYOUT(kv_options, 56),
    LAYOUT(kv_request, 32),
    LAYOUT(kv_stamp, 16),
    LAYOUT(kv_trace, 48),
    LAYOUT(kv_result, 112),
    LAYOUT(kv_cursor, 24),
    LAYOUT(kv_scan_entry, 48),
    LAYOUT(kv_scan_page, 80),
    LAYOUT(kv_member, 96),
    LAYOUT(kv_status, 224),
    LAYOUT(kv_ring, 96),
    LAYOUT(kv_where, 80),
    LAYOUT(kv_stat, 16),
    LAYOUT(kv_stats, 48),
    LAYOUT(kv_change, 40),
    LAYOUT(kv_changed, 72),
    LAYOUT(kv_repair_begun, 40),
    LAYOUT(kv_slow_request, 80),
    LAYOUT(kv_hot_key, 48),
    LAYOUT(kv_activity_report, 72),
    LAYOUT(kv_bytes, 16),
    LAYOUT(kv_causal_op, 56),
    LAYOUT(kv_actor, 32),
    LAYOUT(kv_dot, 40),
    LAYOUT(kv_causal_value, 64),
    LAYOUT(kv_version_vector, 32),
    LAYOUT(kv_causal_result, 208),
    LAYOUT(kv_datacenter_health, 24),
    LAYOUT(kv_datacenter, 48),
    LAYOUT(kv_datacenters, 32),
    LAYOUT(kv_datacenter_change, 48),
    LAYOUT(kv_registration, 16),
    LAYOUT(kv_gateways, 16),
    LAYOUT(kv_replica, 8),
    LAYOUT(kv_move, 16),
    LAYOUT(kv_placement, 16),
    LAYOUT(kv_fault, 20),
    LAYOUT(kv_faults, 40),
    LAYOUT(kv_locality, 16),
    LAYOUT(kv_lock_options, 32),
    LAYOUT(kv_lock_event, 24),
    LAYOUT(kv_key, 16),
    LAYOUT(kv_many, 72),
    LAYOUT(kv_txn_condition, 56),
    LAYOUT(kv_txn_write, 56),
    LAYOUT(kv_txn, 48),
    LAYOUT(kv_txn_entry, 72),
    LAYOUT(kv_txn_result, 144),
    LAYOUT(kv_update, 64),
};

static void public_structs_keep_their_sizes(void **state)
{
    if (sizeof(void *) != 8)
        skip();
    for (size_t i = 0; i < sizeof layouts / sizeof *layouts; i++)
        if (layouts[i].size != layouts[i].released_size)
            fail_msg("struct %s has %zu bytes instead of %zu", layouts[i].name, layouts[i].size,
                     layouts[i].released_size);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(public_structs_keep_their_sizes)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
