/* The part of sim/describe.h that concerns mergeable keys. */
#include "client/client.h"
#include "model/causal/causal.h"
#include "sim/describe.h"

#define VALUES_SHOWN 4u

static void describe_values(const struct causal_state *state, struct buf *out)
{
    text_printf(out, "{");
    for (size_t i = 0; i < state->value_count && i < VALUES_SHOWN; i++) {
        text_printf(out, "%s", i ? " " : "");
        describe_value(state->values[i].bytes, out);
    }
    text_printf(out, "%s}", state->value_count > VALUES_SHOWN ? " ..." : "");
}

void describe_state(const struct row *row, struct buf *out)
{
    struct causal_state state;
    if (causal_decode(row_view_of(row), &state) != KV_OK) {
        text_printf(out, "state");
        return;
    }
    if (state.kind == ROW_COUNTER)
        text_printf(out, "%lld", (long long)causal_counter_value(&state));
    else
        describe_values(&state, out);
    text_printf(out, " [%s", state.seen.floor.born_hlc ? "floor" : "");
    for (size_t i = 0; i < state.seen.len; i++)
        text_printf(out, "%s%u:%llu", i || state.seen.floor.born_hlc ? " " : "",
                    state.seen.entries[i].actor.member_id, (unsigned long long)state.seen.entries[i].count);
    text_printf(out, "]");
    causal_state_deinit(&state);
}

void describe_causal_op(const struct kv_causal_op *op, struct buf *out)
{
    static const char *const actions[] = {[KV_CAUSAL_GET] = "get",
                                          [KV_CAUSAL_PUT] = "put",
                                          [KV_CAUSAL_DEL] = "delete",
                                          [KV_COUNTER_GET] = "get",
                                          [KV_COUNTER_ADD] = "add",
                                          [KV_COUNTER_DEL] = "delete",
                                          [KV_SET_MEMBERS] = "get",
                                          [KV_SET_ADD] = "add",
                                          [KV_SET_REMOVE] = "remove",
                                          [KV_SET_DEL] = "delete",
                                          [KV_STATE_MERGE] = "merge a saved state"};
    text_printf(out, "%s", actions[op->action]);
    if (op->action == KV_COUNTER_ADD)
        text_printf(out, " %lld", (long long)op->amount);
    if (op->action == KV_CAUSAL_PUT) {
        text_printf(out, " ");
        describe_value(bytes_of(op->value.data, op->value.len), out);
    }
    for (size_t i = 0; (op->action == KV_SET_ADD || op->action == KV_SET_REMOVE) && i < op->member_count;
         i++) {
        text_printf(out, " ");
        describe_value(bytes_of(op->members[i].data, op->members[i].len), out);
    }
    if (op->context && op->context[0])
        text_printf(out, " with a context");
}
