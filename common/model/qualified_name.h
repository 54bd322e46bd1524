// The name of a tenant's object, as people type it: NAME@TENANT, TENANT/NAME, or NAME alone.
// Fuzz target: tests/fuzz/vip_words.
#pragma once

#include "common/model/vip.h"

struct qualified_name {
	char tenant[NAME_BYTES]; // "": the text names none
	char name[VIP_NAME_BYTES];
};

// Splits the text into tenant and name at its "@", or else at its first slash. So "a/b@shop" and "shop/a/b" both name
// "a/b" of the tenant "shop". Returns false if the tenant is not a valid name, or if the name is too long. Each kind of
// object checks its own name.
NODISCARD bool qualified_name_parse(const char *text, struct qualified_name *ret_name);

// Returns the name alone, in `buf`, if the text names this tenant. Otherwise it returns the text.
const char *qualified_name_within(const char *text, const char *tenant, char buf[VIP_NAME_BYTES]);

// A VM's name may also say which private network is meant. Parts that are not given are empty.
struct vm_name {
	char tenant[NAME_BYTES];
	char network[NAME_BYTES];
	char name[NAME_BYTES];
};

// Parses a VM's name: NAME, NAME@TENANT, TENANT/NAME, or NAME%NETWORK with any of these three forms for the network.
// Returns false if the text is not valid.
NODISCARD bool vm_name_parse(const char *text, struct vm_name *ret_name);
