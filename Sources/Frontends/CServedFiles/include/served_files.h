// The files that the HTTP front end serves, each as UTF-8 that ends with a zero.
//
// SwiftPM's `embedInCode` makes an array literal of a file, which takes longer to compile than the front end itself.
#pragma once

const unsigned char *millrace_page_html(void);
const unsigned char *millrace_page_css(void);
const unsigned char *millrace_page_js(void);
const unsigned char *millrace_openapi_json(void);
