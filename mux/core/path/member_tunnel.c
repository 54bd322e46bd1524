#include "mux/core/path/member_tunnel.h"

#include <string.h>

#include "common/model/objects/covered.h"
#include "common/packet/encap.h"

static struct ip_addr read_addr(const uint8_t *header, bool is_ip6, bool is_source)
{
	struct ip_addr addr = ip_addr_from_v4(load32(header + (is_source ? 12 : 16)));
	if (is_ip6)
		memcpy(addr.bytes, header + (is_source ? 8 : 24), sizeof addr.bytes);
	return addr;
}

static uint16_t outer_bytes(bool is_ip6)
{
	return is_ip6 ? ENCAP6_BYTES : ENCAP_BYTES;
}

bool member_tunnel_parse(const struct mux_tables *t, const uint8_t *frame, const struct parsed *p,
                         struct member_tunnel *ret_tunnel)
{
	const bool is_ip6 = p->is_ip6;
	if (p->protocol != encap_protocol(is_ip6) || p->l4_off != ETH_BYTES + outer_bytes(is_ip6))
		return false;
	struct member_tunnel m = { .router = read_addr(frame + ETH_BYTES, is_ip6, true),
		                       .vip = read_addr(frame + ETH_BYTES, is_ip6, false) };
	if (!ip_prefixes_contain(t->network_prefixes, t->n_network_prefixes, &m.router) ||
	    !ip_prefixes_contain(t->network_prefixes, t->n_network_prefixes, &m.vip))
		return false;
	const uint32_t end = (uint32_t)p->l3_off + p->l3_bytes;
	const enum drop_reason reason =
		is_ip6 ? parse_ip6(frame, end, p->l4_off, &m.inner) : parse_ip4(frame, end, p->l4_off, &m.inner);
	if (reason != DROP_NONE && reason != DROP_FRAGMENT)
		return false;
	const struct ip_addr dst = read_addr(frame + p->l4_off, is_ip6, false);
	m.is_fragment = reason == DROP_FRAGMENT;
	m.inner.dst = p->dst;
	*ret_tunnel = m;
	return ip_addr_equal(&dst, &m.vip) && !ip_protocol_is_tunnel(m.inner.protocol);
}

bool member_tunnel_leave(struct mux_frame *f, struct member_tunnel *tunnel)
{
	const uint16_t n = outer_bytes(tunnel->inner.is_ip6);
	if (!ecn_leave_tunnel(f->data + ETH_BYTES + n, ip_tos(f->data + ETH_BYTES)))
		return false;
	memcpy(f->data + n, f->data, ETH_BYTES);
	f->data += n;
	f->len -= n;
	tunnel->inner.l3_off -= n;
	tunnel->inner.l4_off -= n;
	if (tunnel->inner.fragment_off != 0)
		tunnel->inner.fragment_off -= n;
	return true;
}

void member_tunnel_return(struct mux_frame *f, const struct member_tunnel *tunnel)
{
	uint8_t *inner = f->data + ETH_BYTES;
	const bool is_ip6 = tunnel->inner.is_ip6;
	if (f->verdict != MUX_TO_UPLINK || ip_protocol_is_tunnel(inner[is_ip6 ? 6 : 9]))
		return;
	const uint32_t n_inner = f->len - ETH_BYTES;
	f->data = memcpy(f->data - outer_bytes(is_ip6), f->data, ETH_BYTES);
	f->len += outer_bytes(is_ip6);
	if (is_ip6) {
		encap_write_ip6(f->data + ETH_BYTES, tunnel->vip.bytes, tunnel->router.bytes, n_inner, true,
		                encap_begin_ip6(inner, true, 0));
		return;
	}
	struct encap_template outer;
	encap_template_init(&outer, ip_addr_to_v4(&tunnel->vip), ip_addr_to_v4(&tunnel->router));
	encap_write_ip4(f->data + ETH_BYTES, &outer, encap_begin_ip4(inner, false, n_inner), 0);
}
