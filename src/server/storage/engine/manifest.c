/* See manifest.h. The MANIFEST has the format of a log (log.h). Each record is an edit: a series of fields, of which each begins
 * with a tag. Only two names can precede the numbers that matter here, so the rest of an edit need not be understood. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/mutant.h"
#include "base/number.h"
#include "server/storage/engine/crc32c.h"
#include "server/storage/engine/engine.h"

#define NAME_PREFIX     "MANIFEST-"
#define FILE_NAME_BYTES 32U
#define EDIT_HEAD_BYTES 160U /* Two names and six numbers, with their tags. */

enum tag {
    TAG_COMPARATOR = 1,
    TAG_LOG = 2,
    TAG_NEXT_FILE = 3,
    TAG_SEQUENCE = 4,
    TAG_DELETED_TABLE = 6,
    TAG_PREVIOUS_LOG = 9,
    TAG_OLDEST_LOG = 10,
    TAG_FAMILY = 200,
    TAG_LAST_FAMILY = 203,
    TAG_IDENTITY = 8193,
};

/* ---- Edits */

static bool take_varint(struct bytes *in, uint64_t *out)
{
    *out = 0;
    for (size_t i = 0; i < in->len && 7 * i < 64; i++) {
        *out |= (uint64_t)(in->data[i] & 0x7fU) << 7 * i;
        if (in->data[i] < 0x80U) {
            *in = bytes_of(in->data + i + 1, in->len - i - 1);
            return true;
        }
    }
    return false;
}

/* The edit that creates a column family also names a log, but syncs none. It lacks TAG_PREVIOUS_LOG. */
static void apply_edit(struct manifest *m, struct bytes head)
{
    uint64_t tag, value, log = 0, flushed_log = 0;
    while (take_varint(&head, &tag) && take_varint(&head, &value)) {
        switch (tag) {
        case TAG_LOG: log = value; break;
        case TAG_PREVIOUS_LOG:
            flushed_log = log;
            m->flushed_log = max_u64(m->flushed_log, log);
            break;
        case TAG_OLDEST_LOG: m->oldest_log = max_u64(m->oldest_log, value); break;
        case TAG_NEXT_FILE: m->next_file = max_u64(m->next_file, value); break;
        case TAG_SEQUENCE: m->sequence = max_u64(m->sequence, value); break;
        case TAG_COMPARATOR:
        case TAG_IDENTITY:
            if (value > head.len)
                return;
            head = bytes_of(head.data + value, head.len - value);
            break;
        case TAG_LAST_FAMILY: break;
        default: return;
        }
    }
    /* The edit moves the default family to a new log without a table. That marks a start if the MANIFEST was created for it, in
     * which case RocksDB has numbered no later file. */
    if (flushed_log && m->next_file <= m->end.number + 1)
        m->run = (struct manifest_run){flushed_log, m->next_file};
}

/* ---- Records */

struct reader {
    FILE *file;
    uint64_t at;
    struct crc32c crc;
    uint8_t fragment[LOG_BLOCK_BYTES];
    size_t length; /* Of the fragment's payload. */
};

/* A crash during an append leaves a short fragment or zeros, which RocksDB ignores too. */
enum fragment { FRAGMENT_INTACT, FRAGMENT_END, FRAGMENT_DAMAGED };

static bool read_bytes(struct reader *r, uint8_t *to, size_t count)
{
    r->at += count;
    return fread(to, 1, count, r->file) == count;
}

static enum fragment read_fragment(struct reader *r)
{
    size_t padding = LOG_BLOCK_BYTES - r->at % LOG_BLOCK_BYTES;
    if (padding < LOG_HEADER_BYTES && !read_bytes(r, r->fragment, padding))
        return FRAGMENT_END;
    if (!read_bytes(r, r->fragment, LOG_HEADER_BYTES))
        return FRAGMENT_END;
    r->length = (size_t)little_endian(r->fragment + LOG_LENGTH_AT, 2);
    if (r->fragment[LOG_TYPE_AT] == 0 || r->length > sizeof r->fragment - LOG_HEADER_BYTES ||
        !read_bytes(r, r->fragment + LOG_HEADER_BYTES, r->length))
        return FRAGMENT_END;
    return log_fragment_is_intact(&r->crc, r->fragment, r->length) ? FRAGMENT_INTACT : FRAGMENT_DAMAGED;
}

/* Continues at `m->end`. Returns errno, which is EBADMSG for a wrong checksum. */
static int read_edits(FILE *file, struct manifest *m)
{
    struct reader r = {.file = file, .at = m->end.bytes};
    uint8_t head[EDIT_HEAD_BYTES];
    size_t head_len = 0;
    enum fragment found;
    if (fseeko(file, (off_t)r.at, SEEK_SET) != 0)
        return errno;
    crc32c_init(&r.crc);
    while ((found = read_fragment(&r)) == FRAGMENT_INTACT) {
        size_t len = (size_t)min_u64(r.length, sizeof head - head_len);
        memcpy(head + head_len, r.fragment + LOG_HEADER_BYTES, len);
        head_len += len;
        if (r.fragment[LOG_TYPE_AT] == LOG_FULL || r.fragment[LOG_TYPE_AT] == LOG_LAST) {
            apply_edit(m, bytes_of(head, head_len));
            m->end.bytes = r.at;
            head_len = 0;
        }
    }
    if (ferror(file))
        return EIO;
    return found == FRAGMENT_DAMAGED ? EBADMSG : 0;
}

/* ---- Files */

static FILE *open_in(const char *dir, const char *name, const char *mode)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/%s", dir, name);
    return fopen(path, mode);
}

static FILE *open_file(const struct store *s, const char *name)
{
    return open_in(s->dir, name, "re");
}

static const char *name_of(struct manifest_end end, char name[FILE_NAME_BYTES])
{
    (void)snprintf(name, FILE_NAME_BYTES, NAME_PREFIX "%06llu", (unsigned long long)end.number);
    return name;
}

/* Reads the MANIFEST's name and number from the file CURRENT. Returns errno, which is EBADMSG if that file names none. */
static int read_current(const struct store *s, char name[FILE_NAME_BYTES], uint64_t *number)
{
    FILE *file = open_file(s, "CURRENT");
    if (!file)
        return errno;
    size_t len = fread(name, 1, FILE_NAME_BYTES - 1, file);
    int failed = ferror(file) ? EIO : 0;
    (void)fclose(file);
    name[len] = '\0';
    char *end = name;
    if (bytes_starts_with(bytes_str(name), bytes_str(NAME_PREFIX)))
        *number = strtoull(name + strlen(NAME_PREFIX), &end, 10);
    if (failed || end == name || strcmp(end, "\n") != 0)
        return failed ? failed : EBADMSG;
    *end = '\0';
    return 0;
}

static int check_file(struct store *s, const char *name, char error[STORE_ERROR_MAX])
{
    char detail[STORE_ERROR_MAX / 2];
    FILE *file = open_file(s, name);
    int failed = file ? read_edits(file, &s->manifest) : errno;
    if (file)
        (void)fclose(file);
    if (failed == ENOENT) {
        (void)snprintf(detail, sizeof detail, "the file CURRENT names %s, which is missing", name);
        return damage_refusal(error, s->dir, detail);
    }
    if (failed && failed != EBADMSG)
        return errno_refusal(error, "cannot read the MANIFEST of the store in", s->dir, failed);
    struct manifest_end synced = synced_manifest_end(s->dir);
    bool is_short = synced.number == s->manifest.end.number && synced.bytes > s->manifest.end.bytes;
    MUTANT(manifest_may_be_short, is_short = false);
    if (!failed && !is_short)
        return KV_OK;
    (void)snprintf(detail, sizeof detail,
                   "the file %s, which lists the tables, is cut or damaged from byte %llu on", name,
                   (unsigned long long)s->manifest.end.bytes);
    return damage_refusal(error, s->dir, detail);
}

int manifest_check(struct store *s, char error[STORE_ERROR_MAX])
{
    char name[FILE_NAME_BYTES];
    s->manifest = (struct manifest){0};
    int failed = read_current(s, name, &s->manifest.end.number);
    if (failed == ENOENT) /* The store is new, as dir_check has found. */
        return KV_OK;
    if (failed == EBADMSG)
        return damage_refusal(error, s->dir, "the file CURRENT is damaged");
    if (failed)
        return errno_refusal(error, "cannot read the file CURRENT of the store in", s->dir, failed);
    return check_file(s, name, error);
}

int manifest_read_newest(const char *dir, struct manifest *out)
{
    char name[FILE_NAME_BYTES];
    *out = (struct manifest){0};
    DIR *d = opendir(dir);
    if (!d)
        return errno;
    for (const struct dirent *e = readdir(d); e; e = readdir(d)) {
        if (!bytes_starts_with(bytes_str(e->d_name), bytes_str(NAME_PREFIX)))
            continue;
        struct manifest_end end = {.number = strtoull(e->d_name + strlen(NAME_PREFIX), NULL, 10)};
        if (end.number > out->end.number && strcmp(e->d_name, name_of(end, name)) == 0)
            out->end = end;
    }
    closedir(d);
    if (!out->end.number)
        return 0;
    FILE *file = open_in(dir, name_of(out->end, name), "re");
    if (!file)
        return errno;
    int failed = read_edits(file, out);
    (void)fclose(file);
    return failed == EBADMSG ? 0 : failed;
}

/* Another thread of RocksDB may not have synced its last edit yet, and the record must never be ahead of the disk. */
bool manifest_follow(struct store *s)
{
    char name[FILE_NAME_BYTES];
    uint64_t number = 0;
    FILE *file = s->db && !s->refused && read_current(s, name, &number) == 0 ? open_file(s, name) : NULL;
    if (!file)
        return false;
    struct manifest m =
        number == s->manifest.end.number ? s->manifest : (struct manifest){.end.number = number};
    uint64_t known_bytes = m.end.bytes;
    bool is_known = read_edits(file, &m) == 0 && (m.end.bytes == known_bytes || fdatasync(fileno(file)) == 0);
    (void)fclose(file);
    if (is_known && m.end.bytes > known_bytes) {
        s->manifest = m;
        synced_record_manifest(s);
    }
    return is_known;
}

/* ---- Copies */

/* Returns errno, also that of an earlier write. */
static int close_written(FILE *file)
{
    int failed = ferror(file) ? errno : 0;
    return fclose(file) != 0 ? errno : failed;
}

static int copy_bytes(FILE *from, FILE *to, uint64_t count)
{
    uint8_t block[LOG_BLOCK_BYTES];
    for (size_t len; (len = (size_t)min_u64(count, sizeof block)) > 0; count -= len)
        if (fread(block, 1, len, from) != len || fwrite(block, 1, len, to) != len)
            return feof(from) ? EIO : errno;
    return 0;
}

int manifest_copy(struct store *s, const char *dir, struct manifest_end *end)
{
    char name[FILE_NAME_BYTES];
    errno = EIO;
    if (!manifest_follow(s))
        return errno;
    *end = s->manifest.end;
    FILE *from = open_file(s, name_of(*end, name)), *to = from ? open_in(dir, name, "we") : NULL;
    int failed = to ? copy_bytes(from, to, end->bytes) : errno;
    if (to && fclose(to) != 0 && !failed)
        failed = errno;
    if (from)
        (void)fclose(from);
    FILE *current = failed ? NULL : open_in(dir, "CURRENT", "we");
    if (!current)
        return failed ? failed : errno;
    (void)fprintf(current, "%s\n", name);
    return close_written(current);
}

static int append_varint(struct buf *out, uint64_t value)
{
    for (; value >= 0x80U; value >>= 7U)
        if (buf_append_byte(out, (uint8_t)(value | 0x80U)) != KV_OK)
            return KV_E_NO_MEMORY;
    return buf_append_byte(out, (uint8_t)value);
}

static void write_record(FILE *file, uint64_t at, struct bytes rest)
{
    uint8_t fragment[LOG_BLOCK_BYTES];
    struct crc32c crc;
    crc32c_init(&crc);
    for (bool is_first = true; rest.len;) {
        size_t room = LOG_BLOCK_BYTES - at % LOG_BLOCK_BYTES, size = room;
        memset(fragment, 0, LOG_HEADER_BYTES); /* Zeros fill the end of a block if no header fits there. */
        if (room >= LOG_HEADER_BYTES) {
            size_t len = (size_t)min_u64(rest.len, room - LOG_HEADER_BYTES);
            enum log_type whole = is_first ? LOG_FULL : LOG_LAST, part = is_first ? LOG_FIRST : LOG_MIDDLE;
            fragment[LOG_TYPE_AT] = (uint8_t)(len == rest.len ? whole : part);
            memcpy(fragment + LOG_HEADER_BYTES, rest.data, len);
            uint64_t head = (uint64_t)len << 32U |
                            log_crc_masked(crc32c(&crc, bytes_of(fragment + LOG_TYPE_AT, 1 + len)));
            for (size_t i = 0; i < LOG_TYPE_AT; i++)
                fragment[i] = (uint8_t)(head >> 8 * i);
            rest = bytes_of(rest.data + len, rest.len - len);
            size = LOG_HEADER_BYTES + len;
            is_first = false;
        }
        at += size;
        (void)fwrite(fragment, 1, size, file);
    }
}

static int append_edit(FILE *file, uint64_t at, uint32_t family_id, const struct manifest_table *tables,
                       size_t count)
{
    struct buf edit = {0};
    bool failed = append_varint(&edit, TAG_FAMILY) || append_varint(&edit, family_id);
    for (size_t i = 0; i < count && !failed; i++)
        failed = append_varint(&edit, TAG_DELETED_TABLE) || append_varint(&edit, tables[i].level) ||
                 append_varint(&edit, tables[i].number);
    if (!failed)
        write_record(file, at, buf_bytes(&edit));
    buf_deinit(&edit);
    return failed ? ENOMEM : 0;
}

int manifest_omit(const char *dir, struct manifest_end end, uint32_t family_id,
                  const struct manifest_table *tables, size_t count)
{
    char name[FILE_NAME_BYTES];
    FILE *file = open_in(dir, name_of(end, name), "ae");
    if (!file)
        return errno;
    int failed = ftruncate(fileno(file), (off_t)end.bytes) == 0
                     ? append_edit(file, end.bytes, family_id, tables, count)
                     : errno;
    int closed = close_written(file);
    return failed ? failed : closed;
}
