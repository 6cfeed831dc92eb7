/* What the files of the paged workload share. */
#ifndef SIM_PAGED_STATE_H
#define SIM_PAGED_STATE_H

#include "collection/items.h"
#include "collection/pager/page_set.h"
#include "collection/pager/port.h"
#include "collection/pager/whole.h"
#include "round/watch.h"
#include "sim/check/serial_check.h"
#include "sim/run_internal.h"

#define PAGED_CLIENTS      5U
#define PAGED_KEYS         4U
#define PAGED_TOOL_KEYS    2U /* Only gateways write the other keys. */
#define PAGED_QUIET_KEYS   8U
#define PAGED_ACCESSES_MAX 3U
#define PAGED_FIELDS       26U
#define PAGED_TTL_MAX_MS   1500U

/* Each collection has one item that describes the collection, so that a command can be judged by reading one page. */
struct paged_seal {
    uint32_t writer; /* The number of an operation. */
    uint32_t days;   /* The TTL. */
    uint32_t sum;    /* A checksum of the other items. */
};

struct paged_row {
    struct buf value; /* It is empty if the key is absent, and the version is then zero. */
    struct kv_stamp version;
};

enum paged_verb { PAGED_IDLE, PAGED_BACKUP, PAGED_RESTORE, PAGED_OVERWRITE, PAGED_EXPIRE, PAGED_COLLECT };

struct paged_client {
    struct paged *paged;
    struct sim_kv *kv;
    struct pager *pager;
    struct list calls;
    struct sim_timer next, tick, crash;
    struct paged_row rows[PAGED_KEYS]; /* What it has read last. */
    const struct machine_clock *machine;
    uint64_t stalled_until_us;
    uint32_t burst_left; /* The commands that it will send to the gateways next. */

    /* As a gateway. */
    struct rounds rounds;
    bool closed;
    uint64_t cluster_ms;
    struct pipeline *open_pipeline;
    uint32_t pipelines,
        pipelines_max;     /* With long lines, every round would write, and would have all keys. */
    uint32_t writes_every; /* commands */
    uint32_t slow_every;   /* requests and tasks */

    /* As a tool, which has one operation at a time. */
    enum paged_verb verb;
    uint32_t key, attempts, number;
    struct buf value;
    struct page_view *view;
};

/* A command, a transaction or a script. Every attempt draws the same changes. */
struct paged_command {
    struct round_member member;
    struct paged_client *gateway;
    struct arena arena;
    struct key_set keys;
    uint32_t number, traits, access_count;
    struct paged_access {
        enum { DO_WATCH, DO_READ, DO_CHANGE, DO_OVERWRITE, DO_DELETE, DO_COPY, DO_RENAME, DO_FAIL } verb;
        uint32_t key; /* PAGED_KEYS: the key is computed from what the command has read. */
        uint64_t seed;
    } accesses[PAGED_ACCESSES_MAX];
    struct watches watches;
    struct watch_reads watch_reads;
    uint64_t watched_us, exec_us;
    struct page_view *view;
    struct paged_run {
        uint32_t at, source, seen;
        uint32_t wrong_ttls; /* A bit for each key. */
        bool failed;
        struct task *resume; /* NULL: the reply has been dropped. */
    } run;
};

/* The latest request of a round for one key. Each step has PAGED_KEYS of these as its `host`. */
struct paged_proof {
    uint64_t request, sent_us;
    enum dependency checks;
};

/* A key that only one writer, the collectors and one unordered put use. */
struct quiet_key {
    char name[24];
    enum { QUIET_BEING_WRITTEN, QUIET_AWAITS_FENCE, QUIET_FENCED } stage;
    struct paged_client *owner, *rival; /* They write the pages and the put. */
    struct page_commit *commit;
    struct buf value; /* What the owner writes, and in the end what a strict read has returned. */
    uint64_t ttl_ms;
    uint64_t written_hlc; /* The higher of the root's version and the guard. */
    uint64_t put_hlc; /* It is 0 unless the put was acknowledged. The put's value is the name of the key. */
    bool has_lost_copy;
};

struct paged {
    struct run *run;
    struct sim *sim;
    enum collection_kind kind;
    struct paging_policy policy;
    uint32_t left, gateways, keys, last_key;
    uint32_t fault_every; /* requests */
    uint64_t gap_us, requests;
    bool faulty;
    struct paged_client clients[PAGED_CLIENTS];

    struct buf ops; /* struct serial_op */
    bool unordered; /* The tools may make unordered writes, set short TTLs and restore. */
    uint32_t
        exempt; /* A bit for each key that may have met one of these, and which `serial` therefore leaves out. */
    const char *breaches[PAGED_KEYS]; /* Of WATCH or a TTL. */
    struct page_set pages;
    struct map deletions; /* For the hash of a page's record, the time of its first deletion. */

    struct quiet_key quiet[PAGED_QUIET_KEYS];
    uint32_t quiet_count;
};

static inline struct bytes paged_key(uint32_t number)
{
    static const char *const KEYS[PAGED_KEYS] = {"paged/a", "paged/b", "paged/c", "paged/d"};
    return bytes_str(KEYS[number]);
}

static inline struct serial_op *paged_op(const struct paged *p, uint32_t number)
{
    return (struct serial_op *)p->ops.data + number - 1;
}

static inline bool paged_one_in(const struct paged *p, uint64_t count)
{
    return sim_between(p->sim, 1, count) == 1;
}

/* Another gateway can complete a write or two in this time. */
static inline uint64_t paged_while_us(struct sim *s)
{
    return sim_between(s, 0, 20 * (s->config.delay_max_us + s->config.disk_max_us));
}

/* paged.c */
uint32_t paged_record_start(struct paged *p); /* Returns the number of the new operation. */
void paged_record_end(struct paged *p, uint32_t number, int status, bool unknown);
void paged_operation_ended(struct paged_client *c, int status);

/* paged_gateway.c */
extern const struct round_port paged_round_port;
/* Unless `read_key` is PAGED_KEYS, the command only reads, and begins with that key. */
void paged_send_command(struct paged_client *gateway, uint32_t read_key);

/* paged_command.c */
void paged_command_draw(struct paged_command *c, bool watches, uint32_t read_key);
void paged_command_continue(struct paged_command *c);
struct paged_seal paged_seal_of(struct items *items);
bool paged_is_sealed(struct items *items);
void paged_change(struct items *items, struct prng *prng, struct paged_seal seal);

/* paged_tools.c */
void paged_begin(struct paged_client *c, enum paged_verb verb, uint32_t key);

/* paged_quiet.c */
void paged_quiet_begin(struct paged_client *c);
void paged_quiet_note_fence(struct paged_client *collector, struct bytes key);
bool paged_quiet_read(struct paged_client *c); /* Returns whether it has read all quiet keys. */

/* paged_port.c */
struct pager_port paged_port(struct paged_client *c);
int paged_submit(void *client, const struct pager_order *order);
void paged_sleep(struct paged_client *c, uint64_t us, void (*wake)(void *arg), void *arg);
void paged_close_calls(struct paged_client *c);

/* sim/check/paged_check.c */
void paged_check_order(struct paged *p, const struct pager_order *order);
void paged_check_written(struct paged *p, const struct pager_order *order, uint64_t since_us);
/* `value` was the key's decided value at some time after `since_us`. */
void paged_check_decided(struct paged *p, struct bytes value, uint64_t since_us);
/* `stored` is empty if it is not known which value was read. Returns the writer. */
uint32_t paged_check_read(struct paged *p, struct bytes stored, struct bytes assembled);
void paged_note_proofs(struct paged *p, struct paged_proof *proofs, const struct pager_order *order);
void paged_check_round(struct paged *p, const struct step_state *step);
void paged_check_history(struct paged *p);
const struct quiet_key *paged_find_erased_put(const struct paged *p);
uint32_t paged_count_garbage(struct paged *p, const struct paged_row rows[PAGED_KEYS]);

#endif
