// The DNS names of a private network's members and private VIPs. The resolver and the warnings share this one rule.
#pragma once

#include <jansson.h>
#include <stdbool.h>

#define DNS_NAME_BYTES 255

// "db1.prod.internal.", in lower case. False: DNS cannot hold the name, so the resolver leaves it out.
bool member_dns_format(const char *name, const char *network, char buf[DNS_NAME_BYTES]);

// These return a warning if DNS cannot hold the name, or else NULL. The warning begins with the field.
json_t *member_dns_warn(const char *field, const char *name, const char *network);
json_t *member_dns_warn_of_network(const char *network);
