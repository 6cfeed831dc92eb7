/* See withheld.h. */
#include "gate/redis/conn/withheld.h"

#include "gate/redis/redis.h"

#define WITHHELD_MAX_BYTES (64u << 10) /* A longer transaction is answered in parts. */
#define KEPT_BYTES         1024u       /* A buffer of this size stays for the next transaction. */

static void release(struct redis_conn *conn)
{
    struct buf *out = &conn->stream.out.bytes, *withheld = &conn->withheld;
    if (withheld->cap > KEPT_BYTES) {
        conn->closed |= !step_move_reply(out, withheld);
        return;
    }
    conn->closed |= buf_append(out, buf_bytes(withheld)) != KV_OK;
    buf_clear(withheld);
}

void withheld_after_reply(const struct command *c)
{
    struct redis_conn *conn = c->conn;
    if ((!c->precedes_exec && !conn->members) || conn->withheld.len > WITHHELD_MAX_BYTES)
        release(conn);
}

void withheld_before_write(struct redis_conn *conn)
{
    if (list_empty(&conn->commands) && (!conn->waits || conn->closing))
        release(conn);
}
