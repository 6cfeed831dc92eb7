/* The libuv shell of libkv: a handle is the core (client.h), one connection per node, one timer, and a
 * prepare watcher that ends each turn of the loop: finished requests are told, then every connection writes
 * what has gathered. Shared by the files uv_... and blocking.c only.
 *
 * Effects of the core are carried out at once after each event; callbacks are only called from the prepare
 * watcher, so never from inside a call of the caller's. */
#ifndef CLIENT_UV_HANDLE_H
#define CLIENT_UV_HANDLE_H

#include <uv.h>

#include "base/list.h"
#include "client/client.h"
#include "net/stream/names.h"
#include "net/stream/stream.h"
#include "wire/wire.h"

#define KV_RECEIVE_BYTES (64u << 10) /* the handle's one receive buffer */
#define KV_TURN_US \
    UINT64_C(5000) /* After callbacks have taken this long, the loop polls its sockets again. */

struct kv_conn;
struct kv_blocking;

struct kv {
    struct tls_keys *keys;    /* NULL: everything is said in the clear */
    struct identity identity; /* From the certificate. Without one, the prefix is empty. */
    struct streams streams;
    struct names names;
    uv_loop_t *loop;
    struct client *core;
    struct kv_session *session; /* of the next request; NULL: none */
    uv_prepare_t prepare;       /* keeps the loop alive while requests are pending */
    uv_idle_t idle;             /* keeps it from sleeping while finished requests are to be told */
    uv_timer_t timer;
    uv_check_t check;     /* looks when the loop last listened to its sockets */
    uint64_t received_us; /* The time for all frames of one read from a socket. */
    uint64_t listened_us; /* then */
    uint64_t clocks_read_us;
    uint64_t timer_us;      /* what it is set to; UINT64_MAX: nothing */
    uint32_t open_handles;  /* of prepare, idle, timer and check, and of `names` once they have ended */
    uint32_t conn_count;    /* connections not freed yet */
    struct kv_conn **conns; /* by node; NULL: none */
    uint32_t conn_cap;
    struct list dirty;  /* connections with something to write */
    bool listens_again; /* before it writes */
    struct addr *reach; /* a lab's fault: nothing else is reached. NULL: none */
    uint32_t reach_count;
    uint8_t *received;    /* KV_RECEIVE_BYTES */
    struct arena arena;   /* of one message */
    uint32_t outstanding; /* requests whose callback has not returned */
    uint32_t forks;       /* of the process, when it was opened */
    bool silent;          /* uv_fork.c */
    bool closing;
    void (*on_closed)(void *arg);
    void *on_closed_arg;
    void (*log)(const char *line, void *arg);
    void *log_arg;
    struct client_done *keep;     /* set by a callback of blocking.c: this one is not to be released yet */
    bool finishing;               /* to be closed when nothing is outstanding */
    bool telling;                 /* a callback is being called */
    bool closed;                  /* and nothing is left but its memory */
    bool running;                 /* blocking.c runs the loop, and frees it if need be */
    struct kv_blocking *blocking; /* NULL: the loop is the caller's */
    struct list assemblies;       /* The collections that wait for their turn in uv_paged.c. */
    uint32_t assemblies_running;
    struct list locks;
    void (*close_locks)(struct kv *kv); /* uv_lock.c sets it with the first lock. */
};

uint64_t kv_now_us(void);
uint64_t kv_awake_us(struct kv *kv);        /* The same, after the core has learned of any sleep. */
void kv_effects(struct kv *kv);             /* carries out what the core wants */
int kv_refuse(int status, const char *why); /* remembers it for kv_reason, and returns the status */
/* Refuses a scan or watch that the handle's certificate does not permit. */
int kv_check_prefix(const struct kv *kv, const char *what, struct bytes prefix);
int kv_submit(struct kv *kv, const struct client_order *order);
/* The program may exit or sleep next, and the nodes must not take that for a crash (settle.h). */
void kv_before_loop_stops(struct kv *kv);
void kv_end_lookups(struct kv *kv);
void kv_free(struct kv *kv); /* one that is closed */
void kv_log_line(struct kv *kv, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* uv_conn.c */
void kv_conns_init(struct kv *kv);
void kv_conn_dial(struct kv *kv, uint32_t node, const struct addr *addr);
void kv_conn_close(struct kv *kv, uint32_t node);
void kv_conn_send(struct kv *kv, const struct client_effect *e);
void kv_conn_flush(struct kv_conn *c);
void kv_conn_freed(struct kv *kv); /* uv_handle.c: one less to wait for when closing */
struct kv_conn *kv_conn_of_dirty(struct list *link);
void kv_conn_reach(struct kv *kv, uint32_t node); /* whether it is cut off may have changed */

/* uv_follow.c: tells followers what there is to tell. Returns whether more waits for the next turn. */
bool kv_tell_events(struct kv *kv);

/* uv_paged.c: these take over a result or an event whose value is a root. False: the watch wants the root itself. */
void kv_assemble_result(struct kv *kv, struct client_done *d);
bool kv_assemble_event(struct kv *kv, const struct client_event *e);

/* uv_fork.c */
uint32_t kv_forks(void);
bool kv_inherited(const struct kv *kv); /* from a parent process, whose it is */
int kv_refuse_inherited(void);
void kv_fall_silent(struct kv *kv); /* one that is */

/* uv_reach.c */
bool kv_reaches(const struct kv *kv, const struct addr *addr);

#endif
