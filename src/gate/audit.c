#include "gate/audit.h"

#include <stdio.h>
#include <uv.h>

#define USER_MAX_BYTES 64u

static const struct {
    const char *name;
    enum log_level level;
} EVENTS[AUDIT_EVENTS] = {
    [AUDIT_HANDSHAKE_FAILED] = {"not_let_in", LOG_WARN},
    [AUDIT_LOGIN_FAILED] = {"login_failed", LOG_WARN},
    [AUDIT_UNAUTHENTICATED] = {"unauthenticated", LOG_INFO},
    [AUDIT_DENIED] = {"not_permitted", LOG_WARN},
    [AUDIT_ACCESS_ENDED] = {"access_ended", LOG_INFO},
    [AUDIT_FLUSHED] = {"flushed", LOG_INFO},
    [AUDIT_ADMIN] = {"admin_action", LOG_INFO},
    [AUDIT_OVERLOADED] = {"refused_overloaded", LOG_WARN},
    [AUDIT_UNSUPPORTED] = {"refused_unsupported", LOG_WARN},
    [AUDIT_UNKNOWN] = {"refused_unknown", LOG_INFO}, /* Client libraries probe for newer commands. */
};

struct audit_address audit_address(const struct sockaddr *address)
{
    struct audit_address out = {"?", "?:0"};
    if (!address || uv_ip_name(address, out.host, sizeof out.host) != 0)
        return out;
    bool v6 = address->sa_family == AF_INET6;
    in_port_t port = v6 ? ((const struct sockaddr_in6 *)(const void *)address)->sin6_port
                        : ((const struct sockaddr_in *)(const void *)address)->sin_port;
    (void)snprintf(out.text, sizeof out.text, v6 ? "[%s]:%u" : "%s:%u", out.host, (unsigned)ntohs(port));
    return out;
}

struct audit_details audit_details(const char *format, ...)
{
    struct audit_details out;
    va_list args;
    va_start(args, format);
    (void)log_format(out.text, sizeof out.text, format, args);
    va_end(args);
    return out;
}

void audit_write(struct audit *audit, enum audit_event event, struct bytes user, const char *address,
                 const char *details)
{
    /* Valid names are printable ASCII. Masking the rest keeps a name with a NUL from passing for a shorter name. */
    char name[USER_MAX_BYTES + 1] = "";
    for (size_t i = 0; i < user.len && i < USER_MAX_BYTES; i++)
        name[i] = (char)(user.data[i] >= ' ' && user.data[i] <= '~' ? user.data[i] : '?');
    log_rated(audit->log, &audit->rates[event], uv_hrtime() / 1000, EVENTS[event].level,
              "event=%s user=\"%s\" address=%s %s", EVENTS[event].name, name, address, details);
}

void audit_flush(struct audit *audit)
{
    for (size_t i = 0; i < AUDIT_EVENTS; i++) {
        struct log_rate *rate = &audit->rates[i];
        if (rate->suppressed)
            log_line(audit->log, EVENTS[i].level, "event=%s suppressed=%llu", EVENTS[i].name,
                     (unsigned long long)rate->suppressed);
        rate->suppressed = 0;
    }
}
