/* Removes one key for DEL. A conditional write reports exactly whether the key existed. If that write is impossible and
 * atomicity.h allows it, a plain read and a plain delete take its place. A mergeable key gets the delete of its own type,
 * because the additions to a counter can outlive a tombstone. */
#include <stdlib.h>

#include "gate/redis/commands/crdt.h"
#include "gate/redis/redis.h"

struct removal {
    struct command *command;
    struct bytes key;
    bool existed;
    kv_result_fn done;
    void *arg;
};

static void finish(struct removal *removal, const struct kv_result *r)
{
    removal->done(r, removal->arg);
    free(removal);
}

static void sent(struct removal *removal, int rc)
{
    if (rc != KV_OK)
        finish(removal, &(struct kv_result){.status = rc, .message = kv_reason()});
}

static void on_deleted(const struct kv_result *r, void *arg)
{
    struct removal *removal = arg;
    struct kv_result result = *r;
    if (r->status == KV_OK && !removal->existed)
        result.status = KV_E_NOT_FOUND;
    finish(removal, &result);
}

/* A failed read must not stop the delete, since W replicas may be reachable when R are not. */
static void on_read(const struct kv_result *r, void *arg)
{
    struct removal *removal = arg;
    struct command *c = removal->command;
    struct kv_request request = command_request(c);
    kv_result_fn done = on_deleted;
    removal->existed = r->status == KV_OK;
    if (result_is_mergeable(r)) {
        sent(removal, crdt_delete(c, removal->key, on_deleted, removal));
        return;
    }
    struct own *own = own_begins(c, removal->key, true, &done, &arg);
    sent(removal,
         own_sent(own, kv_del(c->gate->kv, removal->key.data, removal->key.len, &request, done, arg)));
}

static void delete_mergeable(struct removal *removal)
{
    kv_result_fn done = on_deleted;
    void *arg = removal;
    removal->existed = true;
    struct own *own = own_begins(removal->command, removal->key, true, &done, &arg);
    sent(removal, own_sent(own, crdt_delete_by_majority(removal->command, removal->key, done, arg)));
}

static void on_removed(const struct kv_result *r, void *arg)
{
    struct removal *removal = arg;
    if (r->status == KV_E_WRONG_TYPE)
        delete_mergeable(removal);
    else if (!r->unknown && atomicity_allows_plain_delete(removal->command, r->status))
        sent(removal, command_get(removal->command, removal->key, on_read, removal));
    else
        finish(removal, r);
}

int command_delete(struct command *c, struct bytes key, kv_result_fn done, void *arg)
{
    static const struct kv_update remove = {.what = KV_REMOVE};
    if (crdt_covers(c->gate, key))
        return crdt_delete(c, key, done, arg);
    struct cell *cell = c->cell ? step_use(cell_step(c->cell), key) : NULL;
    if (cell && !cell->now.there)
        cell_bury(cell);
    if (cell)
        return command_update(c, key, &remove, done, arg);
    struct removal *removal = malloc(sizeof *removal);
    if (!removal)
        return KV_E_NO_MEMORY;
    *removal = (struct removal){.command = c, .key = key, .done = done, .arg = arg};
    int rc = command_update(c, key, &remove, on_removed, removal);
    if (rc != KV_OK)
        free(removal);
    return rc;
}
