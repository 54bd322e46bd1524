// Subscriptions of muxes and agents: made known to the cluster, then told of every change.
#include "manager/io/peers/subscriptions.h"

#include <string.h>

#include "common/io/os/log.h"
#include "common/model/objects/spreading.h"
#include "manager/core/distribution/distribution.h"
#include "manager/core/health/ping_pace.h"
#include "manager/core/joining/tenant_rules.h"
#include "manager/core/lineage/log_stamps.h"
#include "manager/io/lineage_service.h"
#include "manager/io/peers/audit_service.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/read_barriers.h"
#include "manager/io/peers/recovery.h"
#include "manager/io/peers/refusals.h"
#include "manager/io/peers/renewal_service.h"
#include "manager/io/peers/replies.h"
#include "manager/io/peers/roster.h"

#define SUBSCRIBER_DEAD_MIN_MS 1000
#define IDLE_PINGS_PER_S 4000 // of the leader, to all agents
#define CHANGES_PER_MS 5 // that a node takes in, however busy its machine is; it says nothing meanwhile

_Static_assert(PING_PACE_USUAL_MS == CONN_SUBSCRIBER_PING_MS, "the pace of an agent that was told none");
_Static_assert(CONN_SUBSCRIBER_PING_MS + CONN_PING_PAUSE_MAX_MS >= PING_PACE_LEADER_PINGS * PING_PACE_SLOW_MS,
               "agents accept the leader's longest pause");

constexpr uint32_t NODES_PER_REVIEW = 2048;

static const char *role_name(enum node_role role)
{
	return role == ROLE_MUX ? "mux" : "host";
}

static void refuse(struct peer *p, const struct error *err)
{
	log_warn("subscription-refused", "role=%s name=%s peer=%s text=\"%s\"", role_name(p->subscribe.role),
	         p->subscribe.node.name, conn_peer(p->conn), err->text);
	refusals_on_subscription(p, err);
	server_close_peer(p, err);
}

// A machine that is gone says nothing: its connection must end before its host is due to be gone. A node that has not
// acknowledged anything yet may be busy with a snapshot.
static void watch_peer(struct peer *p)
{
	uint32_t gone_ms = p->server->machine.state.store.settings.host_gone_ms;
	uint32_t dead_ms = CONN_SUBSCRIBER_DEAD_MS;
	if (gone_ms != 0)
		dead_ms = gone_ms < CONN_DEAD_MS ? gone_ms / 4 * 3 : CONN_DEAD_MS / 4 * 3;
	if (dead_ms < SUBSCRIBER_DEAD_MIN_MS)
		dead_ms = SUBSCRIBER_DEAD_MIN_MS;
	dead_ms = ping_pace_stretch(p->ping_ms, dead_ms);
	conn_set_liveness(p->conn, CONN_SUBSCRIBER_PING_MS, (p->has_acked ? dead_ms : CONN_DEAD_MS) + p->busy_ms);
}

// An agent's own pings show that its host lives. The leader's pings only tell an idle agent when to look for another
// leader, and no new leader could accept more than IDLE_PINGS_PER_S agents a second.
uint32_t subscriptions_ping_pause_ms(const struct peer *p)
{
	if (p->ping_ms > PING_PACE_USUAL_MS)
		return p->ping_ms * PING_PACE_LEADER_PINGS - CONN_SUBSCRIBER_PING_MS;
	const uint32_t interval_ms = p->server->machine.state.store.hosts.n * 1000 / IDLE_PINGS_PER_S;
	if (p->subscribe.role != ROLE_AGENT || interval_ms <= CONN_SUBSCRIBER_PING_MS)
		return 0;
	const uint32_t pause_ms = interval_ms - CONN_SUBSCRIBER_PING_MS;
	return pause_ms < CONN_PING_PAUSE_USUAL_MS ? pause_ms : CONN_PING_PAUSE_USUAL_MS;
}

void subscriptions_allow_silence(struct peer *p, uint32_t n_changes)
{
	p->busy_ms = n_changes / CHANGES_PER_MS;
	if (p->busy_ms > 0 && p->state == PEER_SUBSCRIBED)
		watch_peer(p);
}

static void send_agent_update(struct peer *p)
{
	struct server *s = p->server;
	struct distribution_update u;
	const bool is_due = distribution_is_due(&p->distribution, &s->machine.state, *s->lease_floor);
	if (!p->distribution.is_in_flight) // else it is looked at again with its acknowledgement
		p->distribution.is_resting = true;
	if (!is_due)
		return;
	if (distribution_take_update(&p->distribution, &s->machine.state, *s->lease_floor, &u) != 0) {
		struct error err = { 0 };
		error_set(&err, ERR_NO_MEMORY, "out of memory");
		server_close_peer(p, &err);
		return;
	}
	agent_queue_count_update(p->node, u.from_version == 0);
	p->named_ping_ms = ping_pace_ms(&s->machine.state.store);
	const struct update update = replies_update_of(&u);
	server_send_update(p, 0, &update);
	subscriptions_allow_silence(p, u.changes.n);
	distribution_update_fini(&u);
}

// Would the node understand all of the state?
static bool knows_schema(const struct peer *p)
{
	const struct cluster_state *s = &p->server->machine.state;
	return p->schema >= cluster_state_node_schema(s, s->store.schema);
}

static void refuse_schema(struct peer *p)
{
	struct error err = { 0 };
	error_set(&err, ERR_VERSION,
	          "%s \"%s\" runs version %s, which knows schema %u; the site is at %u: install the version that the "
	          "managers have",
	          role_name(p->subscribe.role), p->subscribe.node.name, p->subscribe.program_version, p->schema,
	          p->server->machine.state.store.schema);
	refuse(p, &err);
}

bool subscriptions_check_schema(struct peer *p)
{
	if (p->state == PEER_SUBSCRIBED && !knows_schema(p)) // it came while the command that needs it was under way
		refuse_schema(p);
	return p->state == PEER_SUBSCRIBED;
}

void subscriptions_send(struct peer *p)
{
	if (p->subscribe.role == ROLE_MUX)
		return;
	if (!read_barriers_are_sure(p->server)) {
		if (p->state == PEER_SUBSCRIBED)
			agent_queue_wake(p->node); // for when the read barrier is there
		return;
	}
	if (subscriptions_check_schema(p))
		send_agent_update(p);
	if (p->state == PEER_SUBSCRIBED)
		SERVICES_CALL(node_served, p->node);
	if (p->state == PEER_SUBSCRIBED)
		agent_queue_on_served(p->node);
}

static void on_settings(struct server *s)
{
	for (uint32_t i = 0; i < s->roster->n; i++)
		watch_peer(s->roster->items[i]->peer);
}

static void replace_older(struct peer *p)
{
	struct node *older = roster_lookup(p->server->roster, p->subscribe.role, p->subscribe.node.name);
	if (older == NULL)
		return;
	struct error err = { 0 };
	error_set(&err, ERR_CONFLICT, "%s \"%s\" has subscribed again from %s, which ends this subscription",
	          role_name(p->subscribe.role), p->subscribe.node.name, conn_peer(p->conn));
	log_warn("subscription-replaced", "role=%s name=%s old=%s new=%s", role_name(p->subscribe.role),
	         p->subscribe.node.name, node_address(older), conn_peer(p->conn));
	older->is_replaced = true;
	node_close(older, &err);
}

// The leadership is proven since the node asked. When the node has heard of a later one even so, that was of a cluster which this
// one, restored from a backup, has replaced: what the node holds is of no use.
static void accept_subscription(struct peer *p)
{
	struct server *s = p->server;
	const struct subscribe *sub = &p->subscribe;
	struct error err = { 0 };
	if (recovery_check_position(s, sub, &err) != 0) {
		refuse(p, &err);
		return;
	}
	replace_older(p);
	p->node = node_create(p);
	if (p->node == NULL || roster_insert(s->roster, p->node) != 0) {
		error_set(&err, ERR_NO_MEMORY, "out of memory");
		refuse(p, &err);
		return;
	}
	p->state = PEER_SUBSCRIBED;
	recovery_set_subscribed(s, s->roster->n);
	watch_peer(p);
	bool is_of_us =
		!fencing_token_is_stale(&p->fencing_token, replica_term(s->replica), s->machine.state.store.version);
	if (p->fencing_token.term < lineage_service_get(s)->began_term)
		is_of_us = false; // an earlier history may have given the same versions to other changes
	if (stamp_list_lacks(&s->machine.stamps.commands, sub->position.command))
		is_of_us = false; // so may this one, before a rollback
	if (sub->role == ROLE_AGENT && recovery_guards_nodes(s))
		is_of_us = false; // bookmarks raise its version without a position, so nothing vouches for that version
	distribution_init(&p->distribution, sub->role == ROLE_MUX ? AUDIENCE_MUX : AUDIENCE_AGENT, sub->node.name,
	                  is_of_us ? sub->cluster_id : 0, sub->have_version, sub->have_lease_version, &s->machine.state);
	p->distribution.streams_snapshots = sub->role == ROLE_MUX;
	distribution_take_digest(&p->distribution, &s->machine.state, sub->lease_digest);
	audit_service_note(s, AUDIT_ACCESS, p->author, conn_peer(p->conn), "keys-read", "subscription",
	                   sub->program_version);
	node_take_acks(p->node);
	SERVICES_CALL(node_up, p->node);
	log_info("subscribed", "role=%s name=%s peer=%s have=%llu program=%s", role_name(sub->role), sub->node.name,
	         conn_peer(p->conn), (unsigned long long)sub->have_version, sub->program_version);
	subscriptions_send(p);
}

static void on_registered(struct peer *p, uint64_t request_id, const struct error *err, uint64_t result)
{
	if (p->state != PEER_REGISTERING)
		return;
	if (err->code == ERR_NOT_LEADER || !server_is_serving(p->server)) {
		server_send_redirect(p, 0);
		server_close_peer(p, NULL);
	} else if (err->code != 0) {
		refuse(p, err);
	} else {
		accept_subscription(p);
	}
}

// Is the node known at these addresses already?
static bool is_registered(const struct server *s, const struct subscribe *sub)
{
	const struct store *store = &s->machine.state.store;
	const struct node_info *node =
		sub->role == ROLE_MUX ? store_lookup_mux(store, sub->node.name) : store_lookup_host(store, sub->node.name);
	struct node_info wanted = sub->node;
	if (sub->role == ROLE_MUX)
		(void)spreading_assign_sources(store, &wanted);
	return node != NULL && node_info_equal(node, &wanted);
}

static void register_node(struct peer *p)
{
	struct change put = {
		.key = object_key_of_name(p->subscribe.role == ROLE_MUX ? OBJECT_MUX : OBJECT_HOST, p->subscribe.node.name),
		.node = p->subscribe.node,
	};
	struct change_list changes = { .n = 1, .capacity = 1, .items = &put };
	struct error err = { 0 };
	p->state = PEER_REGISTERING;
	if (commands_propose(p, 0, &changes, &(struct snat_op_list){ 0 }, &(struct command_terms){ 0 }, on_registered,
	                     &err) != 0)
		on_registered(p, 0, &err, 0);
}

void subscriptions_on_read_barrier(struct peer *p)
{
	if (p->state == PEER_REGISTERING)
		accept_subscription(p);
}

// Without networks.locators a host's prefixes stay as they are.
static void register_prefixes(struct peer *p)
{
	const struct store *store = &p->server->machine.state.store;
	struct node_info *node = &p->subscribe.node;
	const struct node_info *old = p->subscribe.role == ROLE_AGENT ? store_lookup_host(store, node->name) : NULL;
	node->n_prefixes = old != NULL ? old->n_prefixes : 0;
	if (old != NULL)
		memcpy(node->prefixes, old->prefixes, sizeof node->prefixes);
	if (p->subscribe.role == ROLE_AGENT && store->settings.has_locators)
		subscribe_copy_prefixes(&p->subscribe, node);
}

// Nobody could use an address that a tenant's agent calls its gateway, and no VM could reach one that it calls its own.
static void distrust_tenant(struct peer *p)
{
	if (p->subscribe.role == ROLE_AGENT &&
	    tenant_rules_is_tenants_agent(&p->server->machine.state.store, p->subscribe.node.name))
		p->subscribe.n_gateways = p->subscribe.node.n_other_addresses = 0;
}

// VMs must still reach a VIP or a DIP that a machine also has on one of its interfaces. A replica of 0.7.0
// could not store the list, so nodes register again once the site is finalized.
static void filter_other_addresses(const struct store *store, struct node_info *node)
{
	uint32_t n = 0;
	for (uint32_t i = 0; store->schema >= SCHEMA_EXPLICIT && i < node->n_other_addresses; i++) {
		const struct ip_addr *addr = &node->other_addresses[i].addr;
		if (store_lookup_vip(store, addr) == nullptr && store_lookup_address(store, addr) == nullptr)
			node->other_addresses[n++] = node->other_addresses[i];
	}
	node->n_other_addresses = n;
}

// After a failure, the node's next subscription registers the addresses.
static void on_addresses_stored(struct peer *p, uint64_t request_id, const struct error *err, uint64_t result)
{
	if (err->code != 0 && p->state == PEER_SUBSCRIBED)
		server_close_peer(p, nullptr);
}

// Stores a subscriber's other addresses, if they have changed. The node stays connected.
static void update_other_addresses(struct peer *p, struct node_info reported)
{
	const struct store *store = &p->server->machine.state.store;
	struct node_info *node = &p->subscribe.node;
	const struct node_info before = *node;
	node->n_other_addresses = reported.n_other_addresses;
	memcpy(node->other_addresses, reported.other_addresses, sizeof node->other_addresses);
	distrust_tenant(p);
	filter_other_addresses(store, node);
	struct change put = { .key = object_key_of_name(p->subscribe.role == ROLE_MUX ? OBJECT_MUX : OBJECT_HOST,
		                                            node->name) };
	const struct node_info *stored = store_lookup(store, &put.key);
	if (stored == nullptr || node_info_equal(node, &before))
		return;
	struct error err = {};
	put.node = *stored;
	put.node.n_other_addresses = node->n_other_addresses;
	memcpy(put.node.other_addresses, node->other_addresses, sizeof node->other_addresses);
	if (commands_propose(p, 0, &(struct change_list){ 1, 1, &put }, &(struct snat_op_list){}, &(struct command_terms){},
	                     on_addresses_stored, &err) != 0)
		on_addresses_stored(p, 0, &err, 0);
}

void subscriptions_on_request(struct peer *p, const struct message *m)
{
	struct error err = { 0 };
	if (p->state == PEER_SUBSCRIBED && p->has_acked) {
		update_other_addresses(p, m->subscribe.node);
		return;
	}
	if (p->state != PEER_OPEN) {
		error_set(&err, ERR_INVALID, "this connection has subscribed already");
		server_close_peer(p, &err);
		return;
	}
	p->subscribe = m->subscribe;
	p->fencing_token = m->fencing_token;
	p->schema = m->schema;
	renewal_service_note_generation(p, m->issuer_generation);
	p->subscribe.node.sends_max_ttl = p->subscribe.role == ROLE_MUX && p->subscribe.sends_max_ttl;
	register_prefixes(p);
	distrust_tenant(p);
	filter_other_addresses(&p->server->machine.state.store, &p->subscribe.node);
	if (p->subscribe.role == ROLE_AGENT)
		cluster_state_keep_outside(&p->server->machine.state, &p->subscribe.node);
	if (!server_is_serving(p->server)) {
		server_send_redirect(p, 0);
		server_close_peer(p, NULL);
	} else if (p->has_expired) {
		renewal_service_on_expired(p);
	} else if (recovery_check_subscription(p->server, &p->subscribe, &err) != 0) {
		bool is_held = false;
		SERVICES_CALL(hold_foreign, p, &is_held);
		if (!is_held)
			refuse(p, &err);
	} else if (!knows_schema(p)) {
		refuse_schema(p);
	} else if (is_registered(p->server, &p->subscribe)) {
		p->state = PEER_REGISTERING;
		read_barriers_await_subscription(p);
	} else {
		register_node(p);
	}
}

void subscriptions_on_ack(struct peer *p, uint64_t version, uint64_t lease_version)
{
	struct error err = { 0 };
	if (p->state != PEER_SUBSCRIBED)
		return;
	if (distribution_on_ack(&p->distribution, version, lease_version, &err) != 0) {
		refuse(p, &err);
		return;
	}
	if (!p->has_acked || p->busy_ms > 0 || p->ping_ms != p->named_ping_ms) {
		p->has_acked = true;
		p->ping_ms = p->named_ping_ms;
		p->busy_ms = 0;
		watch_peer(p);
	}
	node_take_acks(p->node);
	SERVICES_CALL(node_ack, p->node);
	subscriptions_send(p);
}

void subscriptions_forget_peer(struct peer *p, const char *why)
{
	if (p->node != NULL && roster_remove(p->server->roster, p->node)) {
		p->state = PEER_CLOSING; // nothing may queue the node again
		recovery_set_subscribed(p->server, p->server->roster->n);
		SERVICES_CALL(node_down, p->node, why);
	}
}

static void end_all(struct server *s)
{
	for (struct peer *p = s->peers; p != NULL; p = p->next) {
		if (p->state != PEER_SUBSCRIBED && p->state != PEER_REGISTERING)
			continue;
		server_send_redirect(p, 0);
		server_close_peer(p, NULL);
	}
}

static void on_applied(struct server *s, const struct change_list *changes, const struct apply_result *result)
{
	for (uint32_t i = 0; i < changes->n; i++) {
		const struct change *c = &changes->items[i];
		if (c->key.kind == OBJECT_SETTINGS)
			on_settings(s);
	}
}

// A VIP or a DIP may take over an address that a node has reported as its own. That node's record must lose it, or VMs
// could not reach the address. Each second examines one slice of the nodes.
static void review_other_addresses(struct server *s)
{
	const uint32_t n_slices = s->roster->n / NODES_PER_REVIEW + 1;
	const uint32_t first = (uint32_t)(uv_now(s->loop) / 1000 % n_slices) * NODES_PER_REVIEW;
	for (uint32_t i = first + NODES_PER_REVIEW; i-- > first;) {
		struct peer *p = i < s->roster->n ? s->roster->items[i]->peer : nullptr;
		if (p != nullptr && p->subscribe.node.n_other_addresses > 0)
			update_other_addresses(p, p->subscribe.node);
	}
}

const struct service subscriptions_hooks = {
	.second = review_other_addresses,
	.end = end_all,
	.applied = on_applied,
};
