#include "manager/clients/api/vips/changes/apply.h"

#include <sys/param.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "manager/clients/api/base/server_names.h"
#include "manager/clients/api/vips/changes/network_step.h"
#include "manager/clients/api/vips/changes/vip_change.h"
#include "manager/clients/api/vips/changes/vip_choice.h"
#include "manager/clients/api/plan/blocked_endpoints.h"
#include "manager/clients/api/plan/body.h"
#include "manager/clients/api/plan/dry_run.h"
#include "manager/clients/api/plan/network_warnings.h"
#include "manager/clients/api/plan/plan.h"
#include "manager/clients/api/plan/pool_effects.h"
#include "manager/clients/api/plan/unannounced.h"
#include "manager/clients/api/plan/versions.h"
#include "manager/clients/rpc/network_cache.h"
#include "manager/clients/rpc/transaction.h"
#include "manager/clients/documents/config_fetch.h"
#include "manager/clients/documents/config_kinds.h"
#include "manager/clients/documents/document_dir.h"
#include "manager/clients/documents/named_vips.h"
#include "manager/clients/documents/network_json.h"
#include "manager/clients/documents/settings_edit.h"

#define APPLY_ATTEMPTS_MAX 5 // when others change the configuration at the same time
#define HISTORIES_MAX 256 // a larger transaction does not spend a request on the history of each document

struct apply {
	struct api_call *call; // its state has as much as the documents concern
	struct apply_request *request; // a copy, whose versions follow the step
	struct network_step step;
	struct vip_choice choice;
	struct config_diff diff;
	struct submission submission; // it owns its preconditions
	bool asks_leader; // false: a dry run that only this program decides
	bool predicts; // a dry run whose changes the leader does not run
	bool is_refused; // for good, by the leader: call->err says why
	json_t *warnings;
	json_t *pool_warnings; // they outlast an attempt, as the completed documents do
};

static void apply_fini(struct apply *a)
{
	network_step_fini(&a->step);
	vip_choice_fini(&a->choice);
	config_diff_fini(&a->diff);
	command_terms_fini(&a->submission.terms);
	json_decref(a->warnings);
	json_decref(a->pool_warnings);
	api_call_clear(a->call);
}

// ---- the result ----

// Returns "created", "changed" or "deleted", or null if somebody else has made this change since the comparison.
static const char *find_outcome(const struct apply *a, const struct store *before, const struct change *c)
{
	static const char *const words[] = { [PUT_CREATED] = "created", [PUT_CHANGED] = "changed" };
	const struct submission *s = before == &a->step.before ? &a->step.submission : &a->submission;
	const struct ip_addr id = vip_version_id(&c->key);
	const bool existed = store_lookup(before, &c->key) != nullptr;
	uint64_t read_version = before->version;
	if (c->is_delete) // the leader refuses to delete a document that is gone
		return "deleted";
	if (s->changes.n > HISTORIES_MAX)
		read_version = s->version;
	else if (!existed && change_is_unplaced(c)) // its name was looked up before the state was read
		read_version = 0;
	return words[versions_find_effect(a->call->client, &id, s, read_version, existed)];
}

static void count_unchanged(json_t *result, int n)
{
	json_t *count = json_object_get(result, "unchanged");
	json_integer_set(count, json_integer_value(count) + n);
}

static const char *name_object(const struct store *before, const struct change *c, char buf[NETWORK_TEXT_BYTES])
{
	const void *object = c->is_delete ? store_lookup(before, &c->key) : c->owned;
	if (object == nullptr || c->key.kind == OBJECT_VIP) // a deleted object may be newer than the comparison
		return ip_addr_format(&c->key.addr, buf);
	return config_kind_of(c->key.kind)->format(object, buf);
}

static void add_names(const struct config_set *set, json_t *result)
{
	json_auto_t *names = json_array();
	for (uint32_t i = 0; i < set->n_vips; i++) {
		const struct vip_config *vip = set->vips[i].config;
		if (vip->name[0] != '\0')
			json_array_append_new(names, json_pack("{s:s, s:s, s:o?}", "name", vip->name, "tenant", vip->tenant, "vip",
			                                       vip_is_unplaced(vip) ? nullptr : json_from_addr(&vip->vip)));
	}
	if (json_array_size(names) > 0)
		json_object_set(result, "names", names);
}

static void add_change(const struct apply *a, const struct store *before, const struct change *c, json_t *result)
{
	char name[NETWORK_TEXT_BYTES];
	const char *outcome = find_outcome(a, before, c);
	if (outcome == nullptr) {
		count_unchanged(result, c->key.kind != OBJECT_SETTINGS);
		return;
	}
	if (c->key.kind == OBJECT_SETTINGS) {
		const struct store *first = a->step.is_committed ? &a->step.before : before;
		json_object_set_new(result, "settings", json_true());
		json_object_set_new(result, "settings_changes", settings_edit_diff(&first->settings, &c->settings));
	} else if (c->key.kind == OBJECT_VIP) {
		const bool lacks_address = a->request->is_dry_run && change_is_unplaced(c);
		json_array_append_new(json_object_get(result, outcome),
		                      lacks_address ? json_null() : json_from_addr(&c->key.addr));
	} else {
		json_object_set_new(json_object_get(result, config_kind_of(c->key.kind)->list), name_object(before, c, name),
		                    json_string(outcome));
	}
	if (c->key.kind == OBJECT_POOL && !a->request->is_dry_run) {
		json_auto_t *plan =
			pool_effects_plan(a->call->client, store_lookup(before, &c->key), c->is_delete ? nullptr : c->pool);
		plan_add_warnings(a->pool_warnings, name, json_incref(json_object_get(plan, "warnings")));
	}
	if (c->key.kind != OBJECT_NETWORK || a->request->is_dry_run)
		return;
	const struct network *old = store_lookup(before, &c->key);
	struct error ignored;
	if (old != nullptr && before != &a->step.before) // the result may have DIPs of a block that is gone now
		(void)!network_cache_put(a->call->client, old, &ignored);
	if (c->is_delete)
		return;
	struct cluster_settings settings = before->settings;
	settings_patch_apply(&a->request->set->settings, &settings);
	plan_add_warnings(a->pool_warnings, name, network_warnings_make(a->call->client, &settings, c->network));
}

// Adds the changes of the network step to the result. The comparison came after that step, so it has counted the step's
// networks as unchanged.
static void add_step(const struct apply *a, json_t *result)
{
	for (uint32_t i = 0; a->step.is_committed && i < a->step.diff.changes.n; i++) {
		const struct change *c = &a->step.diff.changes.items[i];
		add_change(a, &a->step.before, c, result);
		if (c->key.kind == OBJECT_NETWORK)
			count_unchanged(result, -1);
	}
}

// Returns the result, and takes ownership of `plan`, which is null unless this is a dry run.
static json_t *make_result(struct apply *a, json_t *plan)
{
	const struct apply_request *r = a->request;
	struct submission whole = a->submission;
	if (a->diff.changes.n == 0)
		whole.is_unchanged = true;
	if (a->step.is_committed)
		whole.is_unchanged = false;
	json_t *result = submission_result(&whole, "applied", json_object());
	json_object_update_new(result, json_pack("{s:[], s:[], s:[], s:i, s:b}", "created", "changed", "deleted",
	                                         "unchanged", (int)a->diff.n_unchanged, "settings", 0));
	if (!r->omits_names)
		add_names(r->set, result);
	if (r->set->has_groups || r->scope.deleted_groups.n > 0)
		json_object_set_new(result, "groups", json_object());
	if (r->set->has_networks || r->scope.deleted_networks.n > 0)
		json_object_set_new(result, "networks", json_object());
	if (r->set->has_pools)
		json_object_set_new(result, "pools", json_object());
	add_step(a, result);
	for (uint32_t i = 0; i < a->diff.changes.n; i++)
		add_change(a, &a->call->state, &a->diff.changes.items[i], result);
	if (plan == nullptr)
		json_object_set_new(result, "warnings", a->warnings != nullptr ? json_incref(a->warnings) : json_array());
	for (const struct config_vip *v = r->set->vips; v < r->set->vips + r->set->n_vips; v++)
		if (store_lookup_vip(&a->call->state, &v->config->vip) == nullptr)
			json_array_append_new(a->pool_warnings,
			                      omitted_protections_warn_of_new(&v->omitted_protections, v->config));
	body_add_warnings(plan != nullptr ? plan : result, a->pool_warnings);
	blocked_endpoints_add_of_set(a->call->client, r->set, &a->diff.changes, plan != nullptr ? plan : result);
	vip_choice_report(r->set, result);
	json_object_set_new(result, "plan", plan);
	return result;
}

// ---- comparing ----

// An object is not deleted for lack of a document while a file that was not read may be that document.
static int check_deletions(const struct apply *a, struct error *err)
{
	char text[NETWORK_TEXT_BYTES];
	const struct change *c = nullptr;
	for (uint32_t i = 0; c == nullptr && i < a->diff.changes.n; i++)
		c = a->diff.changes.items[i].is_delete ? &a->diff.changes.items[i] : nullptr;
	for (size_t i = 0; c != nullptr && i < json_array_size(a->request->set->ignored); i++) {
		const char *path = json_string_value(json_array_get(a->request->set->ignored, i));
		if (document_dir_may_hold_document(path))
			return error_advise(
				err, ERR_INVALID, ERROR_OPTION_PRUNE,
				"--prune would delete %s %s, and %.200s may hold its document; rename or move that, or name "
				"each document by -f",
				object_type_of(c->key.kind)->name, name_object(&a->call->state, c, text), path);
	}
	return 0;
}

static int fetch_documents(struct apply *a, struct error *err)
{
	const struct apply_request *r = a->request;
	TRY(named_vips_resolve(a->call->client, r->set, nullptr, err));
	return config_fetch_documents(a->call->client, r->set, &r->scope, &a->call->state, err);
}

static int make_diff(struct apply *a)
{
	const struct config_set *set = a->request->set;
	for (uint32_t i = 0; !a->request->takes_over && i < set->n_vips; i++)
		named_vips_keep_pool(&a->call->state, set->vips[i].config, a->pool_warnings);
	for (const struct config_vip *v = set->vips; v < set->vips + set->n_vips; v++)
		omitted_probes_fill(&v->omitted_probes, store_lookup_vip(&a->call->state, &v->config->vip), v->config);
	struct config_scope scope = a->request->scope;
	scope.borrows = a->request->is_dry_run; // after a real change, the documents get their addresses
	config_diff_fini(&a->diff);
	return config_diff_make(&a->call->state, set, &scope, &a->diff, &a->call->err);
}

static int fetch_everything(struct apply *a)
{
	struct api_call *call = a->call;
	store_fini(&call->state);
	TRY(client_get_state(call->client, &call->state, &call->err));
	TRY(api_query_more(call, query_all(OBJECT_NETWORK, 0)));
	if (a->request->set->has_pools)
		TRY(api_query_more(call, query_all(OBJECT_POOL, 0)));
	if (a->asks_leader)
		TRY(api_query_more(call, query_all(OBJECT_QUOTA, 0)));
	return make_diff(a);
}

// Decides whether the leader or this program evaluates a dry run, and fetches the objects that the changes affect. The
// leader does not run a dry run in parts, because it would stand still for longer than its followers wait for it.
static int fetch_context(struct apply *a)
{
	struct api_call *call = a->call;
	const struct apply_request *r = a->request;
	const struct change_list *changes = &a->diff.changes;
	a->asks_leader = !r->is_dry_run || !r->is_preview;
	if (r->scope.puts_networks_first) // the leader would choose other blocks
		a->asks_leader = false;
	a->predicts = r->is_dry_run && (!a->asks_leader || transaction_needs_parts(changes, &a->submission.terms));
	if (a->predicts &&
	    (a->asks_leader || r->scope.puts_networks_first || config_fetch_needs_all(call->client, changes, &call->state)))
		return fetch_everything(a);
	TRY(config_fetch_effects(call->client, changes, &call->state, &call->err));
	if (!r->is_dry_run)
		return 0;
	return (a->predicts ? config_fetch_conflicts : config_fetch_members)(call->client, changes, &call->state,
	                                                                     &call->err);
}

// Refuses settings with which no mux could announce the VIPs. The request to the muxes ends the series of queries for
// the state, so this check must come after those queries.
static int check_settings(struct apply *a)
{
	struct api_call *call = a->call;
	struct cluster_settings after = call->state.settings;
	settings_patch_apply(&a->request->set->settings, &after);
	return unannounced_check_settings(call->client, &call->state.settings, &after, &call->err);
}

static int check_omissions(const struct apply *a, struct error *err)
{
	const struct config_set *set = a->request->set;
	for (uint32_t i = 0; i < set->n_vips; i++) {
		const struct config_vip *v = &set->vips[i];
		const struct vip_config *stored = store_lookup_vip(&a->call->state, &v->config->vip);
		if (omitted_protections_check(&v->omitted_protections, stored, v->config, err) != 0)
			return config_set_blame(set, i, err);
	}
	return 0;
}

static int make_checked_diff(struct apply *a)
{
	struct api_call *call = a->call;
	const struct apply_request *r = a->request;
	TRY(make_diff(a));
	TRY(fetch_context(a));
	TRY(config_fetch_pools(call->client, &a->diff.changes, &call->state, &call->err));
	TRY(check_deletions(a, &call->err));
	TRY(check_omissions(a, &call->err));
	if (r->set->has_settings)
		TRY(check_settings(a));
	if (r->on_compared == nullptr)
		return 0;
	return r->on_compared(&call->state, &a->diff.changes, r->user, &call->err);
}

static int compare_documents(struct apply *a)
{
	struct api_call *call = a->call;
	const int code = make_checked_diff(a);
	if (code != 0)
		return code == ERR_INVALID ? api_bad_request(call) : code;
	a->submission.changes = a->diff.changes;
	a->submission.version = call->state.version;
	return schema_step_from(a->asks_leader ? call->state.schema : 0, call->managers, &a->diff.changes,
	                        &a->submission.schema, &call->err);
}

// ---- submitting ----

// The change holds only for the state that was compared. Chosen addresses have their own preconditions, and a dry run
// can overwrite nothing.
static int make_preconditions(struct apply *a)
{
	const struct apply_request *r = a->request;
	struct command_terms *terms = &a->submission.terms;
	const uint32_t n = r->expects.n + a->choice.expects.n;
	const uint64_t compared = r->is_dry_run || a->choice.expects.n > 0 ? UINT64_MAX : a->call->state.version;
	uint64_t since = r->if_version != 0 ? MIN(r->if_version, compared) : compared;
	if (r->free_version != 0)
		since = MIN(r->free_version, since);
	command_terms_fini(terms);
	*terms = (struct command_terms){ .since_version = since,
		                             .expects = { n, n, memory_array(n, sizeof *terms->expects.items) },
		                             .takes_over = r->takes_over,
		                             .is_dry_run = r->is_dry_run };
	if (terms->expects.items == nullptr)
		return error_set(&a->call->err, ERR_NO_MEMORY, "out of memory");
	for (uint32_t i = 0; i < n; i++)
		terms->expects.items[i] = i < r->expects.n ? r->expects.items[i] : a->choice.expects.items[i - r->expects.n];
	return 0;
}

// Changes to anything but the compared documents do not break the preconditions, unless the caller has named a version.
static int confine_to_reads(struct apply *a)
{
	const struct apply_request *r = a->request;
	struct command_terms *terms = &a->submission.terms;
	const bool was_one_part = !transaction_needs_parts(&a->diff.changes, terms);
	terms->reads.extent = READ_VISIBLE;
	if (r->if_version != 0 || terms->since_version == UINT64_MAX)
		return 0;
	const int code = config_diff_list_reads(&a->diff, r->set, &r->scope, &terms->reads);
	terms->reads.free_names = memory_copy(r->free_names.items, r->free_names.n * sizeof *r->free_names.items);
	if (code != 0 || terms->reads.free_names == nullptr)
		return error_set(&a->call->err, ERR_NO_MEMORY, "out of memory");
	terms->reads.n_free_names = r->free_names.n;
	if (was_one_part && transaction_needs_parts(&a->diff.changes, terms)) { // only operators may send parts
		terms->reads.extent = READ_VISIBLE;
		terms->reads.n_ids = terms->reads.n_free_names = terms->reads.n_selector = 0;
	}
	return 0;
}

static int report_refusal(const struct apply *a, const struct change_list *changes)
{
	if (a->request->on_refusal != nullptr)
		a->request->on_refusal(changes, a->request->user, &a->call->err);
	return a->call->err.code;
}

// Submits all documents, changed or not. That is right at any version, so it succeeds while others keep changing them.
static int submit_documents(struct apply *a)
{
	struct store empty;
	struct config_diff all = {};
	store_init(&empty);
	int code = config_diff_make(&empty, a->request->set, &a->request->scope, &all, &a->call->err);
	a->submission.changes = all.changes;
	a->submission.terms.reads.n_ids = 0;
	a->submission.terms.since_version = all.changes.n > 0 ? 0 : UINT64_MAX; // an empty command needs a term
	if (code == 0 && api_submit(a->call, nullptr, &a->submission) != 0)
		code = report_refusal(a, &all.changes);
	if (code == 0 && !a->submission.is_unchanged && a->diff.changes.n == 0) { // the comparison is outdated
		config_diff_fini(&a->diff);
		a->diff = all;
		return 0;
	}
	a->submission.changes = a->diff.changes;
	config_diff_fini(&all);
	return code;
}

// Returns true if the refusal may come from a change that others have made since the state was read. All documents are
// then compared again.
static bool has_changed_meanwhile(struct apply *a)
{
	const uint64_t version = a->call->state.version;
	struct error err = {};
	const bool may_be_late = a->call->err.code == ERR_CONFLICT || a->call->err.code == ERR_NOT_FOUND;
	const bool may_compare_again = a->request->if_version == 0 && a->request->free_version == 0;
	return may_be_late && may_compare_again && fetch_documents(a, &err) == 0 && a->call->state.version != version;
}

static void find_warnings(void *user)
{
	struct apply *a = user;
	a->warnings = plan_warnings(&a->call->state, &a->diff.changes, a->submission.schema.to, dry_run_clock_ms());
}

static int attempt_apply(struct api_call *call, void *user, bool is_last)
{
	struct apply *a = user;
	const struct apply_request *r = a->request;
	const bool has_last_resort =
		!r->is_dry_run && a->choice.expects.n == 0 && !r->scope.prunes && !r->set->has_settings;
	do {
		TRY(make_preconditions(a));
		TRY(compare_documents(a));
		TRY(confine_to_reads(a));
		if (is_last && has_last_resort)
			return submit_documents(a);
		if (!a->asks_leader || api_submit(call, nullptr, &a->submission) == 0)
			return 0;
	} while (vip_choice_skip(&a->choice, r->set, &a->diff.changes, &call->err));
	if (!is_last && has_changed_meanwhile(a))
		return error_because(&call->err, REASON_CONFIG_CHANGED, "the configuration has changed since it was read");
	a->is_refused = true;
	return 0;
}

// Advances the request's versions past the network step. The step has checked the caller's versions, and its own
// changes must not count against them.
static void follow_step(struct apply *a)
{
	struct apply_request *r = a->request;
	const uint64_t version = a->step.submission.version;
	r->scope.puts_networks_first = r->is_dry_run && a->step.diff.changes.n > 0;
	if (r->expects_only_vip)
		r->expects.items->vip = r->set->vips[0].config->vip;
	if (!a->step.is_committed)
		return;
	if (r->if_version != 0)
		r->if_version = version;
	if (r->free_version != 0)
		r->free_version = version;
	for (struct vip_expect *e = r->expects.items; e < r->expects.items + r->expects.n; e++)
		for (uint32_t i = 0; i < a->step.diff.changes.n; i++) {
			const struct object_key *key = &a->step.diff.changes.items[i].key;
			const struct ip_addr id = vip_version_id(key);
			if (ip_addr_equal(&e->vip, &id))
				e->version = version;
		}
}

static int submit_all(struct apply *a)
{
	struct api_call *call = a->call;
	const struct apply_request *r = a->request;
	if (network_step_run(&a->step, call, r) != 0)
		return a->step.diff.changes.n > 0 ? report_refusal(a, &a->step.diff.changes) : (int)call->err.code;
	follow_step(a);
	TRY(vip_choice_begin(&a->choice, call, r->set, r->scope.prunes));
	TRY(fetch_documents(a, &call->err));
	const int code = api_retry(call, APPLY_ATTEMPTS_MAX, attempt_apply, a);
	return a->is_refused ? report_refusal(a, &a->diff.changes) : code;
}

static int plan_changes(const struct apply *a, json_t **ret_plan)
{
	struct submission planned = a->submission;
	uint32_t n_unchanged = a->diff.n_unchanged;
	while (planned.is_unchanged && planned.changes.n > 0) // somebody else has made them since the comparison
		n_unchanged += planned.changes.items[--planned.changes.n].key.kind != OBJECT_SETTINGS;
	return dry_run_plan(a->call, &planned, n_unchanged, !a->predicts, ret_plan);
}

static int resolve_servers(struct api_call *call, struct config_set *set)
{
	for (uint32_t i = 0; i < set->n_vips; i++)
		if (server_names_resolve_vip(call->client, set->vips[i].config, &call->err) != 0)
			return config_set_blame(set, i, &call->err);
	for (uint32_t i = 0; i < set->pools.pools.n; i++) {
		struct pool *pool = (struct pool *)store_at(&set->pools.pools, i);
		if (server_names_resolve_pool(call->client, pool, &call->err) != 0)
			return error_prefix(&call->err, "pool %s: ", pool->name);
	}
	return 0;
}

int apply_run(struct api_call *call, const struct apply_request *request, json_t **ret_result)
{
	struct apply_request own = *request;
	SCOPED(apply_fini) struct apply a = { .call = call, .request = &own, .pool_warnings = json_array() };
	const struct config_set *set = request->set;
	for (uint32_t i = 0; request->scope.owner != nullptr && i < set->n_vips; i++)
		if (set->vips[i].config->owner[0] == '\0')
			text_copy(set->vips[i].config->owner, NAME_BYTES, request->scope.owner);
	TRY(resolve_servers(call, request->set));
	if (submit_all(&a) != 0) {
		network_step_undo(&a.step, call);
		return call->err.code;
	}
	json_t *plan = nullptr;
	if (!own.is_dry_run) { // only now, because a caller without the right must not cause this work
		client_work(call->client, find_warnings, &a);
		unannounced_warn(call->client, &call->state, &a.diff.changes, a.warnings);
		if (named_vips_resolve(call->client, own.set, &a.diff.changes, &call->err) != 0)
			return vip_change_fail_lookup(call);
	} else if (plan_changes(&a, &plan) != 0) {
		return report_refusal(&a, &a.diff.changes);
	}
	*ret_result = make_result(&a, plan);
	return 0;
}
