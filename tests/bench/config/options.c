#include "tests/bench/config/options.h"

#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/text.h"
#include "common/model/limits.h"

static void print_help(void)
{
	printf(
		"usage: config-bench [OPTIONS]\n\n"
		"How long configuration takes to come into effect: Maglev tables, all endpoints at once, and one VIP changed "
		"among them until\n"
		"a worker uses it that works all the while; and how long that worker's turns are, with changes and without.\n\n"
		"  --vips N      VIPs of one endpoint each                 (20000)\n"
		"  --dips N      DIPs of each endpoint                     (10)\n"
		"  --changes N   of one VIP, one after the other           (2000)\n"
		"  --json        print JSON\n\n"
		"With --hosts: what one change costs the cores of a leader, a mux and an agent in a cloud with 25 VMs a host,\n"
		"tenants, groups, SNAT and churn. tests/bench/check-growth compares two sizes, and counts instructions.\n\n"
		"  --hosts N        a multiple of 50, from 150\n"
		"  --vms-per-vip N  a divisor of 50                        (10)\n"
		"  --ip6            DIPs and VIPs of both families\n"
		"  --vias           the same on a network with IPv4 only\n"
		"  --networks       each tenant's VMs are members of its private network\n"
		"  --evacuate N     the same with locators, 50 VMs a host and tenants of N members, a multiple of 50. It "
		"measures\n"
		"                   only the evacuation of a host, and counts the fabric's routes\n"
		"  --restored       load the cloud as from a snapshot: faster, without events and versions of VIPs\n"
		"  --no-prefixes    the settings name no prefixes of hosts and of IPv6 DIPs\n");
}

static uint32_t read_number(const char *name, uint64_t max)
{
	uint64_t value = 0;
	if (text_parse_u64(optarg, 1, max, &value))
		return (uint32_t)value;
	fprintf(stderr, "config-bench: --%s: must be 1 to %llu, got \"%s\"\n", name, (unsigned long long)max, optarg);
	exit(2);
}

struct bench_options bench_options_read(int argc, char **argv)
{
	static const struct option table[] = {
		{ "vips", required_argument, NULL, 'v' },    { "dips", required_argument, NULL, 'd' },
		{ "changes", required_argument, NULL, 'c' }, { "json", no_argument, NULL, 'j' },
		{ "hosts", required_argument, NULL, 'H' },   { "vms-per-vip", required_argument, NULL, 'p' },
		{ "ip6", no_argument, NULL, '6' },           { "vias", no_argument, NULL, 'V' },
		{ "no-prefixes", no_argument, NULL, 'n' },   { "restored", no_argument, NULL, 'r' },
		{ "networks", no_argument, NULL, 'N' },      { "evacuate", required_argument, NULL, 'e' },
		{ "help", no_argument, NULL, 'h' },          { 0 },
	};
	struct bench_options o = { .n_vips = 20000, .n_dips = 10, .n_changes = 2000, .cloud = cloud_default(0) };
	uint32_t n_members = 0;
	for (int c; (c = getopt_long(argc, argv, "", table, NULL)) != -1;) {
		switch (c) {
		case 'v': o.n_vips = read_number("vips", LIMIT_VIPS); break;
		case 'd': o.n_dips = read_number("dips", 1000); break;
		case 'c': o.n_changes = read_number("changes", 1000000); break;
		case 'H': o.cloud.n_hosts = read_number("hosts", LIMIT_HOSTS - 1); break;
		case 'p': o.cloud.vms_per_vip = read_number("vms-per-vip", o.cloud.vms_per_tenant); break;
		case '6': o.cloud.has_ip6 = true; break;
		case 'V': o.cloud.has_ip6 = o.cloud.has_vias = true; break;
		case 'n': o.cloud.has_prefixes = false; break;
		case 'N': o.cloud.has_networks = true; break;
		case 'e': n_members = read_number("evacuate", 65000); break;
		case 'r': o.is_restored = true; break;
		case 'j': o.is_json = true; break;
		case 'h': print_help(); exit(0);
		default: exit(2);
		}
	}
	const uint32_t block = o.cloud.vms_per_tenant;
	if (o.cloud.n_hosts > 0 &&
	    (o.cloud.n_hosts % block != 0 || o.cloud.n_hosts < 3 * block || block % o.cloud.vms_per_vip != 0)) {
		fprintf(stderr, "config-bench: --hosts must be a multiple of %u from %u on, and --vms-per-vip must divide %u\n",
		        block, 3 * block, block);
		exit(2);
	}
	if (n_members > 0 && (o.cloud.n_hosts == 0 || n_members % block != 0 || o.is_restored)) {
		fprintf(stderr, "config-bench: --evacuate needs --hosts and a multiple of %u, and excludes --restored\n",
		        block);
		exit(2);
	}
	if (n_members > 0) {
		o.cloud.has_networks = o.cloud.has_locators = true;
		o.cloud.vms_per_host = 50;
		o.cloud.vms_per_tenant = n_members;
	}
	if (o.cloud.has_networks && o.cloud.has_vias) {
		fprintf(stderr, "config-bench: --networks and --vias exclude each other, because a member has no via\n");
		exit(2);
	}
	if (optind == argc)
		return o;
	fprintf(stderr, "config-bench: one word too many (see --help)\n");
	exit(2);
}
