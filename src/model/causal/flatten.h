/* What a client sees of a wrapped row, and of a mergeable row unless it asks for the state. Clients know only
 * plain rows, so every answer to a client passes through here. A flattened row must never be stored. */
#ifndef MODEL_FLATTEN_H
#define MODEL_FLATTEN_H

#include "model/row.h"

/* Replaces a wrapped row, which must have its payload, by its visible row. Then replaces a mergeable row by its plain
 * form, and sets `flattened_from`. A mergeable header without its payload keeps the size of the state. Other rows stay as
 * they are. KV_E_CORRUPT and KV_E_NO_MEMORY leave the row absent. */
int row_flatten(struct row *row);

/* The header that readers see, without a payload. It is absent if a wrapped row is damaged or contains no row. */
struct row row_visible_header(const struct row *row, struct bytes payload);

/* The header that stands for a locked key without a value in a scan. It is a tombstone that is older than every write. */
struct row row_locked_absence(void);

/* The answer to a client that asks only for the version. A wrapped row yields its outer stamp, because a write must
 * exceed that stamp to replace the row. */
struct row row_stamp_header(const struct row *row);

#endif
