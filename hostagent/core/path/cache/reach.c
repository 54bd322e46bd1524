#include "hostagent/core/path/cache/reach.h"

#include "common/packet/ethernet.h"
#include "hostagent/core/path/packet/addresses.h"
#include "hostagent/core/path/packet/keys.h"

static struct ip_addr addr_of(const void *bytes)
{
	struct ip_addr addr;
	memcpy(addr.bytes, bytes, sizeof addr.bytes);
	return addr;
}

struct addr_ref reach_ref_of(const struct agent *a, const void *addr)
{
	const struct ip_addr copy = addr_of(addr);
	return ip_addr_is_v4(&copy) ? arp_addr_ref(ip_addr_to_v4(&copy)) : agent_lookup_handle(a, copy.bytes);
}

// A move copies the flow table, so no flow may begin or change in the kernel meanwhile.
static bool is_moving(const struct agent *a, struct addr_ref dip)
{
	const struct agent_move *m = a->config->n_moves > 0 ? agent_config_lookup_move(a->config, dip) : nullptr;
	return m != nullptr && (!m->is_here || m->is_leaving || m->wait != MOVE_WAIT_NONE);
}

bool reach_has_dip(const struct agent *a, struct addr_ref dip)
{
	static const struct mac unknown;
	const struct agent_config *c = a->config;
	const uint16_t port = addr_ref_is_none(dip) ? AGENT_NO_PORT : agent_config_lookup_dip(c, dip);
	if (port == AGENT_NO_PORT || !reach_has_port(a, port))
		return false;
	if (port == c->machine_port)
		return true;
	return c->network_of_port[port] == nullptr && !c->is_standby[port] && !mac_equal(&c->ports[port].mac, &unknown) &&
	       !is_moving(a, dip);
}

const struct flow_entry *reach_find_flow(const struct agent *a, const struct cache_key *key)
{
	const bool is_reply = key->action == CACHE_REPLY;
	const uint64_t *remote = is_reply ? key->dst : key->src;
	const bool is_ip6 = cache_addr_is_ip6(remote);
	const struct addr_ref far =
		is_ip6 ? flow_table_addr_hash(&a->flows, (const uint8_t *)remote) : reach_ref_of(a, remote);
	const struct addr_ref near = reach_ref_of(a, is_reply ? key->src : key->dst);
	struct flow_key of_flow =
		flow_key_make(is_reply ? near : far, is_reply ? far : near, (be16)key->ports, (be16)(key->ports >> 16),
	                  (uint8_t)key->protocol, is_reply ? FLOW_REPLY : FLOW_INBOUND);
	of_flow.remote6 = is_ip6 ? (const uint8_t *)remote : nullptr;
	return flow_of_key(a, of_flow);
}

const struct agent_whole *reach_find_whole(const struct agent *a, const void *addr)
{
	const struct ip_addr copy = addr_of(addr);
	const bool is_ip6 = !ip_addr_is_v4(&copy);
	return whole_of_vip(a, copy.bytes + (is_ip6 ? 0 : sizeof copy.bytes - sizeof(be32)), is_ip6);
}

struct addr_ref reach_find_dip_behind(const struct agent *a, const void *addr)
{
	const struct addr_ref ref = reach_ref_of(a, addr);
	const struct agent_whole *w = reach_find_whole(a, addr);
	if (w != nullptr || addr_ref_is_none(ref))
		return w != nullptr ? w->dip : ADDR_REF_NONE;
	return agent_config_lookup_dip(a->config, ref) != AGENT_NO_PORT ? ref : agent_config_dip_of_via(a->config, ref);
}

// A DIP has port entries only under the address to which muxes send its tunnels, since its flows must find them.
static struct addr_ref find_dip_of_port(const struct agent *a, const struct cache_key *key)
{
	const struct addr_ref dip = reach_find_dip_behind(a, key->src);
	const bool is_usual =
		!addr_ref_is_none(dip) && addr_ref_equal(agent_config_tunnel_dst(a->config, dip), reach_ref_of(a, key->src));
	return is_usual ? dip : ADDR_REF_NONE;
}

// The reply key of a leased as_is flow names its sender, which a packet's key does not. The machine is the likely one.
struct addr_ref reach_find_dip(const struct agent *a, const struct cache_key *key)
{
	if (key->action == CACHE_SERVE)
		return find_dip_of_port(a, key);
	const struct flow_entry *flow = reach_find_flow(a, key);
	if (flow != nullptr)
		return flow->dip;
	const struct addr_ref dip = reach_find_dip_behind(a, key->action == CACHE_REPLY ? key->src : key->dst);
	return addr_ref_is_none(dip) ? agent_machine_dip(a, cache_addr_is_ip6(key->dst)) : dip;
}

enum punt_reason reach_name_port(const struct agent *a, struct addr_ref dip, struct cache_dry_run *t)
{
	struct cache_entry *e = &t->entry;
	if (!reach_has_dip(a, dip))
		return PUNT_VM;
	const uint16_t port = agent_config_lookup_dip(a->config, dip);
	if (e->key.action != CACHE_UNWRAP && a->config->has_egress_limit[port]) // only the worker can delay a packet
		return PUNT_RATE_LIMIT;
	t->cookie.port = e->port = port;
	if (port == a->config->machine_port)
		return PUNT_NONE;
	e->link = a->links[port].index;
	e->traits = a->links[port].is_veth ? CACHE_TAKES_LARGE : 0;
	memcpy(e->vm_mac, &a->config->ports[port].mac, sizeof e->vm_mac);
	return PUNT_NONE;
}
