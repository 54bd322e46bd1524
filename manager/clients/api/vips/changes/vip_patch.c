#include "manager/clients/api/vips/changes/vip_patch.h"

#include <stdcountof.h>
#include <string.h>

#include "common/base/scope.h"
#include "common/io/json/fields_json.h"
#include "common/model/traffic.h"
#include "common/model/value_text.h"
#include "manager/clients/api/vips/changes/probe_text.h"
#include "manager/clients/api/vips/changes/vip_change.h"
#include "manager/clients/api/vips/changes/vip_editing.h"
#include "manager/clients/api/names/vip_find.h"
#include "manager/clients/api/plan/body.h"
#include "manager/clients/api/plan/edit.h"
#include "manager/clients/api/plan/holder_fields.h"
#include "manager/clients/api/plan/versions.h"
#include "manager/clients/documents/vip_json.h"
#include "manager/clients/documents/vip_network.h"

static bool is_chosen(const json_t *args, const struct endpoint *e)
{
	return json_given(args, "endpoint") == nullptr || strcmp(json_get_text(args, "endpoint"), e->name) == 0;
}

static int check_endpoints(const json_t *args, const struct vip_config *vip, const char *field, struct error *err)
{
	if (vip->n_endpoints == 0)
		return error_set(err, ERR_INVALID, "%s: the VIP has no endpoint to %s", field,
		                 strcmp(field, "probe") == 0 ? "probe" : "change");
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		if (is_chosen(args, &vip->endpoints[i]))
			return 0;
	return error_set(err, ERR_INVALID, "endpoint: the VIP has no endpoint \"%.63s\"; its first one is %s",
	                 json_get_text(args, "endpoint"), vip->endpoints[0].name);
}

static void add_servers(const struct store *state, const struct network *n, const struct endpoint *e, json_t *servers)
{
	for (uint32_t i = 0; i < e->n_dips; i++) {
		struct ip_addr address;
		const struct dip_info *dip = store_lookup_address(state, &e->dips[i].dip);
		if (dip != nullptr)
			json_object_set_new(servers, dip->vm, json_true());
		if (n == nullptr || !network_to_address(n, &e->dips[i].dip, &address))
			address = e->dips[i].dip;
		json_object_set_new(servers, IP_ADDR_TEXT(&address), json_true());
	}
}

// Appends an object to `drafts` for each chosen endpoint, with its new "probe".
static int parse_probes(struct api_call *call, const json_t *args, const struct vip_config *vip, json_t *drafts)
{
	json_auto_t *servers = json_object();
	for (const struct endpoint *e = vip->endpoints; e < vip->endpoints + vip->n_endpoints; e++) {
		if (!is_chosen(args, e))
			continue;
		json_array_append_new(drafts, json_object());
		add_servers(&call->state, vip_network_lookup(&call->state, vip), e, servers);
	}
	if (probe_text_parse(json_get_text(args, "probe"), true, servers, drafts, &call->err) != 0)
		return api_bad_request(call);
	return check_endpoints(args, vip, "probe", &call->err);
}

// Keeps the fields that a probe's text cannot express, if the new type of probe accepts them.
static void keep_fields(const json_t *before, json_t *probe)
{
	static const char *const of_all_types[] = { "interval_ms", "timeout_ms", "up", "down" };
	static const char *const of_one_type[] = { "expect", "send", "expect_data", "service" };
	for (size_t i = 0; i < countof(of_all_types); i++)
		json_object_set(probe, of_all_types[i], json_object_get(before, of_all_types[i]));
	if (strcmp(json_get_text(before, "type"), json_get_text(probe, "type")) != 0)
		return;
	for (size_t i = 0; i < countof(of_one_type); i++)
		json_object_set(probe, of_one_type[i], json_object_get(before, of_one_type[i]));
}

static int replace_probe(struct endpoint *e, json_t *probe, json_t *warnings, struct error *err)
{
	char subject[2 * NAME_BYTES];
	struct json_reader r;
	json_auto_t *before = vip_json_make_probe(&e->probe);
	keep_fields(before, probe);
	e->probe = (struct probe){};
	json_reader_init(&r, probe, "probe.", err);
	fields_json_read(&r, &probe_record, &e->probe);
	json_auto_t *after = vip_json_make_probe(&e->probe);
	text_format(subject, sizeof subject, "the probe of endpoint %s", e->name);
	body_warn_of_omissions(subject, before, after, probe, warnings);
	if (e->eject_after != 0)
		json_array_append_new(warnings, json_sprintf("endpoint %s: the probe replaces its eject_after", e->name));
	e->eject_after = 0;
	return json_reader_finish(&r);
}

static int set_probes(struct api_call *call, const json_t *args, struct vip_config *vip, json_t *warnings)
{
	json_auto_t *drafts = json_array();
	size_t n_chosen = 0;
	TRY(parse_probes(call, args, vip, drafts));
	for (struct endpoint *e = vip->endpoints; e < vip->endpoints + vip->n_endpoints; e++) {
		if (!is_chosen(args, e))
			continue;
		json_t *probe = json_object_get(json_array_get(drafts, n_chosen++), "probe");
		if (json_object_size(probe) == 1 && strcmp(json_get_text(probe, "type"), "none") == 0)
			e->probe = (struct probe){};
		else if (replace_probe(e, probe, warnings, &call->err) != 0)
			return api_bad_request(call);
	}
	if (vip_config_validate(vip, &call->err) == 0)
		return 0;
	if (n_chosen > 1)
		error_advise(&call->err, ERR_INVALID, ERROR_OPTION_ENDPOINT, "%s; --endpoint chooses one endpoint",
		             call->err.text);
	return api_bad_request(call);
}

// Returns the name of an argument for set_balancing that is given, or NULL.
static const char *find_balancing_argument(const json_t *args)
{
	if (json_given(args, "balance") != nullptr)
		return "balance";
	return json_given(args, "min_backends") != nullptr ? "min_backends" : nullptr;
}

// Sets "balance" and "min_backends". If no chosen endpoint uses TCP, all of them get the balance, and validation
// refuses `load`.
static int set_balancing(const json_t *args, struct vip_config *vip, struct error *err)
{
	if (find_balancing_argument(args) == nullptr)
		return 0;
	bool has_tcp = false;
	for (const struct endpoint *e = vip->endpoints; e < vip->endpoints + vip->n_endpoints; e++)
		has_tcp |= is_chosen(args, e) && e->protocol == TRAFFIC_TCP;
	for (struct endpoint *e = vip->endpoints; e < vip->endpoints + vip->n_endpoints; e++) {
		if (!is_chosen(args, e))
			continue;
		if (json_given(args, "min_backends") != nullptr)
			e->min_backends = (uint16_t)json_get_number(args, "min_backends");
		if (json_given(args, "balance") != nullptr && (e->protocol == TRAFFIC_TCP || !has_tcp))
			e->balance = strcmp(json_get_text(args, "balance"), "load") == 0 ? BALANCE_LOAD : BALANCE_HASH;
	}
	return check_endpoints(args, vip, find_balancing_argument(args), err);
}

static void set_switch(const json_t *args, const char *field, const char *word, bool *is_on)
{
	if (json_given(args, field) != nullptr)
		*is_on = strcmp(json_get_text(args, field), word) == 0;
}

// Sets the VIP's preferred server or its sync group. A VIP that all servers serve loses both, as in vip_edits_resolve.
static void set_holder_name(const json_t *args, const char *field, bool has_holder, char name[NAME_BYTES])
{
	if (json_given(args, field) == nullptr && has_holder)
		return;
	memset(name, 0, NAME_BYTES);
	text_copy(name, NAME_BYTES, holder_fields_name(args, field));
}

static int set_failover(struct api_call *call, const json_t *args, struct vip_config *vip)
{
	set_switch(args, "serve", "holder", &vip->stays_at_holder);
	set_switch(args, "on_failover", "close", &vip->closes_on_failover);
	set_switch(args, "self_source", "vip", &vip->calls_itself_as_vip);
	set_switch(args, "assign_address", "active", &vip->assigns_address);
	set_holder_name(args, "prefer", vip->stays_at_holder, vip->preferred);
	set_holder_name(args, "sync_group", vip->stays_at_holder, vip->sync_group);
	return vip_config_validate(vip, &call->err) == 0 ? 0 : api_bad_request(call);
}

// The change is bound to the version that was read, so it cannot undo another writer's change.
static int attempt_patch(struct api_call *call, json_t *args, json_t **ret_result)
{
	SCOPED(vip_change_fini) struct vip_change c = { .has_expect = true };
	json_auto_t *warnings = json_array();
	struct found_vip found;
	TRY(vip_find(call, json_get_text(args, "vip"), WITH_DIPS | WITH_NETWORK, &found));
	TRY(versions_find(call->client, &found.config->vip, call->state.version, &c.expect.version, &call->err));
	struct vip_config *vip = vip_config_clone(found.config);
	if (vip == nullptr)
		return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	c.change = (struct change){ .key = object_key_of(OBJECT_VIP, vip), .vip = vip };
	TRY(set_balancing(args, vip, &call->err));
	TRY(set_failover(call, args, vip));
	if (json_given(args, "probe") != nullptr)
		TRY(set_probes(call, args, vip, warnings));
	TRY(vip_change_review(call, &c));
	TRY(vip_change_submit(call, args, &c));
	TRY(vip_change_finish(call, &c, "applied", ret_result));
	body_add_warnings(*ret_result, warnings);
	return 0;
}

int vip_patch_run(struct api_call *call, json_t *args, json_t **ret_result)
{
	static const char *const patched[] = { "probe",       "prefer",         "sync_group", "on_failover",
		                                   "self_source", "assign_address", "balance",    "min_backends" };
	char endpoint[NAME_BYTES];
	// A null is refused, because a script with an unset variable does not mean all endpoints.
	const bool has_endpoint = json_object_get(args, "endpoint") != nullptr;
	if (has_endpoint && edit_read_name(args, "endpoint", endpoint, &call->err) != 0)
		return api_bad_request(call);
	if (has_endpoint && json_given(args, "probe") == nullptr && find_balancing_argument(args) == nullptr)
		return api_refuse(call, "endpoint: chooses the endpoint for a probe, but no probe is given");
	TRY(holder_fields_check(call, args));
	for (size_t i = 0; i < countof(patched); i++)
		if (json_given(args, patched[i]) != nullptr)
			return edit_run(call, args, attempt_patch, ret_result);
	if (json_given(args, "serve") == nullptr)
		return api_refuse(call, "probe: is missing; give it, or another field to change, such as `serve`");
	return vip_editing_set_serve(call, args, ret_result);
}
