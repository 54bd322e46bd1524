// Lists and shows addresses.
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "common/model/node_state.h"
#include "manager/clients/api/addresses/address_json.h"
#include "manager/clients/api/addresses/addresses.h"
#include "manager/clients/api/base/page.h"
#include "manager/clients/api/facts/vip_traffic.h"
#include "manager/clients/rpc/traffic_fetch.h"
#include "manager/core/queries/query_filter.h"
#include "manager/core/state/addr_list.h"

enum {
	VIPS_NAMED_MAX = 100, // by one address
	HOLDERS_MAX = 1000, // of one query
	SEARCHED_MAX = 1000, // a page looks at about so many addresses for a filter that the leader does not know
	LEADER_PAGES_MAX = 32,
};

static void release_view(struct address_view *view)
{
	addr_index_fini(&view->holders);
}

// ---- lists ----

int addresses_list_all(struct api_call *call, const struct address_sink *sink)
{
	const struct store *state = &call->state;
	SCOPED(release_view) struct address_view view = { .state = state, .hosts = &call->nodes };
	TRY(api_query(call, query_all(OBJECT_DIP, sink->wants_policy ? WITH_POLICY : 0)));
	TRY(api_query_more(call, query_all(OBJECT_VIP, 0)));
	if (sink->wants_policy)
		TRY(api_query_more(call, query_all(OBJECT_GROUP, 0)));
	TRY(client_get_hosts_of(call->client, state, &call->nodes, &call->err));
	TRY(address_view_index(&view, &call->err));
	for (uint32_t i = 0; i < (sink->wants_stopped ? store_n_addresses(state) : state->dips.n); i++)
		sink->take(address_json_make(&view, store_address(state, i)), sink->user);
	return 0;
}

// The leader selects by the narrowest filter.
static struct query choose_query(const json_t *args)
{
	static const struct {
		const char *argument;
		enum query_selector by;
	} selectors[] = {
		{ "vm", QUERY_VM }, { "host", QUERY_HOST }, { "tenant", QUERY_TENANT }, { "prefix", QUERY_PREFIX }
	};
	struct query query = query_all(OBJECT_DIP, WITH_GROUPS);
	for (size_t i = 0; query.by == QUERY_ALL && i < countof(selectors); i++)
		if (json_get_text(args, selectors[i].argument)[0] != '\0')
			query = query_name(OBJECT_DIP, selectors[i].by, json_get_text(args, selectors[i].argument), WITH_GROUPS);
	query_filter_set_text(query.filter.text, sizeof query.filter.text, json_get_text(args, "q"));
	query.max_pages = json_given(args, "limit") != nullptr ? LEADER_PAGES_MAX : 0;
	return query;
}

static bool matches_filters(const json_t *args, const json_t *item)
{
	static const char *const fields[] = { "vm", "host", "tenant", "state", "health" };
	const char *prefix = json_get_text(args, "prefix");
	for (size_t i = 0; i < countof(fields); i++) {
		const char *wanted = json_get_text(args, fields[i]);
		if (wanted[0] != '\0' && strcmp(wanted, json_get_text(item, fields[i])) != 0)
			return false;
	}
	return strncmp(json_get_text(item, "dip"), prefix, strlen(prefix)) == 0;
}

static int fetch_view(struct api_call *call, struct ip_addr *dips, uint32_t n, struct address_view *ret_view)
{
	*ret_view = (struct address_view){ .state = &call->state, .hosts = &call->nodes, .n_vips_most = VIPS_NAMED_MAX };
	const struct query holders = { .n_addrs = n, .addrs = dips, .limit = HOLDERS_MAX };
	TRY(address_fetch_holders(call, holders, &ret_view->lacks_vips));
	return address_view_index(ret_view, &call->err);
}

// The traffic of a set of DIPs.
struct dip_sums {
	const struct addr_list *dips;
	uint64_t sampled_ms;
	struct dip_sum {
		uint64_t n_failed;
		struct traffic_counts counts;
	} * items; // in the order of `dips`
};

static void dip_sums_fini(struct dip_sums *sums)
{
	memory_free(sums->items);
}

static void add_traffic_row(const struct traffic_row *row, const char *host, void *user)
{
	const struct dip_sums *sums = user;
	const struct ip_addr *dip =
		bsearch(&row->key.dip, sums->dips->items, sums->dips->n, sizeof *dip, ip_addr_compare_items);
	if (dip == nullptr)
		return;
	struct dip_sum *sum = &sums->items[dip - sums->dips->items];
	traffic_counts_add(&sum->counts, &row->counts);
	sum->n_failed += traffic_row_failed(row);
}

static int fetch_traffic(struct api_call *call, struct dip_sums *sums)
{
	struct traffic_reader reader = { .on_row = add_traffic_row, .user = sums };
	sums->sampled_ms = clock_ms(CLOCK_REALTIME);
	sums->items = memory_array(sums->dips->n, sizeof *sums->items);
	if (sums->items == nullptr)
		return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	return traffic_fetch_rows(call->client, &call->state, &reader, &call->err);
}

// A host leaves out DIPs without traffic, so their counters are zero only if it has reported their flows.
static json_t *make_traffic(const json_t *item, const struct dip_sum *sum, uint64_t sampled_ms)
{
	if (json_given(item, "flows") == nullptr)
		return json_null();
	json_t *traffic =
		json_pack("{s:I, s:I}", "failed", (json_int_t)sum->n_failed, "sampled_ms", (json_int_t)sampled_ms);
	return vip_traffic_put_volume(traffic, &sum->counts);
}

// Adds the addresses of call->state, in order. If the page becomes full, `next` is the first one that it leaves out.
static int add_items(struct api_call *call, const json_t *args, json_t *items, char next[NAME_BYTES])
{
	const size_t limit = json_get_number(args, "limit");
	SCOPED(release_view) struct address_view view = {};
	SCOPED(addr_list_fini) struct addr_list dips = {};
	SCOPED(dip_sums_fini) struct dip_sums sums = { .dips = &dips };
	TRY(client_get_hosts_of(call->client, &call->state, &call->nodes, &call->err));
	for (uint32_t i = 0; i < store_n_addresses(&call->state); i++)
		if (addr_list_append(&dips, &store_address(&call->state, i)->dip) != 0)
			return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	addr_list_make_set(&dips);
	TRY(fetch_view(call, dips.items, dips.n, &view));
	if (dips.n > 0 && json_get_flag(args, "traffic"))
		TRY(fetch_traffic(call, &sums));
	for (uint32_t i = 0; i < dips.n; i++) {
		if (limit != 0 && json_array_size(items) == limit) {
			ip_addr_format(&dips.items[i], next);
			break;
		}
		json_auto_t *item = address_json_make(&view, store_lookup_address(&call->state, &dips.items[i]));
		if (sums.items != nullptr)
			json_object_set_new(item, "traffic", make_traffic(item, &sums.items[i], sums.sampled_ms));
		if (matches_filters(args, item))
			json_array_append(items, item);
	}
	node_list_fini(&call->nodes); // the next page has other hosts
	return 0;
}

int addresses_list(struct api_call *call, json_t *args, json_t **ret_result)
{
	char next[NAME_BYTES];
	const size_t limit = json_get_number(args, "limit");
	json_auto_t *items = json_array();
	json_auto_t *step = json_incref(args);
	for (size_t n_searched = 0;;) {
		TRY(page_query(call, step, choose_query(args), next));
		TRY(add_items(call, args, items, next));
		const uint32_t n = store_n_addresses(&call->state);
		n_searched += n;
		if (next[0] == '\0' || json_array_size(items) >= limit || n_searched >= SEARCHED_MAX ||
		    n != json_get_number(step, "limit"))
			break;
		json_decref(step);
		step = json_pack("{s:s, s:i}", "cursor", next, "limit", QUERY_DIPS_MAX);
	}
	*ret_result = page_make(TAKE(items), next);
	return 0;
}

// ---- one address ----

// Lists the packets that the host has refused for the DIP. Returns JSON null if the host does not answer.
static json_t *make_refusals(const struct node_list *hosts, const struct ip_addr *dip)
{
	if (hosts->n == 0 || node_state_parse(hosts->items[0].state) == NODE_UNREACHABLE)
		return json_null();
	json_t *rows = json_array();
	for (uint32_t i = 0; i < hosts->items[0].n_refused; i++) {
		char protocol[TRAFFIC_TEXT_BYTES];
		const struct refusal *r = &hosts->items[0].refused[i];
		if (!ip_addr_equal(&r->dip, dip))
			continue;
		traffic_format_service(&(struct traffic){ .protocol = r->protocol }, protocol);
		json_array_append_new(
			rows, json_pack("{s:I, s:s, s:o, s:s, s:o, s:I, s:s}", "age_s", (json_int_t)(r->age_ms / 1000), "direction",
		                    rule_directions[r->direction].text, "remote", json_from_addr(&r->remote), "protocol",
		                    protocol, "port", r->port != 0 ? json_integer(r->port) : json_null(), "packets",
		                    (json_int_t)r->n_packets, "reason", r->reason));
	}
	return rows;
}

static json_t *make_limit(uint64_t own, uint64_t of_cluster)
{
	return own + of_cluster == 0 ? json_null() : json_integer((json_int_t)(own != 0 ? own : of_cluster));
}

static json_t *make_details(const struct address_view *view, const struct dip_info *dip)
{
	const struct dip_policy *p = store_lookup_policy(view->state, &dip->dip);
	const struct cluster_settings *settings = &view->state->settings;
	json_t *result = address_json_make(view, dip);
	json_object_set_new(result, "egress_pps", make_limit(p != nullptr ? p->egress_pps : 0, settings->egress_pps));
	json_object_set_new(result, "egress_bps", make_limit(p != nullptr ? p->egress_bps : 0, settings->egress_bps));
	json_object_set_new(result, "refused", dip->is_stopped ? json_array() : make_refusals(view->hosts, &dip->dip));
	return result;
}

int addresses_show(struct api_call *call, json_t *args, json_t **ret_result)
{
	const struct dip_info *dip = address_fetch(call, args, WITH_GROUPS);
	if (dip == nullptr)
		return call->err.code;
	if (!dip->is_stopped)
		TRY(client_ask_interface(call->client, dip->host, dip->interface, &call->nodes, &call->err));
	SCOPED(release_view) struct address_view view = {};
	struct ip_addr addr = dip->dip;
	const int code = fetch_view(call, &addr, 1, &view);
	if (code == 0)
		*ret_result = make_details(&view, dip);
	edit_set_etag(call, object_key_of(OBJECT_DIP, dip));
	return code;
}

// A VM has the host and the state of its first address that is not stopped.
int addresses_show_vm(struct api_call *call, json_t *args, json_t **ret_result)
{
	SCOPED(addr_list_fini) struct addr_list dips = {};
	SCOPED(release_view) struct address_view view = {};
	TRY(addresses_fetch_vm(call, args, &dips));
	TRY(client_get_hosts_of(call->client, &call->state, &call->nodes, &call->err));
	TRY(fetch_view(call, dips.items, dips.n, &view));
	const struct dip_info *first = store_lookup_address(&call->state, dips.items);
	const char *state = "stopped";
	json_t *addresses = json_array();
	for (uint32_t i = 0; i < dips.n; i++) {
		const struct dip_info *dip = store_lookup_address(&call->state, &dips.items[i]);
		json_t *row = address_json_make(&view, dip);
		json_array_append_new(addresses, row);
		first = first->is_stopped && !dip->is_stopped ? dip : first;
		state = dip == first ? json_get_text(row, "state") : state;
	}
	const char *tenant = store_owner(&call->state, &first->dip);
	const bool is_listed = vm_origin_is_set(&first->origin);
	*ret_result = json_pack("{s:s, s:s?, s:s, s:s, s:s?, s:s?, s:o}", "vm", first->vm, "tenant",
	                        tenant[0] != '\0' ? tenant : nullptr, "host", first->host, "state", state, "orchestrator",
	                        is_listed ? first->origin.orchestrator : nullptr, "id",
	                        is_listed ? first->origin.id : nullptr, "addresses", addresses);
	return 0;
}

int addresses_show_attachment(struct api_call *call, json_t *args, json_t **ret_result)
{
	const struct dip_info *dip = address_fetch(call, args, WITH_POLICY);
	if (dip == nullptr)
		return call->err.code;
	if (dip->is_stopped)
		return error_set(&call->err, ERR_NOT_FOUND, "dip: VM \"%s\" is stopped", dip->vm);
	edit_set_etag(call, object_key_of(OBJECT_DIP, dip));
	*ret_result = address_json_make_attachment(dip);
	return 0;
}
