// Of a snapshot (config.h): which DIPs are SNATed with which VIPs, and towards which destinations they are not; and who takes Fastpath.
#include <string.h>

#include "common/base/memory.h"
#include "common/model/objects/machine.h"
#include "hostagent/core/config/config_build.h"

// There is room for as many as there are DIPs here.
static struct agent_snat *snat_of(struct config_build *b, const struct ip_addr *dip)
{
	struct agent_config *c = b->config;
	struct addr_ref addr = config_handle(b, dip);
	const struct addr_slot *slot = addr_map_lookup(&c->snat_dips, addr);
	if (slot != NULL)
		return &c->snats[slot->value];
	config_map_insert(b, &c->snat_dips, addr, (uint16_t)c->n_snats);
	c->snats[c->n_snats] = (struct agent_snat){ .dip = addr };
	return &c->snats[c->n_snats++];
}

bool config_snat_is_served(const struct config_build *b, const struct ip_addr *vip, const struct ip_addr *dip)
{
	return ip_addr_is_v4(vip) == ip_addr_is_v4(dip) && agent_config_dip_is_local(b->store, b->host, dip) &&
	       !dip_info_is_machine(store_lookup_dip(b->store, dip));
}

static void add_snat_vip(struct config_build *b, const struct vip_config *vip, struct agent_snat *snat)
{
	struct agent_snat_vip *v = &b->config->snat_vips[snat->first_vip + snat->n_vips++];
	*v = (struct agent_snat_vip){ .vip = config_handle(b, &vip->vip), .policy = vip->snat };
	v->policy.prealloc_ports = vip_config_prealloc_ports(vip);
	snat->prealloc_ports += v->policy.prealloc_ports;
	snat->max_ports += vip->snat.max_ports_per_dip;
	if (snat->n_vips == 1 || vip->snat.idle_s < snat->idle_s)
		snat->idle_s = vip->snat.idle_s;
}

// The VIPs come in ascending order. `counts`: only how many each DIP has, to see where they begin.
static void walk_snats(struct config_build *b, bool counts)
{
	for (uint32_t v = 0; v < b->config->n_snat_sources; v++) {
		const struct vip_config *vip = store_lookup_vip(b->store, &b->config->snat_sources[v]);
		for (uint32_t d = 0; b->code == 0 && d < vip->n_snat_dips; d++) {
			if (!config_snat_is_served(b, &vip->vip, &vip->snat_dips[d]))
				continue;
			struct agent_snat *snat = snat_of(b, &vip->snat_dips[d]);
			if (counts)
				snat->n_vips++;
			else
				add_snat_vip(b, vip, snat);
		}
	}
}

// DIPs that are in no list, as if they were in that of a VIP which leases one range to each.
static void add_outside(struct config_build *b, uint32_t first_vip)
{
	struct agent_config *c = b->config;
	const struct node_info *host = store_lookup_host(b->store, b->host);
	if (host == NULL || host->outside.n_ports == 0)
		return;
	const uint16_t n_ports = host->outside.n_ports;
	const uint32_t idle_s = snat_policy_default().idle_s;
	for (int i = 0; i < 2; i++)
		c->outside[i] =
			(struct agent_outside){ .addr = config_handle(b, &host->outside.addrs[i]), .n_block_ports = n_ports };
	for (uint32_t i = 0; b->code == 0 && i < c->n_dips; i++) {
		const struct dip_info *info = store_lookup_dip(b->store, &c->dips[i].dip);
		const uint16_t port = outside_first_port(&host->outside, &info->dip, info->outside_slot);
		const struct addr_ref dip = config_handle(b, &info->dip);
		struct agent_outside *outside = &c->outside[!ip_addr_is_v4(&info->dip)];
		if (c->dips[i].port != AGENT_NO_PORT)
			outside->any_dip = dip;
		c->dips[i].outside_port = port;
		if (port == 0 || agent_config_lookup_snat(c, dip) != NULL || !config_may_use_outside(b, &info->dip))
			continue;
		c->snat_vips[first_vip] = (struct agent_snat_vip){ .vip = outside->addr,
			                                               .policy = { .range_size = n_ports,
			                                                           .prealloc_ports = n_ports,
			                                                           .max_ports_per_dip = n_ports,
			                                                           .idle_s = idle_s } };
		*snat_of(b, &info->dip) = (struct agent_snat){ .dip = dip,
			                                           .first_vip = first_vip++,
			                                           .n_vips = 1,
			                                           .prealloc_ports = n_ports,
			                                           .max_ports = n_ports,
			                                           .idle_s = idle_s,
			                                           .block_port = port };
	}
}

static void clear_snats(struct agent_config *c)
{
	memory_free(c->snat_vips);
	c->snat_vips = NULL;
	c->n_snats = c->snat_dips.n = 0;
	memset(c->snat_dips.slots, 0, (c->snat_dips.mask + 1) * sizeof *c->snat_dips.slots);
}

void config_set_snats(struct config_build *b)
{
	struct agent_config *c = b->config;
	clear_snats(c);
	walk_snats(b, true);
	uint32_t first = 0;
	for (uint32_t i = 0; i < c->n_snats; i++) {
		c->snats[i].first_vip = first;
		first += c->snats[i].n_vips;
		c->snats[i].n_vips = 0;
	}
	c->snat_vips = memory_array(first + c->n_dips, sizeof *c->snat_vips);
	if (c->snat_vips == NULL) {
		config_note(b, ERR_NO_MEMORY);
		return;
	}
	walk_snats(b, false);
	add_outside(b, first);
}

// ---- snat.as_is ----

static bool source_is_used(const void *slot)
{
	return !addr_ref_is_none(((const struct agent_source *)slot)->share.dip);
}

static uint32_t source_start(const void *slot)
{
	const struct agent_source *s = slot;
	return config_endpoint_start(s->vip.vip, 0, 0, s->share.dip);
}

static const struct map_kind sources = { sizeof(struct agent_source), source_is_used, source_start };

const struct agent_source *agent_config_lookup_source(const struct agent_config *c, struct addr_ref dip,
                                                      struct addr_ref vip)
{
	const struct source_map *m = &c->as_is_sources;
	for (uint32_t i = config_endpoint_start(vip, 0, 0, dip) & m->mask; source_is_used(&m->slots[i]);
	     i = (i + 1) & m->mask)
		if (addr_ref_equal(m->slots[i].share.dip, dip) && addr_ref_equal(m->slots[i].vip.vip, vip))
			return &m->slots[i];
	return NULL;
}

const struct agent_source *agent_config_source_at(const struct agent_config *c, uint16_t port, struct addr_ref vip)
{
	const struct agent_source *s = NULL;
	for (uint32_t i = c->dips_of_port[port][addr_ref_is_ip6(vip)]; s == NULL && i != 0; i = c->dips[i - 1].next_of_port)
		s = agent_config_lookup_source(c, c->dips[i - 1].ref, vip);
	return s;
}

void config_count_sources(struct config_build *b, const struct vip_config *vip, int by)
{
	struct source_map *m = &b->config->as_is_sources;
	struct agent_source s = { .share = { .max_ports = vip->snat.max_ports_per_dip, .idle_s = vip->snat.idle_s },
		                      .vip = { config_handle(b, &vip->vip), vip->snat } };
	s.share.prealloc_ports = s.vip.policy.prealloc_ports = vip_config_prealloc_ports(vip);
	for (uint32_t i = 0; b->code == 0 && i < vip->n_snat_dips; i++) {
		if (!agent_config_dip_is_local(b->store, b->host, &vip->snat_dips[i]))
			continue;
		s.share.dip = config_handle(b, &vip->snat_dips[i]);
		b->config->n_as_is += (uint32_t)by;
		if (by > 0)
			config_note(b, map_insert(MAP_OF(&sources, m), &s));
		else
			map_remove(MAP_OF(&sources, m),
			           (uint32_t)(agent_config_lookup_source(b->config, s.share.dip, s.vip.vip) - m->slots));
	}
}

int config_init_sources(struct agent_config *c)
{
	return map_init(MAP_OF(&sources, &c->as_is_sources));
}

// ---- Prefixes ----

static struct agent_prefix6 prefix6_of(const struct ip_prefix *p)
{
	uint8_t mask[IP6_ADDR_BYTES] = { 0 };
	for (uint32_t bit = 0; bit < p->bits && bit < 8 * sizeof mask; bit++)
		mask[bit / 8] |= (uint8_t)(0x80u >> bit % 8);
	struct agent_prefix6 r;
	for (uint32_t i = 0; i < 2; i++) {
		r.mask[i] = load64(mask + 8 * i);
		r.addr[i] = load64(p->addr.bytes + 8 * i) & r.mask[i];
	}
	return r;
}

void config_add_prefixes(struct agent_prefixes *to, const struct ip_prefix *list, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++) {
		const struct ip_prefix *p = &list[i];
		if (!ip_addr_is_v4(&p->addr)) {
			to->list6[to->n6++] = prefix6_of(p);
			continue;
		}
		be32 mask = p->bits == 0 ? 0 : be32_from(UINT32_MAX << (32 - p->bits));
		to->list[to->n++] = (struct agent_prefix){ .addr = ip_addr_to_v4(&p->addr) & mask, .mask = mask };
	}
}

void config_count_fastpath(struct config_build *b, const struct vip_config *vip, int by)
{
	const struct agent_prefixes *peers = &b->config->fastpath_peers;
	bool is_peer = ip_addr_is_v4(&vip->vip) ? agent_prefixes_hold(peers, ip_addr_to_v4(&vip->vip))
	                                        : agent_prefixes_hold6(peers, vip->vip.bytes);
	if (!is_peer || vip->avoids_fastpath || vip->stays_at_holder || vip->is_private)
		return;
	if (by > 0)
		config_map_insert(b, &b->config->fastpath_vips, config_handle(b, &vip->vip), 0);
	else
		config_map_remove(&b->config->fastpath_vips, config_handle(b, &vip->vip));
}

void config_add_settings(struct config_build *b)
{
	struct agent_config *c = b->config;
	const struct cluster_settings *settings = &b->store->settings;
	c->snat_gone_s = settings->snat_gone_s;
	c->hides_loops = settings->has_locators;
	c->dhcp_is_off = settings->dhcp_is_off;
	c->dhcp_renew_s = settings->dhcp_renew_s;
	config_add_prefixes(&c->no_snat, settings->no_snat, settings->n_no_snat);
	config_add_prefixes(&c->no_snat, settings->host_prefixes, settings->n_host_prefixes);
	config_add_prefixes(&c->no_snat, settings->network_prefixes, settings->n_network_prefixes);
	for (uint32_t i = 0; i < c->no_snat.n; i++) {
		const struct agent_prefix *prefix = &c->no_snat.list[i];
		memset(&c->may_be_inside[be32_to(prefix->addr) >> 24], true, (~be32_to(prefix->mask) >> 24) + 1);
	}
	config_add_prefixes(&c->hosts, settings->host_prefixes, settings->n_host_prefixes);
	if (settings->fastpath_is_on)
		config_add_prefixes(&c->fastpath_peers, settings->fastpath, settings->n_fastpath);
}

bool agent_config_is_inside(const struct agent_config *c, be32 addr)
{
	if (!c->may_be_inside[be32_to(addr) >> 24])
		return false;
	return agent_prefixes_hold(&c->no_snat, addr) || agent_config_is_known(c, addr_ref_of_ip4(addr));
}

bool agent_config_is_inside6(const struct agent_config *c, const uint8_t *addr, struct addr_ref handle)
{
	return agent_prefixes_hold6(&c->no_snat, addr) || (!addr_ref_is_none(handle) && agent_config_is_known(c, handle));
}

bool agent_config_is_fastpath_peer(const struct agent_config *c, be32 vip)
{
	return agent_prefixes_hold(&c->fastpath_peers, vip);
}

bool agent_config_is_fastpath_peer6(const struct agent_config *c, const uint8_t *vip)
{
	return agent_prefixes_hold6(&c->fastpath_peers, vip);
}
