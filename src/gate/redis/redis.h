/* The door for Redis clients: what its files share.
 *
 * A connection is a list of commands, in the order in which they came. Several are on their way to the cluster
 * at once, as long as none could see or undo what another one does; answers go out in order.
 *
 *     conn/       sockets, the parser, and the queue that decides which command may begin
 *     commands/   the command table (redis_table.c), permissions, and most handlers
 *     types/      hashes, lists, sets and sorted sets, as pure functions
 *     atomic/     MULTI, and the host of the rounds that commit changes (round/rounds.h)
 *     lua/        EVAL and SCRIPT
 *     pubsub/     subscriptions, keyspace notifications and PUBLISH
 *     tracking/   CLIENT TRACKING
 *     inspect/    MONITOR, SLOWLOG, CONFIG, and the statistics of commands and errors
 *     cluster/    Cluster mode and Sentinel
 */
#ifndef GATE_REDIS_H
#define GATE_REDIS_H

#include "base/arena.h"
#include "base/heap.h"
#include "base/list.h"
#include "base/map.h"
#include "gate/redis/atomic/atomicity.h"
#include "gate/redis/conn/backlog.h"
#include "gate/redis/conn/pipeline.h"
#include "gate/redis/conn/withheld.h"
#include "gate/redis/tracking/broadcast.h"
#include "gate/redis/tracking/deadlines.h"
#include "gate/redis/tracking/expiry_scan.h"
#include "gate/gate.h"
#include "gate/redis/command_info.h"
#include "gate/redis/conn/redis_access.h"
#include "gate/redis/atomic/multi.h"
#include "gate/redis/inspect/errors.h"
#include "gate/redis/inspect/excerpt.h"
#include "gate/redis/inspect/monitor.h"
#include "gate/redis/inspect/slow_commands.h"
#include "gate/redis/paging.h"
#include "gate/redis/pubsub/pacing.h"
#include "gate/redis/pubsub/publish.h"
#include "gate/redis/conn/reply.h"
#include "gate/redis/conn/resp.h"
#include "gate/redis/atomic/step.h"
#include "gate/redis/commands/fullness.h"
#include "gate/redis/commands/type_job.h"
#include "gate/redis/types/type.h"
#include "gate/redis/commands/walk.h"
#include "gate/watch/watch_pool.h"
#include "kv_gateway.h"
#include "kv_update.h"
#include "net/stream/stream.h"

#define REDIS_WINDOW_MAX    512u       /* commands of a connection that are not answered yet */
#define REDIS_WINDOW_FIRST  4u         /* until it is known how large its answers are */
#define REDIS_OUTPUT_BYTES  (1u << 20) /* while a client has not read so much, its next commands wait */
#define REDIS_NAME_MAX      512u
#define COMMAND_ARENA_BYTES (64u << 20) /* at most, of one command */
#define REDIS_VERSION       "7.4.0"     /* whose commands these are. Below 7.4 redis-py keeps no values */

/* The port that has accepted a connection: --redis, --redis-cluster or --sentinel. */
enum redis_mode { MODE_STANDALONE, MODE_CLUSTER, MODE_SENTINEL };

/* How a connection shares the loop and the memory with others: redis_queue.c. */
struct conn_turn {
    struct task task; /* Waits while the connection has used up its time. */
    uint64_t loop_ms; /* The iteration of the loop in which it has used `used_us`. */
    uint64_t used_us;
    size_t charged_bytes; /* The sum of its charges: task.h. */
    bool waited_for_key;  /* The next command has waited for an earlier command on its key. */
};

/* CLIENT TRACKING of a connection: redis_track.c. */
struct track {
    bool on;
    bool all;                                    /* BCAST: of keys that it has not read, too */
    enum { TRACK_ALL, TRACK_IN, TRACK_OUT } opt; /* which reads: all; OPTIN, OPTOUT */
    uint32_t span;               /* so many commands follow that CLIENT CACHING was said for */
    uint32_t session;            /* it was turned on so often */
    bool target;                 /* others have redirected to this one */
    uint64_t redirect;           /* id of the connection that is told instead; 0: none */
    struct redis_conn *to;       /* NULL: it is gone */
    struct broadcast *broadcast; /* The prefixes of BCAST; see broadcast.h. */
    struct own_changes *own;     /* NOLOOP; NULL: it is told of those, too */
    struct list link;            /* redis->track.conns */
    struct list keys;            /* struct noted */
};

/* Of all connections. */
struct tracks {
    struct list conns, keys;
    struct map tokens;
    uint32_t count; /* keys */
    size_t bytes;   /* The memory of those keys. */
    struct broadcasts broadcasts;
    struct deadlines deadlines;
    size_t deadlines_counted; /* Their share of --memory. */
    struct expiry_scan scan;
    struct heap ending;
    uint32_t expiry_searches;  /* They wait for pages; see next_expiry.h. */
    struct watch_member watch; /* It has joined while any connection tracks keys. */
    bool suspended;            /* event=tracking_suspended was logged, and its end was not yet. */
    uint64_t uncached_us, uncached_suppressed; /* The rate limit of event=tracking_uncached. */
};

struct redis_conn {
    struct redis *redis;
    struct gate *gate;
    struct stream stream;
    struct list link;     /* redis->conns, in the order of their last bytes */
    struct list dirty;    /* has output */
    struct list commands; /* struct command, oldest first */
    uint32_t command_count;
    struct list followers; /* The commands that wait as in conn/pipeline.h, by place.link. */
    uint32_t window;       /* how many there may be: fewer when answers are large */
    struct resp resp;
    struct buf in; /* from in_at on, what no command has taken yet */
    size_t in_at;
    struct bytes rest; /* the same, or bytes that have just come and are not copied */
    struct bytes *argv;
    uint32_t argv_cap;
    struct buf withheld; /* See withheld.h. */
    struct buf pushed;   /* not between the members of an answer: */
    uint32_t members;    /* so many are to come */
    bool begun;          /* the first byte has told whether it speaks TLS */
    struct identity who; /* where that matters */
    struct redis_session session;
    size_t held_bytes;    /* of answers whose turn has not come */
    size_t counted_bytes; /* in gate->waiting_bytes */
    size_t taken;         /* bytes of the whole command that waits for others; 0: there is none */
    struct conn_turn turn;
    bool turning;
    bool waits;   /* what has come, for a command that has to end first */
    bool ended;   /* the client says no more; what it has said is done */
    bool deaf;    /* and reads no more: the answers are not heard */
    bool closing; /* after the answers that are due */
    bool closed;
    enum redis_mode mode;
    bool refused_key; /* While stranded, the gateway answered its latest key with CLUSTERDOWN. */
    /* What the client said. */
    uint64_t id;
    char name[REDIS_NAME_MAX + 1], library[REDIS_NAME_MAX + 1], library_version[REDIS_NAME_MAX + 1];
    bool resp3, strict;
    uint32_t database;
    struct multi multi;
    struct subscriber *subscriber; /* redis_notify.c */
    uint32_t subscribed_count;
    struct held_messages held_messages;
    struct pace pace;
    struct backlog backlog;
    struct track track;
    struct list monitor_link;
    uint8_t r, w;
    uint32_t copies; /* fewest of its writes, until WAIT has told them */
    bool waited;
    struct waiter *waiter; /* its command that waits */
    const struct command_info *last;
    uint64_t begun_ms, heard_ms;
};

struct command {
    struct list link;
    struct redis_conn *conn;
    struct gate *gate;
    const struct command_info *info;
    enum access access;
    uint64_t key_hash;
    uint32_t database;  /* the connection's when it began: a SELECT may pass it */
    struct bytes *argv; /* until `run` returns, or as long as the command: command_keep */
    uint32_t argc;
    struct reply reply;
    size_t reply_from; /* in reply.to */
    struct buf own;    /* the answer, while earlier ones are due */
    struct buf scratch;
    struct buf input; /* The bytes and words of a huge command, which then need no copy. */
    struct bytes *input_argv;
    struct arena arena;
    void *state;         /* in the arena */
    struct cell *cell;   /* of a step, which it is a part of; NULL: it is one by itself */
    struct task *resume; /* of a part that ends later: step.h */
    struct round_member place;
    struct charge charge;
    enum start start;
    struct multi *multi; /* The transaction of an EXEC after multi_detach; otherwise NULL. */
    enum command_form form;
    bool precedes_exec;       /* It is MULTI, or waits in the queue of a transaction. */
    bool released;            /* It is a member of a transaction on several keys, which EXEC has released. */
    kv_result_fn on_read;     /* The callback of command_get, when its argument is the command. */
    struct waiter *waiter;    /* it waits until a key has something */
    struct track_read *reads; /* the keys that its client may keep */
    uint32_t members;         /* so many commands that follow answer for it */
    size_t value_weight;      /* Its largest value, which narrows the connection's window. */
    enum refusal refusal;     /* Of the reply that waits in `scratch` for the end of a round. */
    bool error_has_scope;     /* The error of this EXEC says that it concerns the whole transaction. */
    bool done, failed;
    bool until; /* its times to live are times, not spans: KV_UNTIL */
    uint64_t begun_us;
    struct excerpt excerpt; /* It comes last, because its words need not be cleared. */
};

#define COMMAND_HOT_BYTES offsetof(struct command, excerpt.words)

struct redis {
    struct gate *gate;
    struct streams streams;
    uv_tcp_t listener, sentinel_listener;
    uv_prepare_t prepare;
    uv_timer_t timer;
    struct list conns, dirty, spare;
    uint32_t conn_count, spare_count;
    uint64_t next_id;
    bool stopping;
    uint64_t warned_ms, shed_ms;
    struct log_limit shed_log, config_log;
    struct tasks tasks;
    struct type_jobs type_jobs;
    struct paging paging;
    struct rounds rounds;
    struct scripts *scripts; /* lua/eval.c */
    struct key_watches *key_watches;
    struct notifier *notifier; /* redis_notify.c */
    struct pubsub *pubsub;
    struct tracks track;
    struct monitors monitors;
    struct slow_commands slow_commands;
    struct errors errors;
    struct anonymous_pool anonymous;
    struct prng random;
    struct cluster *cluster; /* NULL without --redis-cluster. */
    struct key_counts counts;
    struct fallbacks fallbacks;
    struct fullness fullness;
    struct list waited; /* keys that commands wait for */
    struct map waited_by_key;
    struct list changed_keys;
    struct heap waits; /* when they stop to */
    uint64_t wakeups;  /* How often a blocked client was made to read again. */
    uv_timer_t wait_timer;
    uint8_t received[65536];
};

int redis_start(struct gate *g, struct redis **out);
int redis_start_cluster(struct redis *r);  /* Opens the port of --redis-cluster. */
int redis_start_sentinel(struct redis *r); /* Opens the port of --sentinel. */
void redis_stop(struct redis *r);          /* no new commands; what is in flight is answered */
void redis_cut(struct redis *r);           /* the clients that are left go */
bool redis_stopped(const struct redis *r);
void redis_destroy(struct redis *r);
int redis_write_metrics(const struct redis *r, struct buf *out);

/* ---- commands: redis_queue.c ---- */

/* Lets a connection's commands begin and its answers go, as far as they may. */
void redis_advance(struct redis_conn *conn);
void redis_advance_later(struct redis_conn *conn);

/* Whether the client and the other gateways keep up with the connection's output and `held_bytes` more. */
bool redis_output_has_room(const struct redis_conn *conn, size_t held_bytes);

/* Begins no further command until the caller defers the task that this adds to `tasks`. */
void redis_pause(struct redis_conn *conn, struct list *tasks);

/* Counts time that the loop has spent on the connection in this iteration. */
void redis_turn_spend(struct redis_conn *conn, uint64_t us);
bool redis_turn_is_over(const struct redis_conn *conn);

/* It has been given its turn: writes, reads on or not, or closes, before the loop sleeps (redis_conn.c). */
void redis_touch(struct redis_conn *conn);

/* Ends the connection without a word, and says why in the log, though not each time. */
void redis_disconnect(struct redis_conn *conn, const char *why);

/* Where to say something that is no answer. */
struct buf *redis_push(struct redis_conn *conn);

/* Counts what the connection makes this process keep. False: it is closed for that. */
bool redis_count_bytes(struct redis_conn *conn);

/* Ends a command; its answer is complete. */
void command_done(struct command *c);

/* Where to answer. All of an answer is written at once. */
struct reply *command_reply(struct command *c);

/* The words stay valid until the command ends. False after an answer: out of memory. */
bool command_keep(struct command *c);

void *command_state(struct command *c, size_t size); /* zeroed; NULL after an answer */

/* Counts the command's own memory and `extra_bytes` against --memory, until the next call or the command's end. Returns false
 * if that is too much. */
bool command_charge(struct command *c, size_t extra_bytes);

/* How the connection wants its requests. */
struct kv_request command_request(const struct command *c);

/* What it asks of the cluster, of a key as it is stored: as kv_get, kv_put and kv_update. In a step `done` is called at
 * once (redis_step.c). The result of a KV_SET has no usable TTL. */
int command_get(struct command *c, struct bytes key, kv_result_fn done, void *arg);
int command_put(struct command *c, struct bytes key, struct bytes value, uint64_t ttl_ms, kv_result_fn done,
                void *arg);
int command_update(struct command *c, struct bytes key, const struct kv_update *u, kv_result_fn done,
                   void *arg);

/* Deletes a key of any kind, and leaves a tombstone even if the result is KV_E_NOT_FOUND (delete.c). */
int command_delete(struct command *c, struct bytes key, kv_result_fn done, void *arg);

bool command_only_reads(const struct command *c);
bool command_overwrites(
    const struct command *c); /* Neither its effect nor its reply depends on the old values. */

/* For a conditional write that the nodes have applied or refused by themselves. If its result has an empty hash
 * (key_expiry.h), this runs the command again on a cell, where the key is absent, and returns true. The command must have
 * kept its arguments. */
bool command_retry_if_empty(struct command *c, const struct kv_result *r);

/* After a call of these: a refusal is answered there and then. */
void command_sent(struct command *c, int rc);

/* Answers with what went wrong, or with a sentence of one's own, and ends the command. */
void command_fail(struct command *c, const struct kv_result *r);
void command_fail_status(struct command *c, int status, bool unknown, const char *message);
void command_refuse(struct command *c, enum refusal refusal, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
#define command_error(c, ...)       command_refuse(c, REFUSAL_NONE, __VA_ARGS__)
#define command_overloaded(c, ...)  command_refuse(c, REFUSAL_OVERLOADED, __VA_ARGS__)
#define command_unsupported(c, ...) command_refuse(c, REFUSAL_UNSUPPORTED, __VA_ARGS__)
void command_syntax(struct command *c);
void command_ok(struct command *c);
void command_integer(struct command *c, int64_t number);

/* Word `i` as a number; false after an answer. */
bool command_number(struct command *c, uint32_t i, int64_t *out);

/* Remembers how many replicas have a write, and counts the write if it is unordered. */
void command_wrote(struct command *c, const struct kv_result *r);

/* ---- redis_table.c ---- */

/* Whether the command has any of these flags. */
static inline bool command_has(const struct command *c, uint64_t flags)
{
    return (c->info->flags & flags) != 0;
}

static inline struct step_host *part_host(const struct command *part)
{
    return cell_step(part->cell)->host;
}

void run_command(struct command *c);

/* ---- redis_db.c ---- */
bool command_place_in(struct command *c, uint32_t database, struct bytes *key);
bool command_place_keys(struct command *c); /* from names in the connection's database to those in the store;
                                               false after an answer */
uint32_t command_key_end(const struct command *c); /* behind the last word that is a key; 0: none is */
uint32_t command_first_key(const struct command *c);
uint32_t command_next_key(const struct command *c, uint32_t i); /* The index of the key after word `i`. */

/* ---- redis_walk.c ---- */
struct key_counts *redis_key_counts(const struct redis_conn *conn);

/* Apply --pattern-max to one pattern, and to those that the command's flags describe. Both return false after an answer. */
bool command_pattern_fits(struct command *c, struct bytes pattern);
bool command_patterns_fit(struct command *c);

/* ---- redis_about.c ---- */
const char *redis_mode_name(enum redis_mode mode);
void command_count_hit_or_miss(const struct command *c, bool hit);
void command_count_lookup(const struct command *c, int status); /* The same, if the command only reads. */
void command_tell(struct command *c);                           /* INFO's answer */

/* ---- redis_who.c ---- */
bool command_may_count(const struct command *c); /* all keys */
bool command_allowed(struct command *c);         /* false after an answer */
void command_login(struct command *c, struct bytes name, struct bytes password,
                   void (*then)(struct command *c));

/* ---- redis_string.c ---- */

/* Whether a string was read, or that there is none. False after an answer. */
bool command_string(struct command *c, const struct kv_result *r);
void command_wrong_type(struct command *c);

/* As command_route_to_cell, but a key that holds a collection gets WRONGTYPE. */
bool command_route_to_string(struct command *c);

/* Makes the cell's string writable from byte `from` on, and pads it with zeros to at least `len` bytes. Returns the first byte, or
 * NULL after an answer. The change counts when the caller passes the cell's value to string_store. */
uint8_t *string_edit(struct command *c, size_t from, size_t len);
bool string_store(struct command *c, struct bytes value); /* It keeps the TTL. False after an answer. */

/* ---- redis_parts.c ---- */

/* Reads so many keys, which stay where they are until the end, and at most so many bytes of each value. The values
 * lie in the command's arena. */
void command_get_all(struct command *c, const struct bytes *keys, uint32_t count, size_t most,
                     void (*then)(struct command *c, const struct type_value *values));

/* ---- redis_wait.c ---- */
bool wait_found_nothing(const struct command *c); /* A round has run a blocking command in vain. */
bool wait_is_blocked(const struct redis_conn *conn);
bool waits_on_any_key(struct redis *redis, const struct step_state *step);
uint32_t waits_blocked(const struct redis *redis); /* counts the blocked clients */
void wait_for_more(struct command *c);             /* its key has nothing */
void wait_over(struct command *c);                 /* it is answered */
void wait_leave(struct redis_conn *conn);
void waits_redirect(struct redis *redis); /* Answers MOVED to blocked clients whose slot has moved. */
struct stream_cursor *wait_cursor(const struct redis_conn *conn);         /* NULL unless XREAD may block. */
void waits_note_step(struct redis *redis, const struct step_state *step); /* The step's changes are stored. */
/* Whether the connection's next command has to let blocked clients go first. The connection is advanced later. */
bool waits_hold_back(struct redis_conn *conn, const struct command_info *info, bool follows);
bool waits_hold_back_keys(struct redis_conn *conn, const struct command_info *info,
                          const struct key_set *keys, bool follows);
/* Whether a follower that has just run in the step should have let blocked clients go first. */
bool waits_are_overtaken(const struct step_state *step, const struct command *c);
void waits_start(struct redis *redis);
void waits_tick(struct redis *redis); /* once a second */
void waits_stop(struct redis *redis); /* before kv_close */
void waits_destroy(struct redis *redis);

/* ---- redis_notify.c ---- */
int notify_start(struct redis *redis);
void notify_destroy(struct redis *redis);
void notify_forget(struct redis_conn *conn); /* its subscriptions */
bool notify_refuses(struct command *c);      /* it has subscribed, and this is not for then */
bool notify_pong(struct command *c);         /* … and PING has another answer */
void run_subscribe(struct command *c);
void run_unsubscribe(struct command *c);

/* ---- redis_track.c ---- */
bool track_reads(
    struct command *c); /* notes the keys that it will read, before it asks for them; false after an answer */
bool track_reads_key(struct command *c, struct bytes key);
bool track_note_read(struct command *c, struct bytes key); /* The same without an answer. False: no memory. */
bool track_is_broadcast(const struct redis *redis, struct bytes key); /* A BCAST prefix covers the key. */
void track_shown(const struct command *c, struct bytes key,
                 uint64_t stable_ms); /* As `show` in round/port.h. */
void track_got(const struct command *c, struct bytes key, const struct kv_result *r);
void track_answered(struct command *c);     /* its answer is on its way */
void track_passed(const struct command *c); /* it has begun */
void track_forget(struct redis_conn *conn);
void track_tick(struct redis *redis); /* once a second */
bool track_client(
    struct command *c); /* CLIENT TRACKING, TRACKINGINFO, GETREDIR, CACHING; false: another one */
int64_t track_redirect(const struct redis_conn *conn);      /* as CLIENT GETREDIR tells it */
void track_tell(struct redis_conn *conn, struct bytes key); /* of a change of another one */
void tracks_init(struct redis *redis);
void tracks_deinit(struct redis *redis);

/* ---- redis_own.c ---- */
struct own;
struct own_changes *own_make(void); /* NULL: no memory */
void own_free(struct own_changes *all);
/* Before a command changes a key, and with what came of the call: the answer passes through here. */
struct own *own_begins(struct command *c, struct bytes key, bool removes, kv_result_fn *done, void **arg);
int own_sent(struct own *o, int rc);
/* Whether the client need not be told of this change, or not yet: track_tell. */
bool own_is(const struct redis_conn *conn, struct bytes key, struct kv_stamp stamp);
/* Whether it has read what was there before its own change. */
bool own_is_later(const struct redis_conn *conn, struct bytes key, const struct kv_result *read);

/* ---- redis_multi.c ---- */
bool multi_waits(struct command *c); /* the command waits for EXEC, or has been refused */
void multi_advance(struct multi *m); /* After EXEC, frees the queue or provides its next released commands. */
void multi_release(struct command *c); /* Lets the queued commands of the EXEC `c` run one by one. */
void multi_reset(struct redis_conn *conn);
void multi_deinit(struct multi *m);

/* ---- times to live: redis_key.c ---- */
/* The number at word `i`, as libkv takes it from command_request: so that comes after this. 0: it is over. False after
 * an answer. */
enum ttl_unit { TTL_S, TTL_MS, TTL_AT_S, TTL_AT_MS, TTL_UNITS };
bool command_ttl(struct command *c, uint32_t i, enum ttl_unit unit, uint64_t *ttl_ms);
/* EX, PX, EXAT, PXAT; TTL_UNITS: none of them. */
enum ttl_unit ttl_unit_of(struct bytes word);
/* Returns the unit that the name of SETEX, EXPIRE or a related command implies. */
enum ttl_unit ttl_unit_of_command(const struct command *c);
/* Refuses a TTL that Redis accepts and libkv does not, and then returns false. Other errors are left to command_ttl. */
bool command_ttl_fits(struct command *c, uint32_t i, enum ttl_unit unit);

/* The commands, by the names in redis_table.c. */
void run_get(struct command *c);
void run_set(struct command *c);
void run_setex(struct command *c);
void run_setnx(struct command *c);
void run_getset(struct command *c);
void run_getdel(struct command *c);
void run_getex(struct command *c);
void run_getrange(struct command *c);
void run_strlen(struct command *c);
void run_append(struct command *c);
void run_incr(struct command *c);
void run_incrbyfloat(struct command *c);
void run_setrange(struct command *c);
void run_mget(struct command *c);
void run_mset(struct command *c);
void run_del(struct command *c);
void run_delex(struct command *c);
void run_exists(struct command *c);
void run_ttl(struct command *c);
void run_expire(struct command *c);
void run_persist(struct command *c);
void run_type(struct command *c);
void run_memory(struct command *c);
void run_object(struct command *c);
void run_type_read(struct command *c);
void run_type_change(struct command *c);
void run_type_several(struct command *c);
void run_type_store(struct command *c);
void run_type_change_all(struct command *c);
void run_type_move(struct command *c);
void run_blocking_move(struct command *c);
void run_blocking(struct command *c);
void run_xread(struct command *c);
void run_sort(struct command *c);
void run_multi_pop(struct command *c);
void run_scan(struct command *c);
void run_keys(struct command *c);
void run_dbsize(struct command *c);
void run_randomkey(struct command *c);
void run_ping(struct command *c);
void run_echo(struct command *c);
void run_hello(struct command *c);
void run_select(struct command *c);
void run_flush(struct command *c);
void run_getbit(struct command *c);
void run_setbit(struct command *c);
void run_bitcount(struct command *c);
void run_bitpos(struct command *c);
void run_bitop(struct command *c);
void run_bitfield(struct command *c);
void run_multi(struct command *c);
void run_exec(struct command *c);
void run_discard(struct command *c);
void run_watch(struct command *c);
void run_unwatch(struct command *c);
void run_eval(struct command *c);
void run_script(struct command *c);
void run_quit(struct command *c);
void run_reset(struct command *c);
void run_client(struct command *c);
void run_info(struct command *c);
void run_config(struct command *c);
void run_time(struct command *c);
void run_commands(struct command *c);
void run_wait(struct command *c);
void run_where(struct command *c);
void run_consistency(struct command *c);
void run_auth(struct command *c);

/* Whether a command only begins a transaction or adds to its queue. `info` is NULL for an unknown command. */
static inline bool multi_only_queues(const struct multi *m, const struct command_info *info)
{
    if (!info)
        return m->on;
    return m->on ? !(info->flags & CMD_NO_QUEUE) : info->run == run_multi;
}

#endif
