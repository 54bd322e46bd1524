// Changes of private networks, for the tests of the managers. Lists are separated by spaces, and bad text aborts.
#pragma once

#include "common/base/check.h"
#include "common/base/memory.h"
#include "tests/support/vip_builder.h"

static inline uint32_t read_prefixes(const char *text, struct ip_prefix *ret_prefixes)
{
	char word[IP_PREFIX_TEXT_BYTES];
	uint32_t n = 0;
	for (; *text != '\0'; text += strspn(text, " ")) {
		CHECK(text_format(word, sizeof word, "%.*s", (int)strcspn(text, " "), text));
		CHECK(ip_prefix_parse(word, &ret_prefixes[n++], NULL) == 0);
		text += strlen(word);
	}
	return n;
}

static inline struct change put_prefixes(const char *prefixes)
{
	struct change c = { .key.kind = OBJECT_SETTINGS, .settings = cluster_settings_default() };
	c.settings.n_network_prefixes = read_prefixes(prefixes, c.settings.network_prefixes);
	return c;
}

static inline struct change put_network(const char *tenant, const char *name, const char *subnets)
{
	struct network n = { .id = network_id(tenant, name) };
	CHECK(text_copy(n.tenant, sizeof n.tenant, tenant) && text_copy(n.name, sizeof n.name, name));
	n.n_subnets = read_prefixes(subnets, n.subnets);
	return (struct change){ .key = object_key_of(OBJECT_NETWORK, &n), .network = network_clone(&n) };
}

static inline struct change delete_network(const char *tenant, const char *name)
{
	return (struct change){ .key = { .kind = OBJECT_NETWORK, .addr = network_id(tenant, name) }, .is_delete = true };
}

// A host whose routes follow its VMs.
static inline struct change put_routing_host(const char *name, const char *addr)
{
	struct change c = test_put_node(OBJECT_HOST, name, addr);
	c.node.routes_follow = true;
	return c;
}

// A request without an address. The interface has the VM's name.
static inline struct change request_member(enum move_step step, const char *tenant, const char *network, const char *vm,
                                           const char *host)
{
	struct change c = { .key.kind = OBJECT_DIP,
		                .dip.move = { .step = (uint8_t)step, .network = network_id(tenant, network) } };
	CHECK(text_copy(c.dip.vm, sizeof c.dip.vm, vm) && text_copy(c.dip.host, sizeof c.dip.host, host));
	CHECK(step == MOVE_STOP || text_copy(c.dip.interface, sizeof c.dip.interface, vm));
	return c;
}

static inline struct change with_address(struct change request, const char *address)
{
	request.key.addr = request.dip.dip = test_addr(address);
	return request;
}

// A VIP of the network with one endpoint. With the address "0.0.0.0", it is private and asks for one.
static inline struct change put_network_vip(const char *tenant, const char *network, const char *name, const char *addr,
                                            bool is_private, const char *dip)
{
	struct vip_config *vip = test_vip(addr, tenant, (const char *[]){ dip, NULL });
	CHECK(text_copy(vip->network, sizeof vip->network, network) && text_copy(vip->name, sizeof vip->name, name));
	vip->is_private = is_private;
	return test_put_vip(vip);
}
