#ifndef RESOLVER_H
#define RESOLVER_H

/* Asks the system's name servers for the SRV records of a name, and writes their answer as it came from the network.
 * The search domains apply, as for host names.
 * Returns the length of the answer, which may be more than `capacity`. If there is none, returns -1 and says why. */
int millrace_resolver_services(const char *name, unsigned char *answer, int capacity, const char **why);

#endif
