#include "manager/io/peers/recovery.h"

#include <string.h>

#include "common/model/conditions/conditions.h"
#include "manager/core/health/foreign_nodes.h"
#include "manager/core/lineage/rollback_rules.h"
#include "manager/io/lineage_service.h"
#include "manager/io/snat_stats.h"

#define FORMER_CLUSTERS_MAX 8

enum decision { DECISION_NONE, DECISION_RESTORE, DECISION_RESET };

struct recovery {
	struct foreign_nodes nodes;
	struct foreign_nodes newer; // those of this cluster that hold changes which it lacks
	uint64_t newer_reset_term; // the highest of theirs
	uint32_t n_subscribed;
	bool has_unreported_restore;
	uint64_t seen_seq; // events up to this one were searched for a decision
	enum decision decision; // the latest
	bool knows_former; // this process has seen the state before a restore
	uint64_t cluster_id;
	uint32_t n_former;
	uint64_t former_ids[FORMER_CLUSTERS_MAX]; // a ring
};

static struct own_nodes count_own(const struct server *s)
{
	const struct store *store = &s->machine.state.store;
	return (struct own_nodes){ s->recovery->n_subscribed, store->muxes.n + store->hosts.n, store->vips.n > 0 };
}

static void note_former(struct recovery *r, uint64_t cluster_id)
{
	r->former_ids[r->n_former++ % FORMER_CLUSTERS_MAX] = cluster_id;
}

// Every replica looks twice a second, because the events of many joining hosts soon displace that of the decision.
static void observe(const struct server *s)
{
	struct recovery *r = s->recovery;
	const struct cluster_state *state = &s->machine.state;
	if (r->cluster_id != state->store.cluster.cluster_id) { // the events were replaced, too
		note_former(r, r->cluster_id);
		r->cluster_id = state->store.cluster.cluster_id;
		r->decision = DECISION_NONE;
		r->seen_seq = 0;
	}
	for (const struct cluster_event *e; (e = event_ring_after(&state->events, r->seen_seq)) != nullptr;) {
		r->seen_seq = e->seq;
		if (event_is(e, EVENT_NODES_RESET))
			r->decision = DECISION_RESET;
		else if (event_is(e, EVENT_CLUSTER_RESTORED))
			r->decision = DECISION_RESTORE;
	}
	r->knows_former |= r->cluster_id != 0 && r->decision != DECISION_RESTORE;
}

static bool admits_all(const struct server *s)
{
	const struct recovery *r = s->recovery;
	observe(s);
	return r->decision == DECISION_RESET || (r->decision == DECISION_RESTORE && !r->knows_former);
}

static bool admits(const struct server *s, uint64_t cluster_id)
{
	bool is_admitted = admits_all(s) || cluster_id == 0 || cluster_id == s->recovery->cluster_id;
	for (uint32_t i = 0; i < FORMER_CLUSTERS_MAX; i++)
		is_admitted |= s->recovery->former_ids[i] == cluster_id;
	return is_admitted;
}

static bool needs_restore(const struct server *s)
{
	return foreign_nodes_need_restore(&s->recovery->nodes, count_own(s)) && !admits_all(s);
}

// Has the node served this cluster before? An operator can add a host, but only a mux registers a mux. The wrong backup may have the same names.
static bool is_returning(const struct server *s, const struct node_info *known)
{
	const struct store *store = &s->machine.state.store;
	return known != nullptr && !known->awaits_agent && store->muxes.n > 0 && store->vips.n > 0 &&
	       s->recovery->decision == DECISION_NONE;
}

int recovery_check_subscription(struct server *s, const struct subscribe *sub, struct error *err)
{
	const struct store *store = &s->machine.state.store;
	const bool is_mux = sub->role == ROLE_MUX;
	const char *name = sub->node.name;
	const struct node_info *known = (is_mux ? store_lookup_mux : store_lookup_host)(store, name);
	const struct foreign_attempt attempt = { name, is_mux, known != nullptr };
	if (!admits(s, sub->cluster_id) && is_returning(s, known))
		note_former(s->recovery, sub->cluster_id);
	if (!admits(s, sub->cluster_id) && !foreign_nodes_on_attempt(&s->recovery->nodes, &attempt, count_own(s)))
		return error_set(
			err, ERR_CONFLICT,
			"%s \"%s\" keeps the state of another site until `anantactl cluster restore` or `cluster reset-nodes`",
			is_mux ? "mux" : "host", name);
	foreign_nodes_remove(&s->recovery->nodes, is_mux, name);
	return 0;
}

static bool is_on_server_of(const struct server *s, uint64_t manager, const struct node_info *node)
{
	struct ip_addr addr;
	uint16_t port;
	if (ip_endpoint_parse(server_api_of(s, manager), &addr, &port, nullptr) != 0)
		return false;
	return ip_addr_equal(&addr, &node->addr);
}

// An agent's boot state lies beside its certificate, so it stays when only the data of a server is put back. On the
// leader's own server, the mux's state decides.
static bool is_own_boot_state(const struct server *s, const struct subscribe *sub)
{
	return sub->cluster_id == 0 && sub->role == ROLE_AGENT && is_on_server_of(s, s->config.id, &sub->node);
}

static bool may_be_rolled_back(const struct server *s, uint64_t manager)
{
	const struct store *store = &s->machine.state.store;
	for (uint32_t i = 0; i < store->muxes.n; i++)
		if (is_on_server_of(s, manager, store_mux(store, i)))
			return !foreign_nodes_has(&s->recovery->newer, true, store_mux(store, i)->name);
	return false;
}

// A snapshot takes a server's nodes back, too. So if one of those is newer, an operator has put data_dir back.
// A standby that acknowledges entries has no newer data either. Its mux must be newer as well: the standby may be the
// former voter that was rolled back, and this manager may simply have lagged behind its own nodes.
static bool is_deliberate_restore(const struct server *s, const struct subscribe *newer)
{
	struct replica_server servers[REPLICA_SERVERS_MAX];
	const uint32_t n = replica_get_servers(s->replica, servers);
	for (uint32_t i = 0; i < n; i++)
		if (servers[i].id != s->config.id && (servers[i].may_be_empty || may_be_rolled_back(s, servers[i].id)))
			return false;
	return is_on_server_of(s, s->config.id, &newer->node);
}

bool recovery_take_restore(struct server *s)
{
	const bool has_restore = s->recovery->has_unreported_restore;
	s->recovery->has_unreported_restore = false;
	return has_restore;
}

// A pair has two voters for a moment while its vote moves.
bool recovery_guards_nodes(const struct server *s)
{
	const bool is_pair = s->machine.state.store.managers.n == 2;
	return s->config.is_of_site && (is_pair || replica_lone_voter(s->replica) == s->config.id);
}

bool recovery_has_newer_nodes(const struct server *s)
{
	return foreign_nodes_count(&s->recovery->newer) > 0;
}

int recovery_check_position(struct server *s, const struct subscribe *sub, struct error *err)
{
	struct recovery *r = s->recovery;
	const struct log_position own = lineage_service_position(s);
	const struct foreign_attempt attempt = { .name = sub->node.name, .is_mux = sub->role == ROLE_MUX };
	const char *role = attempt.is_mux ? "mux" : "host";
	const bool is_newer = rollback_is_node_newer(&s->machine.stamps, &own, &sub->position);
	if (!is_newer || is_own_boot_state(s, sub)) {
		foreign_nodes_remove(&r->newer, attempt.is_mux, attempt.name);
		return 0;
	}
	(void)foreign_nodes_on_attempt(&r->newer, &attempt, count_own(s));
	if (!recovery_guards_nodes(s))
		return 0;
	if (r->newer_reset_term < sub->position.reset_term)
		r->newer_reset_term = sub->position.reset_term;
	if (is_deliberate_restore(s, sub)) {
		s->recovery->has_unreported_restore = true;
		recovery_admit_newer_nodes(s);
		return 0;
	}
	return error_set(err, ERR_CONFLICT,
	                 "%s \"%s\" keeps its state, because the managers' data is older; see `anantactl status`", role,
	                 attempt.name);
}

void recovery_admit_newer_nodes(struct server *s)
{
	lineage_service_reset(s, s->recovery->newer_reset_term);
	foreign_nodes_fini(&s->recovery->newer);
}

int recovery_check_change(const struct server *s, const struct change *c, struct error *err)
{
	if (c->key.kind != OBJECT_VIP || c->is_delete || !needs_restore(s))
		return 0;
	return error_set(
		err, ERR_CONFLICT,
		"the managers have lost the state that muxes and hosts still serve; restore a backup with `anantactl "
		"cluster restore FILE`, or begin afresh with `anantactl cluster reset-nodes --yes`");
}

static void fill(const struct server *s, struct counter *counters, uint32_t *n)
{
	snat_stats_put(counters, n, "foreign_nodes", admits_all(s) ? 0 : foreign_nodes_count(&s->recovery->nodes));
	snat_stats_put(counters, n, "newer_nodes", recovery_guards_nodes(s) ? foreign_nodes_count(&s->recovery->newer) : 0);
	// It keeps `cluster backup` from replacing a good backup with an empty one.
	snat_stats_put(counters, n, "restore_needed", needs_restore(s));
}

void recovery_set_subscribed(struct server *s, uint32_t n_nodes)
{
	s->recovery->n_subscribed = n_nodes;
}

static void on_tick(struct server *s)
{
	observe(s);
}

static void on_second(struct server *s)
{
	foreign_nodes_step(&s->recovery->nodes, count_own(s));
	foreign_nodes_step(&s->recovery->newer, count_own(s));
}

static void reset(struct server *s)
{
	foreign_nodes_fini(&s->recovery->nodes);
	foreign_nodes_fini(&s->recovery->newer);
	s->recovery->seen_seq = 0;
}

const struct service recovery_hooks = {
	SERVICE_STATE(recovery), .tick = on_tick,     .fill = fill, .fini = reset,
	.begin = reset,          .second = on_second, .end = reset,
};
