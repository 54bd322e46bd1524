// The agent's tc filters on a shared uplink (docs/internals/shared-uplinks.md). Upgrades find programs and maps by
// name.
#include "common/bpf/lib/neighbors.h"
#include "common/bpf/lib/own_traffic.h"
#include "common/packet/signed/path_probe.h"
#include "hostagent/bpf/aliases.h"
#include "hostagent/bpf/by_mac.h"
#include "hostagent/bpf/echo.h"
#include "hostagent/bpf/opening.h"
#include "hostagent/bpf/reports.h"
#include "hostagent/bpf/steady.h"
#include "hostagent/bpf/vm_neighbors.h"
#include "hostagent/bpf/vms.h"

// ---- Towards the machine ----

// Clears the flags of a delivered packet before other software sees it.
static __always_inline int pass_delivered(struct __sk_buff *skb)
{
	skb->tc_index = HANDED_OVER;
	skb->cb[0] = 0;
	return NOT_OURS;
}

__noinline int deliver_with_care(struct __sk_buff *skb, int goes_on)
{
	struct packet p;
	if (!parse_frame(skb, &p))
		return TC_ACT_SHOT;
	// The worker does not know that the machine is the client, and may have cached the flow.
	if (is_link_address(&p.src))
		return (int)bpf_redirect(settings.machine_peer, BPF_F_INGRESS);
	aliases_on_delivered(skb);
	const struct shared_route *route = routes_lookup(&p.src);
	if (route != nullptr && route->arrival != 0)
		return to_arrival(skb, route);
	return goes_on ? pass_delivered(skb) : to_machine(skb);
}

// Delivers a packet to the machine. If it `goes_on`, it continues from the uplink's ingress, where it is now. Otherwise
// it enters the machine as a new one.
static __always_inline int deliver(struct __sk_buff *skb, bool goes_on)
{
	skb->tc_index = DELIVERED;
	if (is_filled(SHARED_ROUTES) || alias_table() != nullptr)
		return deliver_with_care(skb, goes_on);
	return goes_on ? pass_delivered(skb) : to_machine(skb);
}

// The machine can have tunnels of its own, even to the same peers. Ours carry a VIP's packet or a mux's probe, or come
// from a DIP that moves.
SUBPROGRAM int is_for_agent(struct __sk_buff *skb, const struct packet *p)
{
	struct packet inner = {};
	if (p == nullptr || p->fragment == LATER_FRAGMENT)
		return false;
	if (parse_ip(skb, p->l4_off, p->protocol == IPPROTO_IPV6, &inner)) {
		if (has(&vips, &inner.dst))
			return true;
		if (is_udp_to(&inner, PATH_PORT) && is_own(&inner.dst))
			return true;
	}
	return agent_takes(&p->src);
}

// Returns the protocol in the IP header of a frame that the cache may carry, or 0.
static __always_inline __u8 read_cached_protocol(struct __sk_buff *skb, bool is_ip6)
{
	const __u32 off = is_ip6 ? offsetof(struct ipv6hdr, nexthdr) : offsetof(struct iphdr, protocol);
	__u8 protocol = 0;
	if (!has_cache() || skb->pkt_type != PACKET_HOST || (!is_ip6 && !has_type(skb, ETH_P_IP)))
		return 0;
	return LOAD(skb, ETH_BYTES + off, &protocol) ? protocol : 0;
}

// Returns a finding whose outcome is PUNT_NONE or CARRIED_SPECIAL if the cache has taken a packet out of its tunnel and
// translated it. Otherwise the frame is unchanged.
static __always_inline union finding decap_by_cache(struct __sk_buff *skb, bool is_ip6)
{
	union finding found = { .word = is_ip6 ? decap_known6(skb) : decap_known4(skb) };
	if (found.outcome == FIRST_PACKET)
		found.outcome = decap_first(skb, found.entry_place, found.record);
	return found;
}

static __always_inline bool is_carried(union finding found)
{
	return found.outcome == PUNT_NONE || found.outcome == CARRIED_SPECIAL;
}

static __always_inline void remove_priority_tag(struct __sk_buff *skb)
{
	if (skb->vlan_present)
		bpf_skb_vlan_pop(skb);
}

// Delivers a translated packet from the uplink's ingress. `second_pass` is the least enum shared_second_pass that
// concerns it.
static __always_inline int deliver_to_machine(struct __sk_buff *skb, __u32 second_pass)
{
	const struct shared_summary *s = find_summary();
	remove_priority_tag(skb);
	return deliver(skb, s != nullptr && s->second_pass < second_pass);
}

// Delivers a packet that the cache has translated, to a VM or as deliver_to_machine does.
static __always_inline int deliver_cached(struct __sk_buff *skb, union finding found, __u32 second_pass)
{
	const struct cache_entry *e = entry_at(found.entry_place);
	if (e != nullptr && e->link != 0) {
		remove_priority_tag(skb);
		return to_vm(skb, e, skb->gso_size != 0 ? WAS_TUNNELED : 0);
	}
	if (found.outcome == CARRIED_SPECIAL && !flows_on_delivered(skb, SAME_PERMIT))
		return TC_ACT_SHOT;
	return deliver_to_machine(skb, second_pass);
}

// Passes a tunnel to the agent. `outcome` is that of decap_by_cache.
static __always_inline int punt_tunnel(struct __sk_buff *skb, __u32 outcome)
{
	if (outcome != NOT_FOR_CACHE)
		stamp_tunnel_punt_seq(skb, outcome);
	return to_program(skb);
}

// Records a packet that comes to the machine directly, and remaps it if a delivered flow has its tuple.
// Returns the verdict.
__noinline int receive_direct(struct __sk_buff *skb)
{
	const int remap = remap_received(skb, true);
	if (remap == REMAP_LATER)
		return TC_ACT_SHOT;
	flows_on_received(skb, 0, DIRECT, remap);
	if (remap == 0)
		return NOT_OURS;
	skb->tc_index = HANDED_OVER; // in case the filter runs twice
	aliases_on_delivered(skb);
	return NOT_OURS;
}

// Returns the verdict on TCP or UDP to this port of the machine's own address.
static __always_inline int receive_at_own_port(struct __sk_buff *skb, __u32 port, bool is_ip6)
{
	const enum shared_port_use use = port_use_of(port);
	if (use == SHARED_PORT_UNUSED)
		return NOT_OURS;
	if (use == SHARED_PORT_SERVED && (is_ip6 ? follow_steady6(skb) : follow_steady4(skb)))
		return NOT_OURS;
	return receive_direct(skb);
}

enum { MAY_CLASH = -2 }; // in the place of a verdict: receive_direct decides

// Returns the verdict on a frame that the cache has not carried. `outcome` is that of decap_by_cache.
__noinline int steer_received(struct __sk_buff *skb, __u32 outcome)
{
	struct packet p;
	if (!parse_frame(skb, &p))
		return arp_ingress(skb, agent_takes);
	if (border_refuses_packet(skb, &p))
		return TC_ACT_SHOT;
	if (agent_takes(&p.dst))
		return has_ports(&p) ? receive_bare(skb, &p) : punt_tunnel(skb, outcome);
	if (skb->tc_index == MAY_RELAY) {
		make_plain(skb);
		return (int)bpf_redirect(skb->cb[0], 0);
	}
	if (is_nd(&p))
		return copy_nd(skb, &p, agent_takes);
	if (ip_protocol_is_tunnel(p.protocol) && is_own(&p.dst) && is_for_agent(skb, &p))
		return is_confirmation(skb, &p) ? TC_ACT_SHOT : punt_tunnel(skb, outcome);
	return flows_concern(&p) ? MAY_CLASH : NOT_OURS;
}

// ---- From the machine ----

// On egress, a delivered packet is a new one, which the machine forwards.
static __always_inline void forget_delivery(struct __sk_buff *skb)
{
	if (!is_delivered(skb))
		return;
	cache_on_forwarded(skb);
	skb->tc_index = 0;
}

// Lets a packet leave by this interface. One from the agent or its cache may need its alias.
static __always_inline int pass_sent(struct __sk_buff *skb, struct packet *p)
{
	if (skb->tc_index != SENT || alias_table() == nullptr)
		return NOT_OURS;
	if (aliases_put_back(skb, p))
		skb->tc_index = HAS_ALIAS;
	return NOT_OURS;
}

static __always_inline bool needs_agent(struct __sk_buff *skb, struct packet *p)
{
	if (flows_on_sent(skb, p)) {
		if (alias_table() != nullptr)
			aliases_forget(p);
		return true;
	}
	if (is_sent(skb)) // it was remapped
		return false;
	// A packet that the machine only routes back to the wire is another sender's, and has its leased port already.
	if (skb->ingress_ifindex != settings.uplink && is_source(&p->src))
		return true;
	return alias_table() != nullptr && aliases_remove(skb, p);
}

// The agent gets the machine's packet, unless its cache carries it.
static __always_inline int back_to_agent(struct __sk_buff *skb, struct packet *p)
{
	if (!cache_reply(skb, p))
		return (int)bpf_redirect(settings.machine_peer, 0);
	skb->tc_index = SENT;
	if (skb->ifindex == settings.uplink && routes_ignore_source())
		return pass_sent(skb, p);
	return route_packet(skb, p);
}

// The agent knows the machine by the uplink's MAC address.
static __always_inline void write_machine_mac(struct __sk_buff *skb)
{
	const struct ethernet e = from_next_hop();
	bpf_skb_store_bytes(skb, offsetof(struct ethernet, src), e.dst, MAC_BYTES, 0);
}

// ---- The machine's interface ----

SEC("tc")
int ananta_ingress(struct __sk_buff *skb)
{
	note_activity(INGRESS);
	forget_sending(skb);
	if (is_delivered(skb))
		return pass_delivered(skb);
	if (is_for_others(skb))
		return NOT_OURS;
	const int port = read_own_port(skb, false);
	const bool is_ip6 = has_type(skb, ETH_P_IPV6);
	if (port != NO_PORT && !is_filled(SHARED_NETWORKS))
		return receive_at_own_port(skb, port, is_ip6);
	const __u8 protocol = port == NO_PORT ? read_cached_protocol(skb, is_ip6) : 0;
	union finding found = { .outcome = NOT_FOR_CACHE };
	int verdict = NOT_OURS;
	if (protocol == encap_protocol(is_ip6)) {
		found = decap_by_cache(skb, is_ip6);
		if (is_carried(found))
			return deliver_cached(skb, found, SECOND_PASS_TUNNELS);
		if (found.outcome == PUNT_NO_ENTRY)
			verdict = echo_probe(skb);
	} else if (protocol == IPPROTO_TCP && find_sending_mux(TC_FRAME(skb)) != nullptr) {
		if (is_ip6 ? take_steady6(skb) : take_steady4(skb))
			return deliver_to_machine(skb, SECOND_PASS_ALL);
		const union finding by_mac = { .word = is_ip6 ? take_by_mac6(skb) : take_by_mac4(skb) };
		if (is_carried(by_mac))
			return deliver_cached(skb, by_mac, SECOND_PASS_ALL);
		if (by_mac.outcome != NOT_FOR_CACHE)
			verdict = receive_by_mac(skb, by_mac.outcome);
	}
	if (verdict == NOT_OURS)
		verdict = steer_received(skb, found.outcome);
	return verdict == MAY_CLASH ? receive_direct(skb) : verdict;
}

enum shortcut { NO_SHORTCUT, PASSES, NEEDS_ROUTE };

// Decides the usual outgoing frames without parsing them, and translates the steady replies among them.
static __always_inline enum shortcut try_shortcut(struct __sk_buff *skb, const struct ethernet *e)
{
	if (alias_table() != nullptr || mac_equal(e->dst, settings.mac))
		return NO_SHORTCUT;
	if (is_sent(skb))
		return is_data_to_wire(skb, e) ? PASSES : NO_SHORTCUT;
	const int port = read_own_port(skb, true);
	if (port != NO_PORT && port_use_of(port) == SHARED_PORT_UNUSED)
		return PASSES;
	const bool is_ip6 = has_type(skb, ETH_P_IPV6);
	if (!mac_equal(e->src, settings.mac) || (!is_ip6 && !has_type(skb, ETH_P_IP)))
		return NO_SHORTCUT;
	const enum steady_reply reply = is_ip6 ? send_steady6(skb) : send_steady4(skb);
	if (reply != STEADY_CARRIED)
		return reply == STEADY_DIRECT ? PASSES : NO_SHORTCUT;
	skb->tc_index = SENT;
	return skb->ifindex == settings.uplink && routes_ignore_source() ? PASSES : NEEDS_ROUTE;
}

SEC("tc")
int ananta_egress(struct __sk_buff *skb)
{
	struct ethernet macs;
	note_activity(EGRESS);
	forget_delivery(skb);
	const struct ethernet *e = HEADER(TC_FRAME(skb), 0, &macs);
	if (is_tagged(skb) || e == nullptr)
		return NOT_OURS;
	const enum shortcut shortcut = try_shortcut(skb, e);
	if (shortcut == PASSES || !LOAD(skb, 0, &macs))
		return NOT_OURS;
	struct packet p = {};
	if (shortcut == NO_SHORTCUT && is_sent(skb) && is_data_to_wire(skb, &macs))
		return pass_sent(skb, &p);
	if (!parse_frame(skb, &p))
		return arp_egress(skb, agent_takes);
	if (shortcut == NEEDS_ROUTE)
		return route_packet(skb, &p);
	if (is_nd(&p))
		return copy_nd(skb, &p, agent_takes);
	const bool is_from_machine = !is_sent(skb) && mac_equal(macs.src, settings.mac);
	if (is_from_machine && needs_agent(skb, &p))
		return back_to_agent(skb, &p);
	if (is_looped(&macs, &p, agent_takes))
		return to_machine(skb);
	return pass_sent(skb, &p);
}

// ---- The machine's other interfaces ----

SEC("tc")
int ananta_other_in(struct __sk_buff *skb)
{
	struct packet p = {};
	forget_sending(skb);
	if (is_delivered(skb))
		return pass_delivered(skb);
	if (is_tagged(skb) || !parse_frame(skb, &p))
		return NOT_OURS;
	return flows_concern(&p) ? receive_direct(skb) : NOT_OURS;
}

SEC("tc")
int ananta_other_out(struct __sk_buff *skb)
{
	struct packet p = {};
	forget_delivery(skb);
	if (is_sent(skb))
		return pass_sent(skb, &p);
	if (is_tagged(skb))
		return NOT_OURS;
	if (!parse_frame(skb, &p)) {
		ask_from_link_address(skb);
		return hide_pool_vips(skb) ? NOT_OURS : TC_ACT_SHOT;
	}
	if (is_nd(&p) || !needs_agent(skb, &p))
		return NOT_OURS;
	write_machine_mac(skb);
	return back_to_agent(skb, &p);
}

// ---- The agent's uplink ----

SEC("tc")
int ananta_send(struct __sk_buff *skb)
{
	struct packet p = {};
	if (has_type(skb, CACHE_REQUEST_TYPE)) {
		answer_request(skb);
		return (int)bpf_redirect(settings.port_peer, 0);
	}
	const bool is_ip = parse_frame(skb, &p);
	return send_for_program(skb, &p, is_ip, true);
}

// ---- A VM's interface ----

// Takes the place of the filter that drops all of a VM's frames. So the machine gets none of them from here, either.
SEC("tc")
int ananta_from_vm(struct __sk_buff *skb)
{
	struct packet p;
	if (is_with_worker(skb))
		return answer_neighbor(skb) ? (int)bpf_redirect(skb->ifindex, 0) : TC_ACT_SHOT;
	if (!parse_frame(skb, &p) || !cache_from_vm(skb, &p))
		return punt_from_vm(skb);
	skb->tc_index = SENT;
	return route_packet(skb, &p);
}

// ---- The agent's port for the machine ----

// Turns the worker's query about an idle connection into its answer, if the machine still has the socket
// (hostagent/core/path/conntrack/idle_resets.h). Returns true if it has done so.
__noinline int answer_for_socket(struct __sk_buff *skb, __u32 client_port)
{
	struct packet p;
	if (!parse_frame(skb, &p) || p.protocol != IPPROTO_TCP || !has_open_socket(skb, &p))
		return false;
	write_addr(skb, ETH_BYTES, &p, true, p.dst);
	write_addr(skb, ETH_BYTES, &p, false, p.src);
	write_ports(skb, &p, join_ports(p.l4.dst_port, client_port));
	return true;
}

// Delivers the machine's packet to itself. It arrives on this interface, where the hairpin address's route leads.
__noinline int deliver_own_call(struct __sk_buff *skb)
{
	struct packet p;
	if (!parse_frame(skb, &p))
		return TC_ACT_SHOT;
	skb->tc_index = 0;
	own_calls_note(&p);
	hairpin_replace(skb, &p, true, of_family(settings.hairpin, p.is_ip6));
	bpf_skb_change_type(skb, PACKET_HOST);
	return TC_ACT_OK;
}

// The worker also sends a VM's packet this way if the packet brings a permit.
SEC("tc")
int ananta_deliver(struct __sk_buff *skb)
{
	struct packet p = {};
	if (skb->pkt_type == PACKET_MULTICAST)
		return TC_ACT_SHOT;
	if (!parse_frame(skb, &p) || is_nd(&p))
		return TC_ACT_SHOT;
	const __u64 permit = cache_read_permit(skb);
	const __u64 valid_permit = permit != 0 && !needs_worker(&p) ? permit : 0;
	if (permit != 0 && !is_to_here(skb))
		return deliver_to_vm(skb, permit, valid_permit);
	if (is_own_call(&p))
		return deliver_own_call(skb);
	if (!flows_on_delivered(skb, valid_permit))
		return TC_ACT_SHOT;
	if (is_from_here(skb) && answer_for_socket(skb, p.l4.src_port))
		return (int)bpf_redirect(settings.machine_peer, 0);
	return deliver(skb, false);
}

// Passes what ananta_egress has redirected, and replies to the hairpin address. The agent has no use for the kernel's
// other frames.
SEC("tc")
int ananta_reply(struct __sk_buff *skb)
{
	struct packet p = {};
	if (skb->tc_index == CHECKSUM_PROBE)
		return answer_checksum_probe(skb);
	if (is_from_here(skb))
		return TC_ACT_OK;
	if (!parse_frame(skb, &p))
		return TC_ACT_SHOT;
	if (!addr_equal(&p.dst, &settings.hairpin[0]) && !addr_equal(&p.dst, &settings.hairpin[1]))
		return TC_ACT_SHOT;
	hairpin_replace(skb, &p, false, own_calls_find_caller(&p));
	write_machine_mac(skb);
	return TC_ACT_OK;
}
