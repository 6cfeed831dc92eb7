/* See permission.h. */
#include "gate/httpd/permission.h"

bool http_permits(enum http_permission permission, const struct identity *who, struct http_target target)
{
    bool covers_prefix = bytes_starts_with(target.prefix, bytes_str(who->prefix));
    switch (permission) {
    case PERMIT_NOBODY: break;
    case PERMIT_PUBLIC: return true;
    case PERMIT_ANY_USER:
    case PERMIT_BODY_KEYS: return who->role >= IDENTITY_READER;
    case PERMIT_READ_KEY: return identity_may(who, false, target.key);
    case PERMIT_WRITE_KEY: return identity_may(who, true, target.key);
    case PERMIT_READ_PREFIX: return who->role >= IDENTITY_READER && covers_prefix;
    case PERMIT_WRITE_MANY: return who->role >= IDENTITY_WRITER && (target.has_body || covers_prefix);
    case PERMIT_READ_ALL: return who->role >= IDENTITY_READER && !*who->prefix;
    case PERMIT_ADMIN:
    case PERMIT_ADMIN_ACTION: return who->role >= IDENTITY_ADMIN && !*who->prefix;
    }
    return false;
}
