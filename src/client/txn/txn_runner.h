/* Runs the transactions of a handle: admits them in order, sends their steps as conditional writes, and keeps their time.
 *
 * Steps bypass the handle's window of requests, because the requests in the window may be waiting for the very locks that
 * the steps would release. Each transaction has a window of its own instead, and the sum of those windows is limited. */
#ifndef CLIENT_TXN_RUNNER_H
#define CLIENT_TXN_RUNNER_H

#include "base/list.h"
#include "client/client.h"
#include "client/txn/txn_private.h"

#define TXN_RUNNING_MAX       256u
#define TXN_RUNNING_STEPS_MAX 1024u
#define TXN_WINDOW            256u

/* Large transactions leave one window to the small ones, which would otherwise wait for seconds behind them. */
#define TXN_LARGE_STEPS_MAX (TXN_RUNNING_STEPS_MAX - TXN_WINDOW)

struct txn_step;

struct client_txns {
    struct list queued, queued_large, running; /* Of struct txn_run. */
    struct list prelocking;                    /* The running prelocks. */
    struct list answered;                      /* The finished requests of steps. */
    uint32_t count, running_count, running_steps, large_steps;
    uint32_t window; /* TXN_WINDOW, unless the simulator has narrowed it. */
    size_t bytes;
    uint64_t last_id;
    enum kv_txn_step stop_after;
    struct private_primaries primaries;
};

void client_txns_init(struct client_txns *txns);
void client_txns_deinit(struct client *c);

int client_txn_submit(struct client *c, uint64_t now_us, const struct client_order *order);

/* Gives later transactions a smaller window, so that a simulation needs few keys to fill it, and private primaries whenever
 * they can use them. */
void client_txn_narrow(struct client *c, uint32_t window);

/* Continues the transactions whose steps have ended. On a closed handle, this ends all transactions. */
void client_txns_continue(struct client *c, uint64_t now_us);
void client_txns_stood_still(struct client *c, uint64_t now_us, uint64_t for_us);

bool client_step_needs_value(const struct txn_step *step);

#endif
