/* Checks that libkv returns paged collections as values, on the cluster in KV_NODES, whose values are limited to 1 MiB.
 * It prints TAP, and leaves the keys c/list, c/huge, c/hole and c/plain. With an argument, it only tries to store c/list. */
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "client/shell/uv_pager.h"
#include "collection/pager/whole.h"
#include "kv_causal.h"
#include "kv_follow.h"
#include "kv_gateway.h"
#include "kv_session.h"
#include "kv_txn.h"
#include "model/collection/collection.h"

#define KEY(text) (text), strlen(text)
#define TTL_MS    3600000U
#define READERS \
    12U /* More than libkv assembles at once, so some hold a root whose pages they have not read. */

static const struct kv_request PAGED = {.flags = KV_PAGED, .w = 3};
static const struct kv_request ALL_REPLICAS = {.r = 3, .flags = KV_STRICT};

static struct kv *kv, *writer;
static struct pager *pager;
static struct buf list, other, huge;
static struct pager_result stored;

static void check(bool holds, const char *what)
{
    printf("%s - %s\n", holds ? "ok" : "not ok", what);
}

static bool is(const void *value, size_t len, const struct buf *expected)
{
    return bytes_eq(bytes_of(value, len), buf_bytes(expected));
}

static struct buf make_list(uint32_t count, int element_bytes)
{
    struct buf value = {0};
    char element[1001];
    KV_ASSERT(buf_append(&value, bytes_of((uint8_t[COLLECTION_HEADER_BYTES]){0}, COLLECTION_HEADER_BYTES)) ==
              KV_OK);
    for (uint32_t i = 0; i < count; i++) {
        (void)snprintf(element, sizeof element, "%0*u", element_bytes, i);
        KV_ASSERT(collection_append_string(&value, bytes_str(element)) == KV_OK);
    }
    (void)collection_put_header(value.data, COLLECTION_LIST, count, value.len - COLLECTION_HEADER_BYTES);
    return value;
}

static void on_stored(struct pager_result *result, void *arg)
{
    stored = *result;
}

static int store(const char *key, const struct buf *value)
{
    struct pager_write write = {.key = bytes_str(key),
                                .value = buf_bytes(value),
                                .policy = {256, value->len > 10000 ? 65536 : 256},
                                .ttl_ms = TTL_MS};
    KV_ASSERT(pager_write(pager, &write, on_stored, NULL) == KV_OK);
    kv_wait(writer);
    return stored.status;
}

/* Returns how many keys a scan lists, and deletes them if `deletes` is given. */
static uint32_t scan(const char *prefix, uint32_t flags, const struct kv_request *deletes, int expected)
{
    struct kv_scan_page page = {0};
    uint32_t count = 0;
    while (!page.done) {
        KV_ASSERT(kv_scan_wait(writer, KEY(prefix), page.next, 7, &(struct kv_request){.flags = flags},
                               &page) == KV_OK);
        for (uint32_t i = 0; i < page.count; i++)
            count += !deletes || kv_del_wait(writer, page.entries[i].key, page.entries[i].key_len, deletes,
                                             NULL) == expected;
    }
    return count;
}

static void delete_pages(const char *key)
{
    KV_ASSERT(scan(key, KV_SCAN_PAGES_OF_KEY, &PAGED, KV_OK) > 0);
}

static void check_gets(void)
{
    struct kv_result r;
    struct kv_causal_result causal;
    kv_get_wait(kv, KEY("c/list"), &PAGED, &r);
    struct kv_stamp version = r.stamp;
    check(collection_is_root(bytes_of(r.value, r.value_len)), "KV_PAGED returns the root");
    check(kv_put_wait(kv, KEY("copy"), r.value, r.value_len, NULL, NULL) == KV_E_INVALID,
          "which a plain put refuses");
    kv_get_wait(kv, KEY("c/list"), NULL, &r);
    check(is(r.value, r.value_len, &list) && r.stamp.hlc == version.hlc && r.ttl_ms > TTL_MS / 2,
          "a get returns the collection with the root's version and TTL");
    kv_causal_wait(kv, KEY("c/list"), &(struct kv_causal_op){.action = KV_CAUSAL_GET}, NULL, &causal);
    check(causal.value_count == 1 && is(causal.values->data, causal.values->len, &list),
          "so does a causal get");
    check(kv_get_wait(kv, KEY("c/huge"), NULL, &r) == KV_E_TOO_LARGE && !r.value_len,
          "a larger one is too large");
    check(kv_get_wait(kv, KEY("c/hole"), NULL, &r) == KV_E_CORRUPT && !r.value_len,
          "a lost page is corruption");
}

static void check_updates(void)
{
    const struct kv_update take = {.what = KV_REMOVE, .before = true};
    struct kv_result r;
    kv_update_wait(kv, KEY("c/list"), &(struct kv_update){.condition = KV_IF_ABSENT}, NULL, &r);
    check(r.status == KV_E_CONDITION && is(r.value, r.value_len, &list),
          "a failed condition returns the collection");
    KV_ASSERT(store("taken", &list) == KV_OK);
    kv_update_wait(kv, KEY("taken"), &take, NULL, &r);
    check(r.status == KV_OK && is(r.value, r.value_len, &list),
          "so does a delete that asks for the old value");
    check(kv_update_wait(kv, KEY("c/huge"), &take, NULL, &r) == KV_E_TOO_LARGE && !r.unknown,
          "unless that is too large");
    check(kv_update_wait(kv, KEY("c/huge"), &(struct kv_update){.what = KV_EXPIRE, .ttl_ms = TTL_MS}, NULL,
                         &r) == KV_OK,
          "the key then remains, and takes a TTL");
    KV_ASSERT(kv_update_wait(kv, KEY("c/huge"), &(struct kv_update){.what = KV_EXPIRE}, NULL, &r) == KV_OK);
    check(kv_causal_wait(kv, KEY("c/huge"), &(struct kv_causal_op){.action = KV_CAUSAL_PUT},
                         &(struct kv_request){.flags = KV_STRICT}, NULL) == KV_E_WRONG_TYPE,
          "a root does not become a sibling");
}

static int take_in_txn(const char *name, struct kv_txn_result *r)
{
    struct kv_txn_write write = {.key = {KEY(name)}, .remove = true};
    return kv_txn_wait(
        kv, &(struct kv_txn){.reads = &write.key, .read_count = 1, .writes = &write, .write_count = 1}, NULL,
        r);
}

static int test_in_txn(struct kv_txn_condition condition, struct kv_txn_result *r)
{
    return kv_txn_wait(kv, &(struct kv_txn){.conditions = &condition, .condition_count = 1}, NULL, r);
}

static void check_transactions(void)
{
    struct kv_txn_result r;
    KV_ASSERT(store("taken", &list) == KV_OK);
    check(take_in_txn("taken", &r) == KV_OK && is(r.reads->value, r.reads->value_len, &list),
          "a transaction reads a collection");
    check(take_in_txn("c/huge", &r) == KV_E_TOO_LARGE && take_in_txn("c/hole", &r) == KV_E_CORRUPT,
          "or fails before it writes");
    check(test_in_txn(
              (struct kv_txn_condition){
                  {KEY("c/list")}, KV_TXN_VALUE, .value = list.data, .value_len = list.len},
              &r) == KV_OK,
          "a condition compares the whole value");
    check(test_in_txn((struct kv_txn_condition){.key = {KEY("c/huge")}, .test = KV_TXN_PRESENT}, &r) == KV_OK,
          "presence can be tested at any size");
    check(test_in_txn((struct kv_txn_condition){.key = {KEY("c/huge")}, .test = KV_TXN_ABSENT}, &r) ==
                  KV_E_TOO_LARGE &&
              !r.actual.value_len,
          "an abort shows no root");
}

/* ---- scans and watches ---- */

static struct seen {
    uint32_t all, lists, others, too_large, corrupt;
    bool replaces; /* The first value makes the writer replace the key "race", and delete its old pages. */
} seen;

static void see(int status, const void *value, size_t len)
{
    if (seen.all++ == 0 && seen.replaces) {
        delete_pages("race");
        KV_ASSERT(store("race", &other) == KV_OK);
    }
    seen.lists += status == KV_OK && is(value, len, &list);
    seen.others += status == KV_OK && is(value, len, &other);
    seen.too_large += status == KV_E_TOO_LARGE;
    seen.corrupt += status == KV_E_CORRUPT;
}

static void on_many(const struct kv_many *many, void *prefix)
{
    size_t bytes = 0;
    for (uint32_t i = 0; i < many->count; i++) {
        see(many->results[i]->status, many->results[i]->value, many->results[i]->value_len);
        bytes += many->results[i]->value_len;
    }
    KV_ASSERT(bytes <= KV_MANY_MAX_BYTES + 2 * kv_value_limit(kv));
    if (!many->done)
        KV_ASSERT(kv_scan_values(kv, KEY(prefix), many->next, 0, &ALL_REPLICAS, on_many, prefix) == KV_OK);
}

static void on_event(const struct kv_event *e, void *watch)
{
    if (e->kind == KV_EVENT_PUT)
        see(e->status, e->value, e->value_len);
    if (seen.replaces ? is(e->value, e->value_len, &other) : e->kind == KV_EVENT_READY)
        kv_unfollow(kv, *(struct kv_follower **)watch);
}

static struct seen await(void)
{
    kv_wait(kv);
    struct seen result = seen;
    seen = (struct seen){0};
    return result;
}

static bool has_each_key(struct seen s)
{
    return s.all == 4 && s.lists == 1 && s.too_large == 1 && s.corrupt == 1;
}

static void check_listings(void)
{
    static char prefix[] = "c/", wide[] = "wide/";
    struct kv_follower *watch;
    uint32_t pages = scan("c/list", KV_SCAN_PAGES_OF_KEY, NULL, 0);
    check(scan("c/", 0, NULL, 0) == 4, "a scan shows no page");
    check(pages > 7 && scan("c/l", KV_SCAN_PAGES, NULL, 0) == pages, "unless it asks for pages");
    check(scan("c/list", KV_SCAN_PAGES, &(struct kv_request){0}, KV_E_INVALID) == pages,
          "a plain delete of a page is refused");
    /* The watch may use any replica, so this read repairs all of them. */
    KV_ASSERT(kv_scan_values(kv, KEY(prefix), (struct kv_cursor){0}, 0, &ALL_REPLICAS, on_many, prefix) ==
              KV_OK);
    check(has_each_key(await()), "a scan with values has a result for each key");
    KV_ASSERT(kv_follow(kv, KEY(prefix), 0, on_event, &watch, &watch) == KV_OK);
    check(has_each_key(await()), "so has a watch, before it is ready");

    struct buf large = make_list(1000, 1000);
    for (char key[] = "wide/a"; key[5] < 'a' + 20; key[5]++)
        KV_ASSERT(store(key, &large) == KV_OK);
    KV_ASSERT(kv_scan_values(kv, KEY(wide), (struct kv_cursor){0}, 0, NULL, on_many, wide) == KV_OK);
    check(await().all == 20, "a scan spreads large collections over several pages");
    buf_deinit(&large);
}

/* ---- pages that are collected during a read ---- */

static void on_result(const struct kv_result *r, void *arg)
{
    see(r->status == KV_E_CONDITION ? KV_OK : r->status, r->value, r->value_len);
}

static void on_txn(const struct kv_txn_result *r, void *arg)
{
    see(r->status, r->read_count ? r->reads->value : "", r->read_count ? r->reads->value_len : 0);
}

enum reader { BY_GET, BY_UPDATE, BY_TXN, BY_WATCH };

static void check_restart(enum reader reader, const char *what)
{
    struct kv_follower *watches[READERS];
    struct kv_key key = {KEY("race")};
    KV_ASSERT(store("race", &list) == KV_OK);
    seen.replaces = true;
    for (uint32_t i = 0; i < READERS; i++) {
        if (reader == BY_GET)
            (void)kv_get(kv, KEY("race"), NULL, on_result, NULL);
        else if (reader == BY_UPDATE)
            (void)kv_update(kv, KEY("race"), &(struct kv_update){.condition = KV_IF_ABSENT}, NULL, on_result,
                            NULL);
        else if (reader == BY_TXN)
            (void)kv_txn(kv, &(struct kv_txn){.reads = &key, .read_count = 1}, NULL, on_txn, NULL);
        else
            (void)kv_follow(kv, KEY("race"), KV_ONE_KEY, on_event, &watches[i], &watches[i]);
    }
    struct seen s = await();
    check(s.all >= READERS && s.others > 0 && s.lists + s.others == s.all, what);
}

static void on_result_close(const struct kv_result *r, void *arg)
{
    on_result(r, arg);
    kv_close(kv, NULL, NULL);
}

static void check_all(void)
{
    struct kv_session *session;
    KV_ASSERT(store("c/huge", &huge) == KV_OK && store("c/hole", &list) == KV_OK);
    KV_ASSERT(kv_put_wait(kv, KEY("c/plain"), KEY("text"), &PAGED, NULL) == KV_OK);
    delete_pages("c/hole");
    check_gets();
    check_listings();
    check_updates();
    check_transactions();
    check_restart(BY_GET, "a get starts again if its pages are collected");
    check_restart(BY_UPDATE, "so does a conditional write that has changed nothing");
    check_restart(BY_TXN, "so does a transaction");
    check_restart(BY_WATCH, "a watch reports the next version");
    KV_ASSERT(kv_session_open(NULL, &session) == KV_OK);
    kv_use_session(kv, session);
    check_gets();
    check_restart(BY_GET, "a get in a session starts again");
    kv_use_session(kv, NULL);
    kv_session_close(session);
    for (uint32_t i = 0; i < READERS; i++)
        (void)kv_get(kv, KEY("c/list"), NULL, on_result_close, NULL);
    check(await().all == READERS, "closing the handle ends the reads that wait for pages");
}

int main(int argc, char **argv)
{
    struct kv_options options = {.nodes = getenv("KV_NODES"), .timeout_ms = 20000};
    struct pager_config config = pager_defaults();
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    KV_ASSERT(kv_connect(&options, &kv) == KV_OK && kv_connect(&options, &writer) == KV_OK);
    pager = uv_pager_create(writer, &config);
    list = make_list(100, 30);
    other = make_list(101, 30);
    huge = make_list(1100, 1000);
    int status = store("c/list", &list);
    if (status == KV_OK && argc == 1)
        check_all();
    else
        puts(kv_error_word(status));
    pager_destroy(pager);
    kv_disconnect(kv);
    kv_disconnect(writer);
    return status != KV_OK;
}
