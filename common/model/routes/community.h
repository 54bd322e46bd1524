// BGP communities: standard ones like "65000:100" (RFC 1997), and large ones like "4200000000:1:2" (RFC 8092). Pure.
#pragma once

#include <stdint.h>

#define COMMUNITIES_MAX 16
#define COMMUNITY_TEXT_BYTES sizeof "4294967295:4294967295:4294967295"
#define COMMUNITY_RULE "a community like 65000:100, 4200000000:1:2 or no-export" // for messages

struct community {
	bool is_large;
	uint32_t parts[3];
};

struct communities {
	uint32_t n;
	struct community items[COMMUNITIES_MAX];
};

// Parses the numbers, or the name of a well-known community such as no-export.
bool community_parse(const char *text, struct community *ret_community);

// Formats a community as numbers. Only this form is stored. Returns buf.
const char *community_format(const struct community *c, char buf[COMMUNITY_TEXT_BYTES]);
