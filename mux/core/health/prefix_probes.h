// Does the fabric deliver each prefix in which VMs run, whether or not a VIP leads to them? The outcome only feeds the
// mux's troubles, and changes no forwarding.
//
// The mux sorts the attached DIPs by their host and by the prefix that their tunnels go to. In each pass it tests one
// DIP of each such pair, and takes the next DIP in the next pass, unless the test has failed:
//
//   probe the DIP --lost--> ask the host --yes--> ten more probes --all lost--> ask again --yes--> unreached
//
// The host is asked whether it expects packets at that DIP, since it announces no route for a VM whose port is closed.
// A host that does not answer at all is left to the path probes. The mux also pings each of networks.prefixes that has
// members with locators, because the routers must bring those prefixes to the muxes.
//
// The muxes share the hosts as they share the VIPs (dip_probes.h), so a host gets at most five probes for each prefix
// in a pass, however many muxes and VMs there are.
// Cost of a step: PREFIX_PROBES_PER_STEP probes and PREFIX_PROBES_LOOKS DIPs at most. Memory: 200 bytes a prefix.
// Pure: the caller steps every PATH_PROBES_STEP_US. Threads: the control thread.
#pragma once

#include "mux/core/health/dip_probes.h"

constexpr uint32_t PREFIX_PROBES_PER_STEP = 24;
constexpr uint32_t PREFIX_PROBES_LOOKS = 1024;
constexpr uint32_t PREFIX_PROBES_RETRY_STEPS = 5; // between two probes of one test
constexpr uint32_t PREFIX_PROBES_PASS_STEPS = 20; // between the starts of two passes, at least
// The pause after a lost probe, before the next pass. Routers limit the errors that they send to a mux, and
// vip_probes.h needs those errors to find the VIPs that have no route.
constexpr uint32_t PREFIX_PROBES_QUIET_STEPS = 80;

enum prefix_verdict : uint8_t {
	PREFIX_WELL, // or nothing is known
	PREFIX_UNREACHED,
	PREFIX_HOST_LACKS_FAMILY,
	PREFIX_MUXES_LACK_FAMILY,
};

struct prefix_key {
	char host[NAME_BYTES]; // "": the prefix is one of networks.prefixes, which leads to the muxes
	struct ip_addr addr;
	uint32_t bits;
};

struct probed_prefix {
	struct prefix_key key;
	struct ip_addr tested; // the DIP of the last test
	struct ip_addr tunnel_dst; // of that DIP
	struct ip_addr chosen; // the DIP for the next test
	uint32_t pass; // in which the prefix last had a DIP
	enum prefix_verdict verdict;
	bool is_under_test;
	bool has_replied; // to a ping, ever
};

struct prefix_test {
	struct prefix_key key;
	struct ip_addr probed; // the DIP or its via, or the address to ping
	struct ip_addr host; // the host's address in the tunnel's family
	uint64_t began_us;
	uint32_t n_sent; // 0: the test is free
	bool awaits_host;
};

struct prefix_probes {
	const struct path_probes *paths;
	const char *own_name;
	bool may_ping; // the mux is in service, and pings its VIPs; the caller sets it
	bool are_pings_allowed; // as in vip_probes_config; likewise
	bool has_changed; // some verdict; the caller clears it
	bool has_muxes_in[PATH_FAMILIES];
	struct keyed_array prefixes; // struct probed_prefix
	struct prefix_test tests[PREFIX_PROBES_RETRY_STEPS * PREFIX_PROBES_PER_STEP];
	uint32_t step;
	uint32_t pass;
	uint32_t pass_began; // a step
	uint32_t quiet_steps; // that are left before the next pass
	bool is_scanning; // a pass first looks at all DIPs, and then tests all prefixes
	struct ip_addr scanned; // the last DIP that it has looked at
	uint32_t prefix_idx; // the next one to test
};

// `paths` and `own_name` are borrowed.
void prefix_probes_init(struct prefix_probes *p, const struct path_probes *paths, const char *own_name);
void prefix_probes_fini(struct prefix_probes *p);

// Writes the probes and pings to send in this step, and returns their number.
uint32_t prefix_probes_step(struct prefix_probes *p, const struct store *store, struct mono_time now,
                            struct path_note ret_probes[PREFIX_PROBES_PER_STEP]);

// Records an answer whose cookie has PATH_COOKIE_OF_PREFIX. The note that a probe could not be sent ends its test.
void prefix_probes_on_answer(struct prefix_probes *p, const struct path_note *answer);
