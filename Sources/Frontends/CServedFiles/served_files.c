#include "served_files.h"

#pragma clang diagnostic ignored "-Wc23-extensions"

const unsigned char *millrace_page_html(void) {
    static const unsigned char text[] = {
#embed "../HTTPFrontend/Page/page.html" suffix(,)
        0};
    return text;
}

const unsigned char *millrace_page_css(void) {
    static const unsigned char text[] = {
#embed "../HTTPFrontend/Page/page.css" suffix(,)
        0};
    return text;
}

const unsigned char *millrace_page_js(void) {
    static const unsigned char text[] = {
#embed "../HTTPFrontend/Page/page.js" suffix(,)
        0};
    return text;
}

const unsigned char *millrace_openapi_json(void) {
    static const unsigned char text[] = {
#embed "../HTTPFrontend/OpenAPI/openapi.json" suffix(,)
        0};
    return text;
}
