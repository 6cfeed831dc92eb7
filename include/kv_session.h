/* Read-your-writes and monotonic reads, for any key, at any node, even with R = 1.
 *
 *     struct kv_session *session;
 *     if (kv_session_open(token, &session) != KV_OK)        // NULL begins a new session
 *         return fail(kv_reason());
 *     kv_use_session(kv, session);
 *     kv_put_wait(kv, "name", 4, "Ada", 3, &(struct kv_request){.w = 1}, NULL);
 *     kv_get_wait(kv, "name", 4, &(struct kv_request){.r = 1}, &r);   // "Ada", a newer value, or an error
 *     kv_use_session(kv, NULL);
 *     kv_session_token(session, next_token);                // for the next process, handle or request
 *     kv_session_close(session);
 *
 * A read never returns a version older than one that the session has read, or has written with KV_OK. If no
 * reachable node has such a version, the read fails with KV_E_UNAVAILABLE. A session covers gets, puts, deletes,
 * conditional writes, transactions, kv_get_many, kv_renew and the calls of kv_causal.h. Its requests for one key run one
 * after the other. Scans and watches are refused with KV_E_INVALID. docs/reference/transactions.md has the
 * size of a token, and the cost of a long session. These costs are rarer:
 *
 *   - A read that is too old is repeated with a majority, then at each replica, and then at all members, whatever
 *     `via` says. A read of one node's own copy fails instead.
 *   - A version leaves the token only when a majority has confirmed it. Once unconfirmed versions fill half of the
 *     token, each request makes up to three extra majority reads. If they fill the token, as in a long network
 *     partition, requests for further keys need a majority.
 *   - The next read after a conditional write needs a majority, and so does any request for a key of more than about
 *     1,700 bytes. So does a removal from a set, or a delete without a context, if the session has seen that key.
 *   - A read can need all members if the session's version is unconfirmed, and the key has been deleted and its
 *     tombstone collected. The same holds for a changed mergeable key whose unconfirmed version vector did not fit
 *     into the token. With local quorums, a session asks all members only if it may use other data centres.
 *
 * The guarantee has these exceptions:
 *   - It covers neither the totals and siblings that writes return, nor a failed write that a plain read has shown.
 *     An unordered put keeps the version that it has reported, even if a plain read has shown it with a higher one.
 *   - A strict read of a plain key fails while the session's version is only on fallback nodes.
 *   - It ends if all disks that hold the version are lost. Reads then fail until the key is written again, except that a key
 *     without any version reads as absent, and a mergeable key returns its later writes.
 *
 * A transaction sees the session's earlier requests, at the cost of one more read of each key. Wait for its
 * result before you send a request that must follow it. Each write reserves its room in the token before it
 * is sent, so writes in flight count towards a full token.
 *
 * A session is used by one thread at a time. It may move to another handle while it has no pending request. */
#ifndef KV_SESSION_H
#define KV_SESSION_H

#include "kv.h"

#ifdef __cplusplus
extern "C" {
#endif
#ifdef __GNUC__
#pragma GCC visibility push(default)
#endif

/* A token is a string of letters, digits, '-' and '_'. The limit includes its terminating NUL. */
#define KV_SESSION_TOKEN_BYTES 3001u

/* The token of a session that has not reached a cluster yet. */
#define KV_SESSION_NEW "new"

struct kv_session;

/* Continues the session that `token` describes, or begins one if `token` is NULL or KV_SESSION_NEW. KV_E_INVALID: the
 * token is damaged. KV_E_NO_MEMORY. A token of another cluster fails each request with KV_E_INVALID. */
int kv_session_open(const char *token, struct kv_session **out);

/* Gives the session up. Pending requests, and a handle that uses the session, keep it alive. NULL is ignored. */
void kv_session_close(struct kv_session *session);

/* The calls that follow on this handle belong to `session`, or with NULL to no session. A request keeps the session that
 * it began with, so a server can switch sessions before each call. */
void kv_use_session(struct kv *kv, struct kv_session *session);

/* Writes the current token. It covers every request whose callback has been called. */
void kv_session_token(const struct kv_session *session, char out[KV_SESSION_TOKEN_BYTES]);

/* Whether all keys that the token names begin with `prefix`. libkv may read those keys, so a server that acts for users
 * with limited rights should check the tokens that they send. */
bool kv_session_within(const struct kv_session *session, const void *prefix, size_t prefix_len);

#ifdef __GNUC__
#pragma GCC visibility pop
#endif
#ifdef __cplusplus
}
#endif

#endif
