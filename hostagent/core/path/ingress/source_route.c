#include "hostagent/core/path/ingress/source_route.h"

enum { OPTION_END = 0, OPTION_NOP = 1, OPTION_LOOSE_ROUTE = 131, OPTION_STRICT_ROUTE = 137 };
enum { HEADER_AUTHENTICATION = 51 };

bool source_route_is_in_options(const uint8_t *options, uint32_t n)
{
	for (uint32_t i = 0; i < n && options[i] != OPTION_END; i += options[i] == OPTION_NOP ? 1u : options[i + 1]) {
		if (options[i] == OPTION_LOOSE_ROUTE || options[i] == OPTION_STRICT_ROUTE)
			return true;
		if (options[i] != OPTION_NOP && (i + 1 == n || options[i + 1] < 2 || options[i + 1] > n - i))
			return true;
	}
	return false;
}

bool source_route_is_hidden6(const uint8_t *frame, struct parsed ip)
{
	const struct ip6_fragment *fragment = (const struct ip6_fragment *)(frame + ip.fragment_off);
	const uint32_t end = (uint32_t)ip.l3_off + ip.l3_bytes;
	struct ip6_walk w = { .off = ip.l4_off, .next_header = ip.protocol };
	if (ip.fragment_off != 0 && (fragment->offset_more & be16_from(IP6_OFFSET_MASK)) != 0)
		return false;
	for (uint32_t n = 0; n < IP6_EXTENSIONS_MAX; n++) {
		if (ip6_walk_extensions(frame, end, &w) != DROP_NONE || w.next_header == IP_PROTO_FRAGMENT)
			return true;
		if (w.next_header != HEADER_AUTHENTICATION)
			return false;
		// Its length is in words of four bytes, less two (RFC 4302 section 2.2). Only in a fragment can more follow one that is cut off.
		if (end - w.off < 2 || end - w.off < (frame[w.off + 1] + 2u) * 4u)
			return ip.fragment_off != 0;
		w.next_header = frame[w.off];
		w.off += (frame[w.off + 1] + 2u) * 4u;
	}
	return true;
}
