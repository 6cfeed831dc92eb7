/* The records of a stream's consumer groups. They are items of the stream itself, so they are paged, copied and backed up with it.
 * A record's name begins with the highest ID and its kind, and therefore sorts after every entry:
 *
 *     kind        rest of the name          value
 *     COUNTERS                              highest deleted ID, entries added
 *     GROUP       group                     last delivered ID, entries read
 *     CONSUMER    group, consumer           seen time, active time
 *     PENDING     group, ID                 delivery time, deliveries, consumer
 *     OWNED       group, consumer, ID       (an index of PENDING by consumer)
 *
 * Numbers have 8 bytes. A string has a length of 2 bytes unless it comes last. A stream has no records until XGROUP, XSETID or the
 * removal of an entry needs them. Its inline form then has the kind X. After root_salvage, any record may be missing. */
#ifndef COLLECTION_STREAM_RECORD_H
#define COLLECTION_STREAM_RECORD_H

#include "model/collection/stream.h"

#define STREAM_RECORDS_KIND_BYTE 'X'
#define STREAM_NAME_MAX_BYTES 4096U /* Every pending entry repeats the names of its group and its consumer. */
#define STREAM_UNKNOWN        (-1)  /* For the entries that a group has read, and for an active time. */

enum stream_record_kind { STREAM_COUNTERS = 1, STREAM_GROUP, STREAM_CONSUMER, STREAM_PENDING, STREAM_OWNED };

struct stream_record {
    enum stream_record_kind kind;
    struct bytes group, consumer;
    struct stream_id id;
    int64_t count, time_ms, active_ms;
};

struct stream_record_storage {
    uint8_t bytes[2 * STREAM_NAME_MAX_BYTES + 64];
    size_t scope_bytes; /* The length of the item's name without its last part. */
};

static inline bool stream_is_record(const struct collection_item *item)
{
    return item->name.len > STREAM_ID_BYTES;
}

/* A record with a name beyond the limit can be searched for, but must not be stored. */
struct collection_item stream_record_encode(const struct stream_record *record,
                                            struct stream_record_storage *to);
bool stream_record_decode(const struct collection_item *item, struct stream_record *out);

#endif
