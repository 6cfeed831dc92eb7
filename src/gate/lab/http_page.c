/* The page at /, built into the program: it needs no file beside it. */
#include <string.h>

#include "gate/lab/lab.h"

/* The labels are global because, with -flto, the code that uses them may be in another object. */
#define BUILT_IN(name, file)                                                                    \
    __asm__(".section .rodata\n.globl " #name ", " #name "_end\n" #name                         \
            ":\n.incbin \"src/gate/lab/page/" file "\"\n" #name "_end:\n.byte 0\n.previous\n"); \
    extern const char name[], name##_end[]

BUILT_IN(page_html, "index.html");
BUILT_IN(page_css, "style.css");
BUILT_IN(page_lesson_css, "lesson.css");
BUILT_IN(page_navigation_css, "navigation.css");

/* clang-format off */
#define EACH_SCRIPT(X)                                                                                  \
    X(api) X(beside) X(carts) X(facts) X(figures) X(growth) X(keys) X(lab) X(layout) X(load) X(main) X(navigation)          \
    X(network) X(panel) X(placement) X(price) X(reload) X(ring) X(sites) X(steps) X(story) X(tables)    \
    X(tour) X(ways) X(words)
/* clang-format on */
#define SCRIPT_BYTES(name) BUILT_IN(page_##name, #name ".js");
#define SCRIPT_ENTRY(name) {#name ".js", "text/javascript; charset=utf-8", page_##name, page_##name##_end},

EACH_SCRIPT(SCRIPT_BYTES)

static const struct {
    const char *path, *type, *data, *end;
} FILES[] = {{"", "text/html; charset=utf-8", page_html, page_html_end},
             {"style.css", "text/css; charset=utf-8", page_css, page_css_end},
             {"lesson.css", "text/css; charset=utf-8", page_lesson_css, page_lesson_css_end},
             {"navigation.css", "text/css; charset=utf-8", page_navigation_css, page_navigation_css_end},
             EACH_SCRIPT(SCRIPT_ENTRY)};

void http_page(struct http_request *q)
{
    for (size_t i = 0; i < sizeof FILES / sizeof *FILES; i++) {
        if (!bytes_eq(buf_bytes(&q->rest), bytes_str(FILES[i].path)))
            continue;
        http_answer(q, MHD_HTTP_OK, FILES[i].type,
                    bytes_of(FILES[i].data, (size_t)(FILES[i].end - FILES[i].data)));
        return;
    }
    http_fail(q, KV_E_NOT_FOUND, "there is no such file", NULL);
}
