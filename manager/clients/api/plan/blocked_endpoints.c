#include "manager/clients/api/plan/blocked_endpoints.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/base/sorted.h"
#include "common/model/value_text.h"
#include "common/packet/headers.h"
#include "manager/clients/api/base/warnings.h"
#include "manager/core/state/addr_list.h"
#include "manager/clients/documents/json_values.h"

#define SINGLE_QUERIES_MAX 128 // for more groups or DIPs than this, a whole list is cheaper

// The objects that a command concerns. After the first failure nothing more is asked.
struct review {
	struct client *client;
	struct store state;
	struct addr_list vips;
	struct addr_list groups;
	struct addr_list dips; // the groups' members too, once they are fetched
	bool is_failed;
};

static void review_fini(struct review *r)
{
	store_fini(&r->state);
	addr_list_fini(&r->vips);
	addr_list_fini(&r->groups);
	addr_list_fini(&r->dips);
}

static bool set_has(const struct addr_list *set, const struct ip_addr *addr)
{
	return set->items != nullptr &&
	       sorted_lookup(addr, set->items, set->n, sizeof *addr, ip_addr_compare_items) != nullptr;
}

// ---- evaluation ----

static json_t *make_text(const struct vip_config *vip, const struct endpoint *e, const struct endpoint_dip *first,
                         size_t n_dips, bool names_vip_port)
{
	char service[TRAFFIC_TEXT_BYTES] = "its protocols";
	char more[32] = "";
	char hint[96] = "";
	const struct traffic t = { .protocol = e->protocol,
		                       .first_port = e->last_port != 0 ? e->port : first->port,
		                       .last_port = e->last_port != 0 ? e->last_port : first->port };
	if (e->protocol != IP_PROTO_ANY)
		traffic_format_service(&t, service);
	if (n_dips > 1)
		text_format(more, sizeof more, " (and %zu more)", n_dips - 1);
	if (names_vip_port)
		text_format(hint, sizeof hint, "; a rule names the VIP's port %u, but must name the backend's port %u", e->port,
		            first->port);
	return json_sprintf("%s: endpoint %s: no security group rule admits %s on backend %s%s, so its clients time out%s",
	                    IP_ADDR_TEXT(&vip->vip), e->name, service, IP_ADDR_TEXT(&first->dip), more, hint);
}

static void evaluate_endpoint(const struct review *r, const struct vip_config *vip, const struct endpoint *e,
                              json_t *list)
{
	const bool is_concerned = set_has(&r->vips, &vip->vip);
	const struct endpoint_dip *first = nullptr;
	json_auto_t *dips = json_array();
	for (uint32_t i = 0; i < e->n_dips; i++) {
		const struct endpoint_dip *d = &e->dips[i];
		if ((is_concerned || set_has(&r->dips, &d->dip)) && store_groups_block(&r->state, e, d)) {
			first = first != nullptr ? first : d;
			json_array_append_new(dips, json_from_addr(&d->dip));
		}
	}
	if (first != nullptr) {
		const bool names_vip_port =
			!store_groups_block(&r->state, e, &(struct endpoint_dip){ .dip = first->dip, .port = e->port });
		json_array_append_new(list, json_pack("{s:o, s:s, s:s, s:i, s:O, s:b, s:o}", "vip", json_from_addr(&vip->vip),
		                                      "endpoint", e->name, "protocol", protocol_name(e->protocol), "port",
		                                      (int)e->port, "dips", dips, "rule_names_vip_port", (int)names_vip_port,
		                                      "text", make_text(vip, e, first, json_array_size(dips), names_vip_port)));
	}
}

// ---- fetching ----

static void fetch_objects(struct review *r, struct query query)
{
	struct error err = {};
	r->is_failed = r->is_failed || client_query_more(r->client, query, &r->state, &err) != 0;
}

static void add_address(struct review *r, struct addr_list *list, const struct ip_addr *addr)
{
	r->is_failed |= addr_list_append(list, addr) != 0;
}

// Starts the review's store with one security group. Returns false if the query fails, or if the cluster has no group,
// in which case no DIP is blocked.
static bool fetch_any_group(struct review *r)
{
	struct error err = {};
	return client_query(r->client, (struct query){ .kind = OBJECT_GROUP, .limit = 1 }, &r->state, &err) == 0 &&
	       r->state.groups.n > 0;
}

static void fetch_dips_of_vips(struct review *r)
{
	SCOPED(addr_list_fini) struct addr_list dips = {};
	for (uint32_t i = 0; i < r->vips.n; i++) {
		const struct vip_config *vip = store_lookup_vip(&r->state, &r->vips.items[i]);
		for (uint32_t k = 0; vip != nullptr && k < vip->n_endpoints; k++)
			for (uint32_t d = 0; d < vip->endpoints[k].n_dips; d++)
				add_address(r, &dips, &vip->endpoints[k].dips[d].dip);
	}
	addr_list_make_set(&dips);
	if (dips.n > 0)
		fetch_objects(
			r, (struct query){
				   .kind = OBJECT_DIP, .by = QUERY_KEY, .with = WITH_GROUPS, .n_addrs = dips.n, .addrs = dips.items });
}

static void fetch_members(struct review *r)
{
	if (r->groups.n > SINGLE_QUERIES_MAX)
		fetch_objects(r, query_all(OBJECT_DIP, WITH_GROUPS));
	for (uint32_t i = 0; r->groups.n <= SINGLE_QUERIES_MAX && i < r->groups.n; i++)
		fetch_objects(r, query_addr(OBJECT_DIP, QUERY_GROUP, &r->groups.items[i], WITH_GROUPS));
	for (uint32_t i = 0; i < r->state.policies.n; i++) {
		const struct dip_policy *p = store_policy(&r->state, i);
		for (uint32_t k = 0; k < p->n_groups; k++)
			if (set_has(&r->groups, &p->groups[k]))
				add_address(r, &r->dips, &p->dip);
	}
	addr_list_make_set(&r->dips);
}

static void fetch_vips_of_dips(struct review *r)
{
	if (r->dips.n <= SINGLE_QUERIES_MAX) {
		for (uint32_t i = 0; i < r->dips.n; i++)
			fetch_objects(r, query_addr(OBJECT_VIP, QUERY_DIP, &r->dips.items[i], 0));
		return;
	}
	const char *tenant = store_owner(&r->state, &r->dips.items[0]);
	bool is_one_tenant = true;
	for (uint32_t i = 1; is_one_tenant && i < r->dips.n; i++)
		is_one_tenant = strcmp(store_owner(&r->state, &r->dips.items[i]), tenant) == 0;
	fetch_objects(r, is_one_tenant ? query_name(OBJECT_VIP, QUERY_TENANT, tenant, 0) : query_all(OBJECT_VIP, 0));
}

// Applies a change to the review's store, and takes ownership of it. Later queries do not replace the changed object.
static void assume_change(struct review *r, struct change change)
{
	r->is_failed =
		r->is_failed || (!change.is_delete && change.owned == nullptr) || store_apply(&r->state, &change) != 0;
	change_fini(&change);
}

static void put_blocked_endpoints(struct review *r, json_t *document)
{
	json_auto_t *list = json_array();
	for (uint32_t i = 0; !r->is_failed && i < r->state.vips.n; i++) {
		const struct vip_config *vip = store_vip(&r->state, i);
		for (uint32_t k = 0; k < vip->n_endpoints; k++)
			evaluate_endpoint(r, vip, &vip->endpoints[k], list);
	}
	for (size_t i = 0; i < json_array_size(list); i++)
		warnings_append(document, json_incref(json_object_get(json_array_get(list, i), "text")));
	if (json_array_size(list) > 0)
		json_object_set(document, "blocked_endpoints", list);
}

void blocked_endpoints_add(struct client *c, struct object_key changed, json_t *document)
{
	SCOPED(review_fini) struct review r = { .client = c };
	r.is_failed = !fetch_any_group(&r);
	add_address(&r, changed.kind == OBJECT_VIP ? &r.vips : &r.groups, &changed.addr);
	fetch_objects(&r, query_addr(changed.kind, QUERY_KEY, &changed.addr, WITH_DIPS | WITH_GROUPS));
	fetch_members(&r);
	fetch_vips_of_dips(&r);
	put_blocked_endpoints(&r, document);
}

void blocked_endpoints_add_of_set(struct client *c, const struct config_set *set, const struct change_list *changes,
                                  json_t *document)
{
	SCOPED(review_fini) struct review r = { .client = c };
	r.is_failed = !fetch_any_group(&r);
	for (uint32_t i = 0; !r.is_failed && i < set->n_vips; i++) {
		const struct vip_config *vip = set->vips[i].config;
		if (vip_is_unplaced(vip))
			continue;
		add_address(&r, &r.vips, &vip->vip);
		assume_change(&r, (struct change){ .key = object_key_of(OBJECT_VIP, vip), .vip = vip_config_clone(vip) });
	}
	for (uint32_t i = 0; !r.is_failed && i < set->groups.groups.n; i++) {
		const struct security_group *g = store_group(&set->groups, i);
		add_address(&r, &r.groups, &g->id);
		assume_change(&r, (struct change){ .key = object_key_of(OBJECT_GROUP, g), .group = security_group_clone(g) });
	}
	fetch_dips_of_vips(&r);
	fetch_members(&r);
	fetch_vips_of_dips(&r);
	for (uint32_t i = 0; i < changes->n; i++)
		if (changes->items[i].is_delete)
			assume_change(&r, (struct change){ .key = changes->items[i].key, .is_delete = true });
	put_blocked_endpoints(&r, document);
}

void blocked_endpoints_add_of_change(struct client *c, const struct change *change, json_t *document)
{
	SCOPED(review_fini) struct review r = { .client = c };
	struct change copy;
	if (change->is_delete || change_is_unplaced(change) || change_copy(change, &copy) != 0)
		return;
	r.is_failed = !fetch_any_group(&r);
	add_address(&r, change->key.kind == OBJECT_VIP ? &r.vips : &r.groups, &change->key.addr);
	assume_change(&r, copy);
	fetch_dips_of_vips(&r);
	fetch_members(&r);
	fetch_vips_of_dips(&r);
	put_blocked_endpoints(&r, document);
}

void blocked_endpoints_add_of_policy(struct client *c, const struct dip_policy *policy, const struct addr_list *dips,
                                     json_t *document)
{
	SCOPED(review_fini) struct review r = { .client = c };
	if (policy == nullptr || policy->n_groups == 0)
		return;
	r.is_failed = !fetch_any_group(&r);
	for (uint32_t i = 0; i < policy->n_groups; i++)
		fetch_objects(&r, query_addr(OBJECT_GROUP, QUERY_KEY, &policy->groups[i], 0));
	for (uint32_t i = 0; i < dips->n; i++) {
		struct dip_policy own = *policy;
		own.dip = dips->items[i];
		add_address(&r, &r.dips, &own.dip);
		assume_change(&r, (struct change){ .key = object_key_of_addr(OBJECT_DIP_POLICY, &own.dip),
		                                   .policy = fields_clone(&dip_policy_record, &own, sizeof own) });
	}
	addr_list_make_set(&r.dips);
	fetch_vips_of_dips(&r);
	put_blocked_endpoints(&r, document);
}
