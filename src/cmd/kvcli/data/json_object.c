/* A flat JSON object, whose members are the keys: {"port": 5432, "host": "db"}. */
#include <stdio.h>
#include <stdlib.h>

#include "cmd/kvcli/data/records.h"
#include "kv_error.h"
#include "report/json.h"
#include "report/json_scalars.h"

bool object_may_be_flat(json_t *o)
{
    if (json_member(o, "key") || json_member(o, "value"))
        return false;
    bool is_kvcli_error =
        json_object_get(o, "status") && (json_object_get(o, "message") || json_object_get(o, "complete"));
    return json_object_size(o) > 0 && !is_kvcli_error;
}

int object_begin(struct records *r, struct bytes text)
{
    struct flat_object *f = &r->object;
    json_decref(f->members);
    f->members = json_load_scalars_as_text(text, NULL, JSON_ALLOW_NUL, NULL);
    f->next = json_object_iter(f->members);
    return f->members ? object_waiting(r) : KV_E_NO_MEMORY;
}

/* load --failed writes r->raw, so r->raw becomes a record of this member alone. */
static int keep_raw(struct records *r, const char *name, json_t *value)
{
    json_t *record = json_pack("{s:s, s:O}", "key", name, "value", value);
    char *text = json_dumps(record, JSON_COMPACT);
    int rc = text ? buf_set(&r->raw, bytes_str(text)) : KV_E_NO_MEMORY;
    free(text);
    json_decref(record);
    return rc;
}

int object_waiting(struct records *r)
{
    struct flat_object *f = &r->object;
    if (!f->next)
        return 0;
    const char *name = json_object_iter_key(f->next);
    json_t *value = json_object_iter_value(f->next);
    f->next = json_object_iter_next(f->members, f->next);
    buf_clear(&r->lines.value);
    int rc = keep_raw(r, name, value);
    rc = rc ? rc : buf_set(&r->lines.key, bytes_str(name));
    if (rc == KV_OK)
        rc = *name && json_object_size(value) <= 1 ? json_append_bytes(value, &r->lines.value)
                                                   : KV_E_MALFORMED;
    if (rc == KV_E_MALFORMED && !*name)
        (void)snprintf(r->problem, sizeof r->problem, "a member has an empty name, which cannot be a key");
    else if (rc == KV_E_MALFORMED)
        (void)snprintf(r->problem, sizeof r->problem,
                       "the member \"%.100s\" is %s; a value must be a string, a number or a boolean. Remove "
                       "the member, or store its JSON text with jq's tojson",
                       name, json_is_null(value) ? "null" : "nested");
    return rc ? rc : 1;
}

void object_deinit(struct flat_object *f)
{
    json_decref(f->members);
    *f = (struct flat_object){0};
}
