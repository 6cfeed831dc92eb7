/* The rehearsal links this program with the previous release's libkv. For each line of input, it adds one to
 * two keys in a transaction, and prints the numbers that it has read before, and the status of the step. */
#include <stdio.h>
#include <stdlib.h>

#include "kv_keys.h"
#include "kv_txn.h"

#define KEYS       2
#define TEXT_BYTES 32

static const struct kv_key PAIR[KEYS] = {{"linked/a", 8}, {"linked/b", 8}};

static int increment(struct kv *kv)
{
    struct kv_txn_result result;
    struct kv_txn_condition conditions[KEYS];
    struct kv_txn_write writes[KEYS];
    char values[KEYS][TEXT_BYTES];
    int rc = kv_txn_wait(kv, &(struct kv_txn){.reads = PAIR, .read_count = KEYS}, NULL, &result);
    if (rc != KV_OK)
        return rc;
    for (int i = 0; i < KEYS; i++) {
        const struct kv_txn_entry *read = &result.reads[i];
        (void)snprintf(values[i], TEXT_BYTES, "%.*s", (int)read->value_len, (const char *)read->value);
        unsigned long long number = strtoull(values[i], NULL, 10);
        printf("%llu ", number);
        int len = snprintf(values[i], TEXT_BYTES, "%llu", number + 1);
        conditions[i] = kv_txn_unchanged(read);
        writes[i] = (struct kv_txn_write){.key = PAIR[i], .value = values[i], .value_len = (size_t)len};
    }
    struct kv_txn txn = {
        .conditions = conditions, .condition_count = KEYS, .writes = writes, .write_count = KEYS};
    return kv_txn_wait(kv, &txn, NULL, &result);
}

int main(void)
{
    struct kv *kv;
    if (kv_connect(&(struct kv_options){.nodes = getenv("KV_NODES")}, &kv) != KV_OK ||
        kv_use_keys(kv, getenv("KV_TLS_DIR")) != KV_OK) {
        (void)fprintf(stderr, "linked: %s\n", kv_reason());
        return 2;
    }
    while (getchar() == '\n')
        if (puts(kv_error_word(increment(kv))) < 0 || fflush(stdout) != 0)
            return 1;
    kv_disconnect(kv);
    return 0;
}
