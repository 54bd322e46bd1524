// What agent-bench is asked for.
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum bench_path {
	BENCH_INBOUND,
	BENCH_REPLY,
	BENCH_VM, // to a VM that has the whole VIP
	BENCH_VM_REPLY,
	BENCH_NEW,
	BENCH_CHAIN, // of a flow that is not known, whose bucket has an earlier owner elsewhere: it is sent on
	BENCH_SITE, // all features at once, in both directions (site.h)
	BENCH_SNAT, // an outbound packet of a flow that is there
	BENCH_SNAT_REPLY, // its answer from outside
	BENCH_SNAT_NEW, // a connection of a VM begins
	BENCH_DIRECT, // as BENCH_SNAT, by Fastpath
	BENCH_DIRECT_REPLY,
	BENCH_BESIDE_DIRECT, // as BENCH_SNAT, where other flows go by Fastpath
	BENCH_BESIDE_DIRECT_REPLY,
	BENCH_SNAT_REFUSED, // a connection to a destination towards which every leased port is in use
};

#define BENCH_PATHS (BENCH_SNAT_REFUSED + 1)

struct bench_options {
	enum bench_path path;
	uint32_t n_flows;
	uint32_t n_vms;
	uint32_t n_rules; // of each direction, in the ten security groups of every VM; 0: no groups
	bool is_closed; // the VMs have a tenant, and no groups
	uint32_t burst;
	uint32_t n_rounds;
	uint32_t frame_bytes; // of large frames; 0: small packets
	bool huge; // the flow table's entries on huge pages, too (its index always is)
	bool is_ip6;
	bool is_plain; // clients speak to the DIPs themselves
	bool as_is;
	bool is_unserved; // at a port that no endpoint uses
	bool has_networks; // the cluster has `networks.prefixes`
	bool has_members; // and the VMs are members of one network
	bool has_expiry;
	bool is_json;
	bool counts_instructions; // under callgrind: no cycles, no warming up
};

const char *bench_path_name(enum bench_path path);

// Ends the program when they are wrong, or only help is wanted.
struct bench_options bench_options_read(int argc, char **argv);

static inline bool bench_is_snat(enum bench_path path)
{
	return path >= BENCH_SNAT;
}

static inline bool bench_is_direct(enum bench_path path)
{
	return path == BENCH_DIRECT || path == BENCH_DIRECT_REPLY;
}

// Do some flows go by Fastpath, whether or not these do?
static inline bool bench_has_direct(enum bench_path path)
{
	return path >= BENCH_DIRECT && path <= BENCH_BESIDE_DIRECT_REPLY;
}

static inline bool bench_is_answer(enum bench_path path)
{
	return path == BENCH_SNAT_REPLY || path == BENCH_DIRECT_REPLY || path == BENCH_BESIDE_DIRECT_REPLY;
}

static inline bool bench_is_outbound(enum bench_path path)
{
	return path == BENCH_REPLY || path == BENCH_VM_REPLY || (bench_is_snat(path) && !bench_is_answer(path));
}

static inline bool bench_makes_flows(enum bench_path path)
{
	return path == BENCH_NEW || path == BENCH_SNAT_NEW;
}
