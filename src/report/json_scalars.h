/* Reads JSON in which a number or a boolean stands for its own text. Converting a parsed number would change the text:
 * 1.10 would become 1.1, and a long ID would lose digits. */
#ifndef REPORT_JSON_SCALARS_H
#define REPORT_JSON_SCALARS_H

#include <jansson.h>

#include "base/bytes.h"

/* As json_loadb, but numbers and booleans become strings if they are the value of a member that `names` lists. The list
 * ends with NULL. If `names` is NULL, all numbers and booleans become strings. `error` may be NULL. */
json_t *json_load_scalars_as_text(struct bytes text, const char *const *names, size_t flags,
                                  json_error_t *error);

#endif
