/* What the parts of the recorder share. recorder.c records faults and the fate of messages; the other parts record
 * the protocol of one kind of focus. */
#ifndef CMD_KVSIM_EXPLAIN_RECORDER_H
#define CMD_KVSIM_EXPLAIN_RECORDER_H

#include "base/map.h"
#include "sim/explain/journal.h"
#include "sim/describe.h"

/* The last recorded message that a node received. */
struct receipt {
    uint64_t id, at_us;
    uint32_t group;
};

struct key_recorder;

struct recorder {
    struct journal *journal;
    struct describe_names names;
    struct sim *sim;
    struct buf text;      /* of the next entry */
    struct map in_flight; /* the recorded messages by id: their group plus 1 */
    struct receipt received[JOURNAL_NODES_MAX + 1];
    struct stamp views[JOURNAL_NODES_MAX + 1]; /* what each node believes about the subject */
    uint32_t subject_member;
    uint32_t started; /* the nodes that have run */
    char network[sizeof((struct entry *)0)->text];
    struct key_recorder *key;
};

/* Appends an entry with the text in `recorder->text`, and clears that text. */
struct entry *recorder_add(struct recorder *recorder, const struct sim_event *event, uint32_t group);

/* A table from 64-bit keys to groups. A key that is absent gives 0. */
void group_map_set(struct map *map, uint64_t key, uint32_t group);
uint32_t group_map_get(const struct map *map, uint64_t key);

struct key_recorder *key_recorder_create(void);
void key_recorder_destroy(struct key_recorder *key);

void record_key(struct recorder *recorder, const struct sim_event *event);
void record_member(struct recorder *recorder, const struct sim_event *event);
void record_ring(struct recorder *recorder, const struct sim_event *event);
void record_clock(struct recorder *recorder, const struct sim_event *event);

#endif
