// The managers as one leader: the replicated state, what its operator does to it, and what each node is sent, and when.
#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/model/flow_hash.h"
#include "common/model/schema.h"
#include "common/model/replay/old_schemas.h"
#include "manager/core/state/generations.h"
#include "tests/sim/failover.h"
#include "tests/sim/locators.h"
#include "tests/sim/migrate.h"
#include "tests/sim/networks.h"
#include "tests/sim/rivals.h"
#include "tests/sim/snat.h"

#define UPDATE_US 2000 // of the way to a node, at least
#define LEADER_TICK_US 500000
#define LEADER_FOUND_US 200000 // how long subscribers take to find a new leader, at most

// Small, so that a DIP asks, gives back and runs out within minutes.
#define SNAT_RANGE_PORTS 8
#define SNAT_PREALLOC_PORTS 16
#define SNAT_IDLE_S 3

struct subscriber *subscriber_of(struct sim *s, uint32_t node)
{
	return node < s->options.n_muxes ? &s->muxes[node].subscriber : &s->hosts[node - s->options.n_muxes].subscriber;
}

static struct store *store_of(struct sim *s, uint32_t node)
{
	return node < s->options.n_muxes ? &s->muxes[node].store : &s->hosts[node - s->options.n_muxes].store;
}

static const char *name_of(const struct sim *s, uint32_t node)
{
	return node < s->options.n_muxes ? s->muxes[node].name : s->hosts[node - s->options.n_muxes].name;
}

bool managers_lead(const struct sim *s)
{
	return s->leaderless_until_us <= s->now_us;
}

// ---- Commands ----

static void append(struct state_command *command, struct change c)
{
	CHECK(change_list_append(&command->changes, &c) == 0);
}

// Does the command end leases that established connections may use?
static bool cuts_connections(const struct state_command *command)
{
	for (uint32_t i = 0; i < command->ops.n; i++)
		if (command->ops.items[i].kind == SNAT_REVOKE)
			return true;
	return command->changes.n > 0 && command->terms.schema != SCHEMA_MOVES;
}

static void on_applied(struct sim *s, const struct apply_result *result, bool cuts)
{
	if (s->leader == NULL)
		return;
	truth_on_applied(s, cuts);
	leader_on_applied(s, result);
}

// Returns false if the command is refused.
static bool apply(struct sim *s, struct state_command *command)
{
	struct apply_result result;
	struct error err = { 0 };
	bool cuts = cuts_connections(command);
	bool is_of_leases = command->ops.n > 0;
	command->time_ms = sim_now_ms(s);
	int code = cluster_state_apply(&s->state, command, &result, &err);
	CHECK(code != ERR_NO_MEMORY);
	if (code == 0) {
		s->stats.generations += result.is_changed && command->owner_reports.n == 0;
		on_applied(s, &result, cuts);
		apply_result_fini(&result);
	} else {
		s->stats.commands_refused++;
		if (s->trace != NULL)
			fprintf(s->trace, "refused: %s\n", err.text);
	}
	state_command_fini(command);
	if (is_of_leases)
		managers_push_to_muxes(s);
	else
		managers_push(s);
	if (s->leader != NULL)
		leader_step(s);
	return code == 0;
}

static struct change put_node(const struct sim *s, enum object_kind kind, const char *name, be32 address)
{
	struct change c = { .key = object_key_of_name(kind, name), .node = { .addr = sim_addr(s, address) } };
	CHECK(text_copy(c.node.name, sizeof c.node.name, name));
	c.node.answers_probes = kind == OBJECT_HOST;
	c.node.is_shared = sim_has_filters(s);
	const uint32_t server = be32_to(address) - DIP_BASE;
	const struct mac mac = sim_host_mac(s, server);
	const bool takes_part = sim_has_filters(s) && s->options.filters != FILTERS_OFF && server % 4 != 3; // most do
	for (int i = 0; takes_part && i < MAC_BYTES; i++)
		c.node.forwarding_mac = c.node.forwarding_mac << 8 | mac.bytes[i];
	c.node.knows_stand_ins = true;
	c.node.routes_follow = kind == OBJECT_HOST && sim_has_networks(s);
	if (kind == OBJECT_HOST && sim_has_locators(s))
		locators_fill_host(s, &c.node);
	return c;
}

static struct change put_dip(const struct sim *s, uint32_t dip)
{
	struct ip_addr addr = sim_addr(s, dip_address(s, dip));
	struct change c = { .key = object_key_of_addr(OBJECT_DIP, &addr), .dip = { .dip = addr } };
	CHECK(text_copy(c.dip.host, sizeof c.dip.host, s->hosts[s->vms[dip].host].name));
	text_format(c.dip.vm, sizeof c.dip.vm, "vm%u", dip);
	text_format(c.dip.interface, sizeof c.dip.interface, "if%u", dip);
	c.dip.mac[0] = 2;
	store32(c.dip.mac + 2, be32_from(dip));
	c.dip.mac[1] = 1;
	return c;
}

static void fill_endpoint(const struct sim *s, uint32_t vip, struct endpoint *e, uint8_t protocol, uint16_t port,
                          uint16_t dip_port)
{
	*e = (struct endpoint){ .protocol = protocol, .port = port };
	e->affinity = s->options.has_affinity ? AFFINITY_CLIENT : AFFINITY_NONE;
	e->balance = s->options.balances_load && protocol == IP_PROTO_TCP ? BALANCE_LOAD : BALANCE_HASH;
	CHECK(text_copy(e->name, sizeof e->name, protocol == IP_PROTO_TCP ? "web" : "dns"));
	e->dips = memory_array(s->options.n_dips / s->options.n_vips + 1, sizeof *e->dips);
	CHECK(e->dips != NULL);
	for (uint32_t i = vip; i < s->options.n_dips; i += s->options.n_vips)
		if (s->vms[i].is_in)
			e->dips[e->n_dips++] =
				(struct endpoint_dip){ .dip = sim_addr(s, dip_address(s, i)),
				                       .port = dip_port,
				                       .weight = s->vms[i].weight,
				                       .is_backup = s->options.is_ordered && i != vip,
				                       .priority = s->options.is_ordered ? (uint8_t)(1 + i / s->options.n_vips) : 0 };
}

// DIPs in a second `snat` list, too: that of the network's next VIP.
static bool spills_over(const struct sim *s, uint32_t dip)
{
	return dip / s->options.n_vips % 2 == 1;
}

static void fill_snat(const struct sim *s, uint32_t vip, struct vip_config *v)
{
	v->snat_dips = memory_array(sim_has_snat(s) ? s->options.n_dips : 0, sizeof *v->snat_dips);
	CHECK(v->snat_dips != NULL);
	for (uint32_t i = 0; sim_has_snat(s) && i < s->options.n_dips; i++)
		if (s->vms[i].vip == vip || (spills_over(s, i) && networks_next_vip(s, s->vms[i].vip) == vip))
			v->snat_dips[v->n_snat_dips++] = sim_addr(s, dip_address(s, i));
	if (v->n_snat_dips > 0)
		v->snat = (struct snat_policy){ .range_size = SNAT_RANGE_PORTS,
			                            .first_port = (uint16_t)(65536 - s->options.snat_ports),
			                            .prealloc_ports = SNAT_PREALLOC_PORTS,
			                            .max_ports_per_dip = s->options.snat_max_ports,
			                            .idle_s = SNAT_IDLE_S };
}

static struct change put_vip(const struct sim *s, uint32_t vip, bool is_private)
{
	struct vip_config *v = memory_array(1, sizeof *v);
	CHECK(v != NULL);
	v->vip = sim_addr(s, is_private ? private_vip_dip(s, vip) : vip_address(vip));
	v->is_private = is_private;
	networks_fill_vip(s, vip, v);
	v->closes_on_failover = s->options.is_ordered;
	v->drain_s = s->options.drain_s;
	v->idle_tcp_s = s->options.idle_s;
	v->n_endpoints = 2;
	v->endpoints = memory_array(2, sizeof *v->endpoints);
	CHECK(v->endpoints != NULL);
	if (!is_private)
		fill_snat(s, vip, v);
	fill_endpoint(s, vip, &v->endpoints[0], IP_PROTO_TCP, VIP_TCP_PORT, VM_TCP_PORT);
	fill_endpoint(s, vip, &v->endpoints[1], IP_PROTO_UDP, VIP_UDP_PORT, VM_UDP_PORT);
	return (struct change){ .key = object_key_of_addr(OBJECT_VIP, &v->vip), .vip = v };
}

static void append_vip(const struct sim *s, uint32_t vip, struct state_command *command)
{
	append(command, put_vip(s, vip, false));
	if (sim_has_networks(s))
		append(command, put_vip(s, vip, true));
}

static void append_drains(const struct sim *s, uint32_t vip, struct state_command *command)
{
	struct ip_addr vip_addr = sim_addr(s, vip_address(vip));
	for (uint32_t i = vip; i < s->options.n_dips; i += s->options.n_vips) {
		struct ip_addr dip = sim_addr(s, dip_address(s, i));
		bool is_drained = store_lookup_drain(&s->state.store, &dip, &vip_addr) != NULL;
		bool wants = s->vms[i].is_in && s->vms[i].is_drained;
		if (is_drained != wants)
			append(command, (struct change){ .key = object_key_of_addr(OBJECT_DRAIN, &dip), .is_delete = !wants });
	}
}

void managers_put_vip(struct sim *s, uint32_t vip)
{
	struct state_command command = { 0 };
	append_vip(s, vip, &command);
	append_drains(s, vip, &command);
	apply(s, &command);
	rivals_update_table(s, vip);
}

void managers_detach(struct sim *s, uint32_t dip)
{
	struct state_command command = { 0 };
	struct ip_addr addr = sim_addr(s, dip_address(s, dip));
	append(&command, (struct change){ .key = object_key_of_addr(OBJECT_DIP, &addr), .is_delete = true });
	apply(s, &command);
}

bool managers_attach(struct sim *s, uint32_t dip)
{
	struct state_command command = { 0 };
	append(&command, put_dip(s, dip));
	return apply(s, &command);
}

bool managers_take_step(struct sim *s, const struct dip_info *step)
{
	struct state_command command = { .terms.schema = SCHEMA_MOVES };
	append(&command, (struct change){ .key = object_key_of_addr(OBJECT_DIP, &step->dip), .dip = *step });
	return apply(s, &command);
}

void managers_commit_plan(struct sim *s, struct change_list *changes)
{
	struct state_command command = { .terms.schema = SCHEMA_MOVES, .changes = *changes };
	*changes = (struct change_list){ 0 };
	CHECK(apply(s, &command));
}

void managers_put_host_gone(struct sim *s, uint32_t host, enum host_silence silence)
{
	struct state_command command = { 0 };
	append(&command, (struct change){ .key = object_key_of_name(OBJECT_HOST_GONE, s->hosts[host].name),
	                                  .mark.silence = sim_is_sabotaged(s, "no-silence") ? HOST_REACHED : silence });
	apply(s, &command);
}

void managers_delete_host_gone(struct sim *s, uint32_t host)
{
	struct state_command command = { 0 };
	const struct object_key key = object_key_of_name(OBJECT_HOST_GONE, s->hosts[host].name);
	append(&command, (struct change){ .key = key, .is_delete = true });
	apply(s, &command);
}

// The mark is that of a closed port, which takes the DIP out of both endpoints.
void managers_mark_failure(struct sim *s, uint32_t dip, bool has_failed)
{
	struct state_command command = { 0 };
	const struct ip_addr addr = sim_addr(s, dip_address(s, dip));
	append(&command, (struct change){ .key = object_key_of_addr(OBJECT_UNHEALTHY, &addr), .is_delete = !has_failed });
	apply(s, &command);
}

void managers_revoke(struct sim *s, const struct snat_op *revoke)
{
	struct state_command command = { 0 };
	CHECK(snat_op_list_append(&command.ops, revoke) == 0);
	apply(s, &command);
}

void managers_commit(struct sim *s, const struct snat_op_list *ops)
{
	struct state_command command = { 0 };
	for (uint32_t i = 0; i < ops->n; i++)
		CHECK(snat_op_list_append(&command.ops, &ops->items[i]) == 0);
	apply(s, &command);
}

// A run begins with keys of hosts. Later ones are of either kind, as when operators switch ownership on and off.
static struct cluster_key make_key(uint64_t number, bool has_node_key)
{
	struct cluster_key key = { .node.is_set = has_node_key };
	store64(key.bytes, hash_mix64(number));
	store64(key.node.bytes, has_node_key ? hash_mix64(~number) : 0);
	return key;
}

void managers_turn_keys(struct sim *s)
{
	struct state_command command = { 0 };
	if (!managers_lead(s))
		return;
	for (uint32_t node = 0; node < s->options.n_muxes + s->options.n_hosts; node++) {
		const struct subscriber *sub = subscriber_of(s, node);
		if (sub->is_connected && distribution_version(&sub->distribution, &s->state) < s->keys_version)
			return;
	}
	const uint64_t number = random_below(&s->trouble, UINT32_MAX);
	const struct cluster_key fresh = make_key(number, number % 4 != 0);
	append(&command,
	       (struct change){ .key.kind = OBJECT_KEYS, .keys = cluster_keys_step(&s->state.store.keys, &fresh) });
	apply(s, &command);
	s->keys_version = s->state.store.version;
}

static struct change put_settings(const struct sim *s)
{
	struct change c = { .key = { .kind = OBJECT_SETTINGS }, .settings = cluster_settings_default() };
	c.settings.snat_quarantine_s = sim_is_sabotaged(s, "no-quarantine") ? 0 : s->options.quarantine_s;
	c.settings.n_fastpath = s->options.inner_percent > 0;
	c.settings.fastpath_is_on = !sim_is_sabotaged(s, "no-fastpath");
	c.settings.fastpath[0] = (struct ip_prefix){ .addr = sim_addr(s, vip_address(0)), .bits = 15 };
	if (sim_is_sabotaged(s, "no-nat"))
		c.settings.no_snat[c.settings.n_no_snat++] =
			(struct ip_prefix){ .addr = sim_addr(s, server_address(0)), .bits = 24 };
	if (sim_has_networks(s))
		networks_add_prefixes(&c.settings);
	c.settings.has_locators = sim_has_locators(s);
	CHECK(cluster_settings_validate(&c.settings, NULL) == 0);
	return c;
}

void managers_switch_locators(struct sim *s)
{
	struct state_command command = { .terms.schema = SCHEMA_MOVES };
	struct change c = put_settings(s);
	if (!managers_lead(s))
		return;
	c.settings.has_locators = !s->state.store.settings.has_locators;
	append(&command, c);
	CHECK(apply(s, &command));
}

// Two sabotages use the rules of an old schema, which only the replay knows otherwise.
static uint32_t choose_schema(const struct sim *s)
{
	if (sim_is_sabotaged(s, "no-merging"))
		return SCHEMA_OWNERS;
	return sim_is_sabotaged(s, "ordered-requests") ? SCHEMA_SCALE : SCHEMA_KNOWN;
}

void managers_start(struct sim *s)
{
	struct state_command command = { .terms.schema = choose_schema(s) };
	struct change cluster = { .key = { .kind = OBJECT_CLUSTER },
		                      .cluster = { .cluster_id = 1, .hash_seed = hash_mix64(s->options.seed + 99) } };
	struct change keys = { .key = { .kind = OBJECT_KEYS } };
	const struct cluster_key fresh[2] = { make_key(s->options.seed, true), make_key(s->options.seed + 1, true) };
	keys.keys = cluster_keys_begin(fresh);
	CHECK(cluster_state_init(&s->state) == 0);
	append(&command, cluster);
	append(&command, keys);
	if (sim_has_snat(s) || sim_has_networks(s))
		append(&command, put_settings(s));
	for (uint32_t i = 0; i < s->options.n_networks; i++)
		append(&command, networks_put(s, i));
	for (uint32_t i = 0; i < s->options.n_muxes; i++)
		append(&command, put_node(s, OBJECT_MUX, s->muxes[i].name, s->muxes[i].address));
	for (uint32_t i = 0; i < s->options.n_hosts; i++)
		append(&command, put_node(s, OBJECT_HOST, s->hosts[i].name, s->hosts[i].address));
	for (uint32_t i = 0; !sim_has_filters(s) && i < s->options.n_dips; i++) // the managers derive a machine's DIP
		append(&command, put_dip(s, i));
	for (uint32_t i = 0; i < s->options.n_vips; i++)
		append_vip(s, i, &command);
	if (s->leader != NULL)
		leader_begin(s);
	apply(s, &command);
	CHECK(s->stats.commands_refused == 0);
	s->stats.generations = 0;
	for (uint32_t i = 0; i < s->options.n_vips; i++)
		rivals_update_table(s, i);
}

void managers_on_owner_reports(struct sim *s, uint32_t host, struct owner_reports *reports)
{
	if (!managers_lead(s) || !s->hosts[host].subscriber.is_connected || sim_is_sabotaged(s, "no-owner-reports"))
		return;
	for (uint32_t i = 0; sim_is_sabotaged(s, "empty-owner-reports") && i < reports->list.n; i++)
		reports->list.items[i].buckets.n = 0;
	owner_intake_take(&s->intake, &s->state.store, s->hosts[host].name, reports, sim_now(s), sim_now_ms(s));
}

static uint64_t find_version_of_muxes(const struct sim *s)
{
	uint64_t version = s->state.store.version;
	for (uint32_t i = 0; i < s->options.n_muxes; i++) {
		const struct subscriber *sub = &s->muxes[i].subscriber;
		const uint64_t acked = sub->is_connected ? sub->distribution.acked_version : 0;
		version = acked < version ? acked : version;
	}
	return version;
}

// As manager/io/services/history_watch.c.
void managers_tick(struct sim *s)
{
	struct state_command command = { 0 };
	if (!managers_lead(s)) {
		owner_intake_fini(&s->intake);
		return;
	}
	if (s->now_us >= s->intake_due_us) {
		s->intake_due_us = s->now_us + LEADER_TICK_US;
		owner_intake_note_muxes(&s->intake, find_version_of_muxes(s), sim_now(s));
		command.owner_reports = owner_intake_drain(&s->intake);
		s->stats.owner_reports += command.owner_reports.n;
	}
	if (command.owner_reports.n > 0 || cluster_state_next_expire_ms(&s->state) <= sim_now_ms(s))
		apply(s, &command);
}

// ---- Distribution ----

static void drop_update(struct subscriber *sub)
{
	if (sub->has_update)
		distribution_update_fini(&sub->update);
	sub->has_update = false;
}

void managers_push_to(struct sim *s, uint32_t node)
{
	struct subscriber *sub = subscriber_of(s, node);
	uint64_t floor = leader_floor(s, node);
	if (!managers_lead(s) || !sub->is_connected || !distribution_is_due(&sub->distribution, &s->state, floor))
		return;
	CHECK(!sub->has_update);
	CHECK(distribution_take_update(&sub->distribution, &s->state, floor, &sub->update) == 0);
	sub->has_update = true;
	uint64_t late_us = s->now_us < sub->late_until_us ? sub->late_us : 0;
	uint64_t skew_us = random_below(&s->config_delays, us_of(s->options.skew_s) + 1);
	sub->due_us = links_due(sub, s->now_us + UPDATE_US + skew_us + late_us);
	sim_at(s, sub->due_us, EVENT_UPDATE, node);
}

void managers_push(struct sim *s)
{
	for (uint32_t node = 0; node < s->options.n_muxes + s->options.n_hosts; node++) {
		managers_push_to(s, node);
		leader_flush(s, node);
	}
}

void managers_push_to_muxes(struct sim *s)
{
	for (uint32_t node = 0; node < s->options.n_muxes; node++)
		managers_push_to(s, node);
}

// Only the last generations stay.
static void shorten(struct vip_history *h, uint32_t n_generations)
{
	for (uint32_t i = 0; i < h->n_endpoints; i++) {
		struct endpoint_history *e = &h->endpoints[i];
		endpoint_history_free_merged(e);
		while (e->n_generations > n_generations) {
			memory_free(e->generations[0].members);
			memmove(e->generations, e->generations + 1, --e->n_generations * sizeof *e->generations);
		}
	}
}

// Without the cluster's seed, agents cannot tell who owns a bucket, so they ask nobody.
static bool is_left_out(const struct sim *s, uint32_t node, const struct change *c)
{
	return sim_is_sabotaged(s, "no-chain") && node >= s->options.n_muxes && c->key.kind == OBJECT_CLUSTER;
}

static void tamper(const struct sim *s, uint32_t node, struct change *c)
{
	if (c->is_delete)
		return;
	bool is_mux = node < s->options.n_muxes;
	bool has_present_only = is_mux && sim_is_sabotaged(s, "no-flags");
	if (c->key.kind == OBJECT_HISTORY && has_present_only)
		shorten(c->history, 1);
	if (c->key.kind == OBJECT_HISTORY && sim_is_sabotaged(s, "short-history"))
		shorten(c->history, 2);
	if (c->key.kind == OBJECT_CLUSTER && !is_mux && sim_is_sabotaged(s, "other-seed"))
		c->cluster.hash_seed++;
}

static void edit_changes(const struct sim *s, uint32_t node, struct change_list *list)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < list->n; i++) {
		if (is_left_out(s, node, &list->items[i])) {
			change_fini(&list->items[i]);
			continue;
		}
		tamper(s, node, &list->items[i]);
		list->items[n++] = list->items[i];
	}
	list->n = n;
}

static void use_update(struct sim *s, uint32_t node, struct distribution_update *u)
{
	struct subscriber *sub = subscriber_of(s, node);
	bool is_snapshot = u->from_version == 0;
	bool is_new = is_snapshot || u->to_version != store_of(s, node)->version || u->replaces_leases || u->leases.n > 0;
	edit_changes(s, node, &u->changes);
	sub->have_lease_version = u->lease_version;
	if (node < s->options.n_muxes) {
		mux_on_update(s, node, u);
		return;
	}
	uint32_t host = node - s->options.n_muxes;
	migrate_merge(s, host, &u->changes);
	CHECK(store_apply_update(store_of(s, node), &u->changes, is_snapshot, u->to_version) == 0);
	host_use_store(s, host);
	migrate_on_store(s, host);
	agent_side_on_update(s, host, u, is_new);
	if (update_renews_leases(&(struct update){ .replaces_leases = u->replaces_leases, .leases = u->leases }))
		migrate_on_leases(s, host);
}

static void acknowledge(struct sim *s, uint32_t node, uint64_t version, uint64_t lease_version)
{
	if (!sim_has_snat(s)) {
		managers_on_ack(s, node, version, lease_version);
		managers_push_to(s, node);
		return;
	}
	struct message ack = { .type = MESSAGE_ACK };
	ack.ack.version = version;
	ack.ack.lease_version = lease_version;
	links_to_leader(s, node, &ack);
}

void managers_on_ack(struct sim *s, uint32_t node, uint64_t version, uint64_t lease_version)
{
	CHECK(distribution_on_ack(&subscriber_of(s, node)->distribution, version, lease_version, NULL) == 0);
}

void managers_on_update(struct sim *s, uint32_t node)
{
	struct subscriber *sub = subscriber_of(s, node);
	if (!sub->has_update || sub->due_us != s->now_us)
		return; // of a connection that is no more
	if (node < s->options.n_muxes && s->muxes[node].hangs_until_us > s->now_us) {
		sub->due_us = links_due(sub, s->muxes[node].hangs_until_us);
		sim_at(s, sub->due_us, EVENT_UPDATE, node);
		return;
	}
	uint64_t version = sub->update.to_version;
	uint64_t lease_version = sub->update.lease_version;
	use_update(s, node, &sub->update);
	drop_update(sub);
	if (sub->is_connected)
		acknowledge(s, node, version, lease_version);
}

void managers_subscribe(struct sim *s, uint32_t node)
{
	struct subscriber *sub = subscriber_of(s, node);
	const struct store *store = store_of(s, node);
	drop_update(sub);
	if (!managers_lead(s) || !failover_reaches_leader(s, node))
		return; // EVENT_LEADER subscribes everyone
	sub->generation++;
	sub->last_down_us = sub->last_up_us = 0;
	distribution_init(&sub->distribution, node < s->options.n_muxes ? AUDIENCE_MUX : AUDIENCE_AGENT, name_of(s, node),
	                  store->has_cluster ? store->cluster.cluster_id : 0, store->version, sub->have_lease_version,
	                  &s->state);
	sub->is_connected = true;
	if (s->leader != NULL)
		leader_on_subscribe(s, node);
	managers_push_to(s, node);
	if (s->leader != NULL)
		leader_step(s);
}

void managers_unsubscribe(struct sim *s, uint32_t node)
{
	struct subscriber *sub = subscriber_of(s, node);
	bool was_connected = sub->is_connected;
	sub->is_connected = false;
	sub->left_version = was_connected ? s->state.store.version : sub->left_version;
	drop_update(sub);
	if (s->leader == NULL || !was_connected)
		return;
	if (node >= s->options.n_muxes)
		agent_side_on_link(s, node - s->options.n_muxes, false);
	leader_on_unsubscribe(s, node);
}

// ---- Another leader ----

// It has the state from the log, or from a snapshot: then what changed lately is not known, and everyone gets all.
static void restore(struct sim *s)
{
	struct state_snapshot snapshot;
	CHECK(cluster_state_get_snapshot(&s->state, &snapshot) == 0);
	CHECK(cluster_state_restore(&s->state, &snapshot) == 0);
	state_snapshot_fini(&snapshot);
}

void managers_lost(struct sim *s)
{
	if (s->leader == NULL)
		return;
	leader_end(s);
	for (uint32_t node = 0; node < s->options.n_muxes + s->options.n_hosts; node++)
		managers_unsubscribe(s, node);
}

void managers_back(struct sim *s)
{
	if (random_below(&s->trouble, 2) == 0)
		restore(s);
	leader_begin(s);
	for (uint32_t node = 0; node < s->options.n_muxes + s->options.n_hosts; node++)
		sim_at(s, s->now_us + random_below(&s->trouble, LEADER_FOUND_US), EVENT_CONNECT, node);
}

// ---- The truth, for the report ----

static uint64_t hash_connection(const struct sim *s, uint32_t connection, be16 vip_port)
{
	const struct store *store = &s->state.store;
	const struct flow_hash_key key = flow_hash_key_of(store->cluster.hash_seed, store_has_keyed_hash6(store));
	struct datagram d = { .src = connection_address(connection), .dst = vip_address(s->connections[connection].vip) };
	if (!s->options.has_affinity) {
		d.src_port = connection_port(connection);
		d.dst_port = vip_port;
		d.protocol = s->connections[connection].protocol;
	}
	if (s->options.is_ip6)
		return flow_hash_ip6(sim_addr(s, d.src).bytes, sim_addr(s, d.dst).bytes, d.src_port, d.dst_port, d.protocol,
		                     &key);
	return flow_hash_v4(d.src, d.dst, d.src_port, d.dst_port, d.protocol, store->cluster.hash_seed);
}

bool managers_knows_owner(struct sim *s, uint32_t connection)
{
	const struct connection *c = &s->connections[connection];
	struct ip_addr vip = sim_addr(s, vip_address(c->vip));
	struct ip_addr dip = sim_addr(s, dip_address(s, c->vm));
	const struct vip_history *v = store_lookup_history(&s->state.store, &vip);
	bool is_tcp = c->protocol == IP_PROTO_TCP;
	be16 port = be16_from(is_tcp ? VIP_TCP_PORT : VIP_UDP_PORT);
	const struct endpoint_history *h = vip_history_lookup(v, c->protocol, be16_to(port));
	struct owner_history owners;
	if (h == NULL || owner_history_build(v, h, &owners) != 0)
		return true;
	uint64_t hash = hash_connection(s, connection, port);
	const uint16_t *of = owner_history_of(&owners, hash);
	bool is_owner = false;
	for (uint32_t i = 0; i < OWNERS_MAX && of[i] != OWNER_NONE; i++)
		is_owner = is_owner || ip_addr_equal(&owners.dips[of[i]], &dip);
	for (uint32_t i = 0; owner_history_has_more(&owners, hash) && i < owners.n_dips; i++)
		is_owner = is_owner || (owners.is_unlisted[i] && ip_addr_equal(&owners.dips[i], &dip));
	for (uint32_t g = 0; g < h->n_generations; g++) // agents search among all members that balance by load
		is_owner = is_owner || (h->generations[g].has_candidates && generation_has_dip(&h->generations[g], &dip));
	owner_history_fini(&owners);
	return is_owner;
}
