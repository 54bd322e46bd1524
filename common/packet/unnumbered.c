#include "common/packet/unnumbered.h"

#include <stddef.h>
#include <string.h>

#include "common/packet/checksum.h"
#include "common/packet/martian.h"

static_assert(ND_ROUTER_ADVERTISEMENT_BYTES <= NEIGHBOR_FRAME_BYTES, "the caller's buffer holds an advertisement");

// Its lifetime is 0, so the router learns the node's address but does not take it for a default gateway.
static uint32_t write_advertisement(const struct unnumbered_link *u, const struct neighbor_table *router,
                                    uint8_t *frame)
{
	struct nd_router self = { .mac = router->my_mac, .mtu = u->mtu };
	memcpy(self.addr, router->my_ip6, sizeof self.addr);
	nd_write_router_advertisement(frame, &self, nullptr, nullptr);
	return ND_ROUTER_ADVERTISEMENT_BYTES;
}

uint32_t unnumbered_step(struct unnumbered_link *u, struct neighbor_table *router, struct mono_time now, uint8_t *frame)
{
	if (!mono_is_before(now, u->advertisement_due)) {
		u->advertisement_due = mono_add_us(now, UNNUMBERED_ADVERTISEMENT_US);
		return write_advertisement(u, router, frame);
	}
	const uint32_t len = neighbor_table_step(router, now, frame);
	if (len == 0 || !ip6_is_unspecified(router->entries[0].ip6))
		return len;
	nd_write_router_solicitation(frame, &router->my_mac, router->my_ip6);
	return ND_ROUTER_SOLICITATION_BYTES;
}

void unnumbered_on_router(const struct unnumbered_link *u, struct neighbor_table *router, const uint8_t *addr)
{
	struct neighbor *n = router->entries;
	if (!u->finds_router || memcmp(n->ip6, addr, sizeof n->ip6) == 0)
		return;
	if (!ip6_is_unspecified(n->ip6) && !n->is_silent)
		return;
	*n = (struct neighbor){ .state = NEIGHBOR_NONE };
	memcpy(n->ip6, addr, sizeof n->ip6);
}

// Returns 0 for any other protocol.
static uint32_t checksum_offset(uint8_t protocol)
{
	switch (protocol) {
	case IP_PROTO_TCP: return offsetof(struct tcp_header, checksum);
	case IP_PROTO_UDP: return offsetof(struct udp_header, checksum);
	case IP_PROTO_ICMP6: return offsetof(struct icmp_header, checksum);
	default: return 0;
	}
}

bool unnumbered_translate(uint8_t *frame, uint32_t len, enum unnumbered_end end, const uint8_t *addr)
{
	struct ip6_header *ip = (struct ip6_header *)(frame + ETH_BYTES);
	uint8_t *field = end == UNNUMBERED_SOURCE ? ip->src : ip->dst;
	const uint32_t offset = checksum_offset(ip->next_header);
	be16 checksum;
	if (memcmp(field, addr, sizeof ip->src) == 0)
		return true;
	if (offset == 0 || len < ETH_BYTES + IP6_BYTES + offset + sizeof checksum)
		return false;
	uint8_t *at = frame + ETH_BYTES + IP6_BYTES + offset;
	const uint16_t delta = checksum_delta(field, addr, sizeof ip->src);
	memcpy(&checksum, at, sizeof checksum);
	checksum = ip->next_header == IP_PROTO_UDP ? checksum_apply_udp(checksum, delta) : checksum_apply(checksum, delta);
	memcpy(at, &checksum, sizeof checksum);
	memcpy(field, addr, sizeof ip->src);
	return true;
}
