#include "course/playground/labels.h"

#include <inttypes.h>

#include "model/lock.h"

static void label_stamp(const char *prefix, struct stamp stamp, struct buf *out)
{
    text_printf(out, "%s%016" PRIx64 "%016" PRIx64, prefix, stamp.hlc, (uint64_t)stamp.origin);
}

static void label_version(struct stamp version, struct buf *out, void *arg)
{
    (void)arg;
    label_stamp("@", version, out);
}

static const struct describe_names NAMES = {.version = label_version};

void label_row(const struct row *row, struct buf *out)
{
    struct row visible = row_ref(row);
    (void)row_unwrap(&visible);
    describe_row(&visible, &NAMES, out);
    row_release(&visible);
    struct lock lock;
    if (row_lock(row, &lock)) {
        text_printf(out, ", %s ", lock.state == LOCK_COMMITTED ? "committed to" : "locked for");
        describe_value(lock.value, out);
    }
}

/* Returns false if sim/describe.h says enough. */
static bool label_request(const struct msg_request *request, struct buf *out)
{
    struct bytes payload = blob_bytes(request->row.payload);
    if (request->op == OP_CAUSAL) {
        uint32_t context_len = request->operation.context_len;
        text_printf(out, "causal put ");
        /* NOLINTNEXTLINE(clang-analyzer-core.NullPointerArithm): the context is a part of the payload. */
        describe_value(bytes_of(payload.data + context_len, payload.len - context_len), out);
        text_printf(out, " (%s a context)", context_len ? "with" : "without");
    } else if (request->op == OP_UPDATE && request->update.what == UPDATE_SET) {
        text_printf(out, "create ");
        describe_value(payload, out);
    } else if (request->op == OP_UPDATE && request->update.what == UPDATE_RELEASE) {
        text_printf(out, "%s and unlock", request->lock.applies ? "apply" : "discard");
    } else {
        return false;
    }
    return true;
}

static bool is_accept(const struct msg_write *write)
{
    return (write->row.flags & ROW_UPDATED) && !write->flags && !write->hint_count;
}

void label_message(const struct message *m, struct buf *out)
{
    if (m->type == MSG_READ && !stamp_is_zero(m->read.promise)) {
        label_stamp("prepare %", m->read.promise, out);
    } else if (m->type == MSG_WRITE && is_accept(&m->write)) {
        label_stamp("accept %", m->write.row.stamp, out);
        text_printf(out, ": ");
        label_row(&m->write.row, out);
    } else if (m->type == MSG_RESPONSE && m->response.lock.state >= LOCK_COMMITTED) {
        text_printf(out, "%s", m->response.lock.state == LOCK_COMMITTED ? "committed" : "aborted");
    } else if (m->type != MSG_REQUEST || !label_request(&m->request, out)) {
        describe_message(m, &NAMES, out);
    }
}
