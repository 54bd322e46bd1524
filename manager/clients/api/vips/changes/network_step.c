#include "manager/clients/api/vips/changes/network_step.h"

#include "common/base/scope.h"
#include "manager/clients/api/plan/dry_run.h"
#include "manager/clients/api/plan/plan.h"
#include "manager/clients/rpc/network_cache.h"
#include "manager/clients/documents/config_fetch.h"
#include "manager/clients/documents/vip_network.h"

#define ATTEMPTS_MAX 5 // when others change the same networks at the same time

static bool gains_subnet(const struct network *document, const struct network *stored)
{
	for (uint32_t i = 0; i < document->n_subnets; i++) {
		const int k = stored != nullptr ? network_find_subnet(stored, &document->subnets[i].addr) : -1;
		if (k < 0 || ip_prefix_compare(&stored->subnets[k], &document->subnets[i]) != 0)
			return true;
	}
	return false;
}

static bool needs_blocks(const struct config_set *set, const struct store *state)
{
	for (uint32_t i = 0; i < set->n_vips; i++) {
		const struct network *document = vip_network_lookup(&set->networks, set->vips[i].config);
		if (document != nullptr && gains_subnet(document, store_lookup_network(state, &document->id)))
			return true;
	}
	return false;
}

static int make_diff(struct network_step *step, struct error *err)
{
	const struct config_set *set = step->request->set;
	const struct config_scope scope = { .tenant = step->request->scope.tenant };
	struct config_set part = { .networks = set->networks,
		                       .has_settings = set->has_settings,
		                       .settings = set->settings };
	struct command_terms *terms = &step->submission.terms;
	part.settings.named &= settings_patch_bit(settings_lookup_field("networks", "prefixes"));
	TRY(config_diff_make(&step->before, &part, &scope, &step->diff, err));
	step->submission.changes = step->diff.changes;
	terms->is_dry_run = step->request->is_dry_run;
	terms->since_version = step->request->if_version != 0 ? step->request->if_version : step->before.version;
	terms->reads.extent = step->request->if_version != 0 ? READ_VISIBLE : READ_LISTED;
	return 0;
}

// Submits the step's changes. The preconditions of the whole request hold for this step, so that a stale request
// changes nothing at all.
static int submit_step(struct network_step *step, struct api_call *call)
{
	const struct apply_request *r = step->request;
	struct submission *s = &step->submission;
	if (!r->expects_only_vip)
		s->terms.expects = r->expects;
	if (!r->is_preview)
		TRY(api_submit(call, nullptr, s));
	step->is_committed = !r->is_dry_run && !s->is_unchanged; // another caller's networks must not be undone
	if (!r->is_dry_run)
		return config_fetch_documents(call->client, r->set, &(struct config_scope){}, &step->after, &call->err);
	TRY(client_query_more(call->client, query_all(OBJECT_NETWORK, 0), &step->before, &call->err));
	return plan_apply(&step->before, &s->changes, dry_run_clock_ms(), &step->after, &call->err);
}

static int attempt_step(struct api_call *call, void *user, bool is_last)
{
	struct network_step *step = user;
	const struct apply_request *r = step->request;
	config_diff_fini(&step->diff);
	TRY(config_fetch_documents(call->client, r->set, &(struct config_scope){}, &step->before, &call->err));
	if (config_set_check_networks(r->set, &step->before, &call->err) != 0)
		return call->err.code == ERR_INVALID ? api_bad_request(call) : (int)call->err.code;
	if (!needs_blocks(r->set, &step->before))
		return 0;
	if (make_diff(step, &call->err) != 0)
		return api_bad_request(call);
	return submit_step(step, call);
}

int network_step_run(struct network_step *step, struct api_call *call, const struct apply_request *request)
{
	struct config_set *set = request->set;
	bool is_needed = false;
	for (uint32_t i = 0; i < set->n_vips; i++)
		is_needed |= set->vips[i].config->network[0] != '\0';
	if (!is_needed)
		return 0;
	step->request = request;
	TRY(api_retry(call, request->if_version == 0 ? ATTEMPTS_MAX : 1, attempt_step, step));
	const struct store *networks = step->diff.changes.n > 0 ? &step->after : &step->before;
	for (uint32_t i = 0; i < step->diff.changes.n; i++) { // results and errors show the new DIPs by their names
		const struct network *n = store_lookup_network(networks, &step->diff.changes.items[i].key.addr);
		if (n != nullptr)
			TRY(network_cache_put(call->client, n, &call->err));
	}
	for (uint32_t i = 0; i < set->n_vips; i++) {
		struct vip_config *vip = set->vips[i].config;
		if (vip_network_to_dips(vip_network_lookup(networks, vip), vip, &call->err) != 0)
			return config_set_blame(set, i, &call->err);
	}
	return config_set_sort(set, &call->err);
}

// Puts back the objects of one kind, unless somebody has changed them since.
static int restore_objects(const struct network_step *step, struct api_call *call, enum object_kind kind)
{
	SCOPED(change_list_fini) struct change_list changes = {};
	for (uint32_t i = 0; i < step->diff.changes.n; i++) {
		struct change old = { .key = step->diff.changes.items[i].key, .settings = step->before.settings };
		if (old.key.kind != kind)
			continue;
		if (kind == OBJECT_NETWORK)
			TRY(store_get_change(&step->before, &step->diff.changes.items[i].key, &old));
		TRY(change_list_append(&changes, &old));
	}
	if (changes.n == 0)
		return 0;
	struct submission s = { .changes = changes,
		                    .terms = { .since_version = step->submission.version, .reads.extent = READ_LISTED } };
	return api_submit(call, nullptr, &s);
}

void network_step_undo(const struct network_step *step, struct api_call *call)
{
	if (!step->is_committed)
		return;
	const struct error cause = call->err;
	const char *left = nullptr;
	// Without an answer, the rest may have been applied.
	if (cause.code == ERR_TIMEOUT || cause.code == ERR_UNAVAILABLE || restore_objects(step, call, OBJECT_NETWORK) != 0)
		left = "the networks are applied";
	else if (restore_objects(step, call, OBJECT_SETTINGS) != 0)
		left = "networks.prefixes is applied";
	call->err = cause;
	if (left != nullptr)
		text_format(call->err.text, sizeof call->err.text, "%.400s (%s; apply the documents again to finish)",
		            cause.text, left);
}

void network_step_fini(struct network_step *step)
{
	store_fini(&step->before);
	store_fini(&step->after);
	config_diff_fini(&step->diff);
}
