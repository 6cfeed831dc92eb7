/* The commands WATCH and UNWATCH; see round/watch.h. */
#include "gate/redis/redis.h"

void multi_unwatch(struct multi *m)
{
    watch_forget(&m->watches);
    charge_clear(&m->watch_charge);
}

static void on_versions(struct watch_reads *reads)
{
    struct command *c = container_of(reads->arena, struct command, arena);
    if (reads->status == KV_OK)
        command_ok(c);
    else
        command_fail_status(c, reads->status, false, reads->message);
}

/* Returns false after an answer, upon which run_command marks the watches as failed. */
static bool add_watches(struct command *c)
{
    struct watches *watches = &c->conn->multi.watches;
    for (uint32_t i = 1; i < c->argc; i++) {
        if (!watch_add(watches, c->argv[i]) ||
            !charge_set(&c->conn->multi.watch_charge, c->conn,
                        watches->arena.used_bytes + watches->room * sizeof *watches->at)) {
            command_overloaded(c, "out of memory");
            return false;
        }
        if (watches->keys.overflowed) {
            step_refuse_key_count(c);
            return false;
        }
    }
    return true;
}

void run_watch(struct command *c)
{
    struct watches *watches = &c->conn->multi.watches;
    uint32_t first_new = watches->count;
    if (c->conn->multi.on) {
        command_error(c, "ERR WATCH inside MULTI is not allowed");
        return;
    }
    struct watch_reads *reads = add_watches(c) ? command_state(c, sizeof *reads) : NULL;
    if (!reads)
        return;
    *reads =
        (struct watch_reads){&c->conn->redis->rounds, watches, &c->arena, on_versions, .next = first_new};
    watch_read(reads);
}

void run_unwatch(struct command *c)
{
    if (!c->cell) /* Inside a transaction, the watch ends with EXEC. */
        multi_unwatch(&c->conn->multi);
    command_ok(c);
}
