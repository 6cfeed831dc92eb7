/* Any bytes as a signed access list. No signature verifies. A body that is accepted has this one encoding, and its
 * revocations agree with access_list_revokes. */
#include <openssl/ec.h>

#include "base/assert.h"
#include "kv_error.h"
#include "model/access/list.h"
#include "net/tls/signature.h"
#include "net/tls/user_line.h"

#define SERIALS_CHECKED 200u

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static uint32_t checked;

static bool check_serial(const char *serial, const char *data, void *list)
{
    (void)data;
    KV_ASSERT(access_list_revokes(list, serial));
    return ++checked < SERIALS_CHECKED;
}

static void check_body(struct bytes body)
{
    static struct buf again;
    struct access_list list, merged = {0};
    struct user_line user;
    if (access_list_parse(body, &list) != KV_OK)
        return;
    buf_clear(&again);
    KV_ASSERT(access_list_format(&list, &again) == KV_OK && bytes_eq(buf_bytes(&again), body));
    KV_ASSERT(access_list_merge(&merged, &list) == KV_OK && access_list_covers(&merged, &list));
    checked = 0;
    (void)access_list_each_revoked(&list, check_serial, &list);
    for (const struct access_entry *e = NULL; (e = access_list_next(&list, ACCESS_USER, e));)
        KV_ASSERT(!user_line_parse(e->data, &user) || user.who.role != IDENTITY_MEMBER);
    access_list_deinit(&merged);
    access_list_deinit(&list);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static EVP_PKEY *key;
    key = key ? key : EVP_EC_gen("prime256v1");
    KV_ASSERT(key && !signature_is_by(key, bytes_of(data, size)));
    check_body(signature_body(bytes_of(data, size)));
    check_body(bytes_of(data, size));
    return 0;
}
