// Keeps the advertisements of the chart's pools in step with the values, the Nodes' labels and the muxes' subnets.
//
// The record names the source of the advertisements that the site has made. Any others are an operator's, and stay
// until the values say something. While nothing changes, a round sends no request.
#include <string.h>

#include "common/base/scope.h"
#include "common/io/os/log.h"
#include "manager/clients/kubernetes/api/answer.h"
#include "manager/clients/kubernetes/decode/announce.h"
#include "manager/clients/kubernetes/site/round.h"

#define BY_VALUES "values"
#define BY_SUBNET "subnet" // without an explicit "segment", a mux answers only for its uplink's subnet

struct review {
	struct site_round *round;
	json_t *sources; // for the record
	json_t *warnings; // as keys
	bool has_asked_muxes;
};

static const json_t *entries_of(const struct site_round *r, const char *pool)
{
	return json_object_get(json_object_get(r->values, "advertisements"), pool);
}

bool site_selects_node(const struct site_round *r, const struct site_node *n)
{
	json_t *pools = json_object_get(r->values, "advertisements");
	for (void *at = json_object_iter(pools); at != nullptr; at = json_object_iter_next(pools, at))
		if (kube_announce_selects(json_object_iter_value(at), &n->labels))
			return true;
	return kube_announce_selects(json_object_get(r->values, "peers"), &n->labels);
}

int site_resolve_advertisements(const struct site_round *r, struct pool *pool, struct error *err)
{
	struct kube_muxes muxes = {};
	if (entries_of(r, pool->name) == nullptr)
		return 0;
	for (const struct site_node *n = r->nodes; n < r->nodes + r->n_nodes && muxes.n < LIMIT_MUXES; n++)
		if (store_lookup_mux(&r->state, n->name) != nullptr)
			muxes.items[muxes.n++] = (struct kube_mux){ n->name, &n->labels };
	if (kube_announce_resolve(entries_of(r, pool->name), &muxes, pool, err) != 0)
		return error_prefix(err, "the pool %s: ", pool->name);
	return 0;
}

// Logs a warning, but only in the first of the rounds in which it applies.
static void warn_once(struct review *v, const char *kind, const char *name, const char *cause)
{
	char text[2 * ERROR_TEXT_BYTES];
	text_format(text, sizeof text, "the %s %s: %s", kind, name, cause);
	json_object_set_new(v->warnings, text, json_true());
	if (json_object_get(v->round->process->warnings, text) == nullptr)
		log_warn("site-warning", "text=\"%s\"", text);
}

static enum pool_location locate_pool(struct review *v, const struct pool *pool)
{
	const struct site_round *r = v->round;
	const struct nodes_request which = { .role = ROLE_MUX, .detail = DETAIL_BRIEF, .vip_page = 1 };
	struct mux_subnets *subnets = &r->process->subnets;
	struct node_list muxes;
	const enum pool_location known = mux_subnets_locate(subnets, &r->state, pool);
	if (known != POOL_UNLOCATED || v->has_asked_muxes)
		return known;
	v->has_asked_muxes = true;
	if (client_list_nodes(r->client, &which, &muxes, &(struct error){}) != 0)
		return POOL_UNLOCATED;
	subnets->n = 0;
	for (uint32_t i = 0; i < muxes.n; i++) {
		mux_subnets_add(subnets, &muxes.items[i].announce.subnet);
		mux_subnets_add(subnets, &muxes.items[i].announce.subnet6);
	}
	node_list_fini(&muxes);
	return mux_subnets_locate(subnets, &r->state, pool);
}

// ---- one pool ----

// Gives the pool the advertisements of `wanted`, unless somebody has changed it meanwhile. `source` may be NULL.
static int put_advertisements(struct review *v, const struct pool *old, const struct pool *wanted, const char *source,
                              struct error *err)
{
	struct pool next = *old;
	next.n_advertisements = wanted->n_advertisements;
	next.advertisements = wanted->advertisements;
	next.revision++;
	if (!fields_equal(&pool_announce_record, old, &next)) {
		TRY(site_put_pool(v->round, &next, err));
		log_info("pool-announced", "pool=%s advertisements=%u", old->name, next.n_advertisements);
	}
	if (source != nullptr)
		json_object_set_new(v->sources, old->name, json_string(source));
	else
		json_object_del(v->sources, old->name);
	return 0;
}

// A timeout causes only a warning, because the next round tries again, and an unready pod would stop a rollout.
static int follow_entries(struct review *v, const struct pool *old, struct error *err)
{
	struct pool wanted = {};
	struct error refusal = {};
	memcpy(wanted.name, old->name, sizeof wanted.name);
	const int code = site_resolve_advertisements(v->round, &wanted, err);
	if (code == 0)
		(void)put_advertisements(v, old, &wanted, BY_VALUES, &refusal);
	fields_release(&pool_announce_record, &wanted);
	if (refusal.code == 0)
		return code;
	if (refusal.code == ERR_TIMEOUT) {
		warn_once(v, "announcement of the pool", old->name, refusal.text);
		return 0;
	}
	*err = refusal;
	return error_prefix(err, "the managers refuse the pool %s: ", old->name);
}

// Announces the pool on the segment. The record is saved first: if saving failed afterwards, the advertisement would
// pass for an operator's.
static int put_on_segment(struct review *v, const struct pool *old, const struct pool *wanted, struct error *err)
{
	struct site_round *r = v->round;
	if (json_object_get(v->sources, old->name) == nullptr) {
		json_auto_t *note = json_pack("{s:{s:s}}", "announced", old->name, BY_SUBNET);
		json_object_update_recursive(r->record, note);
		json_object_set_new(v->sources, old->name, json_string(BY_SUBNET));
		TRY(site_save_record(r, err));
	}
	return put_advertisements(v, old, wanted, BY_SUBNET, err);
}

// Chooses the advertisements of a pool from the muxes' subnets, if the values give none. A failure here never makes the
// pod unready.
static void follow_subnets(struct review *v, const struct pool *old)
{
	const struct site_round *r = v->round;
	struct advertisement segment = { .by = ADVERTISE_SEGMENT };
	const struct pool on_segment = { .n_advertisements = 1, .advertisements = &segment };
	const char *source = kube_answer_text(v->sources, old->name);
	const bool was_by_values = strcmp(source, BY_VALUES) == 0;
	const bool is_by_subnet = strcmp(source, BY_SUBNET) == 0 && fields_equal(&pool_announce_record, old, &on_segment);
	struct error refusal = {};
	if (old->n_advertisements > 0 && !was_by_values && !is_by_subnet) {
		json_object_del(v->sources, old->name);
		return;
	}
	enum pool_location location = POOL_ON_LINK;
	const bool has_peers = strcmp(kube_answer_text(json_object_get(r->values, "apply"), "announce"), "bgp") == 0;
	// Such a site's Services choose BGP by their annotation, which an advertisement for the segment would rule out.
	const bool has_own_routing = json_is_true(json_object_get(r->values, "own_routing"));
	if (!has_peers && !has_own_routing && r->state.settings.announces_on_segment)
		location = locate_pool(v, old);
	if (location == POOL_UNLOCATED && !was_by_values)
		return;
	if (location != POOL_OFF_LINK)
		(void)put_advertisements(v, old, &(struct pool){}, nullptr, &refusal);
	else
		(void)put_on_segment(v, old, &on_segment, &refusal);
	if (refusal.code != 0)
		warn_once(v, "announcement of the pool", old->name, refusal.text);
}

// ---- all pools ----

// A pool that has left the values keeps its advertisements for the Services that still use it.
static void review_pools(struct review *v, struct error *first)
{
	const struct site_round *r = v->round;
	const json_t *listed = json_object_get(json_object_get(r->values, "apply"), "pools");
	for (uint32_t i = 0; i < r->process->pools.pools.n; i++) {
		const struct pool *pool = store_at(&r->process->pools.pools, i);
		json_t *source = json_object_get(json_object_get(r->record, "announced"), pool->name);
		struct error err = {};
		if (source != nullptr)
			json_object_set(v->sources, pool->name, source);
		if (json_object_get(listed, pool->name) == nullptr)
			continue;
		if (entries_of(r, pool->name) == nullptr)
			follow_subnets(v, pool);
		else if (follow_entries(v, pool, &err) != 0 && first->code == 0)
			*first = err;
	}
}

static void warn_of_missing_muxes(struct review *v)
{
	const struct site_round *r = v->round;
	for (const struct site_node *n = r->nodes; n < r->nodes + r->n_nodes; n++)
		if (!n->may_serve && store_lookup_mux(&r->state, n->name) == nullptr && site_selects_node(r, n))
			warn_once(v, "node", n->name, "a pool or a peer selects it, but serverSelector allows no mux there");
}

static int save_sources(struct site_round *r, json_t *sources, struct error *err)
{
	const json_t *saved = json_object_get(r->record, "announced");
	if (json_equal(sources, saved) || json_object_size(sources) + json_object_size(saved) == 0)
		return 0;
	json_object_set(r->record, "announced", sources);
	return site_save_record(r, err);
}

int site_announce_pools(struct site_round *r, struct error *err)
{
	TRY(site_refresh_pools(r, err));
	struct review v = { .round = r, .sources = json_object(), .warnings = json_object() };
	review_pools(&v, err);
	warn_of_missing_muxes(&v);
	(void)save_sources(r, v.sources, err->code == 0 ? err : &(struct error){});
	json_decref(v.sources);
	json_decref(r->process->warnings);
	r->process->warnings = v.warnings;
	return err->code;
}
