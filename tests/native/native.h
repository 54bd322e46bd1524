// The tc filters, compiled as ordinary C, on a stand-in for the kernel. They need no privileges, and are deterministic.
//
// The real filter_set.c and libbpf open the real BPF object, which gives the names and shapes of the maps. The linker
// diverts only the calls that would reach the kernel (diverted.c). So all of filter_set.h and reply_tables.h works as
// usual, and a process can also have filters in the real kernel.
// There is no segmentation, no checksum offload, no netfilter and no race. Threads: one in the process.
#pragma once

#include <linux/bpf.h>

#include "common/bpf/loader/filter_set.h"

enum native_role { NATIVE_MUX, NATIVE_AGENT };

// The filters' surroundings. The caller may change them between two runs.
struct native_machine {
	uint64_t now_ns; // all clocks
	uint32_t cpu; // that runs the filters: 0 or 1
	uint64_t random; // gives the cache its seed
	// Returns the BPF_TCP_* state of the socket that would get this flow's packets, or 0. NULL: there are no sockets.
	uint32_t (*find_socket)(void *user, const struct shared_tuple *flow);
	void *user;
};

struct native_target {
	uint32_t ifindex;
	bool is_ingress;
	bool is_routed; // bpf_redirect_neigh: the kernel would fill in the MAC addresses
	struct bpf_redir_neigh next_hop; // all 0: the kernel's routes choose it
};

struct native_frame {
	// The caller sets len, and ifindex, ingress_ifindex, pkt_type, tc_index, cb, gso_size and vlan_* as needed.
	// native_run sets protocol. Pass the same frame to the next filter, and it keeps its tc_index.
	struct __sk_buff skb;
	uint8_t *data; // from the Ethernet header on; it stays in place when the frame grows or shrinks
	uint32_t capacity; // a frame cannot grow beyond it
	uint32_t linear_bytes; // a filter can read only so many in place; 0: all
	bool is_encapsulated; // the kernel knows of a tunnel in this frame, and refuses a second one
	struct native_target target; // of TC_ACT_REDIRECT
	// Gets each copy of bpf_clone_redirect, and must run no filter. NULL is fine.
	void (*on_clone)(void *user, const struct native_frame *frame, struct native_target target);
	void *user;
};

struct native_filters;

// Calls filter_set_init, and aborts if that fails. Like attached filters, the result outlives filter_set_fini.
// `machine` is borrowed until native_free.
struct native_filters *native_load(struct filter_set *s, enum native_role role, const struct shared_settings *settings,
                                   uint32_t max_flows, struct native_machine *machine);
void native_free(struct native_filters *f); // before or after filter_set_fini; NULL is fine

// Returns the filter's TC_ACT_*.
int native_run(struct native_filters *f, enum filter_id filter, struct native_frame *frame);
int native_run_fd(struct native_filters *f, int program_fd, struct native_frame *frame); // such as a proxy

// Empties all maps but the flow cache's memory, which is quicker than a new native_load. The filters also lose the
// tables that reply_tables.h has added.
void native_reset(struct native_filters *f);
