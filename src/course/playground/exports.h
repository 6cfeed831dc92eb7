/* The functions that kvsim.wasm exports to page/simulator.js. Every call gets a fresh instance of the module. */
#ifndef PLAYGROUND_EXPORTS_H
#define PLAYGROUND_EXPORTS_H

#include <stdbool.h>
#include <stdint.h>

/* Runs a script (course/playground/script.h), and prints the recording (course/playground/recorder.h) on standard output.
 * Returns false, with a message on standard error, if the script is invalid. */
bool playground_record(char *text);

/* The trace hash of `kvsim --nodes 0 --seed SEED --topology TOPOLOGY`, with `--scenario SCENARIO` unless that is
 * empty. Tests compare it with the hash of the native build. */
uint64_t playground_trace(uint32_t seed, const char *topology, const char *scenario);

#endif
