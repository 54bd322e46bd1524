// The equipment of tests/bench/machine-cost: a switch, a packet generator, a sink and an echo server.
#include <linux/bpf.h>
#include <linux/if_ether.h>
#include <linux/pkt_cls.h>

#include <bpf/bpf_endian.h>
#include <bpf/bpf_helpers.h>

enum { MAX_LINKS = 256, MAX_CPUS = 1024, MAX_FRAME = 128 };

#define TABLE(name, kind, size, key_type, value_type) \
	struct {                                          \
		__uint(type, kind);                           \
		__uint(max_entries, size);                    \
		__type(key, key_type);                        \
		__type(value, value_type);                    \
	} name SEC(".maps")

int switch_frame(struct __sk_buff *skb);
int strip_skb(struct xdp_md *context);
int generate(struct xdp_md *context);
int sink(struct xdp_md *context);
int pass(struct xdp_md *context);
int echo(struct __sk_buff *skb);

// ---- the switch (switch.py) ----

TABLE(link_of_mac, BPF_MAP_TYPE_HASH, MAX_LINKS, __u64, __u32);
TABLE(switch_ns, BPF_MAP_TYPE_ARRAY, MAX_LINKS, __u32, __u64); // by the sender's port
TABLE(port_of_adapter, BPF_MAP_TYPE_ARRAY, MAX_LINKS, __u32, __u32);

// Runs in the sender's thread. Unlike a plain redirect, a clone is sent at once, so the program can time that.
SEC("tc") int switch_frame(struct __sk_buff *skb)
{
	const __u64 began_ns = bpf_ktime_get_ns();
	const __u32 sender = skb->ifindex;
	__u64 mac = 0;
	bpf_skb_load_bytes(skb, 0, &mac, ETH_ALEN);
	const __u32 *link = bpf_map_lookup_elem(&link_of_mac, &mac);
	__u64 *spent_ns = bpf_map_lookup_elem(&switch_ns, &sender);
	if (link == NULL || spent_ns == NULL)
		return TC_ACT_OK;
	bpf_clone_redirect(skb, *link, 0);
	*spent_ns += bpf_ktime_get_ns() - began_ns;
	return TC_ACT_STOLEN;
}

// Passes a frame on without its skb, as a NIC would hand it to an XDP program.
SEC("xdp") int strip_skb(struct xdp_md *context)
{
	const __u32 adapter = context->ingress_ifindex;
	const __u32 *port = bpf_map_lookup_elem(&port_of_adapter, &adapter);
	if (port == NULL)
		return XDP_DROP;
	return (int)bpf_redirect(*port, 0);
}

// ---- the generator and the sink (generator.py) ----

// The packets of one CPU. Names that end in _at are offsets in a frame.
struct stream {
	__u64 count_from_ns;
	__u64 repeat_until_ns; // until then, the sink turns each frame into the next packet
	__u32 n_repeated; // between those times
	__u32 n_arrived; // after them
	__u32 n_sent;
	__u32 port;
	__u32 n_flows;
	__u32 n_vips;
	__u32 client_at; // of the address's last word, like the next
	__u32 vip_at;
	__u32 checksum_at;
	__u32 bytes;
	__u32 expected_bytes;
	__u32 expected_at;
	__u32 expected_word;
	__u32 expected_mask;
	__u8 first_frame[MAX_FRAME + sizeof(__u32)]; // the verifier wants room for a word at each offset
	__u8 frame[MAX_FRAME + sizeof(__u32)];
	__u8 gap[128]; // two CPUs share no cache line
};

TABLE(streams, BPF_MAP_TYPE_ARRAY, MAX_CPUS, __u32, struct stream);

static __always_inline struct stream *own_stream(void)
{
	const __u32 cpu = bpf_get_smp_processor_id();
	return bpf_map_lookup_elem(&streams, &cpu);
}

static __always_inline void offset_address(struct stream *s, __u32 at, __u32 n)
{
	const __u32 first = bpf_ntohl(*(__be32 *)&s->first_frame[at % MAX_FRAME]);
	*(__be32 *)&s->frame[at % MAX_FRAME] = bpf_htonl(first + n);
}

// The checksum is a sum modulo 65,535, so it falls by as much as the addresses have risen. It never becomes 0.
static __always_inline void offset_checksum(struct stream *s, __u32 n)
{
	const __u32 at = s->checksum_at % MAX_FRAME;
	const __u32 sum = 0xffff - bpf_ntohs(*(__be16 *)&s->first_frame[at]);
	*(__be16 *)&s->frame[at] = bpf_htons(0xffff - (sum + n) % 0xffff);
}

static __always_inline int send_next(struct xdp_md *context, struct stream *s)
{
	const __u64 prime = 1000000007; // visits all flows in a scattered order
	const __u32 flow = s->n_sent++ * prime % s->n_flows;
	const __u32 vip = flow % s->n_vips;
	offset_address(s, s->client_at, flow);
	offset_address(s, s->vip_at, vip);
	offset_checksum(s, flow + vip);
	bpf_xdp_store_bytes(context, 0, s->frame, (s->bytes - 1) % MAX_FRAME + 1);
	return (int)bpf_redirect(s->port, 0);
}

// Overwrites any frame of the right length.
SEC("xdp") int generate(struct xdp_md *context)
{
	struct stream *s = own_stream();
	if (s == NULL)
		return XDP_DROP;
	return send_next(context, s);
}

// Counts the frames that have the expected length and address. The lab's own traffic passes.
SEC("xdp") int sink(struct xdp_md *context)
{
	struct stream *s = own_stream();
	__be32 word = 0;
	if (s == NULL || bpf_xdp_get_buff_len(context) != s->expected_bytes)
		return XDP_PASS;
	bpf_xdp_load_bytes(context, s->expected_at, &word, sizeof word);
	if ((bpf_ntohl(word) & s->expected_mask) != s->expected_word)
		return XDP_PASS;
	const __u64 now_ns = bpf_ktime_get_ns();
	if (now_ns < s->repeat_until_ns) {
		if (now_ns >= s->count_from_ns)
			s->n_repeated++;
		bpf_xdp_adjust_head(context, (int)(s->expected_bytes - s->bytes));
		return send_next(context, s);
	}
	s->n_arrived++;
	return XDP_DROP;
}

// Takes the place of a mux's XDP hook, so that the mux falls back to tc.
SEC("xdp") int pass(struct xdp_md *context)
{
	return XDP_PASS;
}

// ---- the echo server (scaling.py) ----

enum { SERVICE_PORT = 5300, UDP = 17 };

static __always_inline void swap_fields(__u16 *first, int n_words)
{
	for (int i = 0; i < n_words; i++) {
		const __u16 word = first[i];
		first[i] = first[n_words + i];
		first[n_words + i] = word;
	}
}

static __always_inline int echo_datagram(struct __sk_buff *skb, int protocol_at, int source_at, int address_bytes)
{
	__u8 *frame = (__u8 *)(long)skb->data;
	__u8 *ip = frame + ETH_HLEN;
	__u16 *source = (__u16 *)(ip + source_at);
	__be16 *ports = source + address_bytes;
	if ((void *)(ports + 2) > (void *)(long)skb->data_end)
		return TC_ACT_OK;
	if (ip[protocol_at] != UDP || ports[1] != bpf_htons(SERVICE_PORT))
		return TC_ACT_OK;
	swap_fields((__u16 *)frame, ETH_ALEN / 2);
	swap_fields(source, address_bytes / 2);
	swap_fields(ports, 1);
	return (int)bpf_redirect(skb->ifindex, 0);
}

// It runs behind the agent's filter. A real server would take most of the time, and so hide how the filters scale.
SEC("tc") int echo(struct __sk_buff *skb)
{
	if (skb->protocol == bpf_htons(ETH_P_IP))
		return echo_datagram(skb, 9, 12, 4);
	if (skb->protocol == bpf_htons(ETH_P_IPV6))
		return echo_datagram(skb, 6, 8, 16);
	return TC_ACT_OK;
}
