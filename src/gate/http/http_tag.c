#include "gate/http/http_tag.h"

#include <stdio.h>

#include "report/json.h"

struct tag {
    struct bytes text; /* between its quotes */
    bool weak;
};

const char *tag_write(struct kv_stamp stamp, char out[TAG_MAX_BYTES])
{
    char text[40];
    (void)snprintf(out, TAG_MAX_BYTES, "\"%s\"", stamp_text(stamp, text));
    return out;
}

static void skip(struct bytes *list, size_t len)
{
    *list = bytes_of(list->data + len, list->len - len);
}

/* Takes the next tag from the front. 1: there is one; 0: there are no more; -1: that is no tag. */
static int take(struct bytes *list, struct tag *out)
{
    while (list->len && (*list->data == ' ' || *list->data == '\t' || *list->data == ','))
        skip(list, 1);
    if (!list->len)
        return 0;
    out->weak = bytes_starts_with(*list, bytes_str("W/"));
    if (out->weak)
        skip(list, 2);
    const uint8_t *end = list->len && *list->data == '"' ? memchr(list->data + 1, '"', list->len - 1) : NULL;
    if (!end)
        return -1;
    out->text = bytes_of(list->data + 1, (size_t)(end - list->data) - 1);
    skip(list, out->text.len + 2);
    while (list->len && (*list->data == ' ' || *list->data == '\t'))
        skip(list, 1);
    return !list->len || *list->data == ',' ? 1 : -1;
}

bool tag_is_any(struct bytes field)
{
    return bytes_eq(field, bytes_str("*"));
}

bool tag_is_list(struct bytes field)
{
    struct tag tag;
    int more, count = 0;
    while ((more = take(&field, &tag)) == 1)
        count++;
    return tag_is_any(field) || (more == 0 && count > 0);
}

/* Whether the field names the value that is there. */
static bool names(struct bytes field, struct kv_stamp there, bool weak_too)
{
    char text[40];
    struct tag tag;
    if (!there.hlc || tag_is_any(field))
        return there.hlc != 0;
    struct bytes own = bytes_str(stamp_text(there, text));
    while (take(&field, &tag) == 1)
        if (bytes_eq(tag.text, own) && (weak_too || !tag.weak))
            return true;
    return false;
}

bool tag_match(struct bytes field, struct kv_stamp there)
{
    return !field.len || names(field, there, false);
}

bool tag_none_match(struct bytes field, struct kv_stamp there)
{
    return !field.len || !names(field, there, true);
}

bool tag_first(struct bytes field, struct kv_stamp *out)
{
    char text[40];
    struct tag tag;
    while (take(&field, &tag) == 1) {
        (void)snprintf(text, sizeof text, "%.*s", tag.text.len < sizeof text ? (int)tag.text.len : 0,
                       (const char *)tag.text.data);
        if (!tag.weak && stamp_parse(text, out))
            return true;
    }
    return false;
}
