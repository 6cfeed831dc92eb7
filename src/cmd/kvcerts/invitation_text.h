/* The text of an invitation: lines of `name = value`, then each file below a line `[FILE]`, then `[end]`. Only known names are
 * accepted, so an invitation cannot choose a path. The checksum is a comment, and it is optional.
 *
 * Format 2 has the credential of an enrolment (enrolment.h). Format 1, of the releases up to 0.8.0, has the machine's
 * certificates and the gateway users instead. */
#ifndef CMD_KVCERTS_INVITATION_TEXT_H
#define CMD_KVCERTS_INVITATION_TEXT_H

#include "cmd/kvcerts/kvcerts.h"

#define INVITATION_FILES_1 "authority.pem crl.pem users node-cert.pem node-key.pem gate-cert.pem gate-key.pem"
#define INVITATION_FILES_2 "authority.pem crl.pem cert.pem key.pem"

struct invitation_text {
    const char *content;  /* From `format` to `[end]`, without comments. The checksum covers this. */
    const char *checksum; /* As the text states it, or "". */
    const char *problem;  /* NULL, or a clause that follows "is damaged:". */
};

/* Joins the lines that mail has wrapped, and drops quotation marks and the text around the invitation. */
struct invitation_text invitation_unwrap(const char *received);

#endif
