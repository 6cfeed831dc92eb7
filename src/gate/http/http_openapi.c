/* GET /openapi.json. The document is built into the program, so that it always describes the running release. */
#include "gate/http/http.h"

__asm__(".pushsection .rodata\n"
        ".globl openapi_json\n" /* With -flto, the code that uses the label may be in another object. */
        "openapi_json:\n"
        ".incbin \"src/gate/http/openapi.json\"\n"
        ".byte 0\n"
        ".popsection\n");
extern const char openapi_json[];

void http_openapi(struct http_request *q)
{
    http_answer(q, MHD_HTTP_OK, "application/json", bytes_str(openapi_json));
}
