// Rewrites the DIPs of members in a sentence, so that people read the private addresses that they know.
#pragma once

#include "common/model/networks/network.h"

// Writes the text that replaces an address, usually by network_format_dip. False: the address stays.
typedef bool (*network_format_fn)(const struct ip_addr *addr, char buf[MEMBER_TEXT_BYTES], void *user);

// Copies `text` to `buf`, which is other memory, and cuts what does not fit. An address stays if a % or the length of a
// prefix follows it, so rewriting twice does no harm. Returns buf.
const char *network_text_rewrite(const char *text, char *buf, size_t size, network_format_fn format, void *user);
