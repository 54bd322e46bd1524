#include "mux/io/control.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/io/capture/capture_node.h"
#include "common/io/log.h"
#include "common/io/manager_link.h"
#include "common/io/node_troubles.h"
#include "common/io/store_file.h"
#include "mux/core/tables/family.h"
#include "mux/core/tables/tables_pair.h"
#include "mux/io/explainer.h"
#include "mux/io/gateway_watch.h"
#include "mux/io/last_state.h"
#include "mux/io/path_prober.h"
#include "common/bgp/session_watch.h"
#include "mux/io/source_switch.h"
#include "mux/io/status.h"
#include "mux/io/telemetry.h"

#define RETRY_ROUTES_MS 1000
#define DRAIN_STEP_MS 100

struct control {
	struct control_parts parts;
	struct manager_link *link;
	struct store store;
	struct tables_pair tables; // `live` is what the worker uses
	struct vip_sums bases[VIP_SLOTS_MAX]; // what a slot had counted before it was this VIP's
	uint64_t lease_version;
	struct last_state *last_state; // NULL: nothing is remembered
	struct telemetry *telemetry;
	struct path_prober *prober;
	struct source_switch *source_switch;
	struct capture_node *capture;
	struct gateway_watch *gateways;
	struct session_watch *sessions;
	struct announcement announcement;
	struct node_troubles troubles;
	enum mux_state told_state; // to the log, and to the leader if there was one
	control_drained_fn on_drained; // once, when it stops
	void *on_drained_user;
	uv_loop_t *loop;
	uv_timer_t retry_routes;
	uv_timer_t alone;
	uv_timer_t drain_step;
	uv_timer_t drain_deadline;
	uint32_t n_open_handles;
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

static void fill_status(struct node_status *s, void *user)
{
	const struct control *c = user;
	struct status_facts facts = { .state = announcement_state(&c->announcement),
		                          .workers = c->parts.workers,
		                          .routes = c->parts.routes,
		                          .store = &c->store,
		                          .tables = c->tables.live,
		                          .snat = &c->tables.snat,
		                          .slots = &c->tables.slots,
		                          .bases = c->bases,
		                          .saved_version = last_state_saved_version(c->last_state),
		                          .paths = path_prober_paths(c->prober) };
	status_fill(s, &facts);
	telemetry_fill(c->telemetry, s);
	node_troubles_fill(&c->troubles, s);
	session_watch_fill(c->sessions, s);
}

// Unasked, and without counters.
static void tell_leader(struct control *c)
{
	struct message m = { .type = MESSAGE_STATUS_REPLY, .status = { .version = c->store.version } };
	manager_link_describe(c->link, &m.status);
	(void)text_copy(m.status.state, sizeof m.status.state, mux_state_name(announcement_state(&c->announcement)));
	m.status.n_troubles = c->troubles.list.n;
	m.status.troubles = c->troubles.list.items;
	(void)manager_link_send(c->link, &m); // without a leader: it is told when one is there
}

static void tell_state(struct control *c)
{
	enum mux_state state = announcement_state(&c->announcement);
	if (state == c->told_state)
		return;
	log_info("state", "from=%s to=%s announced=%u", mux_state_name(c->told_state), mux_state_name(state),
	         c->parts.routes->n_announced);
	c->told_state = state;
	tell_leader(c);
}

// ---- announcing ----

static void on_retry_routes(uv_timer_t *timer);

static bool is_announced(const struct control *c, const struct mux_tables *keep, const struct vip_config *vip)
{
	return mux_state_has_routes(announcement_state(&c->announcement)) && !vip->vm.is_direct &&
	       gateway_watch_serves(c->gateways, &c->store, vip) &&
	       (keep == NULL || vip_lookup(keep, family_give_handle(c->parts.handles, &vip->vip), 0, 0) != NULL);
}

static enum vip_way way_of(const struct store *store, const struct ip_addr *vip)
{
	if (store_lookup_vip_mark(store, OBJECT_VIP_BLACKHOLE, vip) != NULL)
		return VIP_BLACKHOLED;
	return store_lookup_vip_mark(store, OBJECT_VIP_DIVERT, vip) != NULL ? VIP_DIVERTED : VIP_ROUTED;
}

// Announces the VIPs that `keep` lets through (NULL: all of the store), as the state wants it.
static void announce(struct control *c, const struct mux_tables *keep)
{
	enum mux_state state = announcement_state(&c->announcement);
	if (state == MUX_WITHDRAWN)
		return; // the tun is gone
	uint8_t protocol = state == MUX_DRAINING ? ROUTES_PROTOCOL_DRAINING : ROUTES_PROTOCOL_SERVING;
	struct error err = { 0 };
	struct routed_vip *vips = memory_array(c->store.vips.n, sizeof *vips);
	uint32_t n = 0;
	for (uint32_t i = 0; vips != NULL && i < c->store.vips.n; i++) {
		const struct vip_config *vip = store_vip(&c->store, i);
		if (is_announced(c, keep, vip))
			vips[n++] = (struct routed_vip){ .vip = vip->vip,
				                             .way = way_of(&c->store, &vip->vip),
				                             .bits = vip->vm.prefix_bits };
	}
	int code = vips == NULL ? error_set(&err, ERR_NO_MEMORY, "out of memory")
	                        : routes_set(c->parts.routes, vips, n, protocol, &err);
	memory_free(vips);
	if (code == 0)
		return;
	log_error("routes-failed", "text=\"%s\" retry_ms=%d", err.text, RETRY_ROUTES_MS);
	uv_timer_start(&c->retry_routes, on_retry_routes, RETRY_ROUTES_MS, 0);
}

static void on_retry_routes(uv_timer_t *timer)
{
	announce(timer->data, NULL);
}

// ---- gateways ----

static void on_gateways(void *user)
{
	struct control *c = user;
	c->announcement.awaits_gateway = !gateway_watch_knows(c->gateways);
	c->announcement.has_no_gateway = !gateway_watch_has_one(c->gateways);
	if (c->tables.live != NULL)
		announce(c, NULL);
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
	enum mux_state before = announcement_state(&c->announcement);
	announcement_step(&c->announcement, vip_packets(c), now_of_clock());
	if (announcement_state(&c->announcement) != before)
		announce(c, NULL);
	tell_state(c);
	if (c->announcement.is_quiet)
		end_drain(c);
}

static void on_drain_deadline(uv_timer_t *timer)
{
	struct control *c = timer->data;
	log_warn("drain-not-quiet", "text=\"packets still come: routers did not send all of them elsewhere\"");
	end_drain(c);
}

// The state's drain mark of this mux came or went.
static void apply_drain_mark(struct control *c)
{
	struct object_key key = object_key_of_name(OBJECT_MUX_DRAIN, c->parts.config->node.name);
	bool is_marked = store_lookup_mark(&c->store, &key) != NULL;
	announcement_on_config(&c->announcement, is_marked, vip_packets(c), now_of_clock());
	if (is_marked)
		uv_timer_start(&c->drain_step, on_drain_step, DRAIN_STEP_MS, DRAIN_STEP_MS);
	else if (!c->announcement.is_stopping)
		uv_timer_stop(&c->drain_step);
}

// ---- applying ----

// Of IPv4; 0: the node has none.
static be32 own_addr(const struct control *c)
{
	const struct ip_prefix *address = node_config_address(&c->parts.config->node, false);
	return address != NULL ? ip_addr_to_v4(&address->addr) : 0;
}

static void warn_of_ignored(uint32_t n_leases)
{
	if (n_leases > 0)
		log_warn("leases-ignored", "n=%u text=\"of VIPs that have no SNAT DIPs here\"", n_leases);
}

static int prepare_tables(struct control *c, const struct tables_update *u)
{
	uint32_t n_ignored;
	int code = tables_pair_prepare(&c->tables, u, &n_ignored);
	if (code != 0)
		return code;
	warn_of_ignored(n_ignored);
	for (uint32_t i = 0; i < c->tables.slots.reused.n; i++) {
		const uint32_t slot = c->tables.slots.reused.items[i];
		c->bases[slot] = vip_counts_sum(&c->parts.workers->vips, slot);
		telemetry_begin_vip(c->telemetry, slot);
	}
	return 0;
}

// Withdrawn first, then forgotten; served first, then announced.
static int apply_objects(struct control *c, const struct update *u, const struct tables_change *change)
{
	const bool is_first = c->tables.live == NULL;
	const enum mux_state state = announcement_state(&c->announcement);
	const struct tables_update update = { .store = &c->store,
		                                  .change = change,
		                                  .leases = &u->leases,
		                                  .replaces_leases = u->replaces_leases,
		                                  .own_addr = own_addr(c),
		                                  .handles = c->parts.handles };
	int code = prepare_tables(c, &update);
	if (code != 0)
		return code;
	if (!is_first && change->withdraws)
		announce(c, c->tables.live);
	(void)workers_publish(c->parts.workers, c->tables.spare);
	tables_pair_turn(&c->tables, &update);
	path_prober_on_hosts(c->prober, &c->store, change);
	source_switch_on_config(c->source_switch);
	apply_drain_mark(c);
	if (is_first || change->announces || announcement_state(&c->announcement) != state)
		announce(c, NULL);
	tell_state(c);
	return 0;
}

static int apply_leases(struct control *c, const struct lease_list *leases)
{
	warn_of_ignored(snat_maps_apply(&c->tables.snat, leases));
	if (snat_maps_should_collect(&c->tables.snat)) {
		(void)workers_publish(c->parts.workers, c->tables.live); // waits until no worker reads a retired page
		snat_maps_collect(&c->tables.snat);
	}
	return c->tables.snat.is_incomplete ? ERR_NO_MEMORY : 0;
}

static int apply_update(struct control *c, struct update *u)
{
	bool is_snapshot = update_is_snapshot(u);
	bool has_objects = is_snapshot || u->changes.n > 0 || u->replaces_leases;
	uint64_t version = u->to_version;
	struct tables_change change;
	int code = tables_change_init(&change, &c->store, &u->changes, is_snapshot);
	if (code == 0)
		code = store_apply_update(&c->store, &u->changes, is_snapshot, version);
	if (code == 0 && has_objects)
		code = apply_objects(c, u, &change);
	else if (code == 0)
		code = apply_leases(c, &u->leases);
	tables_change_fini(&change);
	if (code != 0) {
		log_error("config-failed", "version=%llu error=%s", (unsigned long long)version,
		          error_code_name((enum error_code)code));
		return code;
	}
	if (has_objects)
		log_info("config-applied",
		         "version=%llu snapshot=%d vips=%u tables_rebuilt=%u with_history=%u announced=%u lease_version=%llu",
		         (unsigned long long)version, is_snapshot, c->store.vips.n, c->tables.live->n_rebuilt,
		         c->tables.live->n_with_history, c->parts.routes->n_announced, (unsigned long long)u->lease_version);
	return 0;
}

// It may be thousands of tables.
static int on_update(struct update *u, void *user)
{
	struct control *c = user;
	uint64_t lease_version = u->lease_version;
	watchdog_page_begin_work(c->parts.watchdog);
	int code = apply_update(c, u);
	watchdog_page_end_work(c->parts.watchdog);
	if (code != 0)
		return code;
	if (uv_is_active((uv_handle_t *)&c->alone)) { // the first one: what the file says of a fence was another process's
		last_state_set_fenced(c->last_state, c->announcement.is_fenced);
		uv_timer_stop(&c->alone);
	}
	c->lease_version = lease_version;
	last_state_on_change(c->last_state);
	return 0;
}

// ---- without managers ----

static int use_last_state(struct control *c, struct snat_image *leases, bool is_fenced)
{
	struct update u = { .leases = leases->held, .lease_version = leases->version, .replaces_leases = true };
	c->announcement.is_fenced = is_fenced;
	c->lease_version = leases->version;
	watchdog_page_begin_work(c->parts.watchdog);
	const struct tables_change all = { .is_all = true, .announces = true };
	int code = apply_objects(c, &u, &all);
	watchdog_page_end_work(c->parts.watchdog);
	return code;
}

static void on_alone(uv_timer_t *timer)
{
	struct control *c = timer->data;
	struct snat_image leases;
	bool is_fenced = false;
	if (!last_state_load(c->last_state, &c->store, &leases, &is_fenced))
		return;
	manager_link_learn(c->link, &c->store);
	int code = use_last_state(c, &leases, is_fenced);
	if (code == 0) {
		log_warn("last-state-used",
		         "version=%llu vips=%u leases=%u saved_ms=%llu state=%s announced=%u text=\"no manager was reached for "
		         "%d ms\"",
		         (unsigned long long)c->store.version, c->store.vips.n, leases.held.n,
		         (unsigned long long)leases.clock_ms, mux_state_name(announcement_state(&c->announcement)),
		         c->parts.routes->n_announced, CONTROL_ALONE_MS);
	} else {
		log_error("last-state-not-used", "code=%s", error_code_name((enum error_code)code));
		store_fini(&c->store);
	}
	snat_image_fini(&leases);
}

// ---- the fence ----

static void set_fence(struct control *c, bool is_fenced)
{
	if (c->announcement.is_fenced == is_fenced)
		return;
	c->announcement.is_fenced = is_fenced;
	last_state_set_fenced(c->last_state, is_fenced); // first: whatever happens next, it stays so
	if (c->tables.live != NULL)
		announce(c, NULL);
	tell_state(c);
	if (is_fenced)
		log_warn("fenced", "announced=%u text=\"the leader did not get this mux's acknowledgement in time\"",
		         c->parts.routes->n_announced);
	else
		log_info("unfenced", "announced=%u", c->parts.routes->n_announced);
}

static void on_notice(const struct message *m, void *user)
{
	struct control *c = user;
	if (m->type == MESSAGE_FENCE)
		set_fence(c, m->is_fenced);
	else if (m->type == MESSAGE_PATH_ASK)
		path_prober_on_ask(c->prober, &m->paths);
	else if (m->type == MESSAGE_EXPLAIN_REQUEST)
		explainer_on_request(c->link, c->parts.workers, c->tables.live,
		                     mux_state_name(announcement_state(&c->announcement)), m);
	else if (m->type == MESSAGE_CAPTURE_REQUEST)
		capture_node_on_request(c->capture, &m->capture_request);
}

static void on_link_state(bool is_up, const struct error *err, void *user)
{
	struct control *c = user;
	if (is_up) {
		log_info("subscribed", "mux=%s", c->parts.config->node.name);
		tell_leader(c);
	} else {
		log_warn("unsubscribed", "text=\"%s\"", err != NULL ? err->text : "");
		path_prober_on_link_down(c->prober);
		capture_node_on_link_down(c->capture);
	}
}

// ---- life ----

static const struct manager_link_handler link_handler = {
	.on_update = on_update, .on_status_request = fill_status, .on_notice = on_notice, .on_state = on_link_state
};

static void tell(const struct message *m, void *user)
{
	(void)manager_link_send(((struct control *)user)->link, m); // without a leader it is not told
}

static int watch_load(struct control *c, struct error *err)
{
	struct telemetry_parts parts = { .workers = c->parts.workers,
		                             .slots = &c->tables.slots,
		                             .tables = (const struct mux_tables *const *)&c->tables.live,
		                             .tell = tell,
		                             .user = c };
	return telemetry_create(c->loop, &parts, &c->telemetry) == 0 ? 0 : error_set(err, ERR_NO_MEMORY, "out of memory");
}

static int watch_hosts(struct control *c, struct error *err)
{
	const struct node_config *node = &c->parts.config->node;
	const bool is_on = c->parts.config->probes_hosts;
	const struct path_prober_parts parts = { .workers = c->parts.workers,
		                                     .has_ip4 = is_on && node_config_address(node, false) != NULL,
		                                     .has_ip6 = is_on && node_config_address(node, true) != NULL,
		                                     .mtu = node->mtu,
		                                     .tell = tell,
		                                     .user = c };
	return path_prober_create(c->loop, &parts, &c->prober) == 0 ? 0 : error_set(err, ERR_NO_MEMORY, "out of memory");
}

static int watch_gateways(struct control *c, struct error *err)
{
	const struct gateway_watch_parts parts = { .node = &c->parts.config->node,
		                                       .workers = c->parts.workers,
		                                       .troubles = &c->troubles,
		                                       .on_change = on_gateways,
		                                       .user = c };
	if (gateway_watch_create(c->loop, &parts, &c->gateways) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	c->announcement.awaits_gateway = !gateway_watch_knows(c->gateways);
	return 0;
}

static int watch_sessions(struct control *c, struct error *err)
{
	const struct session_watch_parts parts = {
		.bgp = &c->parts.config->bgp, .troubles = &c->troubles, .on_change = on_sessions, .user = c
	};
	return session_watch_create(c->loop, &parts, &c->sessions) == 0 ? 0
	                                                                : error_set(err, ERR_NO_MEMORY, "out of memory");
}

static int watch_sources(struct control *c, struct error *err)
{
	const struct source_switch_parts parts = {
		.node = &c->parts.config->node, .store = &c->store, .workers = c->parts.workers, .link = &c->link
	};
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

static int remember(struct control *c, struct error *err)
{
	struct last_state_source from = { .store = &c->store, .snat = &c->tables.snat, .lease_version = &c->lease_version };
	return c->parts.dir == NULL ? 0 : last_state_create(c->loop, c->parts.dir, &from, &c->last_state, err);
}

int control_create(uv_loop_t *loop, const struct control_parts *parts, struct control **ret_control, struct error *err)
{
	struct control *c = memory_array(1, sizeof *c);
	if (c == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	c->parts = *parts;
	c->loop = loop;
	c->troubles.link = &c->link;
	store_init(&c->store);
	tables_pair_init(&c->tables);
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
		code = remember(c, err);
	if (code == 0)
		code = node_config_subscribe(&parts->config->node, ROLE_MUX, loop, &link_handler, c,
		                             parts->dir != NULL && store_file_exists(parts->dir), &c->link, err);
	if (code != 0) {
		telemetry_destroy(c->telemetry);
		path_prober_destroy(c->prober);
		source_switch_destroy(c->source_switch);
		capture_node_destroy(c->capture);
		gateway_watch_destroy(c->gateways);
		session_watch_destroy(c->sessions);
		last_state_destroy(c->last_state);
		store_fini(&c->store);
		memory_free(c);
		return code;
	}
	uv_timer_t *timers[] = { &c->retry_routes, &c->alone, &c->drain_step, &c->drain_deadline };
	for (size_t i = 0; i < sizeof timers / sizeof *timers; i++) {
		uv_timer_init(c->loop, timers[i]);
		timers[i]->data = c;
		c->n_open_handles++;
	}
	uv_timer_start(&c->alone, on_alone, CONTROL_ALONE_MS, 0);
	*ret_control = c;
	return 0;
}

void control_drain(struct control *c, uint32_t timeout_ms, control_drained_fn on_drained, void *user)
{
	announcement_stop(&c->announcement, vip_packets(c), now_of_clock());
	bool waits = timeout_ms > 0 && c->parts.routes->n_announced > 0;
	if (!waits)
		c->announcement.is_quiet = true;
	if (c->tables.live != NULL)
		announce(c, NULL);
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
	routes_fini(c->parts.routes);
	tell_state(c);
}

static void on_closed(uv_handle_t *handle)
{
	struct control *c = handle->data;
	if (--c->n_open_handles > 0)
		return;
	(void)workers_publish(c->parts.workers, NULL);
	tables_pair_fini(&c->tables);
	store_fini(&c->store);
	memory_free(c);
}

void control_destroy(struct control *c)
{
	if (c == NULL)
		return;
	manager_link_destroy(c->link);
	last_state_destroy(c->last_state);
	telemetry_destroy(c->telemetry);
	path_prober_destroy(c->prober);
	source_switch_destroy(c->source_switch);
	capture_node_destroy(c->capture);
	gateway_watch_destroy(c->gateways);
	session_watch_destroy(c->sessions);
	uv_close((uv_handle_t *)&c->retry_routes, on_closed);
	uv_close((uv_handle_t *)&c->alone, on_closed);
	uv_close((uv_handle_t *)&c->drain_step, on_closed);
	uv_close((uv_handle_t *)&c->drain_deadline, on_closed);
}
