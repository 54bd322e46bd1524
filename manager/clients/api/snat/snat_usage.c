#include "manager/clients/api/snat/snat_usage.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/text.h"
#include "manager/clients/api/names/vip_find.h"

enum { WARN_PERCENT = 80, DIPS_DEFAULT = 256 };
enum { PROTOCOL_ICMP = 1, PROTOCOL_ICMPV6 = 58 };

struct dip_row {
	const struct ip_addr *dip;
	const struct dip_info *info; // NULL: attached nowhere
	uint32_t leased_ports; // of this VIP
	const struct dip_snat *snat; // its agent's figures, or NULL. They cover all its VIPs without as_is, or one with
};

struct snat_view {
	const struct vip_config *vip;
	struct snat_pool_status pool;
	uint32_t n_dips;
	uint32_t n_omitted; // for lack of room
	struct dip_row *dips;
};

static uint32_t count_free(const struct snat_pool_status *p)
{
	uint32_t n_taken = p->n_held + p->n_quarantined;
	return n_taken < p->n_ports ? p->n_ports - n_taken : 0;
}

static uint32_t percent_of(uint32_t part, uint32_t whole)
{
	return whole == 0 ? 100 : (uint32_t)((uint64_t)part * 100 / whole);
}

// ---- putting it together ----

// Returns the row of a DIP, or null if the VIP's sorted SNAT list lacks the DIP.
static struct dip_row *find_row(const struct snat_view *v, const struct ip_addr *dip)
{
	const struct ip_addr *found =
		bsearch(dip, v->vip->snat_dips, v->vip->n_snat_dips, sizeof *v->vip->snat_dips, ip_addr_compare_items);
	return found == nullptr ? nullptr : &v->dips[found - v->vip->snat_dips];
}

static void take_leases(struct snat_view *v, const struct leases_reply *leases)
{
	for (uint32_t i = 0; i < leases->n_pools; i++)
		if (ip_addr_equal(&leases->pools[i].vip, &v->vip->vip))
			v->pool = leases->pools[i];
	for (uint32_t i = 0; i < leases->leases.n; i++) {
		const struct lease *lease = &leases->leases.items[i];
		struct dip_row *row = find_row(v, &lease->dip);
		if (row != nullptr && lease->ended_ms == 0 && ip_addr_equal(&lease->vip, &v->vip->vip))
			row->leased_ports += lease->n_ports;
	}
}

// Adds a host's figures to the rows of the DIPs that are attached to it. Another host may still report a DIP, because
// it has not heard yet that the DIP has left.
static void take_node(struct snat_view *v, const struct node_status *node)
{
	for (uint32_t i = 0; i < node->n_dips; i++) {
		struct dip_row *row = find_row(v, &node->dips[i].dip);
		if (row == nullptr || row->info == nullptr || strcmp(row->info->host, node->name) != 0)
			continue;
		row->snat = &node->dips[i].snat;
	}
}

static int compare_leased(const void *a, const void *b)
{
	const struct dip_row *x = a;
	const struct dip_row *y = b;
	if (x->leased_ports != y->leased_ports)
		return x->leased_ports > y->leased_ports ? -1 : 1;
	return ip_addr_compare(x->dip, y->dip);
}

// In a private network the list may be a whole subnet, and most of its addresses have no VM.
static void drop_unused_addresses(struct snat_view *v)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < v->n_dips; i++)
		if (v->dips[i].info != nullptr || v->dips[i].leased_ports > 0)
			v->dips[n++] = v->dips[i];
	v->n_dips = n;
}

// Makes a row for each SNAT DIP of the VIP. The view borrows from the state, the leases and the nodes.
static int view_init(struct snat_view *v, const struct store *state, const struct vip_config *vip,
                     const struct leases_reply *leases, const struct node_list *nodes)
{
	*v = (struct snat_view){ .vip = vip, .n_dips = vip->n_snat_dips };
	v->dips = memory_array(v->n_dips, sizeof *v->dips);
	if (v->dips == nullptr)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < v->n_dips; i++)
		v->dips[i] =
			(struct dip_row){ .dip = &vip->snat_dips[i], .info = store_lookup_address(state, &vip->snat_dips[i]) };
	take_leases(v, leases);
	for (uint32_t i = 0; i < nodes->n; i++)
		take_node(v, &nodes->items[i]);
	if (vip->network[0] != '\0')
		drop_unused_addresses(v);
	return 0;
}

// ---- JSON ----

static const char *name_of_protocol(uint8_t protocol, char buf[8])
{
	if (protocol == PROTOCOL_ICMP || protocol == PROTOCOL_ICMPV6)
		return "icmp";
	if (protocol_name(protocol) != nullptr)
		return protocol_name(protocol);
	text_format(buf, 8, "%u", protocol);
	return buf;
}

static json_t *make_note(const struct snat_view *v)
{
	const bool is_full = count_free(&v->pool) == 0;
	if (!is_full && percent_of(v->pool.n_held, v->pool.n_ports) < WARN_PERCENT)
		return json_null();
	if (v->vip->snat.as_is)
		return json_string(
			"ports are running out, and with as_is no other VIP helps: lower max_ports_per_dip or idle_s");
	if (is_full)
		return json_string("no port is free: DIPs that need more get them from another VIP of theirs, or are refused");
	return json_sprintf("at least %u %% are leased: add a VIP for these DIPs, or lower max_ports_per_dip",
	                    WARN_PERCENT);
}

static json_t *make_busiest(const struct dip_snat *s)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < s->n_busiest; i++) {
		const struct snat_destination *d = &s->busiest[i];
		char number[8];
		json_array_append_new(list, json_pack("{s:o, s:i, s:s, s:I}", "address", json_from_addr(&d->addr), "port",
		                                      (int)d->port, "protocol", name_of_protocol(d->protocol, number), "ports",
		                                      (json_int_t)d->n_ports));
	}
	return list;
}

static json_t *make_use(const struct dip_snat *s)
{
	return json_pack("{s:I, s:I, s:I, s:I, s:I, s:o}", "leased", (json_int_t)s->leased_ports, "used",
	                 (json_int_t)s->used_ports, "flows", (json_int_t)s->flows, "waiting", (json_int_t)s->held_packets,
	                 "refused", (json_int_t)s->refused, "busiest", make_busiest(s));
}

static json_t *make_row(const struct snat_view *v, const struct dip_row *row)
{
	return json_pack("{s:o, s:s?, s:s?, s:I, s:I, s:o}", "dip", json_from_addr(row->dip), "host",
	                 row->info != nullptr ? row->info->host : nullptr, "vm",
	                 row->info != nullptr ? row->info->vm : nullptr, "leased", (json_int_t)row->leased_ports, "limit",
	                 (json_int_t)v->vip->snat.max_ports_per_dip, "agent",
	                 row->snat != nullptr ? make_use(row->snat) : json_null());
}

static json_t *make_dips(const struct snat_view *v)
{
	json_t *dips = json_array();
	for (uint32_t i = 0; i < v->n_dips; i++)
		json_array_append_new(dips, make_row(v, &v->dips[i]));
	return dips;
}

static json_t *make_view(const struct snat_view *v)
{
	const struct snat_pool_status *p = &v->pool;
	return json_pack("{s:o, s:I, s:I, s:I, s:I, s:I, s:o, s:i, s:o}", "vip", json_from_addr(&v->vip->vip), "ports",
	                 (json_int_t)p->n_ports, "leased", (json_int_t)p->n_held, "quarantined",
	                 (json_int_t)p->n_quarantined, "free", (json_int_t)count_free(p), "leased_percent",
	                 (json_int_t)percent_of(p->n_held, p->n_ports), "dips", make_dips(v), "n_dips",
	                 (int)(v->n_dips + v->n_omitted), "note", make_note(v));
}

static int fetch_leases_and_hosts(struct api_call *call, const struct vip_config *vip)
{
	struct ip_addr addr = vip->vip;
	const struct traffic_ask of_vip = { .page = 1, .n_vips = 1, .vips = &addr };
	TRY(client_get_leases(call->client, &(struct leases_request){ .vip = addr, .takes_runs = true }, &call->leases,
	                      &call->err));
	return client_ask_hosts_of(call->client, &call->state, vip->snat.as_is ? of_vip : (struct traffic_ask){},
	                           &call->nodes, &call->err);
}

int snat_usage_run(struct api_call *call, json_t *args, json_t **ret_result)
{
	const uint32_t max_dips =
		json_given(args, "max_dips") != nullptr ? (uint32_t)json_get_number(args, "max_dips") : DIPS_DEFAULT;
	struct found_vip found;
	struct snat_view view;
	TRY(vip_find(call, json_get_text(args, "vip"), WITH_DIPS, &found));
	if (found.config->n_snat_dips == 0)
		return error_set(&call->err, ERR_NOT_FOUND, "vip: %s has no snat list", json_get_text(args, "vip"));
	TRY(fetch_leases_and_hosts(call, found.config));
	if (view_init(&view, &call->state, found.config, &call->leases, &call->nodes) != 0)
		return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	if (view.n_dips > max_dips) {
		qsort(view.dips, view.n_dips, sizeof *view.dips, compare_leased);
		view.n_omitted = view.n_dips - max_dips;
		view.n_dips = max_dips;
	}
	*ret_result = make_view(&view);
	memory_free(view.dips);
	return 0;
}
