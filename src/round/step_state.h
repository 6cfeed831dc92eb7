/* The working state of a step, which is the part of a round (rounds.h) that commands see: a cell for each key, and what the step's commands share.
 *
 * A step can have thousands of cells and as many commands. It therefore lists the cells that are in use, and a command costs
 * nothing for the other cells. */
#ifndef ROUND_STEP_STATE_H
#define ROUND_STEP_STATE_H

#include "base/list.h"
#include "base/map.h"
#include "round/cell.h"

#define STEP_VALUES_MAX_MIB 64u /* The values of all cells together, if there are several. */
#define STEP_FIRST_CELLS    8u  /* These need no allocation, and are not in the index. */

/* What the commit has to check about a key. Each level includes the ones before it. */
enum dependency {
    DEPENDS_UNUSED,
    DEPENDS_ON_NOTHING, /* The key is only overwritten. */
    DEPENDS_ON_PRESENCE,
    DEPENDS_ON_VALUE,
    DEPENDS_ON_HISTORY, /* The key is watched, so it must not even be created and deleted again. */
};

struct step_size {
    size_t memory_bytes;
    size_t value_bytes; /* The size that the values would have in the store. */
    size_t writes, written_name_bytes;
};

/* Every cell that commands see is part of this. */
struct step_cell {
    struct cell cell;
    struct step_state *step;
    struct kv_stamp stamp;        /* The version that was read; zero if no value is stored. */
    struct kv_stamp absent_stamp; /* The version of the tombstone or the expired value, or zero. */
    enum dependency
        dependency; /* It remains if a command is rolled back, since the reply may depend on the key. */
    bool mergeable; /* The value that was read is that of a causal key, a counter or a set. */
    struct map_link same_hash;
    struct list visible, unsaved, unsettled; /* The links in the step's lists of these names. */
    struct step_size counted;                /* Its share of the step's size. */
};

struct step_state {
    struct step_cell **cells, *first_cells[STEP_FIRST_CELLS];
    uint32_t count, room; /* A script without declared keys begins with a cell that has no key. */
    struct map index;
    struct list visible;   /* The running member of the round has named or fetched these keys. */
    struct list unsaved;   /* These cells may differ from their savepoints. */
    struct list unsettled; /* These cells may differ from what `size` has counted. */
    uint32_t visible_count;
    struct step_size size;
    bool shared;                /* Other members of the round have run on the cells. */
    bool over_limit;            /* The running member was refused because of `size`. */
    enum dependency dependency; /* Of the current command, on each key that it uses. */
    struct buf outbox; /* The messages to publish if the step succeeds; see gate/redis/pubsub/publish.h. */
    size_t saved_outbox_len;
    void *host; /* The state that the host keeps for the step. */
};

static inline struct step_cell *step_cell_of(struct cell *cell)
{
    return container_of(cell, struct step_cell, cell);
}

static inline struct step_state *cell_step(struct cell *cell)
{
    return step_cell_of(cell)->step;
}

static inline void step_cell_depend(struct step_cell *cell, enum dependency dependency)
{
    if (cell->dependency < dependency)
        cell->dependency = dependency;
}

/* An empty hash (key_expiry.h) is stored and yet absent. */
static inline bool step_cell_is_empty_hash(const struct step_cell *cell)
{
    return cell->stamp.hlc && !cell->cell.now.there && !cell->cell.now.changed;
}

static inline bool step_is_visible(const struct step_cell *cell)
{
    return cell && list_linked(&cell->visible);
}

void step_init(struct step_state *step); /* The step is zeroed, and must not move afterwards. */
void step_deinit(struct step_state *step);

/* Adds an empty cell for a new key. The caller owns the memory of both. Returns false if memory has run out. */
bool step_add(struct step_state *step, struct step_cell *cell, struct bytes key);

void step_reset(struct step_state *step,
                uint32_t count); /* Frees all values, and keeps the first `count` cells. */

void step_show(struct step_cell *cell);
void step_hide_all(struct step_state *step);

struct step_cell *step_find(const struct step_state *step,
                            struct bytes key); /* NULL: the step lacks the key. */

/* Returns the cell of a key and marks it as used, or returns NULL if the key is not visible. */
struct cell *step_use(struct step_state *step, struct bytes key);

/* The functions of cell.h, applied to all cells and to the outbox. */
void step_save(struct step_state *step);
void step_rollback(struct step_state *step);
void step_discard(struct step_state *step);

void step_touch(struct step_cell *cell); /* Announces a change of a cell that step_use has not returned. */
void step_count(struct step_cell *cell); /* Updates the step's size, for a cell that has just been filled. */
void step_settle(struct step_state *step,
                 bool compacts); /* Counts the cells that were used since the last call. */
size_t step_bytes(const struct step_state *step);
void step_free_values(struct step_state *step);

/* Whether the commands have both read and changed a mergeable key, which no write can do exactly. */
bool step_builds_on_mergeable(const struct step_state *step);

#endif
