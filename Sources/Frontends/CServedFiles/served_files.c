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

// The files make one script, and share its names. Each may use the constants of those above it while it loads.
const unsigned char *millrace_page_js(void) {
    static const unsigned char text[] = {
#embed "../HTTPFrontend/Page/Script/text.js" suffix(,)
#embed "../HTTPFrontend/Page/Script/zones.js" suffix(,)
#embed "../HTTPFrontend/Page/Script/elements.js" suffix(,)
#embed "../HTTPFrontend/Page/Script/charts.js" suffix(,)
#embed "../HTTPFrontend/Page/Script/api.js" suffix(,)
#embed "../HTTPFrontend/Page/Script/events.js" suffix(,)
#embed "../HTTPFrontend/Page/Script/limits.js" suffix(,)
#embed "../HTTPFrontend/Page/Script/health.js" suffix(,)
#embed "../HTTPFrontend/Page/Script/traffic.js" suffix(,)
#embed "../HTTPFrontend/Page/Script/rules.js" suffix(,)
#embed "../HTTPFrontend/Page/Script/trials.js" suffix(,)
#embed "../HTTPFrontend/Page/Script/rule-editor.js" suffix(,)
#embed "../HTTPFrontend/Page/Script/rule-changes.js" suffix(,)
#embed "../HTTPFrontend/Page/Script/busy-keys.js" suffix(,)
#embed "../HTTPFrontend/Page/Script/search.js" suffix(,)
#embed "../HTTPFrontend/Page/Script/key-state.js" suffix(,)
#embed "../HTTPFrontend/Page/Script/key-view.js" suffix(,)
#embed "../HTTPFrontend/Page/Script/key-usage.js" suffix(,)
#embed "../HTTPFrontend/Page/Script/key-slots.js" suffix(,)
#embed "../HTTPFrontend/Page/Script/key-changes.js" suffix(,)
#embed "../HTTPFrontend/Page/Script/key-terms.js" suffix(,)
#embed "../HTTPFrontend/Page/Script/editors.js" suffix(,)
#embed "../HTTPFrontend/Page/Script/plan-editor.js" suffix(,)
#embed "../HTTPFrontend/Page/Script/dialog.js" suffix(,)
#embed "../HTTPFrontend/Page/Script/key-list.js" suffix(,)
#embed "../HTTPFrontend/Page/Script/main.js" suffix(,)
        0};
    return text;
}

const unsigned char *millrace_openapi_json(void) {
    static const unsigned char text[] = {
#embed "../HTTPFrontend/OpenAPI/openapi.json" suffix(,)
        0};
    return text;
}
