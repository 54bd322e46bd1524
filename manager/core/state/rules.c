#include "manager/core/state/rules.h"

#include <string.h>

#include "common/model/limits.h"
#include "manager/core/state/too_early.h"
#include "common/model/objects/machine.h"
#include "common/model/objects/site_size.h"
#include "common/model/replay/old_schemas.h"
#include "manager/core/access/access_rules.h"
#include "manager/core/joining/join_prefixes.h"
#include "manager/core/joining/join_rules.h"
#include "manager/core/joining/token_rules.h"
#include "manager/core/machines/machine_rules.h"
#include "manager/core/state/locator_rules.h"
#include "manager/core/networks/member_rules.h"
#include "manager/core/networks/prefix_rules.h"
#include "manager/core/pools/pool_rules.h"
#include "manager/core/state/address_rules.h"
#include "manager/core/state/drains.h"
#include "manager/core/state/group_rules.h"
#include "manager/core/state/marks.h"
#include "manager/core/state/move_rules.h"
#include "manager/core/trust/trust_rules.h"

#define INTERFACE_NAME_BYTES 16 // IFNAMSIZ of Linux, with the terminator

// For authors that may not know what has the address.
static int refuse_in_use(const struct ip_addr *addr, const char *field, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	return error_set(err, ERR_CONFLICT, "%s: %s is in use; choose another address", field, ip_addr_format(addr, text));
}

// A mux or host other than the one of this kind and name that has the address.
static const struct node_info *find_node_with_addr(const struct object_index *nodes, const struct ip_addr *addr,
                                                   const char *except)
{
	struct object_walk walk = object_index_at(nodes, addr);
	for (const struct node_info *node; (node = object_walk_next(&walk)) != NULL;)
		if (except == NULL || strcmp(node->name, except) != 0)
			return node;
	return NULL;
}

// An address that a VIP, DIP, mux or host wants must not be another mux's or host's. `node`: the change of that mux or host, or NULL.
static int check_no_node_has(const struct cluster_state *s, const struct ip_addr *addr, const struct change *node,
                             const char *field, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	const char *mux_name = node != NULL && node->key.kind == OBJECT_MUX ? node->key.name : NULL;
	const char *host_name = node != NULL && node->key.kind == OBJECT_HOST ? node->key.name : NULL;
	const struct node_info *mux = find_node_with_addr(&s->index.muxes, addr, mux_name);
	const struct node_info *host = find_node_with_addr(&s->index.hosts, addr, host_name);
	if (node != NULL && machine_rules_may_share(&s->store, node, mux, addr))
		mux = NULL;
	if (node != NULL && machine_rules_may_share(&s->store, node, host, addr))
		host = NULL;
	if (mux == NULL && host == NULL)
		return 0;
	if (s->hides_names)
		return refuse_in_use(addr, field, err);
	return error_set(err, ERR_CONFLICT, "%s: %s is the address of %s \"%s\"; choose another one", field,
	                 ip_addr_format(addr, text), mux != NULL ? "mux" : "host", mux != NULL ? mux->name : host->name);
}

static int check_not_attached(const struct cluster_state *s, const struct ip_addr *addr, const char *field,
                              struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	const struct dip_info *dip = store_lookup_address(&s->store, addr);
	if (dip == NULL || store_lookup_machine(&s->store, addr) != NULL) // check_no_node_has judges a host's address
		return 0;
	if (s->hides_names)
		return refuse_in_use(addr, field, err);
	return error_set(err, ERR_CONFLICT, "%s: %s is the DIP of VM \"%s\" on host \"%s\"; choose another address", field,
	                 ip_addr_format(addr, text), dip->vm, dip->host);
}

static int check_no_vip(const struct cluster_state *s, const struct ip_addr *addr, const char *field, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	const struct vip_config *vip = store_match_vip(&s->store, addr);
	if (vip == NULL)
		return 0;
	return error_set(err, ERR_CONFLICT, "%s: %s is %s; choose another address", field, ip_addr_format(addr, text),
	                 vip->vm.prefix_bits != 0 ? "in the prefix of a VIP" : "a VIP");
}

// `except`: a DIP that may keep its own; or NULL.
static int check_no_via(const struct cluster_state *s, const struct ip_addr *addr, const struct ip_addr *except,
                        const char *field, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	char other[IP_ADDR_TEXT_BYTES];
	const struct dip_info *dip = cluster_state_lookup_via(s, addr);
	if (dip == NULL || (except != NULL && ip_addr_equal(&dip->dip, except)))
		return 0;
	if (s->hides_names)
		return refuse_in_use(addr, field, err);
	return error_set(err, ERR_CONFLICT, "%s: %s is the %s of DIP %s; choose another address", field,
	                 ip_addr_format(addr, text), dip_info_has_via(dip) ? "via" : "locator",
	                 ip_addr_format(&dip->dip, other));
}

static int check_cluster(const struct cluster_state *s, const struct change *c, struct error *err)
{
	if (c->is_delete)
		return error_set(err, ERR_INVALID, "cluster: cannot be deleted");
	if (c->cluster.cluster_id == 0)
		return error_set(err, ERR_INVALID, "cluster.cluster_id: must not be 0");
	const struct cluster_info *old = &s->store.cluster;
	bool is_same = old->cluster_id == c->cluster.cluster_id && old->hash_seed == c->cluster.hash_seed;
	if (s->store.has_cluster && !is_same)
		return error_set(err, ERR_CONFLICT, "cluster: is set once and cannot change");
	return 0;
}

static int check_settings(const struct cluster_state *s, struct change *c, struct error *err)
{
	const bool is_keyed = store_would_key_hash6(&s->store, c->is_delete ? HASH6_DEFAULT : c->settings.ip6_hash);
	if (s->n_vips6 > 0 && is_keyed != store_has_keyed_hash6(&s->store))
		return error_set(
			err, ERR_CONFLICT,
			"security.ip6_hash: a change would move the connections of %u IPv6 VIPs; keep \"%s\", or delete "
			"those VIPs first",
			s->n_vips6, is_keyed ? "plain" : "keyed");
	if (c->is_delete)
		return 0;
	const int code = replay_check_settings(&s->store, &c->settings, err);
	return code != 0 ? code : cluster_settings_validate(&c->settings, err);
}

// Keys without any are the wish for new ones: it holds for those that are there now. Else it must be the step after these.
static int check_keys(const struct cluster_state *s, struct change *c, struct error *err)
{
	const struct cluster_keys *old = &s->store.keys;
	if (c->is_delete)
		return error_set(err, ERR_INVALID, "keys: cannot be deleted");
	if (c->keys.signing.id == 0) {
		if (!s->store.has_keys)
			return error_set(err, ERR_NOT_FOUND, "keys: the leader is about to create the first ones; try again");
		c->keys = cluster_keys_hurry(old);
		return 0;
	}
	struct cluster_keys next = cluster_keys_step(old, &c->keys.other);
	if (s->store.has_keys && !cluster_keys_equal(&next, &c->keys))
		return error_set(err, ERR_CONFLICT, "keys: have changed meanwhile");
	return 0;
}

static int check_dip_of_vip(const struct cluster_state *s, const struct ip_addr *dip, const char *field,
                            struct error *err)
{
	int code = check_no_vip(s, dip, field, err);
	return code != 0 ? code : check_no_via(s, dip, NULL, field, err);
}

static int check_dips_of_vip(const struct cluster_state *s, const struct vip_config *vip, struct error *err)
{
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		for (uint32_t k = 0; k < vip->endpoints[i].n_dips; k++)
			if (check_dip_of_vip(s, &vip->endpoints[i].dips[k].dip, "dips", err) != 0)
				return error_prefix(err, "endpoint \"%s\": ", vip->endpoints[i].name);
	// In a network, this list may hold whole subnets, with their private VIPs.
	for (uint32_t i = 0; vip->network[0] == '\0' && i < vip->n_snat_dips; i++)
		if (check_dip_of_vip(s, &vip->snat_dips[i], "snat.dips", err) != 0)
			return ERR_CONFLICT;
	return vip_config_has_vm(vip) ? check_dip_of_vip(s, &vip->vm.dip, "vm.dip", err) : 0;
}

// A DIP is in the list of a VIP, whether it is attached or not.
static int check_no_holder(const struct cluster_state *s, const struct ip_addr *addr, const char *field,
                           struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	char other[IP_ADDR_TEXT_BYTES];
	uint32_t i = 0;
	const struct network_facts networks = state_index_network_facts(&s->index, &s->store);
	const struct vip_config *holder = cluster_state_next_holder(s, addr, &i);
	if (holder != NULL && holder->network[0] != '\0')
		holder = member_rules_find_holder(&networks, addr);
	if (holder == NULL)
		return 0;
	if (s->hides_names)
		return refuse_in_use(addr, field, err);
	return error_set(err, ERR_CONFLICT, "%s: %s is a DIP of VIP %s; choose another address", field,
	                 ip_addr_format(addr, text), ip_addr_format(&holder->vip, other));
}

static int check_vip_is_no_dip(const struct cluster_state *s, const struct vip_config *vip, struct error *err)
{
	const char *field = vip->is_private ? "private" : "vip";
	int code = check_not_attached(s, &vip->vip, field, err);
	if (code == 0)
		code = check_no_holder(s, &vip->vip, field, err);
	return code != 0 ? code : check_no_via(s, &vip->vip, NULL, field, err);
}

static int check_ranges_stay(const struct vip_config *vip, const struct snat_pool *pool, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	char other[IP_ADDR_TEXT_BYTES];
	char where[IP_ENDPOINT_TEXT_BYTES];
	struct lease lease;
	if (vip->snat.range_size != pool->range_size)
		return error_set(err, ERR_CONFLICT,
		                 "snat.range_size: %u ranges of %u ports are leased; first end their leases: apply %s without "
		                 "\"snat\", or delete it",
		                 pool->n_held, pool->range_size, ip_addr_format(&vip->vip, text));
	for (uint32_t port = 0; port < vip->snat.first_port; port += pool->range_size)
		if (snat_pool_lookup(pool, port, &lease))
			return error_set(err, ERR_CONFLICT,
			                 "snat.first_port: %u is leased to %s for SNAT; `anantactl snat revoke %s`, or leave "
			                 "first_port below it",
			                 lease.first_port, ip_addr_format(&lease.dip, other),
			                 ip_endpoint_format(&vip->vip, lease.first_port, where));
	return 0;
}

static int check_endpoints_are_not_leased(const struct vip_config *vip, const struct snat_pool *pool, struct error *err)
{
	char other[IP_ADDR_TEXT_BYTES];
	char where[IP_ENDPOINT_TEXT_BYTES];
	struct lease lease;
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		const struct endpoint *e = &vip->endpoints[i];
		for (uint32_t port = e->port; port <= endpoint_last_port(e); port = (port | (pool->range_size - 1u)) + 1)
			if (snat_pool_lookup(pool, port, &lease))
				return error_set(err, ERR_CONFLICT,
				                 "endpoint \"%s\": port %u is leased to %s for SNAT; `anantactl snat revoke %s`, or "
				                 "choose another port",
				                 e->name, port, ip_addr_format(&lease.dip, other),
				                 ip_endpoint_format(&vip->vip, (uint16_t)port, where));
	}
	return 0;
}

static int check_leases_stay(const struct cluster_state *s, const struct vip_config *vip, struct error *err)
{
	const struct snat_pool *pool = snat_state_lookup_pool(&s->snat, &vip->vip);
	if (pool == NULL || pool->n_held == 0 || vip->n_snat_dips == 0)
		return 0;
	int code = check_ranges_stay(vip, pool, err);
	return code != 0 || vip->snat.as_is ? code : check_endpoints_are_not_leased(vip, pool, err);
}

// Managers of version 0.1.0 refuse endpoints without DIPs.
static int check_has_dips(const struct cluster_state *s, const struct vip_config *vip, struct error *err)
{
	for (uint32_t i = 0; replays_before(&s->store, SCHEMA_ATTACHED) && i < vip->n_endpoints; i++)
		if (vip->endpoints[i].n_dips == 0)
			return error_set(
				err, ERR_INVALID,
				"endpoints[%u].dips: must contain at least one backend until all programs are upgraded, and "
				"`anantactl cluster finalize` has run",
				i);
	return 0;
}

static int check_vip_put(const struct cluster_state *s, struct vip_config *vip, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	const struct vip_config *old = store_lookup_vip(&s->store, &vip->vip);
	const struct network_facts networks = state_index_network_facts(&s->index, &s->store);
	int code = vip_config_validate(vip, err);
	if (code == 0)
		code = check_has_dips(s, vip, err);
	if (code == 0)
		code = member_rules_check_vip(&networks, vip, err);
	if (code != 0)
		return code;
	if (old != NULL && strcmp(old->tenant, vip->tenant) != 0)
		return error_set(err, ERR_CONFLICT, "tenant: %s belongs to tenant \"%s\", not to \"%s\"; delete it there first",
		                 ip_addr_format(&vip->vip, text), old->tenant, vip->tenant);
	code = old == NULL ? site_size_check_room(&s->store, SITE_VIPS, err) : 0;
	if (code == 0 && old == NULL)
		code = check_vip_is_no_dip(s, vip, err);
	if (code == 0 && old == NULL)
		code = check_no_node_has(s, &vip->vip, NULL, "vip", err);
	if (code == 0 && old == NULL)
		code = check_no_vip(s, &vip->vip, "vip", err);
	if (code == 0)
		code = address_rules_check_prefix(s, vip, err);
	if (code == 0)
		code = check_dips_of_vip(s, vip, err);
	return code != 0 ? code : check_leases_stay(s, vip, err);
}

static int check_vip(const struct cluster_state *s, struct change *c, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	if (!c->is_delete && replay_check_vip(&s->store, c->vip, err) != 0)
		return ERR_INVALID;
	if (!c->is_delete && vip_is_unplaced(c->vip)) // only before SCHEMA_SITES: pools have placed it since
		return error_set(err, ERR_INVALID, "pool: needs `anantactl cluster finalize`");
	if (!c->is_delete)
		return check_vip_put(s, c->vip, err);
	if (store_lookup_vip(&s->store, &c->key.addr) == NULL)
		return error_set(err, ERR_NOT_FOUND, "vip: %s is not configured", ip_addr_format(&c->key.addr, text));
	return 0;
}

static int check_node_addr(const struct cluster_state *s, const struct change *c, const struct ip_addr *addr,
                           const char *field, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	const char *problem = ip_addr_problem(addr);
	if (problem != NULL)
		return error_set(err, ERR_INVALID, "%s: %s is not a usable host address: %s", field, ip_addr_format(addr, text),
		                 problem);
	int code = check_no_node_has(s, addr, c, field, err);
	if (code == 0)
		code = check_no_vip(s, addr, field, err);
	if (code == 0)
		code = check_not_attached(s, addr, field, err);
	return code != 0 ? code : check_no_via(s, addr, NULL, field, err);
}

static int check_node_addr6(const struct cluster_state *s, const struct change *c, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	if (ip_addr_is_unspecified(&c->node.addr6))
		return 0;
	if (ip_addr_is_v4(&c->node.addr6))
		return error_set(err, ERR_INVALID, "address6: %s is no IPv6 address", ip_addr_format(&c->node.addr6, text));
	if (!ip_addr_is_v4(&c->node.addr))
		return error_set(err, ERR_INVALID, "address6: only a node whose address is IPv4 has a second one, got %s",
		                 ip_addr_format(&c->node.addr, text));
	return check_node_addr(s, c, &c->node.addr6, "address6", err);
}

static int check_outside(const struct cluster_state *s, struct change *c, struct error *err)
{
	struct node_info *node = &c->node;
	if (c->key.kind == OBJECT_MUX)
		node->outside = (struct outside){ 0 };
	int code = address_rules_check_outside(&node->outside, err);
	for (int i = 0; code == 0 && i < 2; i++) {
		const struct ip_addr *addr = &node->outside.addrs[i];
		if (ip_addr_is_unspecified(addr))
			continue;
		if (ip_addr_equal(addr, &node->addr) || ip_addr_equal(addr, &node->addr6))
			return error_set(err, ERR_INVALID, "outside: must differ from the host's own address");
		code = check_node_addr(s, c, addr, "outside", err);
		if (code == 0)
			code = check_no_holder(s, addr, "outside", err);
	}
	return code;
}

static int check_node_put(const struct cluster_state *s, struct change *c, const char *what, struct error *err)
{
	bool is_mux = c->key.kind == OBJECT_MUX;
	bool is_new =
		(is_mux ? store_lookup_mux(&s->store, c->node.name) : store_lookup_host(&s->store, c->node.name)) == NULL;
	if (!text_is_name(c->node.name))
		return error_set(err, ERR_INVALID, "%s.name: must be 1 to 63 characters from A-Z a-z 0-9 . _ -", what);
	if (is_new && site_size_check_room(&s->store, is_mux ? SITE_MUXES : SITE_HOSTS, err) != 0)
		return ERR_LIMIT;
	int code = check_node_addr(s, c, &c->node.addr, "address", err);
	if (code == 0)
		code = check_node_addr6(s, c, err);
	if (code == 0)
		code = check_outside(s, c, err);
	return code != 0 ? error_prefix(err, "%s.", what) : 0;
}

static int check_mux(const struct cluster_state *s, struct change *c, struct error *err)
{
	if (!c->is_delete)
		return check_node_put(s, c, "mux", err);
	if (store_lookup_mux(&s->store, c->key.name) == NULL)
		return error_set(err, ERR_NOT_FOUND, "mux: no mux \"%s\" is known", c->key.name);
	return 0;
}

static int check_host(const struct cluster_state *s, struct change *c, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	if (!c->is_delete) {
		const int code = check_node_put(s, c, "host", err);
		return code != 0 ? code : join_prefixes_check_added(&s->store, &c->node, err);
	}
	if (store_lookup_host(&s->store, c->key.name) == NULL)
		return error_set(err, ERR_NOT_FOUND, "host: no host \"%s\" is known", c->key.name);
	uint32_t i = 0;
	for (const struct dip_info *dip; (dip = cluster_state_next_attached(s, c->key.name, &i)) != NULL;)
		if (store_lookup_machine(&s->store, &dip->dip) == NULL)
			return error_set(err, ERR_CONFLICT,
			                 "host: \"%s\" has DIP %s attached; start its VM elsewhere, or run `anantactl vm stop %s "
			                 "%s --dip %s`, which keeps the address",
			                 c->key.name, ip_addr_format(&dip->dip, text), dip->vm, c->key.name, text);
	return 0;
}

// The DIPs of an interface are one VM's. Before SCHEMA_ADDRESSES it has one of each family.
static int check_interface_free(const struct cluster_state *s, const struct dip_info *dip, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	char mac[MAC_TEXT_BYTES];
	const bool takes_more = !replays_before(&s->store, SCHEMA_ADDRESSES);
	uint32_t i = 0;
	for (const struct dip_info *other; (other = cluster_state_next_attached(s, dip->host, &i)) != NULL;) {
		if (ip_addr_equal(&other->dip, &dip->dip) || strcmp(other->interface, dip->interface) != 0 ||
		    dip_info_is_shared(other))
			continue;
		const bool is_same_vm = takes_more && strcmp(other->vm, dip->vm) == 0;
		if (ip_addr_is_same_family(&other->dip, &dip->dip) && !is_same_vm)
			return error_set(err, ERR_CONFLICT, "interface: \"%s\" of host \"%s\" has DIP %s already; %s",
			                 dip->interface, dip->host, ip_addr_format(&other->dip, text),
			                 takes_more ? "a further DIP must have the same VM name"
			                            : "it takes one IPv4 and one IPv6");
		if (dip_info_has_mac(other) && dip_info_has_mac(dip) && memcmp(other->mac, dip->mac, sizeof dip->mac) != 0)
			return error_set(
				err, ERR_CONFLICT,
				"mac: the VM behind interface \"%s\" of host \"%s\" has %s, as DIP %s says; detach that first",
				dip->interface, dip->host, mac_format(other->mac, mac), ip_addr_format(&other->dip, text));
	}
	return move_rules_check_interface(s, dip, err);
}

// Version 0.1.0 knows kernel interfaces and VMs with a known MAC only.
static int check_port(const struct cluster_state *s, const struct dip_info *dip, struct error *err)
{
	static const char until[] = "until all programs are upgraded, and `anantactl cluster finalize` has run";
	const bool is_old = replays_before(&s->store, SCHEMA_ATTACHED);
	if (dip_info_is_vhost_user(dip) && is_old)
		return error_set(err, ERR_INVALID, "interface: must be a kernel interface, not a socket's path, %s", until);
	if (dip_info_is_vhost_user(dip) && !text_is_path(dip->interface))
		return error_set(err, ERR_INVALID,
		                 "interface: the path of a socket must be absolute, without //, . and .., of up to %d "
		                 "characters from A-Z a-z 0-9 . _ - /",
		                 NAME_BYTES - 1);
	if (!dip_info_is_vhost_user(dip) &&
	    (!text_is_name(dip->interface) || strlen(dip->interface) >= INTERFACE_NAME_BYTES))
		return error_set(err, ERR_INVALID, "interface: must be 1 to %d characters from A-Z a-z 0-9 . _ -",
		                 INTERFACE_NAME_BYTES - 1);
	if (!dip_info_has_mac(dip) && is_old)
		return error_set(err, ERR_INVALID, "mac: must be given %s", until);
	if ((dip->mac[0] & 1) != 0)
		return error_set(err, ERR_INVALID, "mac: must be a unicast address");
	return 0;
}

// What DHCP tells the VM.
static int check_dhcp(const struct dip_info *dip, struct error *err)
{
	for (uint32_t i = 0; i < sizeof dip->dns / sizeof *dip->dns; i++)
		if (!ip_addr_is_unspecified(&dip->dns[i]) && !ip_addr_is_same_family(&dip->dns[i], &dip->dip))
			return error_set(err, ERR_INVALID, "dns: must be addresses of the DIP's family");
	if (ip_addr_is_unspecified(&dip->gateway))
		return 0;
	if (!ip_addr_is_v4(&dip->dip) || !ip_addr_is_v4(&dip->gateway))
		return error_set(err, ERR_INVALID, "gateway: is for IPv4 only; over IPv6 it is always fe80::1");
	const uint32_t difference = be32_to(ip_addr_to_v4(&dip->dip) ^ ip_addr_to_v4(&dip->gateway));
	if (dip->subnet_bits == 0 || difference == 0 ||
	    (dip->subnet_bits < 32 && difference >> (32 - dip->subnet_bits) != 0))
		return error_set(err, ERR_INVALID,
		                 "gateway: must be another address of the DIP's subnet, or have the length /32");
	return 0;
}

static int check_usable(const struct ip_addr *dip, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	const char *problem = ip_addr_problem(dip);
	if (problem == NULL)
		return 0;
	return error_set(err, ERR_INVALID, "dip: %s is not a usable VM address: %s", ip_addr_format(dip, text), problem);
}

int rules_check_unused(const struct cluster_state *s, const struct ip_addr *dip, struct error *err)
{
	int code = check_usable(dip, err);
	if (code == 0)
		code = check_not_attached(s, dip, "dip", err);
	if (code == 0)
		code = check_no_vip(s, dip, "dip", err);
	if (code == 0)
		code = check_no_node_has(s, dip, NULL, "dip", err);
	if (code == 0)
		code = check_no_via(s, dip, NULL, "dip", err);
	if (code == 0)
		code = locator_rules_check_not_resting(&s->store, dip, err);
	return code != 0 ? code : site_size_check_room(&s->store, SITE_DIPS, err);
}

static int check_dip_fields(const struct cluster_state *s, const struct dip_info *dip, struct error *err)
{
	if (check_usable(&dip->dip, err) != 0)
		return ERR_INVALID;
	if (!text_is_name(dip->vm))
		return error_set(err, ERR_INVALID, "name: a VM's name must be 1 to 63 characters from A-Z a-z 0-9 . _ -");
	return check_dhcp(dip, err) != 0 ? ERR_INVALID : check_port(s, dip, err);
}

static int check_via(const struct cluster_state *s, const struct dip_info *dip, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	char other[IP_ADDR_TEXT_BYTES];
	if (!dip_info_has_via(dip))
		return 0;
	const char *problem = ip_addr_problem(&dip->via);
	if (problem != NULL)
		return error_set(err, ERR_INVALID, "via: %s is not an address that packets can be sent to: %s",
		                 ip_addr_format(&dip->via, text), problem);
	if (ip_addr_is_same_family(&dip->via, &dip->dip))
		return error_set(err, ERR_INVALID,
		                 "via: %s is of the same family as DIP %s; leave it out, or give one of the other family",
		                 ip_addr_format(&dip->via, text), ip_addr_format(&dip->dip, other));
	int code = check_no_vip(s, &dip->via, "via", err);
	if (code == 0)
		code = check_no_node_has(s, &dip->via, NULL, "via", err);
	if (code == 0)
		code = check_not_attached(s, &dip->via, "via", err);
	if (code == 0)
		code = check_no_holder(s, &dip->via, "via", err);
	return code != 0 ? code : check_no_via(s, &dip->via, &dip->dip, "via", err);
}

// From SCHEMA_OWNERS on, VMs that are expected count too, or a host could prepare any number of moves.
static int check_quota_of_host(const struct cluster_state *s, const struct dip_info *dip, struct error *err)
{
	const char *host = dip->host;
	struct identity agent = { .role = IDENTITY_AGENT };
	memcpy(agent.name, host, sizeof agent.name);
	const struct grant *g = store_lookup_grant(&s->store, &agent);
	uint32_t n = 0;
	if (g == NULL || g->max_dips == 0)
		return 0;
	uint32_t i = 0;
	for (const struct dip_info *other; (other = cluster_state_next_address(s, host, &i)) != NULL;) {
		const bool is_expected = !replays_before(&s->store, SCHEMA_OWNERS) && other->move.is_incoming &&
		                         strcmp(other->move.other_host, host) == 0;
		n += (is_expected || strcmp(other->host, host) == 0) && !ip_addr_equal(&other->dip, &dip->dip) &&
		     store_lookup_machine(&s->store, &other->dip) == NULL && !dip_info_is_shared(other);
	}
	if (n < g->max_dips)
		return 0;
	return error_set(err, ERR_LIMIT,
	                 "host: \"%s\" has %u DIPs, and its quota is %u; see `anantactl host set --max-dips`", host, n,
	                 g->max_dips);
}

static int check_host_is_known(const struct cluster_state *s, const char *host, struct error *err)
{
	if (store_lookup_host(&s->store, host) != NULL)
		return 0;
	return error_set(err, ERR_NOT_FOUND, "host: no host \"%s\" is known; a host appears when its agent connects", host);
}

int rules_check_place(const struct cluster_state *s, const struct dip_info *dip, struct error *err)
{
	const struct network_facts networks = state_index_network_facts(&s->index, &s->store);
	int code = check_port(s, dip, err);
	if (code == 0)
		code = check_host_is_known(s, dip->host, err);
	if (code == 0)
		code = member_rules_check_place(&networks, dip, err);
	if (code == 0)
		code = check_quota_of_host(s, dip, err);
	return code != 0 ? code : check_interface_free(s, dip, err);
}

int rules_refuse_attached(const struct dip_info *holder, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	return error_set(err, ERR_CONFLICT, "dip: %s is attached on host \"%s\" as VM \"%s\"; detach it there first",
	                 ip_addr_format(&holder->dip, text), holder->host, holder->vm);
}

int rules_check_attachment(const struct cluster_state *s, struct dip_info *dip, struct error *err)
{
	const struct dip_info *old = store_lookup_address(&s->store, &dip->dip);
	const bool is_here = old != NULL && strcmp(old->host, dip->host) == 0;
	const struct network_facts networks = state_index_network_facts(&s->index, &s->store);
	int code = member_rules_check_address(&networks, dip, err);
	if (code == 0)
		code = check_dip_fields(s, dip, err);
	if (code == 0)
		code = check_host_is_known(s, dip->host, err);
	if (code == 0)
		code = member_rules_check_place(&networks, dip, err);
	if (code != 0)
		return code;
	if (old != NULL && !is_here && replays_before(&s->store, SCHEMA_OWNERS))
		return rules_refuse_attached(old, err);
	dip->outside_slot = is_here && !old->is_stopped ? old->outside_slot : address_rules_free_slot(s, dip);
	code = old == NULL ? site_size_check_room(&s->store, SITE_DIPS, err) : 0;
	if (code == 0 && !is_here)
		code = check_quota_of_host(s, dip, err);
	if (code == 0)
		code = check_no_vip(s, &dip->dip, "dip", err);
	if (code == 0 && old == NULL)
		code = check_no_node_has(s, &dip->dip, NULL, "dip", err);
	if (code == 0)
		code = check_no_via(s, &dip->dip, NULL, "dip", err);
	if (code == 0)
		code = locator_rules_check_not_resting(&s->store, &dip->dip, err);
	if (code == 0)
		code = check_via(s, dip, err);
	return code != 0 ? code : check_interface_free(s, dip, err);
}

static int check_dip(const struct cluster_state *s, struct change *c, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	if (!c->is_delete)
		return rules_check_attachment(s, &c->dip, err);
	if (store_lookup_address(&s->store, &c->key.addr) == NULL)
		return error_set(err, ERR_NOT_FOUND, "dip: %s is not attached", ip_addr_format(&c->key.addr, text));
	return 0;
}

static int check_manager_put(const struct cluster_state *s, const struct manager_info *m, struct error *err)
{
	const struct manager_info *old = store_lookup_manager(&s->store, m->id);
	unsigned long long id = m->id;
	if (old != NULL && manager_info_equal(old, m))
		return 0;
	if (old != NULL)
		return error_set(err, ERR_CONFLICT,
		                 "manager: %llu is at %s; to move it, remove it and add it with a new number", id, old->api);
	if (m->id <= s->last_manager)
		return error_set(err, ERR_CONFLICT, "manager: number %llu was used before; the next free one is %llu", id,
		                 (unsigned long long)s->last_manager + 1);
	for (uint32_t i = 0; i < s->store.managers.n; i++) {
		const struct manager_info *other = store_manager(&s->store, i);
		if (strcmp(other->api, m->api) == 0 || strcmp(other->raft, m->raft) == 0 || strcmp(other->api, m->raft) == 0 ||
		    strcmp(other->raft, m->api) == 0)
			return error_set(err, ERR_CONFLICT, "manager: an address of %llu is already used by manager %llu", id,
			                 (unsigned long long)other->id);
	}
	if (s->store.managers.n >= LIMIT_MANAGERS)
		return error_set(err, ERR_LIMIT, "the site holds %u managers already, which is the limit", LIMIT_MANAGERS);
	return 0;
}

static int check_manager(const struct cluster_state *s, const struct change *c, struct error *err)
{
	struct ip_addr addr;
	uint16_t port;
	uint64_t id;
	if (c->is_delete) {
		if (!text_parse_u64(c->key.name, 1, INT64_MAX, &id) || store_lookup_manager(&s->store, id) == NULL)
			return error_set(err, ERR_NOT_FOUND, "manager: there is none with number %s", c->key.name);
		if (s->store.managers.n == 1)
			return error_set(err, ERR_CONFLICT, "manager: %s is the last one", c->key.name);
		return 0;
	}
	if (c->manager.id == 0 || c->manager.id > INT64_MAX)
		return error_set(err, ERR_INVALID, "manager: its number must be from 1 to 2^63 - 1");
	if (ip_endpoint_parse(c->manager.api, &addr, &port, err) != 0)
		return error_prefix(err, "manager.api: ");
	if (ip_endpoint_parse(c->manager.raft, &addr, &port, err) != 0)
		return error_prefix(err, "manager.raft: ");
	if (!ip_addr_is_v4(&addr) && replays_before(&s->store, SCHEMA_SITES))
		return error_set(err, ERR_INVALID, "manager.raft: must be an IPv4 address with a port");
	if (strcmp(c->manager.api, c->manager.raft) == 0)
		return error_set(err, ERR_INVALID,
		                 "manager.raft: is the same as its api address; each needs a port of its own");
	return check_manager_put(s, &c->manager, err);
}

#pragma GCC diagnostic error "-Wswitch" // a new kind of object needs a case here
static int check_by_kind(const struct cluster_state *s, struct change *c, uint64_t now_ms, struct error *err)
{
	switch (c->key.kind) {
	case OBJECT_CLUSTER: return check_cluster(s, c, err);
	case OBJECT_KEYS: return check_keys(s, c, err);
	case OBJECT_VIP: return check_vip(s, c, err);
	case OBJECT_MUX: return check_mux(s, c, err);
	case OBJECT_HOST: return check_host(s, c, err);
	case OBJECT_DIP: return check_dip(s, c, err);
	case OBJECT_MANAGER: return check_manager(s, c, err);
	case OBJECT_GROUP:
	case OBJECT_DIP_POLICY: return group_rules_check(s, c, err);
	case OBJECT_HISTORY: return error_set(err, ERR_INVALID, "history: only the managers set it");
	case OBJECT_BINDING: return error_set(err, ERR_INVALID, "binding: only the managers set it");
	case OBJECT_FREED_POLICY: return error_set(err, ERR_INVALID, "freed-policy: only the managers set it");
	case OBJECT_FORMER_DIP: return error_set(err, ERR_INVALID, "former-dip: only the managers set it");
	case OBJECT_JOIN: return error_set(err, ERR_INVALID, "join: only the managers set it");
	case OBJECT_ACCESS:
	case OBJECT_GATEWAY: return access_rules_check(&s->store, c, err);
	case OBJECT_TOKEN: return token_rules_check(&s->store, c, now_ms, err);
	case OBJECT_POOL:
	case OBJECT_REST: return pool_rules_check_change(&s->store, &s->index.pools, c, err);
	case OBJECT_NETWORK: break; // cluster_state_take_network checks it, since its quotas depend on the author
	case OBJECT_BLOCK_REST:
		return c->is_delete ? 0 : error_set(err, ERR_INVALID, "block-rest: only the managers set it");
	case OBJECT_LOCATOR_REST: return error_set(err, ERR_INVALID, "locator-rest: only the managers set it");
	case OBJECT_DRAIN: return drains_check_change(s, c, err);
	case OBJECT_UNHEALTHY:
	case OBJECT_HOST_GONE:
	case OBJECT_MUX_DRAIN:
	case OBJECT_VIP_DIVERT:
	case OBJECT_VIP_BLACKHOLE: return marks_check_change(s, c, err);
	case OBJECT_GRANT:
	case OBJECT_STANDING:
	case OBJECT_QUOTA: return trust_rules_check(&s->store, c, now_ms, err);
	case OBJECT_SETTINGS: return check_settings(s, c, err);
	}
	return error_set(err, ERR_INVALID, "a change of an object that is not known here");
}

int rules_check_change(const struct cluster_state *s, struct change *c, uint64_t now_ms, struct error *err)
{
	const int code = check_by_kind(s, c, now_ms, err);
	return code != 0 ? code : prefix_rules_check(&s->store, c, err);
}

static bool displaces_claim(const struct store *store, const struct change *c)
{
	if (c->key.kind != OBJECT_HOST && c->key.kind != OBJECT_MUX)
		return false;
	return node_info_only_claims(store_lookup_machine(store, &c->node.addr), &c->node.addr) ||
	       node_info_only_claims(store_lookup_machine(store, &c->node.addr6), &c->node.addr6);
}

int rules_expand_join(const struct cluster_state *s, struct change_list *changes, uint64_t now_ms, uint32_t *ret_roles,
                      struct error *err)
{
	const struct join_facts facts = { &s->store, &s->index.muxes,   &s->index.hosts,   s->last_manager,
		                              now_ms,    &s->index.holders, &s->index.attached };
	int code = join_rules_expand(&facts, changes, ret_roles, err);
	// A policy, and whatever follows a deletion or a claim's end, can only be checked once the earlier changes are applied.
	for (uint32_t i = 0; code == 0 && i < changes->n; i++) {
		const struct change *c = &changes->items[i];
		if (c->is_delete || displaces_claim(&s->store, c))
			break;
		if (c->key.kind == OBJECT_GATEWAY || (!object_is_of_trust(c->key.kind) && !object_is_of_tenant(c->key.kind)))
			code = rules_check_change(s, &changes->items[i], now_ms, err);
	}
	return code;
}
