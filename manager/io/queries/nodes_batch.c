#include "manager/io/queries/nodes_batch.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/sorted.h"
#include "common/io/rpc/manager_link.h"
#include "common/io/rpc/status_report.h"
#include "common/model/node_state.h"
#include "manager/core/queries/query_filter.h"
#include "manager/core/queries/query_keys.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/refusals.h"
#include "manager/io/peers/roster.h"
#include "manager/io/health/health_service.h"
#include "manager/io/queries/mux_lag.h"
#include "manager/io/services/host_reports.h"
#include "manager/io/services/mux_events.h"
#include "manager/io/snat/snat_service.h"

// In units of about one microsecond.
enum { BATCH_WORK = 16384, LOOK_WORK = 4, ROW_WORK = 8, ASK_WORK = 160, VIP_WORK = 2 };
#define COUNTED_VIPS 4096 // about so many have counters in a mux's status
#define SAMPLES_MAX 16
#define LIVE_REPORTS_MAX 32 // in a batch

struct lister {
	struct nodes_batch *batch;
	struct server *server;
	const struct sight *sight;
	enum status_detail detail;
	bool wants_traffic; // which no report has
	uint32_t work;
	uint32_t n_samples;
	uint32_t samples[SAMPLES_MAX]; // a ring of items that are well, and may stand for later hosts
};

// ---- which nodes ----

static void name_node(struct nodes_request *request, enum node_role role, const char *name)
{
	request->only[request->n_only].role = role;
	text_copy(request->only[request->n_only++].name, NAME_BYTES, name);
}

int nodes_batch_prepare(const struct sight *sight, struct nodes_request *request)
{
	const struct store *store = &sight->state->store;
	SCOPED(addr_list_fini) struct addr_list dips = {};
	if (request->n_only == 0 && request->name[0] == '\0' && request->role != ROLE_MUX &&
	    query_keys_list_own(sight, OBJECT_DIP, &dips)) {
		memory_free(request->only);
		request->only = memory_array(1 + store->muxes.n + dips.n, sizeof *request->only);
		if (request->only == nullptr)
			return ERR_NO_MEMORY;
		name_node(request, ROLE_NONE, ""); // an empty list would mean all
		for (uint32_t i = 0; i < store->muxes.n; i++)
			name_node(request, ROLE_MUX, store_mux(store, i)->name);
		for (uint32_t i = 0; i < dips.n; i++) {
			const struct dip_info *dip = store_lookup_dip(store, &dips.items[i]);
			if (dip != nullptr)
				name_node(request, ROLE_AGENT, dip->host);
		}
	}
	request->n_only = node_names_make_set(request->only, request->n_only);
	return 0;
}

// Returns the first node at or after r->from that has the same role and that the request selects, or NULL.
static const struct node_info *seek_in_role(const struct store *store, const struct nodes_request *r)
{
	const enum object_kind kind = r->from.role == ROLE_MUX ? OBJECT_MUX : OBJECT_HOST;
	const struct paged_array *nodes = store_objects(store, kind);
	struct object_key key = object_key_of_name(kind, r->name[0] != '\0' ? r->name : r->from.name);
	if (r->name[0] != '\0')
		return strcmp(r->name, r->from.name) >= 0 ? store_lookup(store, &key) : nullptr;
	if (r->n_only == 0) {
		const uint32_t i = store_seek(nodes, &key);
		return i < nodes->n ? store_at(nodes, i) : nullptr;
	}
	const struct node_info *info = nullptr;
	bool is_found;
	uint32_t i = sorted_find(&r->from, r->only, r->n_only, sizeof *r->only, node_name_compare, &is_found);
	for (; info == nullptr && i < r->n_only && r->only[i].role == r->from.role; i++) {
		key = object_key_of_name(kind, r->only[i].name);
		info = store_lookup(store, &key);
	}
	return info;
}

// Returns the next node that the request selects, or NULL after the last. Leaves the node's role in r->from.
static const struct node_info *seek_node(const struct store *store, struct nodes_request *r)
{
	for (;; r->from = (struct node_name){ .role = r->from.role == ROLE_NONE ? ROLE_MUX : ROLE_AGENT }) {
		const bool is_meant = r->from.role != ROLE_NONE && (r->role == ROLE_NONE || r->role == r->from.role);
		if (strcmp(r->from.name, r->prefix) < 0)
			memcpy(r->from.name, r->prefix, sizeof r->prefix);
		const struct node_info *info = is_meant ? seek_in_role(store, r) : nullptr;
		if (info != nullptr && strncmp(info->name, r->prefix, strlen(r->prefix)) != 0)
			info = nullptr;
		if (info != nullptr || r->from.role == ROLE_AGENT)
			return info;
	}
}

static bool is_seen(struct lister *l, enum node_role role, const char *name)
{
	if (role == ROLE_MUX)
		return l->sight->role != IDENTITY_PLACER;
	if (l->sight->role != IDENTITY_TENANT)
		return true;
	l->work += LOOK_WORK * addr_index_count(&l->sight->state->index.attached, addr_index_key_of_name(name));
	return visibility_has_dip_on(l->sight, name);
}

// ---- filters ----

// Troubles count only for readers who see all of them.
bool nodes_batch_has_state(const struct sight *sight, const struct nodes_request *request, enum node_role role,
                           const char *name, const struct node_status *status)
{
	if (request->state[0] == '\0' || strcmp(request->state, status->state) == 0)
		return true;
	const struct store *store = &sight->state->store;
	const struct node_info *host = role == ROLE_AGENT ? store_lookup_host(store, name) : nullptr;
	if (strcmp(request->state, "troubled") != 0)
		return host != nullptr && host->drain != HOST_IN_SERVICE &&
		       strcmp(request->state, host_drain_name(host->drain)) == 0;
	const struct object_key gone = object_key_of_name(OBJECT_HOST_GONE, name);
	return node_state_is_unreachable(node_state_parse(status->state)) ||
	       (host != nullptr && store_lookup_mark(store, &gone) != nullptr) ||
	       (sight_is_whole(sight) && status->n_troubles > 0);
}

static bool may_pass(const struct lister *l, const struct nodes_request *request, const char *name)
{
	static const struct node_status absent = { .state = "unreachable" };
	if (request->text[0] != '\0' && !query_text_is_in(request->text, name))
		return false;
	if (request->state[0] == '\0' || request->from.role == ROLE_MUX)
		return true;
	struct node *node = roster_lookup(l->server->roster, ROLE_AGENT, name);
	const struct node_status *known = node != nullptr ? host_reports_lookup(node) : &absent;
	return known == nullptr || nodes_batch_has_state(l->sight, request, ROLE_AGENT, name, known);
}

// ---- hosts that are well ----

static uint64_t certificate_days(const struct node_status *status)
{
	return counter_value(status->counters, status->n_counters, LINK_CERTIFICATE_COUNTER, 0);
}

// Returns true if the host is healthy, so that `anantactl status` would only count it.
static bool is_well(const struct store *store, const char *name, const struct node_status *report)
{
	const struct object_key gone = object_key_of_name(OBJECT_HOST_GONE, name);
	for (uint32_t i = 0; i < report->n_sessions; i++)
		if (!report->sessions[i].is_up)
			return false;
	return report->n_troubles == 0 && certificate_days(report) > 0 &&
	       counter_value(report->counters, report->n_counters, LINK_CERTIFICATE_DUE_COUNTER, 1) == 0 &&
	       store_lookup_mark(store, &gone) == nullptr;
}

// Adds the report's STATUS_DISPLACED_COUNTER to the sample's. Returns false if there is something to add and the sample
// lacks that counter.
static bool add_displaced(struct node_status *sample, const struct node_status *report)
{
	const uint64_t n = counter_value(report->counters, report->n_counters, STATUS_DISPLACED_COUNTER, 0);
	for (uint32_t i = 0; n > 0 && i < sample->n_counters; i++) {
		if (strcmp(sample->counters[i].name, STATUS_DISPLACED_COUNTER) == 0) {
			sample->counters[i].value += n;
			return true;
		}
	}
	return n == 0;
}

// Counts a healthy host in the item of a similar host. Returns false if the host needs an item of its own, which may
// then stand for later hosts. The host whose certificate ends first always gets its own item.
static bool fold_into_sample(struct lister *l, const struct node_status *report)
{
	for (uint32_t i = 0; i < l->n_samples && i < SAMPLES_MAX; i++) {
		struct node_status *sample = &l->batch->items[l->samples[i]];
		if (strcmp(sample->state, report->state) == 0 &&
		    strcmp(sample->program_version, report->program_version) == 0 && sample->n_sessions == report->n_sessions &&
		    certificate_days(sample) <= certificate_days(report)) {
			if (!add_displaced(sample, report))
				continue;
			sample->n_alike++;
			return true;
		}
	}
	l->samples[l->n_samples++ % SAMPLES_MAX] = l->batch->n;
	return false;
}

// ---- items ----

// The item keeps the name and role of the node that was asked, whatever the status says. A version that the node has
// acknowledged counts as in use, even if it changed nothing for that node.
void nodes_batch_take(struct node_status *item, const struct node *node, struct node_status *status)
{
	struct node_status taken = *status;
	memset(status, 0, sizeof *status);
	memcpy(taken.name, item->name, sizeof taken.name);
	taken.role = item->role;
	taken.reach = item->reach;
	taken.census = item->census;
	taken.is_report = item->is_report;
	taken.n_alike = 0;
	if (node != nullptr && taken.version < node_version(node))
		taken.version = node_version(node);
	if (node != nullptr && item->role == ROLE_MUX && snat_service_is_fenced(node->server, item->name))
		text_copy(taken.state, sizeof taken.state, node_state_name(NODE_FENCED));
	if (node != nullptr && item->role == ROLE_MUX)
		mux_lag_add_to_status(node->server, &taken);
	node_status_fini(item);
	*item = taken;
}

static struct host_census copy_vip_counts(struct lister *l, const struct node_info *host)
{
	const bool sees_all = sight_is_whole(l->sight);
	struct host_census census = { .is_known = true };
	uint32_t i = 0;
	for (const struct dip_info *dip; (dip = cluster_state_next_attached(l->sight->state, host->name, &i)) != nullptr;)
		if (sees_all || visibility_has_dip(l->sight, &dip->dip))
			host_counts_add(&census, l->sight->role != IDENTITY_TENANT ? host : nullptr, dip);
	l->work += sees_all ? i : LOOK_WORK * i;
	return census;
}

static uint32_t work_of_asking(const struct lister *l, const struct node *node)
{
	const uint32_t n_vips = l->sight->state->store.vips.n;
	const bool counts_vips = node->role == ROLE_MUX && l->detail != DETAIL_BRIEF;
	return ASK_WORK + (counts_vips ? VIP_WORK * (n_vips < COUNTED_VIPS ? n_vips : COUNTED_VIPS) : 0);
}

static int add_node(struct lister *l, enum node_role role, const struct node_info *info)
{
	struct nodes_batch *b = l->batch;
	struct node *node = roster_lookup(l->server->roster, role, info->name);
	const struct node_status *report =
		node != nullptr && l->detail == DETAIL_BRIEF && !l->wants_traffic ? host_reports_lookup(node) : nullptr;
	if (report != nullptr && sight_is_whole(l->sight) && info->drain == HOST_IN_SERVICE &&
	    is_well(&l->sight->state->store, info->name, report) && fold_into_sample(l, report))
		return 0;
	struct node_status *items = memory_grow(b->items, b->n, &b->capacity, sizeof *items);
	if (items == nullptr)
		return ERR_NO_MEMORY;
	b->items = items;
	struct node_status *item = &items[b->n++];
	*item = (struct node_status){ .role = role, .is_report = report != nullptr };
	memcpy(item->name, info->name, sizeof item->name);
	text_copy(item->state, sizeof item->state,
	          node_state_name(node == nullptr && role == ROLE_MUX ? NODE_DOWN : NODE_UNREACHABLE));
	if (node != nullptr)
		item->version = node_version(node);
	else
		refusals_add_to_status(l->server, info, item);
	if (role == ROLE_MUX)
		mux_events_add_sessions(l->server, item);
	if (role == ROLE_AGENT)
		item->reach = host_watch_sum_paths(&l->server->health->hosts, info->name);
	if (role == ROLE_AGENT && l->detail != DETAIL_BRIEF && l->sight->role != IDENTITY_GATEWAY)
		item->census = copy_vip_counts(l, info);
	item->census.drain = info->drain;
	l->work += node != nullptr && report == nullptr ? work_of_asking(l, node) : ROW_WORK;
	if (l->detail == DETAIL_LIVE)
		l->work += BATCH_WORK / LIVE_REPORTS_MAX;
	if (report == nullptr)
		return 0;
	struct node_status copy;
	TRY(host_reports_copy(report, &copy));
	nodes_batch_take(item, node, &copy);
	return 0;
}

int nodes_batch_init(struct nodes_batch *b, struct server *s, const struct sight *sight, struct nodes_request *request)
{
	struct lister l = {
		.batch = b, .server = s, .sight = sight, .detail = request->detail, .wants_traffic = request->traffic.page != 0
	};
	const struct node_info *info;
	*b = (struct nodes_batch){};
	while ((info = seek_node(&sight->state->store, request)) != nullptr && l.work < BATCH_WORK &&
	       (request->limit == 0 || b->n < request->limit)) {
		memcpy(request->from.name, info->name, sizeof info->name);
		query_keys_skip_name(request->from.name);
		l.work += LOOK_WORK;
		if (!may_pass(&l, request, info->name) || !is_seen(&l, request->from.role, info->name))
			continue;
		b->next = request->from;
		if (add_node(&l, request->from.role, info) != 0)
			return ERR_NO_MEMORY;
	}
	b->is_last = info == nullptr;
	return 0;
}

void nodes_batch_fini(struct nodes_batch *b)
{
	for (uint32_t i = 0; i < b->n; i++)
		node_status_fini(&b->items[i]);
	memory_free(b->items);
	*b = (struct nodes_batch){};
}
