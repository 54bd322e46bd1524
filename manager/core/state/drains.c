#include "manager/core/state/drains.h"

#include <string.h>

#include "common/base/reason.h"
#include "common/model/stored_causes.h"
#include "common/model/replay/old_schemas.h"
#include "manager/core/state/addr_list.h"
#include "manager/core/state/marks.h"

static bool is_in_endpoint(const struct vip_config *vip, const struct ip_addr *dip)
{
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		if (endpoint_lookup_dip(&vip->endpoints[i], dip) != NULL)
			return true;
	return false;
}

// The i-th VIP that a drain of this key is of, from 0; NULL after the last.
static const struct vip_config *next_vip(const struct cluster_state *s, const struct object_key *key, uint32_t *i)
{
	struct ip_addr addr;
	const struct vip_config *vip;
	if (key->name[0] == '\0') {
		while ((vip = cluster_state_next_holder(s, &key->addr, i)) != NULL)
			if (is_in_endpoint(vip, &key->addr))
				return vip;
		return NULL;
	}
	if ((*i)++ > 0 || ip_addr_parse(key->name, &addr, NULL) != 0)
		return NULL;
	vip = store_lookup_vip(&s->store, &addr);
	return vip != NULL && is_in_endpoint(vip, &key->addr) ? vip : NULL;
}

bool drains_has_endpoint(const struct cluster_state *s, const struct object_key *key)
{
	uint32_t i = 0;
	return next_vip(s, key, &i) != NULL;
}

int drains_list_vips(const struct cluster_state *s, const struct object_key *key, struct addr_list *vips)
{
	uint32_t i = 0;
	for (const struct vip_config *vip; (vip = next_vip(s, key, &i)) != NULL;)
		if (addr_list_append(vips, &vip->vip) != 0)
			return ERR_NO_MEMORY;
	return 0;
}

// ---- rules ----

static int check_vip_name(const struct cluster_state *s, const struct object_key *key, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	struct ip_addr vip;
	if (key->name[0] == '\0')
		return 0;
	if (ip_addr_parse(key->name, &vip, NULL) != 0 || strcmp(ip_addr_format(&vip, text), key->name) != 0)
		return error_set(err, ERR_INVALID, "drain.vip: \"%s\" is not an address in canonical form", key->name);
	if (store_lookup_vip(&s->store, &vip) == NULL)
		return error_set(err, ERR_NOT_FOUND, "drain.vip: there is no VIP %s", key->name);
	return 0;
}

typedef bool dip_test_fn(const struct store *store, const struct ip_addr *dip);

// Does the endpoint have another DIP that is not drained and passes the test? Each DIP searches in an order of its
// own, or a command that drains the whole list would pass all its earlier drains for each further one. An odd stride
// visits every index below a power of two.
static bool has_other(const struct store *store, const struct ip_addr *vip, const struct endpoint *e,
                      const struct ip_addr *dip, dip_test_fn *passes)
{
	const uint64_t hash = addr_index_key_of_addr(dip);
	uint32_t n_slots = 1;
	while (n_slots < e->n_dips)
		n_slots *= 2;
	for (uint32_t step = 0; step < n_slots; step++) {
		const uint32_t i = (uint32_t)((hash >> 32) + step * (hash | 1)) & (n_slots - 1);
		if (i >= e->n_dips)
			continue;
		const struct ip_addr *other = &e->dips[i].dip;
		if (!ip_addr_equal(other, dip) && store_lookup_drain(store, other, vip) == NULL && passes(store, other) &&
		    !store_is_disowned(store, vip, other))
			return true;
	}
	return false;
}

bool drains_is_last(const struct store *store, const struct ip_addr *vip, const struct endpoint *e,
                    const struct ip_addr *dip)
{
	return endpoint_lookup_dip(e, dip) != NULL && !has_other(store, vip, e, dip, marks_dip_can_answer) &&
	       !store_is_disowned(store, vip, dip);
}

static bool awaits_agent(const struct store *store, const struct ip_addr *dip)
{
	return store_lookup_dip(store, dip) != NULL && store_mark_is_awaited(store_lookup_gone_host(store, dip));
}

// A DIP whose agent has never connected gets no connections, so an operator may hold it back while another one waits
// for its agent, too. The drain of a whole host leaves such DIPs alone.
static bool may_hold_back(const struct store *store, const struct ip_addr *vip, const struct endpoint *e,
                          const struct change *c)
{
	if (replays_before(store, SCHEMA_NAMES) || cause_read_mark(c->mark.cause) == MARK_CAUSE_EVACUATION)
		return false;
	return awaits_agent(store, &c->key.addr) && has_other(store, vip, e, &c->key.addr, awaits_agent);
}

static int check_others_are_left(const struct cluster_state *s, const struct change *c, struct error *err)
{
	const struct object_key *key = &c->key;
	char dip[IP_ADDR_TEXT_BYTES];
	char text[IP_ADDR_TEXT_BYTES];
	uint32_t k = 0;
	for (const struct vip_config *vip; (vip = next_vip(s, key, &k)) != NULL;)
		for (uint32_t i = 0; i < vip->n_endpoints; i++) {
			const struct endpoint *e = &vip->endpoints[i];
			if (!drains_is_last(&s->store, &vip->vip, e, &key->addr) || may_hold_back(&s->store, &vip->vip, e, c))
				continue;
			if (s->hides_names && key->name[0] == '\0' && strcmp(vip->tenant, store_owner(&s->store, &key->addr)) != 0)
				return error_advise(
					err, ERR_CONFLICT, ERROR_OPTION_VIP,
					"drain: %s is the last backend of an endpoint that gets new connections; name a VIP with --vip",
					ip_addr_format(&key->addr, dip));
			return error_set(
				err, ERR_CONFLICT,
				"drain: %s is the last backend of endpoint \"%s\" of VIP %s that gets new connections; add "
				"another one, or undrain one, first",
				ip_addr_format(&key->addr, dip), e->name, ip_addr_format(&vip->vip, text));
		}
	return 0;
}

int drains_check_change(const struct cluster_state *s, const struct change *c, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	const char *vip = c->key.name;
	ip_addr_format(&c->key.addr, text);
	bool is_there = store_lookup_mark(&s->store, &c->key) != NULL;
	if (c->is_delete && !is_there)
		return error_set(err, ERR_NOT_FOUND, "drain: %s is not drained%s%s", text, *vip != '\0' ? " of VIP " : "", vip);
	if (c->is_delete || is_there)
		return 0;
	int code = check_vip_name(s, &c->key, err);
	if (code != 0)
		return code;
	if (!drains_has_endpoint(s, &c->key))
		return error_set(err, ERR_NOT_FOUND, "drain: %s is in no endpoint of %s%s", text,
		                 *vip != '\0' ? "VIP " : "any VIP", vip);
	return check_others_are_left(s, c, err);
}
