#include "hostagent/dpdk/vm_ports.h"

#include <net/if.h>
#include <pthread.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "common/base/counter.h"
#include "common/base/memory.h"
#include "common/base/text.h"
#include "common/dpdk/packet_vlan.h"
#include "common/io/os/clock.h"
#include "common/io/os/log.h"

#define CLOSERS 64
#define FILTER_CHECKS 16

int vm_ports_init(struct vm_ports *v, uint16_t n, struct rte_mempool *frame_pool, struct dpdk_rcu *rcu,
                  struct error *err)
{
	*v = (struct vm_ports){ .n = n, .frame_pool = frame_pool, .rcu = rcu, .events_fd = -1 };
	v->ports = memory_array(n, sizeof *v->ports);
	v->events_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	if (v->ports == NULL || v->events_fd < 0) {
		vm_ports_fini(v);
		return error_set(err, ERR_NO_MEMORY, "out of memory for %u VM ports", n);
	}
	int code = netlink_open(&v->netlink, err);
	if (code != 0)
		vm_ports_fini(v);
	return code;
}

int vm_ports_add_shard(struct vm_ports *v, struct dpdk_poller *poller, struct error *err)
{
	v->buffers[v->n_shards] = packet_buffers_create(v->frame_pool);
	if (v->buffers[v->n_shards] == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory for the buffers of VM ports");
	v->pollers[v->n_shards++] = poller;
	return 0;
}

static void add_counters(struct frame_port_counters *sum, const struct frame_port_counters *c)
{
	sum->rx_refused += counter_read(&c->rx_refused);
	sum->rx_missed += counter_read(&c->rx_missed);
	sum->tx_refused += counter_read(&c->tx_refused);
	sum->pauses += counter_read(&c->pauses);
}

struct frame_port_counters vm_ports_read_counters(const struct vm_ports *v)
{
	struct frame_port_counters sum = v->closed;
	for (uint16_t i = 0; i < v->n; i++)
		if (v->ports[i].port != NULL)
			add_counters(&sum, &v->ports[i].port->counters);
	return sum;
}

static bool is_socket(const struct vm_port *p)
{
	return p->interface[0] == '/';
}

static void close_port(struct vm_ports *v, struct vm_port *p)
{
	add_counters(&v->closed, &p->port->counters);
	frame_port_close(p->port);
	p->port = NULL;
	p->state = VM_PORT_MISSING;
	p->is_closing = false;
	log_info("vm-port-closed", "interface=%s", p->interface);
}

struct closer {
	struct vm_ports *ports;
	uint16_t first;
	pthread_t thread;
	bool is_running;
};

static void *close_some(void *arg)
{
	const struct closer *c = arg;
	for (uint32_t i = c->first; i < c->ports->n; i += CLOSERS) {
		frame_port_close(c->ports->ports[i].port);
		c->ports->ports[i].port = NULL;
	}
	return NULL;
}

// The kernel lets nobody close a packet socket before all processors have let go of it, some 10 ms. Those who wait do so together.
static void close_all(struct vm_ports *v)
{
	struct closer closers[CLOSERS];
	for (uint16_t i = 0; i < CLOSERS; i++) {
		closers[i] = (struct closer){ .ports = v, .first = i };
		closers[i].is_running = i < v->n && pthread_create(&closers[i].thread, NULL, close_some, &closers[i]) == 0;
		if (!closers[i].is_running)
			close_some(&closers[i]);
	}
	for (uint16_t i = 0; i < CLOSERS; i++)
		if (closers[i].is_running)
			pthread_join(closers[i].thread, NULL);
}

void vm_ports_fini(struct vm_ports *v)
{
	if (v->ports != NULL)
		close_all(v);
	if (v->events_fd >= 0)
		close(v->events_fd);
	netlink_close(v->netlink);
	for (uint32_t i = 0; i < v->n_shards; i++)
		packet_buffers_destroy(v->buffers[i]);
	memory_free(v->ports);
	*v = (struct vm_ports){ .events_fd = -1 };
}

bool vm_ports_mark_unwanted(struct vm_ports *v, const struct agent_config *config)
{
	bool any = false;
	for (uint16_t i = 0; i < v->n; i++) {
		struct vm_port *p = &v->ports[i];
		if (p->state != VM_PORT_OPEN || strcmp(p->interface, config->ports[i].interface) == 0)
			continue;
		p->is_closing = true;
		any = true;
	}
	return any;
}

// Marks a port whose filter no longer gets the VM's frames first, so that it opens again without one. Each check takes
// the kernel's routing lock, so one call makes only a few. Returns true if it has marked a port.
static bool mark_bypassed(struct vm_ports *v)
{
	for (uint32_t i = 0, n_checks = 0; i < v->n && n_checks < FILTER_CHECKS; i++) {
		struct vm_port *p = &v->ports[v->filter_cursor];
		v->filter_cursor = (uint16_t)((v->filter_cursor + 1) % v->n);
		if (p->state != VM_PORT_OPEN || p->port->filtered_link == 0)
			continue;
		n_checks++;
		if (v->filter.is_bypassed(p->port->filtered_link)) {
			p->is_closing = true;
			return true;
		}
	}
	return false;
}

bool vm_ports_mark_vanished(struct vm_ports *v)
{
	const struct mono_time now = mono_from_us(clock_us(CLOCK_BOOTTIME));
	bool any = mark_bypassed(v);
	for (uint16_t i = 0; i < v->n; i++) {
		struct vm_port *p = &v->ports[i];
		if (p->state != VM_PORT_OPEN)
			continue;
		const uint16_t mtu = p->port->mtu;
		const bool is_there = frame_port_look(p->port);
		p->is_down = !p->port->has_carrier;
		p->is_starting = p->is_down && is_socket(p) && mono_elapsed_us(p->opened, now) < VM_STARTING_MS * 1000;
		p->trouble = p->port->trouble;
		any |= p->port->mtu != mtu;
		if (is_there)
			continue;
		log_warn("vm-interface-vanished", "interface=%s", p->interface);
		p->is_closing = true;
		any = true;
	}
	return any;
}

void vm_ports_close_marked(struct vm_ports *v)
{
	for (uint16_t i = 0; i < v->n; i++)
		if (v->ports[i].is_closing)
			close_port(v, &v->ports[i]);
}

// Another port may be a VLAN of the same interface, or this one was refused as it is the uplink: the kernel must not get that back.
static bool is_shared(const struct vm_ports *v, const struct vm_port *p)
{
	struct packet_vlan mine, other;
	if (packet_vlan_find(v->netlink, p->interface, &mine, NULL) == 0 && strcmp(mine.interface, v->host.uplink) == 0)
		return true;
	for (const struct vm_port *q = v->ports; q < v->ports + v->n; q++)
		if (q != p && packet_vlan_is_near(q->interface, p->interface) &&
		    packet_vlan_find(v->netlink, q->interface, &other, NULL) == 0 &&
		    packet_vlan_find(v->netlink, p->interface, &mine, NULL) == 0 && mine.link.index == other.link.index)
			return true;
	return false;
}

void vm_ports_set_wanted(struct vm_ports *v, const struct agent_config *config)
{
	for (uint16_t i = 0; i < v->n; i++) {
		struct vm_port *p = &v->ports[i];
		if (strcmp(p->interface, config->ports[i].interface) == 0)
			continue;
		if (p->interface[0] != '\0' && !is_socket(p) && !is_shared(v, p))
			packet_port_give_back(v->netlink, p->interface);
		memcpy(p->interface, config->ports[i].interface, INTERFACE_BYTES);
		p->shard = config->shard_of_port[i];
		p->wants_filter = p->shard == HOST_SHARD && i != config->machine_port && config->network_of_port[i] == NULL;
		p->state = p->interface[0] == '\0' ? VM_PORT_UNUSED : VM_PORT_MISSING;
	}
}

// One event when a port's state becomes worse, and not one for every attempt.
static void set_state(struct vm_port *p, enum vm_port_state state, const struct error *err)
{
	if (p->state == state)
		return;
	p->state = state;
	if (state == VM_PORT_FAILED || state == VM_PORT_REFUSED)
		log_warn(state == VM_PORT_FAILED ? "vm-port-failed" : "vm-port-refused", "interface=%s text=\"%s\"",
		         p->interface, err->text);
}

// One that is attached already is refused only when it cannot be a VM's: an address that somebody gives its interface does not
// take it off the network.
static const char *judge(const struct vm_ports *v, const char *interface, bool is_attached, char *buf)
{
	struct packet_vlan vlan;
	char master[IF_NAMESIZE] = "";
	if (interface[0] == '/' || packet_vlan_find(v->netlink, interface, &vlan, NULL) != 0)
		return NULL;
	struct port_facts facts = { .name = interface,
		                        .interface = vlan.interface,
		                        .master = master,
		                        .is_loopback = vlan.link.is_loopback,
		                        .is_bridge = vlan.link.is_bridge && !is_attached };
	if (vlan.link.master_index != 0)
		(void)if_indextoname(vlan.link.master_index, master);
	if (!is_attached && netlink_find_addr(v->netlink, vlan.link.index, &facts.addr, NULL) != 0)
		facts.addr = (struct ip_addr){ 0 };
	return port_guard_judge(&v->host, &facts, buf);
}

const char *vm_ports_judge(const struct vm_ports *v, const char *interface, char *buf)
{
	bool is_attached = false;
	for (uint16_t i = 0; i < v->n && !is_attached; i++)
		is_attached = strcmp(v->ports[i].interface, interface) == 0;
	return judge(v, interface, is_attached, buf);
}

bool vm_ports_may_carry_host(const struct vm_ports *v, const char *interface)
{
	struct packet_vlan vlan;
	if (interface[0] == '/' || packet_vlan_find(v->netlink, interface, &vlan, NULL) != 0)
		return false;
	return vlan.link.master_index != 0 || !(vlan.link.is_tun || vlan.link.is_veth);
}

static int check_interface(struct vm_ports *v, struct vm_port *p, struct error *err)
{
	p->trouble = judge(v, p->interface, true, p->refusal);
	return p->trouble == NULL ? 0 : error_set(err, ERR_INVALID, "%s", p->trouble);
}

static int open_device(struct vm_ports *v, struct vm_port *p, struct error *err)
{
	const struct vhost_port_config config = {
		.path = p->interface, .pool = v->frame_pool, .rcu = v->rcu, .events_fd = v->events_fd
	};
	return is_socket(p) ? vhost_port_open(&config, &p->port, err)
	                    : packet_port_open(v->buffers[p->shard], v->netlink, p->interface, &p->port, err);
}

// Without the filter, the worker carries the VM's packets.
static void add_filter(struct vm_ports *v, struct vm_port *p)
{
	struct error err = { 0 };
	if (v->filter.program_fd == 0 || !p->wants_filter || is_socket(p))
		return;
	if (packet_filter_add(&v->filter, v->netlink, p->interface, p->port, &err) != 0)
		log_info("vm-port-without-filter", "interface=%s text=\"%s\"", p->interface, err.text);
}

static bool try_open(struct vm_ports *v, struct vm_port *p)
{
	struct error err = { 0 };
	if (check_interface(v, p, &err) != 0) {
		set_state(p, VM_PORT_REFUSED, &err);
		return false;
	}
	int code = open_device(v, p, &err);
	if (code == 0)
		code = dpdk_poller_add_number(v->pollers[p->shard], p->port->fd, (uint16_t)(p - v->ports), &err);
	if (code != 0) {
		frame_port_close(p->port);
		p->port = NULL;
		if (code != ERR_NOT_FOUND) {
			(void)text_format(p->refusal, sizeof p->refusal, "%.*s", CAUSE_BYTES - 1, err.text);
			p->trouble = p->refusal;
		}
		set_state(p, code == ERR_NOT_FOUND ? VM_PORT_MISSING : VM_PORT_FAILED, &err);
		return false;
	}
	add_filter(v, p);
	p->is_down = p->is_starting = is_socket(p); // the next look says it
	p->opened = mono_from_us(clock_us(CLOCK_BOOTTIME));
	p->trouble = NULL;
	p->state = VM_PORT_OPEN;
	log_info("vm-port-opened", "interface=%s mtu=%u", p->interface, p->port->mtu);
	return true;
}

bool vm_ports_open(struct vm_ports *v, uint16_t port)
{
	struct vm_port *p = &v->ports[port];
	return p->state != VM_PORT_UNUSED && p->state != VM_PORT_OPEN && try_open(v, p);
}

bool vm_ports_open_one(struct vm_ports *v)
{
	for (uint16_t tried = 0; tried < v->n; tried++) {
		const uint16_t port = v->cursor;
		v->cursor = (uint16_t)((v->cursor + 1) % v->n);
		if (vm_ports_open(v, port))
			return true;
	}
	return false;
}

void vm_ports_fill_view(const struct vm_ports *v, struct view *view)
{
	for (uint16_t i = 0; i < v->n; i++) {
		const struct vm_port *p = &v->ports[i];
		if (p->state != VM_PORT_OPEN || p->is_closing)
			continue;
		view->open[view->n_open++] = i;
		view->port[i] = p->port;
		view->mtu[i] = p->port->mtu;
	}
}
