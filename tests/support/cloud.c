#include "tests/support/cloud.h"

#include <stdlib.h>

#include "common/base/check.h"
#include "common/base/memory.h"

#define GROUP_NAME "servers"
#define SERVER_PORT 8080
#define NETWORK_NAME "private"
#define HOST_PREFIX_BITS 25

struct address_plan {
	uint32_t ip4;
	uint32_t ip6; // the first 32 bits
};

static const struct address_plan muxes = { 0x0a000000, 0xfd000000 };
static const struct address_plan hosts = { 0x0a010000, 0xfd000001 };
static const struct address_plan dips = { 0x0a400000, 0xfd000002 };
static const struct address_plan subnets = { 0xc0a80000, 0xfd120000 }; // of every network
static const struct address_plan vias = { 0x0a800000, 0 };
static const struct address_plan locators = { 0x0a800000, 0xfd000003 }; // a member has no via
static const struct address_plan vips = { 0xc6120000, 0x20010db8 };

static struct ip_addr address_in(struct address_plan net, uint32_t offset, bool is_ip6)
{
	struct ip_addr addr = { 0 };
	if (!is_ip6)
		return ip_addr_from_v4(be32_from(net.ip4 + offset));
	store32(addr.bytes, be32_from(net.ip6));
	store32(addr.bytes + 12, be32_from(offset));
	return addr;
}

static void *allocate(size_t n, size_t size)
{
	void *p = memory_array(n, size);
	CHECK(p != NULL);
	return p;
}

static void add(struct change_list *list, struct change c)
{
	CHECK(change_list_append(list, &c) == 0);
}

static void name_tenant(char name[NAME_BYTES], uint32_t tenant)
{
	CHECK(text_format(name, NAME_BYTES, "tenant%05u", tenant));
}

static void name_host(char name[NAME_BYTES], uint32_t host)
{
	CHECK(text_format(name, NAME_BYTES, "host%05u", host));
}

struct cloud cloud_default(uint32_t n_hosts)
{
	return (struct cloud){ .n_hosts = n_hosts,
		                   .n_muxes = 8,
		                   .vms_per_host = 25,
		                   .vms_per_tenant = 50,
		                   .vms_per_vip = 10,
		                   .has_groups = true,
		                   .has_snat = true,
		                   .has_prefixes = true };
}

uint32_t cloud_n_vms(const struct cloud *c)
{
	return c->n_hosts * c->vms_per_host;
}

uint32_t cloud_n_tenants(const struct cloud *c)
{
	return cloud_n_vms(c) == 0 ? 1 : (cloud_n_vms(c) - 1) / c->vms_per_tenant + 1;
}

uint32_t cloud_n_vips(const struct cloud *c)
{
	return cloud_n_vms(c) / c->vms_per_vip;
}

uint32_t cloud_host_number(const char *name)
{
	return (uint32_t)strtoul(name + strlen("host"), NULL, 10);
}

struct ip_addr cloud_dip(uint32_t vm, bool is_ip6)
{
	return address_in(dips, vm + 1, is_ip6);
}

// A subnet of the usual size also has room for the further VMs.
static uint8_t count_subnet_host_bits(const struct cloud *c)
{
	uint8_t bits = 7;
	while (1u << bits < c->vms_per_tenant + 3)
		bits++;
	return bits;
}

static struct ip_prefix block_of(const struct cloud *c, uint32_t tenant, bool is_ip6)
{
	const uint8_t bits = count_subnet_host_bits(c);
	struct ip_prefix block = { address_in(dips, is_ip6 ? 0 : tenant << bits, is_ip6), is_ip6 ? 64 : 32 - bits };
	if (is_ip6)
		store32(block.addr.bytes + 4, be32_from(tenant));
	return block;
}

// In a network, further VMs follow those of the cloud.
static struct ip_addr dip_of(const struct cloud *c, struct cloud_vm vm, bool is_ip6)
{
	if (!c->has_networks)
		return cloud_dip(vm.number, is_ip6);
	struct ip_addr dip = block_of(c, vm.tenant, is_ip6).addr;
	const uint32_t offset = 2 + vm.number % c->vms_per_tenant + (vm.number < cloud_n_vms(c) ? 0 : c->vms_per_tenant);
	CHECK(offset < (1u << count_subnet_host_bits(c)) - 1);
	store32(dip.bytes + 12, load32(dip.bytes + 12) | be32_from(offset));
	return dip;
}

struct ip_addr cloud_vip(uint32_t vip, bool is_ip6)
{
	return address_in(vips, vip + 1, is_ip6);
}

struct change cloud_put_settings(const struct cloud *c)
{
	struct change put = { .key.kind = OBJECT_SETTINGS, .settings = cluster_settings_default() };
	struct cluster_settings *s = &put.settings;
	if (c->has_prefixes) {
		s->host_prefixes[s->n_host_prefixes++] = (struct ip_prefix){ address_in(hosts, 0, false), 16 };
		s->host_prefixes[s->n_host_prefixes++] = (struct ip_prefix){ address_in(hosts, 0, true), 64 };
		s->no_snat[s->n_no_snat++] = (struct ip_prefix){ address_in(dips, 0, true), 64 };
	}
	s->has_locators = c->has_locators;
	if (c->has_locators) // its agents have no grants for their prefixes
		s->ownership = OWNERSHIP_OPEN;
	if (c->has_networks) {
		s->network_prefixes[s->n_network_prefixes++] = (struct ip_prefix){ address_in(dips, 0, false), 10 };
		s->network_prefixes[s->n_network_prefixes++] = (struct ip_prefix){ address_in(dips, 0, true), 48 };
	}
	return put;
}

static struct change put_node(const struct cloud *c, enum object_kind kind, const char *name, uint32_t number)
{
	const struct address_plan net = kind == OBJECT_MUX ? muxes : hosts;
	struct change put = { .key = object_key_of_name(kind, name),
		                  .node = { .addr = address_in(net, number + 1, false),
		                            .answers_probes = kind == OBJECT_HOST,
		                            .routes_follow = kind == OBJECT_HOST && c->has_networks } };
	CHECK(text_copy(put.node.name, sizeof put.node.name, name));
	if (c->has_ip6 && !c->has_vias)
		put.node.addr6 = address_in(net, number + 1, true);
	return put;
}

struct change cloud_put_mux(const struct cloud *c, uint32_t mux)
{
	char name[NAME_BYTES];
	CHECK(text_format(name, sizeof name, "mux%03u", mux));
	return put_node(c, OBJECT_MUX, name, mux);
}

struct change cloud_put_host(const struct cloud *c, uint32_t host)
{
	char name[NAME_BYTES];
	name_host(name, host);
	struct change put = put_node(c, OBJECT_HOST, name, host);
	for (int is_ip6 = 0; c->has_locators && is_ip6 <= c->has_ip6; is_ip6++)
		put.node.prefixes[put.node.n_prefixes++] =
			(struct ip_prefix){ address_in(locators, host << (32 - HOST_PREFIX_BITS), is_ip6),
			                    HOST_PREFIX_BITS + (is_ip6 ? 96 : 0) };
	return put;
}

struct change cloud_put_group(uint32_t tenant)
{
	static const struct group_rule rules[] = {
		{ .direction = RULE_IN,
		  .traffic = { .protocol = TRAFFIC_TCP, .first_port = SERVER_PORT, .last_port = SERVER_PORT } },
		{ .direction = RULE_IN, .traffic.protocol = TRAFFIC_ANY, .group = GROUP_NAME },
		{ .direction = RULE_OUT, .traffic.protocol = TRAFFIC_ANY },
	};
	struct security_group *g = allocate(1, sizeof *g);
	*g = (struct security_group){ .name = GROUP_NAME, .n_rules = sizeof rules / sizeof *rules };
	g->rules = memcpy(allocate(1, sizeof rules), rules, sizeof rules);
	name_tenant(g->tenant, tenant);
	CHECK(security_group_validate(g, NULL) == 0);
	return (struct change){ .key = object_key_of_addr(OBJECT_GROUP, &g->id), .group = g };
}

static struct change put_network(const struct cloud *c, uint32_t tenant)
{
	struct network *n = allocate(1, sizeof *n);
	*n = (struct network){ .name = NETWORK_NAME };
	name_tenant(n->tenant, tenant);
	for (int is_ip6 = 0; is_ip6 <= c->has_ip6; is_ip6++) {
		const struct ip_prefix block = block_of(c, tenant, is_ip6); // the one that the managers choose
		n->blocks[n->n_blocks++] = block;
		n->subnets[n->n_subnets++] = (struct ip_prefix){ address_in(subnets, 0, is_ip6), block.bits };
	}
	CHECK(network_validate(n, NULL) == 0);
	return (struct change){ .key = object_key_of_addr(OBJECT_NETWORK, &n->id), .network = n };
}

struct change cloud_put_vip(const struct cloud *c, uint32_t vip, bool is_ip6, uint16_t weight)
{
	const uint32_t n = c->vms_per_vip;
	struct endpoint *e = allocate(1, sizeof *e);
	struct vip_config *v = allocate(1, sizeof *v);
	*e = (struct endpoint){ .name = "web", .protocol = TRAFFIC_TCP, .port = 80, .n_dips = n };
	*v = (struct vip_config){
		.vip = cloud_vip(vip, is_ip6), .n_endpoints = 1, .endpoints = e, .n_snat_dips = c->has_snat ? n : 0
	};
	name_tenant(v->tenant, cloud_vm(c, vip * n).tenant);
	if (c->has_networks)
		CHECK(text_copy(v->network, sizeof v->network, NETWORK_NAME));
	e->dips = allocate(n, sizeof *e->dips);
	v->snat_dips = allocate(v->n_snat_dips, sizeof *v->snat_dips);
	for (uint32_t i = 0; i < n; i++)
		e->dips[i] = (struct endpoint_dip){ .dip = dip_of(c, cloud_vm(c, vip * n + i), is_ip6),
			                                .port = SERVER_PORT,
			                                .weight = i == 0 ? weight : 1 };
	for (uint32_t i = 0; i < v->n_snat_dips; i++)
		v->snat_dips[i] = e->dips[i].dip;
	CHECK(vip_config_validate(v, NULL) == 0);
	v->snat.prealloc_grows = c->has_snat; // as in a document that names no prealloc_ports
	return (struct change){ .key = object_key_of_addr(OBJECT_VIP, &v->vip), .vip = v };
}

struct cloud_vm cloud_vm(const struct cloud *c, uint32_t number)
{
	const uint32_t tenant = number / c->vms_per_tenant + (number >= cloud_n_vms(c));
	return (struct cloud_vm){ .number = number, .host = number % c->n_hosts, .tenant = tenant % cloud_n_tenants(c) };
}

static struct change put_dip(const struct cloud *c, struct cloud_vm vm, bool is_ip6)
{
	const struct ip_addr addr = dip_of(c, vm, is_ip6);
	struct change put = { .key = object_key_of_addr(OBJECT_DIP, &addr), .dip = { .dip = addr, .mac = { 2 } } };
	store32(put.dip.mac + 2, be32_from(vm.number));
	name_host(put.dip.host, vm.host);
	CHECK(text_format(put.dip.vm, sizeof put.dip.vm, "vm%07u", vm.number));
	CHECK(text_format(put.dip.interface, sizeof put.dip.interface, "tap%07u", vm.number));
	if (is_ip6 && c->has_vias)
		put.dip.via = address_in(vias, vm.number + 1, false);
	return put;
}

static struct change put_policy(const struct cloud *c, struct cloud_vm vm, bool is_ip6)
{
	struct dip_policy *p = allocate(1, sizeof *p);
	*p = (struct dip_policy){ .dip = dip_of(c, vm, is_ip6), .n_groups = 1, .groups = allocate(1, sizeof *p->groups) };
	name_tenant(p->tenant, vm.tenant);
	p->groups[0] = security_group_id(p->tenant, GROUP_NAME);
	return (struct change){ .key = object_key_of_addr(OBJECT_DIP_POLICY, &p->dip), .policy = p };
}

void cloud_add_event(const struct cloud *c, struct cloud_vm vm, enum cloud_event event, struct change_list *list)
{
	for (int is_ip6 = 0; is_ip6 <= c->has_ip6; is_ip6++) {
		struct change put = put_dip(c, vm, is_ip6);
		if (event == CLOUD_DETACH) {
			add(list, (struct change){ .key = put.key, .is_delete = true });
		} else if (event == CLOUD_STOP) {
			add(list, change_of_step(&put.dip, put.dip.host, MOVE_STOP));
		} else {
			put.dip.move.step = event == CLOUD_START ? MOVE_START : MOVE_NONE;
			add(list, put);
			if (c->has_groups)
				add(list, put_policy(c, vm, is_ip6));
		}
	}
}

void cloud_add_move_step(const struct cloud *c, struct cloud_vm vm, enum move_step step, struct change_list *list)
{
	for (int is_ip6 = 0; is_ip6 <= c->has_ip6; is_ip6++) {
		struct change put = put_dip(c, vm, is_ip6);
		put.dip.move.step = (uint8_t)step;
		add(list, put);
	}
}

// Is item *i among the next n? If not, skips them.
static bool is_among(uint32_t *i, uint32_t n)
{
	if (*i < n)
		return true;
	*i -= n;
	return false;
}

static bool add_item(const struct cloud *c, uint32_t i, struct change_list *list)
{
	if (is_among(&i, 1))
		add(list, cloud_put_settings(c));
	else if (is_among(&i, c->n_muxes))
		add(list, cloud_put_mux(c, i));
	else if (is_among(&i, c->n_hosts))
		add(list, cloud_put_host(c, i));
	else if (c->has_groups && is_among(&i, cloud_n_tenants(c)))
		add(list, cloud_put_group(i));
	else if (c->has_networks && is_among(&i, cloud_n_tenants(c)))
		add(list, put_network(c, i));
	else if (is_among(&i, cloud_n_vms(c)))
		cloud_add_event(c, cloud_vm(c, i), CLOUD_ATTACH, list);
	else if (is_among(&i, cloud_n_vips(c)))
		add(list, cloud_put_vip(c, i, false, 1));
	else if (c->has_ip6 && is_among(&i, cloud_n_vips(c)))
		add(list, cloud_put_vip(c, i, true, 1));
	else
		return false;
	return true;
}

bool cloud_next(const struct cloud *c, uint32_t *cursor, uint32_t n_changes, struct change_list *list)
{
	const uint32_t first = *cursor;
	while (list->n < n_changes && add_item(c, *cursor, list))
		++*cursor;
	return *cursor != first;
}
