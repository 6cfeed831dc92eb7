#include "dns/zone/journal.h"

#include <stdlib.h>

#include "base/hash.h"
#include "kv_error.h"

#define MAP_ENTRY_BYTES 96u  /* An estimate of what a map and the allocator add to each entry. */
#define MAP_BYTES       640u /* The same for a map's table. */

/* The served records of one name, sorted by compare_records. The name and the data follow the array. */
struct image {
    struct bytes name;
    size_t bytes;
    uint32_t count;
    struct dns_rr records[];
};

/* The checkpoints of one zone. A history is freed with its last checkpoint. */
struct history {
    uint64_t key;
    struct list checkpoints; /* The oldest first. */
    uint32_t count;
    size_t name_len;
    uint8_t name[];
};

struct dns_checkpoint {
    struct list in_journal, in_history;
    struct history *history;
    uint64_t id;
    struct map images; /* By the hash of the name: the names that changed before the next checkpoint. */
    size_t bytes;
    struct {
        uint64_t id, transfers;
    } peers[DNS_JOURNAL_PEERS];
    uint32_t peer_count;
    uint32_t serial, soa_ttl;
    size_t soa_len;
    uint8_t soa[DNS_SOA_MAX];
};

/* ---- images of names ---- */

static int compare_records(const void *a, const void *b)
{
    const struct dns_rr *x = a, *y = b;
    if (x->type != y->type)
        return x->type < y->type ? -1 : 1;
    if (x->ttl != y->ttl)
        return x->ttl < y->ttl ? -1 : 1;
    return bytes_cmp(x->data, y->data);
}

static struct bytes copy_to(uint8_t **at, struct bytes from)
{
    struct bytes copy = bytes_of(*at, from.len);
    memcpy(*at, from.data, from.len);
    *at += from.len;
    return copy;
}

/* `n` is NULL for a name that does not exist. */
static struct image *image_create(struct bytes name, const struct dns_node *n)
{
    uint32_t served = n ? n->served : 0;
    size_t bytes = sizeof(struct image) + served * sizeof(struct dns_rr) + name.len;
    for (uint32_t i = 0; i < served; i++)
        bytes += n->records[i]->len;
    struct image *image = malloc(bytes);
    if (!image)
        return NULL;
    uint8_t *at = (uint8_t *)(image->records + served);
    image->name = copy_to(&at, name);
    image->bytes = bytes;
    image->count = 0;
    for (uint32_t i = 0; i < served; i++) {
        const struct dns_record *r = n->records[i];
        if (r->type != DNS_SOA)
            image->records[image->count++] = (struct dns_rr){.owner = image->name,
                                                             .data = copy_to(&at, dns_record_data(r)),
                                                             .ttl = r->served_ttl,
                                                             .type = r->type};
    }
    qsort(image->records, image->count, sizeof *image->records, compare_records);
    return image;
}

/* ---- checkpoints ---- */

static struct history *history_of(const struct dns_journal *j, const struct dns_zone *zone)
{
    return map_get(&j->histories, hash64(dns_node_name(zone->apex)));
}

static struct dns_checkpoint *checkpoint_at(struct list *in_history)
{
    return container_of(in_history, struct dns_checkpoint, in_history);
}

/* Only the oldest checkpoint may go, because the differences from a checkpoint need all later ones. Returns false if the
 * history has gone with it. */
static bool drop_oldest(struct dns_journal *j, struct history *h)
{
    // NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the analyser misses that list_remove relinks the head
    struct dns_checkpoint *c = checkpoint_at(h->checkpoints.next);
    list_remove(&c->in_history);
    list_remove(&c->in_journal);
    map_remove(&j->by_id, c->id);
    map_deinit_freeing(&c->images);
    j->bytes -= c->bytes;
    free(c);
    if (--h->count > 0)
        return true;
    map_remove(&j->histories, h->key);
    free(h);
    return false;
}

static void drop_history(struct dns_journal *j, struct history *h)
{
    while (drop_oldest(j, h))
        continue;
}

static void shrink(struct dns_journal *j, size_t bytes_max)
{
    while (j->bytes > bytes_max)
        drop_oldest(j, container_of(j->checkpoints.next, struct dns_checkpoint, in_journal)->history);
}

void dns_journal_init(struct dns_journal *j, size_t bytes_max)
{
    *j = (struct dns_journal){.bytes_max = bytes_max};
    list_init(&j->checkpoints);
}

void dns_journal_clear(struct dns_journal *j)
{
    shrink(j, 0);
    map_deinit(&j->histories);
    map_deinit(&j->by_id);
}

void dns_journal_before_change(const struct dns_zone *zone, const struct dns_node *n, void *journal)
{
    struct dns_journal *j = journal;
    struct history *h = history_of(j, zone);
    if (!h)
        return;
    struct dns_checkpoint *newest = checkpoint_at(h->checkpoints.prev);
    uint64_t key = hash64(dns_node_name(n));
    if (map_get(&newest->images, key))
        return;
    struct image *image = image_create(dns_node_name(n), n);
    if (!image || map_set(&newest->images, key, image) != KV_OK) {
        free(image);
        drop_history(j, h);
        return;
    }
    newest->bytes += image->bytes + MAP_ENTRY_BYTES;
    j->bytes += image->bytes + MAP_ENTRY_BYTES;
    shrink(j, j->bytes_max);
}

static struct dns_checkpoint *find_serial(const struct history *h, uint32_t serial)
{
    if (!h)
        return NULL;
    list_each (at, &h->checkpoints)
        if (checkpoint_at(at)->serial == serial)
            return checkpoint_at(at);
    return NULL;
}

static struct history *history_create(struct dns_journal *j, struct bytes name)
{
    struct history *h = calloc(1, sizeof *h + name.len);
    if (!h || map_set(&j->histories, hash64(name), h) != KV_OK) {
        free(h);
        return NULL;
    }
    h->key = hash64(name);
    h->name_len = name.len;
    memcpy(h->name, name.data, name.len);
    list_init(&h->checkpoints);
    return h;
}

uint64_t dns_journal_checkpoint(struct dns_journal *j, const struct dns_zone *zone)
{
    struct history *h = history_of(j, zone);
    struct dns_checkpoint *c = find_serial(h, dns_zone_serial(zone));
    if (c && c->in_history.next == &h->checkpoints && map_count(&c->images) == 0)
        return c->id;
    if (c) { /* The serial has come back with other content, so a request could mean either state. */
        drop_history(j, h);
        h = NULL;
    }
    uint64_t id = ++j->last_id;
    c = calloc(1, sizeof *c);
    if (!c || map_set(&j->by_id, id, c) != KV_OK ||
        (!h && (h = history_create(j, dns_node_name(zone->apex))) == NULL)) {
        map_remove(&j->by_id, id);
        free(c);
        return 0;
    }
    c->id = id;
    c->history = h;
    c->serial = dns_zone_serial(zone);
    c->soa_ttl = dns_zone_soa(zone)->served_ttl;
    c->soa_len = dns_zone_soa_data(zone, c->soa).len;
    c->bytes = sizeof *c + MAP_ENTRY_BYTES + MAP_BYTES;
    j->bytes += c->bytes;
    list_push_back(&j->checkpoints, &c->in_journal);
    list_push_back(&h->checkpoints, &c->in_history);
    if (++h->count > DNS_JOURNAL_CHECKPOINTS)
        drop_oldest(j, h);
    shrink(j, j->bytes_max);
    return id;
}

/* The peer's index, or c->peer_count. */
static uint32_t find_peer(const struct dns_checkpoint *c, uint64_t peer)
{
    uint32_t i = 0;
    while (i < c->peer_count && c->peers[i].id != peer)
        i++;
    return i;
}

void dns_journal_confirm(struct dns_journal *j, uint64_t id, uint64_t peer)
{
    struct dns_checkpoint *c = map_get(&j->by_id, id);
    uint32_t i = c ? find_peer(c, peer) : DNS_JOURNAL_PEERS;
    if (i == DNS_JOURNAL_PEERS)
        return;
    c->peer_count += i == c->peer_count;
    c->peers[i].id = peer;
    c->peers[i].transfers++;
}

const struct dns_checkpoint *dns_journal_find(const struct dns_journal *j, const struct dns_zone *zone,
                                              uint32_t serial, struct dns_peer peer)
{
    const struct dns_checkpoint *c = find_serial(history_of(j, zone), serial);
    if (!c)
        return NULL;
    uint32_t i = find_peer(c, peer.id);
    return i < c->peer_count && c->peers[i].transfers >= peer.servers ? c : NULL;
}

struct dns_rr dns_checkpoint_soa(const struct dns_checkpoint *c)
{
    return (struct dns_rr){.owner = bytes_of(c->history->name, c->history->name_len),
                           .data = bytes_of(c->soa, c->soa_len),
                           .ttl = c->soa_ttl,
                           .type = DNS_SOA};
}

/* ---- differences ---- */

struct diff {
    const struct dns_zone *zone;
    enum dns_difference which;
    int (*visit)(const struct dns_rr *rr, void *arg);
    void *arg;
    struct map seen; /* Of a name's images, only the oldest shows the state at the checkpoint. */
    int rc;
};

/* Visits the records of `a` that `b` lacks. */
static void subtract(struct diff *d, const struct image *a, const struct image *b)
{
    for (uint32_t i = 0; d->rc == KV_OK && i < a->count; i++)
        if (!bsearch(&a->records[i], b->records, b->count, sizeof *b->records, compare_records))
            d->rc = d->visit(&a->records[i], d->arg);
}

static void diff_name(uint64_t key, void *value, void *arg)
{
    struct diff *d = arg;
    const struct image *before = value;
    if (d->rc != KV_OK || map_get(&d->seen, key))
        return;
    struct image *now = image_create(before->name, dns_zone_find(d->zone, before->name));
    d->rc = now ? map_set(&d->seen, key, value) : KV_E_NO_MEMORY;
    if (now && d->which == DNS_DELETED)
        subtract(d, before, now);
    else if (now)
        subtract(d, now, before);
    free(now);
}

int dns_checkpoint_diff(const struct dns_checkpoint *c, const struct dns_zone *zone,
                        enum dns_difference which, int (*visit)(const struct dns_rr *rr, void *arg),
                        void *arg)
{
    struct diff d = {.zone = zone, .which = which, .visit = visit, .arg = arg};
    const struct list *end = &c->history->checkpoints;
    for (struct list *at = c->in_history.prev->next; d.rc == KV_OK && at != end; at = at->next)
        map_each(&checkpoint_at(at)->images, diff_name, &d);
    map_deinit(&d.seen);
    return d.rc;
}
