/* The libuv shell: turns sockets, timers, signals and storage into events for one node, and its effects into
 * system calls (docs/internals/architecture.md). Everything runs on one loop; only storage has a thread.
 *
 * A turn: events are stepped as they come; every effect is consumed before the next step; what completes
 * meanwhile waits in the storage's list of finished jobs. Just before the loop sleeps (uv_prepare) the turn
 * ends: what was gathered for the disk is handed over, finished jobs are stepped, at most TURN_EVENTS_MAX of
 * them and until there is much to write, and then each connection with output is written once. */
#ifndef UV_SHELL_H
#define UV_SHELL_H

#include <uv.h>

#include "base/map.h"
#include "model/control.h"
#include "server/node/node.h"
#include "server/shell/activity.h"
#include "server/shell/alarm.h"
#include "server/shell/conn.h"
#include "server/shell/keeper.h"
#include "server/shell/sealers.h"
#include "server/shell/step.h"
#include "server/shell/fault.h"
#include "server/shell/listeners.h"
#include "server/storage/thread/dead_rows.h"
#include "server/storage/thread/indexing.h"
#include "server/storage/thread/rowcount.h"
#include "server/storage/thread/storage.h"

#define TURN_EVENTS_MAX       1024u
#define TURN_OUTPUT_MAX_BYTES (UINT64_C(4) << 20) /* then what there is to write is written first */
#define TURN_ROUNDS_MAX       4u                  /* of writing and stepping: each may sync the disk */
#define DIAL_BACKOFF_MIN_MS   50u
#define DIAL_BACKOFF_MAX_MS   1000u
#define DIAL_TIMEOUT_US       UINT64_C(1000000)
#define STOP_GRACE_US         UINT64_C(8000000) /* after SIGTERM: then it leaves whatever is in flight */
#define LEAVE_GRACE_US        UINT64_C(1000000) /* then for reads that are still under way */
#define LEAVE_POLL_MS         20u
#define ACCEPT_EXTRA          64u    /* connections beside the clients': members, and before HELLO */
#define FEED_MAX              64u    /* connections that a turn lets read on */
#define DELAYED_MAX           65536u /* messages held back by a fault; more are lost */
#define CLOCK_JUMP_WARN_MS    500    /* wall against monotonic, between two looks */
#define LOOP_STALL_WARN_US    UINT64_C(1000000)       /* this late with the one-second timer */
#define RECEIVE_CLIENTS       (RECEIVE_MAX_BYTES / 2) /* members have the other half */
#define RECEIVE_CLIENTS_SHORT (8u << 20)

struct shell_options {
    struct addr listen;
    struct addr listen_also; /* A further numeric address; its port is 0 if there is none. */
    uint32_t value_max_bytes;
    uint32_t clients_max;
    uint32_t connections_max; /* accepted and dialled together (files.h); 0: no limit */
    uint64_t stall_us;        /* 0: FRAME_STALL_MAX_US */
    uint32_t slow_request_ms; /* The threshold of the slow-request log; 0 disables it. */
    enum sync_mode sync;
    size_t memory_bytes; /* for rows from the disk; 0: what the machine has to spare (memory.h) */
    enum index_mode index;
    bool lab;              /* take fault orders */
    struct tls_keys *keys; /* NULL: all that is said is in the clear */
    bool open;             /* with keys: those without any are still let in */
    struct keeper_options keeper;
    int64_t clock_skew_ms; /* lab: the wall clock is off from the start */
    struct log log;
    const char *lab_links; /* The file of server/shell/wan.h, or NULL. */
    const char *lab_data;  /* The directory for lab_note_admission, or NULL. */
};

struct shell_counters {
    uint64_t udp_bytes_in, udp_bytes_out, udp_packets_in, udp_packets_out;
    uint64_t frames_in, frames_out, malformed, refused_connections, slow_readers, stalled, answers_refused;
    uint64_t connections; /* open now */
    uint64_t clear;       /* of them in the clear, though this node has keys */
    struct traffic {
        uint64_t messages_in, messages_out, bytes_in, bytes_out;
    } traffic[CLASSES]; /* what it is for: enum message_class */
    uint64_t control_out[CONTROL_KINDS];
};

/* A whole message, frame and payloads, came or was sent. */
static inline void traffic_in(struct shell_counters *c, enum message_type type, uint64_t bytes)
{
    struct traffic *t = &c->traffic[message_class(type)];
    t->messages_in++;
    t->bytes_in += bytes;
}

static inline void traffic_out(struct shell_counters *c, const struct message *m, uint64_t bytes)
{
    enum message_class class = message_class(m->type);
    c->traffic[class].messages_out++;
    c->traffic[class].bytes_out += bytes;
    if (class == CLASS_CONTROL)
        c->control_out[control_kind(m)]++;
}

/* A dialled connection to a member, made again for as long as the core wants it. */
struct dialled {
    uint32_t member;
    struct addr addr;
    struct shell *shell;
    struct conn *conn; /* NULL: between two attempts */
    bool wanted;
    bool in_the_clear; /* the next attempt is */
    bool given_up;     /* `conn` is being closed because the core wants another, or none */
    uint32_t place;    /* of the addresses that its name stands for, which is tried */
    uint32_t backoff_ms;
    uint64_t dialled_us;
    uint64_t connected_us; /* 0: not since the last attempt began */
    uv_timer_t retry;
};

/* Who sent something malformed, when it was last said. */
struct complaint {
    const char *event;
    char host[HOST_MAX_BYTES + 1];
    char user[IDENTITY_NAME_MAX + 1];
    uint64_t last_us;
    uint64_t suppressed;
};
#define COMPLAINTS_MAX     64u
#define COMPLAINT_EVERY_US UINT64_C(60000000)

struct shell {
    uv_loop_t *loop;
    struct shell_options options;
    struct node *node;
    struct stepper stepper;
    struct outbox out;
    struct storage *storage;
    bool admission_noted;
    struct faults faults;
    struct wan wan;
    struct activity *activity;
    struct keeper *keeper; /* NULL without TLS. */
    struct rowcount rows;
    struct dead_rows dead_rows;
    struct shell_counters counters;
    /* Sockets. */
    struct listeners listeners;
    struct conn **conns; /* accepted, by the low half of their id */
    uint32_t conn_cap;
    uint32_t *conn_free; /* a stack of free places */
    uint32_t conn_free_count;
    uint64_t conn_serial;
    uint32_t accepted_count; /* all of them */
    uint32_t client_count;   /* those that said a client's HELLO */
    struct list strangers;   /* no HELLO yet, the oldest first */
    struct map peers;        /* member id -> struct dialled */
    struct names names;
    struct list dirty;   /* have output */
    struct list paused;  /* Connections that are not read from until their answers have left. */
    uint64_t lock_waits; /* node_lock_waits, when `paused` was last examined. */
    struct list resumed; /* read on in this turn: their answers have been taken */
    struct receive_pool pools[POOLS];
    bool feed_wanted;           /* a connection may be able to read on */
    uint64_t held_bytes;        /* of all connections */
    uint64_t turn_output_bytes; /* queued in this turn, for all connections */
    uint64_t output_bytes;      /* queued for all clients */
    uint8_t scratch[CONN_SCRATCH_BYTES];
    uint8_t udp_scratch[2048];
    struct streams streams;
    struct sealers seals; /* keys of datagrams */
    struct arena receive_arena;
    struct buf udp_out, udp_sealed, udp_plain;
    struct complaint complaints[COMPLAINTS_MAX];
    uint64_t complaints_lost; /* there was no place for their hosts */
    struct log_rate admin_rate, revoked_rate;
    /* Time. */
    struct alarm tick; /* the node's deadline */
    uv_timer_t second;
    int64_t wall_ahead_ms;             /* wall - monotonic clock, a second ago */
    uint64_t second_us;                /* when that was */
    uint64_t slow_writes;              /* of the storage, that were spoken of */
    uint64_t slow_us, slow_suppressed; /* log_allowed's */
    uint64_t descriptor_failures;      /* of the store, at the last check */
    uint64_t keys_said_us;             /* when it was last looked at until when they are good */
    uint32_t certificate;              /* As the core was last told with EV_CERTIFICATE. */
    uv_prepare_t prepare;
    uv_idle_t again; /* runs only while a turn was cut short: keeps the loop from sleeping */
    uv_signal_t sigterm, sigint, sighup;
    struct list delayed; /* messages held back by a fault */
    uint32_t delayed_count;
    /* The end. */
    bool stopping;
    bool ended;
    uint64_t stop_us;
    uint64_t end_us;
    int exit_status;
};

/* Binds, listens, starts the clockwork and steps EV_START. `error` gets a sentence. The node and store stay
 * the caller's. */
int shell_start(struct shell *s, uv_loop_t *loop, const struct shell_options *options, struct node *node,
                struct store *store, char error[256]);

/* After uv_run has returned. */
void shell_deinit(struct shell *s);

/* ---- between the files of this folder ---- */

uint64_t shell_now_us(void);
struct now shell_now(const struct shell *s);

/* Steps the node and carries out what it wants. */
void shell_step(struct shell *s, const struct event *e);

/* Answers a message of the connection's current frame, drops it, or queues it for the node (step.h). */
void shell_message(struct shell *s, struct conn *c, struct message *m, struct bytes body);
void shell_refuse_frame(struct shell *s, struct conn *c, int rc);
void shell_log(struct shell *s, enum log_level level, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void shell_end(struct shell *s, int status);

/* A complaint about what a host sends; `event` is static. Once per host, event and minute, and at most
 * COMPLAINTS_MAX a minute in all. */
void shell_complain(struct shell *s, const char *host, const char *event, int rc, const char *text);
/* The same about the peer of a connection, with the name in its certificate. Each name has its own limit. */
void shell_complain_about(struct shell *s, const struct conn *c, const char *event, int rc, const char *text);

/* tcp.c: accepting and dialling. */
void tcp_on_connection(uv_stream_t *listener, int status);
void tcp_want_peer(struct shell *s, uint32_t member, const struct addr *addr);
/* Its next attempt, when the time for that has come, goes to this address. */
void tcp_try_next(struct shell *s, uint32_t member, const struct addr *addr);
struct conn *tcp_find(struct shell *s, struct endpoint e);
void tcp_ready(struct shell *s, struct conn *c); /* messages can go through it */
void tcp_conn_gone(struct shell *s, struct conn *c);
void tcp_accept_client(struct shell *s, struct conn *c);
struct conn *tcp_slowest_client(struct shell *s); /* with most bytes queued; NULL: none has any */
void tcp_check(struct shell *s);
void tcp_close_revoked(struct shell *s);
void tcp_close_all(struct shell *s);

/* tcp_close_all spares the clients whose notice of the exit is not sent yet. Returns whether none of them remains. */
bool tcp_close_accepted(struct shell *s, bool spares_unsent);
void tcp_deinit(struct shell *s);
const char *tcp_remote_host(const struct conn *c, char out[HOST_MAX_BYTES + 1]);

/* udp.c */
struct udp_source {
    struct addr addr;
    bool sealed; /* The datagram was authenticated with a member's key. */
};

int udp_start(uv_udp_t *udp); /* Returns libuv's error. */
void udp_send(struct shell *s, uint32_t member, const struct addr *to, const struct message *m);

/* A connection with a member gave both sides a secret: datagrams to that member are sealed with it; member 0: those that
 * come from the other side. */
void udp_key(struct shell *s, uint32_t member, const uint8_t secret[TLS_SECRET_BYTES],
             const struct tls_chain *peer);

/* access.c: whether the one whose certificate it is may say this. A refusal is answered, and logged. */
bool access_allows(struct shell *s, struct conn *c, const struct message *m);

/* audit.c: logs an administrative message of a client, and the end of a revoked peer's connection. */
void audit_message(struct shell *s, const struct conn *c, const struct message *m);
void audit_revoked(struct shell *s, const struct conn *c);

/* keys.c */
void keys_watch(struct shell *s);
void keys_drop_revoked_peers(struct shell *s);
void keys_look(struct shell *s, uint64_t now_us); /* once a second */

/* delay.c: messages held back by a fault; each is delivered later as if it had just come. */
void delay_message(struct shell *s, struct conn *c, struct bytes body, uint32_t ms);
void delay_datagram(struct shell *s, const struct udp_source *from, struct bytes datagram, uint32_t ms);
/* Holds back a message for a client. Returns the size of its frame; on failure it closes the connection. */
size_t delay_send(struct shell *s, struct conn *c, const struct message *m, uint32_t ms);
void delay_deinit(struct shell *s);
void udp_deliver(struct shell *s, const struct udp_source *from, struct bytes datagram);

/* effects.c */
void effects_run(struct shell *s);

/* lab.c: MSG_FAULT. */
void lab_order(struct shell *s, struct conn *c, const struct message *m);

/* Once the node is a member, writes the ring's epoch to the file ADMITTED. By this file, cluster.sh tells a stopped node that
 * was removed from one that never joined. */
void lab_note_admission(struct shell *s);

#endif
