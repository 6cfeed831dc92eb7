/* What a client sees of a mergeable row unless it asks for the state. Released clients know only plain rows, so every
 * answer to a client passes through here. A flattened row has the stamp of the state, and must never be stored. */
#ifndef MODEL_FLATTEN_H
#define MODEL_FLATTEN_H

#include "model/row.h"

/* Replaces a mergeable row by its plain form, and sets `flattened_from`. A header without its payload keeps the size of
 * the state. Other rows stay as they are. KV_E_CORRUPT and KV_E_NO_MEMORY leave the row absent. */
int row_flatten(struct row *row);

#endif
