// What a member says on its link in the test of networks. Only VRRP may leave the link, and only for its fellow
// sharers.
#include <string.h>

#include "common/packet/arp.h"
#include "common/packet/nd.h"
#include "hostagent/core/path/network/port.h"
#include "tests/property/ownership/networks/trial.h"
#include "tests/support/packet_builder.h"

static const struct mac broadcast = { { 0xff, 0xff, 0xff, 0xff, 0xff, 0xff } };

// Passes the VM's frame through its port and its agent.
static struct agent_packet submit(struct trial *t, const struct model_vm *vm, struct test_frame *frame)
{
	struct site_host *h = &t->site->hosts[vm->place.host];
	struct agent_packet p = { .frame = test_data(frame),
		                      .len = frame->len,
		                      .port = site_host_port(h, vm->place.interface),
		                      .verdict = AGENT_DROP };
	if (p.port != AGENT_NO_PORT && network_port_from_vm(h->config, p.port, p.frame, p.len) == DROP_NONE)
		agent_outbound(&h->dp.agent, &p, 1);
	return p;
}

// The answer as the VM sees it; NULL: there is none.
static const uint8_t *ask(struct trial *t, const struct model_vm *vm, struct test_frame *frame)
{
	const struct site_host *h = &t->site->hosts[vm->place.host];
	const struct agent_packet p = submit(t, vm, frame);
	if (p.verdict == AGENT_DROP)
		return NULL;
	if (p.verdict == AGENT_TO_VM && p.port == site_host_port(h, vm->place.interface))
		return network_port_to_vm(h->config, p.port, p.frame, p.len) == DROP_NONE ? p.frame : NULL;
	trial_fail(t, "a question of vm%u leaves its link", vm->number);
	return NULL;
}

static bool is_address(const struct trial *t, const uint8_t *bytes, int address)
{
	const size_t n = t->site->is_ip6 ? IP6_ADDR_BYTES : sizeof(be32);
	return memcmp(bytes, t->site->addrs[address].bytes + IP6_ADDR_BYTES - n, n) == 0;
}

// A VM hears that any other address is at the gateway, whoever has it. It learns nothing about hidden DIPs.
static void check_neighbor(struct trial *t, const struct model_vm *vm)
{
	const struct site *s = t->site;
	const struct mac mac = site_mac(vm->number);
	const int target = trial_pick_bit(t, FIRST_SUBNET | SECOND_SUBNET | 1 << HIDDEN);
	struct test_frame frame = { .len = s->is_ip6 ? ND_SOLICITATION_BYTES : ARP_FRAME_BYTES };
	if (s->is_ip6)
		nd_write_solicitation(test_data(&frame), &mac, s->addrs[vm->address].bytes, s->addrs[target].bytes, NULL);
	else
		arp_write_request(test_data(&frame), &mac, ip_addr_to_v4(&s->addrs[vm->address]),
		                  ip_addr_to_v4(&s->addrs[target]), NULL);
	const uint8_t *answer = ask(t, vm, &frame);
	const bool is_due = target != HIDDEN && model_vm_at(&t->model, vm->place, target)->address != target;
	if (model_is_current(&t->model, vm) && (answer != NULL) != is_due)
		trial_fail(t, "vm%u asks for %s, and gets %s answer", vm->number, s->texts[target], is_due ? "no" : "an");
	if (answer != NULL && !is_address(t, answer + ETH_BYTES + (s->is_ip6 ? IP6_BYTES + 8 : 14), target))
		trial_fail(t, "vm%u asks for %s, and hears of another address", vm->number, s->texts[target]);
	t->coverage->neighbor_answers += answer != NULL;
}

// The VM is offered its own address, and never one that it shares or that its interface had before.
static void check_lease(struct trial *t, const struct model_vm *vm)
{
	static const uint8_t solicit[] = { 1, 1, 2, 3, 0, 1, 0, 4, 9, 9, 9, 9, 0, 3, 0, 12, [27] = 0 };
	static const uint8_t address_option[] = { 0, 5, 0, 24 };
	uint8_t discover[] = { 1, 1, 6, [236] = 99, 130, 83, 99, 53, 1, 1, 255 };
	const struct mac mac = site_mac(vm->number);
	const struct test_tuple v4 = { "0.0.0.0",      "255.255.255.255", .src_port = 68,
		                           .dst_port = 67, .src_mac = &mac,   .dst_mac = &broadcast };
	const struct test_tuple v6 = { "fe80::2",       "ff02::1:2",     .src_port = 546,
		                           .dst_port = 547, .src_mac = &mac, .dst_mac = &broadcast };
	memcpy(discover + 28, &mac, sizeof mac);
	struct test_frame frame =
		t->site->is_ip6 ? test_udp(&v6, solicit, sizeof solicit) : test_udp(&v4, discover, sizeof discover);
	const uint8_t *offer = ask(t, vm, &frame);
	if (offer != NULL && t->site->is_ip6)
		offer = memmem(offer + ETH_BYTES + IP6_BYTES + 8, 128, address_option, sizeof address_option);
	const size_t at = t->site->is_ip6 ? sizeof address_option : ETH_BYTES + IP4_BYTES + 8 + 16;
	if (offer == NULL || !is_address(t, offer + at, vm->address))
		trial_fail(t, "vm%u is not offered its address", vm->number);
	t->coverage->leases++;
}

// The addresses of the running VMs that share an address with this one, as bits.
static unsigned running_peers(const struct model *m, const struct model_vm *vm)
{
	unsigned peers = 0;
	for (const struct model_vm *shared = m->vms; shared < m->vms + N_VMS; shared++)
		if (shared->state == VM_RUNNING && shared->network == vm->network && has_bit(shared->sharers, vm->address))
			peers |= shared->sharers;
	for (int i = 0; i < N_ADDRESSES; i++)
		if (i == vm->address || !model_is_current(m, model_vm_with(m, vm->network, i)))
			peers &= ~(1u << i);
	return peers;
}

static void check_vrrp(struct trial *t, const struct model_vm *vm)
{
	struct site *s = t->site;
	const struct mac mac = site_mac(vm->number);
	const struct test_tuple tuple = { s->texts[vm->address], s->is_ip6 ? "ff02::12" : "224.0.0.18", .src_mac = &mac,
		                              .dst_mac = &broadcast, .ttl = 255 };
	struct test_frame frame = test_ip_proto(&tuple, VRRP_PROTOCOL, NULL, 20);
	const struct agent_packet p = submit(t, vm, &frame);
	uint8_t room[TEST_FRAME_BYTES];
	struct agent_packet copy;
	unsigned heard = 0;
	if (p.verdict != AGENT_DROP && p.verdict != AGENT_RELAY)
		trial_fail(t, "the VRRP of vm%u leaves as it is", vm->number);
	for (uint32_t cursor = 0; p.verdict == AGENT_RELAY && agent_next_copy(&s->hosts[vm->place.host].dp.agent, &p,
	                                                                      &cursor, room + TEST_HEADROOM, &copy);) {
		const struct arrival a = site_carry(s, vm->place.host, copy);
		const struct model_vm *peer = a.loss == NULL ? model_vm_at(&t->model, a.place, HIDDEN) : NULL;
		if (a.loss == NULL && (peer == NULL || peer->network_number != vm->network_number))
			trial_fail(t, "the VRRP of vm%u leaves its network", vm->number);
		heard |= peer != NULL ? 1u << peer->address : 0;
	}
	if (!model_has_cut_off_host(&t->model) && heard != running_peers(&t->model, vm))
		trial_fail(t, "the VRRP of vm%u reaches %#x, not %#x", vm->number, heard, running_peers(&t->model, vm));
	t->coverage->vrrp += heard != 0;
}

void link_check(struct trial *t)
{
	const struct model_vm *vm = &t->model.vms[trial_pick(t, N_VMS)];
	if ((vm->state != VM_RUNNING && vm->state != VM_FORGOTTEN) || vm->network == NONE || vm->sharers != 0)
		return;
	check_neighbor(t, vm);
	check_lease(t, vm);
	check_vrrp(t, vm);
}
