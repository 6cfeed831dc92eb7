/* The mailbox through which an invited machine reaches the authority. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>

#include "kv_error.h"
#include "server/shell/mailbox.h"

static struct mailbox box;
static struct msg_access reply;
static uint64_t now_us;

static int step(enum access_step what, uint64_t ticket, const char *text)
{
    struct msg_access m = {.step = (uint8_t)what, .ticket = ticket, .text = blob_copy(bytes_str(text))};
    blob_unref(reply.text);
    reply = (struct msg_access){0};
    mailbox_step(&box, now_us, &m, &reply);
    blob_unref(m.text);
    return reply.status;
}

static bool reply_is(const char *text)
{
    return bytes_eq(blob_bytes(reply.text), bytes_str(text));
}

static int empty(void **state)
{
    mailbox_deinit(&box);
    return 0;
}

static void a_grant_goes_to_its_request_once(void **state)
{
    for (int round = 0; round < 2; round++) {
        assert_int_equal(step(ACCESS_COLLECT, 0, ""), KV_E_NOT_FOUND);
        assert_int_equal(step(ACCESS_REQUEST, 0, "first"), KV_OK);
        assert_int_equal(step(ACCESS_REQUEST, 0, "second"), KV_OK);
    }
    assert_int_equal(step(ACCESS_COLLECT, 0, ""), KV_OK);
    assert_true(reply_is("first"));
    uint64_t ticket = reply.ticket;
    assert_int_equal(step(ACCESS_GRANT, ticket, "certificates"), KV_OK);
    assert_int_equal(step(ACCESS_COLLECT, 0, ""), KV_OK);
    assert_true(reply_is("second"));
    assert_int_equal(step(ACCESS_REQUEST, 0, "second"), KV_OK);
    assert_null(reply.text);
    assert_int_equal(step(ACCESS_REQUEST, 0, "first"), KV_OK);
    assert_true(reply_is("certificates"));
    assert_int_equal(step(ACCESS_GRANT, ticket, "certificates"), KV_E_NOT_FOUND);
    assert_int_equal(step(ACCESS_GRANT, 0, "for a free slot"), KV_E_NOT_FOUND);
}

static void a_request_whose_sender_has_given_up_is_not_collected(void **state)
{
    for (int i = 0; i < 3; i++)
        assert_int_equal(step(ACCESS_REQUEST, 0, "abandoned"), KV_OK);
    for (int i = 0; i < 3; i++)
        assert_int_equal(step(ACCESS_COLLECT, 0, ""), KV_E_NOT_FOUND);
}

static void a_full_mailbox_refuses_until_requests_expire(void **state)
{
    char text[ENROLMENT_MAX_BYTES + 2];
    for (uint32_t i = 0; i <= MAILBOX_SLOTS; i++) {
        (void)snprintf(text, sizeof text, "%u", i);
        assert_int_equal(step(ACCESS_REQUEST, 0, text), i < MAILBOX_SLOTS ? KV_OK : KV_E_OVERLOADED);
    }
    now_us += MAILBOX_KEEP_US + 1;
    assert_int_equal(step(ACCESS_REQUEST, 0, text), KV_OK);
    (void)snprintf(text, sizeof text, "%*s", (int)ENROLMENT_MAX_BYTES + 1, "");
    assert_int_equal(step(ACCESS_REQUEST, 0, text), KV_E_INVALID);
    assert_int_equal(step(ACCESS_REQUEST, 0, ""), KV_E_INVALID);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_grant_goes_to_its_request_once, empty),
        cmocka_unit_test_teardown(a_request_whose_sender_has_given_up_is_not_collected, empty),
        cmocka_unit_test_teardown(a_full_mailbox_refuses_until_requests_expire, empty),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
