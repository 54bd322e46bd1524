// Builds the table of floating IPs (wholes.h) in a snapshot (config.h).
#include "common/base/memory.h"
#include "common/packet/address_nat.h"
#include "common/packet/checksum.h"
#include "hostagent/core/config/config_build.h"

static bool whole_is_used(const void *slot)
{
	return !addr_ref_is_none(((const struct agent_whole *)slot)->key);
}

static uint32_t whole_start(const void *slot)
{
	return whole_map_start(((const struct agent_whole *)slot)->key);
}

static const struct map_kind wholes = { sizeof(struct agent_whole), whole_is_used, whole_start };

static const struct agent_whole *lookup_vip(const struct whole_map *m, struct addr_ref key)
{
	const struct agent_whole *w = whole_map_lookup(m, key);
	return w != nullptr && addr_ref_equal(w->vip, key) ? w : nullptr;
}

const struct agent_whole *whole_map_find_vip(const struct whole_map *m, const struct addr_handles *handles,
                                             const uint8_t *addr, bool is_ip6)
{
	if (!is_ip6) {
		const struct addr_ref ref = addr_ref_of_ip4(load32(addr));
		return addr_ref_is_ip6(ref) ? nullptr : lookup_vip(m, ref);
	}
	const struct agent_whole *w = lookup_vip(m, addr_handles_lookup(handles, addr));
	uint8_t start[IP6_ADDR_BYTES];
	for (unsigned __int128 lengths = m->lengths; w == nullptr && lengths != 0;) {
		const uint32_t bits = ip6_take_length(&lengths, addr, start);
		w = lookup_vip(m, addr_handles_lookup(handles, start));
		w = w != nullptr && w->prefix_bits == bits ? w : nullptr;
	}
	return w;
}

bool whole_has_endpoint(const struct agent_whole *w, uint8_t protocol, uint16_t port)
{
	for (uint32_t i = 0; w->rules != nullptr && i < w->rules->n_endpoints; i++) {
		const struct whole_ports *e = &w->rules->endpoints[i];
		if (e->protocol == IP_PROTO_ANY ? ip_protocol_is_any(protocol)
		                                : e->protocol == protocol && port >= e->first && port <= e->last)
			return true;
	}
	return false;
}

enum direct_method whole_direct_method(const struct agent_whole *w, const struct addr_handles *handles,
                                       const struct direct_means *means)
{
	if (!whole_is_used(w) || !addr_ref_equal(w->key, w->vip) || !w->is_direct || w->port == AGENT_NO_PORT)
		return DIRECT_NONE;
	if (means->has_bgp && w->announce != ANNOUNCE_SEGMENT)
		return DIRECT_BY_BGP;
	if (w->announce == ANNOUNCE_BGP || w->prefix_bits != 0)
		return DIRECT_LACKS_BGP;
	struct ip_addr vip;
	addr_handles_expand(handles, w->vip, vip.bytes);
	const struct ip_prefix *subnet = &means->subnets[addr_ref_is_ip6(w->vip)];
	return subnet->bits != 0 && ip_prefix_contains(subnet, &vip) ? DIRECT_ON_SEGMENT : DIRECT_OFF_LINK;
}

static void destroy_rules(struct whole_rules *rules)
{
	if (rules != nullptr)
		access_list_unref(rules->access);
	memory_free(rules);
}

static struct whole_rules *create_rules(struct config_build *b, const struct vip_config *vip)
{
	if (vip->n_endpoints + vip->vm.n_access == 0)
		return nullptr;
	struct whole_rules *rules = memory_array(1, sizeof *rules + vip->n_endpoints * sizeof *rules->endpoints);
	if (rules != nullptr && vip->vm.n_access > 0)
		rules->access = access_list_create(vip->vm.access, vip->vm.n_access);
	if (rules == nullptr || (vip->vm.n_access > 0 && rules->access == nullptr)) {
		config_note(b, ERR_NO_MEMORY);
		return rules;
	}
	for (; rules->n_endpoints < vip->n_endpoints; rules->n_endpoints++) {
		const struct endpoint *e = &vip->endpoints[rules->n_endpoints];
		rules->endpoints[rules->n_endpoints] = (struct whole_ports){ e->protocol, e->port, endpoint_last_port(e) };
	}
	return rules;
}

static void count_length(struct whole_map *m, uint32_t bits, int by)
{
	if (bits == 0)
		return;
	m->n_of_length[bits] = (uint16_t)(m->n_of_length[bits] + by);
	m->lengths &= ~((unsigned __int128)1 << bits);
	m->lengths |= (unsigned __int128)(m->n_of_length[bits] > 0) << bits;
}

// Removes the entry that has both the key and the VIP. During a change, a DIP may be the key of two entries: one for
// the VIP that it gets, and one for the VIP that it loses.
static void remove_whole(struct whole_map *m, struct addr_ref key, struct addr_ref vip)
{
	for (uint32_t i = whole_map_start(key) & m->mask; whole_is_used(&m->slots[i]); i = (i + 1) & m->mask) {
		if (!addr_ref_equal(m->slots[i].key, key) || !addr_ref_equal(m->slots[i].vip, vip))
			continue;
		count_length(m, m->slots[i].prefix_bits, -1);
		destroy_rules(m->slots[i].rules);
		map_remove(MAP_OF(&wholes, m), i);
		return;
	}
}

static void insert_whole(struct config_build *b, const struct agent_whole *w)
{
	struct whole_map *m = &b->config->wholes;
	if (b->code == 0)
		config_note(b, map_insert(MAP_OF(&wholes, m), w));
	if (b->code == 0)
		count_length(m, w->prefix_bits, 1);
	else
		destroy_rules(w->rules);
}

void config_count_whole(struct config_build *b, const struct vip_config *vip, int by)
{
	struct agent_config *c = b->config;
	if (!vip_config_has_vm(vip) || !ip_addr_is_same_family(&vip->vip, &vip->vm.dip))
		return;
	struct agent_whole w = { .vip = config_handle(b, &vip->vip),
		                     .dip = config_handle(b, &vip->vm.dip),
		                     .as_is = vip->vm.as_is,
		                     .is_direct = vip->vm.is_direct,
		                     .by_dhcp = vip->vm.by_dhcp,
		                     .announce = vip->announce,
		                     .prefix_bits =
		                         vip->vm.as_is && !ip_addr_is_v4(&vip->vip) ? vip->vm.prefix_bits & 127 : 0 };
	if (by < 0) {
		remove_whole(&c->wholes, w.vip, w.vip);
		remove_whole(&c->wholes, w.dip, w.vip);
		return;
	}
	if (agent_config_is_machine(c, w.dip)) // the VIP is older than the host
		return;
	w.key = w.vip;
	w.port = agent_config_lookup_dip(c, w.dip);
	w.delta = checksum_delta(vip->vip.bytes, vip->vm.dip.bytes, sizeof vip->vip.bytes);
	w.is_peer = vip_config_is_fastpath_vm(vip) && agent_config_has_fastpath(c, w.vip);
	if (w.port == AGENT_NO_PORT && !w.is_peer)
		return;
	if (w.port != AGENT_NO_PORT) {
		w.rules = create_rules(b, vip);
		c->may_have_whole[w.port] = true;
		c->may_lease_floating |= w.by_dhcp;
	}
	insert_whole(b, &w);
	w.key = w.dip;
	w.rules = nullptr;
	if (w.port != AGENT_NO_PORT && !w.as_is)
		insert_whole(b, &w);
}

int config_init_wholes(struct agent_config *c)
{
	return map_init(MAP_OF(&wholes, &c->wholes));
}

void config_fini_wholes(struct agent_config *c)
{
	for (uint32_t i = 0; c->wholes.slots != nullptr && i <= c->wholes.mask; i++)
		if (whole_is_used(&c->wholes.slots[i]))
			destroy_rules(c->wholes.slots[i].rules);
	memory_free(c->wholes.slots);
}
