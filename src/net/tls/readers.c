#include "net/tls/readers.h"

#include <endian.h>
#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define TEXT_BYTES 4096u /* of an entry of /etc/passwd or /etc/group */
#define LIST_BYTES 4096u /* 500 entries */

/* An access list as the kernel gives it: a version, then these, little-endian. */
struct entry {
    uint16_t tag, perm;
    uint32_t id;
};
enum { LIST_HEAD = 4, TAG_USER = 0x02, TAG_OWN_GROUP = 0x04, TAG_GROUP = 0x08 };

struct question {
    uid_t owner;
    char *who;
    size_t size;
};

static bool is_ours(const struct question *q, uid_t user)
{
    return user == 0 || user == q->owner || user == geteuid();
}

static bool other_user(const struct question *q, uid_t user)
{
    if (!is_ours(q, user))
        (void)snprintf(q->who, q->size, "user %u", (unsigned)user);
    return !is_ours(q, user);
}

/* A member by name, or by /etc/passwd. A group that no user is in has only processes that were given it. */
static bool other_in_group(const struct question *q, gid_t group)
{
    char text[TEXT_BYTES];
    struct group g, *found = NULL;
    struct passwd p, *user = NULL;
    bool other =
        getgrgid_r(group, &g, text, sizeof text, &found) == ERANGE; /* more than fit are others, too */
    for (char **name = found ? found->gr_mem : NULL; name && *name && !other; name++) {
        char more[TEXT_BYTES];
        other = getpwnam_r(*name, &p, more, sizeof more, &user) == 0 && user && !is_ours(q, p.pw_uid);
    }
    FILE *f = other ? NULL : fopen("/etc/passwd", "re");
    while (f && !other && fgetpwent_r(f, &p, text, sizeof text, &user) == 0)
        other = p.pw_gid == group && !is_ours(q, p.pw_uid);
    if (f)
        fclose(f);
    if (other)
        (void)snprintf(q->who, q->size, "group %u", (unsigned)group);
    return other;
}

static struct entry entry_at(const uint8_t *list, size_t at)
{
    struct entry e;
    memcpy(&e, list + at, sizeof e);
    return (struct entry){.tag = le16toh(e.tag), .perm = le16toh(e.perm), .id = le32toh(e.id)};
}

/* With a list, the mode's bits for the group are a mask over all but the owner and the rest of the world. */
static bool other_in_list(const struct question *q, gid_t group, unsigned mask, const uint8_t *list,
                          size_t size)
{
    bool other = false;
    for (size_t at = LIST_HEAD; at + sizeof(struct entry) <= size && !other; at += sizeof(struct entry)) {
        struct entry e = entry_at(list, at);
        if (!(e.perm & mask))
            continue;
        other = (e.tag == TAG_USER && other_user(q, e.id)) ||
                (e.tag == TAG_GROUP && other_in_group(q, e.id)) ||
                (e.tag == TAG_OWN_GROUP && other_in_group(q, group));
    }
    return other;
}

int readers_others(const char *path, char *who, size_t size)
{
    struct stat s;
    uint8_t list[LIST_BYTES];
    if (stat(path, &s) != 0)
        return -1;
    struct question q = {.owner = s.st_uid, .who = who, .size = size};
    (void)snprintf(who, size, "all users");
    if (s.st_mode & S_IRWXO)
        return 1;
    unsigned mask = s.st_mode >> 3 & 7;
    if (mask == 0)
        return 0;
    ssize_t len = getxattr(path, "system.posix_acl_access", list, sizeof list);
    if (len >= 0)
        return other_in_list(&q, s.st_gid, mask, list, (size_t)len);
    return errno == ERANGE || other_in_group(&q, s.st_gid);
}
