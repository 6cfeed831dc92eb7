#include "gate/httpd/slots.h"

#include <stdlib.h>
#include <sys/socket.h>

#include "app/descriptors.h"

#define CLOSING_MAX 16u /* Displaced connections that libmicrohttpd has not closed yet. */

struct http_slot {
    struct list link; /* In http_slots.anonymous, until the client logs in or is displaced. */
    struct MHD_Connection *connection;
    bool displaced;
};

void http_slots_init(struct http_slots *all, struct gate *g)
{
    *all = (struct http_slots){.gate = g};
    list_init(&all->anonymous);
}

unsigned http_slots_daemon_limit(const struct http_slots *all)
{
    return all->gate->o->connections_max + (gate_asks_who(all->gate) ? CLOSING_MAX : 0);
}

/* libmicrohttpd cannot close a connection on request, but it cleans up after a socket that has failed. */
void http_hang_up(struct MHD_Connection *connection)
{
    (void)shutdown(MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd,
                   SHUT_RDWR);
}

bool http_slots_make_room(struct http_slots *all)
{
    struct gate *g = all->gate;
    if (all->used < g->o->connections_max && !descriptors_are_low(&g->log))
        return true;
    if (list_empty(&all->anonymous))
        return false;
    struct http_slot *oldest = container_of(list_pop_front(&all->anonymous), struct http_slot, link);
    struct audit_address address = audit_address(
        MHD_get_connection_info(oldest->connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr);
    struct audit_details details = audit_details("text=\"%s\"", AUDIT_DISPLACED);
    audit_write(&g->access.audit, AUDIT_UNAUTHENTICATED, bytes_str(""), address.text, details.text);
    oldest->displaced = true;
    all->used--;
    http_hang_up(oldest->connection);
    return true;
}

bool http_slot_open(struct http_slots *all, struct MHD_Connection *connection, struct http_slot **out)
{
    *out = NULL;
    if (!gate_asks_who(all->gate))
        return true;
    struct http_slot *slot = *out = calloc(1, sizeof *slot);
    if (!slot)
        return false;
    slot->connection = connection;
    list_push_back(&all->anonymous, &slot->link);
    all->used++;
    return true;
}

void http_slot_close(struct http_slots *all, struct http_slot *slot)
{
    if (!slot)
        return;
    all->used -= !slot->displaced;
    list_remove(&slot->link);
    free(slot);
}

void http_slot_logged_in(struct http_slot *slot)
{
    if (slot)
        list_remove(&slot->link);
}
