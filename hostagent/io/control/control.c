#include "hostagent/io/control/control.h"

#include <malloc.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "common/io/os/long_work.h"
#include "common/io/os/periodic.h"
#include "common/model/conditions/conditions.h"
#include "common/model/schema.h"
#include "common/model/stored_causes.h"
#include "hostagent/core/health/reports.h"
#include "hostagent/io/control/control_parts.h"
#include "hostagent/core/path/conntrack/closing.h"
#include "hostagent/io/flows/flow_transfer.h"
#include "hostagent/io/flows/stick_files.h"
#include "hostagent/io/loader/steered.h"

#define TEND_MS 1000 // between looks for VM interfaces that came or went
#define LINKS_MS 10 // from a change of an interface to a look: changes come in groups
#define ORDERS_MS 1 // until the worker has room for more orders
#define ASK_MUXES_MS 500 // after a start from the saved state, unless a leader has answered by then
#define ASK_MUXES_AGAIN_MS 30000 // at the longest: all hosts may be asking
#define ASK_MUXES_MEMBERS_MS 4000 // instead of both, on a host with members that has lost its leader
#define ASKED_MS 10000 // for which a mux's request for reports holds, so that they outlast its restart
#define BOOT_WAIT_MS 2500 // for a leader, before the boot state is used. The server's mux waits a little longer
#define ALONE_MS 3000 // after which the start is complete even without a configuration

// ---- Configuration ----

static const struct config_change everything = { .is_all = true };

// A snapshot for the store, of `spare` (taken) if that lacks nothing but the change. `live` has what can be shared.
static int bring_up(struct control *c, struct agent_config *spare, const struct config_change *change,
                    const struct agent_config *live, struct agent_config **ret_config, struct error *err)
{
	const char *host = c->config->node.name;
	if (spare != NULL && !change->is_all &&
	    agent_config_update(spare, &c->store, host, c->handles, change, live) == 0) {
		*ret_config = spare;
		return 0;
	}
	agent_config_destroy(spare);
	return agent_config_create(&c->store, host, c->config->max_vms, c->handles, live, ret_config, err);
}

static bool concerns_vms(const struct control *c, const struct config_change *change)
{
	return agent_config_concerns_vms(data_plane_get_config(c->dp), &c->store, c->config->node.name, change);
}

// The first configuration places the VMs near their flows, and then brings the flows to their VMs.
static void place_vms(struct control *c, struct agent_config *config)
{
	const struct agent_config *live = data_plane_get_config(c->dp);
	if (live != NULL) {
		agent_config_place(config, live, data_plane_shards(c->dp));
		return;
	}
	flow_sort_place(&c->flows->tables, config);
	if (flow_files_sort(c->flows, config))
		data_plane_use_flows(c->dp, c->flows->tables.of);
}

static bool closes_after_drain(const struct vip_config *vip)
{
	return vip != nullptr && vip->closes_after_drain;
}

// Closes the connections of the drains that the next configuration ends, while the present one still authorizes them.
static void end_drains(struct control *c, const struct agent_config *next, const struct config_change *change)
{
	const struct agent_config *live = data_plane_get_config(c->dp);
	bool may_end = change->is_all;
	for (uint32_t i = 0; i < change->n_vips; i++)
		may_end |= closes_after_drain(change->vips[i].config) ||
		           closes_after_drain(store_lookup_vip(&c->store, &change->vips[i].addr));
	if (live == nullptr || !may_end || !closing_is_due(live, next))
		return;
	for (uint32_t shard = 0; shard < data_plane_shards(c->dp); shard++) {
		struct drain_closing closing = { .next = next };
		while (!data_plane_run(c->dp, shard, closing_end_drains, &closing) || closing.at != 0)
			continue; // the watchdog deals with a worker that hangs
	}
}

// An earlier process's filters carry its cached flows until the machine's port is open. They must not deliver a
// connection that the new filters would not know, so the worker holds new packets back meanwhile.
static struct agent_config *begin_sharing(struct control *c, struct agent_config *config)
{
	data_plane_hold_uplink(c->dp, true);
	struct agent_config *none = data_plane_set_config(c->dp, config);
	long_work_begin();
	data_plane_open_machine(c->dp);
	long_work_end();
	shared_uplink_take_over(c->shared);
	data_plane_hold_uplink(c->dp, false);
	return none;
}

// The worker goes over to the spare, and what it had becomes the next one.
static int use_store(struct control *c, const struct config_change *change)
{
	struct agent_config *config;
	struct error err = { 0 };
	struct agent_config *spare = c->spare;
	// Without a spare, the last change may have failed, and the worker's snapshot then lacks more than this one.
	if (spare == NULL)
		change = &everything;
	const bool has_vms = concerns_vms(c, change);
	c->spare = NULL;
	int code = bring_up(c, spare, change, data_plane_get_config(c->dp), &config, &err);
	if (code != 0) {
		log_error("config-not-built", "version=%llu text=\"%s\"", (unsigned long long)c->store.version, err.text);
		return code;
	}
	place_vms(c, config);
	stick_files_follow(c->flows, c->dp, &c->store, change);
	end_drains(c, config, change);
	walls_add_gateways(config->walls, c->config->node.gateways, c->config->node.n_gateways);
	if (has_vms || probes_are_concerned(&c->store, c->config->node.name, change))
		code = prober_configure(c->prober, &c->store);
	if (code == 0 && (has_vms || modes_are_concerned(&c->store, change)))
		code = control_configure_modes(c);
	if (code == 0)
		code = steered_follow(c->shared, &c->store, config, change, has_vms);
	if (code == 0 && has_vms)
		code = snat_control_on_vms(&c->snat, data_plane_get_config(c->dp), config);
	if (code == 0)
		code = snat_control_on_blocks(&c->snat, data_plane_get_config(c->dp), config);
	if (code == 0)
		code = connection_log_prepare(c->config->connection_log, &c->store, config);
	if (code != 0) {
		agent_config_destroy(config);
		return code;
	}
	usage_control_follow_site(c->usage);
	struct agent_config *before = data_plane_get_config(c->dp) == NULL && c->shared != NULL
	                                  ? begin_sharing(c, config)
	                                  : data_plane_set_config(c->dp, config);
	connection_log_commit(c->config->connection_log);
	usage_control_follow_ports(c->usage);
	claim_control_on_config(&c->claims, before);
	if (before != NULL && has_vms)
		flow_transfer_follow(c->dp, before, c->handles);
	if (bring_up(c, before, change, config, &c->spare, &err) != 0)
		log_warn("config-not-twice", "text=\"%s: the next change takes longer\"", err.text);
	return 0;
}

// ---- SNAT: orders to the worker, its reports ----

static void on_orders(uv_timer_t *timer);

static void send_orders(struct control *c)
{
	if (snat_control_send_orders(&c->snat))
		uv_timer_start(&c->orders, on_orders, ORDERS_MS, 0);
}

static void on_orders(uv_timer_t *timer)
{
	send_orders(timer->data);
}

static void on_reports(uv_poll_t *poll, int status, int events)
{
	struct control *c = poll->data;
	uint64_t n_returned = c->snat.counters.snat_leases_returned;
	snat_control_on_reports(&c->snat, uv_now(c->loop));
	if (c->has_new_notices)
		control_update_modes(c);
	if (c->snat.counters.snat_leases_returned != n_returned)
		control_save(c);
}

static int send_to_leader(const struct message *m, void *user)
{
	struct control *c = user;
	return manager_link_send(c->link, m);
}

// ---- Health ----

// What cannot be sent is told after the next whole report: the link is broken.
static void tell_ejections(struct control *c)
{
	struct message m = { .type = MESSAGE_HEALTH };
	ejections_collect(&c->ejections, &m.health);
	if (m.health.n > 0 && manager_link_send(c->link, &m) != 0)
		ejections_forget(&c->ejections, false);
	health_report_fini(&m.health);
}

static int send_health(const struct message *m, void *user)
{
	struct control *c = user;
	const int code = manager_link_send(c->link, m);
	if (code == 0 && m->health.is_whole) {
		c->has_booted = false;
		ejections_forget(&c->ejections, true);
		tell_ejections(c);
	}
	return code;
}

static void on_shortage(const char *dip, const char *cause, void *user)
{
	struct control *c = user;
	if (cause != NULL)
		node_trouble_begin(&c->troubles, TROUBLE_SNAT_EXHAUSTED, dip, "%s", cause);
	else
		node_trouble_end(&c->troubles, TROUBLE_SNAT_EXHAUSTED, dip);
}

// Without memory for it, flows of a VM that is down are found by their silence, and a report is repeated.
static void order_health(struct control *c, enum snat_order_kind kind, const struct traffic_key *backend,
                         enum service_health health)
{
	const struct snat_order order = { .kind = kind,
		                              .vip = addr_handles_give(c->handles, backend->vip.bytes),
		                              .dip = addr_handles_give(c->handles, backend->dip.bytes),
		                              .first_port = backend->port,
		                              .protocol = backend->protocol,
		                              .health = (uint8_t)health };
	if (snat_order_queue_reserve(&c->snat.orders, 1) == 0)
		snat_order_queue_put(&c->snat.orders, &order);
}

static void on_word(const struct probe_endpoint *e, void *user)
{
	const struct traffic_key key = probe_endpoint_key(e);
	order_health(user, SNAT_ORDER_HEALTH, &key, e->said);
	send_orders(user);
}

static void order_report(const struct traffic_key *backend, bool serves, void *user)
{
	order_health(user, SNAT_ORDER_REPORT, backend, serves ? SERVICE_WELL : SERVICE_ILL);
}

static void on_report_due(uv_timer_t *timer)
{
	struct control *c = timer->data;
	const struct report_facts facts = { .store = &c->store,
		                                .host = c->config->node.name,
		                                .probes = prober_probes(c->prober),
		                                .ports = prober_ports(c->prober),
		                                .ejections = &c->ejections,
		                                .is_asked = uv_now(c->loop) < c->asked_until_ms,
		                                .has_booted = c->has_booted,
		                                .now = mono_from_us(uv_now(c->loop) * 1000) };
	if (reports_make(&facts, order_report, c) == 0)
		uv_timer_stop(timer);
	send_orders(c);
}

// Reports to the muxes at once, and repeats that for as long as there is something to say.
static void report_to_muxes(void *user)
{
	struct control *c = user;
	uv_timer_start(&c->mux_reports, on_report_due, 0, REPORTS_REPEAT_MS);
}

static void on_asked(bool is_urgent, void *user)
{
	struct control *c = user;
	c->asked_until_ms = uv_now(c->loop) + ASKED_MS;
	if (is_urgent || !uv_is_active((uv_handle_t *)&c->mux_reports))
		report_to_muxes(c);
}

static void tend_traffic(struct control *c)
{
	const struct ejection_facts facts = { .store = &c->store,
		                                  .host = c->config->node.name,
		                                  .probes = prober_probes(c->prober),
		                                  .now = mono_from_us(uv_now(c->loop) * 1000) };
	traffic_control_tend(&c->traffic, &c->ejections, facts);
	manager_link_report_failures(c->link, c->traffic.failures, c->traffic.n_failures);
	tell_ejections(c);
	if (c->ejections.n > 0 || !uv_is_active((uv_handle_t *)&c->mux_reports))
		report_to_muxes(c);
}

// "What becomes of this packet here?"
static void explain(struct control *c, const struct message *request)
{
	struct message reply = { .type = MESSAGE_EXPLAIN_REPLY, .request_id = request->request_id };
	struct error err = { 0 };
	if (data_plane_explain(c->dp, &request->explain, &reply.explained, &err) != 0) {
		reply.type = MESSAGE_ERROR;
		reply.error = err;
	}
	(void)manager_link_send(c->link, &reply); // a leader that has gone asks no more
}

static void on_notice(const struct message *m, void *user)
{
	struct control *c = user;
	if (m->type == MESSAGE_EXPLAIN_REQUEST)
		explain(c, m);
	if (m->type == MESSAGE_CAPTURE_REQUEST)
		capture_node_on_request(c->capture, &m->capture_request);
	if (m->type == MESSAGE_CAPTURE_REQUEST && m->capture_request.step == CAPTURE_END)
		connection_lister_cancel(&c->lister, m->capture_request.id);
	if (m->type == MESSAGE_CONNECTIONS_REQUEST)
		connection_lister_begin(&c->lister, &m->connections_request);
	if (m->type == MESSAGE_SAMPLE_REQUEST && m->sample.is_verdict) {
		ejections_on_verdict(&c->ejections, &m->sample.key,
		                     mono_from_us((uv_now(c->loop) + m->sample.ejection_s * 1000ULL) * 1000));
		report_to_muxes(c);
	} else if (m->type == MESSAGE_SAMPLE_REQUEST) {
		const struct message report = { .type = MESSAGE_SAMPLE_REPORT,
			                            .sample = traffic_control_sample(&c->traffic, &m->sample) };
		(void)manager_link_send(c->link, &report); // the leader asks again
	}
	if (m->type != MESSAGE_SNAT_REPLY)
		return;
	snat_control_on_reply(&c->snat, m, uv_now(c->loop));
	send_orders(c);
}

// ---- What time and managers bring ----

// The configuration first: the worker carries out orders with it.
static int use_changes(struct control *c, const struct config_change *change)
{
	long_work_begin(); // it may build the whole configuration, and close ports
	int code = config_change_is_empty(change) ? 0 : use_store(c, change);
	long_work_end();
	if (code != 0)
		owner_reporter_stop(&c->owner_reporter);
	else if (!config_change_is_empty(change))
		owner_reporter_on_config(&c->owner_reporter);
	if (code == 0 && concerns_vms(c, change)) // DIPs may have left
		code = snat_control_on_config(&c->snat, &c->store);
	return code;
}

static void on_tend(uv_timer_t *timer);

// A switch of a move, ahead of the managers.
static bool place_dip(const struct dip_info *dip, void *user)
{
	struct control *c = user;
	struct change put = { .key = object_key_of_addr(OBJECT_DIP, &dip->dip), .dip = *dip };
	if (store_apply(&c->store, &put) != 0 || use_changes(c, &everything) != 0)
		return false;
	send_orders(c);
	control_save(c);
	uv_timer_start(&c->tend, on_tend, 0, 0); // routes and probes
	return true;
}

// The agent has changed DIPs of its store ahead of the managers.
static void use_own_changes(struct control *c)
{
	if (use_changes(c, &everything) == 0 && move_control_on_store(c->moves) == 0)
		control_save(c);
	if (c->is_of_earlier_boot && !c->snat.is_gone)
		control_use_saved_leases(c, uv_now(c->loop) - c->snat.seen_ms);
	send_orders(c);
}

// Without a configuration there is nothing to correct.
static void on_deferred(void *user)
{
	struct control *c = user;
	if (data_plane_get_config(c->dp) == NULL)
		return;
	use_own_changes(c);
	uv_timer_start(&c->tend, on_tend, 0, 0);
}

// The configuration as it was before an attachment that cut this agent off, or with that once more.
static void tend_attachments(struct control *c)
{
	struct change changes[CUT_OFF_MAX];
	const uint32_t n = attach_guard_tend(&c->attachments, &c->store, uv_now(c->loop), changes);
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < n; i++)
		code = store_apply(&c->store, &changes[i]);
	if (n > 0)
		use_own_changes(c);
}

// Without a spare the configuration may lag behind the store, and without a leader behind the restored flows.
static void sweep_handles(struct control *c)
{
	const struct agent_config *config = data_plane_get_config(c->dp);
	const struct mono_time now = mono_from_us(uv_now(c->loop) * 1000);
	if (c->spare == NULL || !c->snat.is_up || !handle_sweeper_is_due(&c->sweeper, config, now))
		return;
	struct fastpath_vip counted[FASTPATH_VIPS];
	struct addr_ref vips[FASTPATH_VIPS];
	const struct handle_holders holders = { .store = &c->store,
		                                    .host = c->config->node.name,
		                                    .config = config,
		                                    .leases = &c->snat.leases,
		                                    .others = vips,
		                                    .n_others = data_plane_read_fastpath(c->dp, counted, FASTPATH_VIPS) };
	for (uint32_t i = 0; i < holders.n_others; i++)
		vips[i] = counted[i].vip;
	long_work_begin();
	handle_sweeper_run(&c->sweeper, &holders, now);
	data_plane_synchronize(c->dp);
	addr_handles_collect(c->handles);
	(void)malloc_trim(0);
	long_work_end();
}

static void on_tend(uv_timer_t *timer)
{
	struct control *c = timer->data;
	snat_control_tick(&c->snat, c->store.settings.snat_gone_s, uv_now(c->loop));
	send_orders(c);
	control_save_seen(c);
	tend_traffic(c);
	usage_control_poll(c->usage, c->snat.is_up);
	if (c->link != nullptr && manager_link_site_schema(c->link) >= SCHEMA_EXPLICIT)
		data_plane_pass_anywhere(c->dp);
	tend_attachments(c);
	vm_runs_tend(&c->runs);
	control_update_modes(c);
	if (c->snat.orders.n > 0) { // a VM's packets come after its leases
		uv_timer_start(timer, on_tend, ORDERS_MS, 0);
		return;
	}
	if (c->snat.is_up && attach_guard_is_busy(&c->attachments)) {
		uv_timer_start(timer, on_tend, LINKS_MS, 0);
		return;
	}
	long_work_begin(); // the kernel takes its time to open and close packet sockets
	bool is_more = data_plane_tend_ports(c->dp);
	long_work_end();
	if (is_more)
		cut_off_on_port(&c->attachments.state, mono_from_us(uv_now(c->loop) * 1000));
	direct_control_poll(&c->direct);
	control_update_prober(c, !is_more);
	control_update_alarms(c);
	sweep_handles(c);
	mac_learner_tend(&c->macs, &c->store);
	announcer_tend(&c->announcer, c->dp);
	announcer_allow_sessions(&c->announcer, !is_more);
	link_watch_drain(&c->links); // opening a port changes its interface
	if (!is_more && data_plane_get_config(c->dp) != NULL)
		c->has_served = true;
	c->tends_soon = is_more;
	uv_timer_start(timer, on_tend, is_more ? 0 : periodic_delay_ms(uv_now(c->loop), TEND_MS), 0);
}

// A VM came, went or was shut down.
static void on_links(void *user)
{
	struct control *c = user;
	if (c->tends_soon)
		return;
	c->tends_soon = true;
	uv_timer_start(&c->tend, on_tend, LINKS_MS, 0);
}

// The same of one that needs no interface of the kernel.
static void on_vm_events(uv_poll_t *poll, int status, int events)
{
	uint64_t n;
	(void)!read(data_plane_vm_events_fd(((struct control *)poll->data)->dp), &n, sizeof n);
	move_control_on_vm_events(((struct control *)poll->data)->moves);
	on_links(poll->data);
}

static int use_update(struct control *c, struct update *u, bool *ret_is_config, bool *ret_is_leases)
{
	bool is_snapshot = update_is_snapshot(u);
	struct config_change change;
	if (attach_guard_awaits_manager(&c->attachments))
		tend_attachments(c);
	int code = config_change_init(&change, &c->store, &u->changes, is_snapshot);
	if (code != 0)
		return code;
	*ret_is_config = !config_change_is_empty(&change) || change.has_standings; // else only the version went on
	const bool has_arrival = move_control_merge(c->moves, &u->changes);
	attach_guard_on_update(&c->attachments, &c->store, &u->changes, uv_now(c->loop));
	code = store_apply_update(&c->store, &u->changes, is_snapshot, u->to_version);
	c->store.cluster.position = u->position;
	const bool has_vms = concerns_vms(c, &change);
	if (code == 0 && has_vms && c->runs.deferred.n > 0) {
		change.is_all = true; // further DIPs may change
		code = vm_runs_correct_store(&c->runs);
	}
	if (code == 0)
		code = use_changes(c, &change);
	if (code == 0)
		code = snat_control_on_update(&c->snat, u, ret_is_leases);
	send_orders(c);
	if (has_vms && move_control_on_store(c->moves) != 0)
		code = ERR_NO_MEMORY;
	if (code == 0 && update_renews_leases(u))
		move_control_on_leases(c->moves);
	if (has_arrival && c->snat.is_up) // what probes found before the managers knew of it did not count
		prober_on_link(c->prober, true);
	config_change_fini(&change);
	return code;
}

static int on_update(struct update *u, void *user)
{
	struct control *c = user;
	bool is_config = false;
	bool is_leases = false;
	bool is_snapshot = update_is_snapshot(u);
	uint64_t version = u->to_version;
	long_work_begin(); // the state of a large cluster
	int code = use_update(c, u, &is_config, &is_leases);
	long_work_end();
	if (code != 0)
		return code;
	c->is_of_earlier_boot = false;
	snat_image_fini(&c->saved_leases);
	if (is_config || is_leases)
		control_save(c);
	local_socket_on_version(c->socket);
	if (!is_config)
		return 0;
	log_info("config-applied", "version=%llu snapshot=%d vips=%u dips=%u leases=%u", (unsigned long long)version,
	         is_snapshot, c->store.vips.n, c->store.dips.n, c->snat.leases.n);
	uv_timer_start(&c->tend, on_tend, 0, 0); // new VMs at once
	return 0;
}

// ---- Lockout ----

// The objects that say how to reach the cluster. All others may belong to another host by now.
static bool outlasts_lockout(enum object_kind kind)
{
	return kind == OBJECT_CLUSTER || kind == OBJECT_SETTINGS || kind == OBJECT_MANAGER || kind == OBJECT_STANDING;
}

// Gives up all DIPs, VIPs, leases and outside addresses, as if a leader had sent a snapshot without them. A source
// whose state is older than ours may have missed the host's admission.
static void on_denial(const char *source, uint64_t version, void *user)
{
	struct control *c = user;
	struct update u = { .to_version = c->store.version, .replaces_leases = true };
	struct store_cursor cursor = { 0 };
	struct change borrowed;
	int code = 0;
	if (c->store.version == 0 && version > c->early_denial.version) {
		c->early_denial.version = version;
		(void)text_copy(c->early_denial.source, sizeof c->early_denial.source, source);
	}
	if (c->is_locked_out || c->store.version == 0 || version < c->store.version)
		return;
	while (code == 0 && store_walk(&c->store, &cursor, &borrowed)) {
		struct change copy;
		if (outlasts_lockout(borrowed.key.kind) && (code = change_copy(&borrowed, &copy)) == 0)
			code = change_list_append(&u.changes, &copy);
	}
	c->is_locked_out = code == 0 && on_update(&u, c) == 0; // else the next refusal tries again
	change_list_fini(&u.changes);
	if (!c->is_locked_out)
		return;
	log_warn("locked-out", "source=%s text=\"this host was removed, revoked or replaced, so it serves no address\"",
	         source);
}

// A host that is revoked while its agent runs keeps the plain traffic of its VMs until they have left.
static void on_lockout(const char *source, bool is_removed, uint64_t version, void *user)
{
	const struct control *c = user;
	if (is_removed || !c->has_had_leader)
		on_denial(source, version, user);
	else if (c->membership != NULL) // the muxes cannot tell a revoked host from a removed one
		membership_socket_stop_asking(c->membership);
}

static int ask_muxes(struct control *c, uint32_t delay_ms, uint32_t longest_pause_ms, struct error *err)
{
	const struct membership_socket_parts parts = {
		.node = &c->config->node, .longest_pause_ms = longest_pause_ms, .on_denial = on_denial, .user = c
	};
	const int code = membership_socket_create(c->loop, &parts, &c->membership, err);
	if (code != 0)
		return code;
	membership_socket_learn(c->membership, &c->store);
	membership_socket_start_asking(c->membership, delay_ms);
	return 0;
}

// Once a host is removed, the blocks of its members can go to other networks. So it must notice that without a manager.
static void watch_for_removal(struct control *c)
{
	const struct agent_config *config = data_plane_get_config(c->dp);
	struct error err = { 0 };
	if (c->membership != NULL || config == NULL || config->n_networks == 0)
		return;
	if (ask_muxes(c, ASK_MUXES_MEMBERS_MS, ASK_MUXES_MEMBERS_MS, &err) != 0)
		log_warn("muxes-not-asked", "text=\"%s\"", err.text);
}

// ---- The saved state ----

static bool use_saved(struct control *c, const struct saved_file *file)
{
	uint64_t unseen_ms;
	if (!control_load(c, file, &unseen_ms))
		return false;
	if (vm_runs_correct_store(&c->runs) != 0 || use_store(c, &everything) != 0)
		return false;
	owner_reporter_on_config(&c->owner_reporter); // the leader may have nothing new
	control_use_saved_leases(c, unseen_ms);
	log_info("last-config-used", "version=%llu vips=%u dips=%u leases=%u earlier_boot=%d",
	         (unsigned long long)c->store.version, c->store.vips.n, c->store.dips.n, c->snat.leases.n,
	         c->is_of_earlier_boot);
	send_orders(c);
	control_save_for_boot(c); // the last process may have crashed
	return true;
}

// The boot state may be days old, so it serves only if no leader has answered by now.
static void on_boot_wait(uv_timer_t *timer)
{
	struct control *c = timer->data;
	if (c->has_had_leader || c->store.version != 0)
		return;
	long_work_begin();
	const bool is_used = use_saved(c, &c->for_boot);
	long_work_end();
	if (!is_used)
		return;
	manager_link_learn(c->link, &c->store);
	membership_socket_learn(c->membership, &c->store);
	membership_socket_start_asking(c->membership, 0);
	on_denial(c->early_denial.source, c->early_denial.version, c);
	on_deferred(c);
}

// False: there is no saved state.
static bool load_last(struct control *c)
{
	const bool is_used = use_saved(c, &c->for_restart);
	c->has_booted = !is_used || c->is_of_earlier_boot;
	if (is_used || c->store.version != 0)
		return true;
	if (!control_has_boot_state(c))
		return false;
	if (control_has_used_boot_state(c)) // its connections cannot wait
		return use_saved(c, &c->for_boot);
	c->store.cluster.position = control_read_boot_position(c); // a leader that was rolled back must not replace it
	uv_timer_start(&c->boot_wait, on_boot_wait, BOOT_WAIT_MS, 0);
	return true;
}

// ---- The link to the leader ----

static void on_link_state(bool is_up, const struct error *err, void *user)
{
	struct control *c = user;
	if (is_up) {
		log_info("subscribed", "host=%s", c->config->node.name);
		c->has_had_leader = c->announcer.has_had_leader = true;
		c->is_locked_out = false;
		membership_socket_destroy(c->membership);
		c->membership = NULL;
		node_troubles_on_link_up(&c->troubles);
		ejections_forget_verdicts(&c->ejections);
	} else {
		log_warn("unsubscribed", "text=\"%s\"", err != NULL ? err->text : "");
		watch_for_removal(c);
	}
	snat_control_on_link(&c->snat, is_up, uv_now(c->loop));
	send_orders(c);
	ejections_forget(&c->ejections, false);
	prober_on_link(c->prober, is_up);
	report_to_muxes(c);
	vm_runs_on_link(&c->runs, is_up);
	c->claims.has_leader = is_up;
	if (!is_up) {
		capture_node_on_link_down(c->capture);
		connection_lister_cancel(&c->lister, 0);
	}
	if (!is_up && c->snat.leases.n > 0)
		control_save(c); // when that was
}

// ---- Life ----

// A move may still wait for the leases that follow a change of its DIP.
static void on_subscribe(struct subscribe *subscribe, void *user)
{
	struct control *c = user;
	if (c->is_locked_out) // the store is not what its version says
		subscribe->have_version = subscribe->have_lease_version = 0;
	if (c->is_of_earlier_boot) // any leader's state replaces it, even that of a new cluster
		subscribe->cluster_id = 0;
	const bool needs_leases = c->is_of_earlier_boot || move_control_awaits_leases(c->moves);
	subscribe->lease_digest = snat_control_tell_digest(&c->snat, needs_leases ? NULL : &c->store);
}

static const struct manager_link_handler link_handler = { .on_update = on_update,
	                                                      .on_status_request = control_fill_status,
	                                                      .on_notice = on_notice,
	                                                      .on_lockout = on_lockout,
	                                                      .on_state = on_link_state,
	                                                      .on_subscribe = on_subscribe };

static void set_captures(struct capture_tap *const *taps, void *user)
{
	data_plane_set_capture(((struct control *)user)->dp, taps);
}

static const char *name_port(uint16_t port, void *user)
{
	return data_plane_port_name(((struct control *)user)->dp, port);
}

static int take_captures(struct control *c, struct error *err)
{
	const struct capture_node_parts parts = { .name = c->config->node.name,
		                                      .n_workers = data_plane_shards(c->dp),
		                                      .set_taps = set_captures,
		                                      .port_name = name_port,
		                                      .tell = send_to_leader,
		                                      .user = c };
	return capture_node_create(c->loop, &parts, &c->capture) == 0 ? 0 : error_set(err, ERR_NO_MEMORY, "out of memory");
}

static void init_lister(struct control *c)
{
	c->lister = (struct connection_lister){ .dp = c->dp, .send = send_to_leader, .user = c };
	for (uint32_t is_ip6 = 0; c->shared != NULL && is_ip6 < 2; is_ip6++)
		c->lister.hairpins[is_ip6] = shared_uplink_hairpin(c->shared, is_ip6);
	uv_timer_init(c->loop, &c->lister.timer);
	c->lister.timer.data = c;
}

static void init_owner_reporter(struct control *c)
{
	c->owner_reporter = (struct owner_reporter){
		.dp = c->dp, .store = &c->store, .host = c->config->node.name, .handles = c->handles, .link = &c->link
	};
	uv_timer_init(c->loop, &c->owner_reporter.timer);
	c->owner_reporter.timer.data = c;
}

static const char *judge_interface(const char *interface, char *buf, void *user)
{
	return data_plane_judge_interface(((const struct control *)user)->dp, interface, buf);
}

static int start_socket(struct control *c, uv_loop_t *loop, struct error *err)
{
	struct local_socket_config config = {
		.path = c->config->local_socket,
		.host = c->config->node.name,
		.store = &c->store,
		.runs = &c->runs,
		.on_status_request = control_fill_status,
		.judge_interface = judge_interface,
		.user = c,
	};
	return local_socket_create(loop, &config, &c->socket, err);
}

static int start_prober(struct control *c, uv_loop_t *loop, struct error *err)
{
	struct prober_config config = {
		.loop = loop,
		.host = c->config->node.name,
		.source = c->config->probe_address,
		.source6 = c->config->probe_address6,
		.device = c->config->node.tap,
		.send = send_health,
		.on_word = on_word,
		.on_change = report_to_muxes,
		.user = c,
	};
	return prober_create(&config, &c->prober, err);
}

static int start_moves(struct control *c, struct error *err)
{
	const struct move_control_config config = { .loop = c->loop,
		                                        .agent = c->config,
		                                        .store = &c->store,
		                                        .handles = c->handles,
		                                        .dp = c->dp,
		                                        .link = c->link,
		                                        .troubles = &c->troubles,
		                                        .place = place_dip,
		                                        .user = c };
	if (move_control_create(&config, &c->moves) != 0 || move_control_on_store(c->moves) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	return 0;
}

static int start_usage(struct control *c, struct error *err)
{
	const struct usage_control_parts parts = { .loop = c->loop,
		                                       .config = c->config,
		                                       .dir = c->dir,
		                                       .store = &c->store,
		                                       .dp = c->dp,
		                                       .filters = shared_uplink_steering(c->shared),
		                                       .link = &c->link,
		                                       .troubles = &c->troubles };
	return usage_control_create(&parts, &c->usage, err);
}

static int restore_routes(void *user, struct error *err)
{
	struct control *c = user;
	return announcer_restore(&c->announcer, c->dp, err);
}

static bool has_connections(void *user)
{
	const struct control *c = user;
	return data_plane_has_flows(c->dp);
}

static int watch_gateways(struct control *c, struct error *err)
{
	const struct gateway_watch_parts parts = { .node = &c->config->node,
		                                       .role = ROLE_AGENT,
		                                       .bgp = &c->config->bgp,
		                                       .routes = &c->config->routes,
		                                       .sets = data_plane_gateways(c->dp),
		                                       .troubles = &c->troubles };
	return gateway_watch_create(c->loop, &parts, &c->gateways, err);
}

static void report_addresses(void *user)
{
	const struct control *c = user;
	node_config_report_addresses(&c->config->node, c->link);
}

static int watch_kernel(struct control *c, struct error *err)
{
	const struct kernel_watch_parts parts = { .tap = c->config->node.tap,
		                                      .troubles = &c->troubles,
		                                      .routes =
		                                          c->announcer.netlink != NULL ? &c->announcer.routes.watched : NULL,
		                                      .restore_routes = restore_routes,
		                                      .on_addresses = report_addresses,
		                                      .on_notice = gateway_watch_on_notice,
		                                      .listener = c->gateways,
		                                      .shared_uplink = c->shared,
		                                      .restore_uplink = shared_uplink_restore,
		                                      .guard_link = shared_uplink_guard_link,
		                                      .sample_uplink = shared_uplink_sample,
		                                      .review_uplink = shared_uplink_review,
		                                      .has_connections = has_connections,
		                                      .user = c };
	return kernel_watch_create(c->loop, &parts, &c->kernel, err);
}

int control_create(uv_loop_t *loop, const struct agent_file_config *config, struct flow_files *flows,
                   struct data_plane *dp, struct shared_uplink *shared, struct addr_handles *handles,
                   struct control **ret_control, struct error *err)
{
	struct control *c = memory_array(1, sizeof *c);
	if (c == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory for the agent's control");
	*c = (struct control){ .config = config,
		                   .dir = flows->dir,
		                   .flows = flows,
		                   .dp = dp,
		                   .shared = shared,
		                   .handles = handles,
		                   .loop = loop };
	uv_update_time(loop); // the start of the data plane must not count against the timeouts
	c->began_ms = uv_now(loop);
	c->troubles.link = &c->link;
	c->traffic.dp = dp;
	c->sweeper.handles = handles;
	store_init(&c->store);
	c->runs = (struct vm_runs){
		.loop = loop, .dir = c->dir, .store = &c->store, .troubles = &c->troubles, .on_store = on_deferred, .user = c
	};
	vm_runs_load(&c->runs);
	snat_control_init(&c->snat,
	                  &(struct snat_control_config){ .host = config->node.name,
	                                                 .dp = dp,
	                                                 .handles = handles,
	                                                 .send = send_to_leader,
	                                                 .on_shortage = on_shortage,
	                                                 .on_role_notice = control_on_role_notice,
	                                                 .on_asked = on_asked,
	                                                 .user = c },
	                  uv_now(loop));
	uv_timer_init(loop, &c->tend);
	uv_timer_init(loop, &c->orders);
	uv_timer_init(loop, &c->boot_wait);
	uv_timer_init(loop, &c->mux_reports);
	c->boot_wait.data = c->mux_reports.data = c;
	c->direct = (struct direct_control){ .dp = dp, .node = &config->node, .troubles = &c->troubles };
	c->claims = (struct claim_control){ .dp = dp, .announcer = &c->announcer, .store = &c->store };
	uv_timer_init(loop, &c->claims.timer);
	init_lister(c);
	init_owner_reporter(c);
	c->tend.data = c->orders.data = c->reports.data = c->vm_events.data = c->claims.timer.data = c;
	CHECK(uv_poll_init(loop, &c->reports, data_plane_report_fd(c->dp)) == 0); // an eventfd can be polled
	uv_poll_start(&c->reports, UV_READABLE, on_reports);
	CHECK(uv_poll_init(loop, &c->vm_events, data_plane_vm_events_fd(c->dp)) == 0);
	uv_poll_start(&c->vm_events, UV_READABLE, on_vm_events);
	c->n_open_handles = 9;
	if (link_watch_open(&c->links, loop, on_links, c, err) == 0)
		c->n_open_handles++;
	else
		log_warn("links-not-watched", "text=\"%s; they are checked every second\"", err->text);
	int code = announcer_init(&c->announcer, loop, config, c->dir, &c->store, &c->troubles, err);
	if (code == 0)
		code = watch_gateways(c, err);
	if (code == 0)
		code = watch_kernel(c, err);
	if (code == 0)
		code = control_start_savers(c, err);
	if (code == 0)
		code = start_prober(c, loop, err);
	if (code == 0)
		code = take_captures(c, err);
	if (code == 0)
		code = start_usage(c, err);
	if (code == 0) {
		const bool has_work = load_last(c);
		code = node_config_subscribe(&config->node, ROLE_AGENT, loop, &link_handler, c, has_work, &c->link, err);
	}
	if (code == 0) {
		manager_link_learn(c->link, &c->store); // that was kept
		manager_link_offer_saved(c->link, state_dir_path(c->dir, STORE_FILE_NAME, (char[STATE_PATH_BYTES]){}));
		c->runs.link = c->claims.link = c->link;
		c->macs = (struct mac_learner){ .dp = dp, .link = c->link };
		c->attachments =
			(struct attach_guard){ .dp = dp, .link = c->link, .troubles = &c->troubles, .host = config->node.name };
		code = start_socket(c, loop, err);
	}
	if (code == 0)
		code = start_moves(c, err);
	if (code == 0)
		code = ask_muxes(c, ASK_MUXES_MS, ASK_MUXES_AGAIN_MS, err);
	if (code != 0) {
		control_destroy(c);
		return code;
	}
	uv_timer_start(&c->tend, on_tend, 0, 0);
	*ret_control = c;
	return 0;
}

const char *control_check_start(void *control)
{
	const struct control *c = control;
	if (data_plane_get_config(c->dp) == NULL) {
		const bool is_coming = c->snat.is_up || uv_is_active((const uv_handle_t *)&c->boot_wait);
		if (is_coming || uv_now(c->loop) - c->began_ms < ALONE_MS)
			return "its configuration";
	} else if (!c->has_served) {
		return "its ports";
	}
	return session_watch_is_starting(c->announcer.sessions) ? "its BGP sessions" : NULL;
}

static void on_handle_closed(uv_handle_t *handle)
{
	struct control *c = handle->data;
	if (--c->n_open_handles > 0)
		return;
	agent_config_destroy(c->spare);
	vm_runs_fini(&c->runs);
	modes_fini(&c->modes);
	store_fini(&c->store);
	snat_image_fini(&c->saved_leases);
	snat_control_fini(&c->snat);
	memory_free(c);
}

void control_destroy(struct control *c)
{
	if (c == NULL)
		return;
	usage_control_stop(c->usage);
	if (c->snat.is_up && c->snat.leases.n > 0)
		control_save(c); // a leader was there until now
	if (c->snat.is_up) // what is given back in this moment the next process has again
		snat_control_on_link(&c->snat, false, uv_now(c->loop));
	kernel_watch_destroy(c->kernel);
	gateway_watch_destroy(c->gateways);
	announcer_fini(&c->announcer);
	direct_control_fini(&c->direct);
	state_saver_destroy(c->for_restart.saver);
	state_saver_destroy(c->for_boot.saver);
	membership_socket_destroy(c->membership);
	manager_link_destroy(c->link);
	usage_control_destroy(c->usage);
	move_control_destroy(c->moves);
	local_socket_destroy(c->socket);
	prober_destroy(c->prober);
	c->prober = NULL;
	ejections_fini(&c->ejections);
	traffic_control_fini(&c->traffic);
	capture_node_destroy(c->capture);
	c->capture = NULL;
	connection_lister_cancel(&c->lister, 0);
	uv_close((uv_handle_t *)&c->lister.timer, on_handle_closed);
	owner_reporter_stop(&c->owner_reporter);
	uv_close((uv_handle_t *)&c->owner_reporter.timer, on_handle_closed);
	uv_close((uv_handle_t *)&c->tend, on_handle_closed);
	uv_close((uv_handle_t *)&c->boot_wait, on_handle_closed);
	uv_close((uv_handle_t *)&c->orders, on_handle_closed);
	uv_close((uv_handle_t *)&c->mux_reports, on_handle_closed);
	uv_close((uv_handle_t *)&c->claims.timer, on_handle_closed);
	uv_close((uv_handle_t *)&c->reports, on_handle_closed);
	uv_close((uv_handle_t *)&c->vm_events, on_handle_closed);
	link_watch_close(&c->links, on_handle_closed);
}

struct status_filler *control_uplink_filler(struct control *c)
{
	return &c->uplink_filler;
}

struct node_troubles *control_troubles(struct control *c)
{
	return &c->troubles;
}
