// What a change means for those who use a VIP: connections, and what an operator would want to know before.
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/prose.h"
#include "common/model/objects/machine.h"
#include "common/model/schema.h"
#include "manager/clients/api/facts/dip_health.h"
#include "manager/clients/api/plan/network_warnings.h"
#include "manager/clients/api/plan/owner_warning.h"
#include "manager/clients/api/plan/plan_parts.h"
#include "manager/core/state/generations.h"
#include "manager/clients/documents/member_dns.h"
#include "manager/clients/documents/vip_network.h"

// ---- flows ----

static int compare_flows(const void *a, const void *b)
{
	return ip_addr_compare(&((const struct plan_flow *)a)->dip, &((const struct plan_flow *)b)->dip);
}

int plan_flows_init(struct plan_flows *f, const struct node_list *hosts)
{
	uint32_t n = 0;
	for (uint32_t i = 0; hosts != NULL && i < hosts->n; i++)
		n += hosts->items[i].n_dips;
	*f = (struct plan_flows){ .items = memory_array(n, sizeof *f->items) };
	if (f->items == NULL)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; hosts != NULL && i < hosts->n; i++)
		for (uint32_t k = 0; k < hosts->items[i].n_dips; k++)
			f->items[f->n++] = (struct plan_flow){ hosts->items[i].dips[k].dip, hosts->items[i].dips[k].flows };
	if (f->n > 1)
		qsort(f->items, f->n, sizeof *f->items, compare_flows);
	return 0;
}

void plan_flows_fini(struct plan_flows *f)
{
	memory_free(f->items);
	*f = (struct plan_flows){ 0 };
}

// False: nobody says. A DIP that is attached nowhere has none.
static bool find_flows(const struct plan_sides *s, const struct ip_addr *dip, uint64_t *ret_n)
{
	struct plan_flow key = { .dip = *dip };
	const struct plan_flow *found =
		s->flows.n == 0 ? NULL : bsearch(&key, s->flows.items, s->flows.n, sizeof key, compare_flows);
	*ret_n = found != NULL ? found->n : 0;
	return found != NULL || store_lookup_dip(s->before, dip) == NULL;
}

static bool has_member(const struct plan_members *m, const struct ip_addr *dip)
{
	for (uint32_t i = 0; i < m->n; i++)
		if (ip_addr_equal(&m->items[i].dip, dip))
			return true;
	return false;
}

json_t *plan_make_connections(const struct plan_sides *sides, const struct plan_members *from,
                              const struct plan_members *to, const struct bucket_moves *moves)
{
	uint64_t leaving = 0;
	uint64_t moved = 0;
	for (uint32_t i = 0; i < from->n; i++) {
		uint64_t n;
		if (!find_flows(sides, &from->items[i].dip, &n))
			return json_null();
		if (!has_member(to, &from->items[i].dip))
			leaving += n;
		else if (moves->owned[i] > 0)
			moved += (n * moves->lost[i] + moves->owned[i] / 2) / moves->owned[i];
	}
	return json_pack("{s:I, s:I}", "leaving", (json_int_t)leaving, "moved", (json_int_t)moved);
}

// ---- warnings ----

static void warn(json_t *list, const char *format, ...) __attribute__((format(printf, 2, 3)));

static void warn(json_t *list, const char *format, ...)
{
	char text[256];
	va_list args;
	va_start(args, format);
	prose_vformat(text, sizeof text, format, args);
	va_end(args);
	json_array_append_new(list, json_string(text));
}

// Does the change alter what decides the DIP's health? Its present mark then says nothing about the new configuration.
static bool is_checked_anew(const struct endpoint *old, const struct endpoint *e, const struct endpoint_dip *dip)
{
	const struct endpoint_dip *was = endpoint_lookup_counterpart(old, e, dip);
	if (was == NULL)
		return false;
	struct probe before = *endpoint_probe_of(old, was);
	struct probe after = *endpoint_probe_of(e, dip);
	before.port = before.port != 0 ? before.port : was->port;
	after.port = after.port != 0 ? after.port : dip->port;
	after.interval_ms = before.interval_ms; // these only decide how soon a result counts
	after.up = before.up;
	after.down = before.down;
	return !fields_equal(&probe_record, &before, &after);
}

// Is there a DIP that is ineligible only because of a check which the change replaces?
static bool may_recover(const struct plan_sides *s, const struct endpoint *old, const struct endpoint *e)
{
	for (uint32_t i = 0; i < e->n_dips; i++) {
		const struct ip_addr *dip = &e->dips[i].dip;
		const struct dip_health h = dip_health_of_backend(s->after, s->vip, e, &e->dips[i]);
		const bool is_present = !h.is_detached && h.gone == NULL && h.closed == NULL;
		if (is_present && store_lookup_drain(s->after, dip, s->vip) == NULL && is_checked_anew(old, e, &e->dips[i]))
			return true;
	}
	return false;
}

static bool is_pair_of_servers(const struct store *state, const struct endpoint *e)
{
	return e->n_dips == 2 && dip_info_is_machine(store_lookup_dip(state, &e->dips[0].dip)) &&
	       dip_info_is_machine(store_lookup_dip(state, &e->dips[1].dip));
}

static void warn_of_dips(const struct plan_sides *s, const struct endpoint *old, const struct endpoint *e, json_t *list)
{
	char text[IP_ADDR_TEXT_BYTES];
	uint32_t n_staying = 0;
	for (uint32_t i = 0; i < e->n_dips; i++) {
		bool was_there = old != NULL && endpoint_lookup_dip(old, &e->dips[i].dip) != NULL;
		n_staying += was_there;
		if (!was_there && store_lookup_dip(s->after, &e->dips[i].dip) == NULL)
			warn(list, "endpoint %s: DIP %s is not attached to any host: it gets no new connections until it is",
			     e->name, ip_addr_format(&e->dips[i].dip, text));
	}
	if (old != NULL && old->n_dips > 0 && n_staying == 0)
		warn(list, "endpoint %s: none of its backends stays", e->name);
	struct endpoint_verdict v = generations_verdict(s->after, s->new, e);
	if (v.state != ENDPOINT_SERVED && !may_recover(s, old, e))
		warn(list,
		     "endpoint %s: none of its %u backends is eligible for new connections (%u unhealthy, %u on hosts that are "
		     "gone, %u drained, %u detached, %u with their port closed)",
		     e->name, v.n_dips, v.n_unhealthy, v.n_gone, v.n_drained, v.n_detached, v.n_closed);
	if (v.n_serving_backups > 0 && !s->new->has_manual_failback)
		warn(list,
		     "endpoint %s: its backups get new connections, because %u other backends are eligible and it needs %u",
		     e->name, v.n_fit - v.n_serving_backups, e->min_backends != 0 ? e->min_backends : 1u);
	if (s->new->has_manual_failback && (s->old == nullptr || !s->old->has_manual_failback) &&
	    is_pair_of_servers(s->after, e))
		warn(list,
		     "endpoint %s: only a leader remembers a failover, so a site of two servers fails back when its leader's "
		     "server returns; use `serve: holder` there",
		     e->name);
	if (endpoint_count_backups(e) > 0 && e->probe.type == PROBE_NONE && e->n_own_probes == 0 && !endpoint_is_watched(e))
		warn(list, "endpoint %s: has no probe, so its backups may not step in when the other backends' service fails",
		     e->name);
}

static uint32_t count_new_starts(const struct plan_sides *s, const struct endpoint *e)
{
	const struct endpoint_history *old =
		vip_history_lookup(store_lookup_history(s->before, s->vip), e->protocol, e->port);
	const struct endpoint_history *h = vip_history_lookup(store_lookup_history(s->after, s->vip), e->protocol, e->port);
	uint32_t n = 0;
	for (uint32_t i = 0; h != NULL && i < h->n_starts; i++)
		n += endpoint_history_lookup_start(old, &h->starts[i].dip) == NULL;
	return n;
}

static void warn_of_endpoints(const struct plan_sides *s, json_t *list)
{
	for (uint32_t i = 0; s->old != NULL && i < s->old->n_endpoints; i++) {
		const struct endpoint *e = &s->old->endpoints[i];
		char text[IP_ADDR_TEXT_BYTES];
		if (s->new != NULL && vip_config_lookup_endpoint(s->new, e->protocol, e->port) != NULL)
			continue;
		if (s->new == NULL || !vip_config_has_vm(s->new) || endpoint_lookup_dip(e, &s->new->vm.dip) == NULL)
			warn(list, "endpoint %s: is removed with its last backend: its connections break", e->name);
		else
			warn(list, "endpoint %s: is removed; its connections to %s continue%s", e->name,
			     ip_addr_format(&s->new->vm.dip, text), e->n_dips > 1 ? ", and those to its other backends break" : "");
	}
	for (uint32_t i = 0; s->new != NULL &&i < s->new->n_endpoints; i++) {
		const struct endpoint *e = &s->new->endpoints[i];
		const struct endpoint *old = s->old == NULL ? NULL : vip_config_lookup_endpoint(s->old, e->protocol, e->port);
		const uint32_t n_starts = count_new_starts(s, e);
		warn_of_dips(s, old, e, list);
		if (old != NULL && endpoint_last_port(e) < endpoint_last_port(old))
			warn(list, "endpoint %s: ports %u to %u are removed, so connections to them break", e->name,
			     endpoint_last_port(e) + 1u, old->last_port);
		if (n_starts > 0)
			warn(list,
			     "endpoint %s: slow start of %u backend%s: the figures are those of the first step, and more buckets "
			     "move within %u s",
			     e->name, n_starts, n_starts == 1 ? "" : "s", e->slow_start_s);
	}
}

static uint32_t count_gone(const struct vip_config *old, const struct vip_config *new)
{
	uint32_t n = 0;
	for (uint32_t i = 0; old != NULL && i < old->n_snat_dips; i++) {
		bool stays = false;
		for (uint32_t k = 0; new != NULL && !stays &&k < new->n_snat_dips; k++)
			stays = ip_addr_equal(&old->snat_dips[i], &new->snat_dips[k]);
		n += !stays;
	}
	return n;
}

static void warn_of_snat_as_is(const struct vip_config *old, const struct vip_config *new, json_t *list)
{
	if (old->snat.as_is != new->snat.as_is)
		warn(list, "snat: new connections from the DIPs' own addresses %s with this VIP",
		     new->snat.as_is ? "no longer leave" : "now leave");
	for (uint32_t i = 0; new->snat.as_is &&i < new->n_endpoints; i++) {
		const struct endpoint *e = &new->endpoints[i];
		const struct endpoint *before = vip_config_match_endpoint(old, e->protocol, e->port);
		if (endpoint_last_port(e) >= old->snat.first_port &&
		    (before == NULL || endpoint_last_port(before) < endpoint_last_port(e)))
			warn(list, "snat: a lease on a port of endpoint \"%s\" ends, and its connections break", e->name);
	}
}

static void warn_of_snat(const struct plan_sides *s, json_t *list)
{
	const struct vip_config *v = s->new;
	uint32_t n_gone = count_gone(s->old, v);
	if (n_gone > 0)
		warn(list, "snat: %u DIPs are removed: their leases end, and their connections break", n_gone);
	if (v == NULL || v->n_snat_dips == 0)
		return;
	if (s->old != NULL && s->old->n_snat_dips > 0)
		warn_of_snat_as_is(s->old, v, list);
	uint32_t prealloc_ports = vip_config_prealloc_ports(v);
	uint64_t n_wanted = (uint64_t)v->n_snat_dips * prealloc_ports;
	uint32_t n_ports = 65536u - v->snat.first_port;
	if (n_wanted > n_ports)
		warn(list, "snat: the pool of %u ports is too small for prealloc_ports %u of %u DIPs; each gets %u", n_ports,
		     prealloc_ports, v->n_snat_dips, n_ports / v->n_snat_dips / v->snat.range_size * v->snat.range_size);
}

// Does a connection that the VM had as a whole stay with it? Its bucket might be another DIP's, or its port another one.
static bool keeps_connections(const struct endpoint *e, const struct vip_vm *vm)
{
	return vm->as_is == e->as_is && e->n_dips == 1 && ip_addr_equal(&e->dips[0].dip, &vm->dip) &&
	       (e->dips[0].port == 0 || e->dips[0].port == e->port);
}

static void warn_of_lease(const struct store *after, const struct vip_vm *vm, json_t *list)
{
	char text[IP_ADDR_TEXT_BYTES];
	const struct dip_info *dip = store_lookup_dip(after, &vm->dip);
	ip_addr_format(&vm->dip, text);
	if (after->settings.dhcp_is_off) {
		warn(list, "vm: dhcp has no effect while the setting dhcp.enabled is false");
	} else if (dip != NULL && dip_info_is_shared(dip)) {
		warn(list, "vm: dhcp has no effect, because %s is a shared address", text);
	} else {
		warn(list, "vm: the guest gives up %s when it renews its lease, and is then no backend", text);
		if (after->settings.dhcp_renew_s == 0)
			warn(list, "vm: a running guest may take 12 hours to renew; restart its DHCP client");
	}
}

static void warn_of_vm(const struct plan_sides *s, json_t *list)
{
	char text[IP_ADDR_TEXT_BYTES];
	const struct vip_vm *old = s->old != NULL && vip_config_has_vm(s->old) ? &s->old->vm : NULL;
	const struct vip_vm *vm = s->new != NULL &&vip_config_has_vm(s->new) ? &s->new->vm : NULL;
	const bool is_same_dip = old != NULL && vm != NULL && ip_addr_equal(&old->dip, &vm->dip);
	if (vm != NULL && !is_same_dip && store_lookup_dip(s->after, &vm->dip) == NULL)
		warn(list, "vm: DIP %s is not attached to any host: packets are dropped until it is",
		     ip_addr_format(&vm->dip, text));
	if (vm != NULL && vm->by_dhcp && !(is_same_dip && old->by_dhcp))
		warn_of_lease(s->after, vm, list);
	if (old == NULL)
		return;
	ip_addr_format(&old->dip, text);
	if (is_same_dip && old->as_is != vm->as_is)
		warn(list, "vm: %s sees another address as its own: its connections through the VIP break", text);
	else if (vm != NULL && old->as_is && !vm->as_is)
		warn(list, "vm: as_is is no longer set, so packets are translated to the new DIP");
	if (vm != NULL && old->is_direct && !vm->is_direct)
		warn(list, "vm: direct is no longer set, so the muxes announce the VIP");
	if (vm != NULL && old->by_dhcp && !vm->by_dhcp)
		warn(list, "vm: dhcp is no longer set, so DHCP gives the VM its DIP");
	const bool stays = is_same_dip && old->as_is == vm->as_is;
	bool has_exception = false;
	for (uint32_t i = 0; s->new != NULL &&i < s->new->n_endpoints; i++) {
		const struct endpoint *e = &s->new->endpoints[i];
		if (vip_config_lookup_endpoint(s->old, e->protocol, e->port) != NULL || stays == keeps_connections(e, old))
			continue;
		has_exception = true;
		warn(list, "endpoint %s: connections that %s has on its ports %s", e->name, text,
		     stays ? "may break" : "go on");
	}
	if (!is_same_dip)
		warn(list, "vm: %s loses the VIP: its %sconnections through it break", text, has_exception ? "other " : "");
}

// The history before counts, too: the state at hand may lack removed DIPs, which then seem detached afterwards.
static void warn_of_history(const struct plan_sides *s, json_t *list)
{
	const struct vip_history *after = store_lookup_history(s->after, s->vip);
	const char *bound = generations_find_bound(after);
	if (bound == NULL && after != NULL)
		bound = generations_find_bound(store_lookup_history(s->before, s->vip));
	if (bound != NULL)
		warn(list, "%s", bound);
}

static void warn_of_dns_name(const struct plan_sides *s, json_t *list)
{
	if (s->new == NULL || !s->new->is_private || s->new->name[0] == '\0')
		return;
	if (s->old == NULL || strcmp(s->old->name, s->new->name) != 0)
		json_array_append_new(list, member_dns_warn("name", s->new->name, s->new->network));
}

json_t *plan_make_warnings(const struct plan_sides *sides)
{
	json_t *list = json_array();
	json_array_append_new(list, owner_warning_make(sides->old, sides->new));
	warn_of_endpoints(sides, list);
	warn_of_history(sides, list);
	warn_of_snat(sides, list);
	warn_of_vm(sides, list);
	warn_of_dns_name(sides, list);
	if (sides->new != NULL) {
		network_warn_of_bypass(vip_network_lookup(sides->after, sides->new), sides->new, list);
		network_warn_of_public_vip(vip_network_lookup(sides->after, sides->new), sides->new, list);
	}
	if (sides->new != NULL && !vip_name_is_safe_in_urls(sides->new->name))
		warn(list, "name: behind a proxy, its URL could lead to another object; " VIP_NAME_URL_RULE);
	if (sides->old != NULL && sides->new != NULL && sides->old->pool[0] != '\0' && sides->new->pool[0] == '\0')
		warn(list, "pool: the VIP leaves pool \"%s\"", sides->old->pool);
	if (sides->old != NULL && sides->new != NULL && sides->new->drain_s < sides->old->drain_s)
		warn(list,
		     "drain_s: connections of backends that were removed or drained are found for %u s only, not for %u s",
		     sides->new->drain_s, sides->old->drain_s);
	return list;
}
