// Marks and policies that are of nothing any more vanish with the command that took away what they were of.
#include <string.h>

#include "common/base/scope.h"
#include "common/base/text.h"
#include "manager/core/state/cluster_state_parts.h"
#include "manager/core/state/drains.h"
#include "manager/core/state/marks.h"

static int drop(struct cluster_state *s, const struct object_key *key, struct progress *p)
{
	if (store_lookup_mark(&s->store, key) == NULL)
		return 0;
	return cluster_state_touch(s, &(struct change){ .key = *key, .is_delete = true }, p);
}

// ---- DIPs of an endpoint ----

// A tenant could otherwise end an operator's drain by taking the DIP out and putting it back.
static int drop_drain(struct cluster_state *s, const struct object_key *key, struct progress *p)
{
	const struct store_mark *drain = store_lookup_mark(&s->store, key);
	if (drain == NULL || (drain->info.is_of_operator && p->author.role == IDENTITY_TENANT))
		return 0;
	return drains_has_endpoint(s, key) ? 0 : drop(s, key, p);
}

static int drop_drains(struct cluster_state *s, const struct ip_addr *dip, const char *vip, struct progress *p)
{
	struct object_key key = object_key_of_addr(OBJECT_DRAIN, dip);
	if (drop_drain(s, &key, p) != 0)
		return ERR_NO_MEMORY;
	(void)text_copy(key.name, sizeof key.name, vip);
	return drop_drain(s, &key, p);
}

// A verdict ends with the check that gave it, since nothing else would withdraw it. It changes its key when the
// backend's address gains its second instance, or loses it.
static int drop_unhealthy(struct cluster_state *s, const struct ip_addr *addr, const struct endpoint *old,
                          const struct endpoint_dip *was, struct progress *p)
{
	const struct object_key key = marks_key_of_backend(addr, old, was);
	const struct store_mark *mark = store_lookup_mark(&s->store, &key);
	const struct vip_config *vip = mark != nullptr ? store_lookup_vip(&s->store, addr) : nullptr;
	const struct endpoint *e = vip != nullptr ? vip_config_lookup_endpoint(vip, old->protocol, old->port) : nullptr;
	const struct endpoint_dip *d = endpoint_lookup_counterpart(e, old, was);
	if (d == nullptr || endpoint_is_probed(e, d) != endpoint_is_probed(old, was) ||
	    endpoint_is_watched(e) != endpoint_is_watched(old))
		return drop(s, &key, p);
	struct change put = { .key = marks_key_of_backend(addr, e, d), .mark = mark->info };
	if (!marks_may_be_unhealthy(&s->store, &put.key))
		return drop(s, &key, p);
	if (object_key_compare(&put.key, &key) == 0)
		return 0;
	if (endpoint_is_probed(e, d))
		TRY(cluster_state_touch(s, &put, p));
	return drop(s, &key, p);
}

static int drop_of_endpoint(struct cluster_state *s, const char *vip, const struct ip_addr *addr,
                            const struct endpoint *e, struct progress *p)
{
	const bool has_marks = s->store.unhealthy.n > 0 && endpoint_has_health(e, s->store.schema);
	for (uint32_t i = 0; i < e->n_dips; i++) {
		if (s->store.drains.n > 0 && drop_drains(s, &e->dips[i].dip, vip, p) != 0)
			return ERR_NO_MEMORY;
		if (has_marks && drop_unhealthy(s, addr, e, &e->dips[i], p) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

static int drop_vip_marks(struct cluster_state *s, const struct ip_addr *vip, struct progress *p)
{
	static const enum object_kind kinds[] = { OBJECT_VIP_DIVERT, OBJECT_VIP_BLACKHOLE };
	for (uint32_t i = 0; i < 2; i++)
		for (const struct store_mark *m; (m = store_lookup_vip_mark(&s->store, kinds[i], vip)) != NULL;) {
			struct object_key key = m->key;
			if (drop(s, &key, p) != 0)
				return ERR_NO_MEMORY;
		}
	return 0;
}

// Only a DIP that was in an endpoint before can have left it.
static int drop_of_vip(struct cluster_state *s, const struct vip_config *old, struct progress *p)
{
	char text[IP_ADDR_TEXT_BYTES];
	int code = 0;
	ip_addr_format(&old->vip, text);
	if (store_lookup_vip(&s->store, &old->vip) == NULL)
		code = drop_vip_marks(s, &old->vip, p);
	for (uint32_t i = 0; code == 0 && i < old->n_endpoints; i++)
		code = drop_of_endpoint(s, text, &old->vip, &old->endpoints[i], p);
	return code;
}

// ---- what is attached, hosts, muxes ----

static int drop_evacuation(struct cluster_state *s, const struct ip_addr *dip, struct progress *p)
{
	const struct object_key key = object_key_of_addr(OBJECT_DRAIN, dip);
	return store_lookup_evacuation(&s->store, dip) != NULL ? drop(s, &key, p) : 0;
}

// Drains that were kept without an endpoint end with the address.
static int drop_kept_drains(struct cluster_state *s, const struct ip_addr *dip, struct progress *p)
{
	struct object_key end = object_key_of_addr(OBJECT_DRAIN, dip);
	end.name[0] = '~'; // after the text of any VIP
	for (uint32_t i = store_seek(&s->store.drains, &end); i-- > 0;) {
		const struct store_mark *drain = store_mark_at(&s->store.drains, i);
		if (!ip_addr_equal(&drain->key.addr, dip))
			break;
		const struct object_key key = drain->key;
		if (!drains_has_endpoint(s, &key) && drop(s, &key, p) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

// What the agent of another host said of a DIP counts no more. But a VM that moves is as healthy as it was, until its probes say otherwise.
static int drop_of_dip(struct cluster_state *s, const struct dip_info *old, struct progress *p)
{
	const struct dip_info *dip = store_lookup_dip(&s->store, &old->dip);
	if (dip != NULL && strcmp(dip->host, old->host) == 0)
		return 0;
	struct change no_policy = { .key = object_key_of_addr(OBJECT_DIP_POLICY, &old->dip), .is_delete = true };
	const bool is_deleted = store_lookup_address(&s->store, &old->dip) == NULL;
	if (is_deleted && drop_kept_drains(s, &old->dip, p) != 0)
		return ERR_NO_MEMORY;
	if (is_deleted && store_lookup_policy(&s->store, &old->dip) != NULL && cluster_state_touch(s, &no_policy, p) != 0)
		return ERR_NO_MEMORY;
	if (drop_evacuation(s, &old->dip, p) != 0)
		return ERR_NO_MEMORY;
	const bool has_moved = dip != NULL && dip->move.number != 0;
	uint32_t first = marks_first_of_dip(&s->store, &old->dip);
	while (first < s->store.unhealthy.n) {
		struct object_key key = store_mark_at(&s->store.unhealthy, first)->key;
		if (!ip_addr_equal(&key.addr, &old->dip))
			break;
		if (has_moved && marked_backend_is_probed(marks_lookup_backend(&s->store, &key)))
			first++;
		else if (drop(s, &key, p) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

static int drop_of_node(struct cluster_state *s, const struct object_key *old, struct progress *p)
{
	bool is_mux = old->kind == OBJECT_MUX;
	struct object_key key = object_key_of_name(is_mux ? OBJECT_MUX_DRAIN : OBJECT_HOST_GONE, old->name);
	bool is_there =
		is_mux ? store_lookup_mux(&s->store, old->name) != NULL : store_lookup_host(&s->store, old->name) != NULL;
	return is_there ? 0 : drop(s, &key, p);
}

int cluster_state_drop_marks(struct cluster_state *s, struct progress *p)
{
	int code = 0;
	const struct store *store = &s->store;
	if (store->drains.n + store->unhealthy.n + store->gone_hosts.n + store->mux_drains.n + store->diverted_vips.n +
	        store->blackholed_vips.n + store->policies.n ==
	    0)
		return 0;
	for (uint32_t i = 0; code == 0 && i < p->undo.n; i++) {
		const struct change *old = &p->undo.items[i];
		if (old->is_delete)
			continue;
		if (old->key.kind == OBJECT_VIP)
			code = drop_of_vip(s, old->vip, p);
		else if (old->key.kind == OBJECT_DIP)
			code = drop_of_dip(s, &old->dip, p);
		else if (old->key.kind == OBJECT_MUX || old->key.kind == OBJECT_HOST)
			code = drop_of_node(s, &old->key, p);
	}
	return code;
}
