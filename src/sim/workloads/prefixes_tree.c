/* The keys below tree/, their ranges, and the checker `sorted`. The checker computes the expected entries with its own string
 * functions, and not with those of model/range/key_range.h. */
#include <stdio.h>
#include <stdlib.h>

#include "sim/workloads/prefixes_state.h"

#define PREFIX     "tree/"
#define BRANCHES   5U
#define LEAVES     6U /* Of a branch. The last one is the key that has the branch's name. */
#define KEYS       (BRANCHES * LEAVES)
#define WRITERS    3U
#define READERS    2U
#define NAME_BYTES 16U

struct tree_key {
    char name[NAME_BYTES];
    enum { TREE_ABSENT, TREE_PRESENT, TREE_UNSURE } state;
    uint64_t since_us;
    bool late_put, late_delete; /* Such a write has an unknown outcome, and may take effect at any time. */
};

struct writer {
    uint32_t number;
    struct tree_key *key;
    bool deletes;
};

struct reader {
    enum { READER_IDLE, READER_BETWEEN_PAGES, READER_IN_PAGE } state;
    struct kv_range range;
    struct range_pages pages;
    uint64_t began_us;
    bool complete;
    int status;
    uint32_t count;
    char entries[KEYS][NAME_BYTES];
};

struct tree_load {
    struct tree_key keys[KEYS];
    struct writer writers[WRITERS];
    struct reader readers[READERS];
    struct actor *last_reader;
};

/* ---- Writers ---- */

static void on_written(const struct kv_result *r, void *arg)
{
    struct actor *a = arg;
    struct writer *w = a->job;
    struct tree_key *k = w->key;
    k->late_delete |= w->deletes && r->status != KV_OK && r->unknown;
    k->late_put |= !w->deletes && r->status != KV_OK && r->unknown;
    if (r->status == KV_OK && !(w->deletes ? k->late_put : k->late_delete))
        k->state = w->deletes ? TREE_ABSENT : TREE_PRESENT;
    k->since_us = a->load->sim->now_us;
    actor_rest(a, r->status);
}

static void write_key(struct actor *a)
{
    struct writer *w = a->job;
    w->key = &a->load->tree->keys[prefixes_below(a->load, KEYS / WRITERS) * WRITERS + w->number];
    w->deletes =
        w->key->state == TREE_PRESENT || (w->key->state == TREE_UNSURE && prefixes_one_in(a->load, 2));
    w->key->state = TREE_UNSURE;
    actor_submit(a,
                 (struct client_order){.op = w->deletes ? CLIENT_DEL : CLIENT_PUT,
                                       .key = bytes_str(w->key->name),
                                       .callback.result = on_written},
                 (struct kv_request){.flags = KV_STRICT});
}

/* ---- The checker ---- */

/* Returns false if the key lies outside the range. */
static bool entry_for(const struct kv_range *range, const char *key, char entry[NAME_BYTES])
{
    const char *separator = range->separator.len ? strchr(key + strlen(PREFIX), '/') : NULL;
    (void)snprintf(entry, NAME_BYTES, "%.*s", separator ? (int)(separator + 1 - key) : (int)NAME_BYTES - 1,
                   key);
    return (!range->first.len || strcmp(key, range->first.data) >= 0) &&
           (!range->last.len || strcmp(key, range->last.data) <= 0);
}

static bool has_entry(const struct reader *r, const char *entry)
{
    for (uint32_t i = 0; i < r->count; i++)
        if (strcmp(r->entries[i], entry) == 0)
            return true;
    return false;
}

static void violate(struct prefixes_load *l, const struct reader *r, const char *entry, const char *what)
{
    if (run_failed(l->run))
        return;
    const struct kv_range *range = &r->range;
    observe_violation(l->sim, "sorted", bytes_str(entry), 0, 0);
    run_violated(l->run, "sorted",
                 "the %s %s from '%s' to '%s' that began at %.3f ms, in pages of %u, %s: %s",
                 range->reverse ? "reverse" : "forward", range->separator.len ? "level" : "range",
                 range->first.len ? (const char *)range->first.data : "",
                 range->last.len ? (const char *)range->last.data : "", (double)r->began_us / 1e3,
                 range->limit, what, entry);
}

static bool was_always(const struct tree_key *k, unsigned state, const struct reader *r)
{
    return k->state == state && k->since_us < r->began_us;
}

static void judge(struct prefixes_load *l, const struct reader *r)
{
    bool is_binding = r->complete && !l->is_lost;
    bool is_explained[KEYS] = {false};
    for (const struct tree_key *k = l->tree->keys; k < l->tree->keys + (size_t)KEYS; k++) {
        char entry[NAME_BYTES];
        if (!entry_for(&r->range, k->name, entry))
            continue;
        if (is_binding && was_always(k, TREE_PRESENT, r) && !has_entry(r, entry))
            violate(l, r, entry, "is complete, but lacks a key that was stored before it");
        for (uint32_t i = 0; i < r->count; i++)
            is_explained[i] |=
                strcmp(r->entries[i], entry) == 0 && !(is_binding && was_always(k, TREE_ABSENT, r));
        l->run->result->judged += is_binding && k->state != TREE_UNSURE;
    }
    for (uint32_t i = 0; i < r->count; i++)
        if (!is_explained[i])
            violate(l, r, r->entries[i], "has an entry that lies outside it or was absent all the time");
    l->run->result->ops_judged += is_binding;
}

/* ---- Readers ---- */

static bool take_entry(struct prefixes_load *l, struct reader *r, const struct kv_scan_entry *e)
{
    char entry[NAME_BYTES];
    (void)snprintf(entry, sizeof entry, "%.*s", (int)e->key_len, (const char *)e->key);
    int order = r->count ? strcmp(entry, r->entries[r->count - 1]) : r->range.reverse ? -1 : 1;
    if (r->count == KEYS || (r->range.reverse ? order >= 0 : order <= 0)) {
        violate(l, r, entry, "has an entry twice or out of order");
        return false;
    }
    memcpy(r->entries[r->count++], entry, sizeof entry);
    return true;
}

static void on_page(const struct kv_scan_page *answer, void *arg)
{
    struct actor *a = arg;
    struct reader *r = a->job;
    struct kv_scan_page page = *answer;
    if (!range_pages_take(&r->pages, &page)) {
        actor_continue(a, true);
        return;
    }
    range_pages_deinit(&r->pages);
    r->status = page.status;
    r->complete &= page.complete;
    KV_ASSERT(page.count <= r->range.limit);
    for (uint32_t i = 0; r->status == KV_OK && i < page.count; i++)
        r->status = take_entry(a->load, r, &page.entries[i]) ? KV_OK : KV_E_MALFORMED;
    r->state = r->status == KV_OK && !page.done ? READER_BETWEEN_PAGES : READER_IDLE;
    if (r->state == READER_BETWEEN_PAGES) {
        actor_continue(a, true);
        return;
    }
    if (r->status == KV_OK)
        judge(a->load, r);
    actor_rest(a, r->status);
}

static struct kv_key key_of(const char *name)
{
    return (struct kv_key){name, strlen(name)};
}

static void draw_range(struct prefixes_load *l, struct reader *r)
{
    const char *one = l->tree->keys[prefixes_below(l, KEYS)].name,
               *other = l->tree->keys[prefixes_below(l, KEYS)].name;
    bool ascends = strcmp(one, other) <= 0;
    r->range = (struct kv_range){.prefix = key_of(PREFIX)};
    r->range.first = key_of(prefixes_one_in(l, 4) ? (ascends ? one : other) : "");
    r->range.last = key_of(prefixes_one_in(l, 4) ? (ascends ? other : one) : "");
    r->range.separator = key_of(prefixes_one_in(l, 2) ? "/" : "");
    r->range.reverse = prefixes_one_in(l, 2);
    r->range.limit = 1 + prefixes_below(l, prefixes_one_in(l, 2) ? 3 : KEYS);
    r->began_us = l->sim->now_us;
    r->complete = true;
    r->count = 0;
}

static void read_range(struct actor *a)
{
    struct reader *r = a->job;
    const char *why;
    if (r->state == READER_IDLE)
        draw_range(a->load, r);
    r->range.after = key_of(r->count ? r->entries[r->count - 1] : "");
    KV_ASSERT(r->state == READER_IN_PAGE || range_pages_init(&r->pages, &r->range, &why) == KV_OK);
    r->state = READER_IN_PAGE;
    struct client_order order = range_pages_order(&r->pages);
    order.callback.scan = on_page;
    actor_submit(a, order, (struct kv_request){0});
}

/* ---- The load ---- */

struct tree_load *tree_load_create(struct prefixes_load *l, uint64_t gap_us)
{
    struct tree_load *t = sim_must(calloc(1, sizeof *t));
    for (uint32_t i = 0; i < KEYS; i++) {
        char *name = t->keys[i].name;
        (void)snprintf(name, NAME_BYTES, PREFIX "%c/%u", (char)('a' + i / LEAVES), i % LEAVES);
        if (i % LEAVES == LEAVES - 1)
            *strrchr(name, '/') = 0;
    }
    for (uint32_t i = 0; i < WRITERS; i++) {
        t->writers[i].number = i;
        actor_create(l, write_key, &t->writers[i], gap_us);
    }
    for (uint32_t i = 0; i < READERS; i++)
        t->last_reader = actor_create(l, read_range, &t->readers[i], gap_us / 2 + 1);
    return t;
}

void tree_load_verify(struct prefixes_load *l)
{
    const struct reader *r = l->tree->last_reader->job;
    actor_run_once(l->tree->last_reader);
    if (r->status != KV_OK || !r->complete)
        violate(l, r, kv_error_word(r->status), "is not complete after all faults have ended");
}

void tree_load_destroy(struct tree_load *t)
{
    for (uint32_t i = 0; i < READERS; i++)
        range_pages_deinit(&t->readers[i].pages);
    free(t);
}
