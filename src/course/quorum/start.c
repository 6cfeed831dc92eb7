/* Assignment "quorum". The header describes every function. The (void) casts only silence the compiler: delete them. */
#include "course/quorum/quorum.h"

/* Milestone 1 */
struct quorum_step coordinate_write(const struct quorum_request *request)
{
    (void)request;
    return (struct quorum_step){.outcome = QUORUM_WAIT};
}

/* Milestone 2 */
int compare_versions(struct version a, struct version b)
{
    (void)a, (void)b;
    return 0;
}

/* Milestone 2 ignores `linearizable`. Milestone 3 adds read repair. */
struct quorum_step coordinate_read(const struct quorum_request *request, bool linearizable)
{
    (void)request, (void)linearizable;
    return (struct quorum_step){.outcome = QUORUM_WAIT};
}
