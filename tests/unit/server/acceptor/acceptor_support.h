/* An acceptor without a node. The rig supplies its clock, its ring and its disk, and the test plays the store. */
#ifndef TESTS_ACCEPTOR_SUPPORT_H
#define TESTS_ACCEPTOR_SUPPORT_H

#include "unit/rings.h"

#include "base/buf.h"
#include "server/acceptor/acceptor.h"
#include "unit/wrapped.h"

#define START_HLC   hlc_from_ms(UINT64_C(1700000000000))
#define SOON_HLC    (START_HLC + 100)
#define RIG_AGE_MS  60000u
#define KEY         bytes_str("k")
#define TOKEN       key_token(KEY)
#define BALLOT(hlc) ((struct stamp){hlc, 1})

enum { RECORD_PROMISES, RECORD_FLOORS, RECORDS };

struct rig {
    struct acceptor *a;
    struct acceptor_step at;
    struct acceptor_config config;
    struct ring *ring;
    struct gaps lost;
    struct outbox out; /* The writes of records that have not ended yet. */
    struct buf disk[RECORDS];
};

/* Starts member 1 of three on an empty disk. */
void rig_start(struct rig *r, uint32_t table_max);
/* Starts it without a ring, for rig_adopt. */
void rig_start_outside(struct rig *r);
void rig_destroy(struct rig *r);

void rig_adopt(struct rig *r, const struct ring_spec *spec);
void rig_pass(struct rig *r, uint64_t us);
/* Ends the writes of records with this status. Returns their number. */
uint32_t rig_sync(struct rig *r, int status);
/* Loses the memory and the writes that have not ended, and starts again. */
void rig_crash(struct rig *r);

/* These wait for the disk if they must, and end the row's write successfully. They take the rows over. */
int rig_prepare(struct rig *r, struct bytes key, uint64_t hlc);
int rig_write(struct rig *r, struct bytes key, struct row row, uint8_t flags);
int rig_accept(struct rig *r, struct bytes key, uint64_t hlc);
enum put_verdict rig_offer(struct rig *r, uint64_t hlc, struct row stored);
bool rig_vouches(struct rig *r, struct bytes key, struct row stored);
/* Returns the flags of the answer: DEED_UNREAD, DEED_RESIZED, or 0 if the put is not withdrawn. */
uint8_t rig_withdraw(struct rig *r, uint64_t hlc);

static inline struct row round_row(uint64_t hlc)
{
    return guarded_row(visible_row("v", hlc));
}

#endif
