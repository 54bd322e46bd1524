// anantactl apply, anantactl export, anantactl vip plan: the configuration as documents.
#include <string.h>
#include <time.h>

#include "common/base/memory.h"
#include "manager/cli/commands/apply_commands.h"
#include "manager/cli/commands/schema_raise.h"
#include "manager/cli/commands/version_commands.h"
#include "manager/api/plan/blocked_endpoints.h"
#include "manager/cli/commands/vip_choice.h"
#include "manager/documents/config_fetch.h"
#include "manager/documents/document.h"
#include "manager/documents/document_dir.h"
#include "manager/documents/named_vips.h"
#include "manager/api/plan/plan.h"
#include "manager/documents/settings_edit.h"
#include "manager/api/plan/unannounced.h"
#include "manager/cli/shell/ack_wait.h"
#include "manager/client/transaction.h"

#define ATTEMPTS_MAX 5 // when others change the configuration at the same time

struct apply {
	struct cli *cli;
	struct config_set set;
	struct config_scope scope;
	struct vip_choice choice;
	bool is_plan;
	bool takes_over;
	bool takes_groups_only;
	uint64_t if_version; // 0: not given
	struct store state; // as much as the documents concern
	struct config_diff diff;
	json_t *warnings; // about the changes
	struct schema_step schema; // that the changes want
};

static enum status complain(const struct error *err)
{
	cli_complain("%s", err->text);
	return STATUS_USAGE;
}

// ---- plan ----

static json_t *make_plan(struct apply *a, const struct store *after)
{
	struct node_list hosts = { 0 };
	struct error err = { 0 };
	bool has_hosts = client_get_hosts_of(a->cli->client, &a->state, &hosts, &err) == 0;
	schema_ask_for_nodes(a->cli, &a->state);
	json_t *plan = plan_make(&a->state, after, &a->diff.changes, a->diff.n_unchanged, has_hosts ? &hosts : NULL);
	node_list_fini(&hosts);
	unannounced_warn_in_plan(a->cli->client, &a->state, &a->diff.changes, plan);
	return plan;
}

static enum status show_plan(struct apply *a, bool *ret_has_change)
{
	struct store after = { 0 };
	struct error err = a->schema.refusal;
	uint64_t now_ms = (uint64_t)time(NULL) * 1000;
	if (a->schema.to != 0)
		a->state.schema = a->schema.to;
	const struct state_command command = { .time_ms = now_ms, .terms.takes_over = a->takes_over };
	if (err.code != 0 || plan_apply_as(&a->state, &a->diff.changes, command, &after, &err) != 0 ||
	    named_vips_check_room(&a->state, &a->diff.changes, now_ms, &err) != 0) {
		store_fini(&after);
		(void)error_prefix(&err, "this would be refused: ");
		return cli_report(&err);
	}
	json_t *plan = make_plan(a, &after);
	store_fini(&after);
	if (plan == NULL) {
		cli_complain("memory is short");
		return STATUS_UNREACHABLE;
	}
	if (a->schema.to != 0)
		json_object_set_new(plan, "schema",
		                    json_pack("{s:i, s:i}", "from", (int)a->schema.from, "to", (int)a->schema.to));
	*ret_has_change = plan_has_change(plan);
	blocked_endpoints_add_of_set(a->cli->client, &a->set, &a->diff.changes, plan);
	if (a->cli->options->is_json) {
		cli_print_json(plan);
	} else {
		plan_print(plan);
		json_decref(plan);
	}
	return STATUS_DONE;
}

// ---- apply ----

static const char *kind_of(const struct apply *a, const struct change *c)
{
	if (c->is_delete)
		return "deleted";
	const bool is_new =
		store_lookup_vip(&a->state, &c->key.addr) == NULL && store_lookup_group(&a->state, &c->key.addr) == NULL;
	return is_new ? "created" : "changed";
}

static const char *name_group(const struct apply *a, const struct change *c, char buf[GROUP_TEXT_BYTES])
{
	return security_group_format(c->is_delete ? store_lookup_group(&a->state, &c->key.addr) : c->group, buf);
}

static void print_settings(const struct cluster_settings *from, const struct cluster_settings *to)
{
	json_t *diff = settings_edit_diff(from, to);
	puts("settings changed");
	settings_edit_print(diff);
	json_decref(diff);
}

static void print_changes(const struct apply *a, uint64_t version)
{
	char text[GROUP_TEXT_BYTES];
	for (uint32_t i = 0; i < a->diff.changes.n; i++) {
		const struct change *c = &a->diff.changes.items[i];
		if (c->key.kind == OBJECT_SETTINGS)
			print_settings(&a->state.settings, &c->settings);
		else if (c->key.kind == OBJECT_GROUP)
			printf("group %s %s\n", name_group(a, c, text), kind_of(a, c));
		else if (!c->is_delete && c->vip->name[0] != '\0')
			printf("vip %s %s (%s)\n", ip_addr_format(&c->key.addr, text), kind_of(a, c), c->vip->name);
		else
			printf("vip %s %s\n", ip_addr_format(&c->key.addr, text), kind_of(a, c));
	}
	printf("%s: %u changed, %u unchanged (version %llu)\n", a->diff.changes.n > 0 ? "applied" : "unchanged",
	       a->diff.changes.n, a->diff.n_unchanged, (unsigned long long)version);
}

static void add_names(const struct config_set *set, json_t *result)
{
	json_t *names = json_array();
	for (uint32_t i = 0; i < set->n_vips; i++) {
		const struct vip_config *vip = set->vips[i].config;
		if (vip->name[0] != '\0')
			json_array_append_new(names, json_pack("{s:s, s:s, s:o?}", "name", vip->name, "tenant", vip->tenant, "vip",
			                                       vip_is_unplaced(vip) ? NULL : json_from_addr(&vip->vip)));
	}
	if (json_array_size(names) > 0)
		json_object_set(result, "names", names);
	json_decref(names);
}

static json_t *make_result(const struct apply *a, uint64_t version)
{
	json_t *document = json_pack("{s:s, s:I, s:[], s:[], s:[], s:i, s:b}", "result",
	                             a->diff.changes.n > 0 ? "applied" : "unchanged", "version", (json_int_t)version,
	                             "created", "changed", "deleted", "unchanged", (int)a->diff.n_unchanged, "settings", 0);
	char name[GROUP_TEXT_BYTES];
	add_names(&a->set, document);
	if (a->set.has_groups)
		json_object_set_new(document, "groups", json_object());
	for (uint32_t i = 0; i < a->diff.changes.n; i++) {
		const struct change *c = &a->diff.changes.items[i];
		if (c->key.kind == OBJECT_SETTINGS)
			json_object_set_new(document, "settings", json_true());
		else if (c->key.kind == OBJECT_GROUP)
			json_object_set_new(json_object_get(document, "groups"), name_group(a, c, name),
			                    json_string(kind_of(a, c)));
		else
			json_array_append_new(json_object_get(document, kind_of(a, c)), json_from_addr(&c->key.addr));
	}
	return document;
}

enum status report_unknown_address(struct error *err)
{
	error_prefix(err, "the change is made, but its addresses could not be read back: ");
	return cli_report(err);
}

static enum status report(struct apply *a, uint64_t version, const json_t *warnings)
{
	struct error err = { 0 };
	if (named_vips_resolve(a->cli->client, &a->set, &a->diff.changes, &err) != 0)
		return report_unknown_address(&err);
	json_t *document = a->cli->options->is_json ? make_result(a, version) : NULL;
	if (document == NULL) {
		print_changes(a, version);
		print_warnings(warnings);
	} else {
		json_object_set_new(document, "warnings", warnings != NULL ? json_deep_copy(warnings) : json_array());
	}
	blocked_endpoints_add_of_set(a->cli->client, &a->set, &a->diff.changes, document);
	vip_choice_report(&a->set, document);
	enum status status = ack_wait(a->cli, version, document);
	if (document != NULL)
		cli_print_json(document);
	return status;
}

// A VIP or group is not deleted for lack of a document while a file that was not read may be that document.
static int check_deletions(const struct apply *a, struct error *err)
{
	char text[GROUP_TEXT_BYTES];
	const struct change *c = NULL;
	for (uint32_t i = 0; c == NULL && i < a->diff.changes.n; i++)
		c = a->diff.changes.items[i].is_delete ? &a->diff.changes.items[i] : NULL;
	for (size_t i = 0; c != NULL && i < json_array_size(a->set.ignored); i++) {
		const char *path = json_string_value(json_array_get(a->set.ignored, i));
		const bool is_group = c->key.kind == OBJECT_GROUP;
		if (document_dir_may_hold_document(path))
			return error_set(
				err, ERR_INVALID,
				"--prune would delete %s %s, and %.200s may hold its document; rename or move that, or name "
				"each document by -f",
				is_group ? "group" : "vip", is_group ? name_group(a, c, text) : ip_addr_format(&c->key.addr, text),
				path);
	}
	return 0;
}

static int fetch_documents(struct apply *a, struct error *err)
{
	const int code = named_vips_resolve(a->cli->client, &a->set, NULL, err);
	return code != 0 ? code : config_fetch_documents(a->cli->client, &a->set, &a->scope, &a->state, err);
}

static int make_diff(struct apply *a, struct error *err)
{
	config_diff_fini(&a->diff);
	return config_diff_make(&a->state, &a->set, &a->scope, &a->diff, err);
}

static int fetch_context(struct apply *a, struct error *err)
{
	struct client *client = a->cli->client;
	if (a->is_plan && config_fetch_needs_all(client, &a->diff.changes, &a->state)) {
		store_fini(&a->state);
		return client_get_state(client, &a->state, err) != 0 ? (int)err->code : make_diff(a, err);
	}
	const int code = config_fetch_effects(client, &a->diff.changes, &a->state, err);
	return code != 0 || !a->is_plan ? code : config_fetch_conflicts(client, &a->diff.changes, &a->state, err);
}

static enum status compare(struct apply *a)
{
	struct error err = { 0 };
	int code = make_diff(a, &err);
	if (code == 0)
		code = fetch_context(a, &err);
	if (code == 0)
		code = config_fetch_pools(a->cli->client, &a->diff.changes, &a->state, &err);
	if (code == 0)
		code = check_deletions(a, &err);
	if (code == 0 && a->set.has_settings)
		code = unannounced_check_settings(a->cli->client, &a->state.settings, &a->set.settings, &err);
	if (code != 0)
		return code == ERR_INVALID ? complain(&err) : cli_report(&err);
	return schema_step_for(a->cli, &a->diff.changes, &a->schema);
}

// What was compared with is what is changed, or nothing is.
static int submit(struct apply *a, uint64_t *ret_version, struct error *err)
{
	bool is_unchanged;
	uint64_t since = a->state.version;
	if (a->if_version != 0 && a->if_version < since)
		since = a->if_version;
	struct command_terms terms = { .schema = a->schema.to, .since_version = since };
	if (a->choice.expects.n > 0)
		terms = (struct command_terms){ .schema = a->schema.to,
			                            .since_version = a->if_version,
			                            .expects = a->choice.expects };
	terms.takes_over = a->takes_over;
	return transaction_submit(a->cli->client, &a->diff.changes, &terms, ret_version, &is_unchanged, err);
}

// In a busy cluster somebody always changes a VIP meanwhile. All documents together, changed or not, are right at any version.
static int submit_documents(struct apply *a, uint64_t *ret_version, struct error *err)
{
	struct store empty;
	struct config_diff all = { 0 };
	bool is_unchanged;
	store_init(&empty);
	int code = config_diff_make(&empty, &a->set, &a->scope, &all, err);
	if (code == 0)
		code = transaction_submit(a->cli->client, &all.changes,
		                          &(struct command_terms){ .schema = a->schema.to, .takes_over = a->takes_over },
		                          ret_version, &is_unchanged, err);
	config_diff_fini(&all);
	return code;
}

// Others may have changed something since the state was read: then all is compared again.
static bool has_changed_meanwhile(struct apply *a)
{
	const uint64_t version = a->state.version;
	struct error err = { 0 };
	return a->if_version == 0 && fetch_documents(a, &err) == 0 && a->state.version != version;
}

static void find_warnings(void *user)
{
	struct apply *a = user;
	json_decref(a->warnings);
	a->warnings = plan_warnings(&a->state, &a->diff.changes, a->schema.to, (uint64_t)time(NULL) * 1000);
}

static enum status submit_all(struct apply *a)
{
	for (uint32_t attempt = 1;; attempt++) {
		struct error err = { 0 };
		uint64_t version = 0;
		schema_ask_for_nodes(a->cli, &a->state);
		client_work(a->cli->client, find_warnings, a);
		const bool is_last_resort =
			attempt == ATTEMPTS_MAX && a->choice.expects.n == 0 && !a->scope.prunes && !a->set.has_settings;
		int code = (is_last_resort ? submit_documents : submit)(a, &version, &err);
		if (code == 0) {
			schema_step_report(&a->schema);
			unannounced_warn(a->cli->client, &a->state, &a->diff.changes, a->warnings);
			return report(a, version, a->warnings);
		}
		bool may_be_late = code == ERR_CONFLICT || code == ERR_NOT_FOUND;
		if (vip_choice_skip(&a->choice, &a->set, &err))
			attempt--;
		else if (attempt == ATTEMPTS_MAX || !may_be_late || !has_changed_meanwhile(a))
			return cli_report(&err);
		const enum status status = compare(a);
		if (status != STATUS_DONE)
			return status;
	}
}

enum status read_scope(const struct cli *cli, struct config_scope *scope)
{
	const struct options *o = cli->options;
	const char *owner = options_get(o, OPTION_OWNER);
	struct error err = { 0 };
	*scope = (struct config_scope){ .tenant = options_get(o, OPTION_TENANT),
		                            .prunes = options_has(o, OPTION_PRUNE),
		                            .owner = owner };
	if (scope->tenant != NULL && !text_is_name(scope->tenant))
		cli_complain("--tenant: a name is 1 to 63 of A-Z a-z 0-9 . _ -");
	else if (owner != NULL && (!label_is_word(owner) || strlen(owner) >= NAME_BYTES))
		cli_complain("--owner: " LABEL_WORD_RULE " (at most 63)");
	else if (options_has(o, OPTION_SELECTOR) &&
	         selector_parse(options_get(o, OPTION_SELECTOR), &scope->selector, &err) != 0)
		cli_complain("--selector: %s", err.text);
	else
		return STATUS_DONE;
	return STATUS_USAGE;
}

static enum status read_terms(struct apply *a)
{
	const struct options *o = a->cli->options;
	struct error err = { 0 };
	if (read_scope(a->cli, &a->scope) != STATUS_DONE)
		return STATUS_USAGE;
	a->takes_over = options_has(o, OPTION_TAKE_OVER);
	for (uint32_t i = 0; a->scope.owner != NULL && i < a->set.n_vips; i++)
		if (a->set.vips[i].config->owner[0] == '\0')
			(void)text_copy(a->set.vips[i].config->owner, NAME_BYTES, a->scope.owner);
	if (options_has(o, OPTION_IF_VERSION) && options_get_u64(o, OPTION_IF_VERSION, &a->if_version, &err) != 0)
		return complain(&err);
	return STATUS_DONE;
}

static void warn_of_ignored(const char *path)
{
	cli_complain("warning: %s is ignored: %s", path,
	             document_has_suffix(path) ? "it is not a document of a VIP, a group or the settings"
	                                       : "of a directory only *.json, *.yaml and *.yml are read");
}

void warn_of_documents(const struct config_set *set)
{
	for (size_t i = 0; i < json_array_size(set->ignored); i++)
		warn_of_ignored(json_string_value(json_array_get(set->ignored, i)));
	for (size_t i = 0; i < json_array_size(set->warnings); i++)
		cli_complain("warning: %s", json_string_value(json_array_get(set->warnings, i)));
}

enum status read_documents(const struct cli *cli, struct config_set *ret_set)
{
	const struct options *o = cli->options;
	struct error err = { 0 };
	*ret_set = (struct config_set){ 0 };
	if (config_files_read(o->files, o->n_files, ret_set, &err) != 0)
		return complain(&err);
	warn_of_documents(ret_set);
	if (!options_has(o, OPTION_PRUNE))
		return STATUS_DONE;
	if (ret_set->is_incomplete)
		cli_complain("--prune would delete what an interrupted export did not write; export again");
	else if (ret_set->has_null_vips && ret_set->n_vips == 0)
		cli_complain("\"vips\" is null, so --prune would delete every VIP; if that is intended, write \"vips\": []");
	else
		return STATUS_DONE;
	config_set_fini(ret_set);
	return STATUS_USAGE;
}

static enum status begin(struct apply *a)
{
	struct error err = { 0 };
	enum status status = read_terms(a);
	if (status != STATUS_DONE)
		return status;
	if (a->takes_groups_only && (a->set.n_vips > 0 || a->set.has_settings)) {
		cli_complain("the documents hold VIPs or settings; `anantactl apply` takes those together with groups");
		return STATUS_USAGE;
	}
	status = cli_connect(a->cli);
	if (status == STATUS_DONE)
		status = vip_choice_begin(&a->choice, a->cli, &a->set);
	if (status == STATUS_DONE && fetch_documents(a, &err) != 0)
		status = cli_report(&err);
	return status != STATUS_DONE ? status : compare(a);
}

static void end(struct apply *a)
{
	config_set_fini(&a->set);
	vip_choice_fini(&a->choice);
	store_fini(&a->state);
	config_diff_fini(&a->diff);
	json_decref(a->warnings);
}

static enum status run_set(struct cli *cli, const struct config_set *set, bool is_plan, bool takes_groups_only)
{
	struct apply a = { .cli = cli, .set = *set, .is_plan = is_plan, .takes_groups_only = takes_groups_only };
	bool has_change = false;
	store_init(&a.state);
	enum status status = begin(&a);
	if (status == STATUS_DONE && is_plan)
		status = show_plan(&a, &has_change);
	else if (status == STATUS_DONE)
		status = submit_all(&a);
	end(&a);
	return status == STATUS_DONE && has_change ? STATUS_CHANGES : status;
}

enum status apply_set(struct cli *cli, const struct config_set *set)
{
	return run_set(cli, set, false, false);
}

enum status plan_set(struct cli *cli, const struct config_set *set)
{
	return run_set(cli, set, true, false);
}

static enum status run(struct cli *cli, bool is_plan, bool takes_groups_only)
{
	struct config_set set;
	const enum status status = read_documents(cli, &set);
	return status != STATUS_DONE ? status : run_set(cli, &set, is_plan, takes_groups_only);
}

static enum status apply_all(struct cli *cli, const char *operand)
{
	return run(cli, options_has(cli->options, OPTION_DRY_RUN), false);
}

enum status plan_vip(struct cli *cli, const char *operand)
{
	return run(cli, true, false);
}

enum status apply_groups(struct cli *cli, const char *operand)
{
	return run(cli, false, true);
}

enum status plan_groups(struct cli *cli, const char *operand)
{
	return run(cli, true, true);
}

// ---- export ----

static int warn_of_entry(const struct document_dir_entry *entry, const void *user, struct error *err)
{
	if (!entry->is_read)
		warn_of_ignored(entry->path);
	return 0;
}

static enum status export_all(struct cli *cli, const char *operand)
{
	const struct store *state;
	struct error err = { 0 };
	uint32_t n_files = 0;
	const char *tenant = options_get(cli->options, OPTION_TENANT);
	enum status status = cli_get_state(cli, &state);
	if (status != STATUS_DONE)
		return status;
	if (operand == NULL || strcmp(operand, "-") == 0) {
		cli_print_json(config_set_make(state, tenant));
	} else if (config_files_write(state, tenant, operand, &n_files, &err) != 0 ||
	           document_dir_visit(operand, warn_of_entry, NULL, &err) != 0) {
		status = complain(&err);
	} else if (cli->options->is_json) {
		cli_print_json(json_pack("{s:s, s:i, s:I}", "directory", cli_shown(operand), "files", (int)n_files, "version",
		                         (json_int_t)state->version));
	} else {
		printf("%u files written to %s (version %llu)\n", n_files, cli_shown(operand),
		       (unsigned long long)state->version);
	}
	return status;
}

const struct command apply_commands[] = {
	{ "apply", NULL, NULL, OPTION_FILE,
	  OPTION_PRUNE | OPTION_TENANT | OPTION_OWNER | OPTION_SELECTOR | OPTION_TAKE_OVER | OPTION_IF_VERSION |
	      OPTION_DRY_RUN | OPTION_WAIT,
	  "apply VIPs, groups and settings from documents, in one atomic change", "apply -f vips/ --prune --dry-run",
	  apply_all },
	{ 0 },
};

const struct command export_commands[] = {
	{ "export", NULL, "[DIR]", 0, OPTION_TENANT,
	  "write all VIPs, groups and settings as files for `apply`. Without DIR, or with \"-\", print one document",
	  "export vips/", export_all },
	{ 0 },
};
