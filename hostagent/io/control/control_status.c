// Collects the agent's status: its DIPs, their use of SNAT, and the counters.
#include <stdlib.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/model/counters/counter_info.h"
#include "common/model/node_state.h"
#include "hostagent/io/control/control_parts.h"
#include "hostagent/io/walls_status.h"

#define X(name, type, help) 0,
constexpr uint32_t COUNTER_ROWS = sizeof((char[]){ AGENT_COUNTERS(X) });
#undef X

static void fill_dips(const struct control *c, const struct agent_config *config, struct node_status *status)
{
	status->dips = memory_array(config->n_dips, sizeof *status->dips);
	if (status->dips == nullptr)
		return;
	for (uint32_t i = 0; i < config->n_dips; i++) {
		struct dip_status *d = &status->dips[status->n_dips++];
		d->dip = config->dips[i].dip;
		d->flows = data_plane_dip_flows(c->dp, addr_handles_give(c->handles, d->dip.bytes)); // it has its handle
		text_copy(d->state, sizeof d->state, control_dip_state(c, &config->dips[i]));
	}
}

static int compare_dips(const void *a, const void *b)
{
	return ip_addr_compare(&((const struct dip_status *)a)->dip, &((const struct dip_status *)b)->dip);
}

static void fill_dip_snat(struct dip_snat *d, const struct snat_dip_status *s, uint32_t n_held)
{
	*d = (struct dip_snat){
		.leased_ports = s->leased_ports,
		.used_ports = s->used_ports,
		.flows = s->flows,
		.held_packets = n_held,
		.refused = s->refused,
		.n_busiest = s->n_busiest < SNAT_BUSIEST ? s->n_busiest : SNAT_BUSIEST,
	};
	for (uint32_t i = 0; i < d->n_busiest; i++)
		d->busiest[i] = (struct snat_destination){ .addr = s->busiest[i].remote,
			                                       .port = be16_to(s->busiest[i].remote_port),
			                                       .protocol = s->busiest[i].protocol,
			                                       .n_ports = s->busiest[i].n_ports };
}

// Call it after fill_dips: the DIPs are in the order of their addresses. A query about one VIP with snat.as_is gets the
// use of that VIP alone.
static void fill_snat(const struct control *c, struct node_status *status)
{
	const struct traffic_ask *ask = status->traffic_ask;
	const struct vip_config *vip =
		ask != nullptr && ask->n_vips == 1 ? store_lookup_vip(&c->store, ask->vips) : nullptr;
	const struct addr_ref source =
		vip != nullptr && vip->snat.as_is ? addr_handles_give(c->handles, vip->vip.bytes) : ADDR_REF_NONE;
	for (uint32_t slot = 0; slot < data_plane_snat_slots(c->dp); slot++) {
		struct snat_dip_status s;
		uint32_t n_held;
		if (!data_plane_read_snat(c->dp, (uint16_t)slot, &s, &n_held) || !addr_ref_equal(s.source, source))
			continue;
		struct dip_status key = {};
		addr_handles_expand(c->handles, s.dip, key.dip.bytes);
		struct dip_status *d = bsearch(&key, status->dips, status->n_dips, sizeof key, compare_dips);
		if (d != nullptr)
			fill_dip_snat(&d->snat, &s, n_held);
	}
}

// What came straight to each VIP of this host.
static void fill_direct(const struct control *c, struct node_status *status)
{
	static struct fastpath_vip vips[FASTPATH_VIPS];
	uint32_t n = data_plane_read_fastpath(c->dp, vips, FASTPATH_VIPS);
	for (uint32_t i = 0; i < n; i++) {
		char text[IP_ADDR_TEXT_BYTES];
		struct ip_addr vip;
		if (addr_ref_is_none(vips[i].vip)) // those that found no place of their own
			continue;
		addr_handles_expand(c->handles, vips[i].vip, vip.bytes);
		ip_addr_format(&vip, text);
		status->counters[status->n_counters++] = counter_of_agent(AGENT_direct_packets, text, vips[i].packets);
		status->counters[status->n_counters++] = counter_of_agent(AGENT_direct_bytes, text, vips[i].bytes);
	}
}

static void fill_counters(const struct control *c, struct node_status *status)
{
	// Beside the data plane's counters and those of fill_direct, a row of the table gives at most one counter.
	const uint32_t n_of_data_plane = data_plane_read_counters(c->dp, nullptr, 0);
	status->counters = memory_array(n_of_data_plane + COUNTER_ROWS + 2 * FASTPATH_VIPS, sizeof *status->counters);
	if (status->counters == nullptr)
		return;
	uint32_t n = data_plane_read_counters(c->dp, status->counters, n_of_data_plane);
	CHECK(n == n_of_data_plane); // only this thread adds ports
	snat_control_read_counters(&c->snat, status->counters + n);
	n += SNAT_CONTROL_N_COUNTERS;
	move_control_read_counters(c->moves, status->counters + n);
	n += MOVE_N_COUNTERS;
	prober_read_counters(c->prober, status->counters + n);
	n += PROBER_N_COUNTERS;
	n += connection_log_read_counters(c->config->connection_log, status->counters + n);
	status->counters[n++] = counter_of_agent(AGENT_changes_deferred, "", c->runs.deferred.n);
	status->counters[n++] = counter_of_agent(AGENT_hosts_known, "", c->store.hosts.n);
	status->counters[n++] = counter_of_agent(AGENT_state_unsaved, "", state_saver_is_behind(c->for_restart.saver));
	const bool lacks_boot_state = c->for_boot.saver != nullptr && state_saver_is_behind(c->for_boot.saver);
	status->counters[n++] = counter_of_agent(AGENT_boot_state_unsaved, "", lacks_boot_state);
	status->counters[n++] = counter_of_agent(AGENT_kernel_repairs, "", kernel_watch_repairs(c->kernel));
	status->counters[n++] = counter_of_agent(AGENT_role_notices_stale, "", c->n_stale_notices);
	status->counters[n++] = counter_of_agent(AGENT_vms_displaced, "", announcer_count_displaced(&c->announcer, c->dp));
	status->n_counters = n;
	fill_direct(c, status);
}

static void fill_brief_counters(const struct control *c, struct node_status *status)
{
	const uint32_t n_displaced = announcer_count_displaced(&c->announcer, c->dp);
	status->counters = memory_array(1, sizeof *status->counters);
	if (status->counters != nullptr)
		status->counters[status->n_counters++] = counter_of_agent(AGENT_vms_displaced, "", n_displaced);
}

void control_fill_status(struct node_status *status, void *user)
{
	const struct control *c = user;
	const struct agent_config *config = data_plane_get_config(c->dp);
	if (status->interface[0] != '\0' &&
	    data_plane_judge_interface(c->dp, status->interface, status->refusal) == nullptr)
		status->refusal[0] = '\0';
	status->role = ROLE_AGENT;
	status->version = c->store.version;
	text_copy(status->name, sizeof status->name, c->config->node.name);
	text_copy(status->program_version, sizeof status->program_version, ANANTA_VERSION);
	text_copy(status->state, sizeof status->state, node_state_name(config != nullptr ? NODE_READY : NODE_NO_CONFIG));
	if (config != nullptr && status->detail != DETAIL_BRIEF) {
		fill_dips(c, config, status);
		fill_snat(c, status);
		walls_status_fill(c->dp, config, status);
	}
	if (status->detail != DETAIL_BRIEF) {
		fill_counters(c, status);
		move_control_fill(c->moves, status);
	} else {
		fill_brief_counters(c, status);
	}
	if (status->live.is_known)
		prober_report_live(c->prober, &status->live);
	direct_control_fill(&c->direct, status);
	traffic_control_fill(&c->traffic, status);
	usage_control_fill(c->usage, status);
	status_filler_run(&c->uplink_filler, status);
	node_troubles_fill(&c->troubles, status);
	announcer_fill(&c->announcer, status);
	gateway_watch_fill(c->gateways, status);
}
