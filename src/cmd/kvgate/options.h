/* What kvgate was told: by flags, and by the file that --config names. */
#ifndef GATE_OPTIONS_H
#define GATE_OPTIONS_H

#include "gate/gate.h"

/* Parses, checks, and leaves with exit 2 and a sentence when something is wrong. */
void gate_options_parse(int argc, char **argv, struct gate_options *out);

#endif
