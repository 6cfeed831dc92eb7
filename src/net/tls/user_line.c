#include "net/tls/user_line.h"

#include <stdio.h>

#include "base/number.h"
#include "kv_error.h"

static bool take_hex(struct bytes text, uint8_t *out, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        int high = text.len == 2 * size ? hex_digit(text.data[2 * i]) : -1,
            low = high >= 0 ? hex_digit(text.data[2 * i + 1]) : -1;
        if (low < 0)
            return false;
        out[i] = (uint8_t)(high << 4 | low);
    }
    return true;
}

/* A prefix may have colons, so the salt and the hash are found from the end. */
bool user_line_parse(const char *line, struct user_line *out)
{
    char name[USERS_LINE_MAX], uri[USERS_LINE_MAX + 32];
    if (strlen(line) >= sizeof name)
        return false;
    memcpy(name, line, strlen(line) + 1);
    char *role = strchr(name, ':'), *hash = strrchr(name, ':');
    if (!role || !hash || hash == role)
        return false;
    *role++ = *hash++ = 0;
    char *salt = strrchr(role, ':');
    if (!salt)
        return false;
    *salt++ = 0;
    (void)snprintf(uri, sizeof uri, "gureum:client:%s", role);
    return identity_parse(bytes_str(name), bytes_str(uri), &out->who) == KV_OK &&
           take_hex(bytes_str(salt), out->salt, sizeof out->salt) &&
           take_hex(bytes_str(hash), out->hash, sizeof out->hash);
}

static int append_field(struct bytes data, struct buf *out)
{
    int rc = buf_printf(out, ":");
    for (size_t i = 0; i < data.len && rc == KV_OK; i++)
        rc = buf_printf(out, "%02x", data.data[i]);
    return rc;
}

int user_line_make(const char *name, const char *role, const char *prefix, const char *password,
                   struct buf *out)
{
    uint8_t salt[PASSWORD_SALT_BYTES], hash[PASSWORD_HASH_BYTES];
    int rc = password_make(bytes_str(password), salt, hash);
    rc = rc ? rc : buf_printf(out, "%s:%s:%s", name, role, prefix);
    rc = rc ? rc : append_field(bytes_of(salt, sizeof salt), out);
    return rc ? rc : append_field(bytes_of(hash, sizeof hash), out);
}

bool user_line_read_password(char password[USERS_LINE_MAX])
{
    bool whole = fgets(password, USERS_LINE_MAX, stdin) && (strchr(password, '\n') || feof(stdin));
    password[whole ? strcspn(password, "\r\n") : 0] = 0;
    return password[0] != 0;
}
