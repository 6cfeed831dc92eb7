/* A folder of keys: who may read it, until when it is good, what is said when it is no good; and the keys of a connection,
 * which are renewed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <endian.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <time.h>
#include <unistd.h>

#include "kv_error.h"
#include "net/tls/internal.h"
#include "net/tls/readers.h"

#define HOUR_S 3600L

static char folder[] = "/tmp/gureum-keys.XXXXXX";
static X509 *authority;
static EVP_PKEY *authority_key;

static const char *at(const char *name)
{
    static char paths[4][128];
    static unsigned turn;
    char *path = paths[turn++ % 4];
    (void)snprintf(path, sizeof paths[0], "%s/%s", folder, name);
    return path;
}

static void extend(X509 *cert, int what, const char *value)
{
    X509_EXTENSION *e = X509V3_EXT_conf_nid(NULL, NULL, what, value);
    assert_non_null(e);
    X509_add_ext(cert, e, -1);
    X509_EXTENSION_free(e);
}

static X509 *issue(const char *name, EVP_PKEY *key, long begins_s, long ends_s)
{
    X509 *cert = X509_new();
    X509_set_version(cert, 2);
    ASN1_INTEGER_set(X509_get_serialNumber(cert), random());
    X509_gmtime_adj(X509_getm_notBefore(cert), begins_s);
    X509_gmtime_adj(X509_getm_notAfter(cert), ends_s);
    X509_NAME_add_entry_by_txt(X509_get_subject_name(cert), "CN", MBSTRING_ASC, (const uint8_t *)name, -1, -1,
                               0);
    X509_set_issuer_name(cert, X509_get_subject_name(authority ? authority : cert));
    X509_set_pubkey(cert, key);
    if (authority)
        extend(cert, NID_subject_alt_name, "URI:gureum:member");
    else
        extend(cert, NID_basic_constraints, "critical,CA:TRUE");
    assert_true(X509_sign(cert, authority ? authority_key : key, EVP_sha256()) > 0);
    return cert;
}

static void write_key(const char *path, EVP_PKEY *key, const char *passphrase)
{
    FILE *f = fopen(path, "w");
    assert_non_null(f);
    assert_int_equal(PEM_write_PrivateKey(f, key, passphrase ? EVP_aes_256_cbc() : NULL, NULL, 0, NULL,
                                          (void *)(uintptr_t)passphrase),
                     1);
    fclose(f);
    chmod(path, 0600);
}

static void write_cert(const char *path, X509 *cert)
{
    FILE *f = fopen(path, "w");
    assert_non_null(f);
    assert_int_equal(PEM_write_X509(f, cert), 1);
    fclose(f);
}

/* Fills the folder with keys of n1 that are good from then till then. */
static void make_keys(long begins_s, long ends_s)
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *cert = issue("n1", key, begins_s, ends_s);
    write_cert(at("authority.pem"), authority);
    write_cert(at("cert.pem"), cert);
    write_key(at("key.pem"), key, NULL);
    X509_free(cert);
    EVP_PKEY_free(key);
}

static int begin(void **state)
{
    authority_key = EVP_EC_gen("P-256");
    authority = issue("authority", authority_key, -HOUR_S, 1000 * DAY_S);
    return mkdtemp(folder) ? 0 : -1;
}

static int end(void **state)
{
    unlink(at("authority.pem"));
    unlink(at("cert.pem"));
    unlink(at("key.pem"));
    X509_free(authority);
    EVP_PKEY_free(authority_key);
    return rmdir(folder);
}

static void refuses(const char *why)
{
    struct tls_keys *k = NULL;
    char error[TLS_ERROR_MAX] = "";
    assert_int_not_equal(tls_keys_load(folder, &k, error), KV_OK);
    if (!strstr(error, why))
        fail_msg("expected '%s' in: %s", why, error);
}

static void takes(void)
{
    struct tls_keys *k = NULL;
    char error[TLS_ERROR_MAX] = "";
    if (tls_keys_load(folder, &k, error) != KV_OK)
        fail_msg("%s", error);
    tls_keys_free(k);
}

/* ---- who can read it ---- */

struct grant {
    uint16_t tag, perm;
    uint32_t id;
};
enum { OWNER = 1, USER = 2, GROUP_OF_FILE = 4, GROUP = 8, MASK = 16, OTHER = 32, NOBODY = -1 };

/* As systemd makes it: what the owner has, one user or group more, and a mask, which the mode then shows. */
static int grant(const char *path, uint16_t tag, uint32_t id)
{
    struct {
        uint32_t version;
        struct grant all[5];
    } list = {htole32(2),
              {{OWNER, 4, (uint32_t)NOBODY},
               {USER, tag == USER ? 4 : 0, tag == USER ? id : 0},
               {GROUP_OF_FILE, 0, (uint32_t)NOBODY},
               {MASK, 4, (uint32_t)NOBODY},
               {OTHER, 0, (uint32_t)NOBODY}}};
    if (tag == GROUP)
        list.all[1] = list.all[2], list.all[2] = (struct grant){GROUP, 4, id};
    for (int i = 0; i < 5; i++)
        list.all[i] =
            (struct grant){htole16(list.all[i].tag), htole16(list.all[i].perm), htole32(list.all[i].id)};
    return setxattr(path, "system.posix_acl_access", &list, sizeof list, 0);
}

static void what_counts_is_who_can_read(void **state)
{
    const uint32_t stranger = 60123; /* neither a user nor a group that this machine knows */
    struct stat s;
    make_keys(-HOUR_S, DAY_S);
    const char *key = at("key.pem");
    takes();
    chmod(key, 0644);
    refuses("key.pem is readable by other users (all users); run chmod 600");
    chmod(key, 0620);
    if (getuid() == 0) { /* only root can give a file to a group that it is not in */
        assert_int_equal(chown(key, (uid_t)-1, stranger), 0);
        chmod(key, 0440);
        takes();                                       /* Kubernetes' fsGroup: only processes are in it */
        assert_int_equal(chown(key, (uid_t)-1, 1), 0); /* daemon: its user has it as its own */
        refuses("key.pem is readable by other users (group 1)");
        assert_int_equal(chown(key, (uid_t)-1, 0), 0);
    }
    chmod(key, 0400);
    if (grant(key, USER, geteuid()) != 0) {
        print_message("no access lists on this file system: %s\n", folder);
        return;
    }
    assert_int_equal(stat(key, &s), 0);
    assert_int_equal(s.st_mode & 0777, 0440);
    takes(); /* systemd's LoadCredential */
    assert_int_equal(grant(key, USER, stranger), 0);
    refuses("key.pem is readable by other users (user 60123)");
    assert_int_equal(grant(key, GROUP, 1), 0);
    refuses("key.pem is readable by other users (group 1)");
    assert_int_equal(grant(key, GROUP, stranger), 0);
    takes();
    chmod(key, 0600); /* which closes the mask */
    assert_int_equal(grant(key, USER, stranger), 0);
    chmod(key, 0600);
    takes();
}

/* ---- what is said of files that are no good ---- */

static void messages_name_the_cause(void **state)
{
    EVP_PKEY *other = EVP_EC_gen("P-256");
    make_keys(-HOUR_S, DAY_S);
    write_key(at("key.pem"), other, "secret");
    refuses("key.pem has a passphrase");
    write_key(at("key.pem"), other, NULL);
    refuses("key.pem is not the private key of cert.pem: key values mismatch");
    write_key(at("authority.pem"), other, NULL);
    refuses("authority.pem contains no valid certificate");
    unlink(at("cert.pem"));
    refuses("cert.pem: No such file or directory");
    EVP_PKEY_free(other);
    if (getuid() != 0) {
        make_keys(-HOUR_S, DAY_S);
        chmod(at("authority.pem"), 0);
        refuses("authority.pem: Permission denied");
        chmod(at("authority.pem"), 0600);
    }
}

static void a_passphrase_that_comes_later_is_not_asked_for(void **state)
{
    char error[TLS_ERROR_MAX] = "";
    struct tls_keys *k = NULL;
    EVP_PKEY *other = EVP_EC_gen("P-256");
    make_keys(-HOUR_S, DAY_S);
    assert_int_equal(tls_keys_load(folder, &k, error), KV_OK);
    write_key(at("key.pem"), other, "secret");
    assert_int_equal(tls_keys_reload(k, error), KV_E_INVALID);
    assert_non_null(strstr(error, "has a passphrase"));
    assert_string_equal(tls_keys_own(k)->name, "n1");
    tls_keys_free(k);
    EVP_PKEY_free(other);
}

static void the_end_is_told_a_month_ahead(void **state)
{
    char text[TLS_ERROR_MAX] = "";
    struct tls_keys *k = NULL;
    int64_t now = time(NULL);
    make_keys(-HOUR_S, 40 * DAY_S);
    assert_int_equal(tls_keys_load(folder, &k, text), KV_OK);
    assert_in_range(tls_keys_end_s(k), now + 40 * DAY_S - 60, now + 40 * DAY_S + 60);
    assert_false(tls_keys_end_soon(k, now, text));
    assert_true(tls_keys_end_soon(k, now + 20 * DAY_S - 120, text));
    assert_non_null(strstr(text, "cert.pem expires in 20 days, at 2"));
    assert_true(tls_keys_end_soon(k, now + 41 * DAY_S, text));
    assert_non_null(strstr(text, "cert.pem expired at 2"));
    tls_keys_free(k);

    make_keys(-HOUR_S, 2000 * DAY_S); /* longer than its authority */
    assert_int_equal(tls_keys_load(folder, &k, text), KV_OK);
    assert_true(tls_keys_end_soon(k, now + 999 * DAY_S, text));
    assert_non_null(strstr(text, "authority.pem expires in"));
    tls_keys_free(k);
}

/* ---- connections ---- */

struct line {
    struct tls_keys *keys;
    struct tls *ends[2];  /* the one that calls, the one that is called */
    struct buf on_way[2]; /* to each */
    struct buf heard[2];
    int status[2];
};

/* Until neither has anything to say. */
static void carry(struct line *l)
{
    for (bool more = true; more;) {
        more = false;
        for (int to = 0; to < 2; to++) {
            struct buf came = l->on_way[to];
            l->on_way[to] = (struct buf){0};
            if (came.len && l->status[to] == KV_OK) {
                l->status[to] = tls_receive(l->ends[to], buf_bytes(&came), &l->heard[to], &l->on_way[1 - to]);
                more = true;
            }
            buf_deinit(&came);
        }
    }
}

static void connect_ends(struct line *l)
{
    char error[TLS_ERROR_MAX];
    *l = (struct line){0};
    assert_int_equal(tls_keys_load(folder, &l->keys, error), KV_OK);
    l->ends[0] = tls_create(l->keys, false);
    l->ends[1] = tls_create(l->keys, true);
    l->status[0] = tls_receive(l->ends[0], (struct bytes){NULL, 0}, &l->heard[0], &l->on_way[1]);
    carry(l);
}

static void hang_up(struct line *l)
{
    for (int i = 0; i < 2; i++) {
        tls_destroy(l->ends[i]);
        buf_deinit(&l->on_way[i]);
        buf_deinit(&l->heard[i]);
    }
    tls_keys_free(l->keys);
}

static void say(struct line *l, int from, const char *text)
{
    struct bytes said = bytes_str(text);
    buf_clear(&l->heard[1 - from]);
    assert_int_equal(tls_send(l->ends[from], &said, 1, &l->on_way[1 - from]), KV_OK);
    carry(l);
    assert_int_equal(l->status[1 - from], KV_OK);
    assert_true(bytes_eq(buf_bytes(&l->heard[1 - from]), said));
}

static void count_renewals(int sent, int version, int type, const void *data, size_t len, SSL *ssl, void *arg)
{
    (void)version, (void)ssl;
    if (sent && type == SSL3_RT_HANDSHAKE && len && *(const uint8_t *)data == SSL3_MT_KEY_UPDATE)
        ++*(unsigned *)arg;
}

static void keys_are_renewed_before_they_are_worn(void **state)
{
    struct line l;
    unsigned renewed[2] = {0, 0};
    make_keys(-HOUR_S, DAY_S);
    connect_ends(&l);
    assert_true(tls_ready(l.ends[0]) && tls_ready(l.ends[1]));
    for (int i = 0; i < 2; i++) {
        SSL_set_msg_callback(l.ends[i]->ssl, count_renewals);
        SSL_set_msg_callback_arg(l.ends[i]->ssl, &renewed[i]);
    }
    say(&l, 0, "before");
    for (unsigned i = 1; i <= 200; i++) { /* one end counts: that which sends or that which listens */
        l.ends[i % 2]->records = TLS_RENEW_RECORDS - 1;
        say(&l, 0, "one too many for the key");
        say(&l, 1, "an answer");
        say(&l, 0, "and on it goes");
        assert_int_equal(renewed[0], i);
        assert_int_equal(renewed[1], i);
    }
    hang_up(&l);
}

static void both_sides_know_why_a_certificate_is_refused(void **state)
{
    static const struct {
        long begins_s, ends_s;
        const char *here, *there;
    } CASES[] = {
        {HOUR_S, DAY_S, "not yet valid: the peer's certificate is valid from 2",
         "rejected our certificate; it is valid from 2"},
        {-DAY_S, -HOUR_S, "certificate has expired: the peer's certificate was valid until 2",
         "rejected our certificate as expired; it is valid until 2"},
    };
    struct line l;
    for (size_t i = 0; i < sizeof CASES / sizeof *CASES; i++) {
        make_keys(CASES[i].begins_s, CASES[i].ends_s);
        connect_ends(&l);
        assert_int_equal(l.status[0], KV_E_NOT_PERMITTED);
        assert_int_equal(l.status[1], KV_E_NOT_PERMITTED);
        assert_non_null(strstr(tls_why(l.ends[0]), CASES[i].here));
        assert_non_null(strstr(tls_why(l.ends[1]), CASES[i].there));
        hang_up(&l);
    }
}

static void what_is_no_tls_is_called_so(void **state)
{
    static const char REQUEST[] = "GET / HTTP/1.1\r\nHost: x\r\n\r\n",
                      ANSWER[] = "HTTP/1.1 400 Bad Request\r\n\r\n";
    struct line l;
    make_keys(-HOUR_S, DAY_S);
    connect_ends(&l);
    struct tls *called = tls_create(l.keys, true), *calls = tls_create(l.keys, false);
    assert_int_equal(tls_receive(called, bytes_str(REQUEST), &l.heard[0], &l.on_way[0]), KV_E_NOT_PERMITTED);
    assert_string_equal(tls_why(called), "the peer does not use TLS; it sent plain HTTP");
    assert_int_equal(tls_receive(calls, bytes_str(ANSWER), &l.heard[0], &l.on_way[0]), KV_E_NOT_PERMITTED);
    assert_string_equal(tls_why(calls), "the peer does not use TLS");
    tls_destroy(called);
    tls_destroy(calls);
    hang_up(&l);
}

/* ---- revocation ---- */

static char last_log[512];

static void keep_log(enum log_level level, const char *text, void *arg)
{
    (void)snprintf(last_log + strlen(last_log), sizeof last_log - strlen(last_log), "%s", text);
}

static const struct log LOG = {LOG_INFO, keep_log, NULL};

/* Writes a list under the CA's name. The CA has no key usage cRLSign, like those of earlier releases. */
static void write_list(const char *mode, const X509 *revoked, EVP_PKEY *signer, long due_s)
{
    X509_CRL *crl = X509_CRL_new();
    X509_REVOKED *entry = X509_REVOKED_new();
    ASN1_TIME *then = X509_gmtime_adj(NULL, -DAY_S), *due = X509_gmtime_adj(NULL, due_s);
    ASN1_INTEGER *serial = ASN1_INTEGER_dup(X509_get0_serialNumber(revoked));
    X509_REVOKED_set_serialNumber(entry, serial);
    X509_REVOKED_set_revocationDate(entry, then);
    X509_CRL_add0_revoked(crl, entry);
    X509_CRL_set_issuer_name(crl, X509_get_subject_name(authority));
    X509_CRL_set1_lastUpdate(crl, then);
    X509_CRL_set1_nextUpdate(crl, due);
    assert_true(X509_CRL_sign(crl, signer, EVP_sha256()) > 0);
    FILE *f = fopen(at("crl.pem"), mode);
    assert_int_equal(PEM_write_X509_CRL(f, crl), 1);
    fclose(f);
    ASN1_INTEGER_free(serial);
    ASN1_TIME_free(then);
    ASN1_TIME_free(due);
    X509_CRL_free(crl);
    last_log[0] = 0;
}

static void a_revocation_ends_connections_and_is_never_forgotten(void **state)
{
    struct line l, again;
    struct bytes text = bytes_str("secret");
    EVP_PKEY *foreign = EVP_EC_gen("P-256");
    make_keys(-HOUR_S, DAY_S);
    connect_ends(&l);
    const X509 *own = SSL_get_certificate(l.ends[0]->ssl);

    write_list("w", own, foreign, DAY_S);
    assert_false(tls_revocations_poll(l.keys, &LOG));
    assert_non_null(strstr(last_log, "event=crl_rejected"));
    refuses("crl.pem has a revocation list that no CA in authority.pem has signed");
    say(&l, 0, "a forged list revokes nothing");

    write_list("a", own, authority_key, DAY_S);
    assert_true(tls_revocations_poll(l.keys, &LOG));
    assert_true(tls_peer_is_revoked(l.ends[1]));
    assert_int_equal(tls_send(l.ends[0], &text, 1, &l.on_way[1]), KV_E_NOT_PERMITTED);

    write_list("w", own, authority_key, DAY_S);
    connect_ends(&again);
    assert_string_equal(tls_why(again.ends[0]), "the peer's certificate is revoked");
    assert_non_null(strstr(tls_why(again.ends[1]), "rejected our certificate as revoked"));
    hang_up(&again);

    write_list("w", authority, authority_key, DAY_S); /* a valid list without our certificate */
    (void)tls_revocations_reload(l.keys, &LOG);
    assert_non_null(strstr(last_log, "event=crl_incomplete missing=1"));
    assert_int_equal(truncate(at("crl.pem"), 0), 0);
    assert_false(tls_revocations_poll(l.keys, &LOG));
    refuses("crl.pem is damaged");
    assert_true(tls_peer_is_revoked(l.ends[1]));
    unlink(at("crl.pem"));
    hang_up(&l);
    EVP_PKEY_free(foreign);
}

static void an_expired_list_refuses_only_what_it_lists(void **state)
{
    struct line l;
    make_keys(-HOUR_S, DAY_S);
    write_list("w", authority, authority_key, -HOUR_S);
    connect_ends(&l);
    say(&l, 0, "still served");
    tls_revocations_report(l.keys, &LOG);
    assert_non_null(strstr(last_log, "event=crl_expired"));

    /* As in libkv, which has no timer for this. */
    tls_revocations_poll_on_use(l.keys, LOG);
    write_list("a", SSL_get_certificate(l.ends[0]->ssl), authority_key, -HOUR_S);
    assert_int_equal(tls_receive(l.ends[0], bytes_str(""), &l.heard[0], &l.on_way[1]), KV_E_NOT_PERMITTED);
    unlink(at("crl.pem"));
    hang_up(&l);
}

static void removing_an_authority_ends_its_connections(void **state)
{
    struct line l;
    char error[TLS_ERROR_MAX];
    struct bytes text = bytes_str("secret");
    EVP_PKEY *other_key = EVP_EC_gen("P-256");
    X509 *renewed = issue("authority", authority_key, -HOUR_S, DAY_S),
         *other = issue("authority", other_key, -HOUR_S, DAY_S);
    make_keys(-HOUR_S, DAY_S);
    connect_ends(&l);
    struct line late = {.ends = {tls_create(l.keys, false), tls_create(l.keys, true)}};

    write_cert(at("authority.pem"), renewed);
    assert_int_equal(tls_keys_reload(l.keys, error), KV_OK);
    say(&l, 0, "the CA has the same key");

    write_cert(at("authority.pem"), other);
    assert_int_equal(tls_keys_reload(l.keys, error), KV_OK);
    assert_int_equal(tls_send(l.ends[0], &text, 1, &l.on_way[1]), KV_E_NOT_PERMITTED);
    assert_int_equal(tls_receive(l.ends[1], text, &l.heard[1], &l.on_way[0]), KV_E_NOT_PERMITTED);
    assert_string_equal(tls_why(l.ends[1]), "the peer's CA was removed from authority.pem");

    late.status[0] = tls_receive(late.ends[0], bytes_str(""), &late.heard[0], &late.on_way[1]);
    carry(&late);
    assert_non_null(strstr(tls_why(late.ends[1]), "unknown ca"));
    hang_up(&late);
    hang_up(&l);
    X509_free(renewed);
    X509_free(other);
    EVP_PKEY_free(other_key);
}

static bool reports_missing_list(void)
{
    struct line l;
    last_log[0] = 0;
    connect_ends(&l);
    tls_revocations_report(l.keys, &LOG);
    hang_up(&l);
    return strstr(last_log, "event=crl_missing") != NULL;
}

static void a_named_list_that_is_missing_is_reported(void **state)
{
    make_keys(-HOUR_S, DAY_S);
    assert_false(reports_missing_list());
    setenv("KV_TLS_CRL", at("absent.pem"), 1);
    assert_true(reports_missing_list());
    unsetenv("KV_TLS_CRL");
    assert_int_equal(symlink("absent.pem", at("crl.pem")), 0);
    assert_true(reports_missing_list());
    unlink(at("crl.pem"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_counts_is_who_can_read),
        cmocka_unit_test(messages_name_the_cause),
        cmocka_unit_test(a_passphrase_that_comes_later_is_not_asked_for),
        cmocka_unit_test(the_end_is_told_a_month_ahead),
        cmocka_unit_test(keys_are_renewed_before_they_are_worn),
        cmocka_unit_test(both_sides_know_why_a_certificate_is_refused),
        cmocka_unit_test(what_is_no_tls_is_called_so),
        cmocka_unit_test(a_revocation_ends_connections_and_is_never_forgotten),
        cmocka_unit_test(removing_an_authority_ends_its_connections),
        cmocka_unit_test(a_named_list_that_is_missing_is_reported),
        cmocka_unit_test(an_expired_list_refuses_only_what_it_lists),
    };
    return cmocka_run_group_tests(tests, begin, end);
}
