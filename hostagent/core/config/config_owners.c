// Of a snapshot (config.h): who owned the buckets of endpoints, shared with the snapshot before where nothing changed.
#include <string.h>

#include "common/base/compiler.h"
#include "common/base/memory.h"
#include "hostagent/core/config/config_build.h"

static bool owners_are_used(const void *slot)
{
	return *(struct endpoint_owners *const *)slot != NULL;
}

static uint32_t owners_start(const void *slot)
{
	const struct endpoint_owners *o = *(struct endpoint_owners *const *)slot;
	return config_service_start(o->vip, o->vip_port, o->protocol);
}

static const struct map_kind owners_kind = { sizeof(struct endpoint_owners *), owners_are_used, owners_start };

static struct endpoint_owners **owners_slot(const struct owners_map *m, struct addr_ref vip, be16 vip_port,
                                            uint8_t protocol)
{
	uint32_t i = config_service_start(vip, vip_port, protocol) & m->mask;
	for (; m->slots[i] != NULL; i = (i + 1) & m->mask) {
		const struct endpoint_owners *o = m->slots[i];
		if (addr_ref_equal(o->vip, vip) && o->vip_port == vip_port && o->protocol == protocol)
			break;
	}
	return &m->slots[i];
}

APART static const struct endpoint_owners *find_among_ranges(const struct agent_config *c, struct addr_ref vip,
                                                             be16 vip_port, uint8_t protocol)
{
	return *owners_slot(&c->owners, vip, agent_config_first_port(c, vip, vip_port, protocol), protocol);
}

const struct endpoint_owners *agent_config_find_owners(const struct agent_config *c, struct addr_ref vip, be16 vip_port,
                                                       uint8_t protocol)
{
	if (__builtin_expect(c->ranges.n > 0, 0))
		return find_among_ranges(c, vip, vip_port, protocol);
	return *owners_slot(&c->owners, vip, vip_port, protocol);
}

const struct endpoint_owners *agent_config_find_first_present(const struct agent_config *c, struct addr_ref vip,
                                                              be16 vip_port, uint8_t protocol)
{
	return *owners_slot(&c->present, vip, vip_port, protocol);
}

static int add_owners(struct config_build *b, struct owners_map *m, const struct owners_map *previous,
                      const struct vip_history *vip, const struct endpoint_history *h)
{
	const struct vip_config *config = store_lookup_vip(b->store, &vip->vip);
	const bool stays_at_holder = config != NULL && config->stays_at_holder;
	const bool closes_after_drain = config != NULL && config->closes_after_drain;
	const struct endpoint *e = config != NULL ? vip_config_lookup_endpoint(config, h->protocol, h->port) : NULL;
	const uint32_t affinity_timeout_s = e != NULL ? e->affinity_timeout_s : 0;
	struct endpoint_owners *before =
		previous == NULL ? NULL : *owners_slot(previous, config_handle(b, &vip->vip), be16_from(h->port), h->protocol);
	const bool is_same = before != NULL && before->fingerprint == owners_fingerprint(vip, h) &&
	                     before->stays_at_holder == stays_at_holder &&
	                     before->closes_after_drain == closes_after_drain &&
	                     before->affinity_timeout_s == affinity_timeout_s;
	struct endpoint_owners *o = is_same ? owners_ref(before) : NULL;
	int code = is_same ? 0 : owners_create_next(b->handles, vip, h, before, &o);
	if (code != 0)
		return code;
	if (!is_same) {
		o->stays_at_holder = stays_at_holder;
		o->closes_after_drain = closes_after_drain;
		o->affinity_timeout_s = affinity_timeout_s;
	}
	code = map_insert(MAP_OF(&owners_kind, m), &o);
	if (code != 0)
		owners_unref(o);
	return code;
}

// Is it listed for its affinity alone? All its DIPs get new connections, and no others did: its SYNs need not ask whose they are, and those of
// other endpoints neither.
static bool has_only_affinity(const struct vip_config *vip, const struct endpoint_history *h)
{
	const struct endpoint *e = vip == NULL ? NULL : vip_config_lookup_endpoint(vip, h->protocol, h->port);
	const struct generation *g = &h->generations[0];
	return e != NULL && h->n_generations == 1 && h->n_merged == 0 && g->is_by_client && g->n_members == e->n_dips;
}

// Returns true if the endpoint balances by load. It always has a history, but its own entry keeps its SYNs off the
// burst path, so those of other endpoints need not look for one.
static bool balances_load(const struct vip_config *vip, const struct endpoint_history *h)
{
	const struct endpoint *e = vip == NULL ? NULL : vip_config_lookup_endpoint(vip, h->protocol, h->port);
	return e != NULL && e->balance == BALANCE_LOAD;
}

static int add_history(struct config_build *b, const struct vip_config *vip, const struct vip_history *history)
{
	struct agent_config *c = b->config;
	int code = 0;
	for (uint32_t e = 0; code == 0 && e < history->n_endpoints; e++) {
		const struct endpoint_history *h = &history->endpoints[e];
		if (has_only_affinity(vip, h)) {
			code = add_owners(b, &c->present, b->previous == NULL ? NULL : &b->previous->present, history, h);
			continue;
		}
		code = add_owners(b, &c->owners, b->previous == NULL ? NULL : &b->previous->owners, history, h);
		c->n_owners += code == 0;
		c->n_hashed_owners += code == 0 && !balances_load(vip, h);
	}
	return code;
}

// An endpoint without history has one generation: its configuration.
static int add_present(struct config_build *b, const struct ip_addr *vip, const struct endpoint *e)
{
	struct maglev_member *members = memory_array(e->n_dips, sizeof *members);
	if (members == NULL)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < e->n_dips; i++)
		members[i] = (struct maglev_member){ .dip = e->dips[i].dip, .weight = e->dips[i].weight };
	struct generation generation = { .n_members = e->n_dips, .members = members };
	struct endpoint_history h = {
		.port = e->port, .protocol = e->protocol, .n_generations = 1, .generations = &generation
	};
	struct vip_history of_vip = { .vip = *vip };
	int code = add_owners(b, &b->config->present, b->previous == NULL ? NULL : &b->previous->present, &of_vip, &h);
	memory_free(members);
	return code;
}

static bool has_present(const struct endpoint *e, const struct vip_history *history)
{
	return e->n_dips > 0 && vip_history_lookup(history, e->protocol, e->port) == NULL;
}

// Without the cluster's seed nobody can tell which bucket a flow is in.
void config_add_owners(struct config_build *b, const struct vip_config *vip, const struct vip_history *history)
{
	if (b->config->cluster_id == 0)
		return;
	int code = history == NULL ? 0 : add_history(b, vip, history);
	for (uint32_t e = 0; code == 0 && vip != NULL && e < vip->n_endpoints; e++)
		if (has_present(&vip->endpoints[e], history))
			code = add_present(b, &vip->vip, &vip->endpoints[e]);
	config_note(b, code);
}

static void remove_owners(struct config_build *b, struct owners_map *m, const struct ip_addr *vip, uint16_t port,
                          uint8_t protocol)
{
	struct endpoint_owners **slot = owners_slot(m, config_handle(b, vip), be16_from(port), protocol);
	owners_unref(*slot);
	map_remove(MAP_OF(&owners_kind, m), (uint32_t)(slot - m->slots));
}

void config_remove_owners(struct config_build *b, const struct vip_config *vip, const struct vip_history *history)
{
	struct agent_config *c = b->config;
	if (c->cluster_id == 0)
		return;
	for (uint32_t e = 0; history != NULL && e < history->n_endpoints; e++) {
		const struct endpoint_history *h = &history->endpoints[e];
		const bool is_present = has_only_affinity(vip, h);
		remove_owners(b, is_present ? &c->present : &c->owners, &history->vip, h->port, h->protocol);
		c->n_owners -= !is_present;
		c->n_hashed_owners -= !is_present && !balances_load(vip, h);
	}
	for (uint32_t e = 0; vip != NULL && e < vip->n_endpoints; e++)
		if (has_present(&vip->endpoints[e], history))
			remove_owners(b, &c->present, &vip->vip, vip->endpoints[e].port, vip->endpoints[e].protocol);
}

// ---- life ----

int config_init_owners(struct agent_config *c)
{
	int code = map_init(MAP_OF(&owners_kind, &c->owners));
	return code != 0 ? code : map_init(MAP_OF(&owners_kind, &c->present));
}

static void fini_map(struct owners_map *m)
{
	for (uint32_t i = 0; m->slots != NULL && i <= m->mask; i++)
		owners_unref(m->slots[i]);
	memory_free(m->slots);
}

void config_fini_owners(struct agent_config *c)
{
	fini_map(&c->owners);
	fini_map(&c->present);
}
