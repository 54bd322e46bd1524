#include "hostagent/core/path/moved.h"

#include "common/packet/address_nat.h"
#include "common/packet/checksum.h"
#include "hostagent/core/path/chained.h"
#include "hostagent/core/path/fastpath_notes.h"
#include "hostagent/core/path/flows.h"
#include "hostagent/core/path/verdict.h"

bool moved_is_away(const struct agent *a, struct addr_ref dip)
{
	const struct agent_move *m = agent_config_lookup_move(a->config, dip);
	return m != NULL && !m->is_here;
}

bool moved_is_routed_elsewhere(const struct agent *a, struct addr_ref dip)
{
	const struct agent_move *m = addr_ref_is_none(dip) ? NULL : agent_config_lookup_move(a->config, dip);
	return m != NULL && m->is_routed_elsewhere;
}

static struct flow_entry *find_copy(const struct agent *a, const struct agent_packet *p, const struct parsed *ip)
{
	const struct flow_key key = packet_key(p->frame, ip, FLOW_INBOUND);
	struct flow_entry *flow = flow_table_lookup(&a->flows, &key, flow_table_hash(&a->flows, &key));
	return flow != NULL && moved_is_away(a, flow->dip) ? flow : NULL;
}

void moved_make_way(struct agent *a, const struct agent_packet *p)
{
	struct flow_entry *copy = find_copy(a, p, &p->ip);
	if (copy != NULL)
		agent_flow_remove(a, copy);
}

static const uint8_t *bytes_of(const struct agent *a, const struct addr_ref *addr)
{
	return addr_ref_is_ip6(*addr) ? agent_addr6(a, *addr) : (const uint8_t *)addr;
}

static void put_addresses(struct agent_packet *p, uint32_t n_bytes, const uint8_t *src, const uint8_t *dst)
{
	address_nat_rewrite(p->frame + ETH_BYTES, n_bytes, NAT_SOURCE, src);
	address_nat_rewrite(p->frame + ETH_BYTES, n_bytes, NAT_DESTINATION, dst);
}

// False: its time is up.
static bool count_hop(uint8_t *packet, bool is_ip6)
{
	struct ip4_header *ip = (struct ip4_header *)packet;
	uint8_t *ttl = is_ip6 ? &((struct ip6_header *)packet)->hop_limit : &ip->ttl;
	const be16 before = load16(&ip->ttl);
	if (*ttl <= 1)
		return false;
	--*ttl;
	if (!is_ip6)
		ip->checksum = checksum_update16(ip->checksum, before, load16(&ip->ttl));
	return true;
}

// The edge cuts it, and submits the parts.
static void cut(struct agent_packet *p, uint16_t part_bytes)
{
	p->verdict = AGENT_CUT;
	p->port = AGENT_NO_PORT;
	p->part_bytes = part_bytes;
}

static void send_on(struct agent *a, struct agent_packet *p, const struct agent_move *m, struct addr_ref host)
{
	const struct addr_ref to = p->ip.dst;
	const bool is_ip6 = p->ip.is_ip6;
	const struct flow_key key = packet_key(p->frame, &p->ip, FLOW_INBOUND);
	const uint64_t hash = flow_table_hash(&a->flows, &key);
	p->len = ETH_BYTES + (uint32_t)p->ip.l3_bytes;
	if (!ip_protocol_is_tunnel(p->ip.protocol))
		fastpath_encapsulate(a, p, host, bytes_of(a, &host));
	put_addresses(p, p->len - ETH_BYTES, bytes_of(a, &to), bytes_of(a, &host));
	p->dip = m->dip;
	verdict_to_gateway(a, p, hash, is_ip6);
	++*moved_count(a, m->dip);
	counter_add(&a->counters.move_forwarded_packets, p->verdict == AGENT_TO_UPLINK);
}

static enum drop_reason judge(const struct agent *a, const struct agent_move *m, const struct agent_packet *p,
                              enum drop_reason reason, struct addr_ref source)
{
	const struct parsed *ip = &p->ip;
	if (!ip_protocol_is_tunnel(ip->protocol))
		return addr_ref_equal(ip->dst, m->dip) ? DROP_NONE : DROP_NOT_FOR_US;
	const bool is_known = ip->is_ip6 ? agent_config_is_encap_source6(a->config, parsed_src6(p->frame, ip), source)
	                                 : agent_config_is_encap_source(a->config, addr_ref_ip4(source));
	return reason != DROP_NONE || is_known ? reason : DROP_ENCAP_SOURCE;
}

bool moved_send_on(struct agent *a, struct agent_packet *p, const struct parsed *ip, enum drop_reason reason,
                   struct addr_ref source)
{
	const struct agent_move *m = agent_config_lookup_move(a->config, ip->dst);
	if (m == NULL || m->is_here)
		return false;
	const struct addr_ref host = m->host[ip->is_ip6];
	const bool is_plain = !ip_protocol_is_tunnel(ip->protocol);
	const uint32_t most = a->uplink_mtu - (is_plain ? (ip->is_ip6 ? ENCAP6_BYTES : ENCAP_BYTES) : 0u);
	const struct ip4_header *ip4 = (const struct ip4_header *)(p->frame + ETH_BYTES);
	p->ip = *ip;
	p->hash = 0;
	reason = judge(a, m, p, reason, source);
	if (reason != DROP_NONE || addr_ref_is_none(host))
		verdict_drop(a, p, reason != DROP_NONE ? reason : DROP_NO_NEXT_HOP);
	else if (p->segment_bytes != 0)
		cut(p, 0);
	else if (ip->l3_bytes > most && !is_plain)
		verdict_drop(a, p, DROP_TOO_BIG);
	else if (ip->l3_bytes > most && !ip->is_ip6 && (ip4->fragment & be16_from(IP4_DONT_FRAGMENT)) == 0)
		cut(p, (uint16_t)most);
	else if (ip->l3_bytes > most)
		chained_refuse_too_big(a, p, most);
	else if (!count_hop(p->frame + ETH_BYTES, ip->is_ip6))
		verdict_drop(a, p, DROP_MOVE_LOOP);
	else
		send_on(a, p, m, host);
	return true;
}

static bool holds_plain(const struct agent *a, const struct agent_packet *p, const struct parsed *outer,
                        const struct agent_move *m)
{
	const bool is_ip6 = addr_ref_is_ip6(m->dip);
	const size_t dst_at =
		outer->l4_off + (is_ip6 ? offsetof(struct ip6_header, dst) : offsetof(struct ip4_header, dst));
	const uint32_t n = is_ip6 ? IP6_ADDR_BYTES : sizeof(be32);
	return chained_mark(p) == be16_from(FASTPATH_MARK) && (outer->protocol == IP_PROTO_IP6) == is_ip6 &&
	       dst_at + n <= (uint32_t)outer->l3_off + outer->l3_bytes &&
	       memcmp(p->frame + dst_at, bytes_of(a, &m->dip), n) == 0;
}

// A host that expects the VM sends nothing back: the other one has yielded, and the claim is about to end.
enum moved_taking moved_take(struct agent *a, struct agent_packet *p, const struct parsed *ip)
{
	const struct addr_ref source = ip->is_ip6 ? agent_lookup_handle(a, parsed_src6(p->frame, ip)) : ip->src;
	const bool is_possible = ip_protocol_is_tunnel(ip->protocol) && addr_ref_is_ip6(source) == ip->is_ip6;
	const struct agent_move *m = is_possible ? agent_config_lookup_move(a->config, source) : NULL;
	if (m == NULL)
		return MOVED_NOT;
	if (!m->has_forwarder) {
		verdict_drop(a, p, DROP_ENCAP_SOURCE);
		return MOVED_DROPPED;
	}
	++*moved_count(a, m->dip);
	if ((uint32_t)ip->l3_off + ip->l3_bytes == ip->l4_off) { // moved_write_tunnel_probe
		p->verdict = AGENT_DROP;
		return MOVED_DROPPED;
	}
	const bool is_plain = holds_plain(a, p, ip, m);
	if (m->is_incoming || (is_plain && !ecn_leave_tunnel(p->frame + ip->l4_off, ip_tos(p->frame + ETH_BYTES)))) {
		verdict_drop(a, p, m->is_incoming ? DROP_VM_NOT_READY : DROP_ENCAP_ECN);
		return MOVED_DROPPED;
	}
	counter_add(&a->counters.move_received_packets, packet_count(p));
	if (is_plain) {
		p->frame += ip->l4_off - ETH_BYTES;
		p->len = 2 * ETH_BYTES + (uint32_t)ip->l3_bytes - ip->l4_off;
		eth_put(p->frame, &a->settings.uplink_mac, &a->settings.uplink_mac, addr_ref_is_ip6(m->dip));
	} else {
		put_addresses(p, ip->l3_bytes, ip->is_ip6 ? a->settings.address6 : (const uint8_t *)&a->settings.address,
		              bytes_of(a, &source));
	}
	return MOVED_RESTORED;
}

struct addr_ref moved_dip_of_outside(struct agent *a, const struct agent_packet *p, const struct parsed *ip)
{
	struct flow_entry *flow = find_copy(a, p, ip);
	if (flow == NULL)
		return ADDR_REF_NONE;
	flow_entry_see(&a->flows, flow);
	return flow->dip;
}

uint32_t moved_write_announcement(const struct agent *a, const struct ip_addr *addr, uint8_t *frame)
{
	const struct mac *mac = &a->settings.uplink_mac;
	struct nd_info to_all = { 0 };
	if (!a->settings.proxy_arp || ip_addr_is_unspecified(addr))
		return 0;
	if (ip_addr_is_v4(addr)) {
		arp_write_request(frame, mac, ip_addr_to_v4(addr), ip_addr_to_v4(addr), NULL);
		return ARP_FRAME_BYTES;
	}
	memcpy(to_all.target, addr->bytes, sizeof to_all.target);
	nd_write_advertisement(frame, mac, &to_all, mac, ND_ROUTER, false);
	return ND_ADVERTISEMENT_BYTES;
}

uint32_t moved_write_tunnel_probe(const struct agent *a, const struct dip_info *dip, const struct ip_addr *host,
                                  uint8_t *frame)
{
	const struct ip_addr *way = dip_info_has_via(dip) ? &dip->via : &dip->dip;
	const bool is_ip6 = !ip_addr_is_v4(way);
	const bool carries_ip6 = !ip_addr_is_v4(&dip->dip);
	const struct mac *gateway =
		neighbor_table_select(is_ip6 ? &a->neighbors6 : &a->neighbors, (uint32_t)hash_mix64(a->now.us));
	if (gateway == NULL)
		return 0;
	eth_put(frame, gateway, &a->settings.uplink_mac, is_ip6);
	if (is_ip6) {
		encap_write_ip6(frame + ETH_BYTES, way->bytes, host->bytes, 0, carries_ip6, ip6_begin(0, 0));
		return ETH_BYTES + ENCAP6_BYTES;
	}
	struct encap_template t;
	encap_template_init(&t, ip_addr_to_v4(way), ip_addr_to_v4(host));
	(carries_ip6 ? encap_write_ip4_around_ip6 : encap_write_ip4)(frame + ETH_BYTES, &t, ip4_begin(0, 0), 0);
	return ETH_BYTES + ENCAP_BYTES;
}
