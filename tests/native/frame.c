#include "tests/native/frame.h"

#include <errno.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <linux/pkt_cls.h>
#include <netinet/in.h>

#include "common/base/bytes.h"
#include "common/base/check.h"

enum {
	ENOTSUPP = 524, // the kernel's own number
	OFFSET_MAX = 0xffff,
	ROOM_MAX = 0xfff,
	GROWN_FRAME_MAX = 16064, // SKB_MAX_ALLOC, which does not apply to a large frame
	CSUM_DIFF_BYTES_MAX = 512,
};

static struct native_frame *running;

int native_frame_run(struct native_frame *frame, native_program_fn program)
{
	CHECK(running == NULL);
	CHECK(frame->skb.len >= ETH_HLEN && frame->skb.len <= frame->capacity);
	frame->skb.protocol = load16(frame->data + offsetof(struct ethhdr, h_proto));
	frame->target = (struct native_target){ 0 };
	running = frame;
	const int verdict = program(&frame->skb);
	running = NULL;
	return verdict;
}

// ---- Bytes ----

// NULL: the frame does not have them all.
static uint8_t *bytes_at(const struct __sk_buff *skb, uint32_t off, uint32_t n)
{
	CHECK(skb == &running->skb && n != 0);
	if (off > OFFSET_MAX || (uint64_t)off + n > skb->len)
		return NULL;
	return running->data + off;
}

__u8 *helper_frame_data(const void *context)
{
	CHECK(context == &running->skb);
	return running->data;
}

__u8 *helper_frame_data_end(const void *context)
{
	const uint32_t n = running->linear_bytes;
	return helper_frame_data(context) + (n != 0 && n < running->skb.len ? n : running->skb.len);
}

long bpf_skb_load_bytes(const void *skb, __u32 off, void *to, __u32 n)
{
	const uint8_t *from = bytes_at(skb, off, n);
	if (from == NULL) {
		memset(to, 0, n);
		return -EFAULT;
	}
	memcpy(to, from, n);
	return 0;
}

long bpf_skb_store_bytes(struct __sk_buff *skb, __u32 off, const void *from, __u32 n, __u64 flags)
{
	CHECK((flags & ~(__u64)BPF_F_RECOMPUTE_CSUM) == 0);
	uint8_t *to = bytes_at(skb, off, n);
	if (to == NULL)
		return -EFAULT;
	memcpy(to, from, n);
	return 0;
}

static long grow_frame(struct native_frame *f, uint32_t n, bool is_tunnel)
{
	uint8_t *ip = f->data + ETH_HLEN;
	if (f->skb.gso_size == 0 && f->skb.len + n > GROWN_FRAME_MAX)
		return -ENOTSUPP;
	if (f->skb.len + n > f->capacity)
		return -ENOMEM;
	if (is_tunnel && f->is_encapsulated)
		return -EALREADY;
	memmove(ip + n, ip, f->skb.len - ETH_HLEN);
	memset(ip, 0, n);
	f->skb.len += n;
	f->is_encapsulated |= is_tunnel;
	return 0;
}

static long shrink_frame(struct native_frame *f, uint32_t n, uint32_t ip_header_bytes)
{
	uint8_t *ip = f->data + ETH_HLEN;
	if (f->skb.len < ETH_HLEN + n + ip_header_bytes)
		return -ENOTSUPP;
	f->skb.len -= n;
	memmove(ip, ip + n, f->skb.len - ETH_HLEN);
	return 0;
}

long bpf_skb_adjust_room(struct __sk_buff *skb, __s32 change, __u32 mode, __u64 flags)
{
	const bool is_ip6 = skb->protocol == htons(ETH_P_IPV6);
	const __u64 own_family = is_ip6 ? BPF_F_ADJ_ROOM_ENCAP_L3_IPV6 : BPF_F_ADJ_ROOM_ENCAP_L3_IPV4;
	const __u64 tunnel = flags & ~(__u64)(BPF_F_ADJ_ROOM_FIXED_GSO | BPF_F_ADJ_ROOM_NO_CSUM_RESET);
	CHECK(mode == BPF_ADJ_ROOM_MAC && (flags & BPF_F_ADJ_ROOM_FIXED_GSO) != 0);
	CHECK(change >= -ROOM_MAX && change <= ROOM_MAX);
	if (!is_ip6 && skb->protocol != htons(ETH_P_IP))
		return -ENOTSUPP;
	CHECK(tunnel == 0 || (tunnel == own_family && change > 0));
	if (change < 0)
		return shrink_frame(running, -change, is_ip6 ? 40 : 20);
	return grow_frame(running, change, tunnel != 0);
}

long bpf_xdp_adjust_head(struct xdp_md *xdp, int change)
{
	uint8_t *data = helper_frame_data(xdp);
	const uint32_t n = (uint32_t)-change;
	CHECK(change < 0);
	if (running->skb.len + n > running->capacity)
		return -EINVAL;
	memmove(data + n, data, running->skb.len);
	memset(data, 0xee, n); // the kernel does not clear the room
	running->skb.len += n;
	if (running->linear_bytes != 0)
		running->linear_bytes += n;
	return 0;
}

// The filters call it only for a partial checksum, which no native frame has.
long bpf_skb_change_tail(struct __sk_buff *skb, __u32 len, __u64 flags)
{
	CHECK(false);
	return -EINVAL;
}

long bpf_skb_change_type(struct __sk_buff *skb, __u32 type)
{
	if (skb->pkt_type > PACKET_OTHERHOST || type > PACKET_OTHERHOST)
		return -EINVAL;
	skb->pkt_type = type;
	return 0;
}

long bpf_skb_vlan_pop(struct __sk_buff *skb)
{
	CHECK(skb->protocol != htons(ETH_P_8021Q) && skb->protocol != htons(ETH_P_8021AD)); // a tag among the bytes
	skb->vlan_present = 0;
	skb->vlan_proto = 0;
	skb->vlan_tci = 0;
	return 0;
}

// ---- Checksums (RFC 1624) ----

static uint32_t add_with_carry(uint32_t a, uint32_t b)
{
	const uint64_t sum = (uint64_t)a + b;
	return (uint32_t)(sum + (sum >> 32));
}

// The result has 32 bits, as in older kernels. Newer ones fold it, and a filter must work with both.
__s64 bpf_csum_diff(const __be32 *from, __u32 from_bytes, const __be32 *to, __u32 to_bytes, __wsum seed)
{
	CHECK(from_bytes % 4 == 0 && to_bytes % 4 == 0 && from_bytes + to_bytes <= CSUM_DIFF_BYTES_MAX);
	uint32_t sum = seed;
	for (uint32_t i = 0; i < from_bytes / 4; i++)
		sum = add_with_carry(sum, ~from[i]);
	for (uint32_t i = 0; i < to_bytes / 4; i++)
		sum = add_with_carry(sum, to[i]);
	return sum;
}

// No native frame has a NIC's sum. The kernel's runs check those (tests/unit/common/bpf/all_builds.c).
__s64 bpf_csum_update(struct __sk_buff *skb, __wsum change)
{
	return -ENOTSUPP;
}

long bpf_l4_csum_replace(struct __sk_buff *skb, __u32 off, __u64 from, __u64 to, __u64 flags)
{
	const __u64 size = flags & ~(__u64)(BPF_F_PSEUDO_HDR | BPF_F_MARK_MANGLED_0);
	const bool is_optional = (flags & BPF_F_MARK_MANGLED_0) != 0;
	CHECK(size == 0 || size == 2 || size == 4);
	CHECK(from >> 8 * size == 0);
	uint8_t *field = bytes_at(skb, off, 2);
	if (field == NULL || off % 2 != 0)
		return -EFAULT;
	if (is_optional && load16(field) == 0)
		return 0;
	uint32_t sum = add_with_carry(~(uint32_t)load16(field), (uint32_t)to);
	if (size != 0) // otherwise `to` is a difference
		sum = add_with_carry(sum, ~(uint32_t)from);
	sum = (sum & 0xffff) + (sum >> 16);
	uint16_t checksum = (uint16_t) ~(sum + (sum >> 16));
	if (is_optional && checksum == 0)
		checksum = 0xffff;
	store16(field, checksum);
	return 0;
}

long bpf_l3_csum_replace(struct __sk_buff *skb, __u32 off, __u64 from, __u64 to, __u64 size)
{
	CHECK(size <= 4);
	return bpf_l4_csum_replace(skb, off, from, to, size);
}

// ---- Redirects ----

static struct native_target target_of(uint32_t ifindex, uint64_t flags)
{
	CHECK(flags == 0 || flags == BPF_F_INGRESS);
	return (struct native_target){ .ifindex = ifindex, .is_ingress = flags != 0 };
}

long bpf_redirect(__u32 ifindex, __u64 flags)
{
	running->target = target_of(ifindex, flags);
	return TC_ACT_REDIRECT;
}

long bpf_redirect_neigh(__u32 ifindex, const struct bpf_redir_neigh *next_hop, int size, __u64 flags)
{
	CHECK(flags == 0 && (size == 0 || size == sizeof *next_hop));
	running->target = (struct native_target){ .ifindex = ifindex, .is_routed = true };
	if (size != 0)
		running->target.next_hop = *next_hop;
	return TC_ACT_REDIRECT;
}

long bpf_clone_redirect(struct __sk_buff *skb, __u32 ifindex, __u64 flags)
{
	const struct native_target target = target_of(ifindex, flags);
	if (running->on_clone != NULL)
		running->on_clone(running->user, running, target);
	return 0;
}
