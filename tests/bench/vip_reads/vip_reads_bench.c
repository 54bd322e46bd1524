// vip-reads-bench HOSTS: the time and size of the reading operations, against one manager. Each host has 10 VMs, and adds 5 VIPs and a tenant.
#include <stdlib.h>

#include "common/base/check.h"
#include "common/io/os/clock.h"
#include "common/model/limits.h"
#include "manager/clients/api/table/operations.h"
#include "tests/support/cloud.h"
#include "tests/unit/manager/cluster.h"

#define RUNS 10

static const char *const requests[][2] = {
	{ "vip.show", "{\"vip\": \"198.18.0.1\"}" },
	{ "vip.status", "{\"vip\": \"198.18.0.1\"}" },
	{ "vip.list", "{\"limit\": 100, \"brief\": true}" },
	{ "vip.list", "{\"limit\": 100, \"trouble\": true}" },
	{ "vip.list", "{\"limit\": 100, \"selector\": \"none\"}" },
	{ "vip.list", "{\"limit\": 100, \"q\": \"999\"}" },
	{ "snat.list", "{\"limit\": 100}" },
	{ "tenant.list", "{\"limit\": 100}" },
	{ "search", "{\"q\": \"10.64.0.3\"}" },
	{ "search", "{\"q\": \"nothing\"}" },
	{ "search", "{\"q\": \"db\"}" },
};

static void fill(struct cluster *cluster, uint32_t n_hosts)
{
	struct cloud cloud = cloud_default(n_hosts);
	struct change_list changes = { 0 };
	struct error err = { 0 };
	uint64_t version;
	cloud.vms_per_host = cloud.vms_per_tenant = 10;
	cloud.vms_per_vip = 2;
	for (uint32_t cursor = 0; cloud_next(&cloud, &cursor, 500, &changes); change_list_fini(&changes)) {
		for (uint32_t i = 0; i < changes.n; i++)
			if (changes.items[i].key.kind == OBJECT_SETTINGS)
				changes.items[i].settings.host_gone_ms = 0; // no agent runs
		CHECK(client_command(cluster->client, &changes, &version, &err) == 0);
	}
}

static void measure(struct client *client, const char *name, const char *text)
{
	json_t *args = json_loads(text, 0, NULL);
	size_t n_bytes = 0;
	const uint64_t began_ms = clock_ms(CLOCK_MONOTONIC);
	for (int i = 0; i < RUNS; i++) {
		json_t *result;
		CHECK(operation_run(operation_lookup(name), &(struct api_call){ .client = client }, args, &result) == 0);
		n_bytes = json_dumpb(result, NULL, 0, JSON_COMPACT);
		json_decref(result);
	}
	printf("%-12s %-40s %7.1f ms %7zu bytes\n", name, text, (double)(clock_ms(CLOCK_MONOTONIC) - began_ms) / RUNS,
	       n_bytes);
	json_decref(args);
}

int main(int argc, char **argv)
{
	static struct cluster cluster;
	uint64_t n_hosts;
	if (argc != 2 || !text_parse_u64(argv[1], 1, LIMIT_HOSTS, &n_hosts)) {
		fputs("usage: vip-reads-bench HOSTS\n", stderr);
		return 2;
	}
	cluster_begin(&cluster, 1);
	cluster_leader(&cluster);
	fill(&cluster, (uint32_t)n_hosts);
	for (size_t i = 0; i < sizeof requests / sizeof *requests; i++)
		measure(cluster.client, requests[i][0], requests[i][1]);
	cluster_end(&cluster);
	return 0;
}
