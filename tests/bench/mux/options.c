#include "tests/bench/mux/options.h"

#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/text.h"
#include "common/model/lease.h"
#include "common/model/limits.h"
#include "common/model/vip_policy.h"
#include "mux/core/path/pipeline.h"
#include "tests/bench/mux/site/plan.h"
#include "tests/bench/mux/tables.h"

static const char *const path_names[] = {
	[PATH_INBOUND] = "inbound",
	[PATH_UDP] = "udp",
	[PATH_SYN] = "syn",
	[PATH_STRAY] = "stray",
	[PATH_SNAT_REPLY] = "snat-reply",
	[PATH_HISTORY] = "inbound-history",
	[PATH_ICMP_ECHO] = "icmp-echo",
	[PATH_GARBAGE] = "garbage",
	[PATH_MIXED] = "mixed",
	[PATH_GUARDED] = "guarded",
	[PATH_OVERLOADED] = "overloaded",
	[PATH_VM] = "vm",
	[PATH_SITE] = "site",
};

const char *bench_path_name(enum bench_path path)
{
	return path_names[path];
}

static const char help[] =
	"usage: mux-bench [OPTIONS]\n\n"
	"Cycles per packet of the mux's pipeline on packets in memory.\n"
	"Packet buffers are hugepages where the machine has free ones (vm.nr_hugepages), and lie warm in the cache.\n\n"
	"  --path P      inbound: TCP of known flows (the default)   udp: likewise\n"
	"                syn, stray: floods of SYN and of ACK, each packet of another flow\n"
	"                snat-reply: to leased ports                 inbound-history: endpoints whose DIPs changed; pins\n"
	"                icmp-echo: to VIPs, answered                garbage: TCP headers that cannot be, dropped\n"
	"                mixed: of all these, both families, small and large\n"
	"                guarded: inbound through access lists       overloaded: inbound through fair shares\n"
	"                vm: TCP to VIPs that each are one VM's as a whole\n"
	"                site: 4,000 VIPs of 2 to 1,000 DIPs by Zipf's law, with both families, histories, pins, ranges,\n"
	"                whole VIPs, SNAT, access lists, affinity and 16 sources. Only --flows, --vips and --zipf vary it\n"
	"  --flows N     5-tuples that packets are drawn from; 1: an elephant   (1000000)\n"
	"  --vips N      VIPs                                      (16)\n"
	"  --endpoints N of all VIPs together                      (one for each VIP)\n"
	"  --dips N      DIPs of each endpoint                     (100)\n"
	"  --zipf S      endpoints are as popular as Zipf's law says, with this exponent (0: all alike)\n"
	"  --ports N     of snat-reply and mixed: ports of each VIP that are leased (64512)\n"
	"  --changed P   of inbound-history: percent of the DIPs that came with the present generation (10)\n"
	"  --pins N      likewise: flows that are pinned, one after the other; 0 is none (0)\n"
	"  --prefixes N  of guarded: in each access list           (10000)\n"
	"  --by-client   endpoints have client affinity; without pins\n"
	"  --ranges N    of inbound and udp: the endpoints of so many VIPs have 60,000 ports; of snat-reply: 2 ports (0)\n"
	"  --sources     outer headers have 16 sources\n"
	"  --family F    4 or 6: of VIPs, DIPs and packets         (4)\n"
	"  --outer F     4 or 6: of outer headers, other than --family by a via of each DIP\n"
	"  --burst N     packets of a burst, 1 to 64               (32)\n"
	"  --bursts N    measured bursts of each worker            (100000)\n"
	"  --workers N   threads on CPUs of their own, each with its own everything but tables (1)\n"
	"  --vectors V   auto, avx512, avx2 or off                 (auto; avx2 with --instructions)\n"
	"  --json        print JSON\n"
	"  --instructions   run without timing, for callgrind --instr-atstart=no --toggle-collect=bench_measured\n";

_Static_assert(MUX_BURST_MAX == 64, "as the help says");

static void fail(const char *text)
{
	fprintf(stderr, "mux-bench: %s (see --help)\n", text);
	exit(2);
}

static uint32_t read_number_from(const char *name, uint64_t min, uint64_t max)
{
	uint64_t value = 0;
	if (!text_parse_u64(optarg, min, max, &value)) {
		fprintf(stderr, "mux-bench: --%s: must be %llu to %llu, got \"%s\"\n", name, (unsigned long long)min,
		        (unsigned long long)max, optarg);
		exit(2);
	}
	return (uint32_t)value;
}

static uint32_t read_number(const char *name, uint64_t max)
{
	return read_number_from(name, 1, max);
}

static uint32_t read_family(const char *name)
{
	uint32_t family = read_number(name, 6);
	if (family != 4 && family != 6)
		fail("--family, --outer: must be 4 or 6");
	return family;
}

static double read_exponent(void)
{
	char *end;
	double value = strtod(optarg, &end);
	if (end == optarg || *end != '\0' || !(value >= 0 && value <= 4))
		fail("--zipf: must be 0 to 4");
	return value;
}

static enum bench_path read_path(void)
{
	for (size_t i = 0; i < sizeof path_names / sizeof *path_names; i++)
		if (strcmp(optarg, path_names[i]) == 0)
			return (enum bench_path)i;
	fail("--path: there is no such path");
	return PATH_INBOUND;
}

// What follows from the rest, and what does not go together.
static void complete(struct bench_options *o, uint32_t outer)
{
	if (o->n_vips == 0)
		o->n_vips = o->path == PATH_SITE ? SITE_VIPS : 16;
	if (o->zipf < 0)
		o->zipf = o->path == PATH_SITE ? 1 : 0;
	if (o->path == PATH_SITE &&
	    (o->n_endpoints > 0 || o->n_ranges > 0 || o->n_pins > 0 || o->is_by_client || o->is_ip6 || outer != 0))
		fail("site chooses its own endpoints, pins and families");
	o->spreads_sources |= o->path == PATH_SITE;
	o->is_outer_ip6 = outer == 0 ? o->is_ip6 : outer == 6;
	if (o->n_endpoints == 0)
		o->n_endpoints = o->n_vips;
	if (o->n_endpoints < o->n_vips || o->n_endpoints > (uint64_t)o->n_vips * BENCH_ENDPOINTS_PER_VIP)
		fail("--endpoints: each VIP has 1 to 128");
	if (o->n_ranges > 0 && o->n_endpoints != o->n_vips)
		fail("--ranges: goes with one endpoint for each VIP");
	if (o->is_by_client && o->n_pins > 0)
		fail("--by-client: goes without pins");
	if (o->path == PATH_SYN || o->path == PATH_STRAY)
		o->n_flows = 0;
	if (o->path == PATH_MIXED && (o->n_vips > LIMIT_VIPS / 2 || outer != 0))
		fail("mixed has both families, each with as many VIPs, and 10,000 at most");
	if (o->counts_instructions && o->n_workers > 1)
		fail("--instructions: are those of one worker");
}

struct bench_options bench_options_read(int argc, char **argv)
{
	static const struct option table[] = {
		{ "path", required_argument, NULL, 'p' },
		{ "flows", required_argument, NULL, 'f' },
		{ "vips", required_argument, NULL, 'v' },
		{ "endpoints", required_argument, NULL, 'e' },
		{ "dips", required_argument, NULL, 'd' },
		{ "zipf", required_argument, NULL, 'z' },
		{ "ports", required_argument, NULL, 'l' },
		{ "changed", required_argument, NULL, 'c' },
		{ "pins", required_argument, NULL, 'P' },
		{ "prefixes", required_argument, NULL, 'x' },
		{ "ranges", required_argument, NULL, 'r' },
		{ "by-client", no_argument, NULL, 'a' }, // affinity
		{ "sources", no_argument, NULL, 's' },
		{ "family", required_argument, NULL, '6' },
		{ "outer", required_argument, NULL, 'o' },
		{ "burst", required_argument, NULL, 'b' },
		{ "bursts", required_argument, NULL, 'n' },
		{ "workers", required_argument, NULL, 'w' },
		{ "json", no_argument, NULL, 'j' },
		{ "instructions", no_argument, NULL, 'i' },
		{ "vectors", required_argument, NULL, 'V' },
		{ "help", no_argument, NULL, 'h' },
		{ 0 },
	};
	struct bench_options o = { .path = PATH_INBOUND,
		                       .n_flows = 1000000,
		                       .zipf = -1,
		                       .n_dips = 100,
		                       .n_ports = BENCH_LEASED_PORTS_MAX,
		                       .changed_percent = 10,
		                       .n_prefixes = 10000,
		                       .burst = 32,
		                       .n_workers = 1,
		                       .n_bursts = 100000 };
	uint32_t outer = 0;
	const char *vectors = NULL;
	for (int c; (c = getopt_long(argc, argv, "", table, NULL)) != -1;) {
		switch (c) {
		case 'p': o.path = read_path(); break;
		case 'f': o.n_flows = read_number("flows", 1u << 31); break;
		case 'v': o.n_vips = read_number("vips", LIMIT_VIPS); break;
		case 'e': o.n_endpoints = read_number("endpoints", (uint64_t)LIMIT_VIPS * BENCH_ENDPOINTS_PER_VIP); break;
		case 'd': o.n_dips = read_number("dips", LIMIT_DIPS_PER_ENDPOINT); break;
		case 'z': o.zipf = read_exponent(); break;
		case 'l': o.n_ports = read_number_from("ports", SNAT_UNIT_PORTS, BENCH_LEASED_PORTS_MAX); break;
		case 'c': o.changed_percent = read_number("changed", 100); break;
		case 'P': o.n_pins = read_number_from("pins", 0, MAX_PINS_LIMIT / 2); break;
		case 'x': o.n_prefixes = read_number("prefixes", LIMIT_ACCESS_RULES_PER_VIP); break;
		case 'r': o.n_ranges = read_number("ranges", LIMIT_VIPS); break;
		case 'a': o.is_by_client = true; break;
		case 's': o.spreads_sources = true; break;
		case '6': o.is_ip6 = read_family("family") == 6; break;
		case 'o': outer = read_family("outer"); break;
		case 'b': o.burst = read_number("burst", MUX_BURST_MAX); break;
		case 'n': o.n_bursts = read_number("bursts", 1u << 24); break;
		case 'w': o.n_workers = read_number("workers", BENCH_WORKERS_MAX); break;
		case 'V': vectors = optarg; break;
		case 'j': o.is_json = true; break;
		case 'i': o.counts_instructions = true; break;
		case 'h': fputs(help, stdout); exit(0);
		default: exit(2);
		}
	}
	if (optind != argc)
		fail("one word too many");
	if (vectors == NULL) // counts must be the same on every machine
		vectors = o.counts_instructions ? "avx2" : "auto";
	if (!vectors_parse(vectors, &o.vectors) || !vectors_can_run(o.vectors))
		fail("--vectors: must be auto, avx2, off, or avx512 on a CPU that has it");
	complete(&o, outer);
	return o;
}
