// Of a snapshot (config.h): the DIPs whose moves this host has a part in, and whose flows end with a change.
#include <stdlib.h>
#include <string.h>

#include "hostagent/core/config/config_build.h"

static void put_host(struct config_build *b, struct agent_move *m, const char *name)
{
	const struct node_info *host = store_lookup_host(b->store, name);
	if (host == nullptr || host->is_revoked)
		return;
	m->host[true] = config_handle(b, &host->addr6);
	m->host[!ip_addr_is_v4(&host->addr)] = config_handle(b, &host->addr);
}

static bool may_forward(const struct config_build *b, const char *host)
{
	return host[0] != '\0' && !store_host_is_revoked(b->store, host);
}

void config_add_move(struct config_build *b, const struct dip_info *info)
{
	struct agent_config *c = b->config;
	const struct node_info *own = store_lookup_host(b->store, b->host);
	const bool is_other = strcmp(info->move.other_host, b->host) == 0;
	struct agent_move *m = &c->moves[c->n_moves];
	*m = (struct agent_move){
		.dip = config_handle(b, &info->dip),
		.number = info->move.number,
		.is_here = strcmp(info->host, b->host) == 0,
		.is_incoming = is_other && info->move.is_incoming,
		.is_leaving = !is_other && info->move.is_incoming,
		.keeps_flows = is_other || (own != nullptr && outside_addr_for(&own->outside, &info->dip) != nullptr),
		.has_forwarder = may_forward(b, info->move.other_host) || may_forward(b, info->move.first_host),
		.wait = info->move.wait,
	};
	if (own != nullptr)
		m->outside_port = outside_first_port(&own->outside, &info->dip, dip_info_slot_left_on(info, b->host));
	m->is_routed_elsewhere = m->is_here && info->move.first_host[0] != '\0';
	m->port = agent_config_lookup_dip(c, m->dip);
	put_host(b, m, info->host);
	config_map_insert(b, &c->move_ways, m->dip, (uint16_t)c->n_moves);
	if (dip_info_has_via(info))
		config_map_insert(b, &c->move_ways, config_handle(b, &info->via), (uint16_t)c->n_moves);
	c->n_moves++;
}

static const struct agent_dip *find_dip(const struct agent_config *c, const struct ip_addr *addr)
{
	return bsearch(addr, c->dips, c->n_dips, sizeof *c->dips, ip_addr_compare_items);
}

// A DIP that cannot be served for now may have its VM again. Where the VM is expected anew, what is known of it is out of date.
static bool keeps_flows(const struct agent_config *before, const struct agent_dip *old, struct addr_ref ref,
                        const struct agent_config *now)
{
	const struct agent_dip *dip = find_dip(now, &old->dip);
	if (dip != nullptr)
		return dip->port == AGENT_NO_PORT || (dip->port == now->machine_port && old->port == before->machine_port) ||
		       memcmp(&now->ports[dip->port].mac, &before->ports[old->port].mac, sizeof(struct mac)) == 0;
	const struct agent_move *m = agent_config_lookup_move(now, ref);
	return m != nullptr && m->keeps_flows && !m->is_incoming;
}

static bool keeps_flows_of_move(const struct agent_move *old, const struct agent_config *now)
{
	const struct agent_move *m = agent_config_lookup_move(now, old->dip);
	if (m == nullptr)
		return agent_config_lookup_dip(now, old->dip) != AGENT_NO_PORT;
	if (m->is_here || m->is_incoming)
		return move_is_same_preparation(m->number, old->number);
	return m->keeps_flows || !old->keeps_flows;
}

struct addr_ref agent_config_next_gone(const struct agent_config *before, const struct agent_config *now,
                                       uint32_t *cursor)
{
	while (*cursor < before->n_dips) {
		const struct agent_dip *dip = &before->dips[(*cursor)++];
		const struct addr_ref ref = ip_addr_is_v4(&dip->dip) ? addr_ref_of_ip4(ip_addr_to_v4(&dip->dip))
		                                                     : addr_handles_lookup(now->handles, dip->dip.bytes);
		if (dip->port != AGENT_NO_PORT && !keeps_flows(before, dip, ref, now))
			return ref;
	}
	while (*cursor < before->n_dips + before->n_moves) {
		const struct agent_move *m = &before->moves[(*cursor)++ - before->n_dips];
		if (!m->is_here && !keeps_flows_of_move(m, now))
			return m->dip;
	}
	return ADDR_REF_NONE;
}
