/* Relays the enrolment of invited machines (model/access/exchange.h). A machine repeats its request until the reply has a
 * grant, and the authority asks every member for requests. The node reads neither text, and need not be trusted with them:
 * the request is signed, and the grant holds only certificates. */
#ifndef SHELL_MAILBOX_H
#define SHELL_MAILBOX_H

#include "model/access/exchange.h"

#define MAILBOX_SLOTS   64u
#define MAILBOX_KEEP_US UINT64_C(10000000) /* A request that is not repeated for this long is dropped. */

/* A grant uses the invitation up, so the authority gets only a request whose sender has asked since the authority first looked. */
enum mailbox_state { MAIL_POSTED, MAIL_NOTICED, MAIL_REPEATED };

struct mailbox_slot {
    enum mailbox_state state;
    struct blob *request; /* NULL: the slot is free. */
    struct blob *grant;
    uint64_t ticket, asked_us;
};

/* All zeros is an empty mailbox. */
struct mailbox {
    struct mailbox_slot slots[MAILBOX_SLOTS];
};

/* Serves ACCESS_REQUEST, ACCESS_COLLECT or ACCESS_GRANT. The reply owns a reference to its text. */
void mailbox_step(struct mailbox *box, uint64_t now_us, const struct msg_access *m, struct msg_access *reply);

void mailbox_deinit(struct mailbox *box);

#endif
