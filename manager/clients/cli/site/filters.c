#include "manager/clients/cli/site/filters.h"

#include "common/base/scope.h"
#include "common/model/pools/addr_range.h"
#include "common/model/routes/announce.h"
#include "manager/clients/api/table/operations.h"
#include "manager/clients/cli/doctor/reply_test.h"
#include "manager/clients/cli/shell/polling.h"
#include "manager/clients/cli/site/cluster.h"
#include "manager/clients/cli/site/system.h"

enum { PROBES_MS = 4000 }; // a mux needs a second to give a path up, and another to find that it works after all

static uint32_t count_other_muxes(struct cli *cli, const struct site *s)
{
	struct error err = {};
	const struct nodes_request muxes = { .role = ROLE_MUX, .detail = DETAIL_BRIEF, .vip_page = 1 };
	uint32_t n = 0;
	const bool is_listed = client_list_nodes(cli->client, &muxes, &cli->nodes, &err) == 0;
	for (uint32_t i = 0; is_listed && i < cli->nodes.n; i++)
		n += cli->nodes.items[i].announce.routing != ROUTING_UNKNOWN && strcmp(cli->nodes.items[i].name, s->name) != 0;
	return n;
}

// The muxes probe each new host through a tunnel, and report the outcome to the leader.
static bool muxes_lose_tunnels(struct cli *cli, const struct site *s)
{
	struct error err = {};
	struct polling polling = polling_begin(50, 200, PROBES_MS);
	const uint32_t n_others = count_other_muxes(cli, s);
	const uint32_t n_muxes = n_others + join_roles_have(s->roles, JOIN_MUX);
	struct path_sum reach;
	do {
		node_list_fini(&cli->nodes);
		if (n_others == 0 || client_get_nodes(cli->client, ROLE_AGENT, s->name, &cli->nodes, &err) != 0 ||
		    cli->nodes.n == 0)
			return false;
		reach = cli->nodes.items[0].reach;
	} while (reach.n_reaching < n_muxes && polling_pause(&polling));
	return reach.n_failing > 0;
}

// Finds an address of the site's pools in this server's subnet. The test must not pose as another machine.
static bool find_pool_address(struct cli *cli, const struct optional_prefix *subnet, struct ip_addr *ret_addr)
{
	struct api_call call = { .client = cli->client };
	struct addr_range range;
	json_auto_t *args = json_object();
	json_auto_t *page = nullptr;
	if (operation_run(operation_lookup("pool.list"), &call, args, &page) != 0)
		return false;
	const json_t *pools = json_object_get(page, "items");
	for (size_t i = 0; i < json_array_size(pools); i++) {
		const json_t *ranges = json_object_get(json_array_get(pools, i), "addresses");
		for (size_t k = 0; k < json_array_size(ranges); k++) {
			if (addr_range_parse(json_string_value(json_array_get(ranges, k)), &range, nullptr) == 0 &&
			    announce_is_on_link(subnet, &range.first)) {
				*ret_addr = range.first;
				return true;
			}
		}
	}
	return false;
}

// Only a server with a manager has an operator's certificate. The others evaluate tunnels on the path to their router.
struct filter_findings filters_test(const struct site *s)
{
	SCOPED(cli_fini) struct cli cli = {};
	struct error err = {};
	const struct optional_prefix *own = &s->addresses[!s->addresses[0].is_set];
	const bool can_ask = system_is_used(SITE_OPERATOR_DIR) && site_cluster_connect(SITE_OPERATOR_DIR, &cli, &err) == 0;
	struct ip_addr vip;
	const bool has_vip = can_ask && find_pool_address(&cli, own, &vip);
	const struct reply_test test = reply_test_run(&own->prefix.addr, has_vip ? &vip : nullptr);
	struct filter_findings f = { .replies = reply_test_fault(test.verdict) };
	if (can_ask && muxes_lose_tunnels(&cli, s))
		f.tunnels = "the network drops the tunnels from the other servers (IP protocols 4 and 41)";
	else if (!can_ask && test.loses_tunnels)
		f.tunnels = "the network drops tunnels (IP protocols 4 and 41), at least on the way to the router";
	if (test.verdict == REPLIES_DOUBTFUL)
		f.doubt = "the router's own firewall hides other filters";
	else if (test.verdict == REPLIES_UNTESTED)
		f.doubt = "no router sends this server's packets back to it";
	return f;
}
