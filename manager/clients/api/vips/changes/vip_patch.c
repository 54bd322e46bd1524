#include "manager/clients/api/vips/changes/vip_patch.h"

#include <stdcountof.h>
#include <string.h>

#include "common/base/prose.h"
#include "common/base/scope.h"
#include "common/io/json/fields_json.h"
#include "common/model/value_text.h"
#include "manager/clients/api/names/vip_find.h"
#include "manager/clients/api/plan/body.h"
#include "manager/clients/api/plan/holder_fields.h"
#include "manager/clients/api/vips/changes/probe_text.h"
#include "manager/clients/api/vips/changes/vip_documents.h"
#include "manager/clients/api/vips/changes/vip_options.h"
#include "manager/clients/documents/vip_json.h"
#include "manager/clients/documents/vip_network.h"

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

static int replace_probe(json_t *endpoint, json_t *probe, json_t *warnings, struct error *err)
{
	char subject[2 * NAME_BYTES];
	struct json_reader r;
	struct probe read = {};
	const char *name = json_get_text(endpoint, "name");
	json_auto_t *before = json_incref(json_object_get(endpoint, "probe"));
	json_object_set(endpoint, "probe", probe);
	if (json_object_size(probe) == 1 && strcmp(json_get_text(probe, "type"), "none") == 0)
		return 0;
	keep_fields(before, probe);
	json_reader_init(&r, probe, "probe.", err);
	fields_json_read(&r, &probe_record, &read);
	json_auto_t *after = vip_json_make_probe(&read);
	text_format(subject, sizeof subject, "the probe of endpoint %s", name);
	body_warn_of_omissions(subject, before, after, probe, warnings);
	if (json_object_del(endpoint, "eject_after") == 0)
		json_array_append_new(warnings, json_sprintf("endpoint %s: the probe replaces its eject_after", name));
	return json_reader_finish(&r);
}

static int set_probes(struct api_call *call, const json_t *args, const json_t *endpoints, json_t *warnings)
{
	struct found_vip found;
	json_auto_t *servers = json_object();
	json_auto_t *drafts = json_deep_copy(endpoints);
	TRY(vip_find(call, json_get_text(args, "vip"), WITH_DIPS | WITH_NETWORK, &found));
	for (uint32_t i = 0; i < found.config->n_endpoints; i++)
		add_servers(&call->state, vip_network_lookup(&call->state, found.config), &found.config->endpoints[i], servers);
	int code = probe_text_parse(json_get_text(args, "probe"), true, servers, drafts, &call->err);
	for (size_t i = 0; code == 0 && i < json_array_size(endpoints); i++)
		code = replace_probe(json_array_get(endpoints, i), json_object_get(json_array_get(drafts, i), "probe"),
		                     warnings, &call->err);
	return code == 0 ? 0 : api_bad_request(call);
}

// Appends the endpoints that the arguments change to `chosen`.
static int choose_endpoints(const json_t *args, const json_t *endpoints, json_t *chosen, struct error *err)
{
	char names[ERROR_TEXT_BYTES] = "";
	const char *option = json_given(args, "probe") != nullptr ? "probe" : vip_options_find(args, true);
	for (size_t i = 0; i < json_array_size(endpoints); i++) {
		json_t *e = json_array_get(endpoints, i);
		prose_append(names, sizeof names, "%s%s", i > 0 ? ", " : "", json_get_text(e, "name"));
		if (vip_options_choose(args, e))
			json_array_append(chosen, e);
	}
	if (option == nullptr || json_array_size(chosen) > 0)
		return 0;
	if (json_array_size(endpoints) == 0)
		return error_set(err, ERR_INVALID, "%s: the VIP has no endpoint to change", option);
	return error_set(err, ERR_INVALID, "endpoint: the VIP has no endpoint \"%.63s\"; it has %s",
	                 json_get_text(args, "endpoint"), names);
}

static int apply_options(struct api_call *call, const json_t *args, json_t *document, json_t *warnings)
{
	struct vip_config *vip = nullptr;
	json_auto_t *chosen = json_array();
	const bool has_probe = json_given(args, "probe") != nullptr;
	TRY(choose_endpoints(args, json_object_get(document, "endpoints"), chosen, &call->err));
	if (has_probe)
		TRY(set_probes(call, args, chosen, warnings));
	if (vip_options_apply(args, document, &call->err) == 0 && vip_json_read(document, "", &vip, &call->err) == 0) {
		vip_config_destroy(vip);
		return 0;
	}
	if (has_probe && json_array_size(chosen) > 1 && strncmp(call->err.field, "endpoints", strlen("endpoints")) == 0)
		error_advise(&call->err, ERR_INVALID, ERROR_OPTION_ENDPOINT, "%s; --endpoint chooses one endpoint",
		             call->err.text);
	return api_bad_request(call);
}

int vip_patch_run(struct api_call *call, json_t *args, json_t **ret_result)
{
	char endpoint[NAME_BYTES];
	const bool has_probe = json_given(args, "probe") != nullptr;
	// A null is refused, because a script with an unset variable does not mean all endpoints.
	const bool has_endpoint = json_object_get(args, "endpoint") != nullptr;
	if (has_endpoint && edit_read_name(args, "endpoint", endpoint, &call->err) != 0)
		return api_bad_request(call);
	if (has_endpoint && !has_probe && vip_options_find(args, true) == nullptr)
		return api_refuse(call, "endpoint: chooses the endpoint for a probe, but no probe is given");
	if (!has_probe && vip_options_find(args, false) == nullptr)
		return api_refuse(call, "probe: is missing; give it, or another field to change, such as `serve`");
	TRY(holder_fields_check(call, args));
	call->documents = &vip_documents;
	return documents_edit(call, args, apply_options, ret_result);
}
