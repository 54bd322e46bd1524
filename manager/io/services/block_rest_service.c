#include "manager/io/services/block_rest_service.h"

#include "common/io/log.h"
#include "manager/core/networks/network_rules.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/roster.h"
#include "manager/io/snat_stats.h"

struct away_node {
	char name[NAME_BYTES];
	uint64_t version; // that it had acknowledged when it left
};

// A new leader knows nothing about the nodes that are away, and waits for them.
struct block_rest_service {
	bool is_proposed;
	struct name_table away[2]; // struct away_node, of hosts and of muxes. It is kept only while blocks rest
};

static uint64_t acknowledged_version(const struct server *s, enum node_role role, const struct node_info *info)
{
	const struct node *node = roster_lookup(s->roster, role, info->name);
	const struct away_node *away = name_table_lookup(&s->block_rests->away[role == ROLE_MUX], info->name);
	if (node != NULL)
		return node_version(node);
	if (info->awaits_agent) // it has never had any state
		return UINT64_MAX;
	return away != NULL ? away->version : 0;
}

// Stops early at 0, which is the usual answer while a node is away.
static uint64_t lowest_version(const struct server *s, enum node_role role, const struct paged_array *nodes,
                               uint64_t lowest)
{
	for (uint32_t i = 0; lowest > 0 && i < nodes->n; i++) {
		const uint64_t version = acknowledged_version(s, role, store_at(nodes, i));
		lowest = version < lowest ? version : lowest;
	}
	return lowest;
}

static void on_ended(const struct error *err, uint64_t version, void *user)
{
	struct server *s = user;
	s->block_rests->is_proposed = false;
	if (err->code != 0 && err->code != ERR_NOT_LEADER) // it is tried again in a second
		log_warn("blocks-not-freed", "text=\"%s\"", err->text);
}

static void forget_nodes(struct server *s)
{
	for (int i = 0; i < 2; i++)
		name_table_fini(&s->block_rests->away[i]);
}

static void end_rests(struct server *s)
{
	const struct store *store = &s->machine.state.store;
	struct state_command command = { 0 };
	struct error err = { 0 };
	if (store->block_rests.n == 0)
		forget_nodes(s);
	if (store->block_rests.n == 0 || s->block_rests->is_proposed)
		return;
	uint64_t version = lowest_version(s, ROLE_MUX, &store->muxes, store->version);
	version = lowest_version(s, ROLE_AGENT, &store->hosts, version);
	if (network_rules_list_rested(store, version, &command.changes) == 0 && command.changes.n > 0) {
		s->block_rests->is_proposed = true;
		if (server_propose(s, &command, on_ended, s, &err) != 0)
			on_ended(&err, 0, s);
	}
	state_command_fini(&command);
}

// Without memory the node counts as one that has acknowledged nothing.
static void on_node_down(struct node *node, const char *why)
{
	struct server *s = node->server;
	if (s->machine.state.store.block_rests.n == 0)
		return;
	struct away_node *away = name_table_insert(&s->block_rests->away[node->role == ROLE_MUX], node->name, sizeof *away);
	if (away != NULL)
		away->version = node_version(node);
}

static void fill(const struct server *s, struct counter *counters, uint32_t *n)
{
	snat_stats_put(counters, n, "used_networks", s->machine.state.store.networks.n);
	snat_stats_put(counters, n, "resting_blocks", s->machine.state.store.block_rests.n);
}

const struct service block_rest_service_hooks = {
	SERVICE_STATE(block_rests), .fini = forget_nodes, .fill = fill,
	.begin = forget_nodes,      .second = end_rests,  .node_down = on_node_down,
};
