#include "gate/redis/commands/lookup.h"

#include "gate/redis/commands/crdt.h"
#include "gate/redis/redis.h"
#include "model/collection/database.h"

static const struct type_value ABSENT = {0};

/* The cell keeps the decoded hash for the next element that names it. */
static struct type_value read_field(struct type_call *t, struct cell *cell, struct bytes field)
{
    struct items hash = cell_items(cell);
    hash.kind = COLLECTION_HASH;
    hash.now_ms = cell->now_ms;
    if (hash.count == 0 &&
        (items_read(&hash, cell->now.value) != KV_OK || cell_keep_items(cell, &hash, false) != KV_OK)) {
        t->items.failed = true;
        return ABSENT;
    }
    hash.pages = t->items.pages;
    const struct collection_item *item = items_find(&hash, field);
    t->items.failed |= hash.failed;
    return item ? (struct type_value){true, item->value} : ABSENT;
}

struct type_value lookup_in_step(struct type_call *t, struct bytes name, struct bytes field)
{
    struct command *c = container_of(t, struct type_job, call)->command;
    uint8_t storage[KV_KEY_MAX_BYTES];
    struct bytes key = database_key(c->database, name, storage, sizeof storage);
    if (key.len == 0)
        return ABSENT;
    struct cell *cell = step_use(cell_step(c->cell), key);
    if (!cell) {
        t->lacks_keys = true;
        t->items.failed |= !key_set_add(c->state, &c->arena, key);
        return ABSENT;
    }
    if (collection_kind_of(cell->now.value) != (field.len ? COLLECTION_HASH : COLLECTION_NONE))
        return ABSENT;
    return field.len ? read_field(t, cell, field) : (struct type_value){cell->now.there, cell->now.value};
}

void lookup_fetch(struct command *c, const struct key_set *missing)
{
    for (uint32_t i = 0; i < missing->count; i++) {
        struct bytes key = missing->at[i].key;
        if (gate_asks_who(c->gate) && !identity_may(&c->conn->who, false, key)) {
            session_audit(c->conn, AUDIT_DENIED, audit_details("command=%s reason=prefix", c->info->name));
            command_error(c, "NOPERM this user has no permissions to access a key that BY or GET names");
            return;
        }
        if (crdt_covers(c->gate, key)) {
            command_unsupported(c, "BY and GET cannot name a key under --crdt-prefix; read it with MGET");
            return;
        }
    }
    if (part_fetch(c, missing))
        c->info->run(c);
}
