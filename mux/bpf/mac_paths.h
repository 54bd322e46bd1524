// The paths on which packets need no tunnel (docs/internals/mac-forwarding.md), and the three messages that keep them.
//
//   mux --- probe: a copy of a client's packet, with MAC_PROBE_TTL ---------------> the server's agent
//   mux <-- echo: that probe in a tunnel ------------------------------------------ the server's agent
//   mux --- confirmation: the same tunnel, whose inner packet has the TTL 0 ------> the server's mux, if it has one
#pragma once

#include "common/bpf/lib/addresses.h"
#include "common/bpf/lib/flow_info.h"
#include "common/bpf/lib/mac_peers.h"

SHARED_MEMORY(mac_paths, struct mac_path_set); // the loader sets the size

static __always_inline __u64 path_tag(const struct mac_peer *peer, const void *vip)
{
	const record_word *words = vip;
	return cache_absorb(cache_absorb(peer->key + (peer->mac << 1), words[0]), words[1]) | 1;
}

static __always_inline struct mac_path_set *find_path_set(__u64 tag)
{
	return bpf_map_lookup_elem(&mac_paths, &(__u32){ (tag >> 40) % MAC_PATH_SETS });
}

static __always_inline struct mac_path *find_path(__u64 tag)
{
	struct mac_path_set *set = find_path_set(tag);
	if (set == nullptr)
		return nullptr;
	if (set->ways[0].tag == tag)
		return &set->ways[0];
	return set->ways[1].tag == tag ? &set->ways[1] : nullptr;
}

// Returns the path with this tag, and adds it if necessary. Returns NULL if both ways have paths in use.
static __always_inline struct mac_path *find_or_add_path(__u64 tag, __u32 now_ms)
{
	struct mac_path *path = find_path(tag);
	struct mac_path_set *set = find_path_set(tag);
	if (path != nullptr || set == nullptr)
		return path;
#pragma unroll
	for (int i = 0; i < MAC_WAYS; i++) {
		path = &set->ways[i];
		if (path->tag == 0 || (__s32)(now_ms - path->used_ms) > MAC_IDLE_MS) {
			*path = (struct mac_path){ .tag = tag, .used_ms = now_ms };
			return path;
		}
	}
	return nullptr;
}

// Returns true if `then_ms` is a time, and less than `span_ms` ago. Another CPU's clock may be a tick ahead.
static __always_inline bool is_within(__u32 then_ms, __u32 span_ms, __u32 now_ms)
{
	return then_ms != 0 && now_ms + COARSE_LAG_MS - then_ms < span_ms;
}

// ---- Outgoing paths ----
// Their functions take each address as two numbers, so that Linux 5.10 checks them only once.

// The state of an outgoing path, in one word. It is 0 if the destination has no such path.
union path_state {
	struct {
		__u64 mac : 48; // the server's
		__u64 is_valid : 1; // the path may carry packets
		__u64 is_due : 1; // it needs a probe
	};
	__u64 word;
};

static __always_inline const struct mac_peer *find_server(__u64 start, __u64 end)
{
	return find_peer(mac_key_of_server((const __u64[]){ start, end }));
}

// Returns true if a packet from this client is the machine's own, or would pass for a probe.
static __always_inline bool keeps_tunnel(struct frame f, __u64 client_start, __u64 client_end)
{
	const uint64_t words[] = { client_start, client_end };
	const struct shared_addr client = addr_of_words(words);
	return is_own(&client) || read_ttl(f, ETH_BYTES, cache_addr_is_ip6(words)) <= MAC_PROBE_TTL;
}

// Also returns true if a rule may route the frame by its mark, or if it has come back from this machine's agent.
__noinline int keeps_tunnel_by_tc(struct __sk_buff *skb, __u64 client_start, __u64 client_end)
{
	return skb->mark != 0 || skb->tc_index == NEEDS_TUNNEL || keeps_tunnel(TC_FRAME(skb), client_start, client_end);
}

__noinline int keeps_tunnel_by_xdp(struct xdp_md *xdp, __u64 client_start, __u64 client_end)
{
	return keeps_tunnel(XDP_FRAME(xdp), client_start, client_end);
}

static __always_inline bool is_probe_due(const struct mac_path *path, bool is_large, __u32 now_ms)
{
	if (path->n_unanswered == 0)
		return !is_within(path->probed_ms, is_large ? MAC_LARGE_PROBE_MS : MAC_PROBE_MS, now_ms);
	return !is_within(path->probed_ms, path->n_unanswered < MAC_QUICK_PROBES ? MAC_ECHO_MS : MAC_RETRY_MS, now_ms);
}

// Returns the union path_state for a VIP's packet to this tunnel destination. After a change of routes or neighbors,
// the kernel must first show again that it sends tunnels straight to that server.
__noinline __u64 read_path(__u64 to_start, __u64 to_end, __u64 vip_start, __u64 vip_end, int is_large)
{
	const struct mac_peer *server = find_server(to_start, to_end);
	if (server == nullptr)
		return 0;
	const struct mac_path *path = find_path(path_tag(server, (const __u64[]){ vip_start, vip_end }));
	const struct shared_summary *s = find_summary();
	if (path == nullptr || s == nullptr || path->generation != s->hop_generation)
		return 0;
	const __u32 now_ms = mac_path_ms(coarse_now_ns());
	union path_state state = { .word = server->mac };
	state.is_valid = is_within(path->answered_ms, MAC_VALID_MS, now_ms);
	state.is_due = is_probe_due(path, is_large, now_ms);
	return state.word;
}

// Lets probes begin if the kernel sends a VIP's tunnels to the server's own MAC address. `hop` has that next hop's MAC
// address, and its generation above that. The result means nothing.
__noinline int note_route(__u64 to_start, __u64 to_end, __u64 vip_start, __u64 vip_end, __u64 hop)
{
	const uint64_t vip[] = { vip_start, vip_end };
	const struct shared_addr to = addr_of_words((const uint64_t[]){ to_start, to_end });
	const struct mac_peer *server = find_server(to_start, to_end);
	if (server == nullptr || server->mac != hop << 16 >> 16 || !peer_has_address(server, &to))
		return 0;
	struct mac_path *path = find_or_add_path(path_tag(server, vip), mac_path_ms(coarse_now_ns()));
	if (path == nullptr)
		return 0;
	path->vip = mac_hash_vip(vip);
	path->generation = hop >> 48;
	return 0;
}

static __always_inline void write_ttl(struct __sk_buff *skb, __u8 before, __u8 ttl)
{
	const bool is_ip6 = has_type(skb, ETH_P_IPV6);
	if (!is_ip6)
		bpf_l3_csum_replace(skb, ETH_BYTES + offsetof(struct iphdr, check), before, ttl, sizeof(__u16));
	bpf_skb_store_bytes(skb, ETH_BYTES + ttl_offset(is_ip6), &ttl, sizeof ttl, 0);
}

// Sends a copy of the frame to a server as a probe. If the last probe has no echo, the path carries no packets until
// one comes, and this returns false.
__noinline int send_probe(struct __sk_buff *skb, __u64 to_start, __u64 to_end, __u64 vip_start, __u64 vip_end)
{
	const struct mac_peer *server = find_server(to_start, to_end);
	struct mac_path *path =
		server != nullptr ? find_path(path_tag(server, (const __u64[]){ vip_start, vip_end })) : nullptr;
	if (path == nullptr)
		return false;
	const bool was_answered = path->n_unanswered++ == 0;
	if (!was_answered)
		path->answered_ms = 0;
	path->used_ms = path->probed_ms = mac_path_ms(coarse_now_ns());
	const __u8 ttl = read_ttl(TC_FRAME(skb), ETH_BYTES, has_type(skb, ETH_P_IPV6));
	write_ttl(skb, ttl, MAC_PROBE_TTL);
	bpf_clone_redirect(skb, settings.uplink, address_to_peer(skb, server->mac));
	write_ttl(skb, MAC_PROBE_TTL, ttl);
	skb->tc_index = 0;
	return was_answered;
}

// Swaps the two addresses of this size that begin at `off`. No checksum changes by that.
static __always_inline void swap_addresses(struct __sk_buff *skb, __u32 off, __u32 n_bytes)
{
	__u8 both[2][sizeof(struct shared_addr)];
	bpf_skb_load_bytes(skb, off, both[0], n_bytes);
	bpf_skb_load_bytes(skb, off + n_bytes, both[1], n_bytes);
	bpf_skb_store_bytes(skb, off, both[1], n_bytes, 0);
	bpf_skb_store_bytes(skb, off + n_bytes, both[0], n_bytes, 0);
}

// Takes the echo of the server with this MAC address, and turns it into the confirmation. Returns the verdict.
__noinline int receive_echo(struct __sk_buff *skb, __u64 tag, __u64 mac)
{
	const bool is_ip6 = has_type(skb, ETH_P_IPV6);
	struct mac_path *path = find_path(tag);
	if (path == nullptr || path->n_unanswered == 0)
		return TC_ACT_SHOT;
	path->n_unanswered = 0;
	path->answered_ms = mac_path_ms(coarse_now_ns());
	if (is_own_mac(mac))
		return TC_ACT_SHOT;
	if (is_ip6)
		swap_addresses(skb, ETH_BYTES + offsetof(struct ipv6hdr, saddr), sizeof(struct in6_addr));
	else
		swap_addresses(skb, ETH_BYTES + offsetof(struct iphdr, saddr), sizeof(__be32));
	bpf_skb_store_bytes(skb, ETH_BYTES + (is_ip6 ? IP6_BYTES : IP4_BYTES) + ttl_offset(is_ip6), &(__u8){ 0 }, 1, 0);
	return (int)bpf_redirect(settings.uplink, address_to_peer(skb, mac));
}

// ---- Incoming paths ----

// Returns true if clients on the peer's machine have lately called the VIP here. Their packets look like forwarded
// ones, and must not skip this mux, so the peer gets no path.
static __always_inline bool has_own_clients(const struct mac_path *path, __u32 now_ms)
{
	return is_within(path->syn_ms, MAC_IDLE_MS, now_ms);
}

static __always_inline int receive_confirmation(__u64 tag)
{
	const __u32 now_ms = mac_path_ms(coarse_now_ns());
	struct mac_path *path = find_or_add_path(tag, now_ms);
	if (path != nullptr && !has_own_clients(path, now_ms))
		path->used_ms = path->answered_ms = now_ms;
	return TC_ACT_SHOT;
}

enum { UNBALANCED = -2 }; // in the place of a verdict: the frame is a client's, like any other

// Returns the verdict on a SYN or a probe from a mux's machine. `tag` is that of its incoming path.
static __always_inline int receive_syn_or_probe(const struct shared_addr *dst, __u64 tag, bool is_probe)
{
	const __u32 now_ms = mac_path_ms(coarse_now_ns());
	if (!has(&vips, dst))
		return UNBALANCED;
	struct mac_path *path = find_or_add_path(tag, now_ms);
	if (is_probe)
		return path == nullptr || has_own_clients(path, now_ms) ? TC_ACT_SHOT : NOT_OURS;
	if (path != nullptr) {
		path->answered_ms = 0;
		path->used_ms = path->syn_ms = now_ms;
	}
	return UNBALANCED;
}

// Reads the destination and the flags of a TCP segment in an IP packet without options. Returns false for any other
// frame.
static __always_inline bool read_segment(struct __sk_buff *skb, uint64_t ret_dst[2], __u8 *ret_flags)
{
	if (has_type(skb, ETH_P_IP)) {
		struct iphdr spare;
		const struct iphdr *ip = HEADER(TC_FRAME(skb), ETH_BYTES, &spare);
		if (ip == nullptr || !is_plain_tcp4(ip))
			return false;
		ret_dst[1] = mapped_word(ip->daddr);
		return LOAD(skb, ETH_BYTES + IP4_BYTES + offsetof(struct segment, flags), ret_flags);
	}
	alignas(8) struct ipv6hdr spare;
	const struct ipv6hdr *ip = HEADER(TC_FRAME(skb), ETH_BYTES, &spare);
	if (!has_type(skb, ETH_P_IPV6) || ip == nullptr || !is_plain_tcp6(ip))
		return false;
	__builtin_memcpy(ret_dst, ANY_ALIGNMENT(&ip->daddr), sizeof ip->daddr);
	return LOAD(skb, ETH_BYTES + IP6_BYTES + offsetof(struct segment, flags), ret_flags);
}

// Returns the verdict on a frame, or UNBALANCED unless another mux has forwarded it or probes with it.
__noinline int receive_from_mux(struct __sk_buff *skb)
{
	const struct mac_peer *mux = find_sending_mux(TC_FRAME(skb));
	uint64_t dst[2] = {};
	__u8 flags;
	if (mux == nullptr || !read_segment(skb, dst, &flags))
		return UNBALANCED;
	const __u64 tag = path_tag(mux, dst);
	const bool is_syn = (flags & TCP_SYN) != 0;
	if (is_syn && is_own_mac(mux->mac)) // this mux's own packets for its agent never come here
		return UNBALANCED;
	if (is_syn || read_ttl(TC_FRAME(skb), ETH_BYTES, has_type(skb, ETH_P_IPV6)) == MAC_PROBE_TTL)
		return receive_syn_or_probe((const struct shared_addr *)dst, tag, !is_syn);
	const struct mac_path *path = find_path(tag);
	if (path == nullptr || !is_within(path->answered_ms, MAC_CONFIRMED_MS, mac_path_ms(coarse_now_ns())))
		return UNBALANCED;
	skb->tc_index = BY_MAC;
	return NOT_OURS;
}

// Returns the verdict on a tunnel to this machine that has MAC_PROBE_TTL, and this source. It is NOT_OURS unless a peer
// has sent it.
__noinline int receive_echo_or_confirmation(struct __sk_buff *skb, __u64 src_start, __u64 src_end)
{
	const bool is_ip6 = has_type(skb, ETH_P_IPV6);
	const __u32 inner = ETH_BYTES + (is_ip6 ? IP6_BYTES : IP4_BYTES);
	const struct shared_addr src = addr_of_words((const uint64_t[]){ src_start, src_end });
	alignas(8) struct shared_addr vip = addr_of_ip4(0);
	struct ethernet e;
	if (is_ip6 ? !LOAD(skb, inner + offsetof(struct ipv6hdr, daddr), &vip)
	           : !LOAD(skb, inner + offsetof(struct iphdr, daddr), &vip.words[3]))
		return NOT_OURS;
	if (!LOAD(skb, 0, &e))
		return NOT_OURS;
	const bool is_echo = read_ttl(TC_FRAME(skb), inner, is_ip6) == MAC_PROBE_TTL;
	const __u64 mac = mac_as_word(e.src);
	const struct mac_peer *peer = is_echo ? find_server(src_start, src_end) : find_peer(mac_key_of_mux(mac));
	if (peer == nullptr || peer->mac != mac || !peer_has_address(peer, &src))
		return NOT_OURS;
	const __u64 tag = path_tag(peer, &vip);
	return is_echo ? receive_echo(skb, tag, mac) : receive_confirmation(tag);
}
