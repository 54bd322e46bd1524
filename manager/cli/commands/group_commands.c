// anantactl group ...: security groups.
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/sorted.h"
#include "manager/cli/commands/apply_commands.h"
#include "manager/cli/commands/version_commands.h"
#include "manager/documents/group_json.h"
#include "manager/api/plan/plan.h"
#include "manager/cli/shell/table.h"

static enum status read_id(const char *operand, struct ip_addr *ret_id)
{
	char tenant[GROUP_TEXT_BYTES];
	char *name = text_copy(tenant, sizeof tenant, operand) ? strchr(tenant, '/') : NULL;
	if (name != NULL)
		*name++ = '\0';
	if (name == NULL || !text_is_name(tenant) || !text_is_name(name)) {
		cli_complain("a group is named by its tenant and its own name, like shop/web");
		return STATUS_USAGE;
	}
	*ret_id = security_group_id(tenant, name);
	return STATUS_DONE;
}

// ---- list and show ----

struct group_view {
	const struct security_group *group;
	json_int_t n_members;
	json_int_t n_refused[RULE_DIRECTIONS]; // by the hosts that answer
};

static struct group_view *find_view(struct group_view *views, const struct store *state, const struct ip_addr *id)
{
	return sorted_lookup(id, views, state->groups.n, sizeof *views, ip_addr_compare_pointed);
}

static void add_up(struct group_view *views, const struct store *state, const struct node_list *hosts)
{
	for (uint32_t i = 0; i < state->groups.n; i++)
		views[i].group = store_group(state, i);
	for (uint32_t i = 0; i < state->policies.n; i++) {
		for (uint32_t k = 0; k < store_policy(state, i)->n_groups; k++) {
			struct group_view *v = find_view(views, state, &store_policy(state, i)->groups[k]);
			if (v != NULL)
				v->n_members++;
		}
	}
	for (uint32_t i = 0; i < hosts->n; i++) {
		for (uint32_t k = 0; k < hosts->items[i].n_groups; k++) {
			const struct group_refusals *r = &hosts->items[i].groups[k];
			struct group_view *v = find_view(views, state, &r->id);
			if (v == NULL)
				continue;
			v->n_refused[RULE_IN] += (json_int_t)r->n_in;
			v->n_refused[RULE_OUT] += (json_int_t)r->n_out;
		}
	}
}

// One for each group of cli->state, by id; for memory_free.
static enum status get_views(struct cli *cli, struct query groups, struct query members, struct group_view **ret_views)
{
	const struct store *state = &cli->state;
	enum status status = cli_query(cli, groups);
	if (status == STATUS_DONE)
		status = cli_query_more(cli, members);
	if (status == STATUS_DONE)
		status = cli_get_hosts_of_dips(cli);
	if (status != STATUS_DONE)
		return status;
	*ret_views = memory_array(state->groups.n, sizeof **ret_views);
	if (*ret_views == NULL) {
		cli_complain("out of memory");
		return STATUS_UNREACHABLE;
	}
	add_up(*ret_views, state, &cli->nodes);
	return STATUS_DONE;
}

static int compare_names(const void *a, const void *b)
{
	const struct security_group *x = ((const struct group_view *)a)->group;
	const struct security_group *y = ((const struct group_view *)b)->group;
	const int order = strcmp(x->tenant, y->tenant);
	return order != 0 ? order : strcmp(x->name, y->name);
}

static enum status list_groups(struct cli *cli, const char *operand)
{
	const char *tenant = options_get(cli->options, OPTION_TENANT);
	struct group_view *views;
	const enum query_selector by = tenant != NULL ? QUERY_TENANT : QUERY_ALL;
	const char *name = tenant != NULL ? tenant : "";
	const enum status status =
		get_views(cli, query_name(OBJECT_GROUP, by, name, 0), query_name(OBJECT_DIP, by, name, WITH_POLICY), &views);
	if (status != STATUS_DONE)
		return status;
	qsort(views, cli->state.groups.n, sizeof *views, compare_names);
	json_t *rows = json_array();
	for (const struct group_view *v = views; v < views + cli->state.groups.n; v++)
		if (tenant == NULL || strcmp(v->group->tenant, tenant) == 0)
			json_array_append_new(rows, json_pack("{s:s, s:s, s:i, s:I, s:I, s:I}", "tenant", v->group->tenant, "group",
			                                      v->group->name, "rules", (int)v->group->n_rules, "members",
			                                      v->n_members, "refused_in", v->n_refused[RULE_IN], "refused_out",
			                                      v->n_refused[RULE_OUT]));
	memory_free(views);
	if (cli->options->is_json)
		cli_print_json(rows);
	else
		table_print_rows("TENANT GROUP <RULES <MEMBERS <REFUSED-IN <REFUSED-OUT", rows);
	return STATUS_DONE;
}

static void print_rules(const struct security_group *g)
{
	char text[RULE_TEXT_BYTES];
	printf("group    %s/%s\n", g->tenant, g->name);
	for (uint32_t i = 0; i < g->n_rules; i++)
		printf("%-8s %s\n", i == 0 ? "allows" : "", group_rule_format(&g->rules[i], text));
	if (g->n_rules == 0)
		puts("allows   nothing");
}

static void print_group(const struct cli *cli, const struct group_view *v)
{
	json_t *members = json_array();
	for (uint32_t i = 0; i < cli->state.policies.n; i++) {
		const struct dip_policy *p = store_policy(&cli->state, i);
		const struct dip_info *dip = store_lookup_address(&cli->state, &p->dip);
		if (dip != NULL && dip_policy_has_group(p, &v->group->id))
			json_array_append_new(members, json_pack("{s:o, s:s, s:s}", "dip", json_from_addr(&p->dip), "vm", dip->vm,
			                                         "host", dip->host));
	}
	if (cli->options->is_json) {
		json_t *document = group_json_make(v->group);
		json_object_set_new(document, "status",
		                    json_pack("{s:o, s:I, s:I}", "members", members, "refused_in", v->n_refused[RULE_IN],
		                              "refused_out", v->n_refused[RULE_OUT]));
		cli_print_json(document);
		return;
	}
	print_rules(v->group);
	printf("refused  %lld packets in, %lld out\n\n", v->n_refused[RULE_IN], v->n_refused[RULE_OUT]);
	table_print_rows("DIP VM HOST", members);
}

// Without a version (0) all of them, else that one with its document.
static enum status get_versions(struct cli *cli, const char *operand, uint64_t version,
                                struct vip_version_list *ret_list)
{
	struct ip_addr id;
	struct error err = { 0 };
	enum status status = read_id(operand, &id);
	if (status == STATUS_DONE)
		status = cli_connect(cli);
	if (status != STATUS_DONE || client_get_versions(cli->client, &id, version, ret_list, &err) == 0)
		return status;
	if (err.code == ERR_NOT_FOUND && version == 0)
		error_set(&err, ERR_NOT_FOUND, "group: %s does not exist, and did not in the last days", operand);
	else if (err.code == ERR_NOT_FOUND)
		error_set(&err, ERR_NOT_FOUND, "group: version %llu is not kept; see `anantactl group history %s`",
		          (unsigned long long)version, operand);
	return cli_report(&err);
}

// The change that makes the group what it was at the version that an option names.
static enum status get_version(struct cli *cli, const char *operand, option_set option, struct change *ret_put)
{
	uint64_t version;
	struct vip_version_list list = { 0 };
	enum status status = read_number_option(cli, option, &version);
	if (status == STATUS_DONE)
		status = get_versions(cli, operand, version, &list);
	if (status != STATUS_DONE)
		return status;
	if (list.n > 0 && list.items[0].group != NULL) {
		*ret_put =
			(struct change){ .key = object_key_of(OBJECT_GROUP, list.items[0].group), .group = list.items[0].group };
		list.items[0].group = NULL;
	} else {
		cli_complain("group: %s did not exist at version %llu", operand, (unsigned long long)version);
		status = STATUS_REFUSED;
	}
	vip_version_list_fini(&list);
	return status;
}

static enum status show_version(struct cli *cli, const char *operand)
{
	struct change put;
	const enum status status = get_version(cli, operand, OPTION_VERSION, &put);
	if (status != STATUS_DONE)
		return status;
	if (cli->options->is_json)
		cli_print_json(group_json_make(put.group));
	else
		print_rules(put.group);
	change_fini(&put);
	return STATUS_DONE;
}

static enum status show_group(struct cli *cli, const char *operand)
{
	struct ip_addr id;
	struct group_view *views;
	if (options_has(cli->options, OPTION_VERSION))
		return show_version(cli, operand);
	enum status status = read_id(operand, &id);
	if (status == STATUS_DONE)
		status = get_views(cli, query_addr(OBJECT_GROUP, QUERY_KEY, &id, 0),
		                   query_addr(OBJECT_DIP, QUERY_GROUP, &id, WITH_POLICY), &views);
	if (status != STATUS_DONE)
		return status;
	const struct group_view *v = find_view(views, &cli->state, &id);
	if (v != NULL) {
		print_group(cli, v);
	} else {
		cli_complain("group: %s does not exist; see `anantactl group list`", operand);
		status = STATUS_REFUSED;
	}
	memory_free(views);
	return status;
}

static enum status show_history(struct cli *cli, const char *operand)
{
	struct vip_version_list list = { 0 };
	const enum status status = get_versions(cli, operand, 0, &list);
	if (status == STATUS_DONE)
		print_versions(cli, &list);
	vip_version_list_fini(&list);
	return status;
}

// ---- changes ----

static enum status submit(struct cli *cli, const char *operand, struct change *c, const char *what,
                          const struct lost_protections *lost)
{
	uint64_t version;
	bool is_unchanged;
	const struct object_key key = c->key;
	const enum status status = cli_submit_change(cli, c, &(struct command_terms){ 0 }, &version, &is_unchanged);
	return status != STATUS_DONE ? status
	                             : report_reviewed(cli, key, operand, is_unchanged ? "unchanged" : what, version,
	                                               lost != NULL ? plan_add_lost(json_array(), lost) : NULL);
}

static enum status roll_back(struct cli *cli, const char *operand)
{
	struct change put;
	struct lost_protections lost;
	enum status status = get_version(cli, operand, OPTION_TO, &put);
	if (status != STATUS_DONE)
		return status;
	status = cli_query(cli, query_addr(OBJECT_GROUP, QUERY_KEY, &put.key.addr, 0));
	if (status != STATUS_DONE) {
		change_fini(&put);
		return status;
	}
	protections_compare_groups(store_lookup_group(&cli->state, &put.key.addr), put.is_delete ? NULL : put.group, &lost);
	return submit(cli, operand, &put, "rolled back", &lost);
}

static enum status delete_group(struct cli *cli, const char *operand)
{
	struct change delete = { .key.kind = OBJECT_GROUP, .is_delete = true };
	const enum status status = read_id(operand, &delete.key.addr);
	return status != STATUS_DONE ? status : submit(cli, operand, &delete, "deleted", NULL);
}

const struct command group_commands[] = {
	{ "group", "apply", NULL, OPTION_FILE, OPTION_IF_VERSION | OPTION_WAIT,
	  "create or replace security groups from documents", "group apply -f groups.json", apply_groups },
	{ "group", "plan", NULL, OPTION_FILE, 0, "show which rules `group apply` would add and remove",
	  "group plan -f groups.json", plan_groups },
	{ "group", "list", NULL, 0, OPTION_TENANT, "list the security groups, with their members and refusals",
	  "group list", list_groups },
	{ "group", "show", "TENANT/NAME", 0, OPTION_VERSION,
	  "show a group's rules and members. With -o json, print its document", "group show shop/db", show_group },
	{ "group", "history", "TENANT/NAME", 0, 0, "list a group's versions", "group history shop/db", show_history },
	{ "group", "rollback", "TENANT/NAME", OPTION_TO, OPTION_WAIT, "restore an earlier version of a group",
	  "group rollback shop/db --to 12", roll_back },
	{ "group", "delete", "TENANT/NAME", 0, OPTION_WAIT, "delete a group that has no members", "group delete shop/db",
	  delete_group },
	{ 0 },
};
