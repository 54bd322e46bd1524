#include "tests/sim/failover.h"

#include "common/base/check.h"
#include "common/base/memory.h"
#include "hostagent/core/path/agent.h"
#include "mux/core/health/avoidance.h"
#include "tests/sim/machine.h"
#include "tests/sim/networks.h"
#include "tests/sim/snat.h"
#include "tests/sim/writers.h"

#define GONE_US 2000000U // health.host_gone_ms
#define DEAD_US 15000000U // health.host_dead_s
#define ALONE_US 3000000U // a mux that starts waits so long for a leader
#define RECONNECT_US 1000000U
#define REPORT_US 500000U // between an agent's reports of failing probes
#define FENCE_LAG_US 100000U // hosts note a fence at each tick
#define TCP_ANSWERED_US 2000000U // after a fault begins or ends, each SYN has an answer
#define UDP_ANSWERED_US 6000000U // and each datagram

struct server {
	bool is_apart; // on the side of the partition that has no leader
	uint64_t off_until_us; // 0: it has power
	uint64_t mux_starts_us; // 0: it is not about to
	uint64_t agent_starts_us; // likewise
	uint64_t away_since_us; // from the leader; 0: it is not
	uint64_t avoided_until_us;
};

struct server_faults {
	struct random random;
	bool is_in_plan;
	uint64_t apart_until_us;
	uint64_t one_way_until_us;
	uint32_t one_way_from;
	uint32_t one_way_to;
	uint32_t failing_vm; // NONE: all probes pass
	uint64_t failing_since_us;
	uint64_t failing_until_us;
	uint64_t reported_us;
	uint64_t *vm_avoided_until_us;
	struct server *servers;
};

static uint32_t n_servers(const struct sim *s)
{
	return s->options.n_hosts > s->options.n_muxes ? s->options.n_hosts : s->options.n_muxes;
}

void failover_create(struct sim *s)
{
	struct server_faults *f = s->failover = memory_array(1, sizeof *f);
	CHECK(f != NULL);
	f->random = random_make(s->options.seed, 12);
	f->failing_vm = NONE;
	f->servers = memory_array(n_servers(s), sizeof *f->servers);
	f->vm_avoided_until_us = memory_array(s->options.n_dips, sizeof *f->vm_avoided_until_us);
	CHECK(f->servers != NULL && f->vm_avoided_until_us != NULL);
	for (uint32_t i = 0; i < s->options.n_churn; i++)
		f->is_in_plan |= s->options.churn[i].action >= CHURN_POWER;
}

void failover_destroy(struct sim *s)
{
	memory_free(s->failover->servers);
	memory_free(s->failover->vm_avoided_until_us);
	memory_free(s->failover);
}

bool failover_is_in_plan(const struct sim *s)
{
	return s->failover->is_in_plan;
}

bool failover_is_cut(const struct sim *s, uint32_t from, uint32_t to)
{
	const struct server_faults *f = s->failover;
	if (f->one_way_until_us != 0 && from == f->one_way_from && to == f->one_way_to)
		return true;
	return f->apart_until_us != 0 && f->servers[from].is_apart != f->servers[to].is_apart;
}

static uint32_t server_of(const struct sim *s, uint32_t node)
{
	return node < s->options.n_muxes ? node : node - s->options.n_muxes;
}

bool failover_reaches_leader(const struct sim *s, uint32_t node)
{
	return !s->failover->servers[server_of(s, node)].is_apart;
}

// ---- faults begin ----

static uint32_t any_server(struct sim *s)
{
	return (uint32_t)random_below(&s->failover->random, s->options.n_hosts);
}

// Does another server have power on this one's side of the partition, and reach it?
static bool has_companion(const struct sim *s, uint32_t server)
{
	for (uint32_t i = 0; i < s->options.n_hosts; i++)
		if (i != server && s->hosts[i].is_alive && !failover_is_cut(s, i, server) &&
		    (i >= s->options.n_muxes || s->muxes[i].has_tables))
			return true;
	return false;
}

static void cut_power(struct sim *s, uint64_t until_us)
{
	const uint32_t i = any_server(s);
	if (!s->hosts[i].is_alive || s->failover->servers[i].mux_starts_us != 0 || !has_companion(s, i))
		return;
	s->failover->servers[i].off_until_us = until_us;
	host_kill(s, i);
	if (i < s->options.n_muxes && s->muxes[i].is_alive)
		mux_stop(s, i);
	machine_lose_power(s, i);
}

static void stop_agent(struct sim *s, uint64_t until_us)
{
	const uint32_t i = any_server(s);
	if (!host_is_up(s, i) || !has_companion(s, i))
		return;
	s->failover->servers[i].agent_starts_us = until_us;
	host_stop_agent(s, i, until_us, true);
}

static void stop_mux(struct sim *s, uint64_t until_us)
{
	const uint32_t i = any_server(s) % s->options.n_muxes;
	if (!mux_is_up(s, i) || !s->muxes[i].has_tables)
		return;
	s->failover->servers[i].mux_starts_us = until_us;
	s->muxes[i].is_restarting = true;
	mux_stop(s, i);
}

static void split(struct sim *s, uint64_t until_us)
{
	struct server_faults *f = s->failover;
	const uint32_t first = any_server(s);
	const uint32_t n = 1 + (uint32_t)random_below(&f->random, s->options.n_hosts / 2);
	if (f->apart_until_us != 0)
		return;
	f->apart_until_us = until_us;
	for (uint32_t k = 0; k < n; k++) {
		const uint32_t i = (first + k) % s->options.n_hosts;
		f->servers[i].is_apart = true;
		managers_unsubscribe(s, node_of_host(s, i));
		if (i < s->options.n_muxes)
			managers_unsubscribe(s, i);
	}
}

static void lose_one_way(struct sim *s, uint64_t until_us)
{
	struct server_faults *f = s->failover;
	if (f->one_way_until_us != 0)
		return;
	f->one_way_until_us = until_us;
	f->one_way_from = any_server(s);
	f->one_way_to = (f->one_way_from + 1 + any_server(s) % (s->options.n_hosts - 1)) % s->options.n_hosts;
}

static void fail_probe(struct sim *s, uint64_t until_us)
{
	struct server_faults *f = s->failover;
	if (f->failing_vm != NONE)
		return;
	f->failing_vm = (uint32_t)random_below(&f->random, s->options.n_dips);
	f->failing_since_us = s->now_us;
	f->failing_until_us = until_us;
}

void failover_act(struct sim *s, const struct churn_item *item)
{
	const uint64_t until_us = s->now_us + us_of(item->amount);
	if (item->action == CHURN_POWER)
		cut_power(s, until_us);
	else if (item->action == CHURN_PARTITION)
		split(s, until_us);
	else if (item->action == CHURN_ONE_WAY)
		lose_one_way(s, until_us);
	else if (item->action == CHURN_AGENT_AWAY)
		stop_agent(s, until_us);
	else if (item->action == CHURN_MUX_AWAY)
		stop_mux(s, until_us);
	else
		fail_probe(s, until_us);
}

// ---- and end ----

static bool is_due(struct sim *s, uint64_t *at_us)
{
	if (*at_us == 0 || *at_us > s->now_us)
		return false;
	*at_us = 0;
	s->event_us = s->now_us;
	return true;
}

static void heal(struct sim *s)
{
	for (uint32_t node = 0; node < s->options.n_muxes + s->options.n_hosts; node++)
		if (!failover_reaches_leader(s, node))
			sim_at(s, s->now_us + random_below(&s->failover->random, RECONNECT_US), EVENT_CONNECT, node);
	for (uint32_t i = 0; i < n_servers(s); i++)
		s->failover->servers[i].is_apart = false;
}

static void boot(struct sim *s, uint32_t i)
{
	struct server *server = &s->failover->servers[i];
	(void)is_due(s, &server->agent_starts_us);
	if (is_due(s, &server->off_until_us)) {
		host_boot(s, i);
		if (i < s->options.n_muxes)
			server->mux_starts_us = s->now_us + (managers_lead(s) && !server->is_apart ? 1 : ALONE_US);
	}
	if (is_due(s, &server->mux_starts_us) && !s->muxes[i].is_alive && s->muxes[i].back_us == 0)
		mux_boot(s, i);
}

// ---- the leader's marks ----

// A real agent reports its health only after its first update, and that report ends its host's mark.
static bool has_caught_up(struct sim *s, uint32_t host)
{
	const struct subscriber *sub = subscriber_of(s, node_of_host(s, host));
	return sub->is_connected && !sub->has_update;
}

static void mark(struct sim *s, uint32_t i)
{
	struct server *server = &s->failover->servers[i];
	const struct object_key key = object_key_of_name(OBJECT_HOST_GONE, s->hosts[i].name);
	const struct store_mark *gone = store_lookup_mark(&s->state.store, &key);
	const bool is_away = server->is_apart || server->off_until_us != 0 || server->agent_starts_us != 0;
	if (!managers_lead(s)) {
		server->away_since_us = gone != NULL || is_away ? s->now_us : 0; // the next leader counts anew
		return;
	}
	if (!is_away) {
		if (server->away_since_us == 0 || !has_caught_up(s, i))
			return;
		server->away_since_us = 0;
		if (gone != NULL)
			managers_delete_host_gone(s, i);
		return;
	}
	if (server->away_since_us == 0)
		server->away_since_us = s->now_us;
	const uint64_t away_us = s->now_us - server->away_since_us;
	const enum host_silence silence = away_us >= DEAD_US ? HOST_DEAD : HOST_SILENT;
	if (away_us >= GONE_US && (gone == NULL || gone->info.silence < silence))
		managers_put_host_gone(s, i, silence);
}

// ---- probes that fail ----

static bool agent_has_leader(struct sim *s, uint32_t host)
{
	return managers_lead(s) && subscriber_of(s, node_of_host(s, host))->is_connected;
}

static struct addr_ref ref_of(const struct sim *s, be32 number)
{
	return s->options.is_ip6 ? addr_handles_give(s->handles, sim_addr(s, number).bytes) : addr_ref_of_ip4(number);
}

// The VM goes on serving, as one does whose operator has made its probe fail.
static void report_failing(struct sim *s)
{
	struct server_faults *f = s->failover;
	const struct sim_vm *vm = &s->vms[f->failing_vm];
	f->vm_avoided_until_us[f->failing_vm] = s->now_us + AVOIDANCE_HEALTH_US + REPORT_US;
	if (agent_has_leader(s, vm->host) || !host_is_up(s, vm->host))
		f->failing_since_us = s->now_us;
	if (f->failing_since_us == s->now_us || s->now_us < f->reported_us + REPORT_US)
		return;
	f->reported_us = s->now_us;
	struct snat_order order = { .kind = SNAT_ORDER_REPORT,
		                        .health = SERVICE_ILL,
		                        .vip = ref_of(s, vip_address(vm->vip)),
		                        .dip = ref_of(s, dip_address(s, f->failing_vm)),
		                        .first_port = VIP_TCP_PORT,
		                        .protocol = IP_PROTO_TCP };
	agent_set_now(host_agent(s, vm->host), sim_now(s));
	agent_snat_order(host_agent(s, vm->host), &order);
	order.first_port = VIP_UDP_PORT;
	order.protocol = IP_PROTO_UDP;
	agent_snat_order(host_agent(s, vm->host), &order);
	host_on_flush(s, vm->host);
}

static bool is_cut_from_any(const struct sim *s, uint32_t server)
{
	for (uint32_t i = 0; i < s->options.n_muxes; i++)
		if (failover_is_cut(s, i, server) || failover_is_cut(s, server, i))
			return true;
	return false;
}

void failover_on_tick(struct sim *s)
{
	struct server_faults *f = s->failover;
	if (!f->is_in_plan)
		return;
	if (is_due(s, &f->apart_until_us))
		heal(s);
	(void)is_due(s, &f->one_way_until_us);
	if (is_due(s, &f->failing_until_us))
		f->failing_vm = NONE;
	if (f->failing_vm != NONE)
		report_failing(s);
	for (uint32_t i = 0; i < s->options.n_hosts; i++) {
		boot(s, i);
		mark(s, i);
		if (is_cut_from_any(s, i) || f->servers[i].away_since_us != 0)
			f->servers[i].avoided_until_us = s->now_us + AVOIDANCE_RETURN_US + us_of(s->options.skew_s) + RECONNECT_US;
	}
}

// ---- what must hold ----

bool failover_was_avoided(const struct sim *s, uint32_t vm, uint64_t since_us)
{
	const struct server_faults *f = s->failover;
	return f->servers[s->vms[vm].host].avoided_until_us >= since_us || f->vm_avoided_until_us[vm] >= since_us;
}

static bool is_calm(const struct sim *s, const struct connection *c)
{
	const uint64_t calm_us = c->protocol == IP_PROTO_TCP ? TCP_ANSWERED_US : UDP_ANSWERED_US;
	for (uint32_t i = 0; i < s->options.n_muxes; i++)
		if (s->muxes[i].is_restarting) // it loses the packets that its filters do not carry
			return false;
	return s->options.loss == 0 && c->asked_us >= s->event_us + calm_us;
}

// A mux that is cut off from other servers may have no better choice, or may not hear of the probe.
void failover_on_opened(struct sim *s, uint32_t connection)
{
	const struct server_faults *f = s->failover;
	const struct connection *c = &s->connections[connection];
	if (c->vm == NONE || c->vm != f->failing_vm || f->apart_until_us != 0 || f->one_way_until_us != 0)
		return;
	bool has_other = false;
	for (uint32_t i = c->vip; i < s->options.n_dips; i += s->options.n_vips)
		has_other |= i != c->vm && s->vms[i].is_alive && s->vms[i].is_in;
	if (has_other && is_calm(s, c) && c->asked_us >= f->failing_since_us + TCP_ANSWERED_US)
		truth_violated(s, VIOLATION_FAILING, "connection %u began at VM %u, whose probe fails", connection, c->vm);
}

// A datagram asks its bucket's earlier owners, and no mux knows whether one agent reaches another.
void failover_on_unanswered(struct sim *s, uint32_t connection)
{
	const struct connection *c = &s->connections[connection];
	if (writers_was_fenced(s, c->target, c->asked_us - FENCE_LAG_US)) // the muxes disagree
		return;
	if (is_calm(s, c) && (c->protocol == IP_PROTO_TCP || s->failover->one_way_until_us == 0))
		truth_violated(s, VIOLATION_UNANSWERED, "connection %u has no answer", connection);
}
