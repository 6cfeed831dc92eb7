/* Bits of a value, as Redis counts them: number 0 is the highest of the first byte. Behind the end there are zeros. */
#ifndef GATE_BITS_H
#define GATE_BITS_H

#include "base/bytes.h"

/* Cuts a range, both ends included and negative ones counted from the end, to what there is. False: nothing is left. */
bool bits_clamp(int64_t len, int64_t *from, int64_t *to);

/* How many of from..to are set. */
int64_t bits_count(struct bytes value, int64_t from, int64_t to);

/* The first of from..to that is `bit`; -1: there is none. */
int64_t bits_find(struct bytes value, bool bit, int64_t from, int64_t to);

/* Numbers of 1 to 64 bits, at any place. */
uint64_t bits_read(struct bytes value, uint64_t at, unsigned width);
void bits_write(uint8_t *value, uint64_t at, unsigned width, uint64_t number); /* all of it is there */

enum bits_overflow { BITS_WRAP, BITS_SATURATE, BITS_FAIL };

struct bits_type {
    bool is_signed;
    unsigned width; /* 64 at most, 63 if it is not signed */
};

/* u8, i64; false: no type. */
bool bits_parse_type(struct bytes word, struct bits_type *out);

/* The number that these bits are. */
int64_t bits_number(struct bits_type type, uint64_t bits);

/* What `number` plus `more` is in this type. False: it does not fit, and is to fail then. */
bool bits_add(struct bits_type type, int64_t number, int64_t more, enum bits_overflow how, int64_t *out);

#endif
