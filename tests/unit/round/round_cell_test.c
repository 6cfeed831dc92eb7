/* The working representation of a value against a model: a flat array for collections, and plain bytes for strings. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>

#include "base/prng.h"
#include "round/cell.h"

#define NAMES        700u /* Enough for a dozen blocks. */
#define MODEL_ITEMS  1500u
#define STEPS        6000u
#define SEEDS        4u
#define STRING_BYTES 40000u

struct model {
    uint32_t count;
    struct collection_item at[MODEL_ITEMS];
};

struct trial {
    enum collection_kind kind;
    struct prng random;
    struct cell cell;
    struct model now, saved;
};

static char names[NAMES][320];

/* The names include the empty one, and some whose length takes five bytes. */
static int make_names(void **state)
{
    for (uint32_t i = 1; i < NAMES; i++)
        (void)snprintf(names[i], sizeof names[i], "%*u", i % 50 ? 1 : 300, i);
    return 0;
}

static uint32_t below(struct prng *random, uint32_t limit)
{
    return (uint32_t)prng_below(random, limit);
}

static void open_empty(struct cell *cell)
{
    assert_int_equal(cell_init(cell, bytes_str("k"), &(struct kv_result){.status = KV_E_NOT_FOUND}, 0),
                     KV_OK);
}

/* As a command gets them: decoded only if the cell has not kept them. */
static struct items borrow(struct cell *cell, enum collection_kind kind)
{
    struct items items = cell_items(cell);
    items.kind = kind;
    if (cell->now.there && items.count == 0)
        assert_int_equal(items_read(&items, cell->now.value), KV_OK);
    return items;
}

static void model_insert(struct model *m, uint32_t place, struct collection_item item)
{
    memmove(m->at + place + 1, m->at + place, (m->count++ - place) * sizeof item);
    m->at[place] = item;
}

static void model_delete(struct model *m, uint32_t place, uint32_t count)
{
    m->count -= count;
    memmove(m->at + place, m->at + place + count, (m->count - place) * sizeof *m->at);
}

static uint32_t model_find(const struct model *m, struct bytes name)
{
    uint32_t place = 0;
    while (place < m->count && !bytes_eq(m->at[place].name, name))
        place++;
    return place;
}

static struct collection_item random_item(struct trial *t)
{
    struct collection_item item = {.name = bytes_str(names[below(&t->random, NAMES)])};
    if (t->kind == COLLECTION_HASH)
        item.value = bytes_str(names[below(&t->random, NAMES)]);
    else if (t->kind == COLLECTION_SORTED)
        item.score = below(&t->random, 40);
    return item;
}

static void change_by_name(struct trial *t, struct items *items, bool add)
{
    struct collection_item item = random_item(t);
    uint32_t place = model_find(&t->now, item.name);
    bool there = place < t->now.count;
    const struct collection_item *found = items_find(items, item.name);
    assert_int_equal(found != NULL, there);
    if (there) {
        assert_int_equal(items_place(items, found), place);
        model_delete(&t->now, place, 1);
    }
    if (!add) {
        assert_int_equal(items_remove(items, item.name), there);
        return;
    }
    items_put(items, item);
    for (place = 0; place < t->now.count && collection_compare(t->kind, &t->now.at[place], &item) < 0;)
        place++;
    model_insert(&t->now, place, item);
}

/* Two thirds of the places are at the ends. */
static uint32_t random_place(struct trial *t, uint32_t last)
{
    uint32_t dice = below(&t->random, 3);
    return dice == 0 ? 0 : dice == 1 ? last : below(&t->random, last + 1);
}

static void change_collection(struct trial *t, struct items *items)
{
    uint32_t dice = below(&t->random, 1000), all = t->now.count;
    if (dice < 100 || all == MODEL_ITEMS) {
        uint32_t count = dice < 2 ? below(&t->random, all + 1) : all > 0;
        uint32_t place = random_place(t, all - count);
        items_delete(items, place, count);
        model_delete(&t->now, place, count);
    } else if (t->kind == COLLECTION_LIST) {
        uint32_t place = random_place(t, all);
        struct collection_item item = random_item(t);
        items_insert(items, place, item);
        model_insert(&t->now, place, item);
    } else {
        change_by_name(t, items, dice >= 250);
    }
}

static void check_encoding(struct trial *t)
{
    struct buf wanted = {0};
    struct kv_update u;
    bool until;
    assert_int_equal(cell_result(&t->cell, &u, &until, 0), KV_OK);
    assert_int_equal(u.what, t->now.count ? KV_SET : KV_REMOVE);
    if (t->now.count) {
        assert_int_equal(collection_write(&wanted, t->kind, t->now.at, t->now.count), KV_OK);
        assert_true(bytes_eq(bytes_of(u.value, u.value_len), buf_bytes(&wanted)));
    }
    buf_deinit(&wanted);
}

static void run_collection_step(struct trial *t)
{
    struct items items = borrow(&t->cell, t->kind);
    assert_int_equal(items.count, t->now.count);
    for (uint32_t n = 1 + below(&t->random, 3); n; n--) {
        change_collection(t, &items);
        uint32_t place = t->now.count ? random_place(t, t->now.count - 1) : 0;
        assert_true(t->now.count == 0 || bytes_eq(items_at(&items, place)->name, t->now.at[place].name));
    }
    assert_int_equal(cell_keep_items(&t->cell, &items, true), KV_OK);
    cell_compact(&t->cell);
    uint32_t dice = below(&t->random, 100);
    if (dice < 10) {
        cell_save(&t->cell);
        t->saved = t->now;
    } else if (dice < 13) {
        cell_rollback(&t->cell);
        t->now = t->saved;
    }
    if (dice >= 10 && dice < 20)
        check_encoding(t);
}

static void collections_match_the_model(void **state)
{
    static const enum collection_kind KINDS[] = {COLLECTION_LIST, COLLECTION_HASH, COLLECTION_SET,
                                                 COLLECTION_SORTED};
    static struct trial t;
    for (uint32_t run = 0; run < 4 * SEEDS; run++) {
        t.kind = KINDS[run % 4];
        t.now.count = t.saved.count = 0;
        prng_init(&t.random, run);
        open_empty(&t.cell);
        for (uint32_t i = 0; i < STEPS; i++)
            run_collection_step(&t);
        check_encoding(&t);
        cell_deinit(&t.cell);
    }
}

static void expect_ok(const struct kv_result *r, void *arg)
{
    assert_int_equal(r->status, KV_OK);
}

static void update(struct cell *cell, enum kv_what what, struct bytes value)
{
    struct kv_update u = {.what = what, .value = value.data, .value_len = value.len, .ttl_ms = KV_TTL_KEEP};
    assert_int_equal(cell_update(cell, &u, false, 0, expect_ok, NULL), KV_OK);
}

static void change_string(struct cell *cell, struct buf *model, struct prng *random)
{
    struct bytes word = bytes_str(names[1 + below(random, NAMES - 1)]);
    uint32_t dice = below(random, 100);
    if (dice == 0) {
        update(cell, KV_SET, word);
        assert_int_equal(buf_set(model, word), KV_OK);
    } else if (dice < 50) {
        update(cell, KV_APPEND, word);
        assert_int_equal(buf_append(model, word), KV_OK);
    } else {
        size_t at = below(random, dice == 99 ? STRING_BYTES : (uint32_t)model->len + 3);
        cell_edit(cell, at, at + 1)[at] = (uint8_t)dice;
        update(cell, KV_SET, cell->now.value);
        while (model->len <= at)
            assert_int_equal(buf_append_byte(model, 0), KV_OK);
        model->data[at] = (uint8_t)dice;
    }
}

static void strings_match_the_model(void **state)
{
    struct buf now = {0}, saved = {0};
    struct prng random;
    struct cell cell;
    prng_init(&random, 1);
    open_empty(&cell);
    for (uint32_t i = 0; i < STEPS * SEEDS; i++) {
        change_string(&cell, &now, &random);
        cell_compact(&cell);
        uint32_t dice = below(&random, 100);
        if (dice < 10) {
            cell_save(&cell);
            assert_int_equal(buf_set(&saved, buf_bytes(&now)), KV_OK);
        } else if (dice < 15) {
            cell_rollback(&cell);
            assert_int_equal(buf_set(&now, buf_bytes(&saved)), KV_OK);
        }
        assert_true(bytes_eq(cell.now.value, buf_bytes(&now)));
    }
    cell_deinit(&cell);
    buf_deinit(&now);
    buf_deinit(&saved);
}

/* Without cell_compact, the arena shows all the memory that the commands have allocated. */
static size_t bytes_for_adding(enum collection_kind kind, uint32_t count)
{
    struct cell cell;
    open_empty(&cell);
    for (uint32_t i = 0; i < count; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "%u", i * 7919 % count);
        struct collection_item item = {.name = bytes_str(name)};
        struct items items = borrow(&cell, kind);
        if (kind == COLLECTION_LIST)
            items_insert(&items, 0, item);
        else
            items_put(&items, item);
        assert_int_equal(cell_keep_items(&cell, &items, true), KV_OK);
    }
    size_t bytes = cell_bytes(&cell);
    cell_deinit(&cell);
    return bytes;
}

static void memory_is_linear_in_the_batch(void **state)
{
    for (const char *kind = "lhsz"; *kind; kind++)
        assert_true(bytes_for_adding((enum collection_kind) * kind, 32000) <
                    24 * bytes_for_adding((enum collection_kind) * kind, 2000));
}

static void overwritten_values_are_freed(void **state)
{
    static const uint8_t large[100000];
    struct cell cell;
    open_empty(&cell);
    update(&cell, KV_SET, bytes_str("before"));
    cell_save(&cell);
    for (uint32_t i = 0; i < 1000; i++) {
        update(&cell, KV_SET, bytes_of(large, sizeof large));
        cell_compact(&cell);
        assert_true(cell_bytes(&cell) < 12 * sizeof large);
    }
    cell_rollback(&cell);
    assert_true(bytes_eq(cell.now.value, bytes_str("before")));
    cell_deinit(&cell);
}

static void the_size_limit_is_exact(void **state)
{
    static const uint8_t large[COLLECTION_MAX_BYTES - COLLECTION_HEADER_BYTES - 5];
    struct cell cell;
    open_empty(&cell);
    struct items items = borrow(&cell, COLLECTION_LIST);
    items_insert(&items, 0, (struct collection_item){.name = bytes_of(large, sizeof large)});
    assert_int_equal(cell_keep_items(&cell, &items, true), KV_OK);
    cell_save(&cell);
    items = borrow(&cell, COLLECTION_LIST);
    items_insert(&items, 0, (struct collection_item){0});
    assert_int_equal(cell_keep_items(&cell, &items, true), KV_E_TOO_LARGE);
    cell_rollback(&cell);
    assert_int_equal(cell_encode(&cell), KV_OK);
    assert_int_equal(cell.now.value.len, COLLECTION_MAX_BYTES);
    cell_deinit(&cell);
}

static void a_sorted_set_without_room_for_its_index_fails(void **state)
{
    struct arena arena;
    arena_init(&arena, SIZE_MAX / 2);
    struct items items = {.arena = &arena, .kind = COLLECTION_SORTED, .is_view = true};
    for (uint32_t i = 0; i < NAMES; i++)
        items_put_new(&items, (struct collection_item){.name = bytes_str(names[i])});
    arena.limit_bytes = arena.used_bytes;
    for (uint32_t i = 0; i < NAMES; i++)
        (void)items_find(&items, bytes_str(names[i]));
    assert_int_equal(items_status(&items), KV_E_NO_MEMORY);
    arena_deinit(&arena);
}

static void take_ttl(const struct kv_result *r, void *ttl_ms)
{
    *(uint64_t *)ttl_ms = r->ttl_ms;
}

static uint64_t expiry_time(struct cell *cell, uint64_t now_ms)
{
    uint64_t until_ms = 0;
    (void)cell_update(cell, &(struct kv_update){.what = KV_READ}, true, now_ms, take_ttl, &until_ms);
    return until_ms;
}

static void an_expiry_time_does_not_move_with_the_clock(void **state)
{
    struct cell cell;
    struct kv_update u = {.what = KV_EXPIRE, .ttl_ms = 500};
    bool until;
    assert_int_equal(
        cell_init(&cell, bytes_str("k"), &(struct kv_result){.stamp.hlc = 1, .ttl_ms = 9000}, 1000), KV_OK);
    assert_int_equal(expiry_time(&cell, 1100), 9000);
    assert_false(cell.now.changed);
    (void)cell_update(&cell, &u, false, 1200, expect_ok, NULL);
    assert_int_equal(expiry_time(&cell, 1200), 1700);
    assert_int_equal(expiry_time(&cell, 1300), 1700);
    assert_int_equal(cell_result(&cell, &u, &until, 1400), KV_OK);
    assert_true(until && u.ttl_ms == 1700);
    cell_deinit(&cell);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(collections_match_the_model),
        cmocka_unit_test(strings_match_the_model),
        cmocka_unit_test(memory_is_linear_in_the_batch),
        cmocka_unit_test(overwritten_values_are_freed),
        cmocka_unit_test(an_expiry_time_does_not_move_with_the_clock),
        cmocka_unit_test(the_size_limit_is_exact),
        cmocka_unit_test(a_sorted_set_without_room_for_its_index_fails),
    };
    return cmocka_run_group_tests(tests, make_names, NULL);
}
