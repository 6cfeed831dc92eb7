/* pack and unpack: between the file that an operator carries (invitation_text.h) and a directory of credentials. */
#include <stdio.h>

#include "cmd/kvcerts/invitation_text.h"
#include "model/access/exchange.h"
#include "net/ca/ca.h"
#include "net/tls/settings.h"
#include "net/tls/whole_file.h"

#define INVITATION_MAX_BYTES 4000000u
#define CHECKSUM_DIGITS      32
#define LAST_LINE            "[end]\n"

static const char *checksum_of(const char *content)
{
    char digits[CA_DIGEST_DIGITS + 1];
    if (!ca_digest(bytes_str(content), digits))
        die("cannot compute a checksum: %s", ca_error());
    return text("%.*s", CHECKSUM_DIGITS, digits);
}

/* The arguments are the directory that `invite` has written, and the settings. */
int cmd_pack(const struct options *o)
{
    const char *whole = "format = 2\n";
    for (int i = 1; i < o->word_count; i++)
        whole = text("%s%s\n", whole, o->words[i]);
    for (const char *files = INVITATION_FILES_2; *files; files = words_rest(files))
        whole = text("%s[%s]\n%s\n", whole, words_first(files),
                     read_file(text("%s/%s", o->words[0], words_first(files))));
    struct invitation_text t = invitation_unwrap(text("%s" LAST_LINE, whole));
    if (t.problem)
        die("no invitation was written, because authority.pem is damaged: %s", t.problem);
    printf("%.*s# checksum %s\n" LAST_LINE, (int)(strlen(t.content) - strlen(LAST_LINE)), t.content,
           checksum_of(t.content));
    return 0;
}

/* ---- unpack ---- */

struct invitation {
    const char *path;
    struct invitation_text text;
    bool has_machine_keys; /* Format 1. */
};

[[noreturn]] static void damaged(const struct invitation *i, const char *problem)
{
    die("%s is damaged: %s. Copy the file again, or write a new one with 'gureum invite'", i->path, problem);
}

static struct invitation read_invitation(const char *path)
{
    struct buf file = {0};
    int error = whole_file_read(path, INVITATION_MAX_BYTES, &file);
    size_t len = file.len;
    const char *received = text_from(&file);
    if (error)
        die("cannot read the file %s: %s", path, strerror(error));
    if (strlen(received) != len)
        die("%s is not UTF-8, because it has NUL bytes; save it as UTF-8", path);
    struct invitation i = {path, invitation_unwrap(received), false};
    const char *format = text_of(settings_find(i.text.content, "format"));
    if (*format && !words_have("1 2", format))
        die("%s was written by a newer release of Gureum; upgrade this machine", path);
    if (i.text.problem)
        damaged(&i, i.text.problem);
    if (!*format && strstr(received, "format =3D"))
        die("%s is the source text of a mail (quoted-printable); save the attachment, or the text as your "
            "mail program shows it",
            path);
    if (!*format && strstr(received, "format = ") && strstr(received, " cluster = "))
        damaged(&i, "its line breaks were removed; send it as an attachment");
    if (!*format)
        die("%s is not an invitation; 'gureum invite' on the first machine writes one", path);
    i.has_machine_keys = strcmp(format, "1") == 0;
    return i;
}

static struct bytes section(const struct invitation *i, const char *file)
{
    const char *heading = text("\n[%s]\n", file), *begin = strstr(i->text.content, heading);
    if (!begin)
        damaged(i, text("%s is missing", file));
    begin += strlen(heading);
    return bytes_of(begin, (size_t)(strstr(begin - 1, "\n[") + 1 - begin));
}

static struct certificate checked_pair(const struct invitation *i, const char *prefix)
{
    struct certificate c;
    const char *name = text("%scert.pem", prefix), *key = text("%skey.pem", prefix);
    if (!certificate_read(section(i, name), &c) ||
        !certificate_is_by(section(i, name), section(i, "authority.pem")))
        damaged(i, text("%s does not match its authority", name));
    if (!certificate_has_key(section(i, name), section(i, key)))
        damaged(i, text("%s does not match its certificate", key));
    return c;
}

/* Writes the files into --out, and prints the settings. Further settings describe the certificate that identifies the
 * invitation: the prefix of its files, its serial number, and when it is valid. */
int cmd_unpack(const struct options *o)
{
    if (!o->out)
        wrong("unpack needs --out");
    struct invitation i = read_invitation(o->words[0]);
    const char *name = text_of(settings_find(i.text.content, "name")),
               *prefix = i.has_machine_keys ? "node-" : "";
    struct certificate c = checked_pair(&i, prefix);
    if (i.has_machine_keys)
        (void)checked_pair(&i, "gate-");
    if (!crl_is_by(section(&i, "crl.pem"), section(&i, "authority.pem")))
        damaged(&i, "its revocation list does not match its authority");
    if (strcmp(c.who.name, text("%s%s", name, i.has_machine_keys ? "" : INVITATION_SUFFIX)) != 0)
        damaged(&i, text("its certificate was not issued to %s", name));
    if (*i.text.checksum && strncasecmp(i.text.checksum, checksum_of(i.text.content), CHECKSUM_DIGITS) != 0)
        damaged(&i, "its content does not match its checksum");
    for (const char *files = i.has_machine_keys ? INVITATION_FILES_1 : INVITATION_FILES_2; *files;
         files = words_rest(files))
        write_file(text("%s/%s", o->out, words_first(files)), text_of(section(&i, words_first(files))), 0600);
    printf("%.*sprefix = %s\nserial = %s\nbegin = %lld\nend = %lld\n",
           (int)(strstr(i.text.content, "\n[") + 1 - i.text.content), i.text.content, prefix, c.serial,
           (long long)c.begin_s, (long long)c.end_s);
    return 0;
}
