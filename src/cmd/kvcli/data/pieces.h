/* A dump divides a collection that does not fit into a value into pieces of its inline form, on consecutive lines:
 *
 *     KEY <TAB> BYTES [<TAB> EXPIRES] <TAB> piece OFFSET/TOTAL
 *     {"key": KEY, "piece": BYTES, "offset": OFFSET, "total": TOTAL, "expires_ms": EXPIRES} */
#ifndef CMD_KVCLI_PIECES_H
#define CMD_KVCLI_PIECES_H

#include "app/lines.h"

#define PIECE_BYTES (1U << 20)

/* This line precedes a collection that fits into a value, but was paged. */
#define PAGED_MARK LINES_MARK ": the next collection is paged"

struct piece_place {
    uint64_t offset;
    uint64_t total; /* 0: the record is not a piece. */
};

/* Adds the last column to the line that lines_write has just written. */
int piece_append_column(struct piece_place place, struct buf *line);

/* Removes that column from a line, if the line has one. */
struct piece_place piece_take_column(struct bytes *line);

/* The pieces of one collection that have been read so far. */
struct pieces {
    uint64_t first_line;
    struct buf key, value;
    struct buf raw; /* The lines, if the caller wants to keep them. */
};

struct records;

/* Checks that the current record, or the end of the file, may follow the pieces before it. Returns as records_next does. */
int pieces_check(struct records *r, bool at_end);

/* Adds the current record, which begins or continues the collection. Returns KV_OK or KV_E_NO_MEMORY. */
int pieces_add(struct pieces *p, const struct records *from, bool keeps_raw);
void pieces_deinit(struct pieces *p);

#endif
