/* usage: abandon_page KEY. Stores a page under the key's version and exits, like a writer that dies before it writes its root. */
#include <stdlib.h>

#include "collection/pager/page_id.h"
#include "kv_gateway.h"

int main(int argc, char **argv)
{
    static const struct kv_request REQUEST = {.flags = KV_PAGED | KV_STRICT, .timeout_ms = 60000};
    uint8_t room[KV_KEY_MAX_BYTES];
    struct kv *kv;
    struct kv_result root;
    if (argc != 2 || kv_connect(&(struct kv_options){.nodes = getenv("KV_NODES")}, &kv) != KV_OK)
        return 2;
    struct bytes key = bytes_str(argv[1]);
    int status = kv_get_wait(kv, key.data, key.len, &REQUEST, &root);
    if (status == KV_OK || status == KV_E_NOT_FOUND) {
        struct page_id guard = guard_from_version(root.stamp);
        struct page_id id = page_id_new(key, &guard, pager_defaults().partitions, 1);
        struct bytes page_key = page_key_of(key, &id, room);
        status = kv_put_wait(kv, page_key.data, page_key.len, "page", 4, &REQUEST, NULL);
    }
    kv_disconnect(kv);
    return status != KV_OK;
}
