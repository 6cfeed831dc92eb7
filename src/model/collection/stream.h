/* Redis streams. A stream is a collection of the kind x, whose items have a name and a value as in a hash:
 *
 *     | header, kind x | "", last ID | ID, fields | ID, fields ...
 *
 * The first item is not an entry. It holds the highest ID that was ever added, so a stream outlives its entries and never
 * repeats an ID. An ID is stored as two big-endian numbers of 8 bytes, which makes the order of the names that of the IDs.
 * An entry's fields and their values alternate, as strings of collection.h. Consumer groups follow the entries (stream_record.h). */
#ifndef COLLECTION_STREAM_H
#define COLLECTION_STREAM_H

#include "model/collection/collection.h"

#define STREAM_ID_BYTES      16u
#define STREAM_ID_TEXT_BYTES 42u

struct stream_id {
    uint64_t ms, sequence;
};

int stream_id_cmp(struct stream_id a, struct stream_id b);

struct stream_id stream_id_decode(struct bytes stored);
struct bytes stream_id_encode(struct stream_id id, uint8_t out[STREAM_ID_BYTES]);

/* Parses MS-SEQUENCE, or MS alone, which gets `default_sequence`. */
bool stream_id_parse(struct bytes text, uint64_t default_sequence, struct stream_id *out);
const char *stream_id_print(struct stream_id id, char out[STREAM_ID_TEXT_BYTES]);

#endif
