#include "hostagent/io/direct_control.h"

#include "common/base/memory.h"
#include "common/io/os/clock.h"
#include "common/io/os/long_work.h"
#include "common/model/conditions/conditions.h"
#include "common/model/value_text.h"

#define FRAMES_PER_POLL 1024

static void report_unannounced(struct direct_control *d, const struct agent_config *c)
{
	const struct direct_means *means = data_plane_direct_means(d->dp);
	for (const struct agent_whole *w = c->wholes.slots; w <= c->wholes.slots + c->wholes.mask; w++) {
		const enum direct_method method = whole_direct_method(w, c->handles, means);
		if (method != DIRECT_LACKS_BGP && method != DIRECT_OFF_LINK)
			continue;
		struct ip_addr vip;
		addr_handles_expand(c->handles, w->vip, vip.bytes);
		const char *no_route = w->announce == ANNOUNCE_SEGMENT ? "asks for the segment" : "the agent has no \"bgp\"";
		const char *no_arp = method == DIRECT_OFF_LINK ? "; ARP and ND need an address in the host's subnet" : "";
		node_trouble_begin(d->troubles, TROUBLE_NOT_ANNOUNCED, "bgp", "VIP %s has vm.direct, and %s%s",
		                   IP_ADDR_TEXT(&vip), no_route, no_arp);
		return;
	}
	node_trouble_end(d->troubles, TROUBLE_NOT_ANNOUNCED, "bgp");
}

static void leave_groups(struct direct_control *d)
{
	if (d->groups != nullptr)
		node_groups_fini(d->groups);
	memory_free(d->groups);
	d->groups = nullptr;
}

// It joins before it leaves, so the switch keeps the groups that are still needed. False: one is missing.
static bool join_groups(struct direct_control *d)
{
	struct node_groups *groups = memory_array(1, sizeof *groups);
	if (groups == nullptr)
		return false;
	bool has_all = true;
	long_work_begin(); // a join waits for the kernel's routing lock
	node_groups_init(groups, d->node->uplink_is_shared ? d->node->uplink_interface : d->node->tap);
	for (uint32_t i = 0; i < d->vips.n; i++)
		if (!ip_addr_is_v4(&d->vips.items[i].addr))
			has_all &= node_groups_join(groups, i, &d->vips.items[i].addr);
	leave_groups(d);
	long_work_end();
	d->groups = groups;
	return has_all;
}

static void update_groups(struct direct_control *d)
{
	if (d->joined == d->vips.generation)
		return;
	if (join_groups(d)) {
		d->joined = d->vips.generation;
		node_trouble_end(d->troubles, TROUBLE_MLD_FAILED, "vips");
	} else {
		node_trouble_begin(d->troubles, TROUBLE_MLD_FAILED, "vips",
		                   "the direct IPv6 VIPs need more than %d multicast groups, or the kernel refuses one",
		                   NODE_GROUPS_MAX);
	}
}

void direct_control_poll(struct direct_control *d)
{
	const struct agent_config *c = data_plane_get_config(d->dp);
	if (c == nullptr)
		return;
	report_unannounced(d, c);
	const struct mono_time now = mono_from_us(clock_us(CLOCK_BOOTTIME)); // the workers' clock
	bool port_is_open[AGENT_PORTS_MAX] = {};
	for (uint16_t port = 0; c->wholes.n > 0 && port < c->n_ports; port++)
		port_is_open[port] = data_plane_port_state(d->dp, port) == VM_PORT_OPEN;
	if (direct_vips_update(&d->vips, c, data_plane_direct_means(d->dp), port_is_open, now) != 0)
		return; // the next poll tries again
	struct direct_frame frames[FRAMES_PER_POLL];
	const uint32_t n = direct_vips_take_due(&d->vips, now, frames, FRAMES_PER_POLL);
	if (n > 0)
		data_plane_send_direct(d->dp, frames, n);
	update_groups(d);
}

void direct_control_fini(struct direct_control *d)
{
	leave_groups(d);
	direct_vips_fini(&d->vips);
}

void direct_control_fill(const struct direct_control *d, struct node_status *status)
{
	const struct agent_config *c = data_plane_get_config(d->dp);
	const struct ip_addr *vip = &status->arrivals_of;
	if (c == nullptr || ip_addr_is_unspecified(vip))
		return;
	const bool is_ip6 = !ip_addr_is_v4(vip);
	const uint8_t *bytes = is_ip6 ? vip->bytes : vip->bytes + IP6_ADDR_BYTES - sizeof(be32);
	const struct agent_whole *w = whole_map_find_vip(&c->wholes, c->handles, bytes, is_ip6);
	if (w == nullptr)
		return;
	const enum direct_method method = whole_direct_method(w, c->handles, data_plane_direct_means(d->dp));
	status->arrivals.vip = *vip;
	status->arrivals.is_on_segment = method == DIRECT_ON_SEGMENT || method == DIRECT_OFF_LINK;
	status->arrivals.is_held = direct_vips_lookup(&d->vips, vip) != nullptr;
}
