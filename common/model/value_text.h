// Formatters of addresses and identities that need no buffer. Other modules define their X_TEXT macros in the same way.
//
// The text lives until the end of the enclosing block. A statement below `if`, `for` or `while` is a block of its own,
// and so is the argument of TRY.
#pragma once

#include "common/model/identity.h"
#include "common/model/ip_addr.h"

#define IP_ADDR_TEXT(...) ip_addr_format(__VA_ARGS__, (char[IP_ADDR_TEXT_BYTES]){})
#define IP_PREFIX_TEXT(...) ip_prefix_format(__VA_ARGS__, (char[IP_PREFIX_TEXT_BYTES]){})
#define IP_ENDPOINT_TEXT(addr, port) ip_endpoint_format(addr, port, (char[IP_ENDPOINT_TEXT_BYTES]){})
#define MAC_TEXT(mac) mac_format(mac, (char[MAC_TEXT_BYTES]){})
#define IDENTITY_TEXT(identity) identity_format(identity, (char[IDENTITY_TEXT_BYTES]){})
