// Addresses and prefixes as people type them. ERR_INVALID says what the text is instead.
#pragma once

#include "common/model/ip_addr.h"

// Also "[2001:db8::1]", "10.0.0.1/32" and "2001:db8::1/128".
NODISCARD int typed_addr_parse(const char *text, struct ip_addr *ret_addr, struct error *err);

// An address without a length stands for itself, unless it looks like a network: "10.0.0.0", "2001:db8::".
NODISCARD int typed_prefix_parse(const char *text, struct ip_prefix *ret_prefix, struct error *err);

// The same, but such an address stands for itself, too. The caller warns of it.
NODISCARD int typed_prefix_parse_any(const char *text, struct ip_prefix *ret_prefix, struct error *err);

// Does it look like a network, and have no length?
bool typed_prefix_lacks_length(const char *text);
