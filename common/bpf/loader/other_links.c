#include "common/bpf/loader/other_links.h"

#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <errno.h>
#include <linux/rtnetlink.h>
#include <net/if.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/netlink/kernel_repair.h"
#include "common/io/os/log.h"
#include "common/io/netlink/netlink_firewalld.h"
#include "common/model/conditions/conditions.h"
#include "common/model/shared_names.h"
#include "common/bpf/loader/tcx.h"

#define TROUBLE_OBJECT "routes"

static bool is_agent(const struct other_links *o)
{
	return !o->pool_links->is_mux;
}

static enum shared_role role_of(const struct other_links *o)
{
	return is_agent(o) ? SHARED_AGENT : SHARED_MUX;
}

bool other_links_has(const struct other_links *o, uint32_t link_index)
{
	const struct route_link *link = route_choice_find_link(&o->facts, link_index);
	return link != nullptr && link->has_filters;
}

// Returns the route of the machine's replies to this address. Its link_index is 0 if there is none.
static struct netlink_route find_reply_route(const struct other_links *o, const struct ip_addr *remote)
{
	const struct ip_prefix *own = node_config_address(o->node, !ip_addr_is_v4(remote));
	return own != nullptr ? netlink_find_route(o->nl, &own->addr, remote) : (struct netlink_route){};
}

// ---- the routes ----

// Reads the machine's relevant routes into o->facts. The caller frees *ret_routes with memory_free.
static int read_routes(struct other_links *o, struct netlink_route **ret_routes, struct error *err)
{
	struct netlink_route *routes = nullptr;
	uint32_t n_all = 0;
	uint32_t n = 0;
	if (!o->has_too_many_routes)
		TRY(netlink_list_routes(o->nl, NETLINK_TABLE_ANY, NETLINK_PROTOCOL_ANY, &routes, &n_all, err));
	for (uint32_t i = 0; i < n_all; i++)
		if (route_choice_is_relevant(&routes[i], o->facts.uplink) &&
		    node_config_address(o->node, !ip_addr_is_v4(&routes[i].dst.addr)) != nullptr)
			routes[n++] = routes[i];
	if (n > SHARED_ROUTES_MAX - 2) { // the two default routes may come on top
		log_warn("too-many-routes", "n=%u text=\"only clients whose route uses %s are served\"", n,
		         o->node->uplink_interface);
		o->has_too_many_routes = true;
		n = 0;
	}
	o->facts.routes = *ret_routes = routes;
	o->facts.n_routes = n;
	return 0;
}

static void open_firewalld(struct other_links *o)
{
	const struct route_facts *f = &o->facts;
	for (uint32_t i = 0; is_agent(o) && o->firewalld == nullptr && i < f->n_routes; i++)
		if (!ip_addr_is_v4(&f->routes[i].dst.addr) && other_links_has(o, f->routes[i].link_index) &&
		    netlink_firewalld_open(&o->firewalld, nullptr) != 0)
			return; // a kernel without netfilter has no firewalld
}

static bool has_strict_rp_filter6(const struct other_links *o)
{
	return o->firewalld != nullptr && netlink_firewalld_has_strict_rp_filter(o->firewalld);
}

bool other_links_has_firewall_changed(const struct other_links *o)
{
	return has_strict_rp_filter6(o) != o->facts.has_strict_rp_filter6;
}

void other_links_fini(struct other_links *o)
{
	netlink_close(o->firewalld);
	memory_free(o->link_routes.items);
}

// ---- the links ----

// Returns false if the link cannot have the filters, for example because of an `ingress` qdisc.
static bool put_filters(const struct other_links *o, uint32_t link_index, bool replaces, bool *is_restored)
{
	struct error ignored = {};
	for (int is_egress = 0; is_egress < 2; is_egress++) {
		const enum filter_id filter = is_egress ? FILTER_OTHER_EGRESS : FILTER_OTHER_INGRESS;
		const struct filter_place at = { link_index, SHARED_PRIORITY(role_of(o), is_egress), is_egress };
		const struct tcx_program program = { .fd = o->filter_set->filters[filter].fd,
			                                 .id = o->filter_set->filters[filter].id,
			                                 .proxy_fd = o->filter_set->proxy_fds[is_egress],
			                                 .replaced_id = link_setup_find_filter(at) };
		if (!replaces && program.replaced_id != 0)
			continue;
		(void)!tcx_keep_first(at, &program, &(bool){ false }, &ignored); // the other programs may pass packets on
		if (program.replaced_id != program.id && link_setup_put_filter(at, program.fd, &ignored) != 0)
			return false;
		*is_restored |= program.replaced_id == 0;
	}
	return true;
}

static bool is_guarded(const struct other_links *o, const char *name)
{
	for (uint32_t i = 0; i < ROUTE_LINKS_MAX; i++)
		if (strcmp(o->guarded[i], name) == 0)
			return true;
	return false;
}

void other_links_guard(const struct other_links *o, const struct netlink_link *link, bool is_uplink)
{
	if (is_uplink || (is_guarded(o, link->name) && link->master_index == 0))
		(void)put_filters(o, link->index, is_uplink, &(bool){ false });
}

static bool leads_to_other_machines(const struct netlink_link *link)
{
	return link->is_ethernet && (link->flags & IFF_NOARP) == 0 && !shared_is_internal_interface(link->name);
}

// Returns false if the link cannot have the filters that it needs.
static bool add_link(struct other_links *o, const struct route_facts *before, struct route_link link, bool replaces,
                     uint32_t *repaired)
{
	const struct route_link *old = route_choice_find_link(before, link.index);
	bool is_restored = false;
	if (link.has_filters && !put_filters(o, link.index, replaces, &is_restored))
		return false;
	if (is_restored && old != nullptr && old->has_filters)
		*repaired |= REPAIRED_FILTERS;
	o->facts.links[o->facts.n_links++] = link;
	char name[IF_NAMESIZE];
	if (link.has_filters && old == nullptr && if_indextoname(link.index, name) != nullptr && !is_guarded(o, name))
		memcpy(o->guarded[o->n_guarded++ % ROUTE_LINKS_MAX], name, sizeof name);
	return true;
}

static void add_pool_links(struct other_links *o, const struct route_facts *before, bool replaces, uint32_t *repaired)
{
	static_assert((int)SHARED_LINKS_MAX <= (int)ROUTE_LINKS_MAX, "they all have room");
	for (struct pool_link *l = o->pool_links->items; l < o->pool_links->items + SHARED_LINKS_MAX; l++) {
		struct route_link link = { .index = l->index, .has_filters = true };
		memcpy(link.mac, l->mac, sizeof link.mac);
		if (!pool_link_gets_filters(l))
			continue;
		if (!add_link(o, before, link, replaces, repaired))
			l->fault = LINK_NO_FILTERS;
		else if (!is_agent(o)) // a NIC that keeps LRO on still serves small requests
			(void)!link_setup_disable_lro(o->nl, l->name, &(bool){ false }, nullptr);
	}
}

// Adds the links of the routes with a gateway, or of those without. Returns false if some have found no room.
static bool add_links(struct other_links *o, const struct route_facts *before, bool has_gateway, bool replaces,
                      uint32_t *repaired)
{
	struct route_facts *f = &o->facts;
	for (const struct netlink_route *r = f->routes; r < f->routes + f->n_routes; r++) {
		struct netlink_link link;
		if (r->has_gateway != has_gateway)
			continue;
		if (r->link_index == f->uplink || route_choice_find_link(f, r->link_index) != nullptr ||
		    netlink_get_link_at(o->nl, r->link_index, &link, nullptr) != 0 || !leads_to_other_machines(&link))
			continue;
		if (f->n_links == ROUTE_LINKS_MAX)
			return false;
		struct route_link routed = { .index = link.index, .has_filters = is_agent(o) };
		memcpy(routed.mac, link.mac, sizeof link.mac);
		(void)add_link(o, before, routed, replaces, repaired);
	}
	return true;
}

// Puts the filters on the links that need them, and removes them from the others. Most clients are behind a gateway, so
// the links with a gateway come first.
static int update_links(struct other_links *o, bool replaces, uint32_t *repaired, struct error *err)
{
	struct route_facts *f = &o->facts;
	const struct route_facts before = *f;
	f->n_links = 0;
	add_pool_links(o, &before, replaces, repaired);
	bool has_all = add_links(o, &before, true, replaces, repaired);
	if (has_all)
		has_all = add_links(o, &before, false, replaces, repaired);
	if (!has_all && !o->has_too_many_links)
		log_warn("too-many-interfaces", "limit=%d text=\"clients whose route uses a further one are not served\"",
		         ROUTE_LINKS_MAX);
	o->has_too_many_links = !has_all;
	for (const struct route_link *l = before.links; l < before.links + before.n_links; l++) {
		if (!l->has_filters || other_links_has(o, l->index))
			continue;
		TRY(tcx_remove(l->index, role_of(o), err));
		TRY(link_setup_remove_filters(o->nl, l->index, role_of(o), err));
	}
	return pool_links_publish(o->pool_links, err);
}

// ---- the copy ----

struct route_copy {
	uint32_t n;
	bool is_needed; // some prefix is not simply the uplink's
	struct shared_prefix keys[SHARED_ROUTES_MAX];
	struct shared_route values[SHARED_ROUTES_MAX];
};

static bool has_key(const struct route_copy *copy, const struct shared_prefix *key)
{
	for (uint32_t i = 0; i < copy->n; i++)
		if (memcmp(&copy->keys[i], key, sizeof *key) == 0)
			return true;
	return false;
}

// Only the kernel knows the effect of its rules and metrics, so it is asked about one address of the prefix.
static struct shared_route choose_route(const struct other_links *o, const struct ip_prefix *prefix)
{
	struct ip_addr sample;
	if (o->has_too_many_routes || node_config_address(o->node, !ip_addr_is_v4(&prefix->addr)) == nullptr ||
	    route_choice_is_plain(&o->facts, prefix))
		return (struct shared_route){};
	for (uint32_t i = 0; i < ROUTE_SAMPLES; i++) {
		if (!route_choice_sample(&o->facts, prefix, i, &sample))
			continue;
		const struct netlink_route reply = find_reply_route(o, &sample);
		if (reply.type != RTN_LOCAL && reply.type != RTN_BROADCAST)
			return route_choice_make(&o->facts, prefix, &reply);
	}
	return (struct shared_route){};
}

static void add_prefix(const struct other_links *o, struct route_copy *copy, const struct ip_prefix *prefix)
{
	const struct shared_prefix key = { ip_addr_is_v4(&prefix->addr) ? 96u + prefix->bits : prefix->bits,
		                               shared_addr_of(&prefix->addr) };
	if (has_key(copy, &key))
		return;
	const struct shared_route value = choose_route(o, prefix);
	copy->is_needed |= value.arrival != 0 || value.exit != 0 || value.is_dead_end;
	copy->keys[copy->n] = key;
	copy->values[copy->n++] = value;
}

static int write_copy(struct other_links *o, const struct route_copy *copy, struct error *err)
{
	const int fd = bpf_object__find_map_fd_by_name(o->filter_set->object, "routes");
	int cause = 0;
	for (uint32_t i = 0; i < copy->n; i++)
		if (bpf_map_update_elem(fd, &copy->keys[i], &copy->values[i], BPF_ANY) != 0)
			cause = errno;
	for (uint32_t i = 0; i < o->n_keys; i++)
		if (!has_key(copy, &o->keys[i]))
			(void)bpf_map_delete_elem(fd, &o->keys[i]);
	if (!filter_set_note_filled(o->filter_set, SHARED_ROUTES))
		cause = errno;
	const uint32_t ignores_source = !o->has_too_many_routes && route_choice_ignores_source(&o->facts);
	if (bpf_map_update_elem(bpf_object__find_map_fd_by_name(o->filter_set->object, "ignores_source"), &(uint32_t){ 0 },
	                        &(uint32_t){ ignores_source && o->link_routes.n == 0 }, BPF_ANY) != 0)
		cause = errno;
	o->filter_set->summary.has_single_paths = ignores_source && !route_choice_has_multipath(&o->facts);
	filter_set_renew_hops(o->filter_set);
	o->n_keys = copy->n;
	memcpy(o->keys, copy->keys, copy->n * sizeof *o->keys);
	return cause == 0 ? 0 : error_set(err, ERR_IO, "the kernel refuses a route for the filters: %s", strerror(cause));
}

static int update_copy(struct other_links *o, struct error *err)
{
	SCOPED_MEMORY struct route_copy *copy = memory_array(1, sizeof *copy);
	if (copy == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	o->facts.has_strict_rp_filter = kernel_has_strict_rp_filter(o->node->uplink_interface);
	open_firewalld(o);
	o->facts.has_strict_rp_filter6 = has_strict_rp_filter6(o);
	for (uint32_t i = 0; i < o->facts.n_routes; i++)
		add_prefix(o, copy, &o->facts.routes[i].dst);
	add_prefix(o, copy, &(struct ip_prefix){ .addr = ip_addr_from_v4(0) });
	add_prefix(o, copy, &(struct ip_prefix){});
	o->link_routes_failure.code =
		link_routes_update(&o->link_routes, o->pool_links, &o->facts, &o->link_routes_failure);
	if (!copy->is_needed && o->link_routes.n == 0)
		copy->n = 0;
	return write_copy(o, copy, err);
}

int other_links_update(struct other_links *o, bool replaces, uint32_t *repaired, struct error *err)
{
	struct netlink_route *routes = nullptr;
	int code = read_routes(o, &routes, err);
	if (code == 0)
		code = update_links(o, replaces, repaired, err);
	if (code == 0)
		code = update_copy(o, err);
	memory_free(routes);
	o->facts.routes = nullptr;
	o->facts.n_routes = 0;
	return code;
}

// ---- the trouble ----

// Returns false if the client's replies pass a filter by now.
static bool report_client(const struct other_links *o, struct node_troubles *troubles)
{
	char text[IP_ADDR_TEXT_BYTES];
	char interface[IF_NAMESIZE];
	const struct netlink_route reply = find_reply_route(o, &o->client);
	if (reply.link_index == o->facts.uplink || other_links_has(o, reply.link_index))
		return false;
	ip_addr_format(&o->client, text);
	if (if_indextoname(reply.link_index, interface) == nullptr)
		node_trouble_begin(troubles, TROUBLE_NO_CLIENT_ROUTE, TROUBLE_OBJECT,
		                   "the client %s gets no replies, because the machine has no route to it", text);
	else
		node_trouble_begin(
			troubles, TROUBLE_NO_CLIENT_ROUTE, TROUBLE_OBJECT,
			"the client %s gets no replies, because their route uses %s, where the agent cannot catch them", text,
			interface);
	return true;
}

// The trouble keeps naming its first client, because each change of its cause is sent to the leader.
void other_links_poll(struct other_links *o, struct node_troubles *troubles, uint64_t now_ms)
{
	struct shared_unanswered last = o->unanswered;
	const int fd = bpf_object__find_map_fd_by_name(o->filter_set->object, "unanswered");
	if (fd < 0) // a mux's filters deliver nothing
		return;
	(void)bpf_map_lookup_elem(fd, &(uint32_t){ 0 }, &last);
	if (last.n_syns != o->unanswered.n_syns) {
		o->trouble_ends_ms = now_ms + OTHER_LINKS_TROUBLE_MS;
		if (ip_addr_is_unspecified(&o->client))
			memcpy(o->client.bytes, &last.client, sizeof o->client.bytes);
	}
	o->unanswered = last;
	if (ip_addr_is_unspecified(&o->client) || (now_ms < o->trouble_ends_ms && report_client(o, troubles)))
		return;
	o->client = (struct ip_addr){ { 0 } };
	node_trouble_end(troubles, TROUBLE_NO_CLIENT_ROUTE, TROUBLE_OBJECT);
}
