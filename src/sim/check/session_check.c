/* See session_check.h. */
#include "sim/check/session_check.h"

struct history_view {
    const struct session_act *acts;
    size_t count;
};

/* What a session has certainly seen of a key. */
struct seen {
    const struct session_act *last;
    struct stamp stamp;
    bool is_dead;
    uint64_t present, gone;
};

static bool may_precede(const struct session_act *write, const struct session_act *read)
{
    return write->key == read->key && write->outcome != SESSION_REFUSED && write->start_us <= read->end_us;
}

/* Finds the oldest version from `*stamp` on that the write may have had. A write whose confirmation has failed does not learn
 * its last version. */
static bool find_version(const struct session_act *write, struct stamp *stamp)
{
    bool confirmed = !stamp_is_zero(write->offered);
    bool open = confirmed && (write->unordered || write->outcome == SESSION_UNKNOWN);
    struct stamp first =
        confirmed && stamp_cmp(write->offered, write->stamp) < 0 ? write->offered : write->stamp;
    if (stamp_cmp(first, *stamp) > 0)
        *stamp = first;
    return open || stamp_cmp(*stamp, write->stamp) <= 0;
}

/* Finds the oldest version from `*stamp` on that can make the key read as absent. */
static bool explain_absence(struct history_view h, const struct session_act *read, struct stamp *stamp)
{
    struct stamp oldest = {UINT64_MAX, UINT64_MAX};
    for (const struct session_act *a = h.acts; a < h.acts + h.count; a++) {
        if (!may_precede(a, read))
            continue;
        if (a->verb == SESSION_UPDATE)
            return true;
        struct stamp version = *stamp;
        if ((a->verb == SESSION_DELETE || a->verb == SESSION_PUT_TTL) && find_version(a, &version) &&
            stamp_cmp(version, oldest) < 0)
            oldest = version;
    }
    *stamp = oldest;
    return oldest.hlc != UINT64_MAX;
}

/* A put that has timed out may be on a single node, which can leave the ring without handing it over. */
static bool shows_failed_put(struct history_view h, const struct session_act *read)
{
    if (read->verb != SESSION_READ || read->strict)
        return false;
    for (const struct session_act *a = h.acts; a < h.acts + h.count; a++)
        if (a->key == read->key && a->outcome == SESSION_UNKNOWN && stamp_cmp(a->stamp, read->stamp) == 0)
            return true;
    return false;
}

static const char *judge_plain(struct history_view h, const struct session_act *a, struct seen *seen)
{
    struct stamp stamp = a->stamp;
    if (a->verb == SESSION_UPDATE) /* A batch of conditional writes reports origins that no row has. */
        stamp.origin = stamp.hlc == seen->stamp.hlc ? seen->stamp.origin : 0;
    int order = stamp_cmp(stamp, seen->stamp);
    if (a->outcome == SESSION_OK && order > 0 && shows_failed_put(h, a))
        return NULL;
    bool was_dead = seen->is_dead;
    seen->is_dead = a->outcome == SESSION_NOT_FOUND || a->verb == SESSION_DELETE;
    if (a->outcome == SESSION_NOT_FOUND)
        return was_dead || stamp_is_zero(seen->stamp) || explain_absence(h, a, &seen->stamp)
                   ? NULL
                   : "found no value, although no later write can have removed the one that it had seen";
    seen->stamp = stamp;
    if (a->verb == SESSION_READ || a->verb == SESSION_UPDATE)
        return order > 0 || (order == 0 && !was_dead) ? NULL : "got an older version than it had seen";
    return order > 0 ? NULL : "wrote an older version than it had seen";
}

static uint64_t removable(struct history_view h, const struct session_act *read)
{
    uint64_t elements = 0;
    for (const struct session_act *a = h.acts; a < h.acts + h.count; a++)
        if (a->verb == SESSION_REMOVE_ELEMENTS && may_precede(a, read))
            elements |= a->elements;
    return elements;
}

static const char *judge_elements(struct history_view h, const struct session_act *a, struct seen *seen)
{
    if (a->verb == SESSION_ADD_ELEMENTS) {
        seen->present |= a->elements & ~seen->gone;
        return NULL;
    }
    uint64_t missing = seen->present & (a->verb == SESSION_READ_ELEMENTS ? ~a->elements : a->elements);
    seen->gone |= missing;
    seen->present &= ~missing;
    if (a->verb == SESSION_REMOVE_ELEMENTS)
        return NULL;
    seen->present |= a->elements;
    if (a->elements & seen->gone)
        return "got an element again after it had seen its removal";
    return missing & ~removable(h, a) ? "missed an element that it had seen and that was not removed" : NULL;
}

struct session_violation session_judge(const struct session_act *acts, size_t count, uint32_t session,
                                       uint32_t key, uint64_t *judged)
{
    struct history_view h = {acts, count};
    struct seen seen = {0};
    for (const struct session_act *a = acts; a < acts + count; a++) {
        if (a->session != session || a->key != key || a->outcome < SESSION_OK)
            continue;
        const char *what = (a->verb >= SESSION_READ_ELEMENTS ? judge_elements : judge_plain)(h, a, &seen);
        if (what)
            return (struct session_violation){what, a, seen.last};
        *judged += seen.last != NULL;
        seen.last = a;
    }
    return (struct session_violation){0};
}
