// The kernel's helpers (bpf-helpers(7)), as far as the filters use them. A frame or a map that the kernel would refuse
// gets the kernel's error. An argument that the verifier would refuse, or that is not modelled here, stops the test.
#pragma once

#include <linux/bpf.h>
#include <stddef.h>

// An XDP program gets the same context as a tc filter, and reads none of its fields. With one type for both, a call
// through native_program_fn is defined for either.
#define xdp_md __sk_buff

typedef int (*native_program_fn)(struct __sk_buff *skb);

// A global name of the filters. symbols.cmake lists them, and ends the list with zeros.
struct native_symbol {
	const char *name;
	void *address;
};

// ---- The machine (machine.c) ----

void *helper_map_lookup(void *map, const void *key);
long helper_map_update(void *map, const void *key, const void *value, __u64 flags);
long helper_map_delete(void *map, const void *key);
native_program_fn helper_find_program(void *map, __u32 index);

__u64 bpf_ktime_get_ns(void);
__u64 bpf_ktime_get_boot_ns(void);
__u64 bpf_jiffies64(void);
__u32 bpf_get_smp_processor_id(void);

struct bpf_sock *bpf_skc_lookup_tcp(void *skb, struct bpf_sock_tuple *tuple, __u32 size, __u64 netns, __u64 flags);
struct bpf_sock *bpf_sk_lookup_udp(void *skb, struct bpf_sock_tuple *tuple, __u32 size, __u64 netns, __u64 flags);
long bpf_sk_release(void *socket);

// ---- The frame (frame.c) ----

__u8 *helper_frame_data(const void *context);
__u8 *helper_frame_data_end(const void *context);

long bpf_skb_load_bytes(const void *skb, __u32 off, void *to, __u32 n);
long bpf_skb_store_bytes(struct __sk_buff *skb, __u32 off, const void *from, __u32 n, __u64 flags);
long bpf_skb_adjust_room(struct __sk_buff *skb, __s32 change, __u32 mode, __u64 flags);
long bpf_skb_change_tail(struct __sk_buff *skb, __u32 len, __u64 flags);
long bpf_skb_change_type(struct __sk_buff *skb, __u32 type);
long bpf_skb_vlan_pop(struct __sk_buff *skb);
long bpf_xdp_adjust_head(struct xdp_md *xdp, int change);

__s64 bpf_csum_diff(const __be32 *from, __u32 from_bytes, const __be32 *to, __u32 to_bytes, __wsum seed);
__s64 bpf_csum_update(struct __sk_buff *skb, __wsum change);
long bpf_l3_csum_replace(struct __sk_buff *skb, __u32 off, __u64 from, __u64 to, __u64 size);
long bpf_l4_csum_replace(struct __sk_buff *skb, __u32 off, __u64 from, __u64 to, __u64 flags);

long bpf_redirect(__u32 ifindex, __u64 flags);
long bpf_redirect_neigh(__u32 ifindex, const struct bpf_redir_neigh *next_hop, int size, __u64 flags);
long bpf_clone_redirect(struct __sk_buff *skb, __u32 ifindex, __u64 flags);
