/* A working copy of one key's value. The commands of a transaction, a script or a combined round change the cell in place,
 * and the result is encoded and written once. The cell answers the same requests as libkv, but synchronously.
 *
 * Each script and each command of a shared round has a savepoint, which is a copy of the cell's root.
 * Later changes copy a block before they write to it, so a rollback only restores the root. When garbage
 * outweighs the value, the cell moves to a new arena, so its memory follows the value and not the number
 * of commands. */
#ifndef ROUND_CELL_H
#define ROUND_CELL_H

#include "base/arena.h"
#include "collection/items.h"
#include "kv_causal.h"
#include "round/key_expiry.h"

#define CELL_ARENA_BYTES (SIZE_MAX / 2) /* The step counts the memory of its cells after each command. */

/* Everything that a rollback restores. */
struct cell_state {
    bool there;
    bool changed;
    bool only_buried;   /* The only changes are deletes that found no key, which WATCH ignores. */
    struct bytes value; /* Only the header of a collection whose items are ahead of their encoding. */
    uint8_t *writable;  /* The memory of `value` if it has `room` bytes to grow in; otherwise NULL. */
    size_t room;
    size_t shared;      /* The number of leading bytes of `writable` that the savepoint refers to. */
    struct items items; /* The decoded collection; empty until a command needs it. */
    uint64_t ttl_ms;    /* 0: no TTL */
    bool until;         /* `ttl_ms` is a time, as with KV_UNTIL. */
    bool same_ttl;      /* The TTL is the stored one. */
};

/* A cell points into itself, so it must not be moved. */
struct cell {
    struct bytes key; /* data NULL: a script without keys */
    struct cell_state now, saved;
    struct arena arena;
    struct arena saved_arena; /* The arena of `saved` after `now` has moved to a new one; otherwise empty. */
    size_t compacted_bytes;   /* The size of the value after the last compaction. */
    uint64_t version, saved_version;
    uint64_t
        now_ms; /* The reading time (key_expiry.h). No hash field expires while commands run on the cell. */
    struct key_expiry stored_expiry;
    uint64_t stored_until_ms; /* When the stored key expires, on the cluster's clock; 0: never. */
};

/* Whether the result has the value of a causal key, a counter or a set. */
static inline bool result_is_mergeable(const struct kv_result *r)
{
    return r->status != KV_E_NOT_FOUND && r->kind > KV_KIND_PLAIN;
}

static inline bool cell_is_intact(const struct cell *cell)
{
    return !cell->now.changed || cell->now.only_buried;
}

static inline bool cell_is_paged(const struct cell *cell)
{
    return cell->now.items.root || collection_is_root(cell->now.value);
}

/* Copies what was read. The result's TTL is a time, as with KV_UNTIL. The cell needs cell_deinit even after KV_E_NO_MEMORY. */
int cell_init(struct cell *cell, struct bytes key, const struct kv_result *read, uint64_t now_ms);
void cell_deinit(struct cell *cell);
size_t cell_bytes(const struct cell *cell); /* The memory in use. */

/* Says what to write to the store: KV_SET or KV_REMOVE, without a condition. The value lies in the cell. */
int cell_result(struct cell *cell, struct kv_update *out, bool *until, uint64_t now_ms);

/* A cell has one savepoint, which cell_save replaces in constant time. */
void cell_save(struct cell *cell);
void cell_rollback(struct cell *cell);
void cell_discard(struct cell *cell); /* Nothing that has been done so far is to be written. */

/* Frees the garbage of earlier commands, in amortised constant time. It invalidates all pointers into the value. */
void cell_compact(struct cell *cell);

/* As kv_update, but `done` is called before this returns. `until` is the form of the caller's TTLs. A result may have only
 * the header of a collection, unless cell_encode was called before. */
int cell_update(struct cell *cell, const struct kv_update *u, bool until, uint64_t now_ms, kv_result_fn done,
                void *arg);
int cell_encode(struct cell *cell);
int cell_recode(struct cell *cell,
                struct bytes value); /* Replaces a collection by another form of the same items. */

int cell_copy(struct cell *to, struct cell *from); /* Copies an existing value with its TTL. */
void cell_remove(struct cell *cell);

/* Deletes an absent key. The tombstone defeats an unordered put that has not arrived yet. */
void cell_bury(struct cell *cell);

/* Pads a string with zeros to at least `len` bytes and returns its first byte, or NULL without memory. The caller may change
 * the bytes from `from` on, and then passes `now.value` to cell_update, which does not copy it. */
uint8_t *cell_edit(struct cell *cell, size_t from, size_t len);

/* Lends the decoded collection to a command, and takes it back. The items are empty if they are not decoded yet. */
struct items cell_items(struct cell *cell);
int cell_keep_items(struct cell *cell, const struct items *items, bool changed);

#endif
