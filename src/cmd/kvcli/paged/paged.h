/* How kvcli reads and writes paged collections. It holds each one whole, in the inline form, so no file contains a root or a page.
 *
 * A collection that was paged and exceeds 1 MiB is restored in pages. Every other collection that fits into a value is restored as
 * one value, which a gateway pages again at its next change. */
#ifndef CMD_KVCLI_PAGED_H
#define CMD_KVCLI_PAGED_H

#include "app/progress_line.h"
#include "cmd/kvcli/kvcli.h"
#include "collection/pager/whole.h"
#include "kv_gateway.h"
#include "model/collection/collection.h"

/* Returns the pager of the current command, which must have a handle. */
struct pager *paged_pager(struct cli *cli);

/* Works as kv_wait, and shows the number of copied pages if that takes long. */
void paged_wait(struct cli *cli, struct cli_progress *progress);

bool paged_fits_value(const struct cli *cli, struct bytes value);

/* Names a collection that could not be read or written, on standard error. */
void paged_report(struct bytes key, const char *message);

/* Does the same, or prints a line of JSON with --json. Returns the exit status. */
int paged_fail(const struct cli *cli, struct bytes key, int status, const char *message);

/* Runs `kvcli collections collect`, and returns the exit status. */
int paged_collect(struct cli *cli, struct bytes prefix);

/* ---- reading ---- */

#define WALKS_BYTES (32U << 20)

/* Reads that run side by side, as long as their collections fit into WALKS_BYTES. A larger collection is read alone. */
struct walks {
    struct cli *cli;
    struct cli_progress *progress;
    void (*on_turn)(void *arg); /* If it is set, it is called while the reads wait, outside any callback. */
    void *arg;
    /* Private. */
    uint32_t running;
    size_t bytes;
};

/* Waits for room, and begins a read. `done` is called exactly once, and after Ctrl-C with KV_E_CLOSED. */
void walks_add(struct walks *w, const struct pager_read *read, pager_result_fn done, void *arg);
void walks_finish(struct walks *w);

/* Returns whether `stored` is a root that only a walk can tell from `value`. */
bool paged_may_equal(struct bytes stored, struct bytes value);

/* ---- writing ---- */

/* A collection that fits into a value stays inline unless it `prefers_pages`. */
bool paged_is_wanted(const struct cli *cli, struct bytes value, bool prefers_pages);

/* Stores a collection in pages, as kv_put or kv_update would store it inline. If the cluster cannot take the pages and the
 * collection fits into a value, it is stored inline. `value` is borrowed until the callback. */
int paged_store(struct cli *cli, struct bytes key, struct bytes value, enum kv_condition condition,
                const struct kv_request *request, kv_result_fn done, void *arg);

#endif
