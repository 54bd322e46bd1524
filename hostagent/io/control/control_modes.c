// Connects core/health/modes.h to the probes, the log and the workers.
#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/bpf/loader/shared_uplink.h"
#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "common/model/conditions/conditions.h"
#include "common/model/value_text.h"
#include "hostagent/io/control/control_parts.h"

static struct mono_time now_of_loop(const struct control *c)
{
	uv_update_time(c->loop); // building a configuration may have taken long
	return mono_from_us(uv_now(c->loop) * 1000);
}

static struct probe_endpoint endpoint_of(const struct mode_entry *e)
{
	struct probe_endpoint endpoint = { .dip = e->dip,
		                               .port = e->subject.port,
		                               .instance_port = e->instance_port,
		                               .protocol = (uint8_t)e->subject.protocol };
	memcpy(endpoint.vip.bytes, e->subject.vip.bytes, sizeof endpoint.vip.bytes);
	return endpoint;
}

static bool is_unhealthy(const struct mode_entry *e, void *user)
{
	const struct control *c = user;
	const struct probe_endpoint endpoint = endpoint_of(e);
	const struct traffic_key key = probe_endpoint_key(&endpoint);
	return probes_find_verdict(prober_probes(c->prober), &endpoint) == PROBE_UNHEALTHY ||
	       ejections_is_out(&c->ejections, &key);
}

static void log_mode(const struct mode_entry *e, enum backend_mode before, void *user)
{
	static const char *const names[] = { [MODE_ACTIVE] = "active",
		                                 [MODE_FAILED] = "failed",
		                                 [MODE_STANDBY] = "standby",
		                                 [MODE_CLOSING] = "closing",
		                                 [MODE_FENCED] = "fenced" };
	if (e->state.mode == MODE_UNKNOWN || (before == MODE_UNKNOWN && e->state.mode == MODE_ACTIVE))
		return;
	const struct probe_endpoint endpoint = endpoint_of(e);
	log_info("backend-mode", "endpoint=%s/%s dip=%s mode=%s unhealthy=%d",
	         IP_ENDPOINT_TEXT(&endpoint.vip, endpoint.port), protocol_name(endpoint.protocol),
	         e->instance_port != 0 ? IP_ENDPOINT_TEXT(&e->dip, e->instance_port) : IP_ADDR_TEXT(&e->dip),
	         names[e->state.mode], is_unhealthy(e, user));
}

// Gives the machine the VIPs with `assign_address` that it serves, and takes the others away.
static void assign_addresses(struct control *c)
{
	const struct mono_time now = now_of_loop(c);
	SCOPED_MEMORY struct assigned_address *list = memory_array(c->modes.n, sizeof *list);
	struct error err = {};
	uint32_t n = 0;
	if (list == nullptr)
		return;
	for (const struct mode_entry *e = c->modes.items; e < c->modes.items + c->modes.n; e++) {
		const enum address_need need = modes_address_need(e, now);
		if (need != ADDRESS_UNWANTED)
			list[n++] = (struct assigned_address){ endpoint_of(e).vip, need == ADDRESS_WANTED };
	}
	if (shared_uplink_assign(c->shared, list, n, &err) != 0)
		node_trouble_begin(&c->troubles, TROUBLE_NETWORK_BROKEN, "assign_address", "%s", err.text);
	else
		node_trouble_end(&c->troubles, TROUBLE_NETWORK_BROKEN, "assign_address");
}

// If memory is short, the next call tries again.
void control_update_modes(struct control *c)
{
	struct passive_table table;
	c->has_new_notices = false;
	if (!c->has_served)
		c->modes.started = now_of_loop(c);
	modes_evaluate(&c->modes, &(struct modes_handler){ is_unhealthy, log_mode, c }, now_of_loop(c));
	if (c->has_served)
		assign_addresses(c);
	if (!c->modes.has_changed || modes_make_table(&c->modes, c->handles, &table) != 0)
		return;
	c->modes.has_changed = false;
	data_plane_set_passive(c->dp, table);
}

int control_configure_modes(struct control *c)
{
	const int code = modes_configure(&c->modes, &c->store, c->config->node.name, now_of_loop(c));
	control_update_modes(c);
	return code;
}

void control_on_role_notice(const struct heard_notice *heard, void *user)
{
	struct control *c = user;
	const struct mono_time now = now_of_loop(c);
	if (!notice_stamps_advance(&c->notice_stamps, heard, clock_us(CLOCK_REALTIME), now)) {
		c->n_stale_notices++;
		return;
	}
	modes_on_notice(&c->modes, heard, now);
	c->has_new_notices = true;
}
