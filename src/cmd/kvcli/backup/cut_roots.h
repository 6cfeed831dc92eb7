/* Replaces the roots in a settled cut by the collections that they reach. A busy collection has an image for each transaction, so
 * only the roots that the cut has chosen are walked. A backup cannot pin pages. If a root's pages have been collected, the cut
 * moves forward on that key, and the next walk reuses the pages of the last one. */
#ifndef CMD_KVCLI_CUT_ROOTS_H
#define CMD_KVCLI_CUT_ROOTS_H

#include "cmd/kvcli/backup/cut.h"
#include "cmd/kvcli/paged/paged.h"

struct cut_roots {
    struct cut *cut;
    struct walks *walks;
    /* Private. */
    struct map by_key;                /* From the address of a cut_key to its running or repeated walk. */
    size_t kept_bytes, largest_bytes; /* The sum and the maximum of the pages that are kept for reuse. */
    enum consistency verdict;
};

/* Unless it fails or is interrupted, the cut afterwards has either no root or a stale key. */
enum consistency cut_roots_assemble(struct cut_roots *roots);
void cut_roots_deinit(struct cut_roots *roots);

#endif
