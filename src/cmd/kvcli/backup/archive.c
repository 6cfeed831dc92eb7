#include "cmd/kvcli/backup/archive.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/hash.h"
#include "kv_error.h"

#define MAGIC_STEM    "gureum backup "
#define MAGIC_PLAIN   MAGIC_STEM "1\n"
#define MAGIC_STATES  MAGIC_STEM "2\n"
#define DRAFT         "part.tmp"
#define KIND_SHIFT    24
#define NAME_BYTES    32
#define FILE_MAX      UINT32_MAX /* A part that is nearly full may get a collection of the largest size. */
#define PAGED_LIST    UINT32_MAX
#define CHECKSUM_SIZE 8u
#define TRAILER_SIZE  2u

void archive_part_deinit(struct archive_part *p)
{
    buf_deinit(&p->from.key);
    buf_deinit(&p->to.key);
    buf_deinit(&p->rows);
    buf_deinit(&p->paged_offsets);
    buf_deinit(&p->file);
}

int archive_add(struct archive_part *p, const struct archive_row *row)
{
    int rc = buf_reserve(&p->rows, 16 + row->key.len + row->value.len);
    if (rc == KV_OK && row->kind == ARCHIVE_PAGED)
        rc = buf_append_be32(&p->paged_offsets, (uint32_t)p->rows.len);
    if (rc != KV_OK)
        return rc;
    buf_append_be32(&p->rows, (uint32_t)(row->kind == ARCHIVE_STATE) << KIND_SHIFT | (uint32_t)row->key.len);
    buf_append_be32(&p->rows, (uint32_t)row->value.len);
    buf_append_be64(&p->rows, row->expires_ms);
    buf_append(&p->rows, row->key);
    buf_append(&p->rows, row->value);
    p->count++;
    p->keys++;
    p->has_states |= row->kind == ARCHIVE_STATE;
    return KV_OK;
}

/* ---- writing ---- */

static void put_place(struct buf *out, const struct archive_place *p)
{
    buf_append_be64(out, p->token);
    buf_append_be32(out, (uint32_t)p->key.len);
    buf_append(out, buf_bytes(&p->key));
}

static int put_part(struct buf *out, const struct archive_part *p)
{
    buf_clear(out);
    int rc = buf_reserve(out, 128 + p->from.key.len + p->to.key.len + p->rows.len + p->paged_offsets.len);
    if (rc != KV_OK)
        return rc;
    buf_append(out, bytes_str(p->has_states ? MAGIC_STATES : MAGIC_PLAIN));
    buf_append_be32(out, p->number);
    buf_append_be32(out, p->last && p->coverage != COVERAGE_GAPS ? 1 + (uint32_t)p->consistency : 0);
    buf_append_be64(out, p->begun_ms);
    buf_append_be64(out, p->keys);
    put_place(out, &p->from);
    put_place(out, &p->to);
    buf_append_be32(out, p->count);
    buf_append(out, buf_bytes(&p->rows));
    if (p->coverage != COVERAGE_ALL) {
        buf_append_byte(out, (uint8_t)p->coverage);
        buf_append_byte(out, p->last);
    } else if (p->paged_offsets.len) {
        buf_append_be32(out, PAGED_LIST);
        buf_append(out, buf_bytes(&p->paged_offsets));
    }
    return buf_append_be64(out, hash64(buf_bytes(out)));
}

static void name_part(uint32_t number, char out[NAME_BYTES])
{
    snprintf(out, NAME_BYTES, "part-%06u", number);
}

static bool write_all(int fd, struct bytes b)
{
    while (b.len > 0) {
        ssize_t n = write(fd, b.data, b.len);
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            return false;
        b = bytes_of(b.data + n, b.len - (size_t)n);
    }
    return true;
}

int archive_write(int dir, struct archive_part *p)
{
    char name[NAME_BYTES];
    int rc = put_part(&p->file, p);
    if (rc != KV_OK || p->file.len > FILE_MAX)
        return rc ? rc : KV_E_TOO_LARGE;
    int fd = openat(dir, DRAFT, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0)
        return KV_E_IO;
    bool written = write_all(fd, buf_bytes(&p->file)) && fsync(fd) == 0;
    int error = errno;
    if (close(fd) != 0 && written) {
        written = false;
        error = errno;
    }
    name_part(p->number, name);
    if (!written) {
        unlinkat(dir, DRAFT, 0);
        errno = error;
        return KV_E_IO;
    }
    if (renameat(dir, DRAFT, dir, name) != 0 || fsync(dir) != 0)
        return KV_E_IO;
    p->number++;
    p->count = 0;
    p->has_states = false;
    p->rows.len = p->paged_offsets.len = 0;
    p->from.token = p->to.token;
    return buf_set(&p->from.key, buf_bytes(&p->to.key));
}

int archive_open_spool(int dir)
{
    int fd = openat(dir, DRAFT, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0 || unlinkat(dir, DRAFT, 0) == 0)
        return fd;
    close(fd);
    return -1;
}

int archive_remove(int dir, uint32_t last)
{
    char name[NAME_BYTES];
    for (; last > 0; last--) {
        name_part(last, name);
        if (unlinkat(dir, name, 0) != 0)
            return KV_E_IO;
    }
    return KV_OK;
}

/* ---- reading ---- */

static int take_place(struct bytes *in, struct archive_place *out)
{
    uint32_t len;
    struct bytes key;
    int rc = bytes_take_be64(in, &out->token);
    rc = rc ? rc : bytes_take_be32(in, &len);
    rc = rc ? rc : bytes_take(in, len, &key);
    return rc ? rc : buf_set(&out->key, key);
}

/* Writes the kind into each listed row, where archive_next finds it. */
static void take_paged_list(struct archive_part *p, struct bytes list)
{
    uint8_t *rows = p->file.data + (p->left.data - p->file.data);
    uint32_t mark, offset;
    if (bytes_take_be32(&list, &mark) != KV_OK || mark != PAGED_LIST)
        return;
    p->left.len -= sizeof mark + list.len;
    while (bytes_take_be32(&list, &offset) == KV_OK && offset < p->left.len)
        rows[offset] = ARCHIVE_PAGED;
}

static void take_trailer(struct archive_part *p)
{
    struct archive_part end = {.left = p->left};
    struct archive_row row;
    for (uint32_t i = 0; i < p->count && archive_next(&end, &row);)
        i++;
    p->coverage = COVERAGE_ALL;
    take_paged_list(p, end.left);
    if (end.left.len != TRAILER_SIZE)
        return;
    p->coverage = end.left.data[0] == COVERAGE_LIVE_NODES ? COVERAGE_LIVE_NODES : COVERAGE_GAPS;
    p->last = end.left.data[1];
    p->consistency = INCONSISTENT_DEGRADED;
    p->left.len -= TRAILER_SIZE;
}

static int take_part(struct bytes in, struct archive_part *p)
{
    struct bytes magic;
    uint32_t last = 0;
    int rc = bytes_take(&in, strlen(MAGIC_PLAIN), &magic);
    if (rc != KV_OK || !bytes_starts_with(magic, bytes_str(MAGIC_STEM)))
        return KV_E_CORRUPT;
    if (!bytes_eq(magic, bytes_str(MAGIC_PLAIN)) && !bytes_eq(magic, bytes_str(MAGIC_STATES)))
        return KV_E_VERSION;
    rc = bytes_take_be32(&in, &p->number);
    rc = rc ? rc : bytes_take_be32(&in, &last);
    rc = rc ? rc : bytes_take_be64(&in, &p->begun_ms);
    rc = rc ? rc : bytes_take_be64(&in, &p->keys);
    rc = rc ? rc : take_place(&in, &p->from);
    rc = rc ? rc : take_place(&in, &p->to);
    rc = rc ? rc : bytes_take_be32(&in, &p->count);
    p->last = last;
    p->consistency = last ? (enum consistency)(last - 1) : CONSISTENCY_UNRECORDED;
    p->left = in;
    if (rc == KV_OK)
        take_trailer(p);
    return rc == KV_E_MALFORMED ? KV_E_CORRUPT : rc;
}

static int read_file(int dir, const char *name, struct buf *out)
{
    struct stat s;
    int fd = openat(dir, name, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT ? KV_E_NOT_FOUND : KV_E_IO;
    buf_clear(out);
    int rc = fstat(fd, &s) != 0                                         ? KV_E_IO
             : s.st_size < (off_t)CHECKSUM_SIZE || s.st_size > FILE_MAX ? KV_E_CORRUPT
                                                                        : buf_reserve(out, (size_t)s.st_size);
    while (rc == KV_OK && out->len < (size_t)s.st_size) {
        ssize_t n = read(fd, out->data + out->len, (size_t)s.st_size - out->len);
        if (n > 0)
            out->len += (size_t)n;
        else if (n == 0 || errno != EINTR)
            rc = n == 0 ? KV_E_CORRUPT : KV_E_IO;
    }
    int error = errno;
    close(fd);
    errno = error;
    return rc;
}

int archive_read(int dir, uint32_t number, struct archive_part *p)
{
    char name[NAME_BYTES];
    name_part(number, name);
    int rc = read_file(dir, name, &p->file);
    if (rc != KV_OK)
        return rc;
    struct bytes body = bytes_of(p->file.data, p->file.len - CHECKSUM_SIZE);
    if (hash64(body) != be64_get(body.data + body.len))
        return KV_E_CORRUPT;
    rc = take_part(body, p);
    return rc == KV_OK && p->number != number ? KV_E_CORRUPT : rc;
}

bool archive_next(struct archive_part *p, struct archive_row *row)
{
    uint32_t kind_and_key_len, value_len;
    if (bytes_take_be32(&p->left, &kind_and_key_len) != KV_OK)
        return false;
    uint32_t key_len = kind_and_key_len & ((1u << KIND_SHIFT) - 1);
    row->kind = (enum archive_kind)(kind_and_key_len >> KIND_SHIFT);
    return bytes_take_be32(&p->left, &value_len) == KV_OK &&
           bytes_take_be64(&p->left, &row->expires_ms) == KV_OK &&
           bytes_take(&p->left, key_len, &row->key) == KV_OK &&
           bytes_take(&p->left, value_len, &row->value) == KV_OK;
}

int archive_last(int dir, uint32_t *number, bool *other)
{
    int fd = openat(dir, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *d = fd < 0 ? NULL : fdopendir(fd);
    *number = 0;
    *other = false;
    if (!d)
        return KV_E_IO;
    for (struct dirent *e; (e = readdir(d)) != NULL;) {
        uint32_t n = 0;
        char again[NAME_BYTES] = "";
        if (sscanf(e->d_name, "part-%u", &n) == 1)
            name_part(n, again);
        if (n > 0 && strcmp(again, e->d_name) == 0)
            *number = n > *number ? n : *number;
        else if (strcmp(e->d_name, DRAFT) != 0 && strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0)
            *other = true;
    }
    closedir(d);
    return KV_OK;
}

bool archive_follows(const struct archive_part *p, const struct archive_part *next)
{
    return p->begun_ms == next->begun_ms && p->to.token == next->from.token &&
           bytes_eq(buf_bytes(&p->to.key), buf_bytes(&next->from.key));
}
