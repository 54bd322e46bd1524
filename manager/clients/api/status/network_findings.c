#include "common/base/scope.h"
#include "common/model/value_text.h"
#include "manager/clients/api/status/evaluate.h"
#include "manager/core/networks/dependencies.h"

static int add_dependency(const struct store *store, const struct network *n, const struct dependency *d,
                          const char *problem, struct findings *f)
{
	char object[sizeof f->items->object];
	char command[sizeof f->items->command];
	char member[MEMBER_TEXT_BYTES];
	const struct store_mark *gone = store_lookup_gone_host(store, &d->dip);
	text_format(object, sizeof object, "network %s@%s", n->name, n->tenant);
	text_format(command, sizeof command, "network show %s@%s", n->name, n->tenant);
	network_format_dip(n, &d->dip, false, member);
	int code;
	if (d->route != nullptr)
		code = findings_add(f, FAULT_NEXT_HOP_DOWN, 0, object, command, "the route to %s leads to %s, but %s",
		                    IP_PREFIX_TEXT(&d->route->destination.prefix), member, problem);
	else
		code = findings_advise(
			f, "start the VM that has this address, or change the network's `dns`",
			findings_add(f, FAULT_RESOLVER_DOWN, 0, object, command, "its resolver is %s, but %s", member, problem));
	return findings_blame(f, gone != nullptr ? gone->key.name : nullptr, code);
}

// Returns true if an earlier route has the same next hop. One finding stands for all routes through a VM.
static bool is_repeated(const struct network *n, const struct network_route *route)
{
	for (const struct network_route *r = n->routes; route != nullptr && r < route; r++)
		if (ip_addr_equal(&r->via, &route->via))
			return true;
	return false;
}

static int add_silent_resolver(const struct ip_addr *address, struct findings *f)
{
	char object[sizeof f->items->object];
	text_format(object, sizeof object, "resolver %s", IP_ADDR_TEXT(address));
	return findings_add(f, FAULT_RESOLVER_DOWN, 0, object, "resolver list",
	                    "it has stopped, or cannot reach the managers and learns no new names");
}

int evaluate_networks(const struct status_facts *facts, struct findings *f)
{
	const struct store *store = facts->networks;
	for (uint32_t i = 0; i < store->settings.n_resolvers; i++)
		if ((facts->silent_resolvers >> i & 1) != 0)
			TRY(add_silent_resolver(&store->settings.resolvers[i].address, f));
	for (uint32_t i = 0; i < store->networks.n; i++) {
		const struct network *n = store_at(&store->networks, i);
		struct dependency d;
		for (uint32_t cursor = 0; dependencies_next(n, &cursor, &d);) {
			const char *problem = dependency_problem(store, &d);
			if (problem != nullptr && !is_repeated(n, d.route))
				TRY(add_dependency(store, n, &d, problem, f));
		}
	}
	return 0;
}
