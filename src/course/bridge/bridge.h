/* Calls a solution that is written in another language. src/course/NAME/bridge.c takes the place of the student's C file,
 * and forwards each function with BRIDGE_CALL(). docs/course/internals.md describes the protocol. */
#ifndef COURSE_BRIDGE_BRIDGE_H
#define COURSE_BRIDGE_BRIDGE_H

#include <stdbool.h>
#include <stddef.h>

#include "base/buf.h"

/* The transport: sends one line, and appends the solution's line to `reply`. process.c implements it with a child. */
void bridge_exchange(struct bytes request, struct buf *reply);

enum bridge_shape {
    BRIDGE_ONE,
    BRIDGE_LIST,
    BRIDGE_SET,  /* an array of bool, which travels as the list of its true indexes */
    BRIDGE_BYTES /* only in a request; bridge_take_bytes() reads the bytes of a reply */
};

/* A member of a struct, or an argument. An entry without a name ends a table of members. */
struct bridge_field {
    const char *name;
    enum bridge_shape shape;
    const struct bridge_field *members; /* of an element; NUMBER for an unsigned integer, an enum or a bool */
    size_t offset, element_size, capacity;
    size_t count_offset, count_size; /* of the member that holds a list's length; size 0: the list is full */
};

#define NUMBER NULL

#define MEMBER_SIZE(tag, m)  sizeof(((struct tag *)0)->m)
#define ELEMENT_SIZE(tag, m) sizeof(*((struct tag *)0)->m)
#define MEMBER_ARRAY(tag, m, form, type)                                               \
    .name = #m, .shape = (form), .members = (type), .offset = offsetof(struct tag, m), \
    .element_size = ELEMENT_SIZE(tag, m), .capacity = MEMBER_SIZE(tag, m) / ELEMENT_SIZE(tag, m)

/* clang-format off */
#define FIELD(tag, m, type) \
    {.name = #m, .members = (type), .offset = offsetof(struct tag, m), .element_size = MEMBER_SIZE(tag, m)}
#define FIELD_ARRAY(tag, m, type) {MEMBER_ARRAY(tag, m, BRIDGE_LIST, type)}
#define FIELD_SET(tag, m)         {MEMBER_ARRAY(tag, m, BRIDGE_SET, NUMBER)}
#define FIELD_LIST(tag, m, type, count) \
    {MEMBER_ARRAY(tag, m, BRIDGE_LIST, type), .count_offset = offsetof(struct tag, count), \
     .count_size = MEMBER_SIZE(tag, count)}
#define BRIDGE_STRUCT(name, ...) static const struct bridge_field name[] = {__VA_ARGS__, {0}}

struct bridge_argument {
    const void *in; /* the value for the request */
    void *out;      /* the place for the value in the reply; NULL if there is none */
    bool is_sent;
    struct bridge_field field;
};

#define ARGUMENT(text, form, type, element, length) \
    {.name = (text), .shape = (form), .members = (type), .element_size = sizeof(element), .capacity = (length)}
#define IN(x, type)             {&(x), NULL, true, ARGUMENT(#x, BRIDGE_ONE, type, x, 1)}
#define IN_OUT(x, type)         {&(x), &(x), true, ARGUMENT(#x, BRIDGE_ONE, type, x, 1)}
#define OUT(x, type)            {NULL, &(x), false, ARGUMENT(#x, BRIDGE_ONE, type, x, 1)}
#define IN_LIST(x, count, type) {(x), NULL, true, ARGUMENT(#x, BRIDGE_LIST, type, *(x), count)}
#define OUT_LIST(x, room, type) {NULL, (x), false, ARGUMENT("result", BRIDGE_LIST, type, *(x), room)}
#define IN_BYTES(x, size)       {(x), NULL, true, ARGUMENT(#x, BRIDGE_BYTES, NUMBER, char, size)}
/* clang-format on */

/* Returns the length of the last output, if that is a list. A failure of the solution ends the check. */
size_t bridge_call(const char *function, const struct bridge_argument *arguments);

#define BRIDGE_CALL_AS(function, ...) \
    bridge_call(function, (const struct bridge_argument[]){__VA_ARGS__, {0}})
#define BRIDGE_CALL(...) BRIDGE_CALL_AS(__func__, __VA_ARGS__)

/* The body of a function that returns the solution's result, which is a `c_type`. */
#define BRIDGE_RETURN(c_type, type, ...)         \
    c_type result = {0};                         \
    BRIDGE_CALL(__VA_ARGS__, OUT(result, type)); \
    return result

/* Calls a comparison of two structs, and returns -1, 0 or 1. */
int bridge_compare(const char *function, const struct bridge_field *type, const void *a, const void *b);

/* Read the values that follow the outputs in the last reply. The bytes are followed by a null byte, and are valid until the
 * thread's next call. */
bool bridge_has_more(void);
uint64_t bridge_take_number(const char *name, uint64_t max);
struct bytes bridge_take_bytes(void);

#endif
