/* What nodes and clients of 0.8.0 send is understood: a frame of each type as the release encoded it, and
 * what it says. Fields may have come since; those that it has mean the same.
 *
 * With KV_RECORD=1 this prints such frames: so tests/release/frames.txt was made, by the release itself.
 * The file omits PULL, which that release only knew for the sake of older ones. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "kv_error.h"
#include "unit/wire/wire_support.h"

#define FRAMES         "tests/release/frames.txt"
#define MARK           "frame "
#define RECORDED_BYTES 200u /* about: long enough to have most fields */

static struct arena arena;

static void print_frame(enum message_type type)
{
    struct buf frame = {0}, best = {0}, text = {0};
    for (uint64_t seed = 1; seed <= 100; seed++) {
        struct prng p;
        prng_init(&p, seed);
        struct message m = random_message(&p, &arena, type, SIZE_SMALL);
        frame_build(&m, &frame);
        if (best.len == 0 ||
            (frame.len < best.len ? best.len > RECORDED_BYTES : frame.len <= RECORDED_BYTES)) {
            assert_int_equal(buf_set(&best, buf_bytes(&frame)), KV_OK);
            message_text(&m, &text);
        }
        message_release(&m);
        arena_reset(&arena);
    }
    printf(MARK);
    for (size_t i = 0; i < best.len; i++)
        printf("%02x", best.data[i]);
    printf("\n%s\n", (const char *)text.data);
    buf_deinit(&frame);
    buf_deinit(&best);
    buf_deinit(&text);
}

static size_t from_hex(const char *line, uint8_t *bytes)
{
    size_t len = 0;
    unsigned byte;
    for (; sscanf(line + 2 * len, "%2x", &byte) == 1; len++)
        bytes[len] = (uint8_t)byte;
    return len;
}

/* Every word of `recorded` is in `text`, in this order. */
static void says(const char *text, char *recorded)
{
    for (char *word = strtok(recorded, " \n"); word; word = strtok(NULL, " \n")) {
        const char *found = strstr(text, word);
        if (!found)
            fail_msg("%s is missing in: %s", word, text);
        text = found + strlen(word);
    }
}

static void frames_of_the_previous_release_are_read(void **state)
{
    static char line[1u << 16], recorded[1u << 16];
    static uint8_t bytes[1u << 15];
    struct buf text = {0}, again = {0};
    size_t frames = 0;
    FILE *in = fopen(FRAMES, "r");
    assert_non_null(in);
    for (bool more = fgets(line, sizeof line, in); more; frames++) {
        assert_int_equal(strncmp(line, MARK, strlen(MARK)), 0);
        size_t len = from_hex(line + strlen(MARK), bytes);
        recorded[0] = '\0';
        while ((more = fgets(line, sizeof line, in)) && strncmp(line, MARK, strlen(MARK)) != 0)
            strcat(recorded, line);

        struct message m;
        assert_int_equal(frame_parse(bytes_of(bytes, len), &arena, &m), KV_OK);
        says(message_text(&m, &text), recorded);
        frame_build(&m, &again); /* the release reads what is sent today */
        assert_int_equal(again.len, len);
        assert_memory_equal(again.data, bytes, len);
        message_release(&m);
        arena_reset(&arena);
    }
    assert_int_equal(frames, 55);
    fclose(in);
    buf_deinit(&text);
    buf_deinit(&again);
}

int main(void)
{
    arena_init(&arena, WIRE_ARENA_MAX_BYTES);
    if (getenv("KV_RECORD")) {
        for (size_t i = 0; i < all_types_count; i++)
            print_frame(all_types[i]);
        return 0;
    }
    const struct CMUnitTest tests[] = {cmocka_unit_test(frames_of_the_previous_release_are_read)};
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_deinit(&arena);
    return failed;
}
