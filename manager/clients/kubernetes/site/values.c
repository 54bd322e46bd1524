// Applies the chart's pools and settings. Pools that were made by hand stay.
//
// A pool retains each address that has left its values until no VIP has it, and no other pool gets it meanwhile.
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "common/io/json/json_reader.h"
#include "common/io/os/log.h"
#include "common/model/value_text.h"
#include "manager/clients/api/plan/submit.h"
#include "manager/clients/kubernetes/api/answer.h"
#include "manager/clients/kubernetes/core/site/pool_ranges.h"
#include "manager/clients/kubernetes/decode/announce.h"
#include "manager/clients/kubernetes/site/round.h"

#define NOTE_FILE "cluster-values"

struct pool_draft {
	const char *name;
	struct pool_ranges next;
	struct pool_ranges used;
};

struct pool_drafts {
	uint32_t n;
	struct pool_draft items[2 * LIMIT_POOLS]; // the present ones, and those of the values
	json_t *retained; // for the record
};

// ---- the addresses ----

static struct pool_draft *find_draft(struct pool_drafts *d, const char *name)
{
	for (uint32_t i = 0; i < d->n; i++)
		if (strcmp(d->items[i].name, name) == 0)
			return &d->items[i];
	return nullptr;
}

static void add_drafts(struct pool_drafts *d, json_t *by_name)
{
	for (void *at = json_object_iter(by_name); at != nullptr; at = json_object_iter_next(by_name, at))
		if (find_draft(d, json_object_iter_key(at)) == nullptr && d->n < 2 * LIMIT_POOLS)
			d->items[d->n++].name = json_object_iter_key(at);
}

static int read_ranges(struct pool_draft *p, const json_t *texts, struct error *err)
{
	for (size_t i = 0; json_is_string(json_array_get(texts, i)); i++) {
		struct addr_range range;
		if (addr_range_parse(json_string_value(json_array_get(texts, i)), &range, err) != 0)
			return error_prefix(err, "the pool %s: ", p->name);
		pool_ranges_append(&p->next, range);
	}
	return 0;
}

static void keep_address(struct pool_drafts *d, struct pool_draft *owner, const struct ip_addr *addr)
{
	(void)pool_ranges_add(&owner->used, addr);
	if (!pool_ranges_add(&owner->next, addr))
		return;
	if (json_object_get(d->retained, owner->name) == nullptr)
		json_object_set_new(d->retained, owner->name, json_array());
	json_array_append_new(json_object_get(d->retained, owner->name), json_string(IP_ADDR_TEXT(addr)));
	for (struct pool_draft *p = d->items; p < d->items + d->n; p++)
		if (p != owner)
			pool_ranges_remove(&p->next, addr);
}

// A new site has no VIPs until the controller has joined it.
static void keep_used_addresses(const struct site_round *r, struct pool_drafts *d, struct pool_draft *p)
{
	const uint64_t until_s = (uint64_t)json_integer_value(json_object_get(r->record, "retained_until"));
	const json_t *earlier = json_object_get(json_object_get(r->record, "retained"), p->name);
	struct ip_addr addr;
	for (size_t i = 0; clock_ms(CLOCK_REALTIME) / 1000 < until_s && json_is_string(json_array_get(earlier, i)); i++)
		if (ip_addr_parse(json_string_value(json_array_get(earlier, i)), &addr, nullptr) == 0)
			keep_address(d, p, &addr);
	for (uint32_t i = 0; i < r->state.vips.n; i++)
		if (strcmp(store_vip(&r->state, i)->pool, p->name) == 0)
			keep_address(d, p, &store_vip(&r->state, i)->vip);
}

// ---- the command ----

// A new pool begins with its advertisements, so that none of its addresses is ever announced in another way.
static int append_put(const struct site_round *r, struct pool pool, const struct pool *old, struct change_list *changes,
                      struct error *err)
{
	int code = 0;
	if (old != nullptr) {
		pool.n_advertisements = old->n_advertisements;
		pool.advertisements = old->advertisements;
	} else {
		code = site_resolve_advertisements(r, &pool, err);
	}
	if (code == 0 && change_list_append_copy(changes, OBJECT_POOL, &pool) != 0)
		code = error_set(err, ERR_NO_MEMORY, "out of memory");
	if (old == nullptr)
		fields_release(&pool_announce_record, &pool);
	return code;
}

// Appends the change that gives a pool these ranges, if one is needed. `present` is the pool at this point of the
// command, or NULL.
static int append_pool(const struct site_round *r, const char *name, struct pool_ranges *ranges,
                       const struct pool *present, struct change_list *changes, struct error *err)
{
	struct grant_tenant tenants[] = { { "default" }, { SITE_TENANT } };
	const struct pool *old = store_lookup_pool(&r->state, name);
	struct pool pool = { .n_ranges = ranges->n,
		                 .ranges = ranges->items,
		                 .n_tenants = 2,
		                 .tenants = tenants,
		                 .rest_s = old != nullptr ? old->rest_s : POOL_REST_DEFAULT_S };
	struct change deletion = { .key = object_key_of_name(OBJECT_POOL, name), .is_delete = true };
	text_copy(pool.name, sizeof pool.name, name);
	if (ranges->has_overflowed)
		return error_set(err, ERR_LIMIT,
		                 "the pool %s needs more than %d ranges, with the old addresses that Services still use", name,
		                 LIMIT_POOL_RANGES);
	if (ranges->n > 0 && pool_validate(&pool, err) != 0)
		return error_prefix(err, "the pool %s: ", name);
	if (present == nullptr && ranges->n == 0)
		return 0;
	if (present != nullptr && present->n_ranges == ranges->n && pool_lists_tenant(present, SITE_TENANT) &&
	    memcmp(present->ranges, ranges->items, ranges->n * sizeof *ranges->items) == 0)
		return 0;
	if (ranges->n > 0)
		return append_put(r, pool, old, changes, err);
	return change_list_append(changes, &deletion) == 0 ? 0 : error_set(err, ERR_NO_MEMORY, "out of memory");
}

static bool gives_addresses_away(const struct pool_drafts *d, const struct pool *old)
{
	for (const struct pool_draft *p = d->items; old != nullptr && p < d->items + d->n; p++)
		for (uint32_t i = 0; i < old->n_ranges; i++)
			if (strcmp(p->name, old->name) != 0 && pool_ranges_overlap(&p->next, &old->ranges[i]))
				return true;
	return false;
}

// Pools never overlap, so those that give addresses away first shrink to the used ones. A refusal changes nothing.
static int submit_pools(const struct site_round *r, struct pool_drafts *d, struct error *err)
{
	SCOPED(change_list_fini) struct change_list changes = {};
	int code = 0;
	for (struct pool_draft *p = d->items; code == 0 && p < d->items + d->n; p++) {
		const struct pool *old = store_lookup_pool(&r->state, p->name);
		if (gives_addresses_away(d, old))
			code = append_pool(r, p->name, p->used.has_overflowed ? &p->next : &p->used, old, &changes, err);
	}
	for (struct pool_draft *p = d->items; code == 0 && p < d->items + d->n; p++) {
		const struct pool *old = store_lookup_pool(&r->state, p->name);
		code = append_pool(r, p->name, &p->next, gives_addresses_away(d, old) ? nullptr : old, &changes, err);
	}
	if (code == 0 && changes.n > 0 && client_command(r->client, &changes, &(uint64_t){ 0 }, err) != 0)
		code = error_prefix(err, "the managers refuse the pools: ");
	if (changes.n > 0)
		r->process->pools_version = 0;
	return code;
}

static int apply_pools(struct site_round *r, const json_t *wanted, struct pool_drafts *d, struct error *err)
{
	TRY(client_query_more(r->client, query_all(OBJECT_POOL, 0), &r->state, err));
	for (struct pool_draft *p = d->items; p < d->items + d->n; p++) {
		TRY(read_ranges(p, json_object_get(wanted, p->name), err));
		if (store_lookup_pool(&r->state, p->name) != nullptr)
			TRY(client_query_more(r->client, query_name(OBJECT_VIP, QUERY_POOL, p->name, 0), &r->state, err));
	}
	for (struct pool_draft *p = d->items; p < d->items + d->n; p++)
		keep_used_addresses(r, d, p);
	return submit_pools(r, d, err);
}

int site_refresh_pools(const struct site_round *r, struct error *err)
{
	struct site_process *p = r->process;
	if (p->pools_version == r->state.version)
		return 0;
	store_fini(&p->pools);
	store_init(&p->pools);
	const int code = client_query_aside(r->client, query_all(OBJECT_POOL, 0), &p->pools, &(bool){ false }, err);
	p->pools_version = code == 0 ? r->state.version : 0;
	return code;
}

int site_put_pool(const struct site_round *r, const struct pool *pool, struct error *err)
{
	struct api_call call = { .client = r->client, .managers = client_config_of(r->client) };
	struct submission submission = {};
	if (change_list_append_copy(&submission.changes, OBJECT_POOL, pool) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	const int code = api_submit(&call, nullptr, &submission);
	change_list_fini(&submission.changes);
	if (code != 0)
		*err = call.err;
	return code;
}

// ---- checking ----

static int check_pool(const struct pool_drafts *d, struct pool_draft *p, const json_t *texts, struct error *err)
{
	TRY(read_ranges(p, texts, err));
	if (p->next.has_overflowed)
		return error_set(err, ERR_LIMIT, "the pool %s has more than %d ranges", p->name, LIMIT_POOL_RANGES);
	struct pool pool = { .n_ranges = p->next.n, .ranges = p->next.items };
	text_copy(pool.name, sizeof pool.name, p->name);
	if (pool_validate(&pool, err) != 0)
		return error_prefix(err, "the pool %s: ", p->name);
	if (gives_addresses_away(d, &pool))
		return error_set(err, ERR_INVALID, "the pool %s overlaps another one", p->name);
	return 0;
}

static int check_pools(json_t *pools, struct error *err)
{
	if (json_object_size(pools) == 0 || json_object_size(pools) > LIMIT_POOLS)
		return error_set(err, ERR_INVALID, "apply.pools: must have 1 to %d pools", LIMIT_POOLS);
	SCOPED_MEMORY struct pool_drafts *d = memory_array(1, sizeof *d);
	if (d == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	add_drafts(d, pools);
	for (struct pool_draft *p = d->items; p < d->items + d->n; p++)
		TRY(check_pool(d, p, json_object_get(pools, p->name), err));
	return 0;
}

static int check_advertisements(json_t *pools, struct error *err)
{
	static const struct kube_muxes no_muxes;
	for (void *at = json_object_iter(pools); at != nullptr; at = json_object_iter_next(pools, at)) {
		struct pool pool = {};
		const int code = kube_announce_resolve(json_object_iter_value(at), &no_muxes, &pool, err);
		fields_release(&pool_announce_record, &pool);
		if (code != 0)
			return error_prefix(err, "the pool %s: ", json_object_iter_key(at));
	}
	return 0;
}

int site_check_values(const char *path, struct error *err)
{
	char text[NAME_BYTES];
	struct json_reader r;
	json_auto_t *values = nullptr;
	TRY(json_read_file(path, LIMIT_CONFIG_FILE_BYTES, &values, err));
	json_reader_init(&r, values, "", err);
	json_reader_u64(&r, "lost_after_s", 1, INT64_MAX, &(uint64_t){ 0 });
	json_reader_string(&r, "pool", text, sizeof text);
	json_reader_string_or(&r, "console_port", text, sizeof text);
	json_reader_bool_or(&r, "console", &(bool){ false });
	json_reader_bool_or(&r, "follow_nodes", &(bool){ false });
	json_reader_bool_or(&r, "own_routing", &(bool){ false });
	(void)json_reader_object(&r, "servers", false);
	(void)json_reader_value(&r, "nodes", false);
	json_t *pools = json_object_get(json_reader_object(&r, "apply", true), "pools");
	json_t *advertisements = json_reader_object(&r, "advertisements", false);
	(void)json_reader_array(&r, "peers", false);
	int code = json_reader_finish(&r);
	if (code == 0)
		code = check_advertisements(advertisements, err);
	if (code == 0)
		code = check_pools(pools, err);
	return code == 0 ? 0 : error_prefix(err, "%s: ", path);
}

// ---- all values ----

void site_note_values(const struct site_round *r)
{
	site_keep_file(NOTE_FILE, json_object_get(r->record, "applied"));
}

static int apply_all(struct site_round *r, const json_t *noted, bool are_new, struct error *err)
{
	SCOPED_MEMORY struct pool_drafts *d = memory_array(1, sizeof *d);
	if (d == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	json_auto_t *retained = json_object();
	d->retained = retained;
	char setting[64];
	json_t *wanted = json_object_get(r->values, "apply");
	add_drafts(d, json_object_get(wanted, "pools"));
	add_drafts(d, json_object_get(json_object_get(r->record, "applied"), "pools"));
	add_drafts(d, json_object_get(r->record, "retained"));
	add_drafts(d, json_object_get(noted, "pools"));
	text_format(setting, sizeof setting, "vips.announce=%s", kube_answer_text(wanted, "announce"));
	// Labels count even while the addresses are refused. The setting comes last, since a pool may be its exception.
	(void)apply_pools(r, json_object_get(wanted, "pools"), d, err);
	(void)!site_announce_pools(r, err->code == 0 ? err : &(struct error){});
	if (err->code != 0)
		return err->code;
	if (are_new)
		TRY(site_run(r, SITE_WORDS("settings", "set", setting), nullptr, err));
	if (!are_new && json_equal(d->retained, json_object_get(r->record, "retained")))
		return 0;
	log_info("values-applied", "pools=%zu retaining=%zu", json_object_size(json_object_get(wanted, "pools")),
	         json_object_size(d->retained));
	json_object_set(r->record, "applied", wanted);
	json_object_set(r->record, "retained", d->retained);
	return site_save_record(r, err);
}

int site_apply_values(struct site_round *r, struct error *err)
{
	json_auto_t *noted = json_load_file(SITE_FILES "/" NOTE_FILE, 0, nullptr); // NULL: there is no note
	const json_t *wanted = json_object_get(r->values, "apply");
	const bool are_new =
		!json_equal(wanted, json_object_get(r->record, "applied")) || (noted != nullptr && !json_equal(wanted, noted));
	if (are_new || json_object_size(json_object_get(r->record, "retained")) > 0)
		TRY(apply_all(r, noted, are_new, err));
	else
		TRY(site_announce_pools(r, err));
	site_note_values(r);
	return 0;
}
