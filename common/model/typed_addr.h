// Addresses and prefixes as people type them. ERR_INVALID says what the text is instead.
#pragma once

#include "common/model/ip_addr.h"

// Parses a single address, which may also be written as "[2001:db8::1]", "10.0.0.1/32" or "2001:db8::1/128".
NODISCARD int typed_addr_parse(const char *text, struct ip_addr *ret_addr, struct error *err);

// Parses a prefix. An address without a length stands for itself, but is refused if it looks like a network, as
// "10.0.0.0" and "2001:db8::" do.
NODISCARD int typed_prefix_parse(const char *text, struct ip_prefix *ret_prefix, struct error *err);

// Parses a prefix. An address without a length stands for itself even if it looks like a network. The caller warns
// about that case.
NODISCARD int typed_prefix_parse_any(const char *text, struct ip_prefix *ret_prefix, struct error *err);

// Returns true if the text is an address that looks like a network, but has no prefix length.
bool typed_prefix_lacks_length(const char *text);
