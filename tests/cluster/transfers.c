/* transfers ACCOUNTS SEED: moves money between the keys account/N until it is killed, and prints a line for each commit.
 * An empty account is deleted, and a few accounts are hot, so that transactions create keys and depend on each other. */
#include <stdio.h>
#include <stdlib.h>

#include "base/prng.h"
#include "kv_txn.h"

#define HOT_ACCOUNTS 10u
#define TEXT_BYTES   32

static uint64_t balance_of(const struct kv_txn_entry *account)
{
    char text[TEXT_BYTES];
    (void)snprintf(text, sizeof text, "%.*s", (int)account->value_len, (const char *)account->value);
    return strtoull(text, NULL, 10);
}

static int transfer(struct kv *kv, const struct kv_key keys[2], uint64_t amount)
{
    struct kv_txn_result result;
    struct kv_txn_condition conditions[2];
    struct kv_txn_write writes[2];
    char values[2][TEXT_BYTES];
    int rc = kv_txn_wait(kv, &(struct kv_txn){.reads = keys, .read_count = 2}, NULL, &result);
    if (rc != KV_OK)
        return rc;
    uint64_t available = balance_of(&result.reads[0]);
    amount = amount < available ? amount : available;
    uint64_t balances[] = {available - amount, balance_of(&result.reads[1]) + amount};
    for (int i = 0; i < 2; i++) {
        int len = snprintf(values[i], TEXT_BYTES, "%llu", (unsigned long long)balances[i]);
        conditions[i] = kv_txn_unchanged(&result.reads[i]);
        writes[i] = balances[i]
                        ? (struct kv_txn_write){.key = keys[i], .value = values[i], .value_len = (size_t)len}
                        : (struct kv_txn_write){.key = keys[i], .remove = true};
    }
    struct kv_txn txn = {.conditions = conditions, .condition_count = 2, .writes = writes, .write_count = 2};
    return kv_txn_wait(kv, &txn, NULL, &result);
}

int main(int argc, char **argv)
{
    struct kv *kv;
    struct prng prng;
    if (argc != 3 || kv_connect(&(struct kv_options){.nodes = getenv("KV_NODES")}, &kv) != KV_OK)
        return 2;
    uint64_t accounts = strtoull(argv[1], NULL, 10);
    prng_init(&prng, strtoull(argv[2], NULL, 10));
    for (;;) {
        char names[2][TEXT_BYTES];
        struct kv_key keys[2];
        for (int i = 0; i < 2; i++) {
            unsigned long long number = 1 + prng_below(&prng, prng_below(&prng, 4) ? accounts : HOT_ACCOUNTS);
            keys[i] =
                (struct kv_key){names[i], (size_t)snprintf(names[i], TEXT_BYTES, "account/%llu", number)};
        }
        if (transfer(kv, keys, 1 + prng_below(&prng, 120)) == KV_OK &&
            (puts("committed") < 0 || fflush(stdout) != 0))
            return 1;
    }
}
