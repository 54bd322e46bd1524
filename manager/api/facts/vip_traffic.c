#include "manager/api/facts/vip_traffic.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "manager/cli/shell/table.h"
#include "manager/client/traffic_fetch.h"
#include "manager/api/facts/vip_arrivals.h"

#define VOLUME_TITLES "<PACKETS-IN <PACKETS-OUT <BYTES-IN <BYTES-OUT"

struct row_list {
	uint32_t n;
	uint32_t capacity;
	struct traffic_row *items;
	bool has_traffic;
	bool is_short; // of memory
};

static void keep_row(const struct traffic_row *row, const char *host, void *user)
{
	struct row_list *list = user;
	struct traffic_row *items = memory_grow(list->items, list->n, &list->capacity, sizeof *items);
	list->is_short |= items == NULL;
	if (items == NULL)
		return;
	list->items = items;
	items[list->n++] = *row;
	list->has_traffic |= (row->counts.begun | row->counts.open | row->counts.packets_in | row->counts.packets_out |
	                      traffic_row_failed(row)) != 0;
}

// ---- JSON ----

static void put(json_t *object, const char *name, uint64_t value)
{
	json_object_set_new(object, name, json_integer((json_int_t)value));
}

json_t *vip_traffic_put_volume(json_t *object, const struct traffic_counts *c)
{
	put(object, "begun", c->begun);
	put(object, "open", c->open);
	put(object, "packets_in", c->packets_in);
	put(object, "packets_out", c->packets_out);
	put(object, "bytes_in", c->bytes_in);
	put(object, "bytes_out", c->bytes_out);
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
		put(object, traffic_outcome_name(i), c->outcomes[i]);
	json_object_set_new(object, "handshake_p50_us", make_percentile(c, 50));
	json_object_set_new(object, "handshake_p99_us", make_percentile(c, 99));
	return object;
}

static json_t *make_dip(const struct traffic_row *row)
{
	return json_pack("{s:o}", "dip", json_from_addr(&row->key.dip));
}

static json_t *make_endpoints(const struct vip_config *vip, const struct row_list *rows)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		const struct endpoint *e = &vip->endpoints[i];
		const struct traffic_key key = { .vip = vip->vip, .protocol = e->protocol, .port = e->port };
		struct traffic_counts sum = { 0 };
		json_t *dips = json_array();
		bool is_found;
		uint32_t k =
			sorted_find(&key, rows->items, rows->n, sizeof *rows->items, traffic_key_compare_endpoints, &is_found);
		for (; k < rows->n && traffic_key_compare_endpoints(&key, &rows->items[k]) == 0; k++) {
			traffic_counts_add(&sum, &rows->items[k].counts);
			json_array_append_new(dips, put_counts(make_dip(&rows->items[k]), &rows->items[k].counts));
		}
		json_t *item =
			json_pack("{s:s, s:s, s:i}", "name", e->name, "protocol", protocol_name(e->protocol), "port", (int)e->port);
		json_object_set_new(put_counts(item, &sum), "dips", dips);
		json_array_append_new(list, item);
	}
	return list;
}

static json_t *make_others(const struct row_list *rows, enum traffic_source kind)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < rows->n; i++) {
		const struct traffic_row *row = &rows->items[i];
		if (row->key.kind != kind)
			continue;
		json_t *item = vip_traffic_put_volume(make_dip(row), &row->counts);
		if (kind == TRAFFIC_OF_SNAT) {
			put(item, "refused", row->counts.outcomes[TRAFFIC_LIMITED]);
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
	char object[NAME_BYTES];
	char text[TRAFFIC_FINDING_TEXT_BYTES];
	json_t *items = json_array();
	for (uint32_t i = 0; i < list->n; i++) {
		const struct traffic_finding *f = &list->items[i];
		if (traffic_finding_is_fault(f) == wants_faults)
			json_array_append_new(items,
			                      json_pack("{s:s, s:s, s:s, s:o}", "what", traffic_finding_name(f), "object",
			                                traffic_finding_format_object(f, object), "text",
			                                traffic_finding_format(f, text), "since", json_from_time(f->since_ms)));
	}
	return items;
}

static json_t *make_traffic(const struct cli *cli, const struct vip_config *vip, struct row_list *rows,
                            uint32_t n_silent)
{
	uint64_t n_over_limits = 0;
	uint64_t n_denied = 0;
	for (uint32_t i = 0; i < cli->nodes.n; i++) {
		n_over_limits += cli->nodes.items[i].arrivals.n_over_limits;
		n_denied += cli->nodes.items[i].arrivals.n_denied;
	}
	const bool is_idle = !rows->has_traffic && n_over_limits + n_denied + cli->failing.n == 0;
	if (cli->options->is_json ? !client_totals(cli->client).judges_traffic : is_idle)
		return NULL;
	if (rows->n > 0)
		qsort(rows->items, rows->n, sizeof *rows->items, traffic_key_compare);
	return json_pack("{s:o, s:o, s:o, s:o, s:o, s:i, s:{s:I, s:I}}", "failing",
	                 vip_traffic_make_findings(&cli->failing, true), "notes",
	                 vip_traffic_make_findings(&cli->failing, false), "endpoints", make_endpoints(vip, rows), "snat",
	                 make_others(rows, TRAFFIC_OF_SNAT), "vm", make_others(rows, TRAFFIC_OF_WHOLE), "hosts_missing",
	                 (int)n_silent, "muxes", "over_limits", (json_int_t)n_over_limits, "denied", (json_int_t)n_denied);
}

enum status vip_traffic_get(struct cli *cli, const struct vip_config *vip, json_t **ret_traffic)
{
	struct error err = { 0 };
	struct ip_addr addr = vip->vip;
	struct row_list rows = { 0 };
	struct traffic_reader reader = { .ask = { .n_vips = 1, .vips = &addr },
		                             .wants_snat_refusals = vip->n_snat_dips > 0,
		                             .on_row = keep_row,
		                             .user = &rows };
	int code = traffic_fetch_findings(cli->client, &addr, &cli->failing, &err);
	if (code == 0 && client_totals(cli->client).judges_traffic)
		code = vip_arrivals_ask(cli->client, &addr, &cli->nodes, &err);
	if (code == 0)
		code = traffic_fetch_rows(cli->client, &cli->state, &reader, &err);
	if (code == 0 && rows.is_short)
		code = error_set(&err, ERR_NO_MEMORY, "out of memory");
	if (code == 0)
		*ret_traffic = make_traffic(cli, vip, &rows, reader.n_silent);
	memory_free(rows.items);
	return code == 0 ? STATUS_DONE : cli_report(&err);
}

// ---- text ----

static void print_table(const char *titles, json_t *rows)
{
	if (json_array_size(rows) == 0)
		return;
	putchar('\n');
	table_print_rows(titles, json_incref(rows));
}

static void add_row(json_t *rows, json_t *counts, const char *name, json_t *value)
{
	json_t *row = json_copy(counts);
	json_object_set_new(row, name, value);
	json_array_append_new(rows, row);
}

static void print_endpoints(const json_t *endpoints)
{
	json_t *rows = json_array();
	for (size_t i = 0; i < json_array_size(endpoints); i++) {
		json_t *e = json_array_get(endpoints, i);
		const json_t *dips = json_object_get(e, "dips");
		if (json_array_size(dips) > 1)
			add_row(rows, e, "dip", json_string("all"));
		for (size_t k = 0; k < json_array_size(dips); k++)
			add_row(rows, json_array_get(dips, k), "name", json_incref(json_object_get(e, "name")));
	}
	print_table("CONNECTIONS=name DIP <BEGUN <COMPLETED <REFUSED <UNANSWERED <INCOMPLETE <DENIED <LIMITED <OPEN", rows);
	print_table("TRAFFIC=name DIP " VOLUME_TITLES " <HANDSHAKE-P50-US <P99-US=handshake_p99_us", rows);
	json_decref(rows);
}

static void print_findings(const char *title, const json_t *list)
{
	for (size_t i = 0; i < json_array_size(list); i++)
		printf("%s%-9s%s: %s\n", i == 0 ? "\n" : "", title,
		       json_string_value(json_object_get(json_array_get(list, i), "object")),
		       json_string_value(json_object_get(json_array_get(list, i), "text")));
}

void vip_traffic_print(const json_t *traffic)
{
	const json_t *muxes = json_object_get(traffic, "muxes");
	const long long n_over_limits = json_integer_value(json_object_get(muxes, "over_limits"));
	const long long n_denied = json_integer_value(json_object_get(muxes, "denied"));
	const long long n_missing = json_integer_value(json_object_get(traffic, "hosts_missing"));
	print_endpoints(json_object_get(traffic, "endpoints"));
	print_table("OUTBOUND=dip <BEGUN <REFUSED <OPEN " VOLUME_TITLES, json_object_get(traffic, "snat"));
	print_table("VM=dip " VOLUME_TITLES, json_object_get(traffic, "vm"));
	if (n_missing > 0)
		printf("the counts of %lld host%s are missing\n", n_missing, n_missing == 1 ? "" : "s");
	if (n_over_limits != 0 || n_denied != 0)
		printf("\ndropped  at the muxes: %lld packets by its limits, %lld by access lists\n", n_over_limits, n_denied);
	print_findings("failing", json_object_get(traffic, "failing"));
	print_findings("note", json_object_get(traffic, "notes"));
}
