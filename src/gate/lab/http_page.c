/* The page at /, built into the program: it needs no file beside it. */
#include <string.h>

#include "gate/http/http.h"

/* The labels are global because, with -flto, the code that uses them may be in another object. */
#define BUILT_IN(name, file)                                                                    \
    __asm__(".section .rodata\n.globl " #name ", " #name "_end\n" #name                         \
            ":\n.incbin \"src/gate/lab/page/" file "\"\n" #name "_end:\n.byte 0\n.previous\n"); \
    extern const char name[], name##_end[]

BUILT_IN(page_html, "index.html");
BUILT_IN(page_css, "style.css");
BUILT_IN(page_main, "main.js");
BUILT_IN(page_api, "api.js");
BUILT_IN(page_ring, "ring.js");
BUILT_IN(page_load, "load.js");
BUILT_IN(page_keys, "keys.js");
BUILT_IN(page_lab, "lab.js");
BUILT_IN(page_tour, "tour.js");
BUILT_IN(page_steps, "steps.js");
BUILT_IN(page_carts, "carts.js");
BUILT_IN(page_placement, "placement.js");
BUILT_IN(page_beside, "beside.js");
BUILT_IN(page_network, "network.js");
BUILT_IN(page_sites, "sites.js");
BUILT_IN(page_ways, "ways.js");
BUILT_IN(page_growth, "growth.js");
BUILT_IN(page_layout, "layout.js");
BUILT_IN(page_price, "price.js");
BUILT_IN(page_reload, "reload.js");
BUILT_IN(page_story, "story.js");
BUILT_IN(page_words, "words.js");

static const struct {
    const char *path, *type, *data, *end;
} FILES[] = {
    {"", "text/html; charset=utf-8", page_html, page_html_end},
    {"style.css", "text/css; charset=utf-8", page_css, page_css_end},
    {"main.js", "text/javascript; charset=utf-8", page_main, page_main_end},
    {"api.js", "text/javascript; charset=utf-8", page_api, page_api_end},
    {"ring.js", "text/javascript; charset=utf-8", page_ring, page_ring_end},
    {"load.js", "text/javascript; charset=utf-8", page_load, page_load_end},
    {"keys.js", "text/javascript; charset=utf-8", page_keys, page_keys_end},
    {"lab.js", "text/javascript; charset=utf-8", page_lab, page_lab_end},
    {"tour.js", "text/javascript; charset=utf-8", page_tour, page_tour_end},
    {"steps.js", "text/javascript; charset=utf-8", page_steps, page_steps_end},
    {"carts.js", "text/javascript; charset=utf-8", page_carts, page_carts_end},
    {"placement.js", "text/javascript; charset=utf-8", page_placement, page_placement_end},
    {"beside.js", "text/javascript; charset=utf-8", page_beside, page_beside_end},
    {"network.js", "text/javascript; charset=utf-8", page_network, page_network_end},
    {"sites.js", "text/javascript; charset=utf-8", page_sites, page_sites_end},
    {"ways.js", "text/javascript; charset=utf-8", page_ways, page_ways_end},
    {"growth.js", "text/javascript; charset=utf-8", page_growth, page_growth_end},
    {"layout.js", "text/javascript; charset=utf-8", page_layout, page_layout_end},
    {"price.js", "text/javascript; charset=utf-8", page_price, page_price_end},
    {"reload.js", "text/javascript; charset=utf-8", page_reload, page_reload_end},
    {"story.js", "text/javascript; charset=utf-8", page_story, page_story_end},
    {"words.js", "text/javascript; charset=utf-8", page_words, page_words_end},
};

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
