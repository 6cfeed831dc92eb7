#include "dns/server/tsig_keys.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/base64.h"
#include "dns/zone/policy.h"
#include "kv_error.h"
#include "net/tls/hmac.h"

#define WORD_BYTES (TSIG_SECRET_BYTES / 3 * 4 + 1)

static const struct tsig_algorithm ALGORITHMS[] = {
    {"hmac-sha256", "\13hmac-sha256", "sha256", 32},
    {"hmac-sha512", "\13hmac-sha512", "sha512", 64},
    {"hmac-sha384", "\13hmac-sha384", "sha384", 48},
    {"hmac-sha224", "\13hmac-sha224", "sha224", 28},
    {"hmac-sha1", "\11hmac-sha1", "sha1", 20},
    {"hmac-md5", "\10hmac-md5\7sig-alg\3reg\3int", "md5", 16},
};

/* ---- words ---- */

struct scanner {
    struct bytes text;
    size_t at;
    const char *problem; /* of the scanner itself, which takes precedence over what the parser expected */
    char word[WORD_BYTES];
};

static bool is_at(const struct scanner *s, const char *text)
{
    return s->text.len - s->at >= strlen(text) && memcmp(s->text.data + s->at, text, strlen(text)) == 0;
}

static bool skip_past(struct scanner *s, const char *end)
{
    while (s->at < s->text.len && !is_at(s, end))
        s->at++;
    bool found = s->at < s->text.len;
    s->at += found ? strlen(end) : 0;
    return found;
}

/* Braces and semicolons count as white space, because files that lack some of them must stay valid. */
static bool is_separator(uint8_t c)
{
    return isspace(c) || c == '{' || c == '}' || c == ';';
}

static void skip_blanks(struct scanner *s)
{
    while (s->at < s->text.len) {
        if (is_separator(s->text.data[s->at])) {
            s->at++;
        } else if (is_at(s, "#") || is_at(s, "//")) {
            (void)skip_past(s, "\n");
        } else if (is_at(s, "/*")) {
            s->at += 2;
            if (!skip_past(s, "*/"))
                s->problem = "a comment is not closed";
        } else {
            return;
        }
    }
}

/* White space inside quotes is dropped, because long secrets are wrapped. Returns false at the end of the text. */
static bool next_word(struct scanner *s)
{
    skip_blanks(s);
    bool quoted = is_at(s, "\"");
    size_t len = 0;
    for (s->at += quoted; s->at < s->text.len && !is_at(s, "\""); s->at++) {
        uint8_t c = s->text.data[s->at];
        if (!quoted && is_separator(c))
            break;
        if (len + 1 == sizeof s->word || c == 0)
            s->problem = "a word is too long, or is not text";
        else if (!isspace(c))
            s->word[len++] = (char)c;
    }
    s->word[len] = 0;
    if (quoted && !skip_past(s, "\""))
        s->problem = "a quotation mark is missing";
    return !s->problem && (len > 0 || quoted);
}

/* ---- keys ---- */

static const char *parse_algorithm(const char *word, struct tsig_key *key)
{
    if (strcasecmp(word, "hmac-md5.sig-alg.reg.int") == 0 ||
        strcasecmp(word, "hmac-md5.sig-alg.reg.int.") == 0)
        word = "hmac-md5";
    for (size_t i = 0; i < sizeof ALGORITHMS / sizeof *ALGORITHMS; i++) {
        const struct tsig_algorithm *algorithm = &ALGORITHMS[i];
        size_t len = strlen(algorithm->word);
        if (strncasecmp(word, algorithm->word, len) != 0 || (word[len] && word[len] != '-'))
            continue;
        char *end = NULL;
        unsigned long bits = word[len] ? strtoul(word + len + 1, &end, 10) : algorithm->mac_bytes * 8;
        if ((end && *end) || bits % 8 || bits / 8 > algorithm->mac_bytes ||
            bits / 8 < tsig_shortest_mac(algorithm))
            return "a truncated MAC must have a multiple of 8 bits, at least 80, and at least half of the "
                   "full length";
        key->algorithm = algorithm;
        key->mac_bytes_min = bits / 8;
        return NULL;
    }
    return "unsupported TSIG algorithm; use hmac-sha256";
}

/* Existing key files may rely on the leniency of OpenSSL: '=' is a zero digit anywhere, and trailing hyphens are ignored. */
static bool decode_secret(const char *word, struct buf *out)
{
    struct base64_decoder d = {.variant = BASE64_STANDARD};
    size_t len = strlen(word), digits = strcspn(word, "-");
    if (digits == 0 || digits % 4 || len % 4 || digits + strspn(word + digits, "-") != len)
        return false;
    for (size_t i = 0; i < digits; i++) {
        int byte = base64_feed(&d, word[i] == '=' ? 'A' : (uint8_t)word[i]);
        if (byte == BASE64_NOT_DIGIT || (byte >= 0 && buf_append_byte(out, (uint8_t)byte) != KV_OK))
            return false;
    }
    if (word[len - 1] == '=')
        out->len -= word[len - 2] == '=' ? 2 : 1;
    return true;
}

static const char *parse_secret(const char *word, struct tsig_key *key)
{
    struct buf secret = {0};
    bool valid = decode_secret(word, &secret) && secret.len > 0 && secret.len <= sizeof key->secret;
    if (valid) {
        memcpy(key->secret, secret.data, secret.len);
        key->secret_len = secret.len;
    }
    buf_deinit(&secret);
    return valid ? NULL : "the secret is not valid base64";
}

/* Returns the mistake, or NULL. */
static const char *parse_key(struct scanner *s, struct tsig_key *key)
{
    if (strcasecmp(s->word, "key") != 0)
        return "expected: key \"NAME\" {";
    if (next_word(s))
        key->name_len = dns_policy_name(bytes_str(s->word), key->name);
    if (key->name_len == 0)
        return "the name of a TSIG key is not a valid domain name";
    const char *problem = NULL;
    while (!problem && !(key->algorithm && key->secret_len)) {
        bool found = next_word(s);
        if (found && !key->algorithm && strcasecmp(s->word, "algorithm") == 0 && next_word(s))
            problem = parse_algorithm(s->word, key);
        else if (found && !key->secret_len && strcasecmp(s->word, "secret") == 0 && next_word(s))
            problem = parse_secret(s->word, key);
        else
            problem = "a TSIG key must contain: algorithm hmac-sha256; secret \"BASE64\";";
    }
    return problem;
}

static unsigned line_number(const struct scanner *s)
{
    unsigned line = 1;
    for (size_t i = 0; i + 1 < s->at; i++)
        line += s->text.data[i] == '\n';
    return line;
}

int tsig_keys_parse(struct bytes text, struct tsig_keys *out, char *why, size_t why_size)
{
    struct scanner s = {.text = text};
    struct tsig_key **last = &out->active;
    const char *problem = NULL;
    for (unsigned count = 0; !problem && next_word(&s); count++) {
        struct tsig_key *key = calloc(1, sizeof *key);
        if (!key) {
            problem = kv_error_text(KV_E_NO_MEMORY);
            break;
        }
        problem = count == TSIG_KEYS_MAX ? "the file contains more than 1024 TSIG keys" : parse_key(&s, key);
        *last = key;
        last = &key->next;
    }
    problem = s.problem ? s.problem : problem;
    if (problem)
        (void)snprintf(why, why_size, "line %u: %s", line_number(&s), problem);
    else if (!out->active)
        (void)snprintf(why, why_size, "the file contains no TSIG key");
    else
        return KV_OK;
    tsig_keys_deinit(out);
    return KV_E_INVALID;
}

const struct tsig_key *tsig_keys_find(const struct tsig_keys *keys, struct bytes name)
{
    const struct tsig_key *key = keys->active;
    while (key && !bytes_eq(bytes_of(key->name, key->name_len), name))
        key = key->next;
    return key;
}

static bool is_same(const struct tsig_key *a, const struct tsig_key *b)
{
    return bytes_eq(bytes_of(a->name, a->name_len), bytes_of(b->name, b->name_len)) &&
           a->algorithm == b->algorithm && a->mac_bytes_min == b->mac_bytes_min &&
           bytes_eq(bytes_of(a->secret, a->secret_len), bytes_of(b->secret, b->secret_len));
}

static void move_first(struct tsig_key **from, struct tsig_key **to)
{
    struct tsig_key *key = *from;
    *from = key->next;
    key->next = *to;
    *to = key;
}

static void free_all(struct tsig_key **list)
{
    while (*list) {
        struct tsig_key *key = *list;
        *list = key->next;
        free(key);
    }
}

void tsig_keys_replace(struct tsig_keys *keys, struct tsig_keys *fresh)
{
    while (keys->active)
        move_first(&keys->active, &keys->retired);
    for (struct tsig_key **last = &keys->active; fresh->active; last = &(*last)->next) {
        struct tsig_key **known = &keys->retired;
        while (*known && !is_same(*known, fresh->active))
            known = &(*known)->next;
        if (*known) {
            move_first(known, last);
            move_first(&fresh->active, &fresh->retired);
        } else {
            move_first(&fresh->active, last);
        }
    }
    tsig_keys_deinit(fresh);
}

void tsig_keys_deinit(struct tsig_keys *keys)
{
    free_all(&keys->active);
    free_all(&keys->retired);
}
