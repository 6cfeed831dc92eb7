/* usage: count_pages PREFIX. Prints the number of pages and tickets that the keys with this prefix have. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "kv_gateway.h"

static const struct kv_request REQUEST = {.flags = KV_SCAN_PAGES, .timeout_ms = 60000};
static struct kv *kv;
static unsigned count;

static void on_page(const struct kv_scan_page *page, void *prefix)
{
    count += page->count;
    if (page->status != KV_OK || (!page->done && kv_scan(kv, prefix, strlen(prefix), page->next, 0, &REQUEST,
                                                         on_page, prefix) != KV_OK))
        exit(1);
}

int main(int argc, char **argv)
{
    if (argc != 2 || kv_connect(&(struct kv_options){.nodes = getenv("KV_NODES")}, &kv) != KV_OK)
        return 2;
    on_page(&(struct kv_scan_page){0}, argv[1]);
    kv_wait(kv);
    kv_disconnect(kv);
    return printf("%u\n", count) < 0;
}
