// Changes the settings. Each change reads the settings first, and holds only for the version that it has read.
#include "common/base/scope.h"
#include "manager/clients/api/plan/body.h"
#include "manager/clients/api/plan/dry_run.h"
#include "manager/clients/api/plan/network_warnings.h"
#include "manager/clients/api/plan/plan.h"
#include "manager/clients/api/plan/unannounced.h"
#include "manager/clients/api/plan/versions.h"
#include "manager/clients/api/settings/settings.h"
#include "manager/clients/documents/settings_edit.h"
#include "manager/clients/documents/settings_json.h"

#define ATTEMPTS_MAX 50 // each failed attempt means that another command has succeeded

struct request {
	const char *what; // "applied"
	struct change change;
	// Changes the present settings. Without it, `change` replaces them.
	int (*edit)(struct api_call *call, struct request *r);
	json_t *warnings; // of the edit; may be NULL
	struct settings_patch patch;
	bool keeps_announcing; // it is refused if no mux could announce the VIPs afterwards
	json_t *args;
	struct vip_expect expect;
	struct submission submission;
};

static bool differs_from_stored(const struct api_call *call, const struct request *r)
{
	return !cluster_settings_equal(&call->state.settings, &r->change.settings);
}

static int prepare_change(struct api_call *call, json_t *args, struct request *r)
{
	const unsigned long long expected = json_get_number(args, "if_version");
	TRY(settings_fetch(call));
	if (r->edit != nullptr) {
		r->change.settings = call->state.settings;
		TRY(r->edit(call, r));
	}
	if (r->keeps_announcing)
		TRY(unannounced_check_settings(call->client, &call->state.settings, &r->change.settings, &call->err));
	if (json_given(args, "if_version") == nullptr || expected == call->etag || !differs_from_stored(call, r))
		return 0;
	return error_because(&call->err, REASON_PRECONDITION, "the settings are at version %llu, not at %llu",
	                     (unsigned long long)call->etag, expected);
}

// Makes a dry run in this program, without sending the change to the leader.
static int preview_change(struct api_call *call, struct request *r)
{
	struct submission *s = &r->submission;
	SCOPED(store_fini) struct store after = {};
	s->version = call->state.version;
	TRY(schema_step_find(call->managers, &s->changes, &s->schema, &call->err));
	// An IPv6 VIP forbids another hash.
	if (r->change.settings.ip6_hash != call->state.settings.ip6_hash)
		TRY(api_query_more(call, query_all(OBJECT_VIP, 0)));
	if (s->schema.to != 0)
		call->state.schema = s->schema.to;
	call->err = s->schema.refusal;
	if (call->err.code != 0)
		return call->err.code;
	return plan_apply(&call->state, &s->changes, 0, &after, &call->err);
}

static int submit_change(struct api_call *call, const json_t *args, struct request *r)
{
	struct submission *s = &r->submission;
	const uint64_t since = json_get_number(args, "unchanged_since");
	const bool is_preview = json_get_flag(args, "preview");
	*s = (struct submission){ .changes = { 1, 1, &r->change },
		                      .terms.is_dry_run = is_preview || json_get_flag(args, "dry_run") };
	if (is_preview)
		return preview_change(call, r);
	r->expect = (struct vip_expect){ vip_version_settings_id, call->state.version };
	if (json_given(args, "unchanged_since") != nullptr && since < r->expect.version)
		r->expect.version = since > 0 ? since : 1;
	s->terms.expects = (struct vip_expect_list){ 1, 1, &r->expect };
	return api_submit(call, args, s);
}

// Warns that enforcing ownership does not revisit what hosts have attached.
static void warn_of_attachments(const struct store *state, const struct cluster_settings *after, json_t *warnings)
{
	if (store_enforces_ownership(state) || protections_resolve(state, after).ownership == OWNERSHIP_OPEN)
		return;
	json_array_append_new(warnings, json_string("security.ownership: attached DIPs stay attached, even outside their "
	                                            "hosts' prefixes: check them with `anantactl dip list`"));
}

static json_t *make_result(struct api_call *call, struct request *r)
{
	struct lost_protections lost;
	struct submission *s = &r->submission;
	if (s->is_unchanged && differs_from_stored(call, r)) { // somebody else has made the same change since the reading
		call->state.settings = r->change.settings;
		versions_set_etag(call, &vip_version_settings_id, s);
	}
	// The leader reports a change when it first stores the defaults, so its answer does not decide this.
	s->is_unchanged = !differs_from_stored(call, r);
	if (!s->is_unchanged && !s->terms.is_dry_run)
		call->etag = s->version;
	protections_compare_settings(&call->state, &call->state.settings, &r->change.settings, &lost);
	json_t *result = submission_result(s, r->what, json_object());
	json_object_set_new(result, "changes", settings_edit_diff(&call->state.settings, &r->change.settings));
	json_object_set_new(result, "warnings", plan_add_lost(json_array(), &lost));
	network_warn_of_segment(call->client, &call->state.settings, &r->change.settings,
	                        json_object_get(result, "warnings"));
	network_warn_of_locators(&call->state.settings, &r->change.settings, json_object_get(result, "warnings"));
	warn_of_attachments(&call->state, &r->change.settings, json_object_get(result, "warnings"));
	return result;
}

static int attempt_change(struct api_call *call, void *user, bool is_last)
{
	struct request *r = user;
	if (prepare_change(call, r->args, r) == 0 && submit_change(call, r->args, r) == 0)
		return 0;
	return json_given(r->args, "unchanged_since") != nullptr ? api_fail_precondition(call) : (int)call->err.code;
}

static int change_settings(struct api_call *call, json_t *args, struct request *r, json_t **ret_result)
{
	r->change.key.kind = OBJECT_SETTINGS;
	r->args = args;
	TRY(api_retry(call, ATTEMPTS_MAX, attempt_change, r));
	*ret_result = make_result(call, r);
	return 0;
}

static int merge_patch(struct api_call *call, struct request *r)
{
	settings_patch_apply(&r->patch, &r->change.settings);
	return 0;
}

// Merges the settings of a document into the present settings.
static int apply_document(struct api_call *call, json_t *args, json_t *document, struct request *r, json_t **ret_result)
{
	r->edit = merge_patch;
	TRY(settings_json_read(document, "", &r->patch, &call->err));
	TRY(change_settings(call, args, r, ret_result));
	body_warn(&settings_record, document, *ret_result);
	return 0;
}

int settings_put(struct api_call *call, json_t *args, json_t **ret_result)
{
	json_auto_t *document = json_copy(json_object_get(args, "document"));
	json_object_del(document, "status");
	return apply_document(call, args, document, &(struct request){ .what = "applied", .keeps_announcing = true },
	                      ret_result);
}

// In a JSON merge patch, null resets a setting or a group.
int settings_patch(struct api_call *call, json_t *args, json_t **ret_result)
{
	json_auto_t *document = json_deep_copy(json_object_get(args, "document"));
	for (const struct field *f = settings_record.fields; f < settings_record.fields + settings_record.n_fields; f++) {
		json_t *group = f->name != nullptr ? json_object_get(document, f->group) : nullptr;
		if (json_is_null(group))
			json_object_set_new(document, f->group, json_string(SETTINGS_DEFAULT_WORD));
		else if (group != nullptr && json_is_null(json_object_get(group, f->name)))
			json_object_set_new(group, f->name, json_string(SETTINGS_DEFAULT_WORD));
	}
	return apply_document(call, args, document, &(struct request){ .what = "changed" }, ret_result);
}

static int apply_assignments(struct api_call *call, struct request *request)
{
	struct error *err = &call->err;
	struct json_reader r;
	json_array_clear(request->warnings);
	json_reader_init(&r, request->args, "", err);
	const json_t *list = json_reader_array(&r, "assignments", true);
	for (size_t i = 0; err->code == 0 && i < json_array_size(list); i++) {
		const char *text = json_reader_element(&r, "assignments", list, i);
		if (text != nullptr && settings_edit_apply(&request->change.settings, text, request->warnings, err) != 0)
			break;
	}
	return err->code != 0 ? api_bad_request(call) : 0;
}

int settings_assign(struct api_call *call, json_t *args, json_t **ret_result)
{
	json_auto_t *warnings = json_array();
	struct request r = { .what = "changed", .edit = apply_assignments, .warnings = warnings };
	TRY(change_settings(call, args, &r, ret_result));
	body_add_warnings(*ret_result, warnings);
	return 0;
}

// Resets each setting whose default protects no less than its value.
static int reset_harmless(struct api_call *call, struct request *r)
{
	struct settings_patch reset = { .values = cluster_settings_default() };
	struct lost_protections lost;
	json_array_clear(r->warnings);
	for (const struct field *f = settings_record.fields; f < settings_record.fields + settings_record.n_fields; f++) {
		struct cluster_settings tried = r->change.settings;
		reset.named = settings_patch_bit(f);
		settings_patch_apply(&reset, &tried);
		protections_compare_settings(&call->state, &call->state.settings, &tried, &lost);
		if (lost.n == 0)
			r->change.settings = tried;
		else if (f->name != nullptr)
			json_array_append_new(
				r->warnings,
				json_sprintf("%s.%s is a protection, so it stays; `anantactl settings set %s.%s=default` resets it",
			                 f->group, f->name, f->group, f->name));
	}
	r->change.is_delete = json_array_size(r->warnings) == 0;
	if (r->change.is_delete)
		r->change.settings = reset.values;
	return 0;
}

int settings_reset(struct api_call *call, json_t *args, json_t **ret_result)
{
	json_auto_t *warnings = json_array();
	struct request r = {
		.what = "reset to the defaults", .edit = reset_harmless, .warnings = warnings, .keeps_announcing = true
	};
	TRY(change_settings(call, args, &r, ret_result));
	body_add_warnings(*ret_result, warnings);
	return 0;
}

int settings_roll_back(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct request r = { .what = "rolled back", .keeps_announcing = true };
	TRY(settings_get_version(call, json_get_number(args, "to"), &r.change.settings));
	return change_settings(call, args, &r, ret_result);
}
