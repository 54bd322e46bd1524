#include "manager/clients/api/plan/unannounced.h"

#include "common/base/scope.h"
#include "common/model/objects/announced.h"
#include "common/model/routes/overlap.h"
#include "common/model/routes/takeover.h"
#include "common/model/value_text.h"
#include "manager/clients/rpc/client.h"
#include "manager/clients/documents/json_values.h"
#include "manager/clients/api/facts/defaults.h"
#include "manager/clients/api/facts/gap_view.h"
#include "manager/clients/api/facts/host_nodes.h"
#include "manager/clients/api/facts/route_view.h"
#include "manager/clients/api/plan/holder_fields.h"

struct review {
	struct client *client;
	const struct store *before;
	struct store after; // only its settings and pools
	bool has_asked;
	struct node_list muxes;
	bool has_objects;
	struct store objects; // of the muxes
};

static void fetch_muxes(struct review *r)
{
	struct error err = {};
	if (!r->has_objects && client_query(r->client, query_all(OBJECT_MUX, 0), &r->objects, &err) != 0)
		store_init(&r->objects);
	r->has_objects = true;
}

// Returns true unless the VIP is certainly a routed VIP on a site that has routing. A mux's subnet is assumed to be at
// most a /16 or a /64.
static bool is_doubtful(struct review *r, const struct vip_config *vip)
{
	const struct ip_prefix near = { .addr = vip->vip, .bits = ip_addr_is_v4(&vip->vip) ? 16 : 64 };
	if (vip->announce != ANNOUNCE_DEFAULT || r->after.settings.announces_on_segment)
		return true;
	if (announced_pool_of(&r->after, vip) != nullptr)
		return true;
	fetch_muxes(r);
	for (uint32_t i = 0; i < r->objects.muxes.n; i++) {
		const struct node_info *mux = store_mux(&r->objects, i);
		if (mux->is_shared || ip_prefix_contains(&near, &mux->addr) || ip_prefix_contains(&near, &mux->addr6))
			return true;
	}
	return false;
}

static void ask_muxes(struct review *r)
{
	struct error err = {};
	const struct nodes_request which = { .role = ROLE_MUX, .detail = DETAIL_BRIEF, .vip_page = 1 };
	if (!r->has_asked && client_list_nodes(r->client, &which, &r->muxes, &err) != 0)
		r->muxes = (struct node_list){};
	r->has_asked = true;
}

// Warns if the muxes lack the means to announce the VIP. BGP sessions come and go, so their state does not count. A mux
// that does not answer may have BGP.
static void warn_of_gaps(const struct review *r, const struct vip_config *vip, json_t *sentences)
{
	struct announce_gaps gaps = ANNOUNCE_GAPS_OF_NO_MUX;
	const char *off_link = nullptr;
	uint32_t n_known = 0;
	for (uint32_t i = 0; i < r->muxes.n; i++) {
		const struct node_status *mux = &r->muxes.items[i];
		if (node_is_unreachable(mux) && !store_is_routed(&r->after, vip))
			continue;
		const struct announce_gaps own = gap_view_predict(mux, &r->after, vip);
		if (own.segment == GAP_OFF_LINK)
			off_link = mux->name;
		gaps = announce_gaps_merge(gaps, own);
		n_known++;
	}
	if (n_known == 0)
		return;
	const char *why = GAP_VIEW_EXPLAIN_TEXT(&r->muxes, &r->after, &vip->vip, gaps);
	if (announce_gaps_level(gaps) == LEVEL_NO_MEANS)
		json_array_append_new(sentences, json_sprintf("nobody announces it: %s", why));
	else if (announce_gap_row(announce_gaps_worst(gaps))->level == LEVEL_NO_MEANS)
		json_array_append_new(sentences, json_sprintf("only one of its two methods works: %s", why));
	else if (announce_gaps_level(gaps) == LEVEL_ANNOUNCED)
		json_array_append_new(sentences, json_string(why));
	else if (gaps.segment == GAP_NONE && off_link != nullptr)
		json_array_append_new(sentences,
		                      json_sprintf("server %s has no interface in its subnet, so replies from there take "
		                                   "the default route. \"serve\": \"holder\" avoids that",
		                                   off_link));
}

static bool is_listed(const struct ip_addr *addrs, uint32_t n, const struct ip_addr *addr)
{
	for (uint32_t i = 0; i < n; i++)
		if (ip_addr_equal(&addrs[i], addr))
			return true;
	return false;
}

// A keepalived pair often binds its service to the shared address, also on the backup, which does not have it.
static void warn_of_bound_services(const struct node_status *mux, const struct vip_config *vip, bool has_address,
                                   json_t *sentences)
{
	char shared[IP_ENDPOINT_TEXT_BYTES];
	char own[IP_ENDPOINT_TEXT_BYTES];
	const struct announce_status *a = &mux->announce;
	const struct takeover_facts f = { .vip = vip,
		                              .listeners = { a->n_bound_services, a->bound_services },
		                              .own = *announce_own_addr(a, &vip->vip) };
	bool needs_address = false;
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		const struct endpoint *e = &vip->endpoints[i];
		const struct listener *bound = takeover_find_bound(&f, e);
		needs_address |= e->as_is && endpoint_lookup_dip(e, &f.own) != nullptr &&
		                 listeners_accept(&f.listeners, &(struct listener){ vip->vip, e->port, e->protocol });
		if (bound == nullptr)
			continue;
		const char *protocol = protocol_name(e->protocol);
		ip_endpoint_format(&vip->vip, bound->port, shared);
		ip_endpoint_format(&f.own, bound->port, own);
		json_array_append_new(sentences, json_sprintf("the %s service on %s listens only on %s, but the VIP delivers "
		                                              "to %s. Make it listen there, too",
		                                              protocol, mux->name, shared, own));
		if (has_address)
			json_array_append_new(sentences,
			                      json_sprintf("%s keeps serving %s port %u itself until a backend is healthy",
			                                   mux->name, protocol, bound->port));
	}
	if (a->n_bound_services == ANNOUNCE_ADDRS_MAX && vip_config_has_dip(vip, &f.own))
		json_array_append_new(sentences, json_sprintf("server %s has too many services to check whether one listens "
		                                              "only on this address",
		                                              mux->name));
	if (needs_address && !has_address && !vip->assigns_address)
		json_array_append_new(sentences,
		                      json_sprintf("server %s lacks this address, so it drops the connections that as_is "
		                                   "delivers. Run `ip address add %s dev lo` there",
		                                   mux->name, ip_addr_format(&vip->vip, shared)));
}

// Returns true if the server may have the VIP's address although the mux does not list it. A mux lists only its first
// addresses.
static bool may_hide_overlap(const struct announce_status *a, const struct vip_config *vip, bool is_on_segment)
{
	if (a->n_uplink_addrs == ANNOUNCE_ADDRS_MAX && overlap_exists(vip, is_on_segment, true))
		return true;
	return a->n_other_addrs == ANNOUNCE_ADDRS_MAX && overlap_exists(vip, is_on_segment, false);
}

static void warn_of_overlaps(const struct review *r, const struct vip_config *vip, json_t *sentences)
{
	for (uint32_t i = 0; i < r->muxes.n; i++) {
		const struct announce_status *a = &r->muxes.items[i].announce;
		const bool is_on_uplink = is_listed(a->uplink_addrs, a->n_uplink_addrs, &vip->vip);
		const bool has_address = is_on_uplink || is_listed(a->other_addrs, a->n_other_addrs, &vip->vip);
		if (has_address && overlap_exists(vip, store_is_on_segment(&r->after, vip), is_on_uplink))
			json_array_append_new(
				sentences, json_sprintf("server %s already has this address: the VIP takes new connections to its "
			                            "own ports, and the server keeps all others",
			                            r->muxes.items[i].name));
		if (!has_address && may_hide_overlap(a, vip, store_is_on_segment(&r->after, vip)))
			json_array_append_new(sentences,
			                      json_sprintf("server %s has too many addresses to check whether this is one of them",
			                                   r->muxes.items[i].name));
		warn_of_bound_services(&r->muxes.items[i], vip, has_address, sentences);
	}
}

static bool is_for_muxes(const struct change *c)
{
	return c->key.kind == OBJECT_VIP && !c->is_delete && !c->vip->vm.is_direct && !ip_addr_is_unspecified(&c->vip->vip);
}

static bool takes_new_way(const struct review *r, const struct vip_config *vip)
{
	const struct vip_config *old = store_lookup_vip(r->before, &vip->vip);
	if (old == nullptr || store_is_on_segment(r->before, old) != store_is_on_segment(&r->after, vip))
		return true;
	const struct pool *pool = announced_pool_of(&r->after, vip);
	for (uint32_t i = 0; pool != nullptr && i < pool->n_advertisements; i++)
		if (announced_applies(&pool->advertisements[i], old) != announced_applies(&pool->advertisements[i], vip))
			return true;
	return false;
}

static bool takes_new_ports(const struct review *r, const struct vip_config *vip)
{
	const struct vip_config *old = store_lookup_vip(r->before, &vip->vip);
	for (uint32_t i = 0; old != nullptr && i < vip->n_endpoints; i++) {
		const struct endpoint *e = &vip->endpoints[i];
		const struct endpoint *before = vip_config_match_endpoint(old, e->protocol, e->port);
		if (before == nullptr || endpoint_last_port(before) < endpoint_last_port(e))
			return true;
	}
	return old == nullptr;
}

static bool takes_new_withdrawal(const struct review *r, const struct vip_config *vip)
{
	const struct vip_config *old = store_lookup_vip(r->before, &vip->vip);
	if (vip->when_all_down == ALL_DOWN_WITHDRAW && (old == nullptr || old->when_all_down != ALL_DOWN_WITHDRAW))
		return true;
	return vip->on_overload == OVERLOAD_BLACKHOLE && (old == nullptr || old->on_overload != OVERLOAD_BLACKHOLE);
}

static void warn_of_aggregate(struct review *r, const struct vip_config *vip, json_t *sentences)
{
	char text[ROUTE_VIEW_TEXT_BYTES];
	if (!takes_new_withdrawal(r, vip) || !store_is_routed(&r->after, vip))
		return;
	ask_muxes(r);
	if (route_view_warn_of_cover(&r->muxes, vip, text) != nullptr)
		json_array_append_new(sentences, json_string(text));
}

static void warn_of_preference(struct review *r, const struct vip_config *vip, json_t *sentences)
{
	if (vip->preferred[0] == '\0')
		return;
	fetch_muxes(r);
	if (holder_fields_is_unknown_server(&r->objects, vip->preferred))
		json_array_append_new(sentences,
		                      json_sprintf("prefer has no effect, because no server %s has a mux", vip->preferred));
	else if (store_is_routed(&r->after, vip))
		json_array_append_new(sentences, json_string("prefer has no effect with BGP, where routers choose the mux"));
}

static json_t *review_vip(struct review *r, const struct vip_config *vip, bool is_thorough)
{
	json_t *sentences = json_array();
	const bool is_new_way = takes_new_way(r, vip);
	warn_of_aggregate(r, vip, sentences);
	warn_of_preference(r, vip, sentences);
	if (!is_new_way && !takes_new_ports(r, vip))
		return sentences;
	if (!is_thorough && !is_doubtful(r, vip))
		return sentences;
	ask_muxes(r);
	if (is_new_way)
		warn_of_gaps(r, vip, sentences);
	warn_of_overlaps(r, vip, sentences);
	return sentences;
}

static void fetch_pools(struct review *r, const struct change_list *changes)
{
	bool is_needed = false;
	for (uint32_t i = 0; i < changes->n; i++)
		is_needed |= is_for_muxes(&changes->items[i]);
	store_init(&r->after);
	if (is_needed)
		(void)!defaults_fetch_pools(r->client, &r->after, &(struct error){});
}

// Returns an object that maps the address of each changed VIP to a list of warnings.
static json_t *find_problems(struct client *c, const struct store *before, const struct change_list *changes,
                             bool is_thorough)
{
	json_t *problems = json_object();
	struct review r = { .client = c, .before = before };
	fetch_pools(&r, changes);
	r.after.settings = before->settings;
	for (uint32_t i = 0; i < changes->n; i++)
		if (changes->items[i].key.kind == OBJECT_SETTINGS && !changes->items[i].is_delete)
			r.after.settings = changes->items[i].settings;
	for (uint32_t i = 0; i < changes->n; i++) {
		const struct change *change = &changes->items[i];
		if (is_for_muxes(change))
			json_object_set_new(problems, IP_ADDR_TEXT(&change->vip->vip), review_vip(&r, change->vip, is_thorough));
	}
	node_list_fini(&r.muxes);
	store_fini(&r.after);
	if (r.has_objects)
		store_fini(&r.objects);
	return problems;
}

json_t *unannounced_find_for_plan(struct client *c, const struct store *before, const struct change_list *changes)
{
	return find_problems(c, before, changes, true);
}

void unannounced_warn(struct client *c, const struct store *before, const struct change_list *changes, json_t *warnings)
{
	json_auto_t *problems = warnings != nullptr ? find_problems(c, before, changes, false) : nullptr;
	for (void *at = json_object_iter(problems); at != nullptr; at = json_object_iter_next(problems, at)) {
		const json_t *sentences = json_object_iter_value(at);
		for (size_t i = 0; i < json_array_size(sentences); i++)
			json_array_append_new(warnings, json_sprintf("%s: %s", json_object_iter_key(at),
			                                             json_string_value(json_array_get(sentences, i))));
	}
}

int unannounced_check_settings(struct client *c, const struct cluster_settings *before,
                               const struct cluster_settings *after, struct error *err)
{
	const struct nodes_request which = { .role = ROLE_MUX, .detail = DETAIL_BRIEF, .vip_page = 1 };
	SCOPED(node_list_fini) struct node_list muxes = {};
	uint32_t n_known = 0;
	uint32_t n_unable = 0;
	if (!before->announces_on_segment || after->announces_on_segment)
		return 0;
	TRY(client_list_nodes(c, &which, &muxes, err));
	for (uint32_t i = 0; i < muxes.n; i++) {
		n_known += muxes.items[i].announce.routing != ROUTING_UNKNOWN;
		n_unable += muxes.items[i].announce.routing == ROUTING_NONE;
	}
	if (n_unable < n_known || n_known == 0)
		return 0;
	return error_set(
		err, ERR_CONFLICT,
		"vips.announce would return to bgp, which no mux has, so VIPs would stop answering. Apply settings with "
		"\"vips\": {\"announce\": \"segment\"}, or first run `anantactl settings set vips.announce=bgp`");
}
