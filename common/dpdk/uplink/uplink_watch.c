#include "common/dpdk/uplink/uplink_watch.h"

#include <errno.h>
#include <rte_timer.h>
#include <sched.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/dpdk/library_log.h"
#include "common/dpdk/port_io.h"
#include "common/dpdk/uplink/own_groups.h"
#include "common/io/netlink/netlink.h"
#include "common/io/os/periodic.h"
#include "common/model/conditions/conditions.h"

SCOPED_PTR_DEFINE(struct uplink_watch *, uplink_watch_destroy)

struct uplink_watch {
	struct uplink_watch_parts parts;
	struct node_troubles *troubles; // NULL: the watch is being destroyed
	struct netlink *netlink;
	int groups_fd; // of own_groups_join
	uv_timer_t timer;
	uv_async_t asked; // the driver asks for a reset through this handle
	uv_work_t reset;
	uint32_t n_open; // of these three
	bool needs_reset;
	bool is_resetting;
	uint64_t reset_done_ms; // on the loop's clock
	int reset_code;
	struct error reset_error;
	uint64_t n_link_dropped; // at the last look; UINT64_MAX before the first
	uint64_t n_refused;
	uint64_t quiet_at_ms; // on the loop's clock, unless more is refused
};

static void release_watch(struct uplink_watch *w)
{
	if (--w->n_open > 0)
		return;
	if (w->groups_fd >= 0)
		close(w->groups_fd);
	netlink_close(w->netlink);
	memory_free(w);
}

// ---- Resets ----

static void run_reset(uv_work_t *work)
{
	struct uplink_watch *w = work->data;
	w->reset_code = dpdk_port_reset(w->parts.port, &w->reset_error);
}

static void on_reset_done(uv_work_t *work, int status)
{
	struct uplink_watch *w = work->data;
	const struct dpdk_port *port = w->parts.port;
	w->is_resetting = false;
	if (w->troubles != nullptr && w->reset_code != 0) {
		w->needs_reset = true;
		node_trouble_begin(w->troubles, TROUBLE_CARD_RESET, port->name, "%s", w->reset_error.text);
	} else if (w->troubles != nullptr && !w->needs_reset) {
		(void)own_groups_join(port, w->parts.node, w->parts.tap_mac);
		port_io_resume(port->id);
		w->reset_done_ms = uv_now(w->timer.loop);
		node_trouble_begin(w->troubles, TROUBLE_CARD_RESET, port->name, "the NIC was reset, and serves again");
	}
	release_watch(w);
}

static void reset_if_due(struct uplink_watch *w)
{
	const struct dpdk_port *port = w->parts.port;
	if (!w->needs_reset || w->is_resetting)
		return;
	if (!port_io_is_paused(port->id)) {
		port_io_pause(port->id, w->parts.rcu);
		node_trouble_begin(w->troubles, TROUBLE_CARD_RESET, port->name, "the NIC has asked for a reset");
	}
	w->needs_reset = false;
	w->is_resetting = true;
	w->n_open++;
	uv_queue_work(w->timer.loop, &w->reset, run_reset, on_reset_done);
}

static void forget_reset(struct uplink_watch *w)
{
	if (!w->needs_reset && !w->is_resetting && uv_now(w->timer.loop) - w->reset_done_ms >= UPLINK_WATCH_RESET_SHOWN_MS)
		node_trouble_end(w->troubles, TROUBLE_CARD_RESET, w->parts.port->name);
}

static void on_asked(uv_async_t *handle)
{
	struct uplink_watch *w = handle->data;
	w->needs_reset = true;
	reset_if_due(w);
}

// Runs on a thread of the driver, which must not reset the port itself.
static int on_nic_event(uint16_t port, enum rte_eth_event_type event, void *user, void *details)
{
	return uv_async_send(&((struct uplink_watch *)user)->asked);
}

// ---- Refused frames ----

// AF_XDP learns of a refused frame only from the interface's counter.
static void count_link_drops(struct uplink_watch *w)
{
	const struct dpdk_port *port = w->parts.port;
	struct netlink_link link;
	if (w->parts.frames != nullptr || port->driver != DPDK_AF_XDP ||
	    netlink_get_link(w->netlink, port->interface, &link, nullptr) != 0)
		return;
	if (link.tx_dropped > w->n_link_dropped)
		port_io_count_refused(port->id, link.tx_dropped - w->n_link_dropped);
	w->n_link_dropped = link.tx_dropped;
}

static void compare_mtus(struct uplink_watch *w)
{
	const struct dpdk_port *port = w->parts.port;
	struct netlink_link link;
	if (netlink_get_link(w->netlink, port->interface, &link, nullptr) != 0)
		return;
	const uint32_t peer_mtu = netlink_get_peer_mtu(w->netlink, &link);
	const uint32_t mtu = peer_mtu < link.mtu ? peer_mtu : link.mtu;
	if (mtu < port->mtu)
		node_trouble_begin(w->troubles, TROUBLE_MTU_TOO_SMALL, port->interface,
		                   "frames are refused: %s has an MTU of %u, and the configured mtu is %u",
		                   mtu == link.mtu ? "the interface" : "the other end of the link", mtu, port->mtu);
	else
		node_trouble_end(w->troubles, TROUBLE_MTU_TOO_SMALL, port->interface);
}

// Asks the kernel only when necessary. A netlink request waits for a lock that any program can hold, and a mux sends no
// hellos meanwhile.
static void look_at_link(struct uplink_watch *w)
{
	const struct dpdk_port *port = w->parts.port;
	if (port->driver == DPDK_DEVICE)
		return;
	count_link_drops(w);
	const uint64_t n_refused = port_io_read_counters(port->id, w->parts.frames).tx_refused;
	if (n_refused != w->n_refused)
		w->quiet_at_ms = uv_now(w->timer.loop) + UPLINK_WATCH_QUIET_MS;
	w->n_refused = n_refused;
	if (uv_now(w->timer.loop) < w->quiet_at_ms)
		compare_mtus(w);
	else
		node_trouble_end(w->troubles, TROUBLE_MTU_TOO_SMALL, port->interface);
}

// ---- Life ----

static void on_timer(uv_timer_t *timer)
{
	const struct uplink_watch *w = timer->data;
	if (w->parts.port->driver == DPDK_DEVICE && !w->is_resetting)
		(void)rte_timer_manage(); // ENA's driver asks for a reset only from a timer, which it sets on this lcore
	reset_if_due(timer->data);
	forget_reset(timer->data);
	look_at_link(timer->data);
	library_log_flush();
	periodic_schedule(timer, on_timer, UPLINK_WATCH_MS);
}

int uplink_watch_create(uv_loop_t *loop, struct uplink_watch_parts parts, struct node_troubles *troubles,
                        struct uplink_watch **ret_watch, struct error *err)
{
	SCOPED_PTR(uplink_watch_destroy) struct uplink_watch *w = memory_array(1, sizeof *w);
	if (w == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	*w = (struct uplink_watch){ .parts = parts, .troubles = troubles, .n_open = 2, .n_link_dropped = UINT64_MAX };
	w->groups_fd = own_groups_join(parts.port, parts.node, parts.tap_mac);
	uv_timer_init(loop, &w->timer);
	uv_async_init(loop, &w->asked, on_asked);
	w->timer.data = w->asked.data = w->reset.data = w;
	TRY(netlink_open(&w->netlink, err));
	if (parts.port->driver == DPDK_DEVICE &&
	    rte_eth_dev_callback_register(parts.port->id, RTE_ETH_EVENT_INTR_RESET, on_nic_event, w) != 0)
		return error_set(err, ERR_IO, "cannot listen to the events of port %s", parts.port->name);
	look_at_link(w);
	periodic_schedule(&w->timer, on_timer, UPLINK_WATCH_MS);
	*ret_watch = TAKE(w);
	return 0;
}

static void on_closed(uv_handle_t *handle)
{
	release_watch(handle->data);
}

void uplink_watch_destroy(struct uplink_watch *w)
{
	if (w == nullptr)
		return;
	while (w->parts.port->driver == DPDK_DEVICE &&
	       rte_eth_dev_callback_unregister(w->parts.port->id, RTE_ETH_EVENT_INTR_RESET, on_nic_event, w) == -EAGAIN)
		sched_yield(); // the callback is running
	w->troubles = nullptr;
	uv_close((uv_handle_t *)&w->timer, on_closed);
	uv_close((uv_handle_t *)&w->asked, on_closed);
}
