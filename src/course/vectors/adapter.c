/* Lets the student's functions apply causal puts, and merge the states of causal keys and sets.
 *
 * The production code runs first, and supplies what the assignment leaves out: the names of actors, times, resets and
 * floors. The student's result then replaces the siblings and the counts. A key with more actors or siblings than the
 * student's arrays hold keeps the production result. */
#include "course/vectors/vectors.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/assert.h"
#include "course/harness/student.h"
#include "kv_error.h"
#include "model/causal/causal_internal.h"

int __real_state_merge(struct causal_state *s, const struct causal_state *other);
int __real_causal_apply(const struct row *own, const struct row *observed, const struct causal_op *op,
                        const struct causal_author *author, struct causal_outcome *out);

/* The student's actors and values are indexes into these arrays. */
struct names {
    struct causal_entry actors[MAX_ACTORS]; /* with the highest count and time in any of the states */
    unsigned actor_count;
    struct causal_value values[MAX_SIBLINGS + 1];
    unsigned value_count;
    bool is_too_small;
};

static unsigned name_actor(struct names *n, struct causal_entry e)
{
    unsigned a = 0;
    while (a < n->actor_count && actor_cmp(&n->actors[a].actor, &e.actor) != 0)
        a++;
    if (a == MAX_ACTORS) {
        n->is_too_small = true;
        return 0;
    }
    if (a == n->actor_count || e.count > n->actors[a].count)
        n->actors[a] = e;
    n->actor_count += a == n->actor_count;
    return a;
}

static struct sibling name_sibling(struct names *n, const struct causal_value *v)
{
    unsigned actor =
        name_actor(n, (struct causal_entry){.actor = v->actor, .count = v->count, .last_hlc = v->hlc});
    unsigned i = 0;
    while (i < n->value_count && value_cmp(&n->values[i], v) != 0)
        i++;
    if (i == n->value_count)
        n->values[n->value_count++] = *v;
    return (struct sibling){{actor, v->count}, i};
}

static void name_state(struct names *n, const struct causal_state *s, struct causal_key *out)
{
    *out = (struct causal_key){.sibling_count = s->value_count};
    for (size_t i = 0; i < s->seen.len; i++)
        out->seen.count[name_actor(n, s->seen.entries[i])] = s->seen.entries[i].count;
    for (size_t i = 0; i < s->value_count; i++)
        out->siblings[i] = name_sibling(n, &s->values[i]);
}

/* A floor covers every write of its actors. All states must have been named first. */
static void expand_floor(const struct names *n, const struct causal_state *s, struct causal_key *key)
{
    for (unsigned a = 0; a < n->actor_count; a++)
        if (n->actors[a].actor.born_hlc <= s->seen.floor.born_hlc)
            key->seen.count[a] = n->actors[a].count;
}

static void check_result(const char *function, const struct names *n, const struct causal_key *key)
{
    if (key->sibling_count > n->value_count)
        student_error("Keep each write once, also if both replicas have it.",
                      "%s left %zu siblings of %u writes", function, key->sibling_count, n->value_count);
    for (size_t i = 0; i < key->sibling_count; i++) {
        const struct sibling *s = &key->siblings[i];
        if (s->value >= n->value_count || s->dot.actor >= n->actor_count || s->dot.count == 0 ||
            actor_cmp(&n->actors[s->dot.actor].actor, &n->values[s->value].actor) != 0)
            student_error("A value keeps the dot that it was written with.",
                          "%s left the value %u with the dot (actor %u, count %" PRIu64 ")", function,
                          s->value, s->dot.actor, s->dot.count);
        if (s->dot.count > key->seen.count[s->dot.actor])
            student_error("The vector seen must cover the dot of every sibling.",
                          "%s left a sibling with the dot (actor %u, count %" PRIu64
                          "), which seen does not cover",
                          function, s->dot.actor, s->dot.count);
        for (size_t j = 0; j < i; j++)
            if (key->siblings[j].dot.actor == s->dot.actor && key->siblings[j].dot.count == s->dot.count)
                student_error("No two siblings may have the same dot.",
                              "%s left two siblings with the dot (actor %u, count %" PRIu64 ")", function,
                              s->dot.actor, s->dot.count);
    }
}

static int compare_values(const void *a, const void *b)
{
    return value_cmp(a, b);
}

/* Replaces the counts and the values of the production result `s`. */
static void adopt(struct names *n, const struct causal_key *key, struct causal_state *s)
{
    size_t kept = 0;
    for (size_t i = 0; i < s->seen.len; i++) {
        struct causal_entry e = s->seen.entries[i];
        e.count = key->seen.count[name_actor(n, e)];
        if (e.count > 0)
            s->seen.entries[kept++] = e;
    }
    if (kept < s->seen.len)
        student_error("The vector seen must cover everything that either side had seen, and the new write.",
                      "the vector seen has no entry for an actor that has written the key");
    free(s->values);
    s->values = calloc(key->sibling_count + 1, sizeof *s->values);
    KV_ASSERT(s->values);
    s->value_count = 0;
    for (size_t i = 0; i < key->sibling_count; i++) {
        struct causal_value v = n->values[key->siblings[i].value];
        v.count = key->siblings[i].dot.count;
        if (v.hlc > s->reset.stamp.hlc && vector_covers(&s->seen, &v.actor, v.count))
            s->values[s->value_count++] = v;
    }
    qsort(s->values, s->value_count, sizeof *s->values, compare_values);
}

int __wrap_state_merge(struct causal_state *s, const struct causal_state *other)
{
    if (s->kind == ROW_COUNTER || s->value_count + other->value_count > MAX_SIBLINGS)
        return __real_state_merge(s, other);
    struct names n = {0};
    struct causal_key key, theirs;
    name_state(&n, s, &key);
    name_state(&n, other, &theirs);
    expand_floor(&n, s, &key);
    expand_floor(&n, other, &theirs);
    int status = __real_state_merge(s, other);
    if (status != KV_OK || n.is_too_small)
        return status;
    key_merge(&key, &theirs);
    check_result("key_merge", &n, &key);
    adopt(&n, &key, s);
    return KV_OK;
}

/* `after` is the production result of the put. Its newest value names the actor. */
static void put_again(const struct causal_state *before, const struct causal_state *context,
                      struct causal_state *after)
{
    struct names n = {0};
    struct causal_key key, read;
    const struct causal_value *written = after->values;
    for (size_t i = 1; i < after->value_count; i++)
        written = after->values[i].hlc > written->hlc ? &after->values[i] : written;
    name_state(&n, before, &key);
    name_state(&n, context, &read);
    expand_floor(&n, before, &key);
    expand_floor(&n, context, &read);
    struct sibling sibling = name_sibling(&n, written);
    if (n.is_too_small)
        return;
    key_put(&key, &read.seen, sibling.dot.actor, sibling.value);
    check_result("key_put", &n, &key);
    adopt(&n, &key, after);
}

int __wrap_causal_apply(const struct row *own, const struct row *observed, const struct causal_op *op,
                        const struct causal_author *author, struct causal_outcome *out)
{
    int status = __real_causal_apply(own, observed, op, author, out);
    if (status != KV_OK || op->verb != CAUSAL_PUT)
        return status;
    struct row stored = row_ref(own), result = out->row;
    struct causal_state before, after, context = {0};
    student_works_on_key(op->key);
    KV_ASSERT(!observed || row_merge(&stored, observed, NULL) == KV_OK);
    KV_ASSERT(causal_decode_as(row_view_of(&stored), ROW_CAUSAL, &before) == KV_OK);
    KV_ASSERT(op->context.len == 0 || context_decode(op->key, op->context, &context) == KV_OK);
    KV_ASSERT(causal_decode(row_view_of(&result), &after) == KV_OK);
    if (before.value_count < MAX_SIBLINGS)
        put_again(&before, &context, &after);
    status = state_to_row(&after, &out->row);
    causal_state_deinit(&before);
    causal_state_deinit(&after);
    causal_state_deinit(&context);
    row_release(&result);
    row_release(&stored);
    return status;
}
