/* The records of a zone file, checked as a whole zone. Problems are printed to stderr as FILE:LINE: TEXT. */
#ifndef CMD_KVCLI_ZONEFILE_CONTENTS_H
#define CMD_KVCLI_ZONEFILE_CONTENTS_H

#include "dns/zonefile/dns_text.h"
#include "app/progress_line.h"

struct dns_entry {
    struct dns_part_record record; /* points into `bytes`; `place` is its position in the file */
    const char *path;
    uint64_t line;
    uint32_t expires_s;
    bool stored; /* for the caller: the zone has this record already */
    uint8_t bytes[];
};

struct dns_contents {
    uint8_t zone[DNS_NAME_MAX];
    size_t zone_len;            /* If it is 0 at first, the file's first record names the zone. */
    struct dns_entry **entries; /* sorted by owner, type and data, and without duplicates */
    size_t count, capacity;
    uint32_t errors, warnings;
    struct cli_progress progress;
};

/* Reads and checks a whole file of `size` bytes (0: unknown). Returns KV_OK, even if c->errors has grown, or
 * KV_E_NO_MEMORY. The entries' paths belong to `text`. */
int dns_contents_read(struct dns_contents *c, struct dns_text *text, uint64_t size);
void dns_contents_deinit(struct dns_contents *c);

/* Finds the entry that equals a record, as DNS compares records. */
struct dns_entry *dns_contents_find(const struct dns_contents *c, struct bytes owner, uint16_t type,
                                    struct bytes data);

/* Returns the first entry of `owner` with this type, or with any type for 0. */
struct dns_entry *dns_contents_first(const struct dns_contents *c, struct bytes owner, uint16_t type);

/* Returns the topmost DNAME record or delegation that keeps queries from reaching a record of this type, or NULL. An
 * address below a delegation may be glue, and so counts as reachable. */
const struct dns_entry *dns_contents_occluder(const struct dns_contents *c, struct bytes owner,
                                              uint16_t type);

__attribute__((format(printf, 3, 4))) void
dns_contents_fail(struct dns_contents *c, const struct dns_entry *at, const char *format, ...);

__attribute__((format(printf, 3, 4))) void
dns_contents_warn(struct dns_contents *c, const struct dns_entry *at, const char *format, ...);

/* The rules below also apply to single changes. */

/* Returns why a record cannot be at its name in `zone`, whatever else is there, or NULL. */
const char *dns_placement_problem(const struct dns_part_record *r, struct bytes zone, bool lease);

/* Whether two different records of these types cannot share a name. */
bool dns_types_conflict(uint16_t a, uint16_t b);

/* Completes the sentence "... because NAME" for a name that occludes a record. */
const char *dns_occlusion_text(bool dname);

#endif
