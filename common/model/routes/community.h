// BGP communities: standard ones like "65000:100" (RFC 1997), and large ones like "4200000000:1:2" (RFC 8092). Pure.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define COMMUNITIES_MAX 16

struct community {
	bool is_large;
	uint32_t parts[3];
};

struct communities {
	uint32_t n;
	struct community items[COMMUNITIES_MAX];
};

bool community_parse(const char *text, struct community *ret_community);
