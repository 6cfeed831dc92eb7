/* What 0.1.0 stored opens whole: a node's directory as it left it, with values, deletes, rows that expire,
 * hints for a node that was down, and hash trees, partly in tables and partly in the log.
 *
 * With KV_RECORD=DIR this prints what the store in DIR says, instead: so the text that is compared was made, by
 * the release itself. */
#include "unit/server/storage/engine/store_support.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

#include "model/limits.h"

/* The directory `store`, and `store.txt`: what the release itself said of it. */
#define ARCHIVE "tests/release/store.tar.gz"

static void say_row(FILE *out, const char *what, const struct page_entry *e)
{
    const struct row *r = &e->row;
    fprintf(out,
            "%s %.*s kind=%u flags=%u raw_size=%" PRIu32 " stamp=%" PRIx64 "/%" PRIx64 " expires=%" PRIx64
            " payload=%" PRIx64,
            what, (int)e->key.len, (const char *)e->key.data, r->kind, r->flags, r->raw_size, r->stamp.hlc,
            r->stamp.origin, r->expires_hlc, hash64(blob_bytes(r->payload)));
}

/* The next page begins behind the last key of this one, which `arena` holds until then. */
static void go_on(struct cursor *at, struct cursor next, struct buf *key, struct arena *arena)
{
    assert_int_equal(buf_set(key, next.key), KV_OK);
    *at = (struct cursor){next.token, buf_bytes(key)};
    arena_reset(arena);
}

static void say_rows(FILE *out, struct store *s, struct arena *arena)
{
    struct buf key = {0};
    struct store_run run = {.after = {0}};
    for (bool done = false; !done;) {
        struct page_entry *entries;
        struct cursor next;
        uint32_t count;
        assert_int_equal(store_rows(s, &run, arena, &entries, &count, &next, &done), KV_OK);
        for (uint32_t i = 0; i < count; i++) {
            say_row(out, "row", &entries[i]);
            fprintf(out, "\n");
            row_release(&entries[i].row);
        }
        go_on(&run.after, next, &key, arena);
    }
    buf_deinit(&key);
}

struct holders {
    uint32_t count, members[16];
};

static void hint_holder(uint32_t member, uint64_t count, uint64_t bytes, void *arg)
{
    struct holders *h = arg;
    (void)count;
    (void)bytes;
    assert_true(h->count < 16);
    h->members[h->count++] = member;
}

static void say_hints(FILE *out, struct store *s, uint32_t member, struct arena *arena)
{
    struct buf key = {0};
    struct cursor at = {0};
    for (bool done = false; !done;) {
        struct page_entry *entries;
        struct cursor next;
        uint32_t count;
        assert_int_equal(store_hints(s, member, at, 100, arena, &entries, &count, &next, &done), KV_OK);
        for (uint32_t i = 0; i < count; i++) {
            say_row(out, "hint", &entries[i]);
            fprintf(out, " for=%" PRIx32 " hint=%" PRIx64 "\n", member, entries[i].hint.hlc);
            row_release(&entries[i].row);
        }
        go_on(&at, next, &key, arena);
    }
    buf_deinit(&key);
}

static void say_trees(FILE *out, struct store *s)
{
    for (uint32_t p = 0; p < RING_PARTITIONS; p++) {
        struct store_tree tree;
        do {
            assert_int_equal(store_tree_hash(s, p, RING_PARTITIONS, false, &tree), KV_OK);
            assert_int_equal(store_tree_keep(s, &tree), KV_OK);
        } while (tree.more);
        for (uint32_t leaf = 0; leaf < TREE_LEAVES; leaf++)
            if (tree.hashes[leaf])
                fprintf(out, "tree %" PRIu32 ".%" PRIu32 " %" PRIx64 "\n", p, leaf, tree.hashes[leaf]);
    }
}

static char *text_of(const char *dir)
{
    char *text, error[STORE_ERROR_MAX];
    size_t size;
    struct store *s;
    struct arena arena;
    struct holders holders = {0};
    if (store_open(dir, &(struct store_options){0}, &s, error) != KV_OK)
        fail_msg("%s", error);
    FILE *out = open_memstream(&text, &size);
    assert_non_null(out);
    arena_init(&arena, 64u << 20);
    say_rows(out, s, &arena);
    assert_int_equal(store_hint_totals(s, hint_holder, &holders), KV_OK);
    for (uint32_t i = 0; i < holders.count; i++)
        say_hints(out, s, holders.members[i], &arena);
    say_trees(out, s);
    arena_deinit(&arena);
    store_close(s);
    assert_int_equal(fclose(out), 0);
    return text;
}

static void the_first_release_is_read(void **state)
{
    char command[PATH_BYTES + 64], path[PATH_BYTES + 16], wanted[512];
    assert_true(snprintf(command, sizeof command, "tar -xzf " ARCHIVE " -C '%s'", (char *)*state) <
                (int)sizeof command);
    assert_int_equal(system(command), 0);
    assert_true(snprintf(path, sizeof path, "%s/store", (char *)*state) < (int)sizeof path);
    char *text = text_of(path);
    assert_true(snprintf(path, sizeof path, "%s/store.txt", (char *)*state) < (int)sizeof path);
    FILE *recorded = fopen(path, "r");
    assert_non_null(recorded);
    const char *at = text;
    uint32_t lines = 0;
    for (; fgets(wanted, sizeof wanted, recorded); lines++) {
        size_t len = strlen(wanted);
        if (strncmp(at, wanted, len) != 0)
            fail_msg("line %" PRIu32 " was: %sand is: %.*s", lines + 1, wanted, (int)strcspn(at, "\n"), at);
        at += len;
    }
    assert_string_equal(at, "");
    assert_true(lines > 300);
    fclose(recorded);
    free(text);
}

int main(void)
{
    if (getenv("KV_RECORD")) {
        char *text = text_of(getenv("KV_RECORD"));
        fputs(text, stdout);
        free(text);
        return 0;
    }
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_first_release_is_read, scratch_setup, scratch_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
