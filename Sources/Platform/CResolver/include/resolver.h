#ifndef RESOLVER_H
#define RESOLVER_H

/* Asks the system's name servers for the SRV records of a name, and writes their answer as it came from the network.
 * The search domains apply, as for host names.
 * Returns the length of the answer, which may be more than `capacity`. If there is none, returns -1 and says why. */
int millrace_resolver_services(const char *name, unsigned char *answer, int capacity, const char **why);

/* The size of a buffer that holds any host's name. */
enum { millrace_resolver_name_bytes = 1025 };

/* The number of records in an answer, or -1 if it is malformed. */
int millrace_resolver_count(const unsigned char *answer, int length);

/* Writes the target of an answer's record to `host`, and returns its port. Returns 0 if the record is of another type
 * than SRV, and -1 if it is malformed. */
int millrace_resolver_target(const unsigned char *answer, int length, int index, char *host);

#endif
