#include "gate/lab/load.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "report/json.h"
#include "app/keys.h"
#include "base/assert.h"
#include "gate/lab/lookups.h"
#include "report/trace.h"
#include "kv_locality.h"

#define KEYS          500u
#define TICK_MS       50u   /* what is due is sent together: it costs a third of the time */
#define LAB_MS        250u  /* between two looks at processes and cuts */
#define IN_FLIGHT_MAX 4096u /* what is due beyond them has failed */
#define SECONDS       120u
#define TIMEOUT_MS    1000u
#define WAYS          32u
#define WAYS_A_SECOND 6u /* more dots than an eye can follow */
#define SIDES         2u /* of a cut */

_Static_assert(LOOKUP_NAMES <= KEYS, "load.stored serves both kinds of load");

struct second {
    uint64_t at; /* since 1970 */
    uint32_t ok, failed, missed, old;
    uint32_t slowest_us;
};

struct way {
    uint64_t at_us;
    json_t *story;
};

struct load {
    struct gate *gate;
    enum load_kind kind;
    const char *nodes, *dir;
    struct kv *kv[SIDES]; /* while the network is whole the first does all */
    uv_timer_t timer;
    uint32_t rate; /* a second; 0: it rests */
    uint64_t begun_us, until_us, made, in_flight;
    bool calls, ready; /* the first client asks for the cluster's members, and has them */
    bool local_quorum;
    uint64_t dice;
    uint64_t number;       /* of the last put: larger ones are newer, also than those of an earlier run */
    uint64_t stored[KEYS]; /* the newest that was acknowledged; 0: none */
    uint32_t address;      /* The octet of the watched name's newest known address, or 0. */
    bool lacks_address;    /* A quorum has reported that the watched name has none. */
    struct second seconds[SECONDS]; /* that of second s is at s % SECONDS */
    struct way ways[WAYS];
    uint32_t way_count;
    struct lab_state lab;
    uint64_t lab_us; /* when that was read */
};

/* One on its way. */
struct ride {
    struct load *load;
    uint32_t key;
    uint8_t side;
    bool puts;
    uint32_t octet;  /* The address that a put of LOAD_LOOKUPS writes. */
    uint64_t number; /* that is put; or the newest stored before the get */
};

/* ---- what became of them ---- */

static struct second *this_second(struct load *l)
{
    uint64_t now = gate_wall_ms() / 1000;
    struct second *s = &l->seconds[now % SECONDS];
    if (s->at != now)
        *s = (struct second){.at = now};
    return s;
}

static uint64_t number_in(const struct load *l, const struct kv_result *r)
{
    char text[32];
    if (l->kind == LOAD_LOOKUPS)
        return lookup_parse(bytes_of(r->value, r->value_len)).serial;
    (void)snprintf(text, sizeof text, "%.*s", (int)(r->value_len < 31 ? r->value_len : 31),
                   (const char *)r->value);
    return strtoull(text, NULL, 10);
}

static void keep_way(struct load *l, const struct ride *ride, const struct kv_result *r, const char *end)
{
    struct way *w = &l->ways[l->way_count++ % WAYS];
    json_decref(w->story);
    w->at_us = uv_hrtime() / 1000;
    w->story = json_pack("{s:s, s:s, s:i, s:i, s:o}", "op", ride->puts ? "put" : "get", "end", end, "side",
                         (int)ride->side, "us", (int)r->us, "trace", json_trace(r));
    if (l->kind != LOAD_LOOKUPS)
        return;
    char name[LOOKUP_TEXT_BYTES];
    uint32_t octet = ride->puts ? ride->octet : lookup_parse(bytes_of(r->value, r->value_len)).octet;
    json_object_set_new(w->story, "name", json_string(lookup_name(ride->key, name)));
    json_object_set_new(w->story, "octet", json_integer(octet));
}

/* The watched name outlives this gateway, so its address is read before any is put. */
static bool seeks_address(const struct ride *ride)
{
    return ride->load->kind == LOAD_LOOKUPS && ride->key == LOOKUP_WATCHED && !ride->number;
}

static void note_address(struct load *l, const struct ride *ride, const struct kv_result *r)
{
    struct lookup_record record = ride->puts ? (struct lookup_record){ride->octet, ride->number}
                                             : lookup_parse(bytes_of(r->value, r->value_len));
    if (!ride->puts && !seeks_address(ride)) {
        /* Somebody may have deleted the name, which would count as a missed lookup for ever. */
        if (!record.octet && !l->lab.cut[0])
            l->stored[LOOKUP_WATCHED] = l->address = 0;
        return;
    }
    if (record.serial > l->stored[LOOKUP_WATCHED]) {
        l->stored[LOOKUP_WATCHED] = record.serial;
        l->address = record.octet;
    }
    l->lacks_address = !l->address;
}

static void on_result(const struct kv_result *r, void *arg)
{
    struct ride *ride = arg;
    struct load *l = ride->load;
    struct second *s = this_second(l);
    bool found = r->status == KV_OK, none = !ride->puts && r->status == KV_E_NOT_FOUND;
    bool missed = none && ride->number, old = !ride->puts && found && number_in(l, r) < ride->number;
    l->in_flight--;
    s->slowest_us = r->us > s->slowest_us ? r->us : s->slowest_us;
    s->ok += found || (none && !missed);
    s->missed += missed;
    s->old += old;
    s->failed += !found && !none;
    if (l->kind == LOAD_LOOKUPS && ride->key == LOOKUP_WATCHED && (found || none))
        note_address(l, ride, r);
    if (ride->puts && found && ride->number > l->stored[ride->key])
        l->stored[ride->key] = ride->number;
    if (r->trace_count)
        keep_way(l, ride, r, missed ? "missed" : old ? "old" : found || none ? "ok" : "failed");
    free(ride);
}

/* ---- making them ---- */

static uint32_t throw_dice(struct load *l)
{
    l->dice = l->dice * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (uint32_t)(l->dice >> 33);
}

static void on_closed(void *arg)
{
    ((struct gate *)arg)->clients--;
}

static struct kv *client(struct load *l, uint32_t side)
{
    struct kv_options options = {.nodes = l->nodes, .cluster = l->gate->o->cluster, .timeout_ms = TIMEOUT_MS};
    if (l->kv[side])
        return l->kv[side];
    if (keys_open(l->gate->loop, &options, &l->kv[side]) != KV_OK) {
        l->kv[side] = NULL;
        return NULL;
    }
    l->gate->clients++;
    if (l->lab.sites[1][0])
        (void)kv_use_datacenter(l->kv[side], &(struct kv_locality){.datacenter = l->lab.sites[side]});
    return l->kv[side];
}

/* Larger than all before, also than those that other gates have put. */
static uint64_t next_number(struct load *l)
{
    uint64_t now = gate_wall_ms() * 1000;
    l->number = now > l->number ? now : l->number + 1;
    return l->number;
}

static int ask(struct kv *kv, struct ride *ride, bool explain)
{
    const struct kv_request request = {
        .flags = (explain ? KV_EXPLAIN : 0u) | (seeks_address(ride) ? KV_STRICT : 0u) |
                 (ride->load->local_quorum ? KV_LOCAL_QUORUM : KV_GLOBAL_QUORUM)};
    char key[LOOKUP_TEXT_BYTES], value[LOOKUP_TEXT_BYTES];
    if (ride->load->kind == LOAD_LOOKUPS)
        (void)lookup_key(ride->key, key);
    else
        (void)snprintf(key, sizeof key, "load/%u", ride->key);
    if (!ride->puts)
        return kv_get(kv, key, strlen(key), &request, on_result, ride);
    if (ride->load->kind == LOAD_LOOKUPS)
        (void)lookup_value(ride->octet, ride->number, value);
    else
        (void)snprintf(value, sizeof value, "%llu", (unsigned long long)ride->number);
    return kv_put(kv, key, strlen(key), value, strlen(value), &request, on_result, ride);
}

/* `wish` has the key and what to do with it. */
static void launch(struct load *l, struct ride wish, bool explain)
{
    uint32_t side = throw_dice(l) % SIDES;
    struct kv *kv = client(l, l->lab.cut[0] || l->lab.sites[1][0] ? side : 0);
    struct ride *ride = kv && l->in_flight < IN_FLIGHT_MAX ? malloc(sizeof *ride) : NULL;
    if (ride) {
        *ride = wish;
        ride->load = l;
        ride->side = (uint8_t)side;
        ride->number = ride->puts ? next_number(l) : l->stored[ride->key];
    }
    if (ride && ask(kv, ride, explain) == KV_OK) {
        l->in_flight++;
    } else {
        this_second(l)->failed++;
        free(ride);
    }
}

static void launch_lookup(struct load *l, struct lookup_request request)
{
    launch(l, (struct ride){.key = request.name, .puts = request.octet != 0, .octet = request.octet},
           request.traced);
}

static void make_one(struct load *l)
{
    uint32_t every = l->rate / WAYS_A_SECOND | 1u; /* odd: puts and gets in turn */
    uint64_t number = l->made++;
    if (l->kind == LOAD_LOOKUPS)
        launch_lookup(l, lookup_choose(number, throw_dice(l), l->stored));
    else
        launch(l, (struct ride){.key = throw_dice(l) % KEYS, .puts = number % 2 == 0}, number % every == 0);
}

void load_change_address(struct load *l, uint32_t octet)
{
    KV_ASSERT(l->kind == LOAD_LOOKUPS && octet);
    l->lacks_address = false;
    launch_lookup(l, (struct lookup_request){LOOKUP_WATCHED, octet, true});
}

uint32_t load_address(const struct load *l)
{
    return l->address;
}

bool load_lacks_address(const struct load *l)
{
    return l->lacks_address;
}

/* ---- cuts ---- */

/* The addresses of the nodes in part `side` of the cut. */
static void addresses(const struct lab_state *s, uint32_t side, char *out, size_t size)
{
    const char *at = s->cut;
    size_t len = 0;
    *out = 0;
    for (; side && *at; at++)
        side -= *at == '/';
    while (*at && *at != '/' && len < size) {
        char *end;
        uint32_t number = (uint32_t)strtoul(at, &end, 10);
        len += (size_t)snprintf(out + len, size - len, "%s127.0.0.1:%u", len ? "," : "", s->base + number);
        at = end > at ? end : at + 1;
        at += *at == ',';
    }
}

static void feel_cut(struct load *l)
{
    char nodes[4096];
    for (uint32_t side = 0; side < SIDES; side++) {
        addresses(&l->lab, side, nodes, sizeof nodes);
        if (l->kv[side] || nodes[0])
            (void)kv_reach(client(l, side), nodes[0] ? nodes : NULL);
    }
}

const struct lab_state *load_lab(struct load *l)
{
    uint64_t now = uv_hrtime() / 1000;
    if (l->dir && now >= l->lab_us + LAB_MS * 1000) {
        char before[sizeof l->lab.cut];
        memcpy(before, l->lab.cut, sizeof before);
        lab_state_read(l->dir, &l->lab);
        l->lab_us = now;
        /* The nodes themselves cut off the clients of another data centre. */
        if (strcmp(before, l->lab.cut) != 0 && !l->lab.sites[1][0])
            feel_cut(l);
    }
    return &l->lab;
}

/* ---- the clock ---- */

static void on_tick(uv_timer_t *timer)
{
    struct load *l = timer->data;
    uint64_t now = uv_hrtime() / 1000, due = (now - l->begun_us) * l->rate / 1000000;
    if (l->until_us && now > l->until_us) {
        load_run(l, 0, 0);
        return;
    }
    (void)load_lab(l);
    while (l->ready && l->made < due)
        make_one(l);
}

/* Or it cannot be reached, which the requests will show. */
static void on_ready(const struct kv_status *s, void *arg)
{
    struct load *l = arg;
    (void)s;
    l->ready = true;
    l->begun_us = uv_hrtime() / 1000;
}

static void get_ready(struct load *l)
{
    struct kv *kv = l->calls ? NULL : client(l, 0);
    if (!kv)
        return;
    l->calls = true;
    if (kv_status(kv, NULL, on_ready, l) != KV_OK)
        l->ready = true;
}

void load_run(struct load *l, uint32_t rate, uint64_t ms)
{
    uint64_t now = uv_hrtime() / 1000;
    l->until_us = ms ? now + ms * 1000 : 0;
    if (rate == l->rate)
        return;
    l->rate = rate;
    l->made = 0;
    l->begun_us = now;
    if (!rate) {
        uv_timer_stop(&l->timer);
        return;
    }
    (void)load_lab(l);
    get_ready(l);
    uv_timer_start(&l->timer, on_tick, TICK_MS, TICK_MS);
}

void load_use_local_quorums(struct load *l, bool local)
{
    l->local_quorum = local;
}

/* ---- telling ---- */

json_t *load_json(const struct load *l)
{
    uint64_t now = gate_wall_ms() / 1000;
    json_t *seconds = json_array();
    for (uint64_t at = now - SECONDS + 1; at < now; at++) {
        const struct second *s = &l->seconds[at % SECONDS];
        if (s->at == at)
            json_array_append_new(seconds,
                                  json_pack("[I, i, i, i, i, i]", (json_int_t)at, (int)s->ok, (int)s->failed,
                                            (int)s->slowest_us, (int)s->missed, (int)s->old));
    }
    return json_pack("{s:i, s:b, s:I, s:I, s:o}", "rate", (int)l->rate, "local_quorum", l->local_quorum,
                     "now", (json_int_t)now, "in_flight", (json_int_t)l->in_flight, "seconds", seconds);
}

json_t *load_ways(const struct load *l, uint64_t after)
{
    json_t *list = json_array();
    for (uint32_t i = l->way_count; i < l->way_count + WAYS; i++) {
        const struct way *w = &l->ways[i % WAYS];
        if (w->story && w->at_us > after)
            json_array_append(list, w->story);
    }
    return list;
}

struct load *load_make(struct gate *g, enum load_kind kind, const char *nodes, const char *dir)
{
    struct load *l = calloc(1, sizeof *l);
    if (!l)
        return NULL;
    *l = (struct load){.gate = g, .kind = kind, .nodes = nodes, .dir = dir, .dice = gate_wall_ms()};
    uv_timer_init(g->loop, &l->timer);
    l->timer.data = l;
    uv_unref((uv_handle_t *)&l->timer);
    return l;
}

void load_close(struct load *l)
{
    uv_timer_stop(&l->timer);
    for (uint32_t side = 0; side < SIDES; side++)
        kv_close(l->kv[side], on_closed, l->gate);
}

void load_free(struct load *l)
{
    for (uint32_t i = 0; l && i < WAYS; i++)
        json_decref(l->ways[i].story);
    free(l);
}
