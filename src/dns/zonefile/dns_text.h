/* Records as text: zone files (RFC 1035, section 5) and the arguments of a command. Where the standard leaves room, the
 * reader does what BIND 9.18 does. The parts are in zonefile/.
 *
 * A file is read as app/text.h says, and may use $ORIGIN, $TTL, $GENERATE and $INCLUDE. A relative $INCLUDE path is
 * tried in the working directory, and then beside the including file. Every record type of BIND is accepted, except
 * MD, MF and the records of a signed zone. Any type can also be written as in RFC 3597.
 *
 * Owner names are stored in lower case, and names in data keep their case. All records of one name and type share a
 * TTL: adjacent lines get that of their first line, and a later group of lines overrides it. An import warns when
 * it changes a TTL, or ignores a record outside the zone.
 *
 * An import differs from named-checkzone in these cases:
 *
 *   - It refuses a TTL above 2,147,483,647, text after an EUI address, and a negative LOC size, for which BIND
 *     loads another value.
 *   - It refuses key flags that are not decimal, a dohpath that is not ASCII, and KEY beside a CNAME.
 *   - It only warns of a name server in the zone that has no address.
 *   - It accepts a quoted CAA tag, an unquoted URI, the SVCB key ohttp, and CDS without a matching DNSKEY.
 *
 * The parser is our own, because the ldns library wraps numbers that are out of range and lacks $GENERATE,
 * and the licence of Knot's scanner does not allow linking. tests/cluster/dns/dns_zonefile_test.sh
 * compares the parser with BIND on generated files. */
#ifndef CMD_KVCLI_DNS_TEXT_H
#define CMD_KVCLI_DNS_TEXT_H

#include <stdio.h>

#include "dns/zonefile/scan.h"
#include "dns/zone/part.h"

#define DNS_TEXT_TTL      3600u      /* of a record on the command line that has none */
#define DNS_EXPIRES_MAX_S 315360000u /* ten years, as for --expires */

/* A comment after a record that begins with this word holds what zone files cannot express:
 *     api 5 A 10.0.0.7 ; gureum: expires=30 check=tcp:8080 */
#define DNS_ANNOTATION "gureum:"

struct dns_text {
    int text_words; /* So many of the last arguments of a TXT record are literal text, whatever they begin with. */
    /* These describe the last record or error. */
    const char *path; /* of its file, which may be an included one; valid until dns_text_deinit */
    uint64_t line;
    bool has_ttl;              /* its TTL was written, not inherited */
    uint32_t expires_s;        /* from its annotation; 0: it is not a lease */
    char why[DNS_WHY_MAX];     /* it was refused */
    char warning[DNS_WHY_MAX]; /* empty if there is none */
    uint8_t owner[DNS_NAME_MAX];
    uint8_t *data;
    struct dns_reader *reader; /* NULL without a file */
};

/* `file` is NULL for command-line arguments alone. `origin` is "" if the file has to name its zone itself. Returns
 * KV_OK, KV_E_NO_MEMORY, or KV_E_INVALID if `origin` is not a name. $INCLUDE is refused. */
int dns_text_init(struct dns_text *t, FILE *file, const char *origin);

/* The same for a file that has a path, and may include others. */
int dns_text_open(struct dns_text *t, FILE *file, const char *path, const char *origin);
void dns_text_deinit(struct dns_text *t);

/* Returns 1 for the next record, 0 at the end, or KV_E_MALFORMED with t->why. Reading can go on after an error, but an
 * error that makes the rest meaningless ends the file. `out` points into `t` until the next call. */
int dns_text_next(struct dns_text *t, struct dns_part_record *out);

/* The number of bytes that have been read from the outermost file. */
uint64_t dns_text_offset(const struct dns_text *t);

/* dns_words.c */

/* Reads a record from a fully qualified name and the arguments [TTL] [IN] TYPE DATA. Returns 1 or KV_E_MALFORMED. */
int dns_text_words(struct dns_text *t, const char *name, int count, char *const *words,
                   struct dns_part_record *out);

/* The same without validation, to name a stored record that may be malformed. */
int dns_text_any_words(struct dns_text *t, const char *name, int count, char *const *words,
                       struct dns_part_record *out);

/* Reads a fully qualified name, in lower case. Returns its length, or 0 with t->why. */
size_t dns_text_name(struct dns_text *t, const char *word, uint8_t out[DNS_NAME_MAX]);

/* Returns 0 if `word` is not a type. */
uint16_t dns_text_type(const char *word);

/* Appends a record as a line without its end. */
int dns_text_print(struct bytes owner, uint32_t ttl, uint16_t type, struct bytes data, struct buf *out);

#endif
