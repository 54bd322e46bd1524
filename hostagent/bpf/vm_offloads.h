// Checks the work that a VM leaves to the NIC, before the filters carry its frame.
//
// A VM says where the NIC shall write a *partial* checksum. In the place of an address or a port, that checksum would
// change the packet after the walls have seen it. The worker completes each checksum first. A filter can neither do
// that nor read the place, so it cuts a copy of the frame, and watches how the kernel treats that copy.
#pragma once

#include "common/bpf/lib/hooks.h"
#include "hostagent/bpf/serve.h"

enum { SEGMENT_BYTES_MIN = 48 }; // the worker refuses shorter segments (frame_may_have_segments)

struct checksum_probe {
	__u32 field_off; // of the TCP or UDP checksum
	__u32 is_harmless; // the partial checksum does not lie before that field
};

struct {
	__uint(type, BPF_MAP_TYPE_PERCPU_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, struct checksum_probe);
} checksum_probes SEC(".maps");

static __always_inline struct checksum_probe *find_checksum_probe(void)
{
	return bpf_map_lookup_elem(&checksum_probes, &(__u32){ 0 });
}

// Returns true if the frame has a partial checksum, or if that is unknown. No field shows it, but the helper for
// checksums then leaves any word of the frame alone. This tries it on the frame's first word.
static __always_inline bool has_partial_checksum(struct __sk_buff *skb)
{
	__u16 before = 0;
	__u16 after = 0;
	if (!LOAD(skb, 0, &before) || bpf_l4_csum_replace(skb, 0, 0, 1, sizeof before) != 0 || !LOAD(skb, 0, &after))
		return true;
	if (after == before)
		return true;
	bpf_skb_store_bytes(skb, 0, &before, sizeof before, 0);
	return false;
}

// Cuts a copy of a VM's frame within the usual field of its checksum. If that would cut a partial checksum off, the
// kernel refuses, or a newer one forgets the checksum. Returns the verdict on the copy.
static __always_inline int answer_checksum_probe(struct __sk_buff *skb)
{
	enum { INVALID_ARGUMENT = -22 };
	struct checksum_probe *probe = find_checksum_probe();
	if (probe == nullptr)
		return TC_ACT_STOLEN;
	const long code = bpf_skb_change_tail(skb, probe->field_off + 1, 0);
	probe->is_harmless = code == INVALID_ARGUMENT || (code == 0 && !has_partial_checksum(skb));
	return TC_ACT_STOLEN;
}

// Returns true if a frame's partial checksum does not lie before the field at `field_off`. The egress filter of the
// machine's port answers before the helper returns.
static __always_inline bool probe_checksum(struct __sk_buff *skb, __u32 field_off)
{
	struct checksum_probe *probe = find_checksum_probe();
	if (probe == nullptr)
		return false;
	*probe = (struct checksum_probe){ .field_off = field_off };
	skb->tc_index = CHECKSUM_PROBE;
	bpf_clone_redirect(skb, settings.machine_peer, 0);
	skb->tc_index = 0;
	return *(volatile __u32 *)&probe->is_harmless != 0;
}

// Returns the sum of a UDP packet's pseudo header, which the field of a partial checksum holds.
static __always_inline __u16 sum_pseudo_header(const struct packet *p, __u32 l4_bytes)
{
	__u64 sum = bpf_htons(IPPROTO_UDP) + bpf_htons(l4_bytes);
	for (int i = 0; i < 4; i++)
		sum += (__u64)p->src.words[i] + p->dst.words[i];
	const __u32 folded = fold_sum(sum);
	return (folded + (folded << 16 | folded >> 16)) >> 16;
}

// Returns true if a single packet's checksum is complete, or is left to the NIC in the usual way. A packet in a UDP
// tunnel may have a partial checksum while the tunnel's is complete, and the helpers would then spoil the tunnel's.
SUBPROGRAM int has_usual_checksum(struct __sk_buff *skb, const struct packet *p, __u32 l4_bytes)
{
	if (p == nullptr)
		return false;
	if (!has_partial_checksum(skb))
		return true;
	if (p->protocol == IPPROTO_TCP)
		return probe_checksum(skb, p->l4_off + TCP_CHECKSUM);
	const __u16 checksum = p->l4.echo_sequence; // they lie in the same place
	return checksum == sum_pseudo_header(p, l4_bytes) && probe_checksum(skb, p->l4_off + UDP_CHECKSUM);
}

// Returns the reason why the worker must see a VM's frame because of its offloads, or PUNT_NONE.
// The kernel itself checks where the checksum of a large TCP frame lies. A container may forward a large frame that it
// has got from a tunnel, and a NIC would segment that frame as one.
static __always_inline enum punt_reason check_offloads(struct __sk_buff *skb, const struct packet *p,
                                                       const struct flow_info *info)
{
	if (skb->gso_size == 0)
		return has_usual_checksum(skb, p, info->total - ip_bytes(p)) ? PUNT_NONE : PUNT_HEADER;
	if (p->protocol != IPPROTO_TCP || skb->gso_size < SEGMENT_BYTES_MIN)
		return PUNT_LARGE_FRAME;
	return (info->flags & TCP_SYN) != 0 || skb->tc_index == WAS_TUNNELED ? PUNT_LARGE_FRAME : PUNT_NONE;
}
