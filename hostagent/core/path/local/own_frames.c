#include "hostagent/core/path/local/own_frames.h"

#include "common/base/check.h"
#include "common/packet/tcp_reset.h"
#include "hostagent/core/path/conntrack/idle_resets.h"
#include "hostagent/core/path/conntrack/recovery.h"
#include "hostagent/core/path/fastpath/messages.h"
#include "hostagent/core/path/output/tunnel.h"
#include "common/packet/ethernet.h"

static_assert(ETH_BYTES + TCP_SEGMENT_BYTES_MAX <= AGENT_FRAME_BYTES_MAX, "a frame about an idle flow");

static void begin_frame(struct agent_packet *io, struct decision *d, uint8_t *packet, uint32_t n_bytes, bool is_ip6)
{
	*io = (struct agent_packet){ .in.ip.is_ip6 = is_ip6 };
	packet_reframe(io, packet, n_bytes);
	decision_begin(d, packet_reset(io, FROM_HOST));
}

// ---- Fastpath ----

static void write_message(const struct agent *a, const struct fastpath_note *note, uint8_t *room,
                          struct agent_packet *io, struct decision *d)
{
	const bool is_ip6 = !pin_addr_is_ip4(&note->message.to);
	const bool is_by_muxes = addr_ref_is_none(note->way);
	const uint32_t n_bytes = (is_ip6 ? IP6_BYTES : IP4_BYTES) + (uint32_t)sizeof(struct udp_header) + FASTPATH_BYTES;
	uint8_t *packet = room + ETH_BYTES + (is_by_muxes ? 0 : tunnel_bytes(addr_ref_is_ip6(note->way)));
	const uint32_t n_written = fastpath_write_signed(a, &note->message, packet + n_bytes, 0);
	CHECK(n_written == n_bytes);
	begin_frame(io, d, packet, n_bytes, is_ip6);
	d->hash = note->hash;
	const struct addr_ref local_dip = is_by_muxes ? ADDR_REF_NONE : fastpath_local_dip(a, note->way, note->way6);
	if (is_by_muxes)
		d->action = ACTION_TO_UPLINK;
	else if (addr_ref_is_none(local_dip))
		decide_tunnel(d, note->way, note->way6, FASTPATH_MARK);
	else
		decide_again(d, FROM_MUX, local_dip);
}

bool own_next_message(struct agent *a, uint8_t *room, struct agent_packet *ret_io, struct decision *ret_d)
{
	struct fastpath *f = a->fastpath;
	while (f != nullptr && f->n_sent != f->n_notes) {
		const struct fastpath_note *note = &f->notes[f->n_sent++ % FASTPATH_NOTES];
		if (a->config == nullptr || a->config->keys.signing.id != note->message.key_id)
			continue; // as good as lost
		write_message(a, note, room, ret_io, ret_d);
		return true;
	}
	return false;
}

// ---- Idle flows ----

// Writes a segment from `remote`, which has 4 or 16 bytes, to the address `to` of a DIP's VM.
static void write_segment(const struct agent *a, const uint8_t *remote, struct addr_ref to, struct addr_ref dip,
                          const struct tcp_header *tcp, uint8_t *frame, struct agent_packet *io, struct decision *d)
{
	const bool is_ip6 = addr_ref_is_ip6(dip);
	const uint32_t n = is_ip6 ? tcp_write_segment6(frame + ETH_BYTES, remote, agent_addr6(a, to), tcp)
	                          : tcp_write_segment(frame + ETH_BYTES, load32(remote), addr_ref_ip4(to), tcp);
	begin_frame(io, d, frame + ETH_BYTES, n, is_ip6);
	const uint16_t port = agent_config_lookup_dip(a->config, dip);
	if (port == AGENT_NO_PORT)
		decide_drop(d, DROP_VM_NOT_READY);
	else
		decide_to_vm(d, port, REWRITE_NONE, COUNT_NOTHING);
}

// In the remote's name. The numbers of a query are right by chance only.
static void write_to_vm(const struct agent *a, const struct flow_entry *e, const struct idle_word *word, uint8_t *frame,
                        struct agent_packet *io, struct decision *d)
{
	const struct flow_addrs *addrs = flow_table_addrs(&a->flows, e);
	struct tcp_header tcp = { .src_port = flow_entry_port_at_vm(e),
		                      .dst_port = e->dip_port,
		                      .seq = e->check,
		                      .ack = ~e->check,
		                      .flags = TCP_ACK,
		                      .window = 0xffff };
	if (word->kind == WORD_QUERY_BY_SYN) {
		tcp.flags = TCP_SYN;
		tcp.ack = 0;
	}
	if (word->kind == WORD_RESET_VM)
		tcp = (struct tcp_header){
			.src_port = tcp.src_port, .dst_port = tcp.dst_port, .seq = word->seq, .flags = TCP_RST
		};
	const uint8_t *remote = flow_entry_is_ip6(e) ? addrs->remote : (const uint8_t *)&e->remote;
	write_segment(a, remote, flow_entry_addr_at_vm(e), e->dip, &tcp, frame, io, d);
}

static void write_recovery_query(const struct agent *a, const struct recovery_query *q, uint8_t *frame,
                                 struct agent_packet *io, struct decision *d)
{
	const struct tcp_header tcp = { .src_port = q->port_at_vm,
		                            .dst_port = q->dip_port,
		                            .seq = be32_from(q->seq),
		                            .ack = be32_from(q->ack),
		                            .flags = TCP_ACK,
		                            .window = q->window };
	const bool is_ip6 = addr_ref_is_ip6(q->dip);
	const uint8_t *remote = q->remote;
	// The machine may know its own call as one from the VIP (network/self_source.h).
	const bool is_own_call = agent_config_is_machine(a->config, q->dip) &&
	                         memcmp(remote, agent_own_addr(a, is_ip6), is_ip6 ? IP6_ADDR_BYTES : sizeof(be32)) == 0;
	if (is_own_call && !q->as_is && q->port_at_vm != q->dip_port &&
	    agent_config_vip_has(a->config, q->vip, VIP_IS_SELF_SOURCE))
		remote = agent_addr_bytes(a, &q->vip);
	write_segment(a, remote, recovery_addr_at_vm(q), q->dip, &tcp, frame, io, d);
}

// In the VIP's name.
static void write_reset(const struct agent *a, const struct flow_entry *e, be32 seq, uint8_t *frame,
                        struct agent_packet *io, struct decision *d)
{
	const struct flow_addrs *addrs = flow_table_addrs(&a->flows, e);
	struct tcp_header tcp = { .src_port = e->vip_port, .dst_port = e->remote_port, .seq = seq, .flags = TCP_RST };
	bool is_ip6 = flow_entry_is_ip6(e);
	uint32_t n = is_ip6 ? tcp_write_segment6(frame + ETH_BYTES, addrs->vip, addrs->remote, &tcp)
	                    : tcp_write_segment(frame + ETH_BYTES, addr_ref_ip4(e->vip), addr_ref_ip4(e->remote), &tcp);
	struct flow_key key = flow_entry_key(&a->flows, e, FLOW_REPLY);
	begin_frame(io, d, frame + ETH_BYTES, n, is_ip6);
	io->in.peer = is_ip6 ? agent_lookup_handle(a, addrs->remote) : e->remote;
	d->hash = flow_table_hash(&a->flows, &key); // by the gateway of its other packets
	decide_forward(a, &io->in, d, REWRITE_NONE, COUNT_NOTHING);
	const uint8_t *remote = is_ip6 ? addrs->remote : (const uint8_t *)&e->remote;
	if (network_vip_needs_route(a, e->vip, e->dip, remote)) {
		d->dip = e->dip;
		decide_route_of_client(a, d, e->vip, remote);
	}
}

bool own_next_idle_frame(struct agent *a, uint8_t *room, struct agent_packet *ret_io, struct decision *ret_d,
                         bool *ret_is_for_filters)
{
	struct idle_word word;
	const struct flow_entry *e = idle_resets_next(a, &word);
	*ret_is_for_filters = e != nullptr && word.kind == WORD_QUERY_SOCKET;
	if (e == nullptr) {
		const struct recovery_query *q = recovery_next(a);
		if (q != nullptr)
			write_recovery_query(a, q, room, ret_io, ret_d);
		return q != nullptr;
	}
	if (word.kind != WORD_RESET_REMOTE)
		write_to_vm(a, e, &word, room, ret_io, ret_d);
	else
		write_reset(a, e, word.seq, room, ret_io, ret_d);
	return true;
}

// ---- Addresses on the segment ----

static uint32_t write_announcement(const struct mac *mac, const struct ip_addr *addr, uint8_t *frame)
{
	if (ip_addr_is_v4(addr)) {
		arp_write_request(frame, mac, ip_addr_to_v4(addr), ip_addr_to_v4(addr), nullptr);
		return ARP_FRAME_BYTES;
	}
	struct nd_info to_all = {};
	memcpy(to_all.target, addr->bytes, sizeof to_all.target);
	nd_write_advertisement(frame, mac, &to_all, mac, ND_ROUTER, false);
	return ND_ADVERTISEMENT_BYTES;
}

uint32_t own_write_direct(struct agent *a, const struct direct_frame *what, uint8_t *frame)
{
	const struct mac *mac = &a->settings.uplink_mac;
	if (!what->is_probe) {
		counter_add(&a->counters.direct_announcements, 1);
		return write_announcement(mac, &what->addr, frame);
	}
	if (ip_addr_is_v4(&what->addr)) {
		arp_write_request(frame, mac, 0, ip_addr_to_v4(&what->addr), nullptr);
		return ARP_FRAME_BYTES;
	}
	nd_write_probe(frame, mac, what->addr.bytes);
	return ND_PROBE_BYTES;
}

// ---- Moves ----

uint32_t moves_write_announcement(const struct agent *a, const struct ip_addr *addr, uint8_t *frame)
{
	const bool is_proxied_member =
		a->settings.proxies_members && a->config != nullptr && agent_config_is_member(a->config, addr);
	if (!(a->settings.proxy_arp || is_proxied_member) || ip_addr_is_unspecified(addr))
		return 0;
	return write_announcement(&a->settings.uplink_mac, addr, frame);
}

uint32_t moves_write_tunnel_probe(const struct agent *a, const struct dip_info *dip, const struct ip_addr *host,
                                  uint8_t *frame)
{
	const struct ip_addr *way = dip_info_has_via(dip) ? &dip->via : &dip->dip;
	const bool is_ip6 = !ip_addr_is_v4(way);
	const bool carries_ip6 = !ip_addr_is_v4(&dip->dip);
	const struct mac *gateway =
		neighbor_table_select(is_ip6 ? &a->neighbors6 : &a->neighbors, (uint32_t)hash_mix64(a->now.us));
	if (gateway == nullptr)
		return 0;
	eth_put(frame, gateway, &a->settings.uplink_mac, is_ip6);
	const uint32_t at = is_ip6 ? 0 : IP6_ADDR_BYTES - sizeof(be32);
	tunnel_write(frame + ETH_BYTES, &(struct tunnel){ way->bytes + at, host->bytes + at, is_ip6, 0 }, carries_ip6, 0,
	             0);
	return ETH_BYTES + tunnel_bytes(is_ip6);
}
