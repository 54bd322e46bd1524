// How people name an address of a private network: ADDRESS%NETWORK, or ADDRESS%NETWORK@TENANT.
// Fuzz target: tests/fuzz/values.
#pragma once

#include "common/model/networks/network.h"

struct member_name {
	struct ip_addr address;
	char network[NAME_BYTES];
	char tenant[NAME_BYTES]; // "": not given
};

// A part of a longer text.
struct text_part {
	size_t at;
	size_t n;
};

// Parses a text that is exactly one member name, and returns false for any other. A link-local address with a zone,
// such as fe80::1%eth0, is not a member name.
NODISCARD bool member_name_parse(const char *text, struct member_name *ret_name);

// Finds the first member name in a text such as "db1,10.0.0.2%prod:80" or "[fd12::2%prod]:80".
NODISCARD bool member_name_find(const char *text, struct text_part *ret_part, struct member_name *ret_name);

// Finds the first plain address in a sentence, with or without a port behind it. It skips prefixes and members' names.
NODISCARD bool text_find_plain_addr(const char *text, struct text_part *ret_part, struct ip_addr *ret_addr);
