/* usage: lose_page KEY. Deletes one of the largest pages of a collection, which is a leaf, as the loss of disks could. */
#include <stdlib.h>
#include <string.h>

#include "kv_gateway.h"

#define TIMEOUT_MS 60000U

static char page_key[KV_KEY_MAX_BYTES];
static size_t page_key_len;

static void on_page(const struct kv_scan_page *page, void *arg)
{
    (void)arg;
    for (size_t i = 0, largest = 0; i < page->count; i++) {
        if (page->entries[i].value_len <= largest)
            continue;
        largest = page->entries[i].value_len;
        page_key_len = page->entries[i].key_len;
        memcpy(page_key, page->entries[i].key, page_key_len);
    }
}

int main(int argc, char **argv)
{
    struct kv *kv;
    struct kv_request request = {.flags = KV_SCAN_PAGES_OF_KEY, .timeout_ms = TIMEOUT_MS};
    if (argc != 2 || kv_connect(&(struct kv_options){.nodes = getenv("KV_NODES")}, &kv) != KV_OK)
        return 2;
    (void)kv_scan(kv, argv[1], strlen(argv[1]), (struct kv_cursor){0}, 0, &request, on_page, NULL);
    kv_wait(kv);
    request.flags = KV_PAGED;
    int rc = kv_del_wait(kv, page_key, page_key_len, &request, NULL);
    kv_disconnect(kv);
    return rc != KV_OK;
}
