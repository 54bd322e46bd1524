#include "common/bgp/export_loader.h"

#include "common/base/memory.h"
#include "common/model/conditions/conditions.h"

enum { OBJECTS_MAX = 6 }; // leaves room for the node's other troubles

struct export_loader {
	struct export_loader_parts parts;
	uv_timer_t timer;
	uv_work_t work;
	struct export_policy *copy; // the thread pool uses this field and `result`
	struct error result;
	struct error failure; // of the last load
	uint64_t generation; // of the copy
	uint32_t n_references;
	bool is_loading;
};

// ---- Troubles ----

struct reported {
	uint32_t n;
	char objects[OBJECTS_MAX][NAME_BYTES];
};

static void report_trouble(struct export_loader *l, struct reported *r, const char *object, const char *cause)
{
	for (uint32_t i = 0; i < r->n; i++)
		if (strcmp(r->objects[i], object) == 0)
			return;
	if (r->n == OBJECTS_MAX)
		return;
	text_copy(r->objects[r->n++], NAME_BYTES, object);
	node_trouble_begin(l->parts.troubles, TROUBLE_BGP_POLICY, object, "%s", cause);
}

static bool has_peer(const struct bgp_config *c, const struct listed_name *wanted)
{
	for (uint32_t i = 0; i < c->n_peers; i++)
		if (export_peers_select(wanted, 1, c->peers[i].name, &c->peers[i].address))
			return true;
	return false;
}

static void report_unknown_peers(struct export_loader *l, struct reported *r, const struct export_rule *rule)
{
	char object[NAME_BYTES];
	for (uint32_t i = 0; i < rule->n_peers; i++) {
		if (has_peer(&l->parts.bgp->bgp, &rule->peers[i]))
			continue;
		text_format(object, sizeof object, "peer %s", rule->peers[i].name);
		report_trouble(l, r, object,
		               "a pool is announced to this peer, but bgp.peers has none with that name or address");
	}
}

static void report_missing_interfaces(struct export_loader *l, struct reported *r, const struct export_rule *rule)
{
	const struct bgp_config *c = &l->parts.bgp->bgp;
	for (const struct bgp_peer *p = c->peers; p < c->peers + c->n_peers; p++)
		if (bgp_peer_has_other_link(p) && export_peers_select(rule->peers, rule->n_peers, p->name, &p->address))
			report_trouble(
				l, r, "interfaces",
				"a peer is outside the uplink's subnet, and the mux takes packets on another interface only if the "
				"pool's advertisement lists it in interfaces");
}

static void report_missing_filter(struct export_loader *l, struct reported *r, const struct export_rule *rule)
{
	if (rule->n_peers > 0)
		report_trouble(
			l, r, "peers",
			"a pool names its peers, but the routing daemon has your own configuration, so the mux withholds "
			"those routes");
	else if (export_rule_needs_filter(rule))
		report_trouble(
			l, r, "attributes",
			"a pool sets communities or local_pref, but the routing daemon has your own configuration, so the "
			"routes lack them");
}

static void update_troubles(struct export_loader *l)
{
	const struct export_policy *p = l->parts.policy;
	struct reported r = {};
	char cause[EVENT_CAUSE_BYTES];
	if (l->failure.code != 0) {
		text_format(cause, sizeof cause, "routes that need new filters are withheld: %s", l->failure.text);
		report_trouble(l, &r, "filters", cause);
	}
	if (p->has_overflowed)
		report_trouble(l, &r, "limit",
		               "the pools have too many different BGP advertisements, so some routes are withheld");
	for (const struct export_rule *rule = p->rules; rule <= p->rules + p->last_rule; rule++) {
		if (rule->n_vips == 0 || !l->parts.has_daemon)
			continue;
		if (!rule->has_interfaces)
			report_missing_interfaces(l, &r, rule);
		if (p->lacks_filters)
			report_missing_filter(l, &r, rule);
		else if (l->parts.bgp->warns_of_unknown_peers)
			report_unknown_peers(l, &r, rule);
	}
	node_troubles_end_others(l->parts.troubles, TROUBLE_BGP_POLICY, r.objects, r.n);
}

// ---- Loading ----

static void release_loader(struct export_loader *l)
{
	if (--l->n_references == 0)
		memory_free(l);
}

static void on_work(uv_work_t *work)
{
	struct export_loader *l = work->data;
	l->result = (struct error){};
	if (l->copy == nullptr)
		error_set(&l->result, ERR_NO_MEMORY, "out of memory");
	else
		(void)!bgp_config_load_policy(l->parts.bgp, l->parts.node, l->parts.routes, l->copy, &l->result);
}

// The routes get their new tags even after a failure, since an old tag may allow peers that the pool forbids.
static void on_worked(uv_work_t *work, int status)
{
	struct export_loader *l = work->data;
	l->is_loading = false;
	l->failure = l->result;
	if (!uv_is_closing((uv_handle_t *)&l->timer) && l->parts.policy->offered_generation != l->generation) {
		l->parts.policy->offered_generation = l->generation;
		l->parts.on_load_ended(l->parts.user);
	}
	if (!uv_is_closing((uv_handle_t *)&l->timer))
		export_loader_update(l);
	release_loader(l);
}

static void start_load(struct export_loader *l)
{
	if (l->is_loading)
		return;
	l->is_loading = true;
	l->n_references++;
	l->generation = l->parts.policy->generation;
	l->copy = export_policy_copy(l->parts.policy);
	(void)uv_queue_work(l->timer.loop, &l->work, on_work, on_worked); // it refuses only a missing function
}

static bool has_rules(const struct export_policy *p)
{
	return p->last_rule != EXPORT_RULE_PLAIN || p->rules[EXPORT_RULE_PLAIN].n_vips > 0;
}

static void on_timer(uv_timer_t *timer)
{
	struct export_loader *l = timer->data;
	update_troubles(l);
	if (l->failure.code != 0)
		start_load(l);
	else if (!has_rules(l->parts.policy))
		uv_timer_stop(timer);
}

void export_loader_update(struct export_loader *l)
{
	const struct export_policy *p = l->parts.policy;
	if (p->generation != p->offered_generation)
		start_load(l);
	if (has_rules(p) && !uv_is_active((uv_handle_t *)&l->timer))
		uv_timer_start(&l->timer, on_timer, 0, EXPORT_LOADER_POLL_MS);
}

struct export_loader *export_loader_create(uv_loop_t *loop, const struct export_loader_parts *parts)
{
	struct export_loader *l = memory_array(1, sizeof *l);
	if (l == nullptr)
		return nullptr;
	l->parts = *parts;
	l->n_references = 1;
	uv_timer_init(loop, &l->timer);
	l->timer.data = l->work.data = l;
	return l;
}

static void on_closed(uv_handle_t *handle)
{
	release_loader(handle->data);
}

void export_loader_destroy(struct export_loader *l)
{
	uv_close((uv_handle_t *)&l->timer, on_closed);
}
