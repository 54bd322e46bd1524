// A sender behind a veth or a tap leaves its checksum to the NIC, and writes only the sum of the pseudo-header. XDP
// loses the kernel's note of that, so it completes such a checksum itself. A correct checksum that happens to equal
// that sum comes out the same.
#pragma once

#include "common/bpf/lib/flow_info.h"
#include "common/packet/checksum.h"

enum { SUM_BLOCK_WORDS = 8, SUM_BLOCK_BYTES = 4 * SUM_BLOCK_WORDS, SUMMED_BYTES_MAX = 4096 };

static __always_inline __u64 add_halves(__u64 word)
{
	return (word >> 32) + (__u32)word;
}

static __always_inline __u16 fold_sum(__u64 sum)
{
	return checksum_fold(add_halves(add_halves(sum)));
}

// Returns the sum of the 32-bit words in `n_blocks` of SUM_BLOCK_BYTES, from `off` on.
// Each loop has a global function, so that the verifier does not multiply their paths.
__noinline __u64 sum_blocks(struct xdp_md *xdp, __u32 off, __u32 n_blocks)
{
	__u64 sum = 0;
	for (__u32 i = 0; i < SUMMED_BYTES_MAX / SUM_BLOCK_BYTES && i < n_blocks; i++) {
		__u32 spare[SUM_BLOCK_WORDS];
		const __u32 *words = header_at(XDP_FRAME(xdp), off + i * SUM_BLOCK_BYTES, spare, sizeof spare);
		if (words == nullptr)
			break;
#pragma unroll
		for (__u32 k = 0; k < SUM_BLOCK_WORDS; k++)
			sum += words[k];
	}
	return sum;
}

// Returns the sum of the bytes behind the last whole block, taken as 16-bit words.
__noinline __u64 sum_last_bytes(struct xdp_md *xdp, __u32 off, __u32 n_bytes)
{
	__u64 sum = 0;
	for (__u32 i = 0; i < SUM_BLOCK_BYTES && i < n_bytes; i++) {
		const __u8 *byte = bytes_in_place(XDP_FRAME(xdp), off + i, 1);
		if (byte == nullptr)
			break;
		sum += (__u32)*byte << i % 2 * 8;
	}
	return sum;
}

// Returns the folded sum of a packet's pseudo-header. The prefix of a mapped IPv4 address adds nothing to such a sum.
static __always_inline __u16 sum_pseudo_header(const struct cache_key *k, bool is_ip6, __u16 l4_bytes)
{
	__u64 sum = add_halves(k->src[1]) + add_halves(k->dst[1]) + bpf_htons(k->protocol) + bpf_htons(l4_bytes);
	if (is_ip6)
		sum += add_halves(k->src[0]) + add_halves(k->dst[0]);
	return fold_sum(sum);
}

// Completes the L4 checksum of a packet if its sender has left that to the NIC. Call it after measure_packet.
// Returns false if the packet must go to tc.
static __always_inline bool complete_checksum(struct xdp_md *xdp, const struct packet *p, const struct flow_info *info)
{
	if (!settings.has_partial_checksums)
		return true;
	const bool is_udp = p->protocol == IPPROTO_UDP;
	const __u32 l4_bytes = info->total - ip_bytes(p);
	const __u32 off = is_udp ? offsetof(struct udp_header, checksum) : offsetof(struct tcp_header, checksum);
	__be16 *field = (__be16 *)bytes_in_place(XDP_FRAME(xdp), p->l4_off + off, sizeof *field);
	if (field == nullptr)
		return false;
	if (*field != sum_pseudo_header(&info->key, p->is_ip6, l4_bytes))
		return true;
	const __be16 udp_length = p->l4.echo_id; // they lie in the same place
	if (l4_bytes > SUMMED_BYTES_MAX || (is_udp && udp_length != bpf_htons(l4_bytes)))
		return false;
	const __u32 n_last = l4_bytes % SUM_BLOCK_BYTES;
	__u64 sum = sum_blocks(xdp, p->l4_off, l4_bytes / SUM_BLOCK_BYTES);
	sum += sum_last_bytes(xdp, p->l4_off + l4_bytes - n_last, n_last);
	const __be16 checksum = ~fold_sum(sum);
	*field = checksum != 0 ? checksum : 0xffff;
	return true;
}
