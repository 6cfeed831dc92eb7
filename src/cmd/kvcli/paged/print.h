/* Prints the collections that libkv refuses with KV_E_TOO_LARGE, because they do not fit into a value. */
#ifndef CMD_KVCLI_PAGED_PRINT_H
#define CMD_KVCLI_PAGED_PRINT_H

#include "cmd/kvcli/kvcli.h"

enum print_form { PRINT_VALUE, PRINT_KEY_AND_VALUE };

/* Reads and prints one collection, and returns the exit status. */
int paged_print(struct cli *cli, struct bytes key, enum print_form form);

/* A callback cannot wait for a collection, so it notes the key in `keys`. paged_print_noted then prints the collections one by
 * one, frees `keys`, and returns the worst exit status. */
void paged_note_key(struct buf *keys, struct bytes key);
int paged_print_noted(struct cli *cli, struct buf *keys);

#endif
