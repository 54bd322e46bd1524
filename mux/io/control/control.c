#include "mux/io/control/control.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/io/node/capture/capture_node.h"
#include "common/io/node/kernel_watch.h"
#include "common/io/os/log.h"
#include "common/io/rpc/manager_link.h"
#include "common/io/node/membership_socket.h"
#include "common/io/node/node_troubles.h"
#include "common/io/node/uplink/status_filler.h"
#include "common/io/node/store_file.h"
#include "common/io/os/iteration_meter.h"
#include "common/bpf/loader/xdp.h"
#include "common/model/objects/machine.h"
#include "mux/core/routes/last_resort.h"
#include "mux/io/explainer.h"
#include "mux/io/last_state.h"
#include "mux/io/health/path_prober.h"
#include "common/bgp/session_watch.h"
#include "common/io/os/long_work.h"
#include "common/bpf/loader/hop_watch.h"
#include "mux/core/tables/live_rows.h"
#include "mux/io/announce_report.h"
#include "mux/io/source_switch.h"
#include "mux/io/status.h"
#include "mux/io/telemetry.h"
#include "mux/io/updater.h"

#define ALONE_AGAIN_MS 500
#define DRAIN_STEP_MS 100
#define ASK_MUXES_MS (CONTROL_ALONE_MS - 1000) // without a leader; their answers are in before the saved state is used
#define ASK_MUXES_AGAIN_MS 1000

struct control {
	struct control_parts parts;
	struct manager_link *link;
	struct updater updater;
	struct vip_announcer *announcer;
	bool relays; // it attracts the packets for networks.prefixes
	struct segment_speaker *speaker;
	struct vip_sums bases[VIP_SLOTS_MAX]; // what a slot had counted before it was this VIP's
	struct last_state *last_state; // NULL: nothing is remembered
	struct telemetry *telemetry;
	struct path_prober *prober;
	struct source_switch *source_switch;
	struct capture_node *capture;
	struct gateway_watch *gateways;
	struct session_watch *sessions;
	struct kernel_watch *kernel;
	struct hop_watch *hops;
	struct membership_socket *membership;
	struct {
		uint64_t version; // the highest at which the mux was said to be no member; 0: none since it had a leader
		char source[ENDPOINT_TEXT_BYTES];
	} lockout;
	struct announcement announcement;
	struct node_troubles troubles;
	struct status_filler uplink_filler;
	bool has_leader;
	enum node_state told_state; // to the log, and to the leader if there was one
	control_drained_fn on_drained; // once, when it stops
	void *on_drained_user;
	uv_loop_t *loop;
	struct turn_meter turns;
	uv_timer_t alone;
	uv_timer_t ask_muxes;
	uv_timer_t drain_step;
	uv_timer_t drain_deadline;
	uint32_t n_open; // handles, and the last state
};

static struct mono_time now_of_clock(void)
{
	return mono_from_us(uv_hrtime() / 1000);
}

static uint64_t vip_packets(const struct control *c)
{
	const struct mux_counters counters = workers_counters(c->parts.workers);
	return mux_counters_vip_packets(&counters);
}

// ---- status ----

// The status has its uplinks already.
static void fill_live_report(const struct control *c, const struct status_facts *f, struct node_status *s)
{
	struct mux_live_facts facts = { .store = f->store,
		                            .tables = f->tables,
		                            .avoided = &f->avoidance->avoided,
		                            .attracts = vip_announcer_attracts,
		                            .user = c->announcer };
	bool has_link = s->n_uplinks == 0;
	for (uint32_t i = 0; i < s->n_uplinks; i++)
		has_link |= s->uplinks[i].has_link;
	for (int i = 0; i < 2; i++) {
		const struct roles *roles = &f->segments[i].roles;
		facts.is_cut_off[i] = !has_link || (roles->n > 0 && contact_is_muted(&roles->contact, f->now));
	}
	mux_live_report(&facts, &s->live);
	segment_speaker_list_moves(c->speaker, &s->announce);
}

static void fill_status(struct node_status *s, void *user)
{
	struct control *c = user;
	const struct xdp *xdp = shared_uplink_xdp(c->parts.shared);
	struct status_facts facts = { .state = announcement_state(&c->announcement),
		                          .workers = c->parts.workers,
		                          .routes = c->parts.routes,
		                          .store = &c->updater.store,
		                          .tables = c->updater.tables.live,
		                          .snat = &c->updater.snat_totals,
		                          .longest_turn_us = c->turns.longest_us,
		                          .kernel_repairs = kernel_watch_repairs(c->kernel),
		                          .membership_denials = membership_socket_denials_sent(c->membership),
		                          .slots = &c->updater.tables.slots,
		                          .bases = c->bases,
		                          .n_filtering_hosts = source_switch_count_filtering(c->source_switch),
		                          .uses_xdp = xdp_is_active(xdp),
		                          .xdp_packets = xdp_count_packets(xdp),
		                          .wrong_interface =
		                              pool_links_count_dropped(shared_uplink_pool_links(c->parts.shared)),
		                          .saved_version = last_state_saved_version(c->last_state),
		                          .segments = segment_speaker_segments(c->speaker),
		                          .routing = c->parts.config->routing,
		                          .now = now_of_clock(),
		                          .avoidance = &c->updater.avoidance,
		                          .vip_probes = path_prober_vips(c->prober),
		                          .dip_probes = path_prober_dips(c->prober),
		                          .paths = path_prober_paths(c->prober) };
	status_fill(s, &facts);
	if (s->vip_page <= 1)
		telemetry_fill(c->telemetry, s);
	if (s->vip_page <= 1)
		status_filler_run(&c->uplink_filler, s);
	if (s->live.is_known)
		fill_live_report(c, &facts, s);
	node_trouble_check_certificate(&c->troubles);
	node_troubles_fill(&c->troubles, s);
	session_watch_fill(c->sessions, s);
	gateway_watch_fill(c->gateways, s);
	source_switch_fill(c->source_switch, s);
	if (s->vip_page <= 1)
		announce_report_fill(s, &facts, &c->parts.config->node);
	if (s->vip_page <= 1 && c->parts.config->node.uplink_is_shared)
		announce_report_tunnels(&s->announce, &c->updater.store);
	if (s->vip_page == 1 && c->parts.config->node.uplink_is_shared)
		overlaps_fill_status(shared_uplink_overlaps(c->parts.shared), &s->announce);
}

// Unasked, and without counters.
static void tell_leader(struct control *c)
{
	struct message m = { .type = MESSAGE_STATUS_REPLY, .status = { .version = c->updater.store.version } };
	manager_link_describe(c->link, &m.status);
	(void)text_copy(m.status.state, sizeof m.status.state, node_state_name(announcement_state(&c->announcement)));
	m.status.n_troubles = c->troubles.list.n;
	m.status.troubles = c->troubles.list.items;
	(void)manager_link_send(c->link, &m); // without a leader: it is told when one is there
}

static void tell_state(struct control *c)
{
	enum node_state state = announcement_state(&c->announcement);
	if (state == c->told_state)
		return;
	log_info("state", "from=%s to=%s announced=%u", node_state_name(c->told_state), node_state_name(state),
	         c->parts.routes->counts.n_announced);
	c->told_state = state;
	segment_speaker_set_state(c->speaker, state);
	tell_leader(c);
}

static void announce(struct control *c)
{
	if (c->updater.tables.live != NULL)
		vip_announcer_renew_all(c->announcer);
}

// ---- gateways ----

static void on_gateways(void *user)
{
	struct control *c = user;
	c->announcement.awaits_gateway = !gateway_watch_knows(c->gateways);
	c->announcement.has_no_gateway = !gateway_watch_has_one(c->gateways);
	announce(c);
	tell_state(c);
}

static void on_sessions(void *user)
{
	struct control *c = user;
	c->announcement.is_isolated = session_watch_is_isolated(c->sessions);
	tell_state(c);
}

// ---- draining ----

static void end_drain(struct control *c)
{
	uv_timer_stop(&c->drain_step);
	uv_timer_stop(&c->drain_deadline);
	control_drained_fn on_drained = c->on_drained;
	c->on_drained = NULL;
	if (on_drained != NULL)
		on_drained(c->on_drained_user);
}

static void on_drain_step(uv_timer_t *timer)
{
	struct control *c = timer->data;
	enum node_state before = announcement_state(&c->announcement);
	announcement_step(&c->announcement, vip_packets(c), now_of_clock());
	if (announcement_state(&c->announcement) != before)
		announce(c);
	tell_state(c);
	if (c->announcement.is_quiet)
		end_drain(c);
}

static void on_drain_deadline(uv_timer_t *timer)
{
	struct control *c = timer->data;
	log_warn("drain-not-quiet", "text=\"packets still arrive: routers did not send all of them elsewhere\"");
	end_drain(c);
}

// The state's drain mark of this mux came or went.
static void apply_drain_mark(struct control *c)
{
	struct object_key key = object_key_of_name(OBJECT_MUX_DRAIN, c->parts.config->node.name);
	bool is_marked = store_lookup_mark(&c->updater.store, &key) != NULL;
	announcement_on_config(&c->announcement, is_marked, vip_packets(c), now_of_clock());
	if (is_marked)
		uv_timer_start(&c->drain_step, on_drain_step, DRAIN_STEP_MS, DRAIN_STEP_MS);
	else if (!c->announcement.is_stopping)
		uv_timer_stop(&c->drain_step);
}

static void review_last_resort(struct control *c, struct mono_time now)
{
	struct announcement *a = &c->announcement;
	const enum node_state before = announcement_state(a);
	const struct segment *segments = segment_speaker_segments(c->speaker);
	const bool is_out = a->is_marked || a->is_fenced;
	announcement_set_alone(
		a, is_out && last_resort_is_due(segments, &c->updater.avoidance, &c->updater.store, a->is_last_resort), now);
	if (announcement_state(a) == before)
		return;
	if (a->is_last_resort)
		log_warn("last-resort", "text=\"the other muxes are lost, so this one serves although it is %s\"",
		         node_state_name(before));
	announce(c);
	tell_state(c);
}

// ---- the fence ----

// False: that was no change.
static bool set_fence(struct control *c, bool is_fenced, bool is_locked_out)
{
	if (c->announcement.is_fenced == is_fenced && c->announcement.is_locked_out == is_locked_out)
		return false;
	c->announcement.is_fenced = is_fenced;
	c->announcement.is_locked_out = is_locked_out;
	last_state_save_fence(c->last_state, &c->announcement); // first: whatever happens next, it stays so
	announce(c);
	tell_state(c);
	return true;
}

static void on_fence(struct control *c, bool is_fenced)
{
	if (!set_fence(c, is_fenced, is_fenced && c->announcement.is_locked_out))
		return;
	if (is_fenced)
		log_warn("fenced",
		         "announced=%u text=\"the leader did not get this mux's acknowledgement in time, or refuses the mux\"",
		         c->parts.routes->counts.n_announced);
	else
		log_info("unfenced", "announced=%u", c->parts.routes->counts.n_announced);
}

// Agents drop the packets of a mux that is no member. A source with an older state may have missed our admission.
static void obey_lockout(struct control *c)
{
	const uint64_t version = c->updater.store.version;
	if (version == 0 || c->lockout.version < version || !set_fence(c, true, true))
		return;
	log_warn("locked-out", "source=%s text=\"this mux was removed, revoked or replaced, so it announces nothing\"",
	         c->lockout.source);
}

static void on_denial(const char *source, uint64_t version, void *user)
{
	struct control *c = user;
	if (version > c->lockout.version) {
		c->lockout.version = version;
		(void)text_copy(c->lockout.source, sizeof c->lockout.source, source);
	}
	obey_lockout(c);
}

static void on_lockout(const char *source, bool is_removed, uint64_t version, void *user)
{
	on_denial(source, version, user);
}

// No leader has taken the mux since its start.
static void on_ask_muxes(uv_timer_t *timer)
{
	struct control *c = timer->data;
	struct store saved;
	if (c->updater.store.version == 0 && c->parts.dir != NULL) {
		store_init(&saved);
		long_work_begin();
		store_file_load_muxes(c->parts.dir, &saved);
		long_work_end();
		membership_socket_learn(c->membership, &saved);
		store_fini(&saved);
	}
	membership_socket_start_asking(c->membership, 0);
}

// ---- applying ----

static int on_part(struct update *part, void *user)
{
	return updater_add_part(&((struct control *)user)->updater, part);
}

static void on_parts_end(void *user)
{
	updater_drop_parts(&((struct control *)user)->updater);
}

static int on_update(struct update *u, void *user)
{
	struct control *c = user;
	manager_link_hold(c->link);
	last_state_begin_update(c->last_state);
	updater_apply(&c->updater, u);
	return 0;
}

static void on_probes(struct path_probes *paths, struct mono_time now, void *user)
{
	struct control *c = user;
	if (!c->updater.is_busy && !c->updater.is_broken) {
		source_switch_on_probes(c->source_switch);
		review_last_resort(c, now);
	}
	if (!updater_follow_probes(&c->updater, paths, c->has_leader, now))
		return;
	manager_link_hold(c->link);
	last_state_begin_update(c->last_state);
	updater_avoid(&c->updater, now);
}

static void on_alone(uv_timer_t *timer)
{
	struct control *c = timer->data;
	if (c->updater.staged.has_begun)
		return; // a leader's state is coming
	uv_timer_stop(timer);
	if (c->last_state == NULL)
		return;
	if (store_file_exists(c->parts.dir)) {
		manager_link_hold(c->link);
		updater_load(&c->updater, c->last_state);
	} else {
		log_info("last-state", "text=\"there is no saved state, so nothing is announced until a manager is reached\"");
	}
}

// The saved state is loaded only if no leader takes the mux. Managers that have lost their data must know of it before that, or they
// would replace it with their empty one.
static void name_saved_cluster(struct control *c)
{
	struct store saved;
	store_init(&saved);
	long_work_begin();
	store_file_load_cluster(c->parts.dir, &saved);
	long_work_end();
	manager_link_learn(c->link, &saved);
	store_fini(&saved);
}

static void on_slots(void *user)
{
	struct control *c = user;
	const struct slot_list *reused = &c->updater.tables.slots.reused;
	source_switch_before_change(c->source_switch, &c->updater.staged.change);
	for (uint32_t i = 0; i < reused->n; i++) {
		c->bases[reused->items[i]] = vip_counts_sum(&c->parts.workers->vips, reused->items[i]);
		telemetry_begin_vip(c->telemetry, reused->items[i]);
	}
}

// Returns true if the mux is to relay packets to members. Locators outlast their setting for a while.
static bool should_relay(const struct control *c)
{
	const struct mux_tables *live = c->updater.tables.live;
	return live != NULL && (c->updater.store.settings.has_locators || live->vias.n_locators > 0);
}

static void steer(const struct control *c, const struct tables_change *change, bool has_relay_changed)
{
	const struct cluster_settings *settings = &c->updater.store.settings;
	if (has_relay_changed || (c->relays && change->is_all))
		shared_uplink_set_relayed(c->parts.shared, settings->network_prefixes,
		                          c->relays ? settings->n_network_prefixes : 0);
	for (uint32_t i = 0; i < change->n_vips; i++)
		shared_uplink_follow_vip(c->parts.shared, &c->updater.store, &change->vips[i]);
	shared_uplink_commit(c->parts.shared, &c->updater.store, change->is_all);
	shared_uplink_take_over(c->parts.shared);
}

static void on_published(const struct tables_change *change, void *user)
{
	struct control *c = user;
	const enum node_state state = announcement_state(&c->announcement);
	if (c->updater.file != NULL) {
		last_state_load_fence(c->last_state, &c->announcement);
		manager_link_learn(c->link, &c->updater.store);
		obey_lockout(c);
	}
	membership_socket_learn(c->membership, &c->updater.store);
	const bool has_relay_changed = should_relay(c) != c->relays;
	if (has_relay_changed) {
		c->relays = !c->relays;
		vip_announcer_set_relays(c->announcer, c->relays);
	}
	steer(c, change, has_relay_changed);
	path_prober_on_hosts(c->prober, &c->updater.store, change);
	source_switch_on_config(c->source_switch);
	apply_drain_mark(c);
	if (change->is_all || has_relay_changed || announcement_state(&c->announcement) != state)
		announce(c);
	else
		vip_announcer_on_change(c->announcer, change);
	tell_state(c);
}

static void end_load(const struct control *c, int code)
{
	const struct updater *u = &c->updater;
	if (code == 0)
		log_warn("last-state-used",
		         "version=%llu vips=%u leases=%u saved_ms=%llu state=%s announced=%u text=\"no manager was reached for "
		         "%d ms\"",
		         (unsigned long long)u->store.version, u->store.vips.n, u->update.leases.n,
		         (unsigned long long)u->saved_ms, node_state_name(announcement_state(&c->announcement)),
		         c->parts.routes->counts.n_announced, CONTROL_ALONE_MS);
	else if (code != ERR_NOT_FOUND)
		log_error("last-state-not-used", "code=%s", error_code_name((enum error_code)code));
}

static void end_update(struct control *c, int code)
{
	const struct updater *u = &c->updater;
	last_state_end_update(c->last_state, code == 0);
	if (code != 0) {
		log_error("config-failed", "version=%llu error=%s", (unsigned long long)u->update.to_version,
		          error_code_name((enum error_code)code));
		return;
	}
	if (updater_has_objects(u))
		log_info("config-applied",
		         "version=%llu snapshot=%d vips=%u tables_rebuilt=%u with_history=%u announced=%u lease_version=%llu",
		         (unsigned long long)u->store.version, u->staged.is_snapshot, u->store.vips.n,
		         u->tables.live->n_rebuilt, u->tables.live->n_with_history, c->parts.routes->counts.n_announced,
		         (unsigned long long)u->lease_version);
	if (uv_is_active((uv_handle_t *)&c->alone)) { // the first one: what the file says of a fence was another process's
		last_state_save_fence(c->last_state, &c->announcement);
		uv_timer_stop(&c->alone);
	}
}

// If memory ran short, the tables stay as they are until the next update.
static void end_avoiding(struct control *c, int code)
{
	const struct updater *u = &c->updater;
	last_state_end_local_update(c->last_state);
	if (code != 0)
		log_error("stand-ins-failed", "error=%s", error_code_name((enum error_code)code));
	else if (u->tables.live->n_rebuilt > 0)
		log_info("stand-ins", "hosts_avoided=%u backends_failing=%u endpoints_unsettled=%u", u->avoidance.hosts.n,
		         avoidance_count_reports(&u->avoidance, BACKEND_FAILS), u->tables.live->n_unsettled);
}

static void end_state(struct control *c);

static void on_done(int code, void *user)
{
	struct control *c = user;
	if (c->updater.file != NULL)
		end_load(c, code);
	else if (c->updater.is_local)
		end_avoiding(c, code);
	else
		end_update(c, code);
	if (c->updater.is_stopping)
		end_state(c);
	else
		manager_link_release(c->link, code);
}

// ---- the link ----

static void on_notice(const struct message *m, void *user)
{
	struct control *c = user;
	if (m->type == MESSAGE_FENCE)
		on_fence(c, m->is_fenced);
	else if (m->type == MESSAGE_PATH_ASK)
		path_prober_on_ask(c->prober, &m->paths);
	else if (m->type == MESSAGE_EXPLAIN_REQUEST)
		explainer_on_request(c->link, c->parts.workers, c->updater.tables.live,
		                     node_state_name(announcement_state(&c->announcement)), m);
	else if (m->type == MESSAGE_CAPTURE_REQUEST)
		capture_node_on_request(c->capture, &m->capture_request);
	else if (m->type == MESSAGE_VIP_MOVE_REQUEST)
		segment_speaker_hand_over(c->speaker, &m->vip_move);
}

static void on_link_state(bool is_up, const struct error *err, void *user)
{
	struct control *c = user;
	c->has_leader = is_up;
	segment_speaker_set_leader(c->speaker, is_up);
	if (is_up) {
		log_info("subscribed", "mux=%s", c->parts.config->node.name);
		c->lockout.version = 0;
		uv_timer_stop(&c->ask_muxes);
		membership_socket_stop_asking(c->membership);
		tell_leader(c);
		path_prober_on_link_up(c->prober);
	} else {
		log_warn("unsubscribed", "text=\"%s\"", err != NULL ? err->text : "");
		membership_socket_start_asking(c->membership, ASK_MUXES_MS);
		path_prober_on_link_down(c->prober);
		capture_node_on_link_down(c->capture);
	}
}

// ---- life ----

static const struct manager_link_handler link_handler = { .on_part = on_part,
	                                                      .on_parts_end = on_parts_end,
	                                                      .on_update = on_update,
	                                                      .on_status_request = fill_status,
	                                                      .on_notice = on_notice,
	                                                      .on_lockout = on_lockout,
	                                                      .on_state = on_link_state };

static void tell(const struct message *m, void *user)
{
	(void)manager_link_send(((struct control *)user)->link, m); // without a leader it is not told
}

static int watch_load(struct control *c, struct error *err)
{
	struct telemetry_parts parts = { .workers = c->parts.workers,
		                             .slots = &c->updater.tables.slots,
		                             .store = &c->updater.store,
		                             .tables = (const struct mux_tables *const *)&c->updater.tables.live,
		                             .tell = tell,
		                             .link = &c->link,
		                             .user = c };
	if (c->parts.config->max_pps == 0)
		parts.nic = shared_uplink_nic_counts(c->parts.shared);
	if (c->parts.shared != nullptr)
		parts.macs = &shared_uplink_steering(c->parts.shared)->macs;
	return telemetry_create(c->loop, &parts, &c->telemetry) == 0 ? 0 : error_set(err, ERR_NO_MEMORY, "out of memory");
}

static int watch_hosts(struct control *c, struct error *err)
{
	const struct node_config *node = &c->parts.config->node;
	const bool is_on = c->parts.config->probes_hosts;
	const bool pings_vips = c->parts.config->probes_vips && c->parts.config->routing != ROUTING_NONE;
	const struct path_prober_parts parts = { .workers = c->parts.workers,
		                                     .updater = &c->updater,
		                                     .troubles = &c->troubles,
		                                     .name = node->name,
		                                     .has_ip4 = is_on && node_config_address(node, false) != NULL,
		                                     .has_ip6 = is_on && node_config_address(node, true) != NULL,
		                                     .mtu = node->mtu,
		                                     .routed_node = pings_vips ? node : NULL,
		                                     .are_pings_allowed = c->parts.config->names_probe_vips,
		                                     .announcement = &c->announcement,
		                                     .on_step = on_probes,
		                                     .tell = tell,
		                                     .user = c };
	return path_prober_create(c->loop, &parts, &c->prober) == 0 ? 0 : error_set(err, ERR_NO_MEMORY, "out of memory");
}

static int watch_gateways(struct control *c, struct error *err)
{
	const struct gateway_watch_parts parts = { .node = &c->parts.config->node,
		                                       .role = ROLE_MUX,
		                                       .bgp = &c->parts.config->bgp,
		                                       .routes = &c->parts.config->routes,
		                                       .sets = { &c->parts.workers->gateways, c->parts.link_gateways },
		                                       .troubles = &c->troubles,
		                                       .on_change = on_gateways,
		                                       .user = c };
	if (gateway_watch_create(c->loop, &parts, &c->gateways, err) != 0)
		return err->code;
	c->announcement.awaits_gateway = !gateway_watch_knows(c->gateways);
	return 0;
}

static int watch_sessions(struct control *c, struct error *err)
{
	const struct session_watch_parts parts = { .bgp = &c->parts.config->bgp,
		                                       .node = &c->parts.config->node,
		                                       .troubles = &c->troubles,
		                                       .on_change = on_sessions,
		                                       .user = c };
	return session_watch_create(c->loop, &parts, &c->sessions) == 0 ? 0
	                                                                : error_set(err, ERR_NO_MEMORY, "out of memory");
}

static int watch_sources(struct control *c, struct error *err)
{
	const struct source_switch_parts parts = { .node = &c->parts.config->node,
		                                       .store = &c->updater.store,
		                                       .workers = c->parts.workers,
		                                       .paths = path_prober_paths(c->prober),
		                                       .link = &c->link };
	return source_switch_create(c->loop, &parts, &c->source_switch) == 0
	           ? 0
	           : error_set(err, ERR_NO_MEMORY, "out of memory");
}

static void set_captures(struct capture_tap *const *taps, void *user)
{
	workers_set_captures(((struct control *)user)->parts.workers, taps);
}

static const char *name_port(uint16_t port, void *user)
{
	return "uplink";
}

static int tell_of_capture(const struct message *m, void *user)
{
	return manager_link_send(((struct control *)user)->link, m);
}

static int take_captures(struct control *c, struct error *err)
{
	const struct capture_node_parts parts = { .name = c->parts.config->node.name,
		                                      .n_workers = c->parts.workers->n,
		                                      .set_taps = set_captures,
		                                      .port_name = name_port,
		                                      .tell = tell_of_capture,
		                                      .user = c };
	return capture_node_create(c->loop, &parts, &c->capture) == 0 ? 0 : error_set(err, ERR_NO_MEMORY, "out of memory");
}

static int join_segment(struct control *c, struct error *err)
{
	const struct segment_speaker_parts parts = { .node = &c->parts.config->node,
		                                         .workers = c->parts.workers,
		                                         .troubles = &c->troubles,
		                                         .store = &c->updater.store,
		                                         .slots = &c->updater.tables.slots,
		                                         .overlaps = shared_uplink_overlaps(c->parts.shared),
		                                         .links = shared_uplink_pool_links(c->parts.shared) };
	return segment_speaker_create(c->loop, &parts, &c->speaker, err);
}

static int announce_vips(struct control *c, struct error *err)
{
	const struct vip_announcer_parts parts = { .config = c->parts.config,
		                                       .troubles = &c->troubles,
		                                       .routes = c->parts.routes,
		                                       .probes = path_prober_vips(c->prober),
		                                       .speaker = c->speaker,
		                                       .announcement = &c->announcement,
		                                       .gateways = c->gateways,
		                                       .store = &c->updater.store,
		                                       .tables = &c->updater.tables };
	return vip_announcer_create(c->loop, &parts, &c->announcer) == 0 ? 0
	                                                                 : error_set(err, ERR_NO_MEMORY, "out of memory");
}

static int restore_routes(void *user, struct error *err)
{
	return vip_announcer_restore(((struct control *)user)->announcer, err);
}

static void on_links_changed(void *user)
{
	announce(user);
}

static void report_addresses(void *user)
{
	const struct control *c = user;
	node_config_report_addresses(&c->parts.config->node, c->link);
}

static int watch_kernel(struct control *c, struct error *err)
{
	const struct kernel_watch_parts parts = { .tap = c->parts.config->node.tap,
		                                      .troubles = &c->troubles,
		                                      .routes = &c->parts.routes->watched,
		                                      .restore_routes = restore_routes,
		                                      .on_addresses = report_addresses,
		                                      .on_notice = gateway_watch_on_notice,
		                                      .listener = c->gateways,
		                                      .shared_uplink = c->parts.shared,
		                                      .restore_uplink = shared_uplink_restore,
		                                      .sample_uplink = shared_uplink_sample,
		                                      .review_uplink = shared_uplink_review,
		                                      .user = c };
	const char *uplink = c->parts.config->node.uplink_interface;
	shared_uplink_watch_links(c->parts.shared, on_links_changed, c);
	if (hop_watch_create(c->loop, shared_uplink_steering(c->parts.shared), uplink, &c->hops, err) != 0)
		return err->code;
	return kernel_watch_create(c->loop, &parts, &c->kernel, err);
}

static const struct store *get_whole_store(void *user)
{
	const struct control *c = user;
	return c->updater.is_busy ? NULL : &c->updater.store;
}

static int open_membership(struct control *c, struct error *err)
{
	const struct membership_socket_parts parts = { .node = &c->parts.config->node,
		                                           .is_mux = true,
		                                           .longest_pause_ms = ASK_MUXES_AGAIN_MS,
		                                           .get_store = get_whole_store,
		                                           .on_denial = on_denial,
		                                           .user = c };
	return membership_socket_create(c->loop, &parts, &c->membership, err);
}

static void take_updates(struct control *c)
{
	const struct updater_parts parts = { .workers = c->parts.workers,
		                                 .handles = c->parts.handles,
		                                 .announcer = c->announcer,
		                                 .speaker = c->speaker,
		                                 .on_slots = on_slots,
		                                 .on_published = on_published,
		                                 .on_done = on_done,
		                                 .user = c };
	updater_init(&c->updater, c->loop, &parts);
	c->updater.avoidance.avoided.own = c->parts.config->node.address.addr;
}

static void release(void *user)
{
	struct control *c = user;
	if (--c->n_open > 0)
		return;
	updater_fini(&c->updater);
	memory_free(c);
}

static int remember(struct control *c, struct error *err)
{
	const struct last_state_source from = { .store = &c->updater.store,
		                                    .snat = &c->updater.tables.snat,
		                                    .lease_version = &c->updater.lease_version,
		                                    .on_ended = release,
		                                    .user = c };
	const int code = c->parts.dir == NULL ? 0 : last_state_create(c->loop, c->parts.dir, &from, &c->last_state, err);
	c->n_open += c->last_state != NULL;
	return code;
}

static void open_handles(struct control *c)
{
	uv_timer_t *timers[] = { &c->alone, &c->ask_muxes, &c->drain_step, &c->drain_deadline };
	for (size_t i = 0; i < sizeof timers / sizeof *timers; i++) {
		uv_timer_init(c->loop, timers[i]);
		timers[i]->data = c;
		c->n_open++;
	}
	turn_meter_init(&c->turns, c->loop);
	c->turns.handle.data = c->updater.turn.data = c;
	c->n_open += 2;
}

int control_create(uv_loop_t *loop, const struct control_parts *parts, struct control **ret_control, struct error *err)
{
	struct control *c = memory_array(1, sizeof *c);
	if (c == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	c->parts = *parts;
	c->loop = loop;
	c->troubles.link = &c->link;
	uv_update_time(loop); // the start of the data plane must not count against the timeouts
	int code = watch_load(c, err);
	if (code == 0)
		code = watch_hosts(c, err);
	if (code == 0)
		code = watch_sources(c, err);
	if (code == 0)
		code = take_captures(c, err);
	if (code == 0)
		code = watch_gateways(c, err);
	if (code == 0)
		code = watch_sessions(c, err);
	if (code == 0)
		code = join_segment(c, err);
	if (code == 0)
		code = announce_vips(c, err);
	if (code == 0)
		code = watch_kernel(c, err);
	if (code == 0)
		code = open_membership(c, err);
	take_updates(c);
	open_handles(c);
	if (code == 0)
		code = remember(c, err);
	if (code == 0)
		code = node_config_subscribe(&parts->config->node, ROLE_MUX, loop, &link_handler, c,
		                             parts->dir != NULL && store_file_exists(parts->dir), &c->link, err);
	if (code != 0) {
		control_destroy(c);
		return code;
	}
	if (parts->dir != nullptr)
		manager_link_offer_saved(c->link, state_dir_path(parts->dir, STORE_FILE_NAME, (char[STATE_PATH_BYTES]){}));
	if (parts->dir != NULL)
		name_saved_cluster(c);
	uv_timer_start(&c->alone, on_alone, CONTROL_ALONE_MS, ALONE_AGAIN_MS);
	uv_timer_start(&c->ask_muxes, on_ask_muxes, ASK_MUXES_MS, 0);
	*ret_control = c;
	return 0;
}

const char *control_check_start(void *control)
{
	const struct control *c = control;
	const bool has_config = c->announcement.has_config;
	if (uv_is_active((const uv_handle_t *)&c->alone) || c->updater.file != NULL)
		return "its configuration";
	if (!has_config && c->has_leader)
		return "the leader's state";
	if (has_config && c->announcement.awaits_gateway)
		return "its gateways";
	if (has_config && vip_announcer_is_busy(c->announcer))
		return "its routes";
	return session_watch_is_starting(c->sessions) ? "its BGP sessions" : NULL;
}

void control_drain(struct control *c, uint32_t timeout_ms, control_drained_fn on_drained, void *user)
{
	announcement_stop(&c->announcement, vip_packets(c), now_of_clock());
	bool waits = timeout_ms > 0 &&
	             (c->parts.routes->counts.n_announced > 0 || c->relays || segment_speaker_needs_drain(c->speaker));
	if (!waits)
		c->announcement.is_quiet = true;
	announce(c);
	tell_state(c);
	c->on_drained = on_drained;
	c->on_drained_user = user;
	uv_timer_start(&c->drain_step, on_drain_step, waits ? DRAIN_STEP_MS : 0, DRAIN_STEP_MS);
	if (waits)
		uv_timer_start(&c->drain_deadline, on_drain_deadline, timeout_ms, 0);
}

void control_withdraw(struct control *c)
{
	c->announcement.is_withdrawn = true;
	long_work_begin(); // the kernel removes all routes in this call
	routes_fini(c->parts.routes);
	long_work_end();
	tell_state(c);
}

static void on_closed(uv_handle_t *handle)
{
	release(handle->data);
}

// When no update is under way any more.
static void end_state(struct control *c)
{
	last_state_destroy(c->last_state);
	uv_close((uv_handle_t *)&c->updater.turn, on_closed);
}

void control_destroy(struct control *c)
{
	if (c == NULL)
		return;
	manager_link_destroy(c->link);
	updater_stop(&c->updater);
	long_work_begin(); // the last save is made on this thread
	if (!c->updater.is_busy)
		end_state(c);
	long_work_end();
	membership_socket_destroy(c->membership);
	kernel_watch_destroy(c->kernel);
	hop_watch_destroy(c->hops);
	vip_announcer_destroy(c->announcer);
	segment_speaker_destroy(c->speaker);
	telemetry_destroy(c->telemetry);
	path_prober_destroy(c->prober);
	source_switch_destroy(c->source_switch);
	capture_node_destroy(c->capture);
	gateway_watch_destroy(c->gateways);
	session_watch_destroy(c->sessions);
	uv_close((uv_handle_t *)&c->turns.handle, on_closed);
	uv_close((uv_handle_t *)&c->alone, on_closed);
	uv_close((uv_handle_t *)&c->ask_muxes, on_closed);
	uv_close((uv_handle_t *)&c->drain_step, on_closed);
	uv_close((uv_handle_t *)&c->drain_deadline, on_closed);
}

struct status_filler *control_uplink_filler(struct control *c)
{
	return &c->uplink_filler;
}

struct node_troubles *control_troubles(struct control *c)
{
	return &c->troubles;
}
