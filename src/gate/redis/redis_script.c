/* EVAL: a script on one key is one step (redis_step.c), so it sees and changes nothing else. */
#include <stdio.h>
#include <stdlib.h>

#include "base/map.h"
#include "gate/redis/redis.h"
#include "gate/redis/refusal.h"
#include "gate/redis/script.h"
#include "gate/word.h"
#include "tls/digest.h"

#define HEX_BYTES         (2u * DIGEST_BYTES)
#define SCRIPTS_MAX       4096u
#define SCRIPTS_MAX_BYTES (16u << 20)

/* ---- scripts that this gate has been told ---- */

struct known {
    char hex[HEX_BYTES + 1];
    size_t len;
    char source[];
};

static void make_hex(const uint8_t digest[DIGEST_BYTES], char hex[HEX_BYTES + 1])
{
    for (size_t i = 0; i < DIGEST_BYTES; i++)
        (void)snprintf(hex + 2 * i, 3, "%02x", digest[i]);
}

static const struct known *find(const struct redis *redis, struct bytes hex)
{
    uint8_t digest[DIGEST_BYTES];
    for (size_t i = 0; i < DIGEST_BYTES; i++) {
        int high = hex.len == HEX_BYTES ? word_hex(hex.data[2 * i]) : -1,
            low = high >= 0 ? word_hex(hex.data[2 * i + 1]) : -1;
        if (low < 0)
            return NULL;
        digest[i] = (uint8_t)(high << 4 | low);
    }
    char text[HEX_BYTES + 1];
    const struct known *k = map_get(&redis->scripts, be64_get(digest));
    make_hex(digest, text);
    return k && strcmp(k->hex, text) == 0 ? k : NULL;
}

static void forget(uint64_t key, void *value, void *arg)
{
    struct redis *redis = arg;
    (void)map_remove(&redis->scripts, key);
    free(value);
}

void scripts_forget(struct redis *redis)
{
    map_each(&redis->scripts, forget, redis);
    redis->script_bytes = 0;
}

/* Where there is no room more, the others go: clients say them again. */
static const struct known *learn(struct redis *redis, struct bytes source)
{
    uint8_t digest[DIGEST_BYTES];
    if (digest_of(source, digest) != KV_OK)
        return NULL;
    struct known *k = map_get(&redis->scripts, be64_get(digest));
    if (k)
        return k;
    if (map_count(&redis->scripts) >= SCRIPTS_MAX || redis->script_bytes + source.len > SCRIPTS_MAX_BYTES)
        scripts_forget(redis);
    k = malloc(sizeof *k + source.len);
    if (!k)
        return NULL;
    make_hex(digest, k->hex);
    k->len = source.len;
    if (source.len)
        memcpy(k->source, source.data, source.len);
    if (map_set(&redis->scripts, be64_get(digest), k) != KV_OK) {
        free(k);
        return NULL;
    }
    redis->script_bytes += source.len;
    return k;
}

void run_script(struct command *c)
{
    char why[256] = "OVERLOADED out of memory";
    if (word_is(c->argv[1], "load") && c->argc == 3) {
        const struct known *k = script_check(c->argv[2], why) ? learn(c->conn->redis, c->argv[2]) : NULL;
        if (k) {
            reply_text(command_reply(c), k->hex);
            command_done(c);
        } else {
            command_error(c, "ERR Error compiling script (new function): %s", strchr(why, ' ') + 1);
        }
    } else if (word_is(c->argv[1], "exists") && c->argc > 2) {
        struct reply *reply = command_reply(c);
        reply_array(reply, c->argc - 2);
        for (uint32_t i = 2; i < c->argc; i++)
            reply_integer(reply, find(c->conn->redis, c->argv[i]) != NULL);
        command_done(c);
    } else if (word_is(c->argv[1], "flush") && c->argc <= 3) {
        scripts_forget(c->conn->redis);
        command_ok(c);
    } else {
        refuse_subcommand(c, "LOAD, EXISTS, FLUSH");
    }
}

/* ---- EVAL ---- */

static bool reads_only(const struct command *c)
{
    return strstr(c->info->name, "_ro") != NULL;
}

static void call(void *arg, struct bytes *words, uint32_t count, struct buf *answer)
{
    struct command *c = arg;
    const struct command_info *info = command_find(words[0]);
    struct reply reply = {.to = answer};
    if (info && strstr(info->flags, "write") && reads_only(c))
        reply_error(&reply, "ERR Write commands are not allowed from read-only scripts.");
    else if (!step_call(c, words, count, false, answer))
        reply_error(&reply, "%s", step_cell_of(c->cell)->refusal);
}

/* The words behind the script: how many keys, the keys, the arguments. False after an answer. */
static bool take_keys(struct command *c, struct script *s)
{
    int64_t count;
    if (!command_number(c, 2, &count))
        return false;
    if (count < 0 || count > (int64_t)c->argc - 3) {
        command_error(c, count < 0 ? "ERR Number of keys can't be negative"
                                   : "ERR Number of keys can't be greater than number of args");
        return false;
    }
    s->keys = c->argv + 3;
    s->key_count = (uint32_t)count;
    s->args = c->argv + 3 + count;
    s->arg_count = c->argc - 3 - (uint32_t)count;
    for (int64_t i = 1; i < count; i++)
        if (!bytes_eq(s->keys[i], s->keys[0])) {
            command_error(c,
                          "CROSSSLOT a script may use only one key, because keys on different nodes cannot "
                          "change atomically. Nothing was done");
            return false;
        }
    return true;
}

void run_eval(struct command *c)
{
    struct redis *redis = c->conn->redis;
    const struct known *k;
    bool by_digest = strncmp(c->info->name, "evalsha", 7) == 0;
    if (!command_keep(c))
        return;
    k = by_digest ? find(redis, c->argv[1]) : learn(redis, c->argv[1]);
    struct script script = {.call = call, .arg = c};
    if (!k)
        command_error(c, by_digest ? "NOSCRIPT No matching script. Please use EVAL."
                                   : "OVERLOADED out of memory");
    if (!k || !take_keys(c, &script))
        return;
    struct bytes key = script.key_count ? script.keys[0] : (struct bytes){NULL, 0};
    if (!c->cell) {
        if (!key.data || command_place(c, &key))
            step_run(c, key);
        return;
    }
    script.source = bytes_of(k->source, k->len);
    script.digest = bytes_of(k->hex, HEX_BYTES);
    if (!script_run(&script, command_reply(c)))
        cell_rollback(c->cell);
    command_done(c);
}
