#include "manager/clients/cli/doctor/local_uplinks.h"

#include <inttypes.h>
#include <string.h>

#include "common/io/node/uplink/uplink_socket.h"
#include "common/model/conditions/conditions.h"

enum { PROOF_MS = 2000 }; // the time that the program may need beyond an ordinary answer

// Returns true for the devices that are kernel sockets, which wake a worker when a packet arrives.
static bool wakes_workers(const char *device)
{
	return strncmp(device, "net_af_", strlen("net_af_")) == 0 || strncmp(device, "net_tap", strlen("net_tap")) == 0;
}

static void report_nic(const struct machine *m, const struct uplink_status *u, struct report *r)
{
	char speed[32] = "an unknown speed";
	if (u->speed_mbps != 0)
		text_format(speed, sizeof speed, "%u Mbit/s", u->speed_mbps);
	report_add(r, "nic", CHECK_OK, nullptr,
	           "%s has the driver %s, the mode %s and %s. Frames lost: %" PRIu64 " missed, %" PRIu64
	           " dropped, %" PRIu64 " damaged, %" PRIu64 " not sent",
	           u->name, u->driver, uplink_mode_name(u->mode), speed, u->rx_missed, u->rx_dropped, u->rx_errors,
	           u->tx_errors);
	if (m->node.uplink_zero_copy && u->mode == UPLINK_AF_XDP_COPY)
		report_add(r, "nic", CHECK_WARN, "remove `uplink.zero_copy`, which only costs memory here",
		           "the driver %s has no zero copy", u->driver);
	if (u->mode == UPLINK_DPDK && !wakes_workers(m->node.uplink_device) && !m->node.uplink_busy_poll)
		report_add(r, "nic", CHECK_OK, nullptr, // a warning would change the exit code on a machine that works
		           "idle workers nap, so %s can lose a burst. If each worker has its own CPU, set `uplink.busy_poll`",
		           u->name);
	if (uplink_is_virtual_function(u->driver) && node_config_address(&m->node, true) != nullptr)
		report_add(r, "nic", CHECK_OK, nullptr,
		           "%s is a virtual function: IPv6 segment VIPs and proxy_arp need `ip link set PF vf N trust on`",
		           u->name);
}

static void report_proof(const struct uplink_status *u, bool is_ip6, struct report *r)
{
	char text[EVENT_CAUSE_BYTES];
	const bool has_failed = proof_has_failed(uplink_result(u, is_ip6));
	if (uplink_result(u, is_ip6) != PROOF_OFF)
		report_add(r, "frames", has_failed ? CHECK_WARN : CHECK_OK,
		           has_failed ? fault_rows[TROUBLE_LONG_FRAMES_LOST].repair : nullptr, "IPv%d on %s: %s",
		           is_ip6 ? 6 : 4, u->name, uplink_explain_proof(u, is_ip6, text));
}

bool check_running_uplinks(const struct machine *m, uint32_t *n_down, struct report *r)
{
	struct message reply;
	struct error err = {};
	const int code = uplink_socket_ask(m->node.tap, m->timeout_ms + PROOF_MS, &reply, &err);
	if (code != 0 && code != ERR_NOT_FOUND)
		report_add(r, "frames", CHECK_WARN, "see the program's log, and restart it if it hangs", "not checked: %s",
		           err.text);
	if (code != 0)
		return false;
	for (uint32_t i = 0; i < reply.status.n_uplinks; i++) {
		const struct uplink_status *u = &reply.status.uplinks[i];
		if (u->mode == UPLINK_DPDK && u->has_link) {
			report_add(r, "uplink", CHECK_OK, nullptr, "DPDK drives %s itself, and its link is up", u->name);
		} else if (u->mode == UPLINK_DPDK) {
			report_add(r, "uplink", CHECK_FAIL, fault_rows[TROUBLE_UPLINK_DOWN].repair, "%s has no link", u->name);
			++*n_down;
		}
		report_nic(m, u, r);
		for (int is_ip6 = 0; u->has_link && is_ip6 < 2; is_ip6++)
			report_proof(u, is_ip6, r);
	}
	message_fini(&reply);
	return true;
}
