#include "gate/redis/lua/protocol.h"

#include "kv_error.h"

int script_word_put(struct buf *body, struct bytes word)
{
    int rc = buf_append_be32(body, (uint32_t)word.len);
    return rc == KV_OK ? buf_append(body, word) : rc;
}

bool script_word_take(struct bytes *body, struct bytes *word)
{
    uint32_t len;
    return bytes_take_be32(body, &len) == KV_OK && bytes_take(body, len, word) == KV_OK;
}

uint32_t script_words_split(struct bytes words, struct bytes argv[SCRIPT_WORDS_MAX])
{
    uint32_t argc = 0;
    while (argc < SCRIPT_WORDS_MAX && script_word_take(&words, &argv[argc]))
        argc++;
    return words.len ? 0 : argc;
}
