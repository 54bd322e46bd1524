#include "manager/clients/api/snat/snat_leases.h"

#include <stdlib.h>

#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "common/io/os/utc.h"
#include "common/model/value_text.h"
#include "manager/clients/api/base/archive_walk.h"
#include "manager/clients/api/base/page.h"
#include "manager/clients/api/base/uncertain_time.h"
#include "manager/clients/api/names/vip_find.h"
#include "manager/clients/api/facts/vm_address.h"
#include "manager/clients/api/plan/submit.h"
#include "manager/clients/api/snat/snat_archive.h"
#include "manager/core/state/addr_list.h"

static json_t *make_lease(const struct store *state, const struct lease *lease)
{
	const struct dip_info *info = store_lookup_address(state, &lease->dip);
	return json_pack("{s:o, s:i, s:i, s:o, s:s?, s:s?, s:o, s:o, s:I, s:o*}", "vip", json_from_addr(&lease->vip),
	                 "first_port", lease->first_port, "last_port", lease->first_port + lease->n_ports - 1, "dip",
	                 json_from_addr(&lease->dip), "host", info != nullptr ? info->host : nullptr, "vm",
	                 info != nullptr ? info->vm : nullptr, "since", json_from_time(lease->granted_ms), "until",
	                 json_from_time(lease->ended_ms), "epoch", (json_int_t)lease->epoch, "ranges",
	                 lease->n_more > 0 ? json_integer(lease->n_more + 1) : nullptr);
}

static json_t *make_leases(const struct api_call *call)
{
	json_t *leases = json_array();
	for (uint32_t i = 0; i < call->leases.leases.n; i++)
		json_array_append_new(leases, make_lease(&call->state, &call->leases.leases.items[i]));
	return leases;
}

// ---- finding leases ----

struct lease_filter {
	struct leases_request which;
	uint16_t from_port; // of which.from_vip
	bool is_history; // leases that have ended are wanted too
	const struct node_info *host; // that has which.vip as its outside address
};

static bool matches_address(const struct ip_addr *wanted, const struct ip_addr *addr)
{
	return ip_addr_is_unspecified(wanted) || ip_addr_equal(wanted, addr);
}

static bool is_wanted(const struct lease_filter *f, const struct lease *lease)
{
	const struct leases_request *w = &f->which;
	if (!matches_address(&w->vip, &lease->vip) || !matches_address(&w->dip, &lease->dip) ||
	    (w->port != 0 && !lease_has_port(lease, w->port)))
		return false;
	if (w->at_ms == 0)
		return f->is_history || lease->ended_ms == 0;
	return lease->granted_ms <= w->at_ms && (lease->ended_ms == 0 || w->at_ms < lease->ended_ms);
}

static bool is_before_page(const struct lease_filter *f, const struct lease *lease)
{
	const int order = ip_addr_compare(&lease->vip, &f->which.from_vip);
	return order < 0 || (order == 0 && lease->first_port + lease->n_ports <= f->from_port);
}

static int read_filter(struct api_call *call, const json_t *args, struct lease_filter *f)
{
	f->which.dip = json_get_addr(args, "dip");
	f->which.port = (uint16_t)json_get_number(args, "port");
	if (json_given(args, "vip") == nullptr)
		return api_query(call, query_all(OBJECT_CLUSTER, 0));
	TRY(vip_find_addr(call, json_get_text(args, "vip"), &f->which.vip));
	TRY(api_query(call, query_addr(OBJECT_HOST, QUERY_OUTSIDE, &f->which.vip, 0)));
	f->host = store_find_outside(&call->state, &f->which.vip);
	return 0;
}

static int refuse_outside(struct api_call *call, const struct node_info *host)
{
	return error_set(&call->err, ERR_INVALID,
	                 "snat: this is the outside address of %s, whose blocks are not leased; `anantactl snat list` "
	                 "shows their current holders",
	                 host->name);
}

static int get_leases(struct api_call *call, const struct lease_filter *f)
{
	TRY(client_get_leases(call->client, &f->which, &call->leases, &call->err));
	struct lease_list *list = &call->leases.leases;
	uint32_t n = 0;
	for (uint32_t i = 0; i < list->n; i++) {
		const struct lease lease = list->items[i];
		if (is_wanted(f, &lease) && !is_before_page(f, &lease))
			list->items[n++] = lease;
	}
	list->n = n;
	return 0;
}

static int get_holders(struct api_call *call, bool with_former)
{
	SCOPED(addr_list_fini) struct addr_list dips = {};
	for (uint32_t i = 0; i < call->leases.leases.n; i++)
		if (addr_list_append(&dips, &call->leases.leases.items[i].dip) != 0)
			return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	addr_list_make_set(&dips);
	if (dips.n > 0)
		TRY(api_query_more(
			call, (struct query){ .kind = OBJECT_DIP, .by = QUERY_KEY, .n_addrs = dips.n, .addrs = dips.items }));
	if (dips.n > 0 && with_former)
		TRY(api_query_more(
			call,
			(struct query){ .kind = OBJECT_FORMER_DIP, .by = QUERY_DIP, .n_addrs = dips.n, .addrs = dips.items }));
	return 0;
}

// Appends the blocks of up to `limit` DIPs from `from` on. The store must have no other DIPs yet.
static int add_blocks(struct api_call *call, const struct lease_filter *f, const struct ip_addr *from, uint32_t limit)
{
	struct lease_list *list = &call->leases.leases;
	struct query query = query_all(OBJECT_DIP, WITH_HOST);
	uint32_t n = list->n;
	if (f->host == nullptr && !ip_addr_is_unspecified(&f->which.vip))
		return 0;
	if (!ip_addr_is_unspecified(&f->which.dip))
		query = query_addr(OBJECT_DIP, QUERY_KEY, &f->which.dip, WITH_HOST);
	else if (f->host != nullptr)
		query = query_name(OBJECT_DIP, QUERY_HOST, f->host->name, 0);
	query.filter.has_block = true;
	query.from.addr = *from;
	query.limit = limit;
	TRY(api_query_more(call, query));
	if (outside_append_blocks(&call->state, list) != 0)
		return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	for (uint32_t i = n; i < list->n; i++)
		if (is_wanted(f, &list->items[i]) && ip_addr_compare(&list->items[i].dip, from) >= 0)
			list->items[n++] = list->items[i];
	list->n = n;
	return 0;
}

// ---- operations ----

// A cursor is VIP:PORT among the leases, and a DIP among the blocks. One item more than the limit shows where the next page begins.
int snat_leases_list(struct api_call *call, json_t *args, json_t **ret_result)
{
	char next[IP_ENDPOINT_TEXT_BYTES] = "";
	struct lease_list *list = &call->leases.leases;
	struct lease_filter f = { .which.takes_runs = json_get_flag(args, "runs") };
	struct ip_addr from_dip = {};
	const char *cursor = json_get_text(args, "cursor");
	const bool is_in_blocks = ip_addr_parse(cursor, &from_dip, nullptr) == 0;
	if (cursor[0] != '\0' && !is_in_blocks &&
	    ip_endpoint_parse(cursor, &f.which.from_vip, &f.from_port, &call->err) != 0)
		return api_refuse(call, "cursor: must be the \"next\" of a page of this list");
	TRY(read_filter(call, args, &f));
	const uint32_t limit = (uint32_t)json_get_number(args, "limit");
	f.which.enough = limit != 0 ? limit + 1 : 0;
	if (!is_in_blocks)
		TRY(get_leases(call, &f));
	if (limit != 0 && list->n > limit) {
		ip_endpoint_format(&list->items[limit].vip, list->items[limit].first_port, next);
	} else {
		TRY(add_blocks(call, &f, &from_dip, f.which.enough));
		const struct query_cursor *rest = client_next_cursor(call->client);
		if (limit != 0 && (list->n > limit || rest != nullptr))
			ip_addr_format(list->n > limit ? &list->items[limit].dip : &rest->addr, next);
	}
	if (limit != 0 && list->n > limit)
		list->n = limit;
	TRY(get_holders(call, false));
	*ret_result = page_make(make_leases(call), next);
	return 0;
}

static int compare_granted(const void *a, const void *b)
{
	const struct lease *x = a;
	const struct lease *y = b;
	return x->granted_ms < y->granted_ms ? -1 : x->granted_ms > y->granted_ms;
}

// Returns the VM that had the lease's DIP at `at_ms`, or at the end of the lease if `at_ms` is 0. Returns null if that
// VM still has the DIP.
static const struct former_dip *find_former_holder(const struct store *state, const struct lease *lease, uint64_t at_ms)
{
	const uint64_t until_ms =
		at_ms != 0 && lease->granted_ms != 0 ? at_ms + 1 : lease->ended_ms; // a block is the present one
	for (uint32_t i = 0; until_ms != 0 && i < state->former_dips.n; i++) {
		const struct former_dip *f = store_at(&state->former_dips, i);
		if (ip_addr_equal(&f->dip, &lease->dip) && f->until_ms >= until_ms)
			return f;
	}
	return nullptr;
}

static void put_former_holder(json_t *lease, const struct former_dip *f)
{
	char text[IP_ADDR_TEXT_BYTES];
	json_object_update_new(lease,
	                       json_pack("{s:s, s:s?, s:o}", "host", f->host, "vm", f->vm[0] != '\0' ? f->vm : nullptr,
	                                 "vm_until", json_from_time(f->until_ms)));
	if (f->network[0] == '\0')
		return;
	ip_addr_format(&f->address, text);
	json_object_update_new(lease, json_pack("{s:s, s:s, s:o}", "address", text, "network", f->network, "reference",
	                                        json_sprintf("%s%%%s@%s", text, f->network, f->tenant)));
}

static json_t *make_past_leases(const struct api_call *call, uint64_t at_ms)
{
	json_t *leases = make_leases(call);
	for (uint32_t i = 0; i < call->leases.leases.n; i++) {
		const struct former_dip *f = find_former_holder(&call->state, &call->leases.leases.items[i], at_ms);
		if (f != nullptr)
			put_former_holder(json_array_get(leases, i), f);
	}
	return leases;
}

int snat_leases_lookup(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct error why = { .text = "must be after the first second of 1970" };
	struct lease_filter f = { .is_history = json_given(args, "at") == nullptr };
	const struct leases_reply *reply = &call->leases;
	if (!f.is_history &&
	    (utc_parse_past(json_get_text(args, "at"), clock_ms(CLOCK_REALTIME), &f.which.at_ms, &why) != 0 ||
	     f.which.at_ms == 0))
		return api_refuse(call, "at: %s", why.text);
	TRY(read_filter(call, args, &f));
	TRY(get_leases(call, &f));
	if (f.host != nullptr && !f.is_history && !reply->has_archive) // the leader is of the previous release
		return refuse_outside(call, f.host);
	const struct time_spans uncertain = client_uncertain_times(call->client);
	if (f.host != nullptr)
		TRY(add_blocks(call, &f, &(struct ip_addr){}, 0));
	TRY(get_holders(call, true));
	if (f.host != nullptr && reply->leases.n > 0) // its tenant decides how far back the archive knows of a block
		TRY(api_query_more(call, query_addr(OBJECT_DIP, QUERY_KEY, &reply->leases.items[0].dip, WITH_POLICY)));
	if (reply->leases.n > 0)
		qsort(reply->leases.items, reply->leases.n, sizeof *reply->leases.items, compare_granted);
	json_auto_t *result = json_pack(
		"{s:o, s:i, s:o, s:o, s:b, s:o}", "vip", json_from_addr(&f.which.vip), "port", f.which.port, "at",
		json_from_time(f.which.at_ms), "log_since", json_from_time(reply->log_since_ms), "before_log",
		!f.is_history && f.which.at_ms < reply->log_since_ms, "leases", make_past_leases(call, f.which.at_ms));
	if (reply->has_archive)
		TRY(snat_archive_complete(call, f.which.at_ms, f.host != nullptr, result));
	*ret_result = json_incref(result);
	const uint64_t first_ms = archive_get_time(json_array_get(json_object_get(result, "leases"), 0), "since");
	if (!f.is_history)
		uncertain_time_mark(*ret_result, &uncertain, f.which.at_ms, f.which.at_ms);
	else if (first_ms != 0)
		uncertain_time_mark(*ret_result, &uncertain, first_ms, UINT64_MAX);
	return 0;
}

// The leases are looked up first, so that the result can list the revoked leases.
int snat_leases_revoke(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct lease_filter f = {};
	const bool has_dip = json_given(args, "dip") != nullptr;
	if ((json_given(args, "vip") != nullptr) == has_dip || (json_given(args, "port") != nullptr) == has_dip)
		return api_refuse(call, "give either \"vip\" and \"port\", or \"dip\"");
	TRY(read_filter(call, args, &f));
	if (f.host != nullptr)
		return refuse_outside(call, f.host);
	// The unspecified address would find all leases.
	if (!ip_addr_is_unspecified(has_dip ? &f.which.dip : &f.which.vip)) {
		TRY(get_leases(call, &f));
		TRY(get_holders(call, false));
	}
	if (call->leases.leases.n == 0 && has_dip)
		return error_set(&call->err, ERR_NOT_FOUND, "snat: %s holds no lease", json_get_text(args, "dip"));
	if (call->leases.leases.n == 0)
		return error_set(&call->err, ERR_NOT_FOUND, "snat: %s is not leased",
		                 IP_ENDPOINT_TEXT(&f.which.vip, f.which.port));
	struct snat_op op = { .kind = SNAT_REVOKE, .vip = f.which.vip, .first_port = f.which.port, .dip = f.which.dip };
	struct submission s = { .ops = { .n = 1, .capacity = 1, .items = &op } };
	TRY(api_submit(call, args, &s));
	*ret_result = submission_result(&s, "revoked",
	                                json_pack("{s:n, s:o, s:i}", "result", "leases", make_leases(call), "quarantine_s",
	                                          (int)call->state.settings.snat_quarantine_s));
	return 0;
}
