#include "manager/clients/api/vips/vip_list.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/model/value_text.h"
#include "manager/clients/api/base/page.h"
#include "manager/clients/api/facts/vip_arrivals.h"
#include "manager/clients/api/facts/vip_status.h"
#include "manager/clients/api/names/vip_find.h"
#include "manager/clients/rpc/traffic_fetch.h"
#include "manager/clients/rpc/live_view.h"
#include "manager/core/queries/query_filter.h"
#include "manager/core/state/vip_health.h"

#define LEADER_PAGES_MAX 8 // enough to scan LIMIT_VIPS, or for about 4 MB of documents

struct listing {
	struct api_call *call;
	const json_t *args;
	struct ip_addr dip;
	bool wants_trouble;
	struct query query;
	struct query_matcher matcher;
	struct ip_addr next; // the page has the VIPs below it; unspecified: all that are left
	struct addr_list vips;
	struct vip_facts facts;
};

static void listing_fini(struct listing *l)
{
	addr_list_fini(&l->vips);
}

// ---- items ----

// Corrects the counts in an item's "health" with the nodes' own reports.
static void put_live_health(json_t *health, const struct vip_facts *facts, const struct vip_config *vip,
                            const struct vip_verdict *v)
{
	char buf[VIP_HEALTH_TEXT_BYTES];
	const struct live_view *live = facts->live;
	const struct store *state = facts->troubled;
	const struct live_verdict seen = live_view_vip(live, state, vip);
	struct vip_health h = vip_health_of(state, vip);
	h.is_withdrawn = false; // that is what a leader would do
	h.n_fit = seen.n_healthy;
	h.n_down = vip_config_has_vm(vip) && live_view_vm(live, state, vip).grade == LIVE_DOWN;
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		h.n_down += live_view_endpoint(live, state, vip, &vip->endpoints[i]).grade == LIVE_DOWN;
	const bool has_counts = v->state != VIP_STATE_UNKNOWN && h.n_endpoints > 0;
	const char *text = has_counts ? vip_verdict_format(v, &h, buf) : vip_state_name(v->state);
	json_object_del(health, "withdrawn");
	json_object_update_new(health, json_pack("{s:s, s:i, s:i, s:s}", "text", text, "dips_fit", (int)h.n_fit,
	                                         "endpoints_down", (int)h.n_down, "observed", seen.cause));
}

void vip_list_put_health(json_t *item, const struct vip_facts *facts, const struct vip_config *vip)
{
	char text[VIP_HEALTH_TEXT_BYTES];
	const struct vip_verdict v = vip_verdict_of(facts, vip);
	const struct vip_health h = vip_health_among(facts->troubled, vip);
	const struct traffic_finding *failing = traffic_findings_lookup(facts->failing, &vip->vip);
	const bool has_text = h.n_endpoints > 0 || v.cause != nullptr;
	json_t *health = json_pack("{s:s?, s:i, s:i, s:i, s:s*, s:s*, s:o*, s:o}", "text",
	                           has_text ? vip_verdict_format(&v, &h, text) : nullptr, "dips", (int)h.n_dips, "dips_fit",
	                           (int)h.n_fit, "endpoints_down", (int)h.n_down, "away", h.away, "failing",
	                           failing != nullptr ? traffic_finding_name(failing) : nullptr, "withdrawn",
	                           h.is_withdrawn ? json_true() : nullptr, "verdict", vip_verdict_make_json(facts, &v));
	if (h.n_standby > 0)
		json_object_set_new(health, "dips_standby", json_integer(h.n_standby));
	vip_status_put_backups(health, h.n_serving_backups, h.n_idle_backups);
	if (facts->live != nullptr)
		put_live_health(health, facts, vip, &v);
	// The documented values of "state" lack "unreachable".
	const enum vip_state state = v.state == VIP_STATE_UNREACHABLE ? VIP_STATE_FAILING : v.state;
	json_object_set_new(item, "state", json_string(vip_state_name(state)));
	json_object_set_new(item, "health", health);
}

// Formats the endpoints like "tcp/80,udp/53", and cuts a long list with "...".
static void format_endpoints(const struct vip_config *vip, char *buf, size_t size)
{
	char ports[ENDPOINT_PORTS_BYTES];
	text_copy(buf, size, vip_config_has_vm(vip) ? "vm" : "");
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		size_t used = strlen(buf);
		if (used + sizeof ",tcp/65535,..." + (vip->endpoints[i].last_port != 0 ? sizeof "65535" : 0) > size) {
			text_format(buf + used, size - used, ",...");
			return;
		}
		text_format(buf + used, size - used, "%s%s/%s", used == 0 ? "" : ",", protocol_name(vip->endpoints[i].protocol),
		            endpoint_ports_format(&vip->endpoints[i], ports));
	}
}

static json_t *make_brief(const struct vip_config *vip)
{
	char ports[64];
	uint32_t n_dips = vip_config_has_vm(vip);
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		n_dips += vip->endpoints[i].n_dips;
	format_endpoints(vip, ports, sizeof ports);
	return json_pack("{s:o, s:s, s:s?, s:s, s:i, s:i}", "vip", json_from_addr(&vip->vip), "tenant", vip->tenant, "name",
	                 vip->name[0] != '\0' ? vip->name : nullptr, "ports", ports, "n_dips", (int)n_dips, "n_snat_dips",
	                 (int)vip->n_snat_dips);
}

// Returns false if out of memory.
static bool append_item(const struct listing *l, const struct vip_config *vip, const struct unused_vips *unused,
                        json_t **items)
{
	const bool is_brief = json_get_flag(l->args, "brief");
	json_auto_t *item = is_brief ? make_brief(vip) : vip_find_document(l->call, vip);
	if (!is_brief)
		json_object_set_new(item, "status", json_object());
	json_t *status = is_brief ? item : json_object_get(item, "status");
	vip_list_put_health(status, &l->facts, vip);
	if (unused->is_known)
		json_object_set_new(json_object_get(status, "health"), "no_packets",
		                    json_boolean(unused_vips_has(unused, &vip->vip)));
	const bool is_wanted = !l->wants_trouble || strcmp(json_get_text(status, "state"), "healthy") != 0;
	if (!is_brief)
		json_object_del(status, "state");
	if (!is_wanted)
		return true;
	return api_list_append(l->call->printer, items, TAKE(item));
}

static json_t *make_page(const struct listing *l)
{
	const struct store *state = &l->call->state;
	SCOPED(unused_vips_fini) struct unused_vips unused = {};
	if (json_get_flag(l->args, "arrivals"))
		unused = unused_vips_fetch(l->call->client, state, l->facts.troubled);
	json_auto_t *items = json_array();
	for (uint32_t i = 0; i < l->vips.n; i++)
		if (!append_item(l, store_lookup_vip(state, &l->vips.items[i]), &unused, &items))
			return nullptr;
	return page_make(TAKE(items), ip_addr_is_unspecified(&l->next) ? "" : IP_ADDR_TEXT(&l->next));
}

// ---- the VIPs of a page ----

// Returns a query by the index that is likely to be the narrowest.
static struct query choose_index(const struct listing *l, const struct query_filter *f)
{
	if (json_given(l->args, "dip") != nullptr)
		return query_addr(OBJECT_VIP, QUERY_DIP, &l->dip, 0);
	if (f->is_impaired)
		return (struct query){ .kind = OBJECT_VIP, .by = QUERY_TROUBLE };
	if (f->tenant[0] != '\0')
		return query_name(OBJECT_VIP, QUERY_TENANT, f->tenant, 0);
	if (f->owner[0] != '\0')
		return query_name(OBJECT_VIP, QUERY_OWNER, f->owner, 0);
	return f->pool[0] != '\0' ? query_name(OBJECT_VIP, QUERY_POOL, f->pool, 0) : query_all(OBJECT_VIP, 0);
}

// An empty name is refused: a script with an unset variable would otherwise act on all VIPs.
static int read_name(const struct listing *l, const char *argument, char name[NAME_BYTES])
{
	text_copy(name, NAME_BYTES, json_get_text(l->args, argument));
	if (json_given(l->args, argument) == nullptr || text_is_name(name) || label_is_word(name))
		return 0;
	return api_refuse(l->call, "%s: must be a name, got \"%s\"", argument, name);
}

static int read_filters(struct listing *l)
{
	struct error why = {};
	struct query_filter f = { .is_impaired = l->wants_trouble };
	const char *selector = json_get_text(l->args, "selector");
	TRY(read_name(l, "tenant", f.tenant));
	TRY(read_name(l, "owner", f.owner));
	TRY(read_name(l, "pool", f.pool));
	query_filter_set_text(f.text, sizeof f.text, json_get_text(l->args, "q"));
	l->query = choose_index(l, &f);
	l->query.filter = f;
	if (!json_get_flag(l->args, "brief"))
		l->query.with |= WITH_NETWORK; // for the documents
	l->query.limit = (uint32_t)json_get_number(l->args, "limit");
	l->query.max_pages = l->query.limit != 0 ? LEADER_PAGES_MAX : 0;
	l->query.from.addr = json_get_addr(l->args, "cursor");
	if (query_matcher_init(&l->matcher, &l->query.filter, &why) != 0 ||
	    (json_given(l->args, "selector") != nullptr && selector_parse(selector, &l->matcher.selector, &why) != 0))
		return api_refuse(l->call, "selector: %s", why.text);
	// The leader gets only the first terms of a long selector. They stop before a set, whose commas end no term.
	char *labels = l->query.filter.labels;
	text_format(labels, QUERY_SELECTOR_BYTES, "%.*s", (int)strcspn(selector, "("), selector);
	if (strlen(labels) < strlen(selector)) {
		char *comma = strrchr(labels, ',');
		*(comma != nullptr ? comma : labels) = '\0';
	}
	return 0;
}

static bool is_on_page(const struct listing *l, const struct ip_addr *vip)
{
	return ip_addr_compare(vip, &l->query.from.addr) >= 0 &&
	       (ip_addr_is_unspecified(&l->next) || ip_addr_compare(vip, &l->next) < 0);
}

static void end_before(struct listing *l, const struct ip_addr *vip)
{
	if (is_on_page(l, vip))
		l->next = *vip;
}

static void end_with_query(struct listing *l)
{
	const struct query_cursor *next = client_next_cursor(l->call->client);
	if (next != nullptr)
		end_before(l, &next->addr);
}

static int fetch_findings(struct listing *l)
{
	struct api_call *call = l->call;
	const uint32_t n = call->state.vips.n;
	struct addr_range range = { l->query.from.addr, l->next };
	if (l->query.limit == 0)
		return traffic_fetch_findings(call->client, nullptr, &call->failing, &call->err);
	if (!l->query.filter.is_impaired && n == 0)
		return 0;
	if (!l->query.filter.is_impaired)
		range = (struct addr_range){ store_vip(&call->state, 0)->vip, store_vip(&call->state, n - 1)->vip };
	else if (ip_addr_is_unspecified(&l->next))
		memset(&range.last, 0xff, sizeof range.last);
	TRY(traffic_fetch_findings_in(call->client, &range, &call->failing, &call->err));
	if (call->failing.has_more)
		end_before(l, &call->failing.items[call->failing.n - 1].key.vip);
	return 0;
}

// Fetches the VIPs that may fail for their clients although the stored state shows no fault.
static int fetch_suspects(struct listing *l)
{
	struct api_call *call = l->call;
	SCOPED(addr_list_fini) struct addr_list vips = {};
	bool has_more;
	if (vip_verdict_list_suspects(&l->facts, &vips, &has_more) != 0)
		return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	uint32_t n = 0;
	for (uint32_t i = 0; i < vips.n; i++)
		if (is_on_page(l, &vips.items[i]))
			vips.items[n++] = vips.items[i];
	vips.n = n;
	struct query query = l->query;
	query.by = QUERY_KEY;
	query.n_addrs = vips.n;
	query.addrs = vips.items;
	query.filter.is_impaired = false;
	if (vips.n > 0)
		TRY(api_query_more(call, query));
	end_with_query(l);
	return 0;
}

static int choose_vips(struct listing *l)
{
	const struct store *state = &l->call->state;
	const uint32_t limit = l->query.limit;
	for (uint32_t i = 0; i < state->vips.n; i++) {
		const struct vip_config *vip = store_vip(state, i);
		if (!is_on_page(l, &vip->vip) || !query_matcher_passes(&l->matcher, OBJECT_VIP, vip) ||
		    (l->query.by == QUERY_DIP && !vip_config_has_dip(vip, &l->dip)))
			continue;
		if (limit != 0 && l->vips.n == limit)
			end_before(l, &vip->vip);
		else if (addr_list_append(&l->vips, &vip->vip) != 0)
			return error_set(&l->call->err, ERR_NO_MEMORY, "out of memory");
	}
	return 0;
}

static int fetch_health(struct listing *l)
{
	struct api_call *call = l->call;
	const struct query query = {
		.kind = OBJECT_VIP, .by = QUERY_TROUBLE, .with = WITH_DIPS, .n_addrs = l->vips.n, .addrs = l->vips.items
	};
	if (l->vips.n == 0)
		return 0;
	l->facts.troubled = &call->troubled;
	return client_query(call->client, query, &call->troubled, &call->err);
}

// Asks the muxes. If they cannot name all VIPs that are in trouble, the query must scan all VIPs. A site that has no
// mux at all does not count as a fault of any single VIP.
static int fetch_muxes(struct listing *l)
{
	struct api_call *call = l->call;
	SCOPED(addr_list_fini) struct addr_list vips = {};
	bool has_more = false;
	if (vip_arrivals_ask_all(call->client, &call->nodes, &call->err) != 0)
		return vip_arrivals_forgive(&call->err) ? 0 : call->err.code;
	l->facts.nodes = &call->nodes;
	if (l->wants_trouble && (vip_verdict_list_suspects(&l->facts, &vips, &has_more) != 0 || has_more)) {
		l->query.filter.is_impaired = false;
		l->query.by = l->query.by == QUERY_TROUBLE ? query_all(OBJECT_VIP, 0).by : l->query.by;
	}
	return 0;
}

int vip_list_run(struct api_call *call, json_t *args, json_t **ret_result)
{
	char next[NAME_BYTES];
	SCOPED(listing_fini)
	struct listing l = { .call = call,
		                 .args = args,
		                 .dip = json_get_addr(args, "dip"),
		                 .wants_trouble = json_get_flag(args, "trouble"),
		                 .facts = { &call->state, &call->failing, nullptr, nullptr } };
	TRY(read_filters(&l));
	TRY(fetch_muxes(&l));
	TRY(page_query(call, args, l.query, next));
	end_with_query(&l);
	l.facts.live = client_live_view(call->client);
	TRY(fetch_findings(&l));
	if (l.query.filter.is_impaired)
		TRY(fetch_suspects(&l));
	TRY(choose_vips(&l));
	TRY(fetch_health(&l));
	*ret_result = make_page(&l);
	return call->err.code;
}
