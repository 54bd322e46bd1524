// Two hosts with their agents and what is between them: a mux that steers by endpoint and by lease, and the way from host to host.
//
//   host 0   VM port 0: 10.1.1.11, port 1: 10.1.1.12; both SNATed as 203.0.113.20, with 64 leased ports each from 1024 on
//   host 1   VM port 0: 10.1.2.11
//   VIP 203.0.113.30   tcp 80 -> 10.1.2.11:8080   udp 53 -> 10.1.2.11:5353   tcp 81 -> 10.1.1.12:8080   tcp 82 -> 10.1.1.11:8080
//                      tcp 83 -> 10.1.2.11:8080, as 80
//
// The same over IPv6, by the addresses of fixture_ip6. What agents send arrives when its time has come; each way keeps order, and is
// what a test makes of it (`on_flight`). What a VM gets waits in `got`, until the test takes it.
#pragma once

#include "tests/unit/hostagent/fixture.h"

#define TWO_HOSTS_FLIGHTS 4096
#define TWO_HOSTS_GOT 4096
#define TWO_HOSTS_LOCATOR "10.1.2.251" // the network brings it to host 1

struct flight {
	uint64_t due_us;
	uint64_t number; // of those that are due at one time, the lower one first
	uint32_t host;
	bool is_by_mux;
	bool is_message; // of Fastpath, whatever it brings
	struct test_frame frame;
};

struct got {
	uint32_t host;
	uint16_t port;
	struct test_frame frame;
};

// Frames of VMs that wait to go direct (AGENT_HOLD_STREAM).
struct waiting {
	uint32_t n;
	uint16_t ports[FASTPATH_HOLD_PACKETS];
	struct test_frame frames[FASTPATH_HOLD_PACKETS];
};

struct two_hosts {
	struct agent_fixture hosts[2];
	uint64_t now_us;
	bool is_ip6;
	bool has_host_keys; // two_hosts_give_keys
	struct waiting *waiting; // of each host
	bool host_is_dead[2];
	bool direct_is_cut; // what goes from host to host is lost
	uint32_t n_flights;
	struct flight *flights;
	uint64_t n_sent;
	uint32_t n_got;
	uint32_t n_taken;
	struct got *got;
	uint64_t n_by_mux; // packets that muxes passed on, messages among them
	uint64_t n_direct;
	uint64_t mux_us; // how long the ways take
	uint64_t direct_us;
	// May change `due_us`, or say how many of it arrive: 1 without it.
	uint32_t (*on_flight)(struct two_hosts *w, struct flight *flight);
	void *context;
};

void two_hosts_init(struct two_hosts *w, bool is_ip6, uint32_t n_flows);
void two_hosts_fini(struct two_hosts *w);

// Puts the keys and the settings of Fastpath on both hosts.
void two_hosts_allow(struct two_hosts *w, bool is_on);

// Gives each host a key of its own, and returns that of a third one. The mux then passes on the offers of both hosts, unchecked.
struct cluster_key two_hosts_give_keys(struct two_hosts *w);

// An address of the data centre, of the world's family.
const char *two_hosts_addr(const struct two_hosts *w, const char *ip4);

// A VM sends a frame, whose MACs are put right.
void two_hosts_send(struct two_hosts *w, uint32_t host, uint16_t port, struct test_frame frame);

// A frame arrives at a host as if the network had brought it.
void two_hosts_arrive(struct two_hosts *w, uint32_t host, struct test_frame frame);

// Time goes on, and what is due arrives.
void two_hosts_pass(struct two_hosts *w, uint64_t us);

// The next frame that a VM got, or NULL.
struct got *two_hosts_take(struct two_hosts *w);
