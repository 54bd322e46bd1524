#include "manager/clients/api/figures/figure_sampling.h"

#include <string.h>

#include "common/base/hash.h"
#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/rpc/manager_link.h"
#include "manager/clients/api/facts/host_nodes.h"
#include "manager/clients/rpc/traffic_fetch.h"

enum { BITS_IN, BITS_OUT, PACKETS_IN, BEGUN, FAILED };

struct round {
	struct figure_history *history;
	uint32_t n_nodes;
	uint32_t n_rows;
	bool is_selective;
	char first_host[NAME_BYTES]; // the round has added the counters of the hosts before this one
	struct node_list batch;
	bool *was_read; // the i-th node of the batch has an earlier reading
};

static void put_figure(const struct round *r, struct figure_key key, enum figure figure, float value)
{
	key.figure = figure;
	figure_history_add(r->history, &key, value);
}

// Adds the figures of a mux or host. Returns true if the node has an earlier reading.
static bool add_node(const struct round *r, const struct node_status *node)
{
	const uint64_t counts[FIGURES_COUNTERS] = { node_sum_counter(node, "rx_packets"), node_sum_counter(node, "drops"),
		                                        node_sum_counter(node, "forwarded_packets"),
		                                        8 * node_sum_counter(node, "forwarded_bytes") };
	const struct figure_key site = { .scope = FIGURES_OF_SITE };
	struct figure_key key = { .scope = node->role == ROLE_MUX ? FIGURES_OF_MUX : FIGURES_OF_HOST };
	float rates[FIGURES_COUNTERS];
	memcpy(key.name, node->name, sizeof key.name);
	if (node_sum_counter(node, LINK_CLOCK_COUNTER) == 0) // it has not answered
		return false;
	if (node->role == ROLE_AGENT)
		put_figure(r, key, FIGURE_FLOWS, (float)node_sum_counter(node, "flows"));
	if (!figure_history_rate(r->history, hash_bytes(key.name, strlen(key.name), key.scope), counts, false, rates))
		return false;
	put_figure(r, key, FIGURE_PACKETS, rates[0]);
	put_figure(r, key, FIGURE_DROPS, rates[1]);
	if (node->role == ROLE_MUX) {
		put_figure(r, site, FIGURE_PACKETS, rates[2]);
		put_figure(r, site, FIGURE_BITS, rates[3]);
		put_figure(r, key, FIGURE_BITS, rates[3]);
	}
	return true;
}

static void add_row(const struct traffic_row *row, const char *host, void *user)
{
	struct round *r = user;
	const struct traffic_counts *c = &row->counts;
	const uint64_t counts[FIGURES_COUNTERS] = { 8 * c->bytes_in, 8 * c->bytes_out, c->packets_in, c->begun,
		                                        traffic_row_failed(row) };
	const uint64_t id = hash_bytes(&row->key, sizeof row->key, hash_bytes(host, strlen(host), 0));
	const bool is_snat = row->key.kind == TRAFFIC_OF_SNAT;
	const bool is_from_zero = r->was_read[node_list_lookup(&r->batch, ROLE_AGENT, host) - r->batch.items];
	struct figure_key key = { .scope = FIGURES_OF_VIP, .row.vip = row->key.vip };
	float rates[FIGURES_COUNTERS];
	memcpy(key.name, row->tenant, sizeof key.name);
	r->n_rows++;
	if (is_snat)
		put_figure(r, key, FIGURE_LEASED, (float)row->n_leased_ports);
	if (!figure_history_rate(r->history, id, counts, is_from_zero, rates))
		return;
	put_figure(r, key, FIGURE_IN, rates[BITS_IN]);
	put_figure(r, key, FIGURE_OUT, rates[BITS_OUT]);
	put_figure(r, key, is_snat ? FIGURE_OUTBOUND : FIGURE_BEGUN, rates[BEGUN]);
	put_figure(r, key, FIGURE_FAILED, rates[FAILED]);
	key.scope = FIGURES_OF_TENANT;
	key.row = (struct traffic_key){};
	if (!r->is_selective) {
		put_figure(r, key, FIGURE_BITS, rates[BITS_IN]);
		put_figure(r, key, FIGURE_PACKETS, rates[PACKETS_IN]);
	}
	if (row->key.kind != TRAFFIC_OF_ENDPOINT)
		return;
	key.scope = FIGURES_OF_DIP;
	key.row = row->key;
	key.row.dip = (struct ip_addr){};
	put_figure(r, key, FIGURE_BITS, rates[BITS_IN] + rates[BITS_OUT]);
	key.row.dip = row->key.dip;
	put_figure(r, key, FIGURE_BITS, rates[BITS_IN] + rates[BITS_OUT]);
	put_figure(r, key, FIGURE_FAILED, rates[FAILED]);
}

static int add_batch(struct client *c, struct round *r, struct nodes_request *which, struct error *err)
{
	struct traffic_reader reader = { .ask = which->traffic, .on_row = add_row, .user = r };
	SCOPED(message_fini) struct message reply = {};
	const struct message request = { .type = MESSAGE_NODES_REQUEST, .nodes_request = *which };
	TRY(client_request(c, &request, MESSAGE_NODES_REPLY, &reply, err));
	which->from = reply.nodes.next;
	r->batch = (struct node_list){ reply.nodes.n, reply.nodes.items };
	r->n_nodes += r->batch.n;
	SCOPED_MEMORY bool *was_read = memory_array(r->batch.n, sizeof *was_read);
	if (was_read == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	r->was_read = was_read;
	for (uint32_t i = 0; i < r->batch.n; i++)
		if (strcmp(r->batch.items[i].name, r->first_host) >= 0)
			was_read[i] = add_node(r, &r->batch.items[i]);
	return traffic_fetch_rest(c, &r->batch, &reader, err);
}

// Samples the hosts of the watches, with only the rows of the watched VIPs.
static int add_watched(struct client *c, struct round *r, struct error *err)
{
	struct ip_addr vips[FIGURES_WATCHES_MAX];
	struct nodes_request which = {
		.role = ROLE_AGENT, .detail = DETAIL_NONZERO, .is_paged = true, .traffic.vips = vips
	};
	SCOPED_MEMORY struct figure_watch *watches = memory_array(FIGURES_WATCHES_MAX, sizeof *watches);
	SCOPED_MEMORY struct node_name *hosts = memory_array(FIGURES_WATCHES_MAX * FIGURES_WATCH_HOSTS, sizeof *hosts);
	if (watches == nullptr || hosts == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	which.only = hosts;
	const uint32_t n = figure_history_list_watches(r->history, watches);
	for (uint32_t i = 0; i < n; i++) {
		if (watches[i].key.scope == FIGURES_OF_VIP)
			vips[which.traffic.n_vips++] = watches[i].key.row.vip;
		for (uint32_t k = 0; k < watches[i].n_hosts; k++) {
			which.only[which.n_only].role = ROLE_AGENT;
			memcpy(which.only[which.n_only++].name, watches[i].hosts[k], NAME_BYTES);
		}
	}
	which.traffic.page = which.traffic.n_vips > 0;
	for (bool has_more = n > 0; has_more; has_more = which.from.role != ROLE_NONE)
		TRY(add_batch(c, r, &which, err));
	return 0;
}

int figure_sampling_run(struct client *c, struct figure_history *h, uint64_t now_ms, struct error *err)
{
	struct round r = { .history = h, .is_selective = figure_history_is_selective(h) };
	struct nodes_request which = { .detail = DETAIL_NONZERO, .is_paged = true, .vip_page = 1 };
	which.traffic.page = !r.is_selective;
	bool is_whole = false;
	int code = 0;
	figure_history_begin(h, now_ms);
	while (code == 0 && !is_whole && r.n_nodes < FIGURES_NODES_MAX && r.n_rows < FIGURES_ROWS_MAX) {
		code = add_batch(c, &r, &which, err);
		is_whole = code == 0 && which.from.role == ROLE_NONE;
	}
	if (code == 0)
		figure_history_set_selective(h, !is_whole && r.n_nodes >= FIGURES_NODES_MAX);
	if (code == 0 && r.is_selective && !is_whole) {
		memcpy(r.first_host, which.from.name, sizeof r.first_host);
		code = add_watched(c, &r, err);
	}
	figure_history_end(h, is_whole && !r.is_selective);
	return code;
}
