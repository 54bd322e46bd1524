// anantactl vip check: checks documents as far as that is possible without a cluster.
#include <time.h>

#include "common/base/scope.h"
#include "common/model/schema.h"
#include "common/base/prose.h"
#include "manager/clients/cli/vips/changes/apply_commands.h"
#include "manager/clients/documents/config_diff.h"
#include "manager/clients/api/names/document_names.h"
#include "manager/clients/api/plan/plan.h"

// Only the real cluster has pools and blocks.
static void leave_out_pools_and_networks(struct change_list *changes)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < changes->n; i++) {
		struct change c = changes->items[i];
		const bool has_members = c.key.kind == OBJECT_VIP && c.vip->network[0] != '\0';
		if (change_is_unplaced(&c) || has_members || c.key.kind == OBJECT_NETWORK) {
			change_fini(&c);
			continue;
		}
		if (c.key.kind == OBJECT_VIP)
			c.vip->pool[0] = '\0';
		changes->items[n++] = c;
	}
	changes->n = n;
}

// Applies the managers' own rules to the documents, on an empty cluster. Groups are left out, because they may name
// other groups that only the real cluster has.
static int check_together(struct config_set *set, struct error *err)
{
	struct store empty;
	struct store after;
	SCOPED(config_diff_fini) struct config_diff diff = {};
	store_init(&empty);
	empty.schema = SCHEMA_KNOWN;
	store_fini(&set->groups);
	store_init(&set->groups);
	TRY(config_set_check_networks(set, nullptr, err));
	TRY(config_diff_make(&empty, set, &(struct config_scope){}, &diff, err));
	leave_out_pools_and_networks(&diff.changes);
	if (diff.changes.n == 0)
		return 0;
	TRY(plan_apply(&empty, &diff.changes, (uint64_t)time(nullptr) * 1000, &after, err));
	store_fini(&after);
	return 0;
}

static void note_fault(const struct error *err, void *faults)
{
	json_array_append_new(faults, json_string(err->text));
}

struct stand_ins {
	struct config_resolver resolver; // first
	json_t *known;
};

static json_t *replace_names(struct config_resolver *resolver, json_t *document, struct error *err)
{
	json_t *known = ((struct stand_ins *)resolver)->known;
	return document_names_any(document) ? document_names_resolve(nullptr, known, document, err) : json_incref(document);
}

enum status check_documents(struct cli *cli, const char *operand)
{
	const struct options *o = cli->options;
	const char *paths[OPERANDS_MAX + FILES_MAX];
	uint32_t n = 0;
	SCOPED(config_set_fini) struct config_set set = {};
	struct error err = {};
	for (int i = 2; i < o->n_operands; i++)
		paths[n++] = o->operands[i];
	for (uint32_t i = 0; i < o->n_files; i++)
		paths[n++] = o->files[i];
	if (n == 0) {
		cli_complain("vip check: FILE is missing");
		return STATUS_USAGE;
	}
	json_auto_t *faults = json_array();
	json_auto_t *names = json_object();
	config_files_check(paths, n, &(struct stand_ins){ { replace_names }, names }.resolver, &set, note_fault, faults);
	if (json_object_size(names) > 0)
		cli_complain("warning: the documents name VMs, which only `anantactl apply --dry-run` can look up");
	const uint32_t n_groups = set.groups.groups.n;
	if (json_array_size(faults) == 0 && check_together(&set, &err) != 0)
		note_fault(&err, faults);
	warn_of_documents(&set);
	for (uint32_t i = 0; i < set.n_vips; i++)
		if (set.vips[i].lacks_address)
			cli_complain("warning: %s: vip: is missing, so only a tenant can apply it, with an address of its grant",
			             set.files[set.vips[i].file]);
	char networks[NAME_BYTES] = "";
	const uint32_t n_networks = set.networks.networks.n;
	if (n_networks > 0)
		text_format(networks, sizeof networks, ", %u network%s", n_networks, n_networks == 1 ? "" : "s");
	if (set.has_pools)
		prose_append(networks, sizeof networks, ", %u pool%s", set.pools.pools.n, set.pools.pools.n == 1 ? "" : "s");
	const bool is_right = json_array_size(faults) == 0;
	for (size_t i = 0; !o->is_json && i < json_array_size(faults); i++)
		cli_complain("%s", json_string_value(json_array_get(faults, i)));
	if (o->is_json)
		cli_print_json(json_pack("{s:b, s:i, s:i, s:i, s:o*, s:O}", "right", is_right, "files", (int)set.n_files,
		                         "vips", (int)set.n_vips, "groups", (int)n_groups, "networks",
		                         n_networks > 0 ? json_integer(n_networks) : nullptr, "faults", faults));
	else if (is_right)
		printf("no fault in %u file%s: %u VIP%s, %u group%s%s%s\n", set.n_files, set.n_files == 1 ? "" : "s",
		       set.n_vips, set.n_vips == 1 ? "" : "s", n_groups, n_groups == 1 ? "" : "s", networks,
		       set.has_settings ? ", the settings" : "");
	return is_right ? STATUS_DONE : STATUS_USAGE;
}
