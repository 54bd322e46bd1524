#include "manager/clients/cli/doctor/local_sharing.h"

#include <glob.h>
#include <limits.h>
#include <net/if.h>
#include <stdcountof.h>
#include <string.h>
#include <unistd.h>

#include "common/io/os/scoped.h"
#include "common/model/shared_names.h"
#include "common/bpf/loader/inspect.h"
#include "manager/clients/cli/doctor/hooks.h"

#define CHECK_NAME "sharing"

enum { ACTIVITY_WAIT_MS = 1500, ACTIVITY_STEP_MS = 10, ACTIVITY_PKTS_MIN = 3 };
enum { LOWER_LEVELS_MAX = 3 }; // a bridge, a VLAN and a bond

static const char *direction_name(bool is_egress)
{
	return is_egress ? "egress" : "ingress";
}

// Each of these checks returns false if it has reported something.
static bool check_tcx(const char *interface, const struct filter_slot slots[2], bool is_mux, bool is_egress,
                      struct report *r)
{
	struct tcx_list list;
	char name[PROGRAM_NAME_BYTES];
	(void)inspect_tcx(if_nametoindex(interface), is_egress, &list); // check_activity notices missing rights
	for (uint32_t i = 0; i < list.n && list.ids[i] != slots[is_mux].program_id; i++) {
		if (list.ids[i] == slots[!is_mux].program_id)
			continue;
		inspect_program_name(list.ids[i], name);
		report_add(r, CHECK_NAME, CHECK_WARN, "restart the program if it hangs, or have the other software attach last",
		           "the tcx program \"%s\" (id %u) runs first at the %s of %s, and can hide packets from the program",
		           name, list.ids[i], direction_name(is_egress), interface);
		return false;
	}
	return true;
}

static bool check_filter(const char *interface, const struct hooks *hooks, bool is_mux, bool is_egress,
                         struct report *r)
{
	const struct filter_slot *slot = &hooks->slots[is_egress][is_mux];
	if (slot->program_id == 0)
		report_add(r, CHECK_NAME, CHECK_FAIL,
		           "see the program's log: it restores its filters unless it hangs or the kernel refuses",
		           "%s lacks the program's %s filter", interface, direction_name(is_egress));
	else if (slot->has_earlier)
		report_add(r, CHECK_NAME, CHECK_WARN,
		           "have it continue with the next filter, or give it a higher priority number",
		           "another %s filter of %s runs first, and can hide packets from the program",
		           direction_name(is_egress), interface);
	else
		return check_tcx(interface, hooks->slots[is_egress], is_mux, is_egress, r);
	return false;
}

static bool check_interface(const char *interface, bool is_mux, bool has_egress, struct hooks *ret_hooks,
                            struct report *r)
{
	*ret_hooks = hooks_read(interface);
	bool is_clear = check_filter(interface, ret_hooks, is_mux, false, r);
	if (has_egress)
		is_clear &= check_filter(interface, ret_hooks, is_mux, true, r);
	if (ret_hooks->has_xdp)
		report_add(r, CHECK_NAME, CHECK_WARN, "have it return XDP_PASS for VIPs and tunnels, or remove it",
		           "an XDP program of %s runs first, and can hide packets from the program", interface);
	return is_clear && !ret_hooks->has_xdp;
}

// Watches both filters until each has seen a packet. Returns a bit for each direction in which that did not happen.
static unsigned watch_activity(int map_fd, const char *interface, uint64_t *ret_n_received)
{
	const struct activity start[2] = { inspect_activity(map_fd, interface, false),
		                               inspect_activity(map_fd, interface, true) };
	unsigned silent = 3;
	for (int ms = 0; silent != 0 && ms < ACTIVITY_WAIT_MS; ms += ACTIVITY_STEP_MS) {
		(void)usleep(ACTIVITY_STEP_MS * 1000);
		for (int is_egress = 0; is_egress < 2; is_egress++) {
			const struct activity now = inspect_activity(map_fd, interface, is_egress);
			if (now.filter_tick != start[is_egress].filter_tick)
				silent &= ~(1u << is_egress);
			if (!is_egress)
				*ret_n_received = now.link_pkts - start[0].link_pkts;
		}
	}
	return silent;
}

// Only packets prove that the filters work. `is_clear` says that no other program is known to run before the filters.
static void check_activity(const char *interface, uint32_t program_id, bool is_clear, struct report *r)
{
	uint64_t n_received = 0;
	SCOPED_FD const int map_fd = inspect_open_map(program_id, "activity");
	const unsigned silent = map_fd >= 0 ? watch_activity(map_fd, interface, &n_received) : 0;
	const char *doubt = nullptr;
	if ((silent & 1) != 0 && n_received >= ACTIVITY_PKTS_MIN) {
		report_add(r, CHECK_NAME, CHECK_FAIL, "find what takes them first: docs/guides/other-software.md",
		           "%s receives packets, but none reaches the program's filter", interface);
		return;
	}
	if (map_fd < 0)
		doubt = "only root can see whether they get packets";
	else if (silent != 0)
		doubt = (silent & 1) != 0 ? "no packet arrived during the check" : "no packet left during the check";
	if (is_clear && doubt != nullptr)
		report_add(r, CHECK_NAME, CHECK_OK, nullptr, "the program shares %s, and its filters are attached, but %s",
		           interface, doubt);
	else if (is_clear)
		report_add(r, CHECK_NAME, CHECK_OK, nullptr, "the program shares %s, and its filters are in place", interface);
}

static void check_filters(const char *uplink, bool is_mux, struct report *r)
{
	struct hooks hooks;
	const char *port = is_mux ? SHARED_MUX_PORT SHARED_PEER_SUFFIX : SHARED_AGENT_PORT SHARED_PEER_SUFFIX;
	bool is_clear = check_interface(port, is_mux, false, &hooks, r);
	if (!is_mux)
		is_clear &= check_interface(SHARED_MACHINE_PORT SHARED_PEER_SUFFIX, is_mux, true, &hooks, r);
	is_clear &= check_interface(uplink, is_mux, true, &hooks, r);
	check_activity(uplink, hooks.slots[false][is_mux].program_id, is_clear, r);
	if (hooks.has_lro)
		report_add(r, CHECK_NAME, CHECK_WARN, "turn it off with `ethtool -K INTERFACE lro off`",
		           "%s has large receive offload on, so uploads to VIPs can lose packets", uplink);
}

static void check_xdp(const char *uplink, struct report *r)
{
	if (hooks_read(uplink).has_mux_xdp)
		report_add(r, "xdp", CHECK_OK, nullptr, "the mux's XDP hook is attached to %s", uplink);
	else
		report_add(r, "xdp", CHECK_WARN,
		           "see the trouble no-xdp in `anantactl mux show` or the mux's log for the cause",
		           "%s lacks the mux's XDP hook, so its tc filter carries the packets", uplink);
}

// These drivers advertise the segmentation of IP-in-IP. But their ndo_features_check expects a UDP or GRE header before
// the inner IP header, so the kernel segments each such frame itself, whatever ethtool sets.
static const struct refusing_driver {
	const char *name;
	const char *repair;
} refusing_drivers[] = {
	{ "i40e", "turn on `uplink.xdp`, which needs no segmentation: docs/guides/xdp.md" },
	{ "iavf", "iavf has no XDP either, so give the mux another NIC if uploads matter" },
};

// Returns the row for the driver of an interface in sysfs, or of a NIC below it, or NULL.
static const struct refusing_driver *find_refusing_driver(const char *directory, int n_levels)
{
	char path[PATH_MAX];
	char target[PATH_MAX] = "";
	glob_t lower;
	text_format(path, sizeof path, "%s/device/driver", directory);
	const char *slash = readlink(path, target, sizeof target - 1) > 0 ? strrchr(target, '/') : nullptr;
	for (size_t i = 0; slash != nullptr && i < countof(refusing_drivers); i++)
		if (strcmp(slash + 1, refusing_drivers[i].name) == 0)
			return &refusing_drivers[i];
	text_format(path, sizeof path, "%s/lower_*", directory);
	if (n_levels == 0 || glob(path, 0, nullptr, &lower) != 0)
		return nullptr;
	const struct refusing_driver *found = nullptr;
	for (size_t i = 0; found == nullptr && i < lower.gl_pathc; i++)
		found = find_refusing_driver(lower.gl_pathv[i], n_levels - 1);
	globfree(&lower);
	return found;
}

// Most NICs cannot segment tunnels, and no packet is lost without that offload, so its lack is only a note.
static void note_segmentation(const struct node_config *node, struct report *r)
{
	const char *uplink = node->uplink_interface;
	char directory[PATH_MAX];
	text_format(directory, sizeof directory, "/sys/class/net/%s", uplink);
	const struct refusing_driver *driver = find_refusing_driver(directory, LOWER_LEVELS_MAX);
	if (driver != nullptr && !hooks_read(uplink).has_mux_xdp) {
		report_add(r, "offloads", CHECK_OK, driver->repair,
		           "note: %s does not segment tunnels, so uploads to VIPs cost the mux more CPU time (the driver %s "
		           "advertises it, but refuses each frame of IP-in-IP)",
		           uplink, driver->name);
		return;
	}
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		const char *offload = is_ip6 ? "tx-ipxip6-segmentation" : "tx-ipxip4-segmentation";
		if (node_config_address(node, is_ip6) == nullptr || inspect_uses_offload(uplink, offload))
			continue;
		const char *state = inspect_lacks_offload(uplink, offload) ? "it lacks" : "`ethtool -K` can turn on";
		report_add(r, "offloads", CHECK_OK, nullptr,
		           "note: %s does not segment tunnels, so uploads to VIPs cost the mux more CPU time (%s %s)", uplink,
		           state, offload);
		return;
	}
}

void check_sharing(struct machine *m, struct report *r)
{
	if (!node_config_has_filters(&m->node) || !m->is_running)
		return;
	check_filters(m->node.uplink_interface, m->program == PROGRAM_MUX, r);
	if (m->node.uplink_xdp)
		check_xdp(m->node.uplink_interface, r);
	if (m->program == PROGRAM_MUX)
		note_segmentation(&m->node, r);
}
