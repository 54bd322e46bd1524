// The DNS names of a private network's members and private VIPs. The resolver and the warnings share this one rule.
#pragma once

#include <jansson.h>

#define DNS_NAME_BYTES 255

// Writes a member's DNS name in lower case, such as "db1.prod.internal.". Returns false if the result is not a valid
// DNS name, in which case the resolver leaves it out.
bool member_dns_format(const char *name, const char *network, char buf[DNS_NAME_BYTES]);

// Returns a warning that begins with `field` if DNS cannot hold this member's name. Otherwise returns NULL.
json_t *member_dns_warn(const char *field, const char *name, const char *network);
// Returns a warning that begins with the field "network" if DNS cannot hold the network's name. Otherwise returns NULL.
json_t *member_dns_warn_of_network(const char *network);
