/* What the requests for one key have in common: MSG_REQUEST, MSG_RESPONSE and struct kv_result. */
#ifndef CLIENT_KEYED_H
#define CLIENT_KEYED_H

#include "client/state.h"

/* keyed.c */

/* Refuses an order that would write a root or a page of a large collection without KV_PAGED (paged.h). */
int keyed_check_write(struct client *c, const struct client_order *o, struct bytes key, struct bytes value);
/* Objects to a node that cannot take the row: it is too large, or belongs to a collection that the node does not know. */
int keyed_objection(const struct client *c, struct client_request *r, const struct client_node *p);
void keyed_fill(uint64_t now_us, const struct client_request *r, enum op op, struct msg_request *m);

/* Returns true if the response answers the request. KV_OK and KV_E_NOT_FOUND do, and so does any status if `decided`.
 * Otherwise the engine has taken the response as a refusal, or as an invitation to wait for a lock. */
bool keyed_is_answer(struct client *c, uint64_t now_us, const struct try *t, const struct msg_response *m,
                     bool decided);
/* Decoding the answer's value has failed with `why`. The engine treats that as a refusal with `status`, which is KV_E_TIMEOUT if the
 * node may have applied a write. A lack of memory instead ends a request that has changed nothing. */
void keyed_undecoded(struct client *c, uint64_t now_us, const struct try *t, int why, int status,
                     uint8_t asked);

/* These fill the result: with a value, from a coordinator's answer, and from the replicas' answers. */
int keyed_result_value(struct client_request *r, const struct row *row);
void keyed_result_response(struct client *c, uint64_t now_us, const struct try *t,
                           const struct msg_response *m, struct stamp version);
void keyed_result_quorum(uint64_t now_us, struct client_request *r, const struct client_node *p, int status);
/* The expiry in the form that the request has asked for. */
uint64_t keyed_ttl_ms(const struct client *c, uint64_t now_us, const struct client_request *r,
                      uint64_t expires_hlc);
void keyed_finish(struct client *c, uint64_t now_us, struct client_request *r);

/* Parts of get.c and update.c from which other kinds are built. */

int get_init(struct client *c, struct client_request *r, const struct client_order *o);
void get_fill(struct client *c, uint64_t now_us, struct client_request *r, struct message *m);
/* Decodes the row that a read has found, and may change its status. Returns KV_E_CORRUPT or KV_E_NO_MEMORY if it cannot. */
typedef int get_take_fn(struct client *c, struct client_request *r, const struct row *row, int *status);
void get_judge_with(struct client *c, uint64_t now_us, const struct try *t, const struct msg_response *m,
                    get_take_fn *take);
void get_judge_quorum_with(struct client *c, uint64_t now_us, struct client_request *r, get_take_fn *take);
get_take_fn get_take_value;
void get_finish(struct client *c, uint64_t now_us, struct client_request *r);

int update_init(struct client *c, struct client_request *r, const struct client_order *o);
/* Fills a request for a Paxos round. */
void update_fill_round(const struct client *c, uint64_t now_us, const struct client_request *r,
                       const struct update *change, struct msg_request *m);
/* Whether a proposer has considered the request, so that any status is a statement about the key. */
bool update_is_decided(const struct client_request *r, const struct msg_response *m);
/* As keyed_is_answer, and fills the result. */
bool update_take(struct client *c, uint64_t now_us, const struct try *t, const struct msg_response *m);
void update_finish(struct client *c, uint64_t now_us, struct client_request *r);

#endif
