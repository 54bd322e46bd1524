#include "manager/clients/api/vips/changes/vip_options.h"

#include <stdcountof.h>
#include <string.h>

#include "common/io/os/scoped.h"
#include "manager/clients/documents/document_edit.h"
#include "manager/clients/documents/document_schema.h"
#include "manager/clients/documents/json_values.h"

static const struct vip_option {
	const char *name; // of the argument, and of its field
	bool is_of_endpoint;
	bool prefers_tcp; // it skips other endpoints, unless none has TCP. Then validation refuses what does not fit
	bool needs_holder; // the word "none" removes it, and so does `serve: all`
} options[] = {
	{ .name = "pool" },
	{ .name = "tenant" },
	{ .name = "labels" },
	{ .name = "announce" },
	{ .name = "when_all_down" },
	{ .name = "serve" },
	{ .name = "prefer", .needs_holder = true },
	{ .name = "sync_group", .needs_holder = true },
	{ .name = "on_failover" },
	{ .name = "failback" },
	{ .name = "after_drain" },
	{ .name = "connection_log" },
	{ .name = "affinity", .is_of_endpoint = true },
	{ .name = "affinity_timeout_s", .is_of_endpoint = true },
	{ .name = "self_source" },
	{ .name = "assign_address" },
	{ .name = "balance", .is_of_endpoint = true, .prefers_tcp = true },
	{ .name = "max_connections", .is_of_endpoint = true, .prefers_tcp = true },
	{ .name = "max_client_connections", .is_of_endpoint = true, .prefers_tcp = true },
	{ .name = "min_backends", .is_of_endpoint = true },
};

const char *vip_options_find(const json_t *args, bool only_of_endpoints)
{
	for (const struct vip_option *o = options; o < options + countof(options); o++)
		if (json_given(args, o->name) != nullptr && (o->is_of_endpoint || !only_of_endpoints))
			return o->name;
	return nullptr;
}

bool vip_options_choose(const json_t *args, const json_t *endpoint)
{
	return json_given(args, "endpoint") == nullptr ||
	       strcmp(json_get_text(args, "endpoint"), json_get_text(endpoint, "name")) == 0;
}

static bool is_tcp(const json_t *endpoint)
{
	return strcmp(json_get_text(endpoint, "protocol"), "tcp") == 0;
}

// Appends the option's assignments. A value is written as JSON, so that no text can mean a removal.
static void add_assignments(const struct vip_option *o, const json_t *args, const json_t *endpoints, json_t *list)
{
	SCOPED_PTR(free) char *value = json_dumps(json_given(args, o->name), JSON_ENCODE_ANY);
	const char *word = value != nullptr ? json_get_text(args, o->name) : json_get_text(args, "serve");
	bool skips_others = false;
	if (o->needs_holder && strcmp(word, value != nullptr ? "none" : "all") == 0)
		json_array_append_new(list, json_sprintf("%s=-", o->name));
	else if (value != nullptr && !o->is_of_endpoint)
		json_array_append_new(list, json_sprintf("%s=%s", o->name, value));
	if (value == nullptr || !o->is_of_endpoint)
		return;
	for (size_t i = 0; o->prefers_tcp && i < json_array_size(endpoints); i++)
		skips_others |= vip_options_choose(args, json_array_get(endpoints, i)) && is_tcp(json_array_get(endpoints, i));
	for (size_t i = 0; i < json_array_size(endpoints); i++) {
		const json_t *e = json_array_get(endpoints, i);
		if (vip_options_choose(args, e) && (is_tcp(e) || !skips_others))
			json_array_append_new(list, json_sprintf("endpoints[%s].%s=%s", json_get_text(e, "name"), o->name, value));
	}
}

int vip_options_apply(const json_t *args, json_t *document, struct error *err)
{
	json_auto_t *assignments = json_array();
	json_auto_t *schema = document_schema_of(OBJECT_VIP);
	struct document_editor editor = { .schema = schema, .record = &vip_record };
	for (const struct vip_option *o = options; o < options + countof(options); o++)
		add_assignments(o, args, json_object_get(document, "endpoints"), assignments);
	for (size_t i = 0; i < json_array_size(assignments); i++)
		TRY(document_edit_apply(&editor, document, json_string_value(json_array_get(assignments, i)), err));
	return 0;
}
