#include "manager/clients/kubernetes/decode/announce.h"

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/json/fields_json.h"
#include "common/model/pools/advertisement_rules.h"

struct preference {
	struct kube_selector nodes;
	uint64_t weight;
};

struct entry {
	struct advertisement common;
	struct kube_selectors nodes;
	struct kube_selectors services;
	uint32_t n_preferences;
	struct preference preferences[LIMIT_ADVERTISEMENTS]; // the first one is empty, and stands for the entry itself
};

// ---- reading ----

static void read_preferences(struct json_reader *r, struct entry *e)
{
	const json_t *list = json_reader_array(r, "preferred_nodes", false);
	if (json_array_size(list) >= LIMIT_ADVERTISEMENTS)
		json_reader_fail(r, "preferred_nodes", "at most %d preferences", LIMIT_ADVERTISEMENTS - 1);
	for (size_t i = 0; r->err->code == 0 && i < json_array_size(list); i++) {
		char path[JSON_PATH_BYTES];
		struct json_reader item;
		struct preference *p = &e->preferences[e->n_preferences++];
		json_reader_init(&item, json_array_get(list, i), json_reader_path(r, "preferred_nodes", (int)i, path), r->err);
		json_reader_u64(&item, "weight", 1, LIMIT_ADVERTISED_WEIGHT, &p->weight);
		kube_selector_read(&item, "preference", &p->nodes);
		(void)!json_reader_finish(&item);
	}
}

static int read_entry(const json_t *entries, size_t index, struct entry *e, struct error *err)
{
	char path[JSON_PATH_BYTES];
	struct json_reader r;
	*e = (struct entry){ .n_preferences = 1 };
	text_format(path, sizeof path, "announce[%zu].", index);
	json_reader_init(&r, json_array_get(entries, index), path, err);
	kube_selectors_read(&r, "node_selectors", &e->nodes);
	kube_selectors_read(&r, "service_selectors", &e->services);
	read_preferences(&r, e);
	fields_json_read(&r, &advertisement_record, &e->common);
	return json_reader_finish(&r);
}

static void entry_fini(struct entry *e)
{
	fields_release(&advertisement_record, &e->common);
	kube_selectors_fini(&e->nodes);
	kube_selectors_fini(&e->services);
	for (uint32_t i = 0; i < e->n_preferences; i++)
		kube_selector_fini(&e->preferences[i].nodes);
}

// ---- selecting ----

static bool is_for_all_nodes(const struct entry *e, const struct preference *p)
{
	bool admits_all = e->nodes.n == 0;
	for (uint32_t i = 0; i < e->nodes.n; i++)
		admits_all |= e->nodes.items[i].n == 0;
	return admits_all && p->nodes.n == 0;
}

static bool is_for_node(const struct entry *e, const struct preference *p, const struct kube_labels *node)
{
	return kube_selectors_match(&e->nodes, node) && kube_selector_matches(&p->nodes, node);
}

bool kube_announce_selects(const json_t *entries, const struct kube_labels *node)
{
	bool selects = false;
	for (size_t i = 0; !selects && i < json_array_size(entries); i++) {
		SCOPED(entry_fini) struct entry e = {};
		if (read_entry(entries, i, &e, &(struct error){}) == 0 && e.common.by != ADVERTISE_NONE)
			for (const struct preference *p = e.preferences; p < e.preferences + e.n_preferences; p++)
				selects |= !is_for_all_nodes(&e, p) && is_for_node(&e, p, node);
	}
	return selects;
}

// ---- resolving ----

static int append_advertisement(const struct entry *e, const struct preference *p, const struct kube_muxes *muxes,
                                struct pool *pool, struct error *err)
{
	struct listed_name names[LIMIT_MUXES];
	struct advertisement a = e->common;
	a.weight = (uint8_t)p->weight;
	a.muxes = nullptr;
	a.n_muxes = 0;
	TRY(advertisements_validate(&a, 1, err)); // a mistake must not wait for the first node that gets the labels
	if (!is_for_all_nodes(e, p)) {
		a.muxes = names;
		for (const struct kube_mux *mux = muxes->items; mux < muxes->items + muxes->n; mux++) {
			if (!is_for_node(e, p, mux->labels))
				continue;
			names[a.n_muxes] = (struct listed_name){ "" };
			text_copy(names[a.n_muxes++].name, sizeof names->name, mux->name);
		}
		if (a.n_muxes == 0) // an empty list would mean all
			return 0;
	}
	if (pool->n_advertisements == LIMIT_ADVERTISEMENTS)
		return error_set(err, ERR_LIMIT, "announce: needs more than %d advertisements", LIMIT_ADVERTISEMENTS);
	const int code = fields_copy_lists(&advertisement_record, &a);
	pool->advertisements[pool->n_advertisements++] = a;
	return code == 0 ? 0 : error_set(err, ERR_NO_MEMORY, "out of memory");
}

static int append_preferences(const struct entry *e, const struct kube_muxes *muxes, struct pool *pool,
                              struct error *err)
{
	for (uint32_t i = 0; i < e->n_preferences; i++)
		TRY(append_advertisement(e, &e->preferences[i], muxes, pool, err));
	return 0;
}

static int append_entry(struct entry *e, const struct kube_muxes *muxes, struct pool *pool, struct error *err)
{
	if (e->services.n == 0)
		return append_preferences(e, muxes, pool, err);
	for (uint32_t i = 0; i < e->services.n; i++) {
		if (kube_selector_format(&e->services.items[i], e->common.selector, sizeof e->common.selector, err) != 0)
			return error_prefix(err, "service_selectors[%u]: ", i);
		TRY(append_preferences(e, muxes, pool, err));
	}
	return 0;
}

int kube_announce_resolve(const json_t *entries, const struct kube_muxes *muxes, struct pool *pool, struct error *err)
{
	if (json_array_size(entries) == 0)
		return error_set(err, ERR_INVALID, "announce: must be a list with at least one entry");
	pool->advertisements = memory_array(LIMIT_ADVERTISEMENTS, sizeof *pool->advertisements);
	if (pool->advertisements == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	for (size_t i = 0; i < json_array_size(entries); i++) {
		SCOPED(entry_fini) struct entry e = {};
		TRY(read_entry(entries, i, &e, err));
		TRY(append_entry(&e, muxes, pool, err));
	}
	if (pool->n_advertisements == 0)
		pool->advertisements[pool->n_advertisements++].by = ADVERTISE_NONE;
	return advertisements_validate(pool->advertisements, pool->n_advertisements, err);
}
