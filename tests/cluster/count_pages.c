/* usage: count_pages [--orphans] PREFIX. Prints the number of pages and tickets that the keys with this prefix have, or how many of
 * those keys the nodes report to the collectors. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "kv_gateway.h"

static struct kv_request request = {.flags = KV_SCAN_PAGES, .timeout_ms = 60000};
static struct kv *kv;
static unsigned count;

static void on_page(const struct kv_scan_page *page, void *prefix)
{
    count += page->count;
    if (page->status != KV_OK || (!page->done && kv_scan(kv, prefix, strlen(prefix), page->next, 0, &request,
                                                         on_page, prefix) != KV_OK))
        exit(1);
}

int main(int argc, char **argv)
{
    if (argc == 3)
        request.flags = KV_SCAN_ORPHANS;
    if (argc < 2 || kv_connect(&(struct kv_options){.nodes = getenv("KV_NODES")}, &kv) != KV_OK)
        return 2;
    on_page(&(struct kv_scan_page){0}, argv[argc - 1]);
    kv_wait(kv);
    kv_disconnect(kv);
    return printf("%u\n", count) < 0;
}
