// A host of the simulation: the real agent between the uplink and the ports of its VMs.
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/bpf/loader/shared_uplink.h"
#include "hostagent/core/path/agent.h"
#include "hostagent/core/path/cache/agent_cache.h"
#include "hostagent/core/path/explain/moved_scan.h"
#include "hostagent/core/path/network/port.h"
#include "tests/sim/explained.h"
#include "tests/sim/failover.h"
#include "tests/sim/locators.h"
#include "tests/sim/machine.h"
#include "tests/sim/migrate.h"
#include "tests/sim/networks.h"
#include "tests/sim/rivals.h"
#include "tests/sim/shared_host.h"
#include "tests/sim/snat.h"
#include "tests/sim/writers.h"

#define FLOW_OWNER 7
#define METERS 512
#define SCAN_SLICES 16
#define TURN_US 50 // of the agent's loop: pins that come up meanwhile leave together

struct host_core {
	struct agent agent;
	struct agent_config *config;
	void *block; // of the flow table
	uint32_t capacity;
	bool is_flush_due;
	struct moved_scan scan;
	struct meters *meters; // NULL: in a run that does not balance by load
	struct fastpath *fastpath; // NULL: in a run without connections between VMs
};

static void init_agent(struct sim *s, struct sim_host *h)
{
	struct host_core *core = h->core;
	struct agent_settings settings = { .uplink_mac = sim_host_mac(s, (uint32_t)(h - s->hosts)),
		                               .mss = 1440,
		                               .mtu = 1500 };
	struct ip_addr gateway = ip_addr_from_v4(be32_from(GATEWAY));
	struct arp_info arp = { .operation = ARP_REPLY, .sender_mac = router_mac, .sender_ip = be32_from(GATEWAY) };
	if (s->options.is_ip6)
		memcpy(settings.address6, sim_addr(s, h->address).bytes, sizeof settings.address6);
	else
		settings.address = h->address;
	flow_cache_destroy(core->agent.cache);
	agent_init(&core->agent, &settings, &gateway, 1);
	neighbor_table_on_arp(&core->agent.neighbors, &arp, sim_now(s));
	memset(core->agent.port_is_open, true, sizeof core->agent.port_is_open);
	core->agent.config = core->config;
	moved_scan_fini(&core->scan);
	moved_scan_on_change(&core->scan, sim_now(s));
	if (s->options.balances_load) {
		memory_free(core->meters);
		core->meters = core->agent.meters = meters_create(METERS, &core->agent.volumes);
		CHECK(core->meters != NULL);
		core->agent.passes_anywhere = true;
	}
	fastpath_destroy(core->fastpath);
	core->fastpath = NULL;
	if (s->options.inner_percent > 0) {
		core->fastpath = fastpath_create(core->capacity, hash_mix64(s->options.seed ^ h->address));
		CHECK(core->fastpath != NULL);
		core->fastpath->stream.is_possible = true;
	}
	core->agent.fastpath = core->fastpath;
}

static void make_flow_table(struct sim *s, struct sim_host *h)
{
	uint64_t seed = hash_mix64(s->options.seed ^ (uint64_t)h->address << 8);
	flow_table_init(&h->core->agent.flows, h->core->block, h->core->capacity, seed, FLOW_OWNER, s->handles, sim_now(s));
}

// These two enclose all work of the worker, as in loop_turn of hostagent/dpdk/loop.c.
static void begin_iteration(const struct sim *s, struct agent *a)
{
	if (a->cache == NULL)
		return;
	agent_set_now(a, sim_now(s));
	flow_cache_begin_iteration(a->cache, sim_now(s), NULL);
}

static void end_iteration(struct agent *a)
{
	if (a->cache == NULL)
		return;
	flow_cache_on_sent(a->cache);
	agent_cache_update(a);
}

// The worker has a new configuration.
static void steer(struct sim *s, uint32_t host)
{
	struct host_core *core = s->hosts[host].core;
	if (s->options.has_vms)
		shared_host_follow(s, host, &core->agent, core->config);
	agent_config_set_machine_mac(core->config, &core->agent.settings.uplink_mac);
	filters_follow_store(machine_filters(s, host, NATIVE_AGENT), &s->hosts[host].store);
	begin_iteration(s, &core->agent);
	if (core->agent.cache != NULL)
		agent_cache_review(&core->agent);
	end_iteration(&core->agent);
}

// A new process takes over from the filters of the last one.
static void share_uplink(struct sim *s, uint32_t host)
{
	struct agent *a = host_agent(s, host);
	struct filters *f = filters_load(s, host, NATIVE_AGENT);
	filters_inherit(f, &a->flows, machine_filters(s, host, NATIVE_AGENT));
	shared_uplink_route(&a->neighbors, &a->neighbors6);
	if (filters_cache(f) != NULL)
		CHECK(agent_cache_create(a, filters_cache(f)));
	machine_attach(s, f);
	if (a->config != NULL)
		steer(s, host);
}

// VMs that migrate gather on some hosts, and leave copies of their flows on others.
static uint32_t shares_of_flows(const struct sim_options *o)
{
	for (uint32_t i = 0; i < o->n_churn; i++)
		if (o->churn[i].action == CHURN_MIGRATE)
			return 12;
	return 3;
}

void host_start(struct sim *s, uint32_t host)
{
	struct sim_host *h = &s->hosts[host];
	uint64_t share = (uint64_t)s->options.n_connections * shares_of_flows(&s->options) / s->options.n_hosts;
	h->core = memory_array(1, sizeof *h->core);
	CHECK(h->core != NULL);
	h->core->capacity = (uint32_t)(share + 4096);
	h->core->block = memory_aligned(4096, (flow_table_bytes(h->core->capacity) + 4095) & ~(size_t)4095);
	CHECK(h->core->block != NULL);
	h->is_alive = true;
	store_init(&h->store);
	init_agent(s, h);
	make_flow_table(s, h);
	if (sim_agents_have_filters(s))
		share_uplink(s, host);
	if (sim_has_snat(s))
		agent_side_create(s, host);
	managers_subscribe(s, node_of_host(s, host));
}

void host_free(struct sim *s, uint32_t host)
{
	struct sim_host *h = &s->hosts[host];
	store_fini(&h->store);
	if (h->core == NULL)
		return;
	agent_side_destroy(s, host);
	moved_scan_fini(&h->core->scan);
	flow_cache_destroy(h->core->agent.cache);
	agent_config_destroy(h->core->config);
	fastpath_destroy(h->core->fastpath);
	memory_free(h->core->meters);
	memory_free(h->core->block);
	memory_free(h->core);
	h->core = NULL;
}

void host_collect(struct sim *s, uint32_t host)
{
	const struct agent_counters *c = &s->hosts[host].core->agent.counters;
	for (uint32_t i = 0; i < DROP_REASON_COUNT; i++)
		s->stats.agent_drops += c->drops[i];
	s->stats.drops_skew += c->drops[DROP_CHAIN_SKEW];
	s->stats.stood_in += c->flows_stood_in;
	s->stats.adopted += c->flows_adopted;
	s->stats.chain_adopted += c->chain_adopted;
	s->stats.offered += c->balance_offers;
	s->stats.passed += c->balance_passed;
	s->stats.offers_unanswered += c->balance_unanswered;
	s->stats.pins_sent += c->pins_sent;
	s->stats.snat_flows += c->snat_flows;
	s->stats.snat_held += c->snat_held;
	s->stats.fastpath_agreed += c->fastpath_agreed;
	s->stats.fastpath_held += c->fastpath_held;
	s->stats.fastpath_fallbacks += c->fastpath_fallbacks;
	s->stats.fastpath_forged += c->drops[DROP_FASTPATH_FORGED];
	s->stats.fastpath_stale += c->drops[DROP_FASTPATH_STALE] + c->drops[DROP_FASTPATH_MISDIRECTED];
	agent_side_collect(s, host);
}

void host_stop_agent(struct sim *s, uint32_t host, uint64_t until_us, bool keeps_flows)
{
	s->hosts[host].down_until_us = until_us;
	s->hosts[host].keeps_flows = keeps_flows;
	managers_unsubscribe(s, node_of_host(s, host));
	sim_at(s, until_us, EVENT_NODE, node_of_host(s, host));
}

// A new process of the agent: its configuration and its flows are what the one before it left.
void host_restart(struct sim *s, uint32_t host, bool keeps_flows)
{
	struct sim_host *h = &s->hosts[host];
	struct host_core *core = h->core;
	struct flow_table flows;
	host_collect(s, host);
	init_agent(s, h);
	if (keeps_flows) {
		CHECK(flow_table_attach(&flows, core->block, flow_table_bytes(core->capacity), core->capacity, FLOW_OWNER,
		                        s->handles, sim_now(s), NULL) == 0);
		agent_use_flows(&core->agent, &flows);
	} else {
		make_flow_table(s, h);
	}
	if (sim_agents_have_filters(s))
		share_uplink(s, host);
	agent_side_restart(s, host);
	migrate_on_restart(s, host);
	managers_subscribe(s, node_of_host(s, host));
}

void host_kill(struct sim *s, uint32_t host)
{
	struct sim_host *h = &s->hosts[host];
	h->is_alive = false;
	host_collect(s, host);
	managers_unsubscribe(s, node_of_host(s, host));
	for (uint32_t i = 0; i < s->options.n_dips; i++) {
		if (s->vms[i].host != host)
			continue;
		s->vms[i].is_alive = false;
		vm_forget(s, i);
	}
}

void host_boot(struct sim *s, uint32_t host)
{
	struct sim_host *h = &s->hosts[host];
	h->is_alive = true;
	h->core->agent.counters = (struct agent_counters){ 0 }; // they were collected
	host_restart(s, host, false);
	for (uint32_t i = 0; i < s->options.n_dips; i++)
		s->vms[i].is_alive |= s->vms[i].host == host;
}

void host_use_store(struct sim *s, uint32_t host)
{
	struct sim_host *h = &s->hosts[host];
	struct agent_config *config;
	CHECK(agent_config_create(&h->store, h->name, AGENT_PORTS_MAX, s->handles, h->core->config, &config, NULL) == 0);
	struct snat_order gone = { .kind = SNAT_ORDER_VM_GONE };
	uint32_t cursor = 0;
	h->core->agent.config = config;
	while (h->core->config != NULL &&
	       !addr_ref_is_none(gone.dip = agent_config_next_gone(h->core->config, config, &cursor)))
		agent_snat_order(&h->core->agent, &gone);
	agent_config_destroy(h->core->config);
	h->core->config = config;
	moved_scan_on_change(&h->core->scan, sim_now(s));
	if (sim_agents_have_filters(s))
		steer(s, host);
}

bool host_is_up(const struct sim *s, uint32_t host)
{
	const struct sim_host *h = &s->hosts[host];
	return h->is_alive && h->down_until_us <= s->now_us;
}

struct agent *host_agent(struct sim *s, uint32_t host)
{
	return &s->hosts[host].core->agent;
}

static void lose(struct sim *s, struct sim_packet *p)
{
	s->stats.lost++;
	packet_give_back(s, p);
}

// ---- Packets ----

// The real loop does not clear ap->in, so the agent must write each of those fields before it reads it.
static void begin_packet(struct agent_packet *ap, struct sim_packet *p, uint16_t port)
{
	*ap = (struct agent_packet){ .frame = packet_frame(p), .len = p->len, .port = port };
	memset(&ap->in, 1, sizeof ap->in);
}

// Returns the VM's neighbour, which is in the next network, where that is broken on purpose.
static uint32_t choose_receiver(const struct sim *s, uint32_t vm, const struct sim_packet *p)
{
	if (p->outbound == NONE || p->idx % 64 != 0)
		return vm;
	const bool is_astray = sim_is_sabotaged(s, s->connections[p->outbound].is_private ? "wrong-network" : "wrong-vm");
	return is_astray ? (vm + 1) % s->options.n_dips : vm;
}

uint32_t host_vm_of_port(const struct agent_config *config, uint16_t port)
{
	return (uint32_t)strtoul(config->ports[port].interface + strlen("if"), NULL, 10);
}

void host_to_vm(struct sim *s, uint32_t host, uint32_t vm, struct sim_packet *p)
{
	if (s->vms[vm].is_paused || s->vms[vm].host != host)
		lose(s, p);
	else
		vm_on_packet(s, choose_receiver(s, vm, p), p);
}

static void to_vm(struct sim *s, uint32_t host, struct sim_packet *p, const struct agent_packet *ap)
{
	struct agent *a = host_agent(s, host);
	if (a->cache != NULL)
		services_on_delivered(a, ap);
	if (!shared_host_read_permit(s, host, p))
		lose(s, p);
	else if (network_port_to_vm(a->config, ap->port, ap->frame, ap->len) != DROP_NONE)
		packet_give_back(s, p);
	else
		host_to_vm(s, host, host_vm_of_port(a->config, ap->port), p);
}

static void to_kernel(struct sim *s, uint32_t host, struct sim_packet *p, const struct agent_packet *ap)
{
	struct agent *a = host_agent(s, host);
	if (ap->verdict == AGENT_TO_VM && a->cache != NULL)
		services_on_delivered(a, ap);
	machine_from_worker(s, host, ap->verdict == AGENT_TO_VM ? LINK_SELF : LINK_AGENT, p);
}

static void to_uplink(struct sim *s, uint32_t host, struct sim_packet *p)
{
	locators_on_host_sends(s, host, p);
	network_by_address(s, p);
}

void host_to_uplink(struct sim *s, uint32_t host, struct sim_packet *p)
{
	const bool is_opener = p->outbound != NONE && p->answerer == NONE && !s->connections[p->outbound].is_private;
	if (is_opener && (is_server(load32(packet_frame(p) + ETH_BYTES + 16)) || s->connections[p->outbound].is_inner))
		truth_on_leaving(s, p);
	to_uplink(s, host, p);
}

void host_forward(struct sim *s, uint32_t host, struct sim_packet *p, const struct agent_packet *ap)
{
	p->offset = (uint16_t)(ap->frame - p->bytes);
	p->len = (uint16_t)ap->len;
	if (ap->verdict != AGENT_TO_UPLINK && ap->verdict != AGENT_TO_VM)
		packet_give_back(s, p);
	else if (sim_has_filters(s))
		to_kernel(s, host, p, ap);
	else if (ap->verdict == AGENT_TO_UPLINK)
		host_to_uplink(s, host, p);
	else
		to_vm(s, host, p, ap);
}

static void note_detour(struct sim *s, struct sim_packet *p, uint32_t connection, const struct agent_packet *ap)
{
	struct connection *c = &s->connections[connection];
	s->stats.hops++;
	if (!p->is_detoured) {
		s->stats.detours++;
		s->stats.detours_moved += c->was_moved;
	}
	p->is_detoured = true;
	const uint16_t mark = header_mark(ap->frame + ETH_BYTES);
	c->was_offered |= mark < ENCAP_COUNTED && (mark & PASS_MASK) == PASS_OFFER;
	TRACE(s, connection, "    sent on to DIP %u, mark %04x", dip_number(s, header_dst(ap->frame + ETH_BYTES)),
	      header_mark(ap->frame + ETH_BYTES));
}

static void note_verdict(struct sim *s, struct sim_packet *p, uint32_t host, uint32_t connection,
                         const struct agent_packet *ap, uint64_t n_adopted)
{
	if (n_adopted > 0)
		TRACE(s, connection, "    host %u adopts it", host);
	if (ap->verdict == AGENT_TO_UPLINK)
		note_detour(s, p, connection, ap);
	else if (ap->verdict == AGENT_DROP)
		TRACE(s, connection, "    host %u drops it: %s", host, drop_reason_name(ap->reason));
}

static void plan_flush(struct sim *s, uint32_t host)
{
	struct host_core *core = s->hosts[host].core;
	if (core->agent.pin_reports.n == 0 || core->is_flush_due)
		return;
	core->is_flush_due = true;
	sim_at(s, s->now_us + TURN_US, EVENT_FLUSH, host);
}

void host_send_messages(struct sim *s, uint32_t host)
{
	struct agent *a = host_agent(s, host);
	uint8_t frame[AGENT_MESSAGE_BYTES];
	if (a->fastpath == NULL)
		return;
	for (uint32_t n; (n = agent_next_message(a, frame, NULL)) > 0;) {
		struct sim_packet *p = packet_take(s);
		p->is_message = true;
		p->offset = PACKET_HEADROOM - 64; // a mux writes in front, and the longest fits behind
		p->len = (uint16_t)n;
		memcpy(packet_frame(p), frame, n);
		if (sim_is_sabotaged(s, "forged-offers"))
			packet_frame(p)[n - 1] ^= 1;
		to_uplink(s, host, p);
	}
}

// Sends the agent's queries to its VMs. `outbound` is that of the packet that has caused them, or NONE.
static void send_queries(struct sim *s, uint32_t host, uint32_t outbound)
{
	uint8_t frame[AGENT_FRAME_BYTES_MAX];
	for (struct agent_packet ap; agent_next_idle_frame(host_agent(s, host), frame, &ap);) {
		struct sim_packet *p = packet_take(s);
		p->offset = PACKET_HEADROOM;
		p->outbound = outbound;
		p->n_sent = 0;
		ap.frame = memcpy(packet_frame(p), ap.frame, ap.len);
		if (outbound == NONE && !is_client(header_src(ap.frame + ETH_BYTES))) // its connection is unknown
			ap.verdict = AGENT_DROP;
		host_forward(s, host, p, &ap);
	}
}

static void on_message(struct sim *s, uint32_t host, struct sim_packet *p)
{
	struct agent *a = host_agent(s, host);
	struct agent_packet ap = { .frame = packet_frame(p), .len = p->len };
	memcpy(ap.frame, &a->settings.uplink_mac, MAC_BYTES);
	agent_set_now(a, sim_now(s));
	agent_inbound(a, &ap, 1);
	host_send_messages(s, host);
	p->offset = (uint16_t)(ap.frame - p->bytes);
	p->len = (uint16_t)ap.len;
	if (ap.verdict == AGENT_TO_UPLINK) // along the chain
		to_uplink(s, host, p);
	else
		packet_give_back(s, p);
}

void host_on_packet(struct sim *s, uint32_t host, struct sim_packet *p)
{
	struct sim_host *h = &s->hosts[host];
	locators_on_host_receives(s, host, p);
	if (p->is_message && host_is_up(s, host)) {
		on_message(s, host, p);
		return;
	}
	if (p->is_message) {
		lose(s, p);
		return;
	}
	uint32_t connection = p->outbound != NONE ? p->outbound : packet_connection(p);
	if (!host_is_up(s, host)) {
		TRACE(s, connection, "    host %u is not there", host);
		lose(s, p);
		return;
	}
	struct agent *a = &h->core->agent;
	struct agent_packet ap;
	begin_packet(&ap, p, 0);
	uint64_t adopted = a->counters.flows_adopted;
	memcpy(ap.frame, &a->settings.uplink_mac, MAC_BYTES);
	agent_set_now(a, sim_now(s));
	explained_ask_agent(s, a, &ap, false);
	agent_inbound(a, &ap, 1);
	explained_check_agent(s, &ap);
	host_send_messages(s, host);
	note_verdict(s, p, host, connection, &ap, a->counters.flows_adopted - adopted);
	plan_flush(s, host);
	send_queries(s, host, p->outbound);
	host_forward(s, host, p, &ap);
}

static void from_port(struct sim *s, uint32_t host, uint16_t port, struct sim_packet *p)
{
	struct host_core *core = s->hosts[host].core;
	agent_set_now(&core->agent, sim_now(s));
	struct agent_packet ap;
	begin_packet(&ap, p, port);
	if (network_port_from_vm(core->config, port, ap.frame, ap.len) != DROP_NONE) {
		packet_give_back(s, p);
		return;
	}
	if (p->outbound != NONE && sim_has_snat(s)) {
		agent_side_outbound(s, host, port, p);
		return;
	}
	explained_ask_agent(s, &core->agent, &ap, true);
	agent_outbound(&core->agent, &ap, 1);
	explained_check_agent(s, &ap);
	host_forward(s, host, p, &ap);
}

static void worker_from_vm(struct sim *s, uint32_t host, uint32_t vm, struct sim_packet *p)
{
	struct host_core *core = s->hosts[host].core;
	uint16_t port = AGENT_NO_PORT;
	if (s->vms[vm].host != host) { // it has moved while the frame waited
		lose(s, p);
		return;
	}
	if (host_is_up(s, host) && core->config != NULL)
		port = agent_config_lookup_dip(core->config, addr_ref_of_ip4(dip_address(s, vm)));
	if (port == AGENT_NO_PORT && !s->vms[vm].is_paused)
		migrate_on_frame(s, vm);
	if (port == AGENT_NO_PORT || s->vms[vm].is_paused) {
		lose(s, p);
		return;
	}
	from_port(s, host, port, p);
}

void host_from_vm(struct sim *s, uint32_t vm, struct sim_packet *p)
{
	const uint32_t host = s->vms[vm].host;
	if (sim_has_rival(s))
		rivals_on_reply(s, vm, p);
	else if (sim_has_filters(s))
		machine_from_socket(s, host, p);
	else if (s->options.has_vms && !s->vms[vm].is_paused)
		shared_host_from_vm(s, host, vm, p);
	else
		worker_from_vm(s, host, vm, p);
}

// The reports come first, since the frame's flow may have begun in the filters.
static struct sim_packet *receive(struct sim *s, uint32_t host, enum link link, enum cache_action action)
{
	struct agent *a = host_agent(s, host);
	struct sim_packet *p = machine_receive(s, host, link);
	if (p != NULL && a->cache != NULL) {
		news_on_frame(a, packet_frame(p), p->len, action);
	}
	return p;
}

void host_on_wake(struct sim *s, uint32_t host)
{
	struct agent *a = host_agent(s, host);
	struct sim_packet *p;
	begin_iteration(s, a);
	while ((p = receive(s, host, LINK_AGENT, CACHE_UNWRAP)) != NULL)
		host_on_packet(s, host, p);
	while ((p = receive(s, host, LINK_SELF, CACHE_REPLY)) != NULL) {
		if (s->options.has_vms)
			worker_from_vm(s, host, p->sender, p);
		else
			from_port(s, host, a->config->machine_port, p);
	}
	end_iteration(a);
	plan_flush(s, host);
}

// ---- Pins ----

// Pins for another DIP of the VIP than the one that has the connection.
static void misdirect(const struct sim *s, struct agent *a)
{
	for (uint32_t i = 0; i < a->pin_reports.n; i++) {
		uint32_t dip = dip_number(s, pin_addr_to_ip4(&a->pin_reports.items[i].dip));
		be32 wrong = dip_address(s, (dip + s->options.n_vips) % s->options.n_dips);
		a->pin_reports.items[i].dip = pin_addr_from_ip4(wrong);
	}
}

// A message in each turn, as long as a pass goes on.
static void renew_pins(struct sim *s, uint32_t host)
{
	struct agent *a = host_agent(s, host);
	while (agent_renew_pins(a) && a->pin_reports.n < PINS_MAX)
		;
	plan_flush(s, host);
}

void host_on_flush(struct sim *s, uint32_t host)
{
	struct sim_host *h = &s->hosts[host];
	struct agent *a = &h->core->agent;
	uint8_t frame[PIN_REPORTS_FRAME_BYTES];
	h->core->is_flush_due = false;
	if (!host_is_up(s, host))
		return;
	agent_set_now(a, sim_now(s));
	agent_side_release(s, host);
	if (sim_is_sabotaged(s, "wrong-pins"))
		misdirect(s, a);
	uint32_t n = agent_pins_begin(a, sim_wall_us(s) + (uint64_t)h->clock_us);
	for (uint32_t i = 0; i < n; i++) {
		uint32_t n_bytes = agent_pins_write(a, i, frame);
		uint32_t mux = be32_to(header_dst(frame + ETH_BYTES)) - be32_to(s->muxes[0].address);
		if (sim_is_sabotaged(s, "damaged-pins"))
			frame[n_bytes - 1] ^= 1;
		if (!failover_is_cut(s, host, mux))
			network_pins(s, mux, frame, n_bytes);
	}
	renew_pins(s, host);
}

// ---- Time ----

// Reports wake no worker, so they can wait for a whole tick, which is as long as its longest sleep.
static void poll_filters(struct sim *s, struct agent *a, struct filters *f)
{
	CHECK(reply_tables_grow(&f->steering.replies, record_tick(s->now_us * 1000), NULL) == 0);
	begin_iteration(s, a);
	if (a->cache != NULL)
		filters_empty_by_chance(f, a->cache);
	end_iteration(a);
}

// A slice in each tick would take too long, so a scan reads a few of them, and yet lets packets come between.
static void scan_moved_flows(struct sim *s, uint32_t host)
{
	struct sim_host *h = &s->hosts[host];
	struct moved_scan *scan = &h->core->scan;
	for (uint32_t i = 0; i < SCAN_SLICES && moved_scan_poll(scan, &h->store, h->name, s->handles, sim_now(s)); i++) {
		moved_scan_slice(&h->core->agent, scan);
		if (scan->shard == 0)
			continue;
		struct owner_reports reports = moved_scan_finish(scan, &h->store, sim_now(s));
		managers_on_owner_reports(s, host, &reports);
		owner_report_list_fini(&reports.list);
	}
}

void host_on_tick(struct sim *s, uint32_t host)
{
	struct filters *f = machine_filters(s, host, NATIVE_AGENT);
	if (filters_cache(f) != NULL && sim_is_sabotaged(s, "never-away"))
		filters_cache(f)->head->until_ns = (s->now_us + CACHE_DEADLINE_US) * 1000;
	if (!host_is_up(s, host))
		return;
	if (f != NULL)
		poll_filters(s, host_agent(s, host), f);
	writers_on_host_tick(s, host);
	while (agent_review_flows(host_agent(s, host)))
		;
	agent_set_now(host_agent(s, host), sim_now(s));
	scan_moved_flows(s, host);
	renew_pins(s, host);
	agent_expire_flows(host_agent(s, host), sim_now(s), 100000);
	send_queries(s, host, NONE);
	agent_side_tick(s, host);
}
