// The VM ports of the host: opening, noticing that an interface has vanished, closing. Control thread only.
//
//            set_wanted                    interface is there
//   UNUSED -------------> MISSING <------------------------------> OPEN
//      ^                     |  ^   the interface has vanished       |
//      |                     v  |   or is another one by now         |
//      |                   FAILED (the driver refused; tried again)  |
//      +-------------- wanted no more ------------------------------+
//
// REFUSED is as FAILED, for interfaces that are the host's own (hostagent/core/config/port_guard.h).
// A port is open when the program has its device; the VM may come to that later (VM_PORT_DOWN until then).
// A port is closed in two steps, because the worker must let go of it in between: vm_ports_mark_* says which are to close,
// the caller publishes a view without them, vm_ports_close_marked closes.
#pragma once

#include "common/dpdk/poller.h"
#include "common/dpdk/packet_filter.h"
#include "common/dpdk/packet_port.h"
#include "common/dpdk/vhost_port.h"
#include "common/io/netlink/netlink.h"
#include "hostagent/core/config/port_guard.h"
#include "hostagent/dpdk/data_plane.h"
#include "hostagent/dpdk/view.h"

#define VM_STARTING_MS 1000 // a port tries to connect at once, and again after a second

struct vm_port {
	enum vm_port_state state;
	bool is_down; // open, and the VM does not listen: its interface has no carrier
	bool is_starting; // as is_down, but it has been open for less than VM_STARTING_MS: a VM that runs may be found yet
	bool wants_filter; // the filters may carry this VM's packets
	bool is_closing; // open still, but in no view from now on
	uint8_t shard;
	char interface[INTERFACE_BYTES];
	struct mono_time opened;
	const char *trouble; // why it is not open, or nobody listens, in words; NULL: not known, or nothing
	char refusal[CAUSE_BYTES]; // of VM_PORT_REFUSED and VM_PORT_FAILED, which `trouble` is then
	struct frame_port *port; // while it is open
};

struct vm_ports {
	uint16_t n;
	uint32_t n_shards;
	struct dpdk_poller *pollers[AGENT_WORKERS_MAX]; // borrowed
	struct rte_mempool *frame_pool;
	struct packet_buffers *buffers[AGENT_WORKERS_MAX];
	struct dpdk_rcu *rcu;
	struct host_interfaces host; // which no VM gets; borrowed
	struct frame_port_counters closed; // what ports that are closed had counted
	struct netlink *netlink;
	struct packet_filter filter; // for the VMs of HOST_SHARD, which has the flow cache
	uint16_t filter_cursor; // the port whose filter is checked next
	struct vm_port *ports; // n
	uint16_t cursor; // which to try next
	int events_fd; // readable when there may be something new of a VM
};

// ERR_NO_MEMORY, ERR_IO.
NODISCARD int vm_ports_init(struct vm_ports *v, uint16_t n, struct rte_mempool *frame_pool, struct dpdk_rcu *rcu,
                            struct error *err);

// The next shard, which its ports wake through `poller`. ERR_NO_MEMORY.
NODISCARD int vm_ports_add_shard(struct vm_ports *v, struct dpdk_poller *poller, struct error *err);

// Closes whatever is open: the worker has stopped.
void vm_ports_fini(struct vm_ports *v);

// Marks ports whose interface `config` wants no more, or wants at another port. True if there is any.
bool vm_ports_mark_unwanted(struct vm_ports *v, const struct agent_config *config);

// Marks ports whose interface has vanished, and sees which are down. True if there is any, or one has another MTU: a new view is due.
bool vm_ports_mark_vanished(struct vm_ports *v);

void vm_ports_close_marked(struct vm_ports *v);

// Takes over what `config` wants, after vm_ports_close_marked.
void vm_ports_set_wanted(struct vm_ports *v, const struct agent_config *config);

// May a VM be attached to this interface? NULL, or why not, in buf of CAUSE_BYTES. One that is missing may be a VM's when it comes.
const char *vm_ports_judge(const struct vm_ports *v, const char *interface, char *buf);

// Could the host's own traffic pass this interface now? Not if it is missing, a vhost-user socket, or a tap or veth outside any bridge.
bool vm_ports_may_carry_host(const struct vm_ports *v, const char *interface);

// True if the port was not open, and is now.
bool vm_ports_open(struct vm_ports *v, uint16_t port);

// Tries to open the next one that is not open, whose interface exists. True if one was opened.
bool vm_ports_open_one(struct vm_ports *v);

// Writes the open ports, without the marked ones, into the view.
void vm_ports_fill_view(const struct vm_ports *v, struct view *view);

// What all ports have counted since the program began.
struct frame_port_counters vm_ports_read_counters(const struct vm_ports *v);
