/* The encoding of model/activity.h; private to this folder. */
#ifndef WIRE_ACTIVITY_H
#define WIRE_ACTIVITY_H

#include "wire/codec.h"

extern const struct codec codec_stats_get;

/* Packs the whole body of a STATS message that carries the report. */
void wire_put_activity(struct encoder *e, const struct activity_report *report);

/* Returns NULL if the body has no report. */
const struct activity_report *wire_take_activity(struct decoder *d, const Gureum__Activity *b);

#endif
