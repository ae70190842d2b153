#include "resolver.h"

#include <arpa/nameser.h>
#include <netdb.h>
#include <netinet/in.h>
#include <resolv.h>

/* Swift cannot call it directly: its module of the C library leaves this header out. */
int millrace_resolver_services(const char *name, unsigned char *answer, int capacity, const char **why) {
    int length = res_search(name, ns_c_in, ns_t_srv, answer, capacity);
    *why = length < 0 ? hstrerror(h_errno) : "";
    return length;
}
