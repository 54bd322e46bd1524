#include "manager/core/state/marks.h"

#include <string.h>

#include "common/model/stored_causes.h"
#include "common/model/replay/old_schemas.h"
#include "manager/core/state/addr_list.h"
#include "manager/core/state/drains.h"

struct marked_backend marks_lookup_backend(const struct store *store, const struct object_key *key)
{
	constexpr struct marked_backend none = {};
	char text[NAME_BYTES];
	struct ip_addr addr;
	uint8_t protocol;
	uint16_t port;
	const uint16_t instance_port = health_key_instance_port(key->name);
	if (endpoint_key_parse(key->name, &addr, &protocol, &port) != 0)
		return none;
	if (strcmp(health_key_format(&addr, protocol, port, instance_port, text), key->name) != 0) // it has one name
		return none;
	const struct vip_config *vip = store_lookup_vip(store, &addr);
	const struct endpoint *e = vip == NULL ? NULL : vip_config_lookup_endpoint(vip, protocol, port);
	if (e == nullptr || !endpoint_has_health(e, store->schema))
		return none;
	const struct endpoint_dip *d =
		instance_port != 0 ? endpoint_lookup_backend(e, &key->addr, instance_port) : endpoint_lookup_dip(e, &key->addr);
	if (d == nullptr || endpoint_instance_port(e, d) != instance_port)
		return none;
	return store_lookup_member(store, &addr, &key->addr) == nullptr ? none : (struct marked_backend){ vip, e, d };
}

struct object_key marks_key_of_backend(const struct ip_addr *vip, const struct endpoint *e,
                                       const struct endpoint_dip *d)
{
	struct object_key key = object_key_of_addr(OBJECT_UNHEALTHY, &d->dip);
	health_key_format(vip, e->protocol, e->port, endpoint_instance_port(e, d), key.name);
	return key;
}

bool marks_may_be_unhealthy(const struct store *store, const struct object_key *key)
{
	if (key->name[0] == '\0')
		return !replays_before(store, SCHEMA_ATTACHED) && store_lookup_dip(store, &key->addr) != NULL;
	return marks_lookup_backend(store, key).endpoint != nullptr;
}

bool marks_dip_can_answer(const struct store *store, const struct ip_addr *dip)
{
	return replays_before(store, SCHEMA_ATTACHED) ||
	       (store_lookup_dip(store, dip) != NULL && store_lookup_closed_port(store, dip) == NULL &&
	        !store_mark_is_awaited(store_lookup_gone_host(store, dip)));
}

uint32_t marks_first_of_dip(const struct store *store, const struct ip_addr *dip)
{
	uint32_t low = 0;
	uint32_t high = store->unhealthy.n;
	while (low < high) {
		uint32_t middle = low + (high - low) / 2;
		if (ip_addr_compare(&store_mark_at(&store->unhealthy, middle)->key.addr, dip) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

// ---- whom a mark concerns ----

const struct dip_info *marks_next_dip_of_host(const struct cluster_state *s, const char *host, uint32_t *i)
{
	return (replays_before(&s->store, SCHEMA_OWNERS) ? cluster_state_next_attached
	                                                 : cluster_state_next_involved)(s, host, i);
}

static int list_vips_of_host(const struct cluster_state *s, const char *host, struct addr_list *vips)
{
	uint32_t i = 0;
	for (const struct dip_info *dip; (dip = marks_next_dip_of_host(s, host, &i)) != NULL;) {
		struct object_key of_all = object_key_of_addr(OBJECT_DRAIN, &dip->dip);
		if (drains_list_vips(s, &of_all, vips) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

int marks_list_vips(const struct cluster_state *s, const struct object_key *key, struct addr_list *vips)
{
	struct ip_addr vip;
	uint8_t protocol;
	uint16_t port;
	struct object_key of_all = object_key_of_addr(OBJECT_DRAIN, &key->addr);
	if (key->kind == OBJECT_HOST_GONE)
		return list_vips_of_host(s, key->name, vips);
	if (key->kind == OBJECT_UNHEALTHY && key->name[0] == '\0')
		return drains_list_vips(s, &of_all, vips);
	if (key->kind != OBJECT_UNHEALTHY || endpoint_key_parse(key->name, &vip, &protocol, &port) != 0)
		return 0;
	return addr_list_append(vips, &vip);
}

// ---- rules ----

static int check_unhealthy_put(const struct cluster_state *s, const struct object_key *key, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	if (marks_may_be_unhealthy(&s->store, key))
		return 0;
	return error_set(err, ERR_NOT_FOUND, "unhealthy: %s is not attached, or in no endpoint \"%s\" with a probe",
	                 ip_addr_format(&key->addr, text), key->name);
}

static bool has_other_mux(const struct cluster_state *s, const char *name)
{
	for (uint32_t i = 0; i < s->store.muxes.n; i++) {
		struct object_key key = object_key_of_name(OBJECT_MUX_DRAIN, store_mux(&s->store, i)->name);
		if (strcmp(key.name, name) != 0 && store_lookup_mark(&s->store, &key) == NULL)
			return true;
	}
	return false;
}

static int check_mux_drain_put(const struct cluster_state *s, const char *name, struct error *err)
{
	if (store_lookup_mux(&s->store, name) == NULL)
		return error_set(err, ERR_NOT_FOUND, "mux: no mux \"%s\" is known", name);
	if (has_other_mux(s, name))
		return 0;
	return error_set(err, ERR_CONFLICT,
	                 "mux: \"%s\" is the last one that is not drained; add another mux, or undrain one, first", name);
}

static int check_vip_mark_put(const struct cluster_state *s, const struct object_key *key, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	if (key->name[0] != '\0' && strcmp(key->name, VIP_MARK_OF_LEADER) != 0)
		return error_set(err, ERR_INVALID, "vip: no mark is named \"%s\"", key->name);
	if (store_lookup_vip(&s->store, &key->addr) != NULL)
		return 0;
	return error_set(err, ERR_NOT_FOUND, "vip: %s is not configured", ip_addr_format(&key->addr, text));
}

int marks_check_change(const struct cluster_state *s, const struct change *c, struct error *err)
{
	bool is_there = store_lookup_mark(&s->store, &c->key) != NULL;
	const char *name = c->key.name;
	if (c->is_delete && c->key.kind == OBJECT_MUX_DRAIN && !is_there)
		return error_set(err, ERR_NOT_FOUND, "mux: \"%s\" is not drained", name);
	if (c->is_delete || is_there)
		return 0;
	if (c->key.kind == OBJECT_UNHEALTHY)
		return check_unhealthy_put(s, &c->key, err);
	if (object_is_vip_mark(c->key.kind))
		return check_vip_mark_put(s, &c->key, err);
	if (c->key.kind == OBJECT_MUX_DRAIN)
		return check_mux_drain_put(s, name, err);
	if (store_lookup_host(&s->store, name) == NULL)
		return error_set(err, ERR_NOT_FOUND, "host: no host \"%s\" is known", name);
	return 0;
}

bool marks_has_unhealthy(const struct store *store, const struct object_key *key, const char *cause)
{
	const struct store_mark *mark = store_lookup_mark(store, key);
	if (mark == NULL || replays_before(store, SCHEMA_NAMES))
		return mark != NULL;
	return cause_probe_was_declined(mark->info.cause) == cause_probe_was_declined(cause) &&
	       cause_probe_is_awaited(mark->info.cause) == cause_probe_is_awaited(cause);
}
