#include "cmd/kvcli/admin/survey.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cmd/kvcli/kvcli.h"
#include "report/health.h"

#define HANDSHAKE_TRIPS 5u /* TCP, TLS, HELLO and the request itself. */
/* A member that has just started or resumed answers clients shortly before the witness hears from it. */
#define CONFIRMATIONS   5u
#define CONFIRMATION_US 200000u

int survey_init(struct survey *v, const struct kv_status *s)
{
    *v = (struct survey){
        .witness_id = s->seen_by_id, .epoch = s->epoch, .members = calloc(s->count + 1, sizeof *v->members)};
    if (!v->members)
        return KV_E_NO_MEMORY;
    uint32_t rtt_us = 0;
    (void)snprintf(v->witness, sizeof v->witness, "%s", s->seen_by);
    for (uint32_t i = 0; i < s->count; i++) {
        const struct kv_member *m = &s->members[i];
        if (m->rtt_us > rtt_us && m->state == KV_ALIVE)
            rtt_us = m->rtt_us;
        if (!m->in_ring || m->id == s->seen_by_id || !health_is_absent(m))
            continue;
        struct survey_member *it = &v->members[v->count++];
        *it = (struct survey_member){.survey = v, .id = m->id, .address = strdup(m->address)};
        (void)snprintf(it->name, sizeof it->name, "%s", m->name);
        health_label(s, i, it->label);
        if (!it->address)
            return KV_E_NO_MEMORY;
    }
    v->travel_ms = s->us / 1000 + HANDSHAKE_TRIPS * (rtt_us / 1000);
    return KV_OK;
}

void survey_deinit(struct survey *v)
{
    for (uint32_t i = 0; i < v->count; i++)
        free(v->members[i].address);
    free(v->members);
    *v = (struct survey){0};
}

static bool disowns_witness(const struct survey *v, const struct kv_status *s)
{
    for (uint32_t i = 0; i < s->count; i++)
        if (s->members[i].id == v->witness_id && strcmp(s->members[i].name, v->witness) == 0)
            return false;
    return v->witness_id && s->epoch > v->epoch;
}

/* Another node, such as a replacement with an empty disk, may answer at the member's address. */
static void on_member(const struct kv_status *s, void *arg)
{
    struct survey_member *it = arg;
    if (s->status != KV_OK || s->seen_by_id != it->id || strcmp(s->seen_by, it->name) != 0 ||
        !health_is_serving(s))
        return;
    it->finding = SURVEY_CUT_OFF;
    it->disowns = disowns_witness(it->survey, s);
}

static void on_witness(const struct kv_status *s, void *arg)
{
    struct survey *v = arg;
    for (uint32_t i = 0; s->status == KV_OK && i < s->count; i++)
        for (uint32_t k = 0; k < v->count && !health_is_absent(&s->members[i]); k++)
            if (v->members[k].id == s->members[i].id && v->members[k].finding == SURVEY_CUT_OFF)
                v->members[k].finding = SURVEY_UP;
}

static bool any_cut_off(const struct survey *v)
{
    for (uint32_t i = 0; i < v->count; i++)
        if (v->members[i].finding == SURVEY_CUT_OFF)
            return true;
    return false;
}

void survey_run(struct survey *v, struct kv *kv, uint32_t patience_ms)
{
    struct kv_request request = {.timeout_ms = patience_ms + v->travel_ms};
    for (uint32_t i = 0; i < v->count; i++) {
        request.via = v->members[i].address;
        (void)kv_status(kv, &request, on_member,
                        &v->members[i]); /* If this fails, the member stays silent. */
    }
    kv_wait(kv);
    request.via = v->witness;
    for (uint32_t i = 0; i < CONFIRMATIONS && any_cut_off(v) && !survey_disowner(v); i++) {
        usleep(CONFIRMATION_US);
        if (kv_status(kv, &request, on_witness, v) == KV_OK)
            kv_wait(kv);
    }
}

struct fault_survey {
    const struct survey *survey;
    struct kv *kv;
    struct kv_request request;
    struct injected found;
    bool is_lab;
};

static void on_faults(const struct kv_faults *faults, void *arg)
{
    struct fault_survey *f = arg;
    f->is_lab |= faults->status == KV_OK;
    for (uint32_t i = 0; faults->status == KV_OK && i < faults->count; i++)
        injected_add(&f->found, &faults->rules[i]);
}

static void ask_for_faults(struct fault_survey *f, const char *via)
{
    struct kv_request request = {.timeout_ms = f->request.timeout_ms, .via = via};
    (void)kv_fault(f->kv, &(struct kv_fault){.kind = KV_FAULT_LIST}, &request, on_faults, f);
}

static bool was_silent(const struct survey *v, uint32_t id)
{
    for (uint32_t i = 0; i < v->count; i++)
        if (v->members[i].id == id)
            return v->members[i].finding == SURVEY_SILENT;
    return false;
}

static void on_lab_members(const struct kv_status *s, void *arg)
{
    struct fault_survey *f = arg;
    for (uint32_t i = 0; s->status == KV_OK && i < s->count; i++)
        if (s->members[i].in_ring && !was_silent(f->survey, s->members[i].id))
            ask_for_faults(f, s->members[i].address);
}

struct injected survey_faults(const struct survey *v, struct kv *kv, uint32_t patience_ms)
{
    struct fault_survey f = {
        .survey = v, .kv = kv, .request = {.timeout_ms = patience_ms + v->travel_ms, .via = v->witness}};
    ask_for_faults(&f, v->witness);
    kv_wait(kv);
    if (f.is_lab && kv_status(kv, &f.request, on_lab_members, &f) == KV_OK)
        kv_wait(kv);
    return f.found;
}

void survey_cut_off(const struct survey *v, struct buf *names)
{
    for (uint32_t i = 0; i < v->count; i++)
        if (v->members[i].finding == SURVEY_CUT_OFF)
            health_list_label(v->members[i].label, names);
}

bool survey_partition(const struct survey *v, struct buf *out)
{
    struct buf names = {0};
    survey_cut_off(v, &names);
    if (names.len)
        health_partition(buf_bytes(&names), v->witness, out);
    buf_deinit(&names);
    return any_cut_off(v);
}

const struct survey_member *survey_disowner(const struct survey *v)
{
    for (uint32_t i = 0; i < v->count; i++)
        if (v->members[i].disowns)
            return &v->members[i];
    return NULL;
}

const struct survey_member *survey_insider(const struct survey *v)
{
    for (uint32_t i = 0; i < v->count && !v->witness_id; i++)
        if (v->members[i].finding == SURVEY_CUT_OFF)
            return &v->members[i];
    return NULL;
}
