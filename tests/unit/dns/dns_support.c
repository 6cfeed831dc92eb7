#include "unit/dns/dns_support.h"

#include <ldns/ldns.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "dns/zonefile/dns_text.h"
#include "kv_error.h"
#include "unit/dns/dns_shortcuts.h"

#define LINES_MAX 64

static struct bytes name_of(const char *text, uint8_t out[DNS_NAME_MAX])
{
    struct dns_text t;
    assert_int_equal(dns_text_init(&t, NULL, ""), KV_OK);
    size_t len = dns_text_name(&t, text, out);
    assert_true(len > 0);
    dns_text_deinit(&t);
    return bytes_of(out, len);
}

static void apply(struct dns_zones *zones, struct dns_draft *draft, const char *name, uint64_t time_ms,
                  struct buf *part)
{
    uint8_t wire[DNS_NAME_MAX];
    struct dns_zone *zone;
    bool news;
    assert_int_equal(dns_draft_tag(draft, (struct dns_tag){time_ms, time_ms * 7}), KV_OK);
    assert_int_equal(dns_draft_write(draft, name_of(name, wire), part), KV_OK);
    dns_draft_deinit(draft);
    if (zones) {
        assert_int_equal(dns_zones_apply(zones, buf_bytes(part), &zone, &news), KV_OK);
        assert_true(news);
    }
}

/* The tests' records have a TTL of 3600 unless they give one. */
static FILE *open_lines(const char *lines)
{
    FILE *file = fmemopen(NULL, strlen(lines) + 16, "w+");
    assert_true(fprintf(file, "$TTL 3600\n%s", lines) > 0);
    rewind(file);
    return file;
}

static void add_lines(struct dns_draft *draft, const char *origin, const char *lines)
{
    struct dns_text t;
    struct dns_part_record r;
    int rc;
    FILE *file = open_lines(lines);
    assert_int_equal(dns_text_init(&t, file, origin), KV_OK);
    while ((rc = dns_text_next(&t, &r)) == 1) {
        r.place = draft->record_count;
        assert_int_equal(dns_draft_add(draft, &r), KV_OK);
    }
    if (rc)
        fail_msg("line %d: %s", (int)t.line - 1, t.why);
    dns_text_deinit(&t);
    fclose(file);
}

void zone_add(struct dns_zones *zones, const char *origin, const char *file, uint64_t time_ms)
{
    struct dns_draft draft = {0};
    struct buf part = {0};
    add_lines(&draft, origin, file);
    apply(zones, &draft, origin, time_ms, &part);
    buf_deinit(&part);
    zones->complete = true;
}

int lab_make(void **state, const char *file)
{
    *state = calloc(1, sizeof(struct dns_zones));
    zone_add(*state, "lab", file, 1);
    return 0;
}

int lab_free(void **state)
{
    dns_zones_deinit(*state);
    free(*state);
    return 0;
}

static void remove_seen(struct dns_zones *zones, struct dns_draft *draft, const char *name, const char *line)
{
    uint8_t wire[DNS_NAME_MAX];
    struct dns_text t;
    struct dns_part_record r;
    const struct dns_zone *zone = dns_zones_get(zones, name_of(name, wire));
    FILE *file = open_lines(line);
    assert_int_equal(dns_text_init(&t, file, name), KV_OK);
    assert_int_equal(dns_text_next(&t, &r), 1);
    const struct dns_node *n = dns_zone_find(zone, r.owner);
    for (uint32_t i = 0; n && i < n->count; i++) {
        const struct dns_record *here = n->records[i];
        if (here->type == r.type && bytes_eq(dns_record_data(here), r.data))
            assert_int_equal(dns_draft_remove(draft, &(struct dns_removed){zone->updates[here->update],
                                                                           here->place, dns_node_name(n)}),
                             KV_OK);
    }
    dns_text_deinit(&t);
    fclose(file);
}

void zone_change(struct dns_zones *zones, const char *name, uint64_t time_ms, const char *lines,
                 struct buf *part)
{
    struct dns_draft draft = {0};
    char *copy = strdup(lines), *rest = copy;
    for (char *line; (line = strsep(&rest, "\n")) != NULL;) {
        if (*line == '+')
            add_lines(&draft, name, line + 1);
        else if (*line == '-')
            remove_seen(zones, &draft, name, line + 1);
    }
    buf_clear(part);
    apply(zones, &draft, name, time_ms, part);
    free(copy);
}

/* ---- questions and answers ---- */

size_t question(const char *name, const char *type, uint8_t out[DNS_UDP_LEAST])
{
    ldns_rdf *typed = ldns_dname_new_frm_str(name);
    struct bytes n = bytes_of(ldns_rdf_data(typed), ldns_rdf_size(typed));
    memset(out, 0, DNS_HEADER_BYTES);
    out[0] = 0x12;
    out[5] = 1;
    memcpy(out + DNS_HEADER_BYTES, n.data, n.len);
    uint8_t *end = out + DNS_HEADER_BYTES + n.len;
    uint16_t number = dns_text_type(type);
    assert_true(number > 0);
    memcpy(end, (uint8_t[]){(uint8_t)(number >> 8), (uint8_t)number, 0, 1}, 4);
    size_t len = DNS_HEADER_BYTES + n.len + 4;
    ldns_rdf_deep_free(typed);
    return len;
}

size_t ask(const struct dns_zones *zones, struct bytes in, uint16_t limit, uint8_t *out)
{
    struct dns_question q;
    if (!dns_question_read(in, &q))
        return 0;
    q.size = limit ? limit : q.size;
    return dns_answer(zones, in, &q, out);
}

struct said {
    char *lines[LINES_MAX];
    size_t count;
};

static int compare(const void *a, const void *b)
{
    return strcasecmp(*(char *const *)a, *(char *const *)b);
}

static void say(struct said *s, const char *section, const ldns_rr *rr)
{
    char *text = ldns_rr2str(rr);
    assert_true(s->count < LINES_MAX);
    assert_true(asprintf(&s->lines[s->count++], "%s %s", section, text) > 0);
    free(text);
}

static void say_section(struct said *s, const char *section, const ldns_rr_list *list)
{
    for (size_t i = 0; i < ldns_rr_list_rr_count(list); i++)
        say(s, section, ldns_rr_list_rr(list, i));
}

static char *finish(struct said *s)
{
    char *text = NULL;
    size_t len;
    FILE *out = open_memstream(&text, &len);
    qsort(s->lines, s->count, sizeof *s->lines, compare);
    for (size_t i = 0; i < s->count; i++) {
        fputs(s->lines[i], out);
        free(s->lines[i]);
    }
    fclose(out);
    s->count = 0;
    return text;
}

static char *answer_of(const struct dns_zones *zones, char *name, char *type)
{
    uint8_t in[DNS_UDP_LEAST], out[DNS_UDP_MOST];
    struct said said = {0};
    ldns_pkt *packet;
    size_t len = ask(zones, bytes_of(in, question(name, type, in)), 0, out);
    assert_int_equal(ldns_wire2pkt(&packet, out, len), LDNS_STATUS_OK);
    char *rcode = ldns_pkt_rcode2str(ldns_pkt_get_rcode(packet));
    assert_true(asprintf(&said.lines[said.count++], "= %s%s%s\n", rcode, ldns_pkt_aa(packet) ? " aa" : "",
                         ldns_pkt_tc(packet) ? " tc" : "") > 0);
    free(rcode);
    say_section(&said, "an", ldns_pkt_answer(packet));
    say_section(&said, "ns", ldns_pkt_authority(packet));
    say_section(&said, "ar", ldns_pkt_additional(packet));
    ldns_pkt_free(packet);
    return finish(&said);
}

/* A record as ldns writes it, whatever it was written like here. */
static void expect(struct said *said, char *line)
{
    ldns_rr *rr;
    if (*line == '=') {
        assert_true(asprintf(&said->lines[said->count++], "%s\n", line) > 0);
        return;
    }
    line[2] = 0;
    ldns_status status = ldns_rr_new_frm_str(&rr, line + 3, 0, NULL, NULL);
    if (status != LDNS_STATUS_OK)
        fail_msg("%s: %s", line + 3, ldns_get_errorstr_by_id(status));
    say(said, line, rr);
    ldns_rr_free(rr);
}

static void check(char *found, struct said *said, const char *name, const char *type)
{
    if (!found)
        return;
    char *expected = finish(said);
    if (strcasecmp(found, expected) != 0)
        fail_msg("%s %s\n--- expected\n%s--- found\n%s", name, type, expected, found);
    free(expected);
    free(found);
}

void asks(const struct dns_zones *zones, const char *conversation)
{
    char *copy = strdup(conversation), *rest = copy, *found = NULL, *name = NULL, *type = NULL;
    struct said said = {0};
    for (char *line; (line = strsep(&rest, "\n")) != NULL;) {
        if (*line == '?') {
            check(found, &said, name, type);
            char *words = line + 2;
            name = strsep(&words, " ");
            type = words;
            found = answer_of(zones, name, type);
        } else if (*line) {
            expect(&said, line);
        }
    }
    check(found, &said, name, type);
    free(copy);
}
