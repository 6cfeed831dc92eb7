/* Followers (kv_follow.h): each partition is followed at one node, the first of its homes that is there, and can be
 * told by another one at any time. Private to this folder.
 *
 * What a follower is told ends up as what a scan shows, because for each partition
 *   - every row that its node has was listed, or told when it was written (server/node/follow.h), so the follower has all that
 *     the node has, and what that lacks comes there sooner or later and is told then;
 *   - a node that is lost, falls silent, or found this side too slow is followed no more, and who follows it lists all
 *     anew;
 *   - a key that was known and is not listed is asked for, as by a get: only what no node has is gone;
 *   - a key that is listed in an older version is read too, and returns to that version if the newer one is lost.
 *
 * With KV_EVERY_COPY each node is followed, and tells of all that it takes; nothing is listed. A node that begins to tell,
 * for the first time or again, may have taken rows before that: so KV_EVENT_READY follows.
 *
 *     known.c          what is known of the keys, and what of it is still to be told
 *     follow.c         followers come and go; time; events for the caller
 *     follow_feed.c    which node tells of what, and what it says
 *     follow_view.c    network partitions and evicted members, as the nodes report them
 *     follow_doubt.c   keys that are asked for
 *     follow_expiry.c  the reads that confirm an expiry */
#ifndef CLIENT_FOLLOW_H
#define CLIENT_FOLLOW_H

#include "client/client.h"
#include "client/watch/known.h"

#define FOLLOW_PING_US   UINT64_C(1000000)  /* Between two heartbeats to a watched node. */
#define FOLLOW_SILENT_US UINT64_C(2000000)  /* … and given up when it has not answered for so long */
#define FOLLOW_SHUN_US   UINT64_C(1000000)  /* one that refuses is asked again then */
#define FOLLOW_FULL_US   UINT64_C(10000000) /* … and one that has as many followers as it takes, then */
#define FOLLOW_SAY_US    UINT64_C(3000000)  /* so long something may be missing before that is said */
#define FOLLOW_DOUBT_US  UINT64_C(1000000) /* a key whose homes say nothing certain is asked for again then */
#define FOLLOW_LOST_US   UINT64_C(2000000) /* A missing version is searched for after this time. */
#define FOLLOW_HELD_US   UINT64_C(10000000) /* Between two searches for a version that another node holds. */
#define FOLLOW_UNREACHABLE_US    UINT64_C(30000000) /* How long a search waits for unreachable nodes. */
#define FOLLOW_DOUBTS_MAX        256u               /* keys asked for at the same time */
#define FOLLOW_EXPIRY_CHECKS_MAX 256u               /* The reads in flight that confirm an expiry. */
#define FOLLOW_ACK_BYTES         (1u << 20)         /* taken, and not said yet */

struct client;
struct client_node;
struct message;
struct ring;

/* A node's view of the members, from its last heartbeat. See struct msg_followed. */
struct feed_view {
    uint64_t epoch;
    struct buf down;
    uint32_t evicted, evicted_up;
};

/* What one node tells one follower. */
struct feed {
    enum { FEED_NONE, FEED_BEGUN, FEED_LISTS, FEED_TELLS } state;
    bool begins; /* with the next tick: its partitions are others */
    bool
        probes; /* The feed stays open without partitions, to learn when its node has caught up, or its view. */
    uint64_t id; /* of its BEGIN: of answers to earlier ones only refusals count */
    uint64_t round;
    uint64_t told, taken;
    uint64_t heard_us;
    uint64_t
        pinged_us; /* The last heartbeat. A busy feed sends them too: only their replies update `misses`. */
    uint64_t asked_us; /* whether it is there; 0: it has answered */
    uint64_t shun_us;  /* it has refused: not to be asked before */
    int refusal;       /* KV_E_OVERLOADED or KV_E_NOT_PERMITTED, which a quick retry cannot cure; or KV_OK. */
    struct buf after;
    struct feed_view view;
    uint8_t *bits; /* partitions, then those to be listed */
};

/* Of a partition: its rows were listed by the node that tells of it; by any, at any time. That node is a home. */
enum { LISTED_NOW = 1, LISTED_EVER = 2, TOLD_BY_HOME = 4 };

enum follow_word { SAID_NOTHING, SAID_READY, SAID_CUT_OFF, SAID_FULL };

/* The program is notified once per recovery, before the first event that undoes a reported version. */
enum follow_reset { RESET_NONE, RESET_DUE, RESET_REPORTED };

/* The shell is reading the pages of the last event (client/paged.h), for a key that is new or already `assembled`. */
enum follow_pause { PAUSE_NONE, PAUSE_FIRST, PAUSE_AGAIN };

struct kv_follower {
    struct list link;
    uint32_t number;
    uint32_t flags;
    bool ended;
    enum follow_pause pause;
    bool look;  /* who tells it of what has to be looked at again */
    bool split; /* The watcher reaches both sides of a network partition, so every node reports its rows. */
    struct buf prefix;
    kv_event_fn told;
    void *arg;
    struct known known;
    struct feed **feeds; /* by the slot of the node */
    uint32_t feed_count;
    uint32_t partitions; /* 0: no ring yet */
    uint32_t first, end; /* those that are followed: all, or that of one key */
    uint32_t *tellers;   /* of each partition, a slot and one; 0: none */
    uint8_t *listed;     /* of each partition */
    uint64_t *rounds;    /* For each partition from `first`: known.round when its last listing began. */
    struct list doubts, asked;
    struct list suspects; /* Doubts whose version seems lost, in the order of their search. */
    struct list held;     /* Doubts whose version another node holds. They do not delay KV_EVENT_READY. */
    struct map doubted;   /* all four, by the tokens of their keys */
    uint32_t asked_count, expiry_checks;
    uint64_t doubt_us; /* not before */
    bool unsettled;    /* whether all is told has to be looked at again */
    uint64_t since_us; /* since when something may be missing; 0: nothing is */
    enum follow_word said, says;
    enum follow_reset reset;
    uint64_t epoch; /* KV_EVERY_COPY: of the ring whose homes were asked */
};

struct client_follow {
    struct list followers;
    struct list orphans; /* doubts whose follower is gone */
    bool look;           /* the same, for all of them */
    uint64_t now_us;     /* of the last event */
    uint64_t due_us;     /* UINT64_MAX: never */
    uint64_t last_id;    /* of a BEGIN */
    uint32_t last_follower;
    char message[200];         /* of the last KV_EVENT_CUT_OFF */
    struct client_event event; /* the last that was taken, */
    struct kv_follower *teller;
    struct known_key *told; /* and the key it was of */
    struct blob *value;
};

/* follow.c */
void client_follow_init(struct client *c);
void client_follow_deinit(struct client *c);
void client_follow_look(struct client *c); /* a node is there, or is gone, or the ring is another */
void client_follow_look_at(struct client *c, struct kv_follower *f); /* what concerns no other follower */
void client_follow_due(struct client *c, uint64_t at_us);
void client_follow_tick(struct client *c, uint64_t now_us);
uint64_t client_follow_hlc(const struct client *c);

/* The machine has slept. Every watch that was complete reports at once that it is cut off. */
void client_follow_slept(struct client *c);

struct kv_follower *client_follow_find(const struct client *c, uint32_t number); /* NULL: it has ended. */

/* Whether a replica that is not behind has listed the partition, and reports its changes. */
bool client_follow_covers(const struct client *c, const struct kv_follower *f, uint32_t partition);

/* follow_expiry.c */
void client_follow_expiry(struct client *c,
                          const struct kv_follower *f); /* wakes when the next key expires */
void client_follow_check_expiry(struct client *c, struct kv_follower *f); /* Reads the keys that are due. */
bool client_follow_checked(struct client *c,
                           const struct client_done *done); /* False: it is another request. */

/* follow_feed.c */
void client_follow_assign(struct client *c, struct kv_follower *f, const struct ring *ring);
void client_follow_feeds(struct client *c, struct kv_follower *f); /* says what is to be said by now */
void client_follow_relist(struct kv_follower *f, uint32_t partition);
void client_follow_end(struct client *c, struct kv_follower *f);
void client_follow_lost(struct client *c, struct client_node *p);
void client_follow_told(struct client *c, uint64_t now_us, struct client_node *p, const struct message *m);
void client_follow_stood_still(struct client *c, uint64_t now_us);
bool client_follow_all_tell(const struct client *c, const struct kv_follower *f); /* KV_EVERY_COPY */
/* Whether every reachable node has refused the watch; see `refusal`. */
bool client_follow_all_full(const struct client *c, const struct kv_follower *f);

/* follow_view.c */
void client_follow_take_view(struct client *c, struct kv_follower *f, struct feed *feed,
                             const struct message *m);
/* Whether a node with an open feed regards the member as down. */
bool client_follow_reported_down(const struct kv_follower *f, uint32_t member);
/* Whether two nodes with open feeds regard each other as down. */
bool client_follow_is_split(const struct client *c, const struct kv_follower *f);

/* The state of the evicted members, which may hold versions although a client's ring omits them. */
enum follow_evicted { EVICTED_NONE, EVICTED_UNREACHABLE, EVICTED_RETURNING };
enum follow_evicted client_follow_evicted(const struct client *c, const struct kv_follower *f);

/* follow_doubt.c */
void client_follow_doubt(struct client *c, struct kv_follower *f, struct bytes key);
/* The node that is followed has this row. */
void client_follow_heard(const struct kv_follower *f, struct bytes key, struct stamp stamp);
void client_follow_ask(struct client *c, struct kv_follower *f);          /* as many as may be */
bool client_follow_got(struct client *c, const struct client_done *done); /* false: it is another's */
void client_follow_orphan(struct client *c, struct kv_follower *f);
void client_follow_bury(struct client *c);

/* Returns the member at a position of the search for a lost version, or 0 if that position is skipped.
 * The positions are the ring's members, the preference list `listed` from its end, and the ring's members again. */
uint32_t client_search_position(const struct ring *ring, const uint32_t *listed, uint32_t count,
                                uint32_t position);

#endif
