/* The lexical level of zone files (RFC 1035, section 5.1): words, numbers, escapes and names. A scanner reads one
 * statement, from which comments and parentheses have been removed, and collects record data in wire format.
 *
 * Every function that returns bool returns false after it has written an error message to `why`. */
#ifndef CMD_KVCLI_ZONEFILE_SCAN_H
#define CMD_KVCLI_ZONEFILE_SCAN_H

#include "dns/zone/rdata.h"

#define DNS_WHY_MAX    512u
#define DNS_STRING_MAX 255u

struct dns_word {
    struct bytes text; /* without its quotes; escapes are not decoded */
    bool quoted;
};

struct dns_scan {
    struct bytes rest;   /* the text that has not been read */
    struct bytes source; /* The statement, in which a failure looks for an invisible cause; may be empty. */
    struct bytes origin; /* completes relative names; if it is empty, a name must contain a dot */
    const char *subject; /* what is being read, for messages: a type or a directive; may be NULL */
    const char *field;
    char *why;     /* DNS_WHY_MAX bytes */
    uint8_t *data; /* DNS_DATA_MAX bytes */
    size_t len;
};

__attribute__((format(printf, 2, 3))) bool dns_scan_fail(struct dns_scan *s, const char *format, ...);

/* Fails with "SUBJECT FIELD 'TEXT' " and the formatted rest of the sentence. */
__attribute__((format(printf, 3, 4))) bool dns_scan_reject(struct dns_scan *s, struct bytes text,
                                                           const char *format, ...);

/* ---- words ---- */

/* Skips blanks, and returns whether a word follows. It never fails. */
bool dns_scan_more(struct dns_scan *s);
bool dns_scan_word(struct dns_scan *s, struct dns_word *word);
bool dns_scan_unquoted(struct dns_scan *s, struct bytes *text);
bool dns_scan_end(struct dns_scan *s);

/* Compares without regard to case. */
bool dns_word_is(struct bytes text, const char *expected);

/* Removes the text up to the first `separator` from `*text`, and the separator too. Returns whether there was one. */
bool dns_word_split(struct bytes *text, char separator, struct bytes *head);

/* ---- values ---- */

bool dns_scan_number(struct dns_scan *s, struct bytes text, uint32_t max, uint32_t *out);

/* Seconds, or a sum with the units w, d, h, m and s, such as 1h30m. */
bool dns_scan_period(struct dns_scan *s, struct bytes text, uint32_t max, uint32_t *out);

/* Returns the length of the name, or 0 after an error. The name keeps its case. */
size_t dns_scan_name(struct dns_scan *s, struct bytes text, uint8_t out[DNS_NAME_MAX]);

/* `family` is AF_INET or AF_INET6. */
bool dns_scan_address(struct dns_scan *s, struct bytes text, int family, uint8_t out[16]);

/* ---- appending to the record's data ---- */

bool dns_put_bytes(struct dns_scan *s, struct bytes bytes);
bool dns_put_number(struct dns_scan *s, uint32_t value, size_t size);
bool dns_put_address(struct dns_scan *s, struct bytes text, int family);
bool dns_put_unescaped(struct dns_scan *s, struct bytes text);

/* Both skip blanks in `text`. */
bool dns_put_hex(struct dns_scan *s, struct bytes text);
bool dns_put_base64(struct dns_scan *s, struct bytes text);

/* Overwrites a 16-bit length that was appended at `at` before its value was known. */
void dns_patch_length(struct dns_scan *s, size_t at, size_t length);

#endif
