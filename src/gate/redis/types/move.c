/* Commands that move one item from a collection to another. */
#include "gate/redis/types/type.h"
#include "gate/word.h"

static bool parse_end(struct bytes word, bool *left)
{
    *left = word_is(word, "left");
    return *left || word_is(word, "right");
}

bool type_parse_ends(const struct command_info *info, const struct bytes *words, bool *from_left,
                     bool *to_left)
{
    *from_left = false;
    *to_left = true;
    return !(info->variant & VAR_ENDS) || (parse_end(words[3], from_left) && parse_end(words[4], to_left));
}

/* LMOVE, RPOPLPUSH and their blocking forms */
void type_list_move(struct type_call *t)
{
    struct type_call *target = t->target;
    bool from_left, to_left;
    if (!type_parse_ends(t->info, t->words, &from_left, &to_left)) {
        type_syntax(t);
        return;
    }
    if (!t->value.there) {
        reply_null(t->reply);
        return;
    }
    if (!type_open(t, COLLECTION_LIST) || !type_open(target, COLLECTION_LIST))
        return;
    if (t->items.count == 0) { /* Another program has stored an empty list. */
        reply_null(t->reply);
        return;
    }
    uint32_t place = from_left ? 0 : t->items.count - 1;
    struct collection_item item = *items_at(&t->items, place);
    reply_bytes(t->reply, item.name);
    items_delete(&t->items, place, 1);
    items_insert(&target->items, to_left ? 0 : target->items.count, item);
    t->changed = target->changed = true;
}

void type_set_move(struct type_call *t)
{
    struct type_call *target = t->target;
    struct bytes member = t->words[3];
    if (!t->value.there) {
        reply_integer(t->reply, 0);
        return;
    }
    if (!type_open(t, COLLECTION_SET) || !type_open(target, COLLECTION_SET))
        return;
    if (target == t) {
        reply_integer(t->reply, items_find(&t->items, member) != NULL);
        return;
    }
    t->changed = items_remove(&t->items, member);
    target->changed = t->changed && !items_find(&target->items, member);
    if (target->changed)
        items_put(&target->items, (struct collection_item){.name = member});
    reply_integer(t->reply, t->changed);
}
