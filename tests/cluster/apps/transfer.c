/* An application of kv_txn.h: a transfer, a stale transfer, the largest transaction, and a handle that closes early. */
#include <kv_txn.h>
#include <stdio.h>
#include <stdlib.h>

static const struct kv_key ACCOUNTS[] = {{"alice", 5}, {"bob", 3}};

static int set_balances(struct kv *kv, const struct kv_txn_condition *conditions, const char *alice,
                        const char *bob, struct kv_txn_result *r)
{
    struct kv_txn_write writes[] = {{.key = ACCOUNTS[0], .value = alice, .value_len = 2},
                                    {.key = ACCOUNTS[1], .value = bob, .value_len = 2}};
    struct kv_txn txn = {
        .conditions = conditions, .condition_count = conditions ? 2 : 0, .writes = writes, .write_count = 2};
    return kv_txn_wait(kv, &txn, NULL, r);
}

static void transfer_twice(struct kv *kv)
{
    struct kv_txn_result r;
    if (set_balances(kv, NULL, "50", "50", &r) != KV_OK ||
        kv_txn_wait(kv, &(struct kv_txn){.reads = ACCOUNTS, .read_count = 2}, NULL, &r) != KV_OK) {
        printf("%s\n", r.message);
        return;
    }
    struct kv_txn_condition unchanged[] = {kv_txn_unchanged(&r.reads[0]), kv_txn_unchanged(&r.reads[1])};
    printf("transfer: %s\n", kv_error_word(set_balances(kv, unchanged, "20", "80", &r)));
    unchanged[0].key = ACCOUNTS[0]; /* The keys of the read's result are gone by now. */
    unchanged[1].key = ACCOUNTS[1];
    int status = set_balances(kv, unchanged, "10", "90", &r);
    printf("again: %s, alice has %.*s\n", kv_error_word(status), (int)r.actual.value_len,
           (const char *)r.actual.value);
}

static void write_the_most(struct kv *kv)
{
    static char names[KV_TXN_KEYS_MAX][16], value[KV_TXN_MAX_BYTES / KV_TXN_KEYS_MAX];
    struct kv_key keys[KV_TXN_KEYS_MAX];
    struct kv_txn_write writes[KV_TXN_KEYS_MAX];
    struct kv_txn_result r;
    size_t bytes = 0;
    for (size_t i = 0; i < sizeof value; i++)
        value[i] = (char)rand();
    for (unsigned i = 0; i < KV_TXN_KEYS_MAX; i++) {
        keys[i] = (struct kv_key){names[i], (size_t)snprintf(names[i], sizeof names[i], "large-%u", i)};
        writes[i] = (struct kv_txn_write){.key = keys[i], .value = value, .value_len = sizeof value};
    }
    if (kv_txn_wait(kv, &(struct kv_txn){.writes = writes, .write_count = KV_TXN_KEYS_MAX}, NULL, &r) ==
        KV_OK)
        kv_txn_wait(kv, &(struct kv_txn){.reads = keys, .read_count = KV_TXN_KEYS_MAX}, NULL, &r);
    for (unsigned i = 0; i < r.read_count; i++)
        bytes += r.reads[i].value_len;
    printf("largest: %s, %zu bytes\n", r.message, bytes);
}

static void count_unapplied(const struct kv_txn_result *r, void *count)
{
    *(int *)count += r->outcome == KV_TXN_NOT_APPLIED;
}

int main(int argc, char **argv)
{
    struct kv *kv;
    int unapplied = 0;
    if (argc != 3 || kv_connect(&(struct kv_options){.nodes = argv[1], .timeout_ms = (uint32_t)atol(argv[2])},
                                &kv) != KV_OK)
        return 1;
    transfer_twice(kv);
    write_the_most(kv);
    for (int i = 0; i < 300; i++)
        kv_txn(kv, &(struct kv_txn){.reads = ACCOUNTS, .read_count = 2}, NULL, count_unapplied, &unapplied);
    kv_disconnect(kv);
    printf("closed: %d not applied\n", unapplied);
    return 0;
}
