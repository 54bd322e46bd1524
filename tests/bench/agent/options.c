#include "tests/bench/agent/options.h"

#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/text.h"
#include "hostagent/core/path/agent.h"
#include "tests/bench/agent/site_config.h"

#define VMS_DEFAULT 16u
#define ROUNDS_MAX 10000000u

static const char *const path_names[BENCH_PATHS] = {
	[BENCH_INBOUND] = "inbound",
	[BENCH_REPLY] = "reply",
	[BENCH_VM] = "vm",
	[BENCH_VM_REPLY] = "vm-reply",
	[BENCH_NEW] = "new",
	[BENCH_CHAIN] = "chain",
	[BENCH_SITE] = "site",
	[BENCH_SNAT] = "snat",
	[BENCH_SNAT_REPLY] = "snat-reply",
	[BENCH_SNAT_NEW] = "snat-new",
	[BENCH_SNAT_REFUSED] = "snat-refused",
	[BENCH_DIRECT] = "direct",
	[BENCH_DIRECT_REPLY] = "direct-reply",
	[BENCH_BESIDE_DIRECT] = "beside-direct",
	[BENCH_BESIDE_DIRECT_REPLY] = "beside-direct-reply",
};

const char *bench_path_name(enum bench_path path)
{
	return path_names[path];
}

static void print_help(void)
{
	printf("usage: agent-bench [OPTIONS]\n\n"
	       "Cycles per packet of the agent's data plane on packets in memory.\n\n"
	       "  --path P        inbound, reply: of a known connection through a VIP; new: one begins; chain: one is sent "
	       "on\n"
	       "                  site: 4,224 VIPs on 64 VMs, with all features, both families and both directions\n"
	       "                  vm, vm-reply: of VMs that have their whole VIP, and no flows\n"
	       "                  snat, snat-reply, snat-new, snat-refused: connections of VMs\n"
	       "                  direct, direct-reply: the same by Fastpath, beside those that are not    (inbound)\n"
	       "  --flows N       flows that are there, of which packets are drawn       (1048576)\n"
	       "  --vms N         VMs of the host, each with a VIP                       (16)\n"
	       "  --rules N       each VM has ten security groups with N rules each way  (0)\n"
	       "  --closed        the VMs are closed, as a tenant's are by default, and all connections have flows\n"
	       "  --plain         with inbound, reply, new: connections to the DIPs themselves\n"
	       "  --unserved      with inbound, reply: the same at a port of no endpoint, without flows\n"
	       "  --as-is         with inbound, reply: the endpoints keep the VIP\n"
	       "  --members       the VMs are members of a private network, and their ports are measured, too\n"
	       "  --networks      the cluster has private networks, but this host has no members\n"
	       "  --family F      4 or 6: of all addresses                               (4)\n"
	       "  --expiry        time passes, flows expire, and what that takes is measured, too: with --path new and "
	       "snat-new\n"
	       "                  as many as begin\n"
	       "  --small-pages   the flow table's entries in pages of 4 KiB\n"
	       "  --frame N       instead: a stream of large frames of N bytes, which are cut, or merged   (0)\n"
	       "  --burst N       packets of a burst, 1 to %d                            (32)\n"
	       "  --bursts N      measured bursts                                        (20000)\n"
	       "  --json          print JSON\n"
	       "  --instructions  run without timing, for callgrind --instr-atstart=no --toggle-collect=bench_measured\n",
	       AGENT_BURST);
}

static uint32_t read_number(const char *name, uint64_t min, uint64_t max)
{
	uint64_t value = 0;
	if (text_parse_u64(optarg, min, max, &value))
		return (uint32_t)value;
	fprintf(stderr, "agent-bench: --%s: must be %llu to %llu, got \"%s\"\n", name, (unsigned long long)min,
	        (unsigned long long)max, optarg);
	exit(2);
}

static enum bench_path read_path(void)
{
	for (uint32_t i = 0; i < BENCH_PATHS; i++)
		if (strcmp(optarg, path_names[i]) == 0)
			return (enum bench_path)i;
	fprintf(stderr, "agent-bench: --path: there is no \"%s\" (see --help)\n", optarg);
	exit(2);
}

static bool read_is_ip6(void)
{
	uint32_t family = read_number("family", 4, 6);
	if (family != 5)
		return family == 6;
	fputs("agent-bench: --family: must be 4 or 6\n", stderr);
	exit(2);
}

static struct bench_options site_options(struct bench_options o)
{
	if (o.n_vms != VMS_DEFAULT || o.n_rules > 0 || o.is_plain || o.as_is || o.is_ip6 || o.has_expiry ||
	    o.has_networks || o.frame_bytes > 0) {
		fputs("agent-bench: --path site has its own VMs, features and frames; only --flows changes its size\n", stderr);
		exit(2);
	}
	o.n_vms = SITE_VMS;
	return o;
}

struct bench_options bench_options_read(int argc, char **argv)
{
	static const struct option table[] = {
		{ "path", required_argument, NULL, 'p' },   { "flows", required_argument, NULL, 'f' },
		{ "vms", required_argument, NULL, 'v' },    { "rules", required_argument, NULL, 'r' },
		{ "closed", no_argument, NULL, 'C' },       { "plain", no_argument, NULL, 'd' },
		{ "unserved", no_argument, NULL, 'u' },     { "as-is", no_argument, NULL, 'A' },
		{ "members", no_argument, NULL, 'm' },      { "networks", no_argument, NULL, 'N' },
		{ "family", required_argument, NULL, '6' }, { "expiry", no_argument, NULL, 'e' },
		{ "small-pages", no_argument, NULL, 's' },  { "burst", required_argument, NULL, 'b' },
		{ "bursts", required_argument, NULL, 'n' }, { "json", no_argument, NULL, 'j' },
		{ "instructions", no_argument, NULL, 'i' }, { "frame", required_argument, NULL, 'l' },
		{ "help", no_argument, NULL, 'h' },         { 0 },
	};
	struct bench_options o = { .path = BENCH_INBOUND,
		                       .n_flows = 1u << 20,
		                       .n_vms = VMS_DEFAULT,
		                       .burst = AGENT_BURST,
		                       .n_rounds = 20000,
		                       .huge = true };
	for (int c; (c = getopt_long(argc, argv, "", table, NULL)) != -1;) {
		switch (c) {
		case 'p': o.path = read_path(); break;
		case 'f': o.n_flows = read_number("flows", 64, 1u << 27); break;
		case 'v': o.n_vms = read_number("vms", 1, 250); break;
		case 'r': o.n_rules = read_number("rules", 10, 2048); break;
		case 'C': o.is_closed = true; break;
		case 'd': o.is_plain = true; break;
		case 'A': o.as_is = true; break;
		case 'u': o.is_plain = o.is_unserved = true; break;
		case 'm': o.has_networks = o.has_members = true; break;
		case 'N': o.has_networks = true; break;
		case '6': o.is_ip6 = read_is_ip6(); break;
		case 'e': o.has_expiry = true; break;
		case 's': o.huge = false; break;
		case 'l': o.frame_bytes = read_number("frame", 1500, UINT16_MAX - 100); break;
		case 'b': o.burst = read_number("burst", 1, AGENT_BURST); break;
		case 'n': o.n_rounds = read_number("bursts", 100, ROUNDS_MAX); break;
		case 'j': o.is_json = true; break;
		case 'i': o.counts_instructions = true; break;
		case 'h': print_help(); exit(0);
		default: fputs("agent-bench: see --help\n", stderr); exit(2);
		}
	}
	if (o.has_members && (o.frame_bytes > 0 || o.n_rules > 0)) {
		fputs("agent-bench: --members: not with --frame or --rules\n", stderr);
		exit(2);
	}
	if (o.path == BENCH_SITE)
		return site_options(o);
	if (o.frame_bytes == 0 || (!bench_makes_flows(o.path) && o.path != BENCH_CHAIN && o.path != BENCH_SNAT_REFUSED))
		return o;
	fputs("agent-bench: --frame: only of flows that are known\n", stderr);
	exit(2);
}
