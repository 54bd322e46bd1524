// The real filters with a flow cache, which run on single frames. Their MAC address is 0.
//
// Fuzz targets use it too, so a failure prints its cause and aborts.
#pragma once

#include <linux/pkt_cls.h>

#include "tests/native/native.h"
#include "tests/support/packet_builder.h"

enum { RIG_PINS = 600, RIG_FLOWS = 4096 };
enum { RIG_UPLINK = 1, RIG_PORT_PEER = 102, RIG_MACHINE_PEER, RIG_OTHER_LINK }; // interfaces
enum { RIG_VM_LINK = RIG_UPLINK }; // the kernel runs each frame on its first interface

// Values of tc_index (common/bpf/lib/hooks.h). Released filters on the same machine read them, so they must never change.
enum { RIG_HANDED_OVER = 0xa7a0, RIG_DELIVERED, RIG_SENT, RIG_HAS_ALIAS = 0xa7c0 };

#define RIG_HAIRPIN "169.254.7.7"
#define RIG_HAIRPIN6 "fd00::7:7"

#define RIG_GATEWAY_MAC ((struct mac){ { 2, 3, 4, 5, 6, 7 } })

// What a frame for a mux's ingress filter meets.
enum rig_path {
	RIG_FILTER_ONLY,
	RIG_TC, // a tunnel without a next hop then goes to RIG_GATEWAY_MAC, through the egress filter
	RIG_XDP, // XDP comes before that. Its verdicts are given as those of tc
};

struct rig {
	struct filter_set filter_set;
	struct native_filters *filters; // NULL: the kernel has them
	struct native_machine machine;
	struct flow_cache *cache; // the test's
	void (*warm_program)(struct test_frame frame); // shows the program a frame that has warmed the cache. May be NULL
	enum cache_action action;
	bool serves_vm; // replies come from a VM's interface, with the source MAC that they have
	bool is_encapsulated; // as in a native_frame, for the next frames
	enum rig_path path; // likewise
	bool varies_drops; // rig_compare also varies a frame that the filters drop
	struct test_frame *completed; // the next frame has a partial checksum, and a NIC behind tc makes this of it
	unsigned n_by_xdp; // frames that XDP has sent
	// Of the last frame. Only the native build tells its target, its tc_index and its clones.
	struct native_frame last;
	int verdict;
	unsigned n_clones;
	struct native_target clone_target;
};

// It is the native build, unless all_builds.c replaces it.
extern struct rig_build {
	void (*load)(struct rig *r, enum native_role role, const struct shared_settings *settings);
	int (*run)(struct rig *r, enum filter_id filter); // on r->last
} rig_build;

// For the builds. Takes r->last along r->path. `run` returns the verdict of one program.
typedef int (*rig_program_fn)(struct rig *r, int program_fd);
int rig_follow_path(struct rig *r, enum filter_id filter, rig_program_fn run);
int rig_run_natively(struct rig *r, enum filter_id filter);

extern uint32_t rig_n_sets; // of the flow cache
extern bool rig_has_partial_checksums; // for the next rig_load
extern bool rig_is_dedicated; // for the next rig_load of a mux

// Puts the frame through the scalar path. False: it does not leave the way that the filters would send it.
typedef bool (*rig_scalar_fn)(struct test_frame *frame, void *user);

struct rig_totals {
	unsigned n_flows; // that the filters have carried
	unsigned n_carried; // frames
	unsigned n_denied;
	unsigned n_left; // frames that they have left to the program
};

void rig_load(struct rig *r, enum native_role role, const char *own, const char *own6);
void rig_unload(struct rig *r);

// Empties the cache's memory, for a new flow_cache.
void rig_clear(struct rig *r);

// Makes the filters forget their records. Those expire by the real clock in the kernel, but never in the native build.
void rig_forget_records(struct rig *r);

// Makes native filters as they were after rig_load.
void rig_reset(struct rig *r);

void rig_put(struct rig *r, enum address_set_id set, const char *addr);
void rig_update_map(struct rig *r, const char *map, const void *key, const void *value);

// Moves the clock on, and begins a loop iteration of the worker. This clock is decades ahead of the kernel's, so the
// cache never expires there.
void rig_advance(struct rig *r, uint64_t us);

// Runs any filter, and returns its verdict. The rig fills in len and pkt_type, and ifindex if that is 0.
int rig_filter(struct rig *r, enum filter_id filter, struct test_frame *frame, struct __sk_buff context);

// Gives each filter of the role a copy of the frame, with and without the filters' own MAC address.
void rig_run_everywhere(struct rig *r, const struct test_frame *frame);

// It grows with each frame that the filters carry.
uint64_t rig_count_carried(const struct rig *r);

// Lets the frame's flow reach the filter of r->action, and offers it to the cache.
void rig_warm(struct rig *r, struct test_frame frame);

// True: the filters have carried the frame. *frame is what has left them either way.
bool rig_run(struct rig *r, struct test_frame *frame, uint32_t gso_size);

// The same for a frame that overtakes no other: its punt counts as done at once.
bool rig_carries(struct rig *r, struct test_frame frame, uint32_t gso_size);

// Returns the reason in the frame's stamp, or PUNT_NONE if the filters carry it. The worker keeps that stamp.
enum punt_reason rig_punt_reason(struct rig *r, struct test_frame frame, uint32_t gso_size);

// Passes a frame that the agent's worker sends by the machine's port.
void rig_deliver(struct rig *r, struct test_frame frame);

// As the worker does with a frame that the filters have left to it.
void rig_hand_back(struct rig *r, struct test_frame *frame);

// Asserts that both have the same bytes. MAC addresses are the kernel's choice, and padding means nothing.
void rig_assert_equal(struct test_frame *of_scalar, struct test_frame *of_filters, struct test_frame *original);

// Asserts that only the MAC addresses have changed.
void rig_assert_untouched(struct test_frame *of_filters, struct test_frame *original);

[[noreturn]] void rig_fail(const char *problem, struct test_frame *frame);

// Asserts that the filters do what the scalar path does with this frame, or leave it alone. True: they carry it.
bool rig_compare_one(struct rig *r, struct test_frame frame, rig_scalar_fn scalar, void *user,
                     struct rig_totals *totals);

// If they carry the frame, this does the same with many frames that differ from it in one byte or in their length.
void rig_compare(struct rig *r, const struct test_frame *frame, rig_scalar_fn scalar, void *user,
                 struct rig_totals *totals);

// Calls `take` with the bytes of each file in this folder of the fuzz corpus.
void rig_read_corpus(const char *name, void (*take)(const uint8_t *data, size_t n));
