/* The commands on streams, whose format model/collection/stream.h describes. stream_group.h has those on consumer groups. */
#ifndef GATE_TYPES_STREAM_H
#define GATE_TYPES_STREAM_H

#include "gate/redis/types/stream_items.h"

/* What a blocking XREAD remembers between its reads, since `$` means the end of a stream at the first read. */
struct stream_cursor {
    bool blocked;             /* The first read is over, and `after` no longer changes. */
    struct stream_id after[]; /* One for each key. */
};

struct xread_options {
    uint64_t count;    /* The most entries of each stream. */
    int64_t block_ms;  /* Negative without BLOCK. */
    uint32_t group_at; /* The word that names the group. The consumer follows. */
    bool no_ack;
};

/* The entries that XREAD or XREADGROUP returns for one key. */
struct xread_result {
    struct items items;
    struct stream_range range;
    bool is_history; /* The reply lists the key even without entries. */
};

/* Parses the options of XREAD or XREADGROUP. Returns NULL, or the text of the error. */
const char *xread_parse(const struct command_info *info, const struct bytes *words, uint32_t count,
                        uint64_t now_ms, struct xread_options *out);
void xread_reply(struct type_call *t, struct xread_result *results);

void type_xadd(struct type_call *t);
void type_xtrim(struct type_call *t);
void type_xdel(struct type_call *t);
void type_xsetid(struct type_call *t);
void type_xlen(struct type_call *t);
void type_xrange(struct type_call *t);
void type_xread(struct type_call *t);

#endif
