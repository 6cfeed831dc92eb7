/* Each release is recognised by the handshake that it sends. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "model/message.h"

static void nodes_of_each_release(void **state)
{
    struct msg_hello hello = {.role = ROLE_MEMBER};
    struct msg_welcome welcome = {0};
    for (enum release release = RELEASE_0_2; release <= RELEASE_0_8; release++) {
        hello.sets_aside = welcome.sets_aside = release >= RELEASE_0_3;
        hello.support = welcome.support = release >= RELEASE_0_4 ? SUPPORT_IN_USE : SUPPORT_NONE;
        hello.ordering = welcome.ordering = release >= RELEASE_0_5 ? SUPPORT_OWN : SUPPORT_NONE;
        hello.sealing = welcome.sealing = release >= RELEASE_0_7 ? SUPPORT_OWN : SUPPORT_NONE;
        hello.fencing = welcome.fencing = release >= RELEASE_0_8 ? SUPPORT_OWN : SUPPORT_NONE;
        hello.large = welcome.large = release >= RELEASE_0_6 ? SUPPORT_OWN : SUPPORT_NONE;
        assert_int_equal(release_of_hello(&hello), release);
        assert_int_equal(release_of_welcome(&welcome), release);
    }
}

static void clients(void **state)
{
    assert_int_equal(release_of_hello(&(struct msg_hello){0}), RELEASE_0_2);
    assert_int_equal(release_of_hello(&(struct msg_hello){.reads_datacenters = true}), RELEASE_0_4);
}

static void an_unknown_release_is_not_old(void **state)
{
    assert_false(release_known_before(RELEASE_UNKNOWN, RELEASE_0_4));
    assert_true(release_known_before(RELEASE_0_3, RELEASE_0_4));
    assert_false(release_known_before(RELEASE_0_4, RELEASE_0_4));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nodes_of_each_release),
        cmocka_unit_test(clients),
        cmocka_unit_test(an_unknown_release_is_not_old),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
