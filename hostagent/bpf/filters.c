// The agent's tc filters on a shared uplink (docs/internals/shared-uplinks.md). Upgrades find programs and maps by
// name.
#include "common/bpf/lib/neighbors.h"
#include "common/packet/signed/path_probe.h"
#include "hostagent/bpf/aliases.h"
#include "hostagent/bpf/echo.h"
#include "hostagent/bpf/opening.h"
#include "hostagent/bpf/reports.h"
#include "hostagent/bpf/vm_neighbors.h"
#include "hostagent/bpf/vms.h"

// ---- Towards the machine ----

__noinline int deliver_with_care(struct __sk_buff *skb)
{
	struct packet p;
	if (!parse_frame(skb, &p))
		return TC_ACT_SHOT;
	if (is_link_address(
			&p.src)) // the worker does not know that the machine is the client, and may have cached the flow
		return (int)bpf_redirect(settings.machine_peer, BPF_F_INGRESS);
	aliases_on_delivered(skb);
	const struct shared_route *route = routes_lookup(&p.src);
	if (route == nullptr || route->arrival == 0)
		return to_machine(skb);
	return to_arrival(skb, route);
}

// Every packet from the agent enters the machine as a new one, whether the worker or the cache has carried it. So it
// has none of the tunnel's state in netfilter, and whoever watches the interface sees it.
static __always_inline int deliver(struct __sk_buff *skb)
{
	skb->tc_index = DELIVERED;
	if (is_filled(SHARED_ROUTES) || alias_table() != nullptr)
		return deliver_with_care(skb);
	return to_machine(skb);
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

// Returns a finding whose outcome is PUNT_NONE or CARRIED_SPECIAL if the cache has done the agent's work. Otherwise the
// frame is unchanged.
static __always_inline union finding decap_by_cache(struct __sk_buff *skb)
{
	const bool is_ip6 = has_type(skb, ETH_P_IPV6);
	const __u32 off = is_ip6 ? offsetof(struct ipv6hdr, nexthdr) : offsetof(struct iphdr, protocol);
	union finding found = { .outcome = NO_PLAIN_TUNNEL };
	__u8 protocol = 0;
	if (!has_cache() || skb->pkt_type != PACKET_HOST || (!is_ip6 && !has_type(skb, ETH_P_IP)))
		return found;
	if (!LOAD(skb, ETH_BYTES + off, &protocol) || protocol != encap_protocol(is_ip6))
		return found;
	found.word = is_ip6 ? decap_known6(skb) : decap_known4(skb);
	if (found.outcome == FIRST_PACKET)
		found.outcome = decap_first(skb, found.entry_place, found.record);
	return found;
}

// Delivers a packet that the cache has taken out of its tunnel.
static __always_inline int deliver_cached(struct __sk_buff *skb, union finding found)
{
	const struct cache_entry *e = entry_at(found.entry_place);
	if (skb->vlan_present) // a priority tag
		bpf_skb_vlan_pop(skb);
	if (e != nullptr && e->link != 0)
		return to_vm(skb, e, skb->gso_size != 0 ? WAS_TUNNELED : 0);
	if (found.outcome == CARRIED_SPECIAL && !flows_on_delivered(skb, SAME_PERMIT))
		return TC_ACT_SHOT;
	return deliver(skb);
}

// Passes a tunnel to the agent. `outcome` is that of decap_by_cache.
static __always_inline int punt_tunnel(struct __sk_buff *skb, __u32 outcome)
{
	if (outcome != NO_PLAIN_TUNNEL)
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
	if (is_nd(&p))
		return copy_nd(skb, &p, agent_takes);
	if (ip_protocol_is_tunnel(p.protocol) && is_own(&p.dst) && is_for_agent(skb, &p))
		return punt_tunnel(skb, outcome);
	return flows_concern(&p) ? MAY_CLASH : NOT_OURS;
}

// Clears the flags of a delivered packet before other software sees it.
static __always_inline int pass_delivered(struct __sk_buff *skb)
{
	skb->tc_index = HANDED_OVER;
	skb->cb[0] = 0;
	return NOT_OURS;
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
	const union finding found = decap_by_cache(skb);
	if (found.outcome == PUNT_NONE || found.outcome == CARRIED_SPECIAL)
		return deliver_cached(skb, found);
	int verdict = found.outcome == PUNT_NO_ENTRY ? echo_probe(skb) : NOT_OURS;
	if (verdict == NOT_OURS)
		verdict = steer_received(skb, found.outcome);
	return verdict == MAY_CLASH ? receive_direct(skb) : verdict;
}

SEC("tc")
int ananta_egress(struct __sk_buff *skb)
{
	struct packet p = {};
	struct ethernet spare;
	note_activity(EGRESS);
	forget_delivery(skb);
	const struct ethernet *e = HEADER(TC_FRAME(skb), 0, &spare);
	if (is_tagged(skb) || e == nullptr)
		return NOT_OURS;
	if (is_sent(skb) && is_data_to_wire(skb, e))
		return pass_sent(skb, &p);
	if (!parse_frame(skb, &p))
		return arp_egress(skb, agent_takes);
	if (is_nd(&p))
		return copy_nd(skb, &p, agent_takes);
	const struct ethernet macs = *e; // the next step may move the frame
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
	return deliver(skb);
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
