#include "resolver.h"

#include <arpa/nameser.h>
#include <netdb.h>
#include <netinet/in.h>
#include <resolv.h>

/* Swift cannot call the resolver directly: its module of the C library leaves these headers out. */

int millrace_resolver_services(const char *name, unsigned char *answer, int capacity, const char **why) {
    int length = res_search(name, ns_c_in, ns_t_srv, answer, capacity);
    *why = length < 0 ? hstrerror(h_errno) : "";
    return length;
}

int millrace_resolver_count(const unsigned char *answer, int length) {
    ns_msg message;
    return ns_initparse(answer, length, &message) < 0 ? -1 : ns_msg_count(message, ns_s_an);
}

int millrace_resolver_target(const unsigned char *answer, int length, int index, char *host) {
    ns_msg message;
    ns_rr record;
    if (ns_initparse(answer, length, &message) < 0 || ns_parserr(&message, ns_s_an, index, &record) < 0) return -1;
    if (ns_rr_type(record) != ns_t_srv) return 0;
    /* The priority, the weight and the port have two bytes each, and the target follows (RFC 2782). */
    const unsigned char *data = ns_rr_rdata(record);
    if (ns_rr_rdlen(record) <= 6) return -1;
    if (dn_expand(answer, answer + length, data + 6, host, millrace_resolver_name_bytes) < 0) return -1;
    return (int)ns_get16(data + 4);
}
