#include "manager/io/services/block_rest_service.h"

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/log.h"
#include "manager/core/state/locator_plan.h"
#include "manager/core/networks/network_rules.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/roster.h"
#include "manager/io/snat_stats.h"

struct away_node {
	char name[NAME_BYTES];
	struct held_versions held;
};

struct block_rest_service {
	bool is_proposed;
	uint64_t first_version; // of this leader. A node that it has never seen may hold any version up to this one
	struct name_table away[2]; // struct away_node, of the hosts and of the muxes that have left this leader
	struct locator_plan locators;
};

static struct held_versions find_held_versions(const struct server *s, enum node_role role, const char *name)
{
	const struct node *node = roster_lookup(s->roster, role, name);
	const struct away_node *away = name_table_lookup(&s->block_rests->away[role == ROLE_MUX], name);
	if (node != nullptr)
		return (struct held_versions){ node_version(node), UINT64_MAX };
	return away != nullptr ? away->held : (struct held_versions){ 0, s->block_rests->first_version };
}

// Appends the versions that absent nodes may hold, and returns the new count. held[0] stands for all connected nodes.
static uint32_t list_held_versions(const struct server *s, enum node_role role, const struct paged_array *nodes,
                                   struct held_versions *held, const char **hosts, uint32_t n)
{
	for (uint32_t i = 0; i < nodes->n; i++) {
		const struct node_info *info = store_at(nodes, i);
		const struct held_versions of_node = find_held_versions(s, role, info->name);
		if (of_node.latest == UINT64_MAX && of_node.acknowledged < held[0].acknowledged)
			held[0] = of_node;
		if (of_node.latest == UINT64_MAX || info->awaits_agent) // such a host has never had any state
			continue;
		hosts[n] = role == ROLE_AGENT ? info->name : nullptr;
		held[n++] = of_node;
	}
	return n;
}

static uint32_t count_resting(const struct server *s)
{
	const struct network_facts facts = state_index_network_facts(&s->machine.state.index, &s->machine.state.store);
	return network_rules_count_resting(&facts);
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

static void begin_afresh(struct server *s)
{
	forget_nodes(s);
	s->block_rests->locators = (struct locator_plan){};
	s->block_rests->first_version = s->machine.state.store.version;
}

static uint64_t find_host_version(const char *host, const void *server)
{
	const struct node *node = roster_lookup(((const struct server *)server)->roster, ROLE_AGENT, host);
	return node != nullptr ? node_version(node) : 0;
}

// Appends the hosts whose agents subscribed before networks.locators was turned on. It waits for pending commands,
// which may change the same hosts.
static int list_hosts_with_new_prefixes(const struct server *s, struct change_list *changes)
{
	const struct store *store = &s->machine.state.store;
	const uint32_t most = changes->n + LOCATOR_STEPS_PER_COMMAND;
	if (!store->settings.has_locators || replica_n_pending(s->replica) > 0)
		return 0;
	for (uint32_t i = 0; i < store->hosts.n && changes->n < most; i++) {
		const struct node_info *host = store_host(store, i);
		const struct node *node = roster_lookup(s->roster, ROLE_AGENT, host->name);
		if (node == nullptr || subscribe_has_prefixes_of(node->subscribe, host))
			continue;
		struct change put = { .key = object_key_of(OBJECT_HOST, host), .node = *host };
		subscribe_copy_prefixes(node->subscribe, &put.node);
		TRY(change_list_append(changes, &put));
	}
	return 0;
}

// Appends the changes that no node holds up any longer. `held` has room for all nodes and one more.
static int list_due_changes(struct server *s, struct held_versions *held, struct change_list *changes)
{
	const struct cluster_state *state = &s->machine.state;
	const struct store *store = &state->store;
	SCOPED_MEMORY const char **hosts = memory_array(1 + store->muxes.n + store->hosts.n, sizeof *hosts);
	if (hosts == nullptr)
		return ERR_NO_MEMORY;
	struct locator_acks acks = { .of_host = find_host_version, .user = s, .nodes = held, .hosts = hosts };
	held[0] = (struct held_versions){ store->version, UINT64_MAX };
	acks.n_nodes = list_held_versions(s, ROLE_MUX, &store->muxes, held, hosts, 1);
	if (acks.n_nodes <= store->muxes.n) // not all are away
		acks.of_muxes = held[0].acknowledged;
	acks.n_nodes = list_held_versions(s, ROLE_AGENT, &store->hosts, held, hosts, acks.n_nodes);
	if (count_resting(s) > 0 && network_rules_list_rested(store, held, acks.n_nodes, changes) != 0)
		return ERR_NO_MEMORY;
	if (!locator_plan_is_needed(store, &state->index))
		return 0;
	TRY(list_hosts_with_new_prefixes(s, changes));
	return locator_plan_next(&s->block_rests->locators, store, &state->index, &acks, changes);
}

static void end_rests(struct server *s)
{
	const struct store *store = &s->machine.state.store;
	if (s->block_rests->is_proposed)
		return;
	if (count_resting(s) == 0 && !locator_plan_is_needed(store, &s->machine.state.index))
		return;
	SCOPED_MEMORY struct held_versions *held = memory_array(1 + store->muxes.n + store->hosts.n, sizeof *held);
	if (held == nullptr)
		return;
	SCOPED(state_command_fini) struct state_command command = {};
	if (list_due_changes(s, held, &command.changes) != 0 || command.changes.n == 0)
		return;
	struct error err = {};
	s->block_rests->is_proposed = true;
	if (server_propose(s, &command, on_ended, s, &err) != 0)
		on_ended(&err, 0, s);
}

// The tables are emptied when memory runs out, or when nodes that no longer exist fill them. That only lengthens rests.
static void on_node_down(struct node *node, const char *why)
{
	struct server *s = node->server;
	struct name_table *table = &s->block_rests->away[node->role == ROLE_MUX];
	struct away_node *away = name_table_insert(table, node->name, sizeof *away);
	if (away != nullptr && table->n <= 2 * LIMIT_HOSTS)
		away->held = (struct held_versions){ node_version(node), s->machine.state.store.version };
	else
		begin_afresh(s);
}

static void fill(const struct server *s, struct counter *counters, uint32_t *n)
{
	snat_stats_put(counters, n, "used_networks", s->machine.state.store.networks.n);
	snat_stats_put(counters, n, "resting_blocks", count_resting(s));
	if (!s->machine.state.store.settings.has_locators)
		return;
	snat_stats_put(counters, n, "resting_locators", s->machine.state.store.locator_rests.n);
	snat_stats_put(counters, n, "routed_members", s->block_rests->locators.n_routed);
}

const struct service block_rest_service_hooks = {
	SERVICE_STATE(block_rests), .fini = forget_nodes, .fill = fill,
	.begin = begin_afresh,      .second = end_rests,  .node_down = on_node_down,
};
