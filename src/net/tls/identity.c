#include "net/tls/identity.h"

#include "kv_error.h"

static const char *const WORDS[] = {"none", "read", "write", "admin", "member"};

const char *identity_role_word(enum identity_role role)
{
    return WORDS[role];
}

static bool copy(struct bytes from, char *to, size_t max)
{
    if (from.len > max || memchr(from.data, 0, from.len))
        return false;
    memcpy(to, from.data, from.len);
    to[from.len] = 0;
    return true;
}

int identity_parse(struct bytes name, struct bytes uri, struct identity *out)
{
    static const char MEMBER[] = "gureum:member", CLIENT[] = "gureum:client:";
    *out = (struct identity){0};
    if (name.len == 0 || !copy(name, out->name, IDENTITY_NAME_MAX))
        return KV_E_INVALID;
    if (bytes_eq(uri, bytes_str(MEMBER))) {
        out->role = IDENTITY_MEMBER;
        return KV_OK;
    }
    if (!bytes_starts_with(uri, bytes_str(CLIENT)))
        return KV_E_INVALID;
    uri = bytes_of(uri.data + sizeof CLIENT - 1, uri.len - (sizeof CLIENT - 1));
    for (enum identity_role role = IDENTITY_READER; role <= IDENTITY_ADMIN; role++) {
        size_t len = strlen(WORDS[role]);
        if (!bytes_starts_with(uri, bytes_str(WORDS[role])) || uri.len == len || uri.data[len] != ':')
            continue;
        out->role = role;
        return copy(bytes_of(uri.data + len + 1, uri.len - len - 1), out->prefix, IDENTITY_PREFIX_MAX)
                   ? KV_OK
                   : KV_E_INVALID;
    }
    return KV_E_INVALID;
}

bool identity_may(const struct identity *who, bool writes, struct bytes key)
{
    return who->role >= (writes ? IDENTITY_WRITER : IDENTITY_READER) &&
           bytes_starts_with(key, bytes_str(who->prefix));
}
