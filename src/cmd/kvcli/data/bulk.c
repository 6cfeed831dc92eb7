/* load and check: many requests in flight on one handle. A load reads each key before it writes, in order to spare
 * locks, so the records of one key form a queue. */
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/map.h"
#include "cmd/kvcli/import/url.h"
#include "cmd/kvcli/kvcli.h"
#include "app/file.h"
#include "app/stop.h"
#include "cmd/kvcli/key.h"
#include "app/progress_line.h"
#include "cmd/kvcli/data/deploy.h"
#include "cmd/kvcli/data/records.h"
#include "cmd/kvcli/backup/restore_state.h"
#include "cmd/kvcli/backup/saved_state.h"
#include "cmd/kvcli/paged/paged.h"
#include "cmd/kvcli/spared.h"
#include "app/human.h"
#include "model/collection/collection.h"
#include "report/json_causal.h"

#define BULK_WINDOW       1024u       /* requests in flight */
#define BULK_WINDOW_BYTES (32u << 20) /* and their values */
#define BULK_SHOWN_MAX    20u         /* problems listed one by one */

struct bulk {
    struct cli *cli;
    struct kv *kv;
    const char *verb; /* "loaded" */
    struct records records;
    struct pieces pieces;
    bool reading;       /* there is more in the file */
    bool pumping;       /* A state can fail inside bulk_pump, which must not recurse then. */
    bool postponed;     /* The current record waits for earlier ones. */
    struct map loading; /* The latest unfinished item of each key, by the hash of the key. */
    FILE *failed;
    enum record_format failed_format; /* The format that the head of that file announces. */
    struct map findings;              /* Of a check, by the hash of the key. */
    uint64_t overridden;              /* The differing records of a check whose keys the file sets again. */
    uint64_t size;                    /* of the file; 0: unknown */
    uint64_t done, bad, missing, expired; /* records: all that are done with, and three kinds of them */
    uint64_t unavailable;                 /* The bad records of a check whose keys could not be read. */
    uint64_t unordered;                   /* The puts that no majority has ordered. */
    uint64_t flattened; /* The collections and mergeable keys that a plain value has replaced. */
    uint64_t spared;    /* The locks that a load has left unchanged. */
    int refused;        /* why the rest of the file was not read; KV_OK */
    uint32_t in_flight;
    uint64_t in_flight_bytes;
    double begun;
    struct cli_progress progress;
    struct kv_request request;
    struct buf text;
    struct buf prefix; /* It is put before each key. */
    struct buf key;    /* The whole key of the current record. */
    uint64_t doubled;  /* The keys that began with the prefix already. */
};

/* One record on its way. */
struct item {
    struct bulk *bulk;
    uint64_t number, token;
    size_t key_len, value_len, raw_len;
    struct item *next; /* A later record of the same key, which waits for this one. */
    struct archive_row state;
    struct kv_request request;
    bool is_state, is_paged, is_putting, flattens;
    uint8_t data[]; /* key, value, and what it was read from if that may be written to --failed */
};

/* The last record of a key, while check waits for its value or after it has differed. load stores only the last record of a key,
 * so a difference counts only at the end of the file. */
struct finding {
    const struct item *item;
    const char *difference;
    uint64_t number;
    size_t key_len;
    uint8_t key[];
};

static struct bytes item_key(const struct item *it)
{
    return bytes_of(it->data, it->key_len);
}

static struct bytes item_value(const struct item *it)
{
    return bytes_of(it->data + it->key_len, it->value_len);
}

static struct bytes item_raw(const struct item *it)
{
    return bytes_of(it->data + it->key_len + it->value_len, it->raw_len);
}

static void draw_progress(struct bulk *b)
{
    double part = b->size ? (double)b->records.lines.text.bytes / (double)b->size : 0;
    cli_progress_draw(&b->progress, part, b->done, "lines");
}

/* Reports a record, unless there were many `earlier` ones of its kind. The key is empty if none could be read. */
static void complain(struct bulk *b, uint64_t earlier, uint64_t line, struct bytes key, const char *what)
{
    if (earlier > BULK_SHOWN_MAX)
        return;
    if (earlier == BULK_SHOWN_MAX) {
        fprintf(stderr, "kvcli: ... and more\n");
        return;
    }
    cli_progress_clear(&b->progress);
    buf_clear(&b->text);
    if (key.len == 0 ||
        key_print(bytes_of(key.data, key.len > 200 ? 200 : key.len), false, &b->text) == KV_OK)
        fprintf(stderr, "kvcli: line %llu: %.*s%s%s\n", (unsigned long long)line, (int)b->text.len,
                (const char *)b->text.data, key.len ? ": " : "", what);
}

/* `raw`: as it stood in the file, for --failed. */
static void record_failed(struct bulk *b, uint64_t line, struct bytes key, struct bytes raw, const char *what)
{
    complain(b, b->bad + b->missing, line, key, what);
    b->done++;
    b->bad++;
    if (!b->failed)
        return;
    buf_clear(&b->text);
    int rc = b->failed_format == b->records.format ? KV_OK : records_head(&b->records, &b->text);
    b->failed_format = b->records.format;
    rc = rc ? rc : buf_append(&b->text, raw);
    if (rc == KV_OK && buf_append_byte(&b->text, '\n') == KV_OK)
        fwrite(b->text.data, 1, b->text.len, b->failed);
}

static void bulk_pump(struct bulk *b);
static void examine(struct item *it);

static void item_done(struct item *it)
{
    struct bulk *b = it->bulk;
    struct item *next = it->next;
    if (map_get(&b->loading, it->token) == it)
        (void)map_remove(&b->loading, it->token);
    b->in_flight--;
    b->in_flight_bytes -= it->value_len + it->raw_len;
    free(it);
    if (next)
        examine(next);
    bulk_pump(b);
}

static void fail_item(struct item *it, int status)
{
    record_failed(it->bulk, it->number, item_key(it), item_raw(it), kv_error_text(status));
    item_done(it);
}

static void on_put(const struct kv_result *r, void *arg)
{
    struct item *it = arg;
    struct bulk *b = it->bulk;
    b->unordered += r->unordered;
    if (r->status == KV_OK && it->flattens)
        complain(b, b->flattened++, it->number, item_key(it),
                 "a plain value has replaced this collection or mergeable key");
    if (r->status == KV_OK)
        b->done++;
    else
        record_failed(b, it->number, item_key(it), item_raw(it), r->message);
    item_done(it);
}

static bool would_flatten(const struct item *it, const struct kv_result *stored)
{
    if (stored->status != KV_OK || it->is_state || it->is_paged)
        return false;
    return kind_is_mergeable(stored->kind) ||
           (collection_kind_of(bytes_of(stored->value, stored->value_len)) != COLLECTION_NONE &&
            collection_kind_of(item_value(it)) == COLLECTION_NONE);
}

/* `difference` is NULL if the key, provided that it was found, equals the record. */
static void finish_check(struct item *it, const struct kv_result *r, const char *difference)
{
    struct bulk *b = it->bulk;
    uint64_t hash = hash64(item_key(it));
    struct finding *last = map_get(&b->findings, hash);
    bool is_last = last && last->item == it && !last->difference;
    if (is_last && r->status == KV_OK && difference)
        last->difference = difference;
    else if (is_last)
        free(map_remove(&b->findings, hash));
    if (r->status == KV_E_NOT_FOUND) {
        complain(b, b->bad + b->missing, it->number, item_key(it),
                 r->proven ? "missing" : "missing (not proven, because too few replicas answered)");
        b->done++;
        b->missing++;
    } else if (r->status != KV_OK) {
        b->unavailable += r->status == KV_E_UNAVAILABLE;
        record_failed(b, it->number, item_key(it), item_raw(it), r->message);
    } else {
        b->overridden += difference != NULL;
        b->done++;
    }
    item_done(it);
}

static const char VALUE_DIFFERS[] = "the stored value differs",
                  TYPE_DIFFERS[] = "the stored key has another type";

static void on_walked(struct pager_result *r, void *arg)
{
    finish_check(arg, &(struct kv_result){.status = r->status, .message = r->message, .proven = true},
                 bytes_eq(buf_bytes(&r->value), item_value(arg)) ? NULL : VALUE_DIFFERS);
}

static void on_get(const struct kv_result *r, void *arg)
{
    struct item *it = arg;
    struct bytes stored = bytes_of(r->value, r->value_len);
    struct pager_read read = {.key = item_key(it), .root = stored};
    int rc = KV_OK;
    if (r->status == KV_OK && !kind_is_mergeable(r->kind) && paged_may_equal(stored, item_value(it)))
        rc = pager_read(paged_pager(it->bulk->cli), &read, on_walked, it);
    else
        finish_check(it, r,
                     bytes_eq(stored, item_value(it)) || spare_is_same_grant(stored, item_value(it))
                         ? NULL
                         : VALUE_DIFFERS);
    if (rc != KV_OK)
        finish_check(it, r, kv_error_text(rc));
}

static void on_get_plain(const struct kv_causal_result *r, void *arg)
{
    if (kind_is_mergeable(r->kind))
        finish_check(arg, &r->result, TYPE_DIFFERS);
    else
        on_get(&r->result, arg);
}

static void on_get_state(const struct kv_causal_result *r, void *arg)
{
    struct saved_state saved;
    const char *difference = NULL;
    int rc = saved_state_init(&saved, item_value(arg));
    if (rc != KV_OK)
        difference = kv_error_text(rc);
    else if (r->kind != saved.kind)
        difference = TYPE_DIFFERS;
    else if (!saved_state_equals(&saved, r))
        difference = r->kind == KV_KIND_CAUSAL ? "the stored siblings differ" : VALUE_DIFFERS;
    saved_state_deinit(&saved);
    finish_check(arg, &r->result, difference);
}

static void report_finding(uint64_t hash, void *value, void *arg)
{
    (void)hash;
    struct bulk *b = arg;
    const struct finding *f = value;
    if (!f->difference)
        return;
    b->overridden--;
    complain(b, b->missing + b->bad++, f->number, bytes_of(f->key, f->key_len), f->difference);
}

static int begin_check(struct item *it, struct kv_request *request)
{
    static const struct kv_causal_op GET = {.action = KV_CAUSAL_GET};
    struct bulk *b = it->bulk;
    uint64_t hash = hash64(item_key(it));
    struct finding *f = malloc(sizeof *f + it->key_len);
    free(map_remove(&b->findings, hash));
    if (!f || map_set(&b->findings, hash, f) != KV_OK)
        cli_exit_without_memory();
    *f = (struct finding){.item = it, .number = it->number, .key_len = it->key_len};
    memcpy(f->key, it->data, it->key_len);
    request->flags |= KV_PAGED;
    if (!b->records.lines.state.len && !b->records.typed)
        return kv_get(b->kv, it->data, it->key_len, request, on_get, it);
    return kv_causal(b->kv, it->data, it->key_len, &GET, request,
                     b->records.lines.state.len ? on_get_state : on_get_plain, it);
}

static bool bulk_is_load(const struct bulk *b)
{
    return strcmp(b->verb, "loaded") == 0;
}

/* Gives the request the record's TTL, unless --ttl overrides it. False: the record has expired. */
static bool apply_ttl(const struct bulk *b, struct kv_request *request)
{
    uint64_t expires_ms = b->records.lines.expires_ms;
    if (b->cli->given & OPT_TTL)
        return true;
    request->ttl_ms = expires_ms ? expires_ms : b->records.ttl_ms;
    request->flags |= expires_ms ? (unsigned)KV_UNTIL : 0u;
    return expires_ms == 0 || expires_ms > kv_time_ms(b->kv);
}

static void on_state_loaded(enum restore_state_outcome outcome, int status, const char *message, void *arg)
{
    (void)outcome;
    on_put(&(struct kv_result){.status = status, .message = message}, arg);
}

/* Like a put, a loaded state replaces the key's value. */
static void load_state(struct item *it)
{
    it->state = (struct archive_row){.key = item_key(it), .value = item_value(it), .kind = ARCHIVE_STATE};
    restore_state_begin(&(struct restore_state_job){.kv = it->bulk->kv,
                                                    .request = it->bulk->request,
                                                    .row = &it->state,
                                                    .replace = true,
                                                    .trusts_absence = true,
                                                    .done = on_state_loaded,
                                                    .arg = it});
}

/* A put that is in flight shows that the key is no lock, and the handle keeps a later put behind it. */
static bool may_follow(const struct item *earlier, const struct item *it)
{
    struct lease lock;
    return earlier->is_putting && !it->is_state && !it->is_paged &&
           bytes_eq(item_key(earlier), item_key(it)) && !lease_parse(item_value(it), &lock);
}

/* Puts the item, and those that wait behind it and may follow. */
static void put_items(struct item *it)
{
    while (it) {
        int rc = kv_put(it->bulk->kv, it->data, it->key_len, item_value(it).data, it->value_len, &it->request,
                        on_put, it);
        if (rc != KV_OK) {
            fail_item(it, rc);
            return;
        }
        it->is_putting = true;
        struct item *follower = it->next && may_follow(it, it->next) ? it->next : NULL;
        if (follower)
            it->next = NULL;
        it = follower;
    }
}

static void store_item(struct item *it)
{
    int rc = KV_OK;
    if (it->is_state)
        load_state(it);
    else if (it->is_paged)
        rc = paged_store(it->bulk->cli, item_key(it), item_value(it), KV_ALWAYS, &it->request, on_put, it);
    else
        put_items(it);
    if (rc != KV_OK)
        fail_item(it, rc);
}

static void on_examined(const struct spare_result *r, void *arg)
{
    struct item *it = arg;
    it->flattens = r->outcome == SPARE_NO_LOCK && would_flatten(it, &r->result);
    if (r->outcome == SPARE_SPARED) {
        spared_note(&it->bulk->spared, &it->bulk->progress, r);
        it->bulk->done++;
        item_done(it);
    } else if (r->outcome != SPARE_NO_LOCK) {
        on_put(&r->result, it);
    } else if (it->flattens && it->bulk->records.is_listing) {
        record_failed(it->bulk, it->number, item_key(it), item_raw(it),
                      "this collection or mergeable key was kept, because scan --values shows it only as "
                      "text; copy it with kvcli dump");
        item_done(it);
    } else {
        store_item(it);
    }
}

static void examine(struct item *it)
{
    struct spare_order order = {it->is_state || it->is_paged ? SPARE_REPLACE_LATER : SPARE_REPLACE,
                                item_key(it), item_value(it), it->request};
    int rc = uv_spare(it->bulk->kv, &order, on_examined, it);
    if (rc != KV_OK)
        fail_item(it, rc);
}

static void begin_load(struct item *it)
{
    struct item *earlier = map_get(&it->bulk->loading, it->token);
    if (map_set(&it->bulk->loading, it->token, it) != KV_OK)
        cli_exit_without_memory();
    if (!earlier)
        examine(it);
    else if (may_follow(earlier, it))
        put_items(it);
    else
        earlier->next = it;
}

static struct bytes whole_key(struct bulk *b)
{
    struct bytes key = buf_bytes(&b->records.lines.key);
    if (!b->prefix.len)
        return key;
    b->doubled += bytes_starts_with(key, buf_bytes(&b->prefix));
    if (buf_set(&b->key, buf_bytes(&b->prefix)) != KV_OK || buf_append(&b->key, key) != KV_OK)
        cli_exit_without_memory();
    return buf_bytes(&b->key);
}

static void send_value(struct bulk *b, uint64_t line, struct bytes value, struct bytes raw)
{
    struct records *from = &b->records;
    bool is_state = from->lines.state.len && bulk_is_load(b);
    bool is_paged = bulk_is_load(b) && paged_is_wanted(b->cli, value, from->was_paged || from->piece.total);
    struct bytes key = whole_key(b);
    struct kv_request request = b->request;
    if (!apply_ttl(b, &request)) {
        b->done++;
        b->expired++;
        return;
    }
    if (is_state && request.ttl_ms) {
        record_failed(b, line, key, raw, "a causal key, counter or set cannot have a TTL");
        return;
    }
    if (from->exports.leased && bulk_is_load(b) && !request.ttl_ms) {
        record_failed(b, line, key, raw,
                      "this key has an etcd lease, whose TTL is not in the export; collect such keys with "
                      "--failed FILE, and load that file with --ttl");
        return;
    }
    struct item *it = malloc(sizeof *it + key.len + value.len + raw.len);
    if (!it) {
        record_failed(b, line, key, raw, kv_error_text(KV_E_NO_MEMORY));
        return;
    }
    *it = (struct item){.bulk = b,
                        .number = line,
                        .token = hash64(key),
                        .is_state = is_state,
                        .is_paged = is_paged,
                        .key_len = key.len,
                        .value_len = value.len,
                        .raw_len = raw.len,
                        .request = request};
    memcpy(it->data, key.data, key.len);
    if (value.len)
        memcpy(it->data + key.len, value.data, value.len);
    if (raw.len)
        memcpy(it->data + key.len + value.len, raw.data, raw.len);
    b->in_flight++;
    b->in_flight_bytes += value.len + raw.len;
    int rc = KV_OK;
    if (bulk_is_load(b))
        begin_load(it);
    else
        rc = begin_check(it, &request);
    if (rc != KV_OK)
        fail_item(it, rc);
}

/* Reading all pieces takes long, so the requests in flight must end first. */
static void take_piece(struct bulk *b)
{
    struct pieces *p = &b->pieces;
    b->postponed = b->in_flight > 0;
    if (b->postponed)
        return;
    if (pieces_add(p, &b->records, b->failed != NULL) != KV_OK)
        cli_exit_without_memory();
    draw_progress(b);
    if (p->value.len < b->records.piece.total)
        return;
    send_value(b, p->first_line, buf_bytes(&p->value), buf_bytes(&p->raw));
    pieces_deinit(p);
}

static void bulk_send(struct bulk *b)
{
    const struct records *from = &b->records;
    if (from->piece.total)
        take_piece(b);
    else
        send_value(b, from->number,
                   buf_bytes(from->lines.state.len ? &from->lines.state : &from->lines.value),
                   b->failed ? buf_bytes(&from->raw) : bytes_of(NULL, 0));
}

/* Keeps the window full; after Ctrl-C what is in it ends. */
static void bulk_pump(struct bulk *b)
{
    if (b->pumping)
        return;
    b->pumping = true;
    b->reading &= !stop_signal();
    if (b->postponed)
        bulk_send(b);
    while (b->in_flight < BULK_WINDOW && b->in_flight_bytes < BULK_WINDOW_BYTES && b->reading &&
           !b->postponed) {
        int rc = records_next(&b->records);
        if (rc == 1) {
            bulk_send(b);
        } else {
            b->reading = false;
            b->refused = rc;
            if (rc == KV_E_IO)
                snprintf(b->records.problem, sizeof b->records.problem, "after line %llu: %s",
                         (unsigned long long)b->records.line, strerror(errno));
        }
    }
    b->pumping = false;
    draw_progress(b);
}

/* Reports how the file was read, and what the file holds that Gureum does not store. */
static void report_format(const struct bulk *b)
{
    const struct records *r = &b->records;
    const char *path = b->cli->argv[1];
    records_report(r, path);
    if (r->lines.text.lacks_newline && r->format <= FORMAT_TSV && !r->lines.marked && !b->refused &&
        !stop_signal())
        fprintf(stderr,
                "kvcli: warning: %s does not end with a newline; if the file was cut short, the value in "
                "line %llu is incomplete\n",
                path, (unsigned long long)r->lines.text.number);
    if (r->exports.seen != FORMAT_TEXT && !b->cli->format)
        fprintf(stderr, "kvcli: %s was read as an export of %s, and decoded from base64\n", path,
                r->exports.seen == FORMAT_CONSUL ? "Consul" : "etcd");
    if (r->exports.truncated)
        fprintf(stderr, "kvcli: incomplete: %s is an incomplete export; its source has more keys\n", path);
    if (r->exports.flagged && bulk_is_load(b))
        fprintf(stderr, "kvcli: warning: the Consul flags of %llu %s were not stored\n",
                (unsigned long long)r->exports.flagged, human_word(r->exports.flagged, "key", "keys"));
}

static void report_refusal(const struct bulk *b, int rc, const char *consequence)
{
    fprintf(stderr, "kvcli: %s: ", b->cli->argv[1]);
    if (rc == KV_E_MALFORMED)
        fprintf(stderr, "line %llu: ", (unsigned long long)b->records.number);
    fprintf(stderr, "%s. %s\n", rc == KV_E_NO_MEMORY ? kv_error_text(rc) : b->records.problem, consequence);
}

static void summary(struct bulk *b)
{
    if (stop_signal())
        fprintf(stderr, "kvcli: interrupted after line %llu; later lines were not read\n",
                (unsigned long long)b->records.line);
    if (b->refused)
        report_refusal(b, b->refused, "The rest of the input was not read");
    report_format(b);
    if (b->doubled)
        (void)fprintf(stderr, "kvcli: warning: --prefix was put before %llu %s that already began with it\n",
                      (unsigned long long)b->doubled, human_word(b->doubled, "key", "keys"));
    if (b->flattened)
        fprintf(stderr, "kvcli: warning: %llu %s, because the file has only a plain value\n",
                (unsigned long long)b->flattened,
                human_word(b->flattened, "key has lost its type", "keys have lost their types"));
    if (b->expired && !b->cli->json)
        fprintf(stderr, "kvcli: %llu expired %s skipped\n", (unsigned long long)b->expired,
                human_word(b->expired, "key was", "keys were"));
    if (b->overridden && !b->cli->json)
        fprintf(stderr, "kvcli: %llu %s not counted, because the file sets the same key again\n",
                (unsigned long long)b->overridden, human_word(b->overridden, "record was", "records were"));
    b->done -= b->overridden;
    spared_report(b->spared);
    double took = (double)uv_hrtime() / 1e9 - b->begun;
    double rate = (double)b->done / (took + 1e-9);
    if (b->cli->json) {
        bool truncated = b->records.exports.truncated;
        json_t *unordered = bulk_is_load(b) ? json_integer((json_int_t)b->unordered) : NULL;
        json_t *spared = bulk_is_load(b) ? json_integer((json_int_t)b->spared) : NULL;
        json_print(json_pack("{s:s, s:I, s:I, s:I, s:f, s:I, s:o*, s:o*, s:o*}", "status",
                             b->bad + b->missing || b->refused || truncated ? "failed" : "ok", b->verb,
                             (json_int_t)(b->done - b->bad - b->missing - b->expired - b->spared), "failed",
                             (json_int_t)b->bad, "missing", (json_int_t)b->missing, "seconds", took,
                             "expired", (json_int_t)b->expired, "unordered", unordered, "complete",
                             truncated ? json_false() : NULL, "spared", spared));
    } else if (bulk_is_load(b)) {
        printf("%llu loaded, %llu failed, %.1f s, %.0f/s\n",
               (unsigned long long)(b->done - b->bad - b->expired - b->spared), (unsigned long long)b->bad,
               took, rate);
    } else {
        printf("%llu equal, %llu different or failed, %llu missing, %.1f s, %.0f/s\n",
               (unsigned long long)(b->done - b->bad - b->missing - b->expired), (unsigned long long)b->bad,
               (unsigned long long)b->missing, took, rate);
    }
}

static FILE *open_input(const char *path, uint64_t *size)
{
    if (strcmp(path, "-") == 0)
        return stdin;
    FILE *f = file_open(path);
    if (!f)
        fprintf(stderr, "kvcli: cannot read %s: %m\n", path);
    else if (fseek(f, 0, SEEK_END) == 0) {
        long end = ftell(f);
        *size = end > 0 ? (uint64_t)end : 0;
        rewind(f);
    }
    return f;
}

static bool is_same_file(FILE *f, const char *path)
{
    struct stat a, b;
    return fstat(fileno(f), &a) == 0 && S_ISREG(a.st_mode) && stat(path, &b) == 0 && a.st_dev == b.st_dev &&
           a.st_ino == b.st_ino;
}

/* Opens what is read and, in its format, what failed is written to. EXIT_OK, or after a message another
 * status. */
static int begin(struct bulk *b, FILE *f)
{
    struct cli *cli = b->cli;
    enum record_format format = FORMAT_TEXT;
    if (!cli_option_key(cli, OPT_PREFIX, cli->prefix, &b->prefix) ||
        !cli_option_key(cli, OPT_WITHIN, cli->within, &b->prefix))
        return EXIT_USAGE;
    if (cli->format && !records_format(cli->format, &format))
        return cli_usage(cli, "--format '%s': expected " RECORD_FORMATS, cli->format);
    int rc = records_init(&b->records, f, cli->argv[1], format, cli->encoding);
    if (rc != KV_OK) {
        if (rc == KV_E_IO)
            records_refuse(&b->records, strerror(errno));
        report_refusal(b, rc, "Nothing was done");
        return EXIT_USAGE;
    }
    if (cli->failed && is_same_file(f, cli->failed))
        return cli_usage(cli, "--failed %s would overwrite the input; name another file", cli->failed);
    if (cli->failed && !(b->failed = fopen(cli->failed, "wb"))) {
        fprintf(stderr, "kvcli: cannot write %s: %m\n", cli->failed);
        return EXIT_USAGE;
    }
    b->kv = cli_kv(cli);
    if (!b->kv)
        return EXIT_USAGE;
    (void)cli_cluster_ms(cli); /* apply_ttl needs the cluster's clock, and cannot wait for it in a callback */
    return EXIT_OK;
}

static int bulk_status(const struct bulk *b)
{
    if (b->refused)
        return b->refused == KV_E_MALFORMED ? EXIT_USAGE : EXIT_REFUSED;
    if (b->missing || (b->bad > b->unavailable && !bulk_is_load(b)))
        return EXIT_NOT_FOUND;
    if (b->unavailable)
        return EXIT_UNAVAILABLE;
    return b->bad ? EXIT_REFUSED : b->records.exports.truncated ? EXIT_UNAVAILABLE : EXIT_OK;
}

/* The whole file is read before anything is written, even from a pipe. */
static int replace_prefix(struct bulk *b)
{
    struct deployment d;
    deployment_init(&d, buf_bytes(&b->prefix), b->cli->given & OPT_WITHIN);
    int rc, status = EXIT_USAGE;
    while ((rc = records_next(&b->records)) == 1 && (rc = deploy_take(b->cli, &d, &b->records)) == KV_OK)
        ;
    if (rc == KV_E_IO)
        (void)records_refuse(&b->records, strerror(errno));
    if (rc != KV_OK) {
        report_refusal(b, rc, "Nothing was done");
    } else {
        report_format(b);
        status =
            b->records.exports.truncated
                ? cli_fail_status(
                      b->cli, KV_E_UNAVAILABLE,
                      "--replace would delete the keys that the incomplete file lacks; nothing was changed")
                : deploy_run(b->cli, &d, b->records.is_listing);
    }
    deployment_deinit(&d);
    return status;
}

static int bulk_run(struct cli *cli, const char *verb)
{
    struct bulk b = {
        .cli = cli, .verb = verb, .request = cli_request(cli), .begun = (double)uv_hrtime() / 1e9};
    if (is_redis_url(cli->argv[1]))
        return cli_usage(cli,
                         "this command reads a file; to copy the keys of a running Redis, use kvcli import");
    FILE *f = open_input(cli->argv[1], &b.size);
    if (!f)
        return EXIT_USAGE;
    int status = begin(&b, f);
    if (status == EXIT_OK && cli->given & OPT_REPLACE) {
        status = replace_prefix(&b);
    } else if (status == EXIT_OK) {
        if (b.size > 0) /* a pipe may make it wait for any time */
            stop_hold();
        b.progress.shown = isatty(STDERR_FILENO) && b.size > 0 && !cli->json;
        b.reading = true;
        bulk_pump(&b);
        while (b.in_flight > 0)
            paged_wait(cli, &b.progress);
        map_each(&b.findings, report_finding, &b);
        cli_progress_clear(&b.progress);
        summary(&b);
        status = bulk_status(&b);
    }
    bool lost = b.failed && ferror(b.failed);
    if (b.failed && (fclose(b.failed) != 0 || lost)) {
        fprintf(stderr, "kvcli: %s: not all failed records could be written: %m\n", cli->failed);
        status = EXIT_REFUSED;
    }
    records_deinit(&b.records);
    map_deinit(&b.loading);
    pieces_deinit(&b.pieces);
    map_deinit_freeing(&b.findings);
    if (f != stdin)
        fclose(f);
    buf_deinit(&b.text);
    buf_deinit(&b.prefix);
    buf_deinit(&b.key);
    cli_end_stopped();
    return status;
}

int cmd_load(struct cli *cli)
{
    return deploy_check_options(cli) ? bulk_run(cli, "loaded") : EXIT_USAGE;
}

int cmd_check(struct cli *cli)
{
    return bulk_run(cli, "equal");
}
