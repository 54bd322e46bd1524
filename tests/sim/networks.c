#include "tests/sim/networks.h"

#include "common/base/check.h"
#include "common/base/memory.h"
#include "tests/sim/snat.h"

#define NETWORK_NAME "net"
#define SUBNET_BASE (HOST_BASE - 1)
#define SUBNET_BITS 16
#define BLOCK_ADDRESSES 65536u
#define FIRST_MEMBER 2u // offsets in a subnet
#define FIRST_PRIVATE_VIP 0xf000u

// ---- Addresses ----

static uint32_t vips_per_network(const struct sim *s)
{
	return (s->options.n_vips + s->options.n_networks - 1) / s->options.n_networks;
}

uint32_t networks_next_vip(const struct sim *s, uint32_t vip)
{
	const uint32_t next = vip + (sim_has_networks(s) ? s->options.n_networks : 1);
	return next < s->options.n_vips ? next : network_of_vip(s, vip);
}

uint32_t networks_draw_vip(const struct sim *s, uint32_t vm, uint64_t random)
{
	const uint32_t first = network_of_vip(s, s->vms[vm].vip);
	const uint32_t vip = first + (uint32_t)(random % vips_per_network(s)) * s->options.n_networks;
	return vip < s->options.n_vips ? vip : first;
}

static uint32_t member_offset(const struct sim *s, uint32_t vm)
{
	const uint32_t n_vips = s->options.n_vips;
	return FIRST_MEMBER + vm / n_vips * vips_per_network(s) + vm % n_vips / s->options.n_networks;
}

static uint32_t block_of(const struct sim *s, uint32_t vip)
{
	return DIP_BASE + network_of_vip(s, vip) * BLOCK_ADDRESSES;
}

be32 dip_address(const struct sim *s, uint32_t vm)
{
	return be32_from(sim_has_networks(s) ? block_of(s, vm % s->options.n_vips) + member_offset(s, vm) : DIP_BASE + vm);
}

be32 vm_address(const struct sim *s, uint32_t vm)
{
	return be32_from(sim_has_networks(s) ? SUBNET_BASE + member_offset(s, vm) : DIP_BASE + vm);
}

uint32_t dip_number(const struct sim *s, be32 dip)
{
	uint32_t vm = be32_to(dip) - DIP_BASE;
	if (sim_has_networks(s)) {
		const uint32_t rank = vm % BLOCK_ADDRESSES - FIRST_MEMBER;
		const uint32_t vip = rank % vips_per_network(s) * s->options.n_networks + vm / BLOCK_ADDRESSES;
		vm = rank / vips_per_network(s) * s->options.n_vips + vip;
	}
	return vm < s->options.n_dips && dip_address(s, vm) == dip ? vm : NONE;
}

be32 private_vip_dip(const struct sim *s, uint32_t vip)
{
	return be32_from(block_of(s, vip) + FIRST_PRIVATE_VIP + vip / s->options.n_networks);
}

be32 private_vip_address(const struct sim *s, uint32_t vip)
{
	return be32_from(SUBNET_BASE + FIRST_PRIVATE_VIP + vip / s->options.n_networks);
}

bool is_private_vip_dip(const struct sim *s, be32 dip)
{
	const uint32_t offset = be32_to(dip) - DIP_BASE;
	return offset / BLOCK_ADDRESSES < s->options.n_networks && offset % BLOCK_ADDRESSES >= FIRST_PRIVATE_VIP;
}

// ---- Objects ----

void networks_name_tenant(const struct sim *s, uint32_t vip, char ret_name[NAME_BYTES])
{
	if (sim_has_networks(s))
		CHECK(text_format(ret_name, NAME_BYTES, "tenant%u", network_of_vip(s, vip)));
	else
		CHECK(text_copy(ret_name, NAME_BYTES, "sim"));
}

void networks_add_prefixes(struct cluster_settings *settings)
{
	settings->network_prefixes[settings->n_network_prefixes++] =
		(struct ip_prefix){ .addr = ip_addr_from_v4(be32_from(DIP_BASE)), .bits = 10 };
}

struct change networks_put(const struct sim *s, uint32_t network)
{
	struct network *n = memory_array(1, sizeof *n);
	CHECK(n != NULL);
	*n = (struct network){ .name = NETWORK_NAME, .n_subnets = 1 };
	n->subnets[0] = (struct ip_prefix){ .addr = ip_addr_from_v4(be32_from(SUBNET_BASE)), .bits = SUBNET_BITS };
	networks_name_tenant(s, network, n->tenant);
	CHECK(network_validate(n, NULL) == 0);
	return (struct change){ .key = object_key_of_addr(OBJECT_NETWORK, &n->id), .network = n };
}

void networks_fill_vip(const struct sim *s, uint32_t vip, struct vip_config *v)
{
	networks_name_tenant(s, vip, v->tenant);
	if (sim_has_networks(s))
		CHECK(text_copy(v->network, sizeof v->network, NETWORK_NAME));
}

// ---- Isolation ----

void networks_on_arrival(struct sim *s, uint32_t vm, struct sim_packet *p)
{
	const uint8_t *ip = packet_frame(p) + ETH_BYTES;
	if (!sim_has_networks(s))
		return;
	if (load32(ip + 16) != vm_address(s, vm) || load32(ip + 12) == vm_address(s, vm))
		truth_violated(s, VIOLATION_NETWORK, "VM %u got a packet with wrong addresses", vm);
	if (p->outbound == NONE || !s->connections[p->outbound].is_private)
		return;
	if (network_of_vip(s, s->connections[p->outbound].vip) != network_of_vip(s, s->vms[vm].vip))
		truth_violated(s, VIOLATION_NETWORK, "VM %u got a packet of connection %u, of another network", vm,
		               p->outbound);
}
