#include "manager/clients/api/facts/vip_traffic.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "manager/clients/api/facts/kernel_share.h"
#include "manager/clients/rpc/traffic_fetch.h"

struct row_list {
	uint32_t n;
	uint32_t capacity;
	struct traffic_row *items;
	struct traffic_choice choice;
	struct kernel_share at_hosts;
	bool is_short; // an allocation has failed
};

static void row_list_fini(struct row_list *list)
{
	memory_free(list->items);
}

static void keep_row(const struct traffic_row *row, const char *host, void *user)
{
	struct row_list *list = user;
	struct traffic_row *items = memory_grow(list->items, list->n, &list->capacity, sizeof *items);
	list->is_short |= items == nullptr;
	if (items == nullptr)
		return;
	list->items = items;
	items[list->n++] = *row;
}

static void keep_host(const struct node_status *host, void *user)
{
	struct row_list *list = user;
	kernel_share_add(&list->at_hosts, host);
}

static bool take_place(struct traffic_choice *c, const struct traffic_row *row)
{
	if (row->key.kind == TRAFFIC_OF_WHOLE ||
	    sorted_lookup(row, c->keys, c->n_keys, sizeof *c->keys, traffic_key_compare) != nullptr)
		return true;
	if (c->n_others == 0)
		return false;
	c->n_others--;
	return true;
}

static void put_number(json_t *object, const char *name, uint64_t value)
{
	json_object_set_new(object, name, json_integer((json_int_t)value));
}

json_t *vip_traffic_put_volume(json_t *object, const struct traffic_counts *c)
{
	put_number(object, "begun", c->begun);
	put_number(object, "open", c->open);
	put_number(object, "packets_in", c->packets_in);
	put_number(object, "packets_out", c->packets_out);
	put_number(object, "bytes_in", c->bytes_in);
	put_number(object, "bytes_out", c->bytes_out);
	return object;
}

static json_t *make_percentile(const struct traffic_counts *c, uint32_t percent)
{
	const uint32_t us = traffic_counts_percentile_us(c, percent);
	return us == 0 ? json_null() : json_integer(us != UINT32_MAX ? us : TRAFFIC_DEADLINE_MS * 1000);
}

static json_t *put_counts(json_t *object, const struct traffic_counts *c)
{
	vip_traffic_put_volume(object, c);
	for (uint32_t i = 0; i < TRAFFIC_OUTCOMES; i++)
		put_number(object, traffic_outcome_name(i), c->outcomes[i]);
	json_object_set_new(object, "handshake_p50_us", make_percentile(c, 50));
	json_object_set_new(object, "handshake_p99_us", make_percentile(c, 99));
	return object;
}

static json_t *make_dip(const struct traffic_row *row)
{
	return json_pack("{s:o}", "dip", json_from_addr(&row->key.dip));
}

static json_t *put_endpoint_counts(json_t *object, const struct endpoint *e, const struct traffic_counts *c)
{
	put_counts(object, c);
	if (e->balance != BALANCE_LOAD)
		return object;
	put_number(object, "passed", c->passed);
	put_number(object, "taken", c->taken);
	json_object_set_new(object, "passed_percent", json_real(traffic_counts_passed_permille(c) / 10.0));
	return object;
}

static json_t *make_endpoint_dip(const struct endpoint *e, const struct traffic_row *row)
{
	json_t *item = put_endpoint_counts(make_dip(row), e, &row->counts);
	const struct endpoint_dip *d = endpoint_lookup_dip(e, &row->key.dip);
	if (e->balance == BALANCE_LOAD && d != nullptr)
		json_object_set_new(item, "load", json_real(traffic_counts_load(&row->counts, d->weight)));
	return item;
}

static json_t *make_endpoints(const struct vip_config *vip, struct row_list *rows)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		const struct endpoint *e = &vip->endpoints[i];
		const struct traffic_key key = { .vip = vip->vip, .protocol = e->protocol, .port = e->port };
		struct traffic_counts sum = {};
		json_t *dips = json_array();
		bool is_found;
		uint32_t k =
			sorted_find(&key, rows->items, rows->n, sizeof *rows->items, traffic_key_compare_endpoints, &is_found);
		for (; k < rows->n && traffic_key_compare_endpoints(&key, &rows->items[k]) == 0; k++) {
			traffic_counts_add(&sum, &rows->items[k].counts);
			if (take_place(&rows->choice, &rows->items[k]))
				json_array_append_new(dips, make_endpoint_dip(e, &rows->items[k]));
		}
		json_t *item =
			json_pack("{s:s, s:s, s:i}", "name", e->name, "protocol", protocol_name(e->protocol), "port", (int)e->port);
		json_object_set_new(put_endpoint_counts(item, e, &sum), "dips", dips);
		json_array_append_new(list, item);
	}
	return list;
}

static json_t *make_others(struct row_list *rows, enum traffic_source kind)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < rows->n; i++) {
		const struct traffic_row *row = &rows->items[i];
		if (row->key.kind != kind || !take_place(&rows->choice, row))
			continue;
		json_t *item = vip_traffic_put_volume(make_dip(row), &row->counts);
		if (kind == TRAFFIC_OF_SNAT) {
			put_number(item, "refused", row->counts.outcomes[TRAFFIC_LIMITED]);
		} else {
			json_object_del(item, "begun");
			json_object_del(item, "open");
		}
		json_array_append_new(list, item);
	}
	return list;
}

json_t *vip_traffic_make_findings(const struct traffic_findings *list, bool wants_faults)
{
	json_t *items = json_array();
	for (uint32_t i = 0; i < list->n; i++) {
		const struct traffic_finding *f = &list->items[i];
		if (traffic_finding_is_fault(f) == wants_faults)
			json_array_append_new(items, json_pack("{s:s, s:s, s:s, s:o}", "what", traffic_finding_name(f), "object",
			                                       TRAFFIC_FINDING_OBJECT_TEXT(f), "text", TRAFFIC_FINDING_TEXT(f),
			                                       "since", json_from_time(f->since_ms)));
	}
	return items;
}

static json_t *make_traffic(const struct api_call *call, const struct vip_config *vip, struct row_list *rows,
                            uint32_t n_silent)
{
	uint64_t n_over_limits = 0;
	uint64_t n_denied = 0;
	for (uint32_t i = 0; i < call->nodes.n; i++) {
		n_over_limits += call->nodes.items[i].arrivals.n_over_limits;
		n_denied += call->nodes.items[i].arrivals.n_denied;
	}
	if (rows->n > 0)
		qsort(rows->items, rows->n, sizeof *rows->items, traffic_key_compare);
	json_t *endpoints = make_endpoints(vip, rows);
	return json_pack("{s:o, s:o, s:o, s:o, s:o, s:i, s:{s:I, s:I}}", "failing",
	                 vip_traffic_make_findings(&call->failing, true), "notes",
	                 vip_traffic_make_findings(&call->failing, false), "endpoints", endpoints, "snat",
	                 make_others(rows, TRAFFIC_OF_SNAT), "vm", make_others(rows, TRAFFIC_OF_WHOLE), "hosts_missing",
	                 (int)n_silent, "muxes", "over_limits", (json_int_t)n_over_limits, "denied", (json_int_t)n_denied);
}

static void put_kernel(json_t *traffic, const struct vip_config *vip, const struct node_list *muxes,
                       const struct kernel_share *at_hosts)
{
	struct kernel_share at_muxes = {};
	for (uint32_t i = 0; i < muxes->n; i++)
		kernel_share_add(&at_muxes, &muxes->items[i]);
	if (at_muxes.n_nodes + at_hosts->n_nodes == 0)
		return;
	json_t *kernel =
		json_pack("{s:o*, s:o*, s:o*}", "muxes", kernel_share_make(&at_muxes), "hosts", kernel_share_make(at_hosts),
	              "path", kernel_share_make_path(vip, muxes->items, muxes->n));
	json_object_set_new(traffic, "kernel", kernel);
}

static json_t *make_totals(const struct row_list *rows)
{
	struct traffic_counts inbound = {};
	struct traffic_counts snat = {};
	uint64_t n_failed = 0;
	for (uint32_t i = 0; i < rows->n; i++) {
		traffic_counts_add(rows->items[i].key.kind == TRAFFIC_OF_SNAT ? &snat : &inbound, &rows->items[i].counts);
		n_failed += traffic_row_failed(&rows->items[i]);
	}
	return json_pack("{s:o, s:o, s:I}", "inbound", put_counts(json_object(), &inbound), "snat",
	                 vip_traffic_put_volume(json_object(), &snat), "failed", (json_int_t)n_failed);
}

int vip_traffic_put(struct api_call *call, const struct vip_config *vip, struct traffic_choice choice, json_t *status)
{
	struct ip_addr addr = vip->vip;
	SCOPED(row_list_fini) struct row_list rows = { .choice = choice };
	struct traffic_reader reader = { .ask = { .n_vips = 1, .vips = &addr },
		                             .wants_snat_refusals = vip->n_snat_dips > 0,
		                             .on_row = keep_row,
		                             .on_host = keep_host,
		                             .user = &rows };
	put_number(status, "sampled_ms", clock_ms(CLOCK_REALTIME));
	TRY(traffic_fetch_rows(call->client, &call->state, &reader, &call->err));
	if (rows.is_short)
		return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	json_object_set_new(status, "traffic", make_traffic(call, vip, &rows, reader.n_silent));
	put_kernel(json_object_get(status, "traffic"), vip, &call->nodes, &rows.at_hosts);
	json_object_set_new(status, "totals", make_totals(&rows));
	return 0;
}
