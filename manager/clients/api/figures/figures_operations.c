// Serves the history behind the console's charts. The gateway has the figures, and the managers decide whether the
// caller may see them.
#include <math.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "manager/clients/api/names/vip_find.h"
#include "manager/clients/api/figures/figure_history.h"
#include "manager/clients/rpc/access_client.h"

#define SERIES_MAX 512 // of an answer

static const char *const figure_names[FIGURES] = { "bits", "packets", "drops",  "flows",    "in",
	                                               "out",  "begun",   "failed", "outbound", "leased" };

// A zeroed selector selects the site.
struct selector_of_figures {
	struct figure_key key;
	const struct grant *grant; // of a tenant
	const struct vip_config *vip;
	bool is_hidden; // the caller sees the object, but not its counters
};

static bool is_wanted(const struct figure_key *key, const void *user)
{
	const struct selector_of_figures *s = user;
	if (s->is_hidden)
		return false;
	if (s->vip != nullptr)
		return key->scope >= FIGURES_OF_VIP && ip_addr_equal(&key->row.vip, &s->vip->vip) &&
		       strcmp(key->name, s->vip->tenant) == 0;
	if (key->scope != s->key.scope)
		return false;
	return key->scope == FIGURES_OF_TENANT ? grant_has_tenant(s->grant, key->name)
	                                       : strcmp(key->name, s->key.name) == 0;
}

// ---- what the caller may see ----

static int select_node(struct api_call *call, enum node_role role, const char *name, struct selector_of_figures *s)
{
	const char *noun = role == ROLE_MUX ? "mux" : "host";
	struct nodes_request which = { .role = role, .detail = DETAIL_BRIEF, .vip_page = 1 };
	if (!text_is_name(name))
		return api_refuse(call, "%s: a name is 1 to 63 characters from A-Z a-z 0-9 . _ -", noun);
	text_copy(which.name, sizeof which.name, name);
	text_copy(s->key.name, sizeof s->key.name, name);
	s->key.scope = role == ROLE_MUX ? FIGURES_OF_MUX : FIGURES_OF_HOST;
	TRY(client_list_nodes(call->client, &which, &call->nodes, &call->err));
	if (call->nodes.n == 0)
		return error_set(&call->err, ERR_NOT_FOUND, "%s: no %s \"%s\" is known", noun, noun, name);
	return 0;
}

static int select_tenants(struct api_call *call, const struct identity *who, struct selector_of_figures *s)
{
	const struct ip_addr id = identity_id(who);
	// This query checks that the tenant has the verb "read". The query for its own grant does not need that verb.
	TRY(api_query(call, query_all(OBJECT_CLUSTER, 0)));
	TRY(api_query_more(call, query_addr(OBJECT_GRANT, QUERY_KEY, &id, 0)));
	*s = (struct selector_of_figures){ .key.scope = FIGURES_OF_TENANT, .grant = store_lookup_grant(&call->state, who) };
	return 0;
}

static int select_object(struct api_call *call, const json_t *args, struct selector_of_figures *s)
{
	struct access_reply reply;
	struct found_vip found = {};
	if (json_object_size(args) > 1)
		return api_refuse(call, "give at most one of vip, mux and host");
	if (json_given(args, "vip") != nullptr) {
		TRY(vip_find(call, json_get_text(args, "vip"), WITH_DIPS, &found));
		*s = (struct selector_of_figures){ .key.scope = FIGURES_OF_VIP, .vip = found.config };
		return 0;
	}
	TRY(access_client_get(call->client, nullptr, &reply, &call->err));
	const struct identity who = reply.tokens[0].who;
	access_reply_fini(&reply);
	s->is_hidden = who.role != IDENTITY_OPERATOR && who.role != IDENTITY_VIEWER;
	if (json_given(args, "mux") != nullptr)
		return select_node(call, ROLE_MUX, json_get_text(args, "mux"), s);
	if (json_given(args, "host") != nullptr)
		return select_node(call, ROLE_AGENT, json_get_text(args, "host"), s);
	return who.role == IDENTITY_TENANT ? select_tenants(call, &who, s) : 0;
}

// Adds a host to the watch, unless it is there already. Returns false if there is no room for it.
static bool add_watched_host(struct figure_watch *w, const char *host)
{
	for (uint32_t i = 0; i < w->n_hosts; i++)
		if (strcmp(w->hosts[i], host) == 0)
			return true;
	return w->n_hosts < FIGURES_WATCH_HOSTS && text_copy(w->hosts[w->n_hosts++], NAME_BYTES, host);
}

// Makes selective rounds sample the VIP or host. The gateway's own certificate may not ask where a VIP's DIPs are.
static void watch_object(struct api_call *call, const struct selector_of_figures *s)
{
	struct figure_watch w = { .key = s->key, .looked_ms = clock_ms(CLOCK_MONOTONIC) };
	bool fits = s->key.scope == FIGURES_OF_HOST && !s->is_hidden && add_watched_host(&w, s->key.name);
	if (s->vip != nullptr) {
		memcpy(w.key.name, s->vip->tenant, sizeof w.key.name);
		w.key.row.vip = s->vip->vip;
		fits = call->state.dips.n > 0;
		for (uint32_t i = 0; fits && i < call->state.dips.n; i++)
			fits = add_watched_host(&w, store_dip(&call->state, i)->host);
	}
	if (fits)
		figure_history_watch(call->figures, &w);
}

// ---- the answer ----

// Returns `n` values as a list. If `whole` is given, each value is divided by its counterpart in `whole`.
static json_t *make_values(const float *values, const float *whole, uint32_t n)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < n; i++) {
		const double value = whole != nullptr && whole[i] > 0 ? values[i] / whole[i] : values[i];
		json_array_append_new(list,
		                      isnan(value) ? json_null() : json_real((double)(int64_t)(value * 1000 + 0.5) / 1000));
	}
	return list;
}

// Returns the series of one scope by their names. A grant may have several tenants, whose series are added up.
static json_t *make_series(const struct figure_selection *all, enum figure_scope scope)
{
	json_t *series = json_object();
	for (enum figure figure = 0; figure < FIGURES; figure++) {
		float sum[FIGURES_KEPT] = {};
		bool is_known = false;
		for (const struct figure_series *s = all->items; s < all->items + all->n; s++) {
			if (s->key.scope != scope || s->key.figure != figure)
				continue;
			for (uint32_t i = 0; i < all->n_values; i++)
				sum[i] += s->values[i];
			is_known = true;
		}
		const bool is_of_vip = scope == FIGURES_OF_VIP && figure >= FIGURE_IN && figure <= FIGURE_OUTBOUND;
		const bool is_of_tenant = scope == FIGURES_OF_TENANT && figure <= FIGURE_PACKETS;
		if (is_known || ((is_of_vip || is_of_tenant) && all->is_complete))
			json_object_set_new(series, figure_names[figure],
			                    make_values(is_known ? sum : all->zeroes, nullptr, all->n_values));
	}
	return series;
}

static const struct endpoint *find_endpoint(const struct vip_config *vip, const struct traffic_key *row)
{
	for (const struct endpoint *e = vip->endpoints; e < vip->endpoints + vip->n_endpoints; e++)
		if (e->protocol == row->protocol && e->port == row->port)
			return e;
	return nullptr;
}

// Returns the series of the VIP's DIPs. In the selection, an endpoint's sum comes before its DIPs, and a DIP's bits
// come before its failures.
static json_t *make_dips(const struct figure_selection *all, const struct vip_config *vip)
{
	json_t *dips = json_array();
	json_t *series = nullptr;
	const struct figure_series *sum = nullptr;
	for (const struct figure_series *s = all->items; s < all->items + all->n; s++) {
		const struct traffic_key *row = &s->key.row;
		const struct endpoint *e = s->key.scope == FIGURES_OF_DIP ? find_endpoint(vip, row) : nullptr;
		if (e != nullptr && ip_addr_is_unspecified(&row->dip))
			sum = s;
		if (e == nullptr || sum == nullptr || sum == s || traffic_key_compare_endpoints(&sum->key.row, row) != 0)
			continue;
		if (traffic_key_compare(&s[-1].key.row, row) != 0) {
			json_array_append_new(dips, json_pack("{s:s, s:o, s:{s:o}}", "endpoint", e->name, "dip",
			                                      json_from_addr(&row->dip), "series", "failed",
			                                      make_values(all->zeroes, nullptr, all->n_values)));
			series = json_object_get(json_array_get(dips, json_array_size(dips) - 1), "series");
		}
		const bool is_share = s->key.figure == FIGURE_BITS;
		json_object_set_new(series, is_share ? "share" : "failed",
		                    make_values(s->values, is_share ? sum->values : nullptr, all->n_values));
	}
	return dips;
}

static int show_figures(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct selector_of_figures selector = {};
	struct figure_selection all;
	if (call->figures == nullptr)
		return error_set(&call->err, ERR_UNAVAILABLE, "only a gateway keeps the past of figures");
	TRY(select_object(call, args, &selector));
	watch_object(call, &selector);
	if (figure_history_select(call->figures, is_wanted, &selector, SERIES_MAX, &all) != 0)
		return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	const uint64_t age_ms = all.last_ms != 0 ? clock_ms(CLOCK_MONOTONIC) - all.last_ms : 0;
	*ret_result = json_pack("{s:i, s:I, s:b, s:o, s:o}", "step_ms", FIGURES_STEP_MS, "age_ms", (json_int_t)age_ms,
	                        "complete", all.is_complete, "series", make_series(&all, selector.key.scope), "dips",
	                        make_dips(&all, selector.vip));
	memory_free(all.items);
	return 0;
}

static const struct operation operations[] = {
	{ "figures.show", "GET", "/v1/figures", "Show the last hour of an object's figures",
	  "Without an argument, the series are `bits` and `packets` to all VIPs that the caller sees. A VIP has `in` and "
	  "`out` in bits, the connections `begun`, `failed` and `outbound`, and `leased` ports. A mux has `packets`, "
	  "`drops` "
	  "and forwarded `bits`, and a host `packets`, `drops` and `flows`. All but `leased` and `flows` are rates a "
	  "second.",
	  ARGUMENTS(ARG("vip", ARG_TEXT, IN_QUERY, "A VIP's address, its name, or NAME@TENANT."),
	            ARG("mux", ARG_MUX_NAME, IN_QUERY, "A mux. Only operators and viewers get its series."),
	            ARG("host", ARG_HOST_NAME, IN_QUERY, "A host. Only operators and viewers get its series.")),
	  .result = "Figures", .run = show_figures },
	{ 0 },
};

static const struct shape shapes[] = {
	{ "FigureSeries", "{*: [number|null]}", "Equally long lists of values, oldest first. Null stands for a gap." },
	{ "Figures",
	  "{step_ms: integer (between two values), age_ms: integer (of the last value), complete: boolean (no series was "
	  "left out for lack of room), series: FigureSeries, dips: [{endpoint: string, dip: address, series: FigureSeries "
	  "(its `share` of the endpoint's bits, and `failed` connections a second)}]}",
	  "What this gateway has sampled of an object." },
	{ 0 },
};

const struct api_area figures_area = { .title = "Figures",
	                                   .text = "Each gateway keeps the last hour of what the console's charts draw.",
	                                   .operations = operations,
	                                   .shapes = shapes };
