/* Addresses whose records ask for it are left out while their port takes no connection. Each server looks for itself: what
 * counts is whether its clients can get there. */
#include <netinet/in.h>
#include <stdlib.h>

#include "base/list.h"
#include "dns/server/kvdns.h"
#include "kv_error.h"

#define LOOK_MS    2000u
#define ANSWER_MS  1500u
#define PROBES_MAX 1000u /* of more addresses the rest counts as up */

struct probe {
    struct list link;
    struct probes *all;
    struct sockaddr_storage at;
    uint64_t round; /* in which a record asked for it last */
    bool down;
    uv_tcp_t tcp; /* of the connection that is being tried */
    uv_connect_t connect;
    uint64_t begun_ms; /* 0: none is */
    bool closing;
};

struct probes {
    struct server *server;
    struct list list;
    uint32_t count;
    uint64_t round;
    uv_timer_t timer;
};

static void on_closed(uv_handle_t *handle)
{
    struct probe *p = handle->data;
    p->begun_ms = 0;
    p->closing = false;
}

static void judge(struct probe *p, bool up)
{
    if (p->closing)
        return;
    p->down = !up;
    p->closing = true;
    uv_close((uv_handle_t *)&p->tcp, on_closed);
}

static void on_connected(uv_connect_t *connect, int status)
{
    if (status != UV_ECANCELED)
        judge(connect->data, status == 0);
}

static void begin(struct probe *p)
{
    struct server *s = p->all->server;
    p->tcp.data = p->connect.data = p;
    p->begun_ms = uv_now(s->loop);
    if (uv_tcp_init(s->loop, &p->tcp) != 0)
        p->begun_ms = 0;
    else if (uv_tcp_connect(&p->connect, &p->tcp, (const struct sockaddr *)&p->at, on_connected) != 0)
        judge(p, false);
}

static struct sockaddr_storage address_of(const struct dns_record *r)
{
    struct sockaddr_storage at = {0};
    if (r->type == DNS_A) {
        struct sockaddr_in *v4 = (struct sockaddr_in *)&at;
        v4->sin_family = AF_INET;
        v4->sin_port = htons(r->check);
        memcpy(&v4->sin_addr, r->data, sizeof v4->sin_addr);
    } else {
        struct sockaddr_in6 *v6 = (struct sockaddr_in6 *)&at;
        v6->sin6_family = AF_INET6;
        v6->sin6_port = htons(r->check);
        memcpy(&v6->sin6_addr, r->data, sizeof v6->sin6_addr);
    }
    return at;
}

static struct probe *probe_of(struct probes *all, const struct dns_record *r)
{
    struct sockaddr_storage at = address_of(r);
    list_each (link, &all->list) {
        struct probe *p = container_of(link, struct probe, link);
        if (memcmp(&p->at, &at, sizeof at) == 0)
            return p;
    }
    struct probe *p = all->count < PROBES_MAX ? calloc(1, sizeof *p) : NULL;
    if (!p)
        return NULL;
    p->all = all;
    p->at = at;
    list_push_back(&all->list, &p->link);
    all->count++;
    return p;
}

static void look_at_node(const struct dns_node *n, void *arg)
{
    struct probes *all = arg;
    for (uint32_t i = 0; i < n->served; i++) {
        struct dns_record *r = n->records[i];
        struct probe *p = r->check && (r->type == DNS_A || r->type == DNS_AAAA) ? probe_of(all, r) : NULL;
        r->down = p && p->down;
        if (p)
            p->round = all->round;
    }
}

static void look_at_zone(uint64_t key, void *zone, void *arg)
{
    (void)key;
    dns_zone_each_checked(zone, look_at_node, arg);
}

static void on_look(uv_timer_t *timer)
{
    struct probes *all = timer->data;
    uint64_t now = uv_now(timer->loop);
    all->round++;
    map_each(&all->server->zones.by_name, look_at_zone, all);
    list_each_safe (at, &all->list) {
        struct probe *p = container_of(at, struct probe, link);
        if (p->begun_ms && now - p->begun_ms > ANSWER_MS)
            judge(p, false);
        if (p->begun_ms)
            continue;
        if (p->round == all->round) {
            begin(p);
        } else {
            list_remove(&p->link);
            all->count--;
            free(p);
        }
    }
}

int probes_open(struct server *s, struct probes **out)
{
    struct probes *all = calloc(1, sizeof *all);
    if (!all)
        return KV_E_NO_MEMORY;
    all->server = s;
    all->timer.data = all;
    list_init(&all->list);
    uv_timer_init(s->loop, &all->timer);
    uv_timer_start(&all->timer, on_look, LOOK_MS, LOOK_MS);
    *out = all;
    return KV_OK;
}

void probes_close(struct probes *all)
{
    list_each_safe (at, &all->list)
        free(container_of(at, struct probe, link));
    free(all);
}
