#include "tests/sim/shared_host.h"

#include <linux/pkt_cls.h>
#include <stdlib.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "hostagent/core/path/agent.h"
#include "hostagent/io/loader/steered.h"
#include "tests/sim/machine.h"

static uint32_t wants_none(const struct ip_addr *addr, const void *user)
{
	return 0;
}

static void put_addresses(struct filters *f, const struct agent_config *config)
{
	uint32_t n;
	struct ip_prefix *prefixes = steered_list_addresses(config, &n);
	CHECK(prefixes != NULL && filter_set_prune(&f->steering, ADDRESS_SET_ADDRESSES, wants_none, NULL));
	for (uint32_t i = 0; i < n; i++)
		CHECK(filter_set_put(&f->steering, ADDRESS_SET_ADDRESSES, &prefixes[i].addr, 96u + prefixes[i].bits));
	memory_free(prefixes);
}

void shared_host_follow(struct sim *s, uint32_t host, struct agent *a, struct agent_config *config)
{
	config->machine_port = (uint16_t)(config->n_ports - 1);
	for (uint16_t port = 0; port < config->n_ports; port++) {
		const bool has_vm = config->ports[port].interface[0] != '\0';
		a->links[port].index = has_vm ? LINK_FIRST_VM + host_vm_of_port(config, port) : 0;
	}
	put_addresses(machine_filters(s, host, NATIVE_AGENT), config);
}

// Runs a filter on the packet, and returns where the filter has sent it. The ifindex is 0 if it has sent it nowhere.
static struct native_target run(struct sim *s, uint32_t host, enum filter_id filter, uint32_t link,
                                struct sim_packet *p)
{
	struct native_frame frame = { .skb = { .len = p->len, .ifindex = link, .ingress_ifindex = link },
		                          .data = packet_frame(p),
		                          .capacity = (uint32_t)sizeof p->bytes - p->offset };
	const int verdict = filters_run(machine_filters(s, host, NATIVE_AGENT), filter, &frame);
	p->len = (uint16_t)frame.skb.len;
	return verdict == TC_ACT_REDIRECT ? frame.target : (struct native_target){ 0 };
}

static void count_carried(struct sim *s, uint32_t host)
{
	s->stats.agent_carried++;
	s->stats.carried_without_agent += !host_is_up(s, host);
}

void shared_host_from_wire(struct sim *s, uint32_t host, struct sim_packet *p)
{
	if (p->is_message || !s->hosts[host].is_alive) {
		host_on_packet(s, host, p);
		return;
	}
	memcpy(packet_frame(p), &host_mac, MAC_BYTES);
	memcpy(packet_frame(p) + MAC_BYTES, &router_mac, MAC_BYTES);
	const struct native_target target = run(s, host, FILTER_INGRESS, LINK_UPLINK, p);
	if (target.ifindex >= LINK_FIRST_VM) {
		count_carried(s, host);
		host_to_vm(s, host, target.ifindex - LINK_FIRST_VM, p);
	} else if (target.ifindex == LINK_AGENT) {
		machine_punt(s, host, LINK_AGENT, p);
	} else {
		s->stats.lost++;
		packet_give_back(s, p);
	}
}

void shared_host_from_vm(struct sim *s, uint32_t host, uint32_t vm, struct sim_packet *p)
{
	const struct native_target target = run(s, host, FILTER_FROM_VM, LINK_FIRST_VM + vm, p);
	CHECK(target.ifindex == LINK_UPLINK || target.ifindex == LINK_FIRST_VM + vm);
	if (target.ifindex == LINK_UPLINK) {
		count_carried(s, host);
		host_to_uplink(s, host, p);
		return;
	}
	p->sender = vm;
	machine_punt(s, host, LINK_SELF, p);
}

bool shared_host_read_permit(struct sim *s, uint32_t host, struct sim_packet *p)
{
	if ((packet_frame(p)[MAC_BYTES] & 1) == 0)
		return true;
	return run(s, host, FILTER_DELIVER, LINK_SELF, p).ifindex >= LINK_FIRST_VM;
}
