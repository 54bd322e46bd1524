// A mux of the simulation: the real tables and pipeline, fed one frame at a time.
#include "mux/core/health/avoidance.h"
#include "mux/core/path/mux_cache.h"
#include "mux/core/path/pipeline.h"
#include "mux/core/tables/tables_pair.h"

#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/bpf/loader/shared_uplink.h"
#include "hostagent/core/path/agent.h"
#include "tests/sim/explained.h"
#include "tests/sim/failover.h"
#include "tests/sim/locators.h"
#include "tests/sim/machine.h"
#include "tests/sim/networks.h"
#include "tests/sim/rivals.h"
#include "tests/sim/snat.h"
#include "tests/sim/writers.h"

struct mux_core {
	struct path_notes answers;
	struct path_notes reports;
	struct mux_worker worker;
	struct pins pins;
	struct pin_stamps stamps;
	void *pins_memory;
	struct vip_counters *vips;
	struct tables_pair tables;
	struct path_probes paths;
	struct avoidance avoidance;
	struct role_notices roles;
	struct mux_limits *limits; // NULL: it can do all that comes
	struct addr_handles *handles; // NULL without --ip6
	struct filters *filters; // NULL without --filters. The machine gets them with the first tables
	struct mux_cache *cache; // NULL: they have none
	struct samples samples;
};

static void learn_gateway(struct neighbor_table *t, uint64_t now_us)
{
	struct arp_info arp = { .operation = ARP_REPLY, .sender_mac = router_mac, .sender_ip = be32_from(GATEWAY) };
	CHECK(neighbor_table_insert(t, be32_from(GATEWAY)));
	neighbor_table_on_arp(t, &arp, mono_from_us(now_us));
}

static void make_pins(struct sim *s, struct mux_core *core)
{
	uint32_t max_pins = s->options.max_pins;
	core->worker.stamps = &core->stamps;
	if (max_pins == 0)
		return;
	core->pins_memory = memory_aligned(64, pins_memory_bytes(max_pins));
	CHECK(core->pins_memory != NULL);
	pins_init(&core->pins, max_pins, core->pins_memory);
	core->worker.pins = &core->pins;
}

static void share_uplink(struct sim *s, uint32_t mux)
{
	struct mux_core *core = s->muxes[mux].core;
	core->filters = filters_load(s, mux, NATIVE_MUX);
	core->avoidance.avoided.own = sim_addr(s, s->muxes[mux].address);
	shared_uplink_route(&core->worker.neighbors, &core->worker.neighbors6);
	const struct cache_memory *memory = filters_cache(core->filters);
	if (memory == NULL)
		return;
	core->pins.sets = (struct pin_set *)memory->pins;
	static struct gate unused_gate; // no simulated VIP has limits
	core->cache = mux_cache_create(memory, &core->worker, &core->samples, &unused_gate, (struct gate_clock){ 0 });
	CHECK(core->cache != NULL);
}

// These two enclose all work of the worker, as in loop_turn of mux/dpdk/loop.c.
static void begin_iteration(const struct sim *s, struct mux_core *core)
{
	if (core->cache == NULL)
		return;
	core->worker.tables = core->tables.live;
	flow_cache_begin_iteration(mux_cache_flows(core->cache), sim_now(s), NULL);
}

static void end_iteration(struct mux_core *core)
{
	if (core->cache == NULL)
		return;
	flow_cache_on_sent(mux_cache_flows(core->cache));
	if (core->worker.tables != NULL)
		mux_cache_update(core->cache);
}

static struct mux_settings make_settings(const struct sim *s, struct sim_mux *m)
{
	struct mux_settings settings = { .mac = sim_host_mac(s, (uint32_t)(m - s->muxes)),
		                             .mtu = 1600,
		                             .has_address6 = s->options.is_ip6,
		                             .handles = m->core->handles };
	if (s->options.is_ip6)
		memcpy(settings.address6, sim_addr(s, m->address).bytes, sizeof settings.address6);
	else
		settings.address = m->address;
	return settings;
}

static void make_core(struct sim *s, uint32_t mux)
{
	struct sim_mux *m = &s->muxes[mux];
	struct mux_core *core = memory_aligned(64, sizeof *core);
	CHECK(core != NULL);
	m->core = core;
	m->is_alive = true;
	s->event_us = failover_is_in_plan(s) ? s->now_us : s->event_us; // it has yet to find out who is lost
	m->back_us = 0;
	m->hangs_until_us = 0;
	m->is_fenced = false;
	m->is_restarting = false;
	m->excused_version = 0;
	m->subscriber.have_lease_version = 0;
	core->vips = memory_aligned(64, sizeof *core->vips);
	CHECK(core->vips != NULL);
	tables_pair_init(&core->tables);
	core->handles = s->options.is_ip6 ? addr_handles_create() : NULL;
	const struct mux_settings settings = make_settings(s, m);
	mux_worker_init(&core->worker, &settings, core->vips, sim_now(s));
	learn_gateway(&core->worker.neighbors, s->now_us);
	make_pins(s, core);
	path_probes_init(&core->paths, !s->options.is_ip6, s->options.is_ip6, sim_now(s));
	avoidance_init(&core->avoidance);
	role_notices_init(&core->roles);
	if (s->options.is_ordered) // notices go to the family of the mux's own address
		core->avoidance.avoided.own = sim_addr(s, m->address);
	core->worker.backend_reports = sim_is_sabotaged(s, "no-reports") ? NULL : &core->reports;
	core->limits = overload_limits_create(s);
	if (sim_has_filters(s))
		share_uplink(s, mux);
	rivals_reset_mux(s, mux);
}

void mux_start(struct sim *s, uint32_t mux)
{
	store_init(&s->muxes[mux].store);
	make_core(s, mux);
	managers_subscribe(s, mux);
}

void mux_free(struct sim *s, uint32_t mux)
{
	struct sim_mux *m = &s->muxes[mux];
	struct mux_core *core = m->core;
	mux_cache_destroy(core->cache);
	if (core->filters != machine_filters(s, mux, NATIVE_MUX))
		filters_free(core->filters);
	tables_pair_fini(&core->tables);
	addr_handles_destroy(core->handles);
	path_probes_fini(&core->paths);
	avoidance_fini(&core->avoidance);
	role_notices_fini(&core->roles);
	memory_free(core->vips);
	memory_free(core->limits);
	memory_free(core->pins_memory);
	memory_free(core);
	m->core = NULL;
}

void mux_collect(struct sim *s, uint32_t mux)
{
	const struct mux_counters *c = &s->muxes[mux].core->worker.counters;
	for (uint32_t i = 0; i < DROP_REASON_COUNT; i++)
		s->stats.mux_drops += c->drops[i];
	s->stats.pins_taken += c->pins_taken;
	s->stats.pin_hits += c->pin_hits;
	s->stats.pins_refused += c->drops[DROP_PIN_MALFORMED] + c->drops[DROP_PIN_FORGED] + c->drops[DROP_PIN_REPLAYED];
}

void mux_stop(struct sim *s, uint32_t mux)
{
	struct sim_mux *m = &s->muxes[mux];
	mux_collect(s, mux);
	managers_unsubscribe(s, mux);
	mux_free(s, mux);
	m->is_alive = false;
	m->has_tables = false;
	s->stats.mux_kills++;
	network_mux_changed(s);
}

void mux_kill(struct sim *s, uint32_t mux)
{
	mux_stop(s, mux);
	store_fini(&s->muxes[mux].store);
	store_init(&s->muxes[mux].store);
}

static void review_cache(const struct sim *s, struct sim_mux *m, const struct tables_update *update)
{
	begin_iteration(s, m->core);
	if (sim_is_sabotaged(s, "no-staying"))
		mux_cache_on_change(m->core->cache, NULL, NULL);
	else
		mux_cache_on_update(m->core->cache, update);
	end_iteration(m->core);
}

static enum vip_presence find_presence(const struct vip_config *vip, const void *user)
{
	return PRESENCE_SHARED;
}

static struct role_source role_source_of(const struct sim_mux *m)
{
	return (struct role_source){ &m->store, m->core->tables.live, &m->core->avoidance.avoided, find_presence, nullptr };
}

static void use_objects(struct sim *s, struct sim_mux *m, const struct distribution_update *u,
                        const struct tables_change *change)
{
	const struct tables_update update = { .store = &m->store,
		                                  .change = change,
		                                  .handles = m->core->handles,
		                                  .leases = &u->leases,
		                                  .replaces_leases = u->replaces_leases,
		                                  .avoided = &m->core->avoidance.avoided };
	uint32_t n_ignored;
	CHECK(tables_pair_prepare(&m->core->tables, &update, &n_ignored) == 0);
	tables_pair_turn(&m->core->tables, &update);
	CHECK(path_probes_change(&m->core->paths, &m->store, change) == 0);
	avoidance_on_change(&m->core->avoidance, &m->store, change);
	const struct role_source roles = role_source_of(m);
	CHECK(!s->options.is_ordered || role_notices_follow(&m->core->roles, &roles, change) == 0);
	if (m->core->cache != NULL)
		review_cache(s, m, &update);
	if (m->core->filters != NULL) {
		filters_follow_store(m->core->filters, &m->store);
		machine_attach(s, m->core->filters);
	}
}

void mux_boot(struct sim *s, uint32_t mux)
{
	struct sim_mux *m = &s->muxes[mux];
	struct tables_change change;
	if (sim_has_filters(s) && !m->store.has_cluster) { // it was killed before its server lost power
		mux_start(s, mux);
		return;
	}
	make_core(s, mux);
	tables_change_begin(&change, true);
	use_objects(s, m, &(struct distribution_update){ 0 }, &change);
	m->has_tables = true;
	network_mux_changed(s);
	managers_subscribe(s, mux);
}

void mux_on_update(struct sim *s, uint32_t mux, struct distribution_update *u)
{
	struct sim_mux *m = &s->muxes[mux];
	const bool is_snapshot = u->from_version == 0;
	struct tables_change change;
	CHECK(tables_change_init(&change, &m->store, &u->changes, is_snapshot) == 0);
	CHECK(store_apply_update(&m->store, &u->changes, is_snapshot, u->to_version) == 0);
	if (is_snapshot || u->changes.n > 0 || u->replaces_leases)
		use_objects(s, m, u, &change);
	else
		(void)snat_maps_apply(&m->core->tables.snat, &u->leases);
	tables_change_fini(&change);
	if (m->has_tables)
		return;
	m->has_tables = true;
	network_mux_changed(s);
}

void mux_on_fence(struct sim *s, uint32_t mux, bool is_fenced)
{
	struct sim_mux *m = &s->muxes[mux];
	if (m->is_fenced == is_fenced)
		return;
	m->is_fenced = is_fenced;
	network_mux_changed(s);
}

be32 mux_lessee(const struct sim *s, uint32_t mux, be32 vip, uint16_t port)
{
	struct ip_addr addr = ip_addr_from_v4(vip);
	const struct snat_map *map = snat_maps_lookup(&s->muxes[mux].core->tables.snat, &addr);
	return map == NULL ? 0 : addr_ref_ip4(snat_map_lookup(map, port));
}

static void note_target(struct sim *s, uint32_t mux, uint32_t connection, const uint8_t *inner, uint32_t dip)
{
	struct connection *c = &s->connections[connection];
	c->target = dip;
	TRACE(s, connection, "mux %u sends it to DIP %u (%s)", mux, dip,
	      header_protocol(inner) == IP_PROTO_TCP ? trace_flags(header_payload(inner)[13]) : "udp");
	if (c->state != CONN_LIVE || c->vm == dip || c->was_moved)
		return;
	c->was_moved = true;
	s->stats.moved++;
}

bool mux_is_up(const struct sim *s, uint32_t mux)
{
	return s->muxes[mux].is_alive && s->muxes[mux].hangs_until_us <= s->now_us;
}

// ---- Probes ----

static void probe(struct sim *s, uint32_t mux, const struct path_note *note)
{
	const uint32_t host = be32_to(pin_addr_to_ip4(&note->addr)) - be32_to(s->hosts[0].address);
	if (!host_is_up(s, host) || failover_is_cut(s, mux, host))
		return;
	if (note->asks_pins) {
		agent_set_now(host_agent(s, host), sim_now(s));
		pinning_on_asked(host_agent(s, host));
	}
	const struct path_note answer = { .addr = note->addr, .stamp_us = note->stamp_us, .cookie = note->cookie };
	if (!failover_is_cut(s, host, mux))
		(void)path_notes_put(&s->muxes[mux].core->answers, &answer);
}

void mux_on_tick(struct sim *s, uint32_t mux)
{
	struct sim_mux *m = &s->muxes[mux];
	struct mux_core *core = m->core;
	struct path_note notes[PATH_NOTES_MAX];
	if (mux_is_up(s, mux) && core->cache != NULL) {
		begin_iteration(s, core);
		filters_empty_by_chance(core->filters, mux_cache_flows(core->cache));
		end_iteration(core);
	}
	if (!mux_is_up(s, mux) || !m->has_tables || sim_is_sabotaged(s, "no-avoidance") ||
	    sim_is_sabotaged(s, "no-silence"))
		return;
	const struct role_source roles = role_source_of(m);
	if (s->options.is_ordered)
		writers_send_notices(s, mux, &core->roles, &roles);
	while (path_notes_take(&core->answers, notes))
		path_probes_on_answer(&core->paths, notes, sim_now(s));
	const uint32_t n = path_probes_step(&core->paths, sim_now(s), notes, PATH_NOTES_MAX);
	for (uint32_t i = 0; i < n; i++)
		probe(s, mux, &notes[i]);
	while (path_notes_take(&core->reports, notes))
		avoidance_on_report(&core->avoidance, &m->store, notes, sim_now(s));
	const bool has_leader = managers_lead(s) && m->subscriber.is_connected;
	if (!avoidance_step(&core->avoidance, &m->store, &core->paths, has_leader, sim_now(s)))
		return;
	struct tables_change change;
	tables_change_begin(&change, false);
	CHECK(avoidance_collect(&core->avoidance, &m->store, &change) == 0);
	use_objects(s, m, &(struct distribution_update){ 0 }, &change);
	tables_change_fini(&change);
}

// ---- Packets ----

static void run_pipeline(struct sim *s, struct mux_core *core, struct mux_frame *frame)
{
	memcpy(frame->data, &core->worker.settings.mac, MAC_BYTES);
	core->worker.now = sim_now(s);
	core->worker.now_real_us = sim_wall_us(s);
	mux_pipeline_one(&core->worker, core->tables.live, frame);
}

// A reply to a VM: which DIP the mux took it for.
static void note_steered(struct sim *s, uint32_t mux, uint32_t connection, const struct mux_frame *frame)
{
	bool is_sent = frame->verdict == MUX_TO_UPLINK;
	const uint8_t *ip = frame->data + ETH_BYTES;
	be32 dip = is_sent ? load32(ip + 16) : 0;
	ip += is_sent ? IP4_BYTES : 0;
	TRACE(s, connection, "mux %u %s %d", mux,
	      is_sent ? "sends it to DIP" : "drops it:", is_sent ? (int)dip_number(s, dip) : (int)frame->reason);
	truth_on_steered(s, mux, connection, load32(ip + 16), be16_to(load16(ip + IP4_BYTES + 2)), dip);
}

void mux_note_sent(struct sim *s, uint32_t mux, uint8_t *frame)
{
	const uint8_t *ip = frame + ETH_BYTES;
	const uint8_t *inner = header_is_tunnel(ip) ? header_payload(ip) : ip;
	uint32_t connection = connection_of(header_src(inner), load16(header_payload(inner)));
	note_target(s, mux, connection, inner, inner != ip ? dip_number(s, header_dst(ip)) : machine_of_mac(s, frame));
}

// Of a VM that calls a VIP: which DIP it was sent to.
static void note_called(struct sim *s, uint32_t mux, uint32_t connection, const struct mux_frame *frame)
{
	if (frame->verdict != MUX_TO_UPLINK)
		return;
	s->connections[connection].target = dip_number(s, load32(frame->data + ETH_BYTES + 16));
	TRACE(s, connection, "mux %u sends it to DIP %u", mux, s->connections[connection].target);
}

// Passes on a packet for a member that has no route. Nobody chooses its DIP, so there is nothing to note. An
// ICMP error counts as a loss: only replies come here, and their connections outlast such an error.
static void relay(struct sim *s, struct mux_core *core, struct sim_packet *p)
{
	struct mux_frame frame = { .data = packet_frame(p), .len = p->len };
	const uint64_t n_relayed = core->worker.counters.relayed_packets;
	p->meant_dip = header_dst(frame.data + ETH_BYTES);
	run_pipeline(s, core, &frame);
	p->offset = (uint16_t)(frame.data - p->bytes);
	p->len = (uint16_t)frame.len;
	if (core->worker.counters.relayed_packets > n_relayed)
		network_by_address(s, p);
	else
		packet_give_back(s, p);
}

void mux_on_packet(struct sim *s, uint32_t mux, struct sim_packet *p)
{
	struct sim_mux *m = &s->muxes[mux];
	if (!mux_is_up(s, mux)) {
		s->stats.lost++;
		packet_give_back(s, p);
		return;
	}
	if (sim_has_rival(s)) {
		note_target(s, mux, packet_connection(p), packet_frame(p) + ETH_BYTES, rivals_choose(s, mux, p));
		network_to(s, p, AT_HOST, s->vms[p->rival.dip].host);
		return;
	}
	if (m->core->limits != NULL && !overload_lets_in(s, m->core->limits, &m->core->worker, m->core->tables.live, p)) {
		packet_give_back(s, p);
		return;
	}
	if (p->is_relayed) {
		relay(s, m->core, p);
		return;
	}
	struct mux_frame frame = { .data = packet_frame(p), .len = p->len };
	explained_ask_mux(s, &m->core->worker, m->core->tables.live, &frame);
	run_pipeline(s, m->core, &frame);
	const be32 locator = frame.verdict == MUX_TO_UPLINK ? locators_show_dip(s, mux, frame.data) : 0;
	explained_check_mux(s, &frame);
	p->went_by_mux = true;
	if (p->outbound != NONE && s->connections[p->outbound].is_inner && p->answerer == NONE)
		note_called(s, mux, p->outbound, &frame);
	else if (p->outbound != NONE)
		note_steered(s, mux, p->outbound, &frame);
	if (frame.verdict != MUX_TO_UPLINK) {
		packet_give_back(s, p);
		return;
	}
	p->offset = (uint16_t)(frame.data - p->bytes);
	p->len = (uint16_t)frame.len;
	if (p->outbound == NONE && !p->is_message)
		mux_note_sent(s, mux, frame.data);
	locators_hide_dip(p, locator);
	if (sim_has_filters(s))
		machine_from_worker(s, mux, LINK_MUX, p);
	else
		network_by_address(s, p);
}

void mux_on_wake(struct sim *s, uint32_t mux)
{
	struct mux_core *core = s->muxes[mux].core;
	begin_iteration(s, core);
	for (struct sim_packet *p; (p = machine_receive(s, mux, LINK_MUX)) != NULL;) {
		if (core->cache != NULL)
			flow_cache_on_frame(mux_cache_flows(core->cache), packet_frame(p), p->len, CACHE_WRAP);
		mux_on_packet(s, mux, p);
	}
	end_iteration(core);
}

void mux_on_pins(struct sim *s, uint32_t pin_frame)
{
	struct pin_frame *f = &s->pin_frames[pin_frame];
	struct sim_mux *m = &s->muxes[f->mux];
	struct mux_frame frame = { .data = f->bytes, .len = f->n_bytes };
	if (mux_is_up(s, f->mux)) {
		begin_iteration(s, m->core);
		run_pipeline(s, m->core, &frame);
		end_iteration(m->core);
	} else {
		s->stats.lost++;
	}
	f->next_free = s->free_pin_frame;
	s->free_pin_frame = pin_frame;
}
