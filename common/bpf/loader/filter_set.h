// The filter set: the loaded filters of a shared uplink (mux/bpf, hostagent/bpf) and their maps. Nothing here touches
// an interface.
// Threads: the control thread.
#pragma once

#include "common/base/error.h"
#include "common/model/routes/takeover.h"
#include "common/bpf/cache/flow_cache.h"
#include "common/bpf/cache/usage_layout.h"
#include "common/bpf/lib/maps.h"
#include "common/bpf/loader/mac_peers.h"
#include "common/bpf/loader/reply_tables.h"

#define FILTER_OVERLAPS_MAX 1024

enum filter_id {
	FILTER_INGRESS,
	FILTER_EGRESS,
	FILTER_SEND,
	FILTER_DELIVER,
	FILTER_REPLY,
	FILTER_OTHER_INGRESS,
	FILTER_OTHER_EGRESS,
	FILTER_FROM_VM,
	N_FILTERS
};
enum address_set_id {
	ADDRESS_SET_VIPS,
	ADDRESS_SET_ADDRESSES,
	ADDRESS_SET_HIDDEN,
	ADDRESS_SET_SOURCES,
	ADDRESS_SET_MUXES,
	ADDRESS_SET_ADJACENT_MUXES, // their sources count only with the highest TTL
	ADDRESS_SET_NETWORKS,
	ADDRESS_SET_SERVERS,
	ADDRESS_SET_RELAYED,
	N_ADDRESS_SETS
};

// A program's filters, as ELF objects.
struct filter_builds {
	struct filter_build {
		const void *bytes;
		size_t n_bytes;
	} usual, compat; // the second one is for older kernels (common/bpf/lib/compat.h)
};

// The memory by which an agent's filters count usage. It is all 0 without a flow cache.
struct usage_maps {
	struct usage_control_block *control;
	const struct usage_counts *counts; // by lane and port
	uint32_t n_lanes;
};

// The agent's request for the counts of an earlier agent's filters, which are fetched when these replace them.
struct earlier_usage {
	uint64_t filters_id;
	uint32_t n_ports; // 0: there is no request
	struct usage_counts *counts; // by port; borrowed. Those that cannot be fetched stay as they are
};

struct filter_set {
	struct bpf_object *object;
	struct {
		int fd; // -1: this role does not have the filter
		uint32_t id;
	} filters[N_FILTERS];
	int proxy_fds[2]; // programs that only call FILTER_INGRESS and FILTER_EGRESS
	int activity_fd;
	int xdp_fd; // the descriptor of ananta_xdp; negative: it is not loaded
	int xdp_refusal; // the errno with which the kernel has refused ananta_xdp
	int set_fds[N_ADDRESS_SETS]; // negative: this role does not have the set
	struct shared_summary summary; // as the filters have it
	struct cache_memory cache;
	int cache_refusal; // the errno with which the kernel has refused the flow cache; 0: it has not
	bool is_compat; // the kernel has accepted only the build for Linux 5.10
	struct reply_tables replies;
	struct mac_tables macs;
	struct usage_maps usage;
	struct earlier_usage earlier_usage;
};

// Loads the filters and maps their memory. If the kernel refuses them with XDP or with a flow cache, they are loaded
// without. Returns 0 or ERR_IO.
// `max_flows` counts the established TCP connections of an agent's machine. Other flows get as many records again.
NODISCARD int filter_set_init(struct filter_set *s, const struct filter_builds *builds,
                              const struct shared_settings *settings, uint32_t max_flows, struct error *err);
// Unmaps and closes the filter set. Attached filters go on working.
void filter_set_fini(struct filter_set *s);

// Returns the length, out of 128, of the prefix that should begin at this address; 0: none should.
typedef uint32_t (*filter_set_wanted_fn)(const struct ip_addr *addr, const void *user);

// Adds or changes the prefix that begins at `addr` in a set, or removes it if `bits` is 0.
// Returns false and sets errno if the kernel refuses.
bool filter_set_put(struct filter_set *s, enum address_set_id set, const struct ip_addr *addr, uint32_t bits);
// Removes a set's prefixes whose length differs from the one that `wanted` returns.
// Returns false and sets errno if the kernel refuses.
bool filter_set_prune(struct filter_set *s, enum address_set_id set, filter_set_wanted_fn wanted, const void *user);

// Records in the summary whether an optional map has entries. The filters skip the lookup in an empty one, so call this
// after each change of such a map. Returns false and sets errno if the kernel refuses.
bool filter_set_note_filled(struct filter_set *s, enum shared_optional_map map);

// Tells an agent's filters which delivered packets must enter the machine a second time.
void filter_set_put_second_pass(struct filter_set *s, enum shared_second_pass packets);

// Tells a mux's filters whether an agent's filter runs next, and gets the first choice of the packets for members.
void filter_set_put_precedes_agent(struct filter_set *s, bool precedes_agent);

// Makes a mux's filters learn their next hops again.
void filter_set_renew_hops(struct filter_set *s);

// Limits a mux's filters to the packets that this VIP serves, or ends that limit if `vip` is NULL. `takeovers` has one
// item for each endpoint. Returns false and sets errno if the kernel refuses.
bool filter_set_put_overlap(struct filter_set *s, const struct ip_addr *addr, const struct vip_config *vip,
                            const struct takeover *takeovers);

// Empties the sets of another process's ingress or egress filter, and stops its flow cache. It needs CAP_SYS_ADMIN.
// Returns false and sets errno if the kernel refuses.
bool filter_set_clear_addresses_of(uint32_t program_id);

static inline struct shared_addr shared_addr_of(const struct ip_addr *addr)
{
	struct shared_addr a;
	memcpy(&a, addr->bytes, sizeof a);
	return a;
}

// Returns the number of frames that the border has refused, and the source MAC of the last one.
struct shared_impostors filter_set_read_impostors(const struct filter_set *s);
