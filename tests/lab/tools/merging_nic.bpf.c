// Both filters of tests/lab/merging_nic.py. TAP and PORT are interface indexes on the switch.
#include <linux/bpf.h>

#include <bpf/bpf_helpers.h>

#ifndef TAP // the linter compiles it without them
#define TAP 0
#define PORT 0
#endif

int divert(struct __sk_buff *skb);
int receive(struct __sk_buff *skb);

SEC("port")
int divert(struct __sk_buff *skb)
{
	return (int)bpf_redirect(TAP, 0);
}

// A veth would complete the checksum, so the frame goes straight to its other end.
SEC("tap")
int receive(struct __sk_buff *skb)
{
	if (skb->gso_size != 0)
		bpf_csum_level(skb, BPF_CSUM_LEVEL_INC);
	return (int)bpf_redirect_peer(PORT, 0);
}
