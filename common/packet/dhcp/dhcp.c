#include "common/packet/dhcp/dhcp.h"

#include <string.h>

#include "common/base/check.h"
#include "common/packet/checksum.h"

// A short lease still outlasts a restart of the agent. It is not much longer, since udhcpc ignores T1 and T2.
#define LEASE_SPARE_S 120

struct dhcp_times dhcp_lease_times(const struct dhcp_lease *lease)
{
	const uint32_t renew_s = lease->renew_s != 0 ? lease->renew_s : DHCP_LEASE_S / 2;
	const uint32_t spare_s = renew_s > LEASE_SPARE_S ? renew_s : LEASE_SPARE_S;
	return (struct dhcp_times){ .renew_s = renew_s, .rebind_s = renew_s * 8 / 5, .lease_s = renew_s + spare_s };
}

const uint8_t *dhcp_payload(const uint8_t *frame, const struct parsed *p, uint32_t *ret_n)
{
	const uint32_t n = be16_to(((const struct udp_header *)(frame + p->l4_off))->length);
	if (n < sizeof(struct udp_header) || p->l4_off + n > (uint32_t)p->l3_off + p->l3_bytes)
		return nullptr;
	*ret_n = n - (uint32_t)sizeof(struct udp_header);
	return frame + p->l4_off + sizeof(struct udp_header);
}

void dhcp_append(struct dhcp_answer *a, const void *bytes, uint32_t n)
{
	CHECK(a->n + n <= sizeof a->frame);
	memcpy(a->frame + a->n, bytes, n);
	a->n += n;
}

void dhcp_finish_udp(struct dhcp_answer *a, uint32_t l4_off, const void *addrs, uint32_t n_addrs, uint16_t src_port,
                     uint16_t dst_port)
{
	struct udp_header *udp = (struct udp_header *)(a->frame + l4_off);
	*udp = (struct udp_header){ .src_port = be16_from(src_port),
		                        .dst_port = be16_from(dst_port),
		                        .length = be16_from((uint16_t)(a->n - l4_off)) };
	const uint32_t pseudo = checksum_add(addrs, n_addrs, (uint32_t)be16_from(IP_PROTO_UDP) + udp->length);
	const be16 checksum = (be16)~checksum_fold(checksum_add(udp, a->n - l4_off, pseudo));
	udp->checksum = checksum != 0 ? checksum : 0xffff;
}
