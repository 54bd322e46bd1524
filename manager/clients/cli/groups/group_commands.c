// anantactl group ...: security groups.
#include <inttypes.h>
#include <string.h>

#include "manager/clients/cli/shell/change_report.h"
#include "manager/clients/cli/vips/changes/apply_commands.h"
#include "manager/clients/cli/shell/binding.h"
#include "manager/clients/cli/shell/document_edits.h"
#include "manager/clients/cli/shell/table.h"
#include "manager/clients/cli/shell/shared_rows.h"
#include "manager/clients/documents/group_json.h"

static void print_rules(const struct security_group *g)
{
	char text[RULE_TEXT_BYTES];
	printf("group    %s/%s\n", g->tenant, g->name);
	for (uint32_t i = 0; i < g->n_rules; i++)
		printf("%-8s %s\n", i == 0 ? "allows" : "", group_rule_format(&g->rules[i], text));
	if (g->n_rules == 0)
		puts("allows   nothing");
}

static void print_group(const json_t *document)
{
	struct security_group *g = nullptr;
	struct error err = {};
	const json_t *status = json_object_get(document, "status");
	if (group_json_read((json_t *)document, "", &g, &err) == 0)
		print_rules(g);
	else
		cli_complain("warning: only `-o json` can show the rules: %s", err.text);
	security_group_destroy(g);
	if (status == nullptr)
		return;
	printf("refused  %" PRIu64 " packets in, %" PRIu64 " out\n\n", json_get_number(status, "refused_in"),
	       json_get_number(status, "refused_out"));
	table_print_rows("@DIP VM HOST", json_incref(json_object_get(status, "members")));
}

// clang-format off
#define OPERAND_GROUP OPERAND("TENANT/NAME", VALUE_GROUP, .argument = "name")
#define OPTION_IF_GROUP_VERSION \
	OPTION("--if-version", "N", VALUE_NUMBER, "refuse unless the security group is at this version")

const struct command group_commands[] = {
	{ "group", "apply", CHANGES, TOPIC_VMS, "create or replace security groups from documents",
	  "group apply -f groups.json", .run = apply_groups,
	  OPTIONS(OPTION_FILE, OPTION_WAIT, OPTION_IF_CLUSTER_VERSION, OPTION_DRY_RUN) },
	{ "group", "plan", PLANS, TOPIC_VMS, "show which rules `group apply` would add and remove",
	  "group plan -f groups.json", .run = apply_groups, OPTIONS(OPTION_FILE) },
	{ "group", "set", CHANGES, TOPIC_VMS, "add, remove or change single rules of a security group, and keep the rest",
	  "group set shop/db 'rules+={direction: in, protocol: tcp, ports: 22}'", .operation = "group.assign",
	  .run = edits_set, OPERANDS(OPERAND_GROUP, OPERAND_ASSIGNMENTS),
	  OPTIONS(OPTION_WAIT, OPTION_IF_GROUP_VERSION, OPTION_YES_TO_PLAN, OPTION_DRY_RUN) },
	{ "group", "edit", CHANGES, TOPIC_VMS, "edit a security group in $EDITOR, and see the plan before it is applied",
	  "group edit shop/db", .operation = "group.put", .run = edits_open_editor, OPERANDS(OPERAND_GROUP),
	  OPTIONS(OPTION_WAIT, OPTION_YES_TO_PLAN, OPTION_DRY_RUN) },
	{ "group", "list", READS, TOPIC_VMS, "list the security groups, with their members and refusals", "group list",
	  .operation = "group.list", .columns = "TENANT GROUP <RULES <MEMBERS <REFUSED-IN <REFUSED-OUT",
	  OPTIONS(OPTION("--tenant", "NAME", VALUE_TEXT, "only this tenant's security groups")) },
	{ "group", "show", READS, TOPIC_VMS, "show a security group's rules and members. With -o json, print its document",
	  "group show shop/db", .operation = "group.show", .run = edits_show, .print = print_group, OPERANDS(OPERAND_GROUP),
	  OPTIONS(OPTION_VERSION) },
	{ "group", "history", READS, TOPIC_VMS, "list a security group's versions and what each has changed",
	  "group history shop/db", .operation = "group.versions", .run = edits_show_history, OPERANDS(OPERAND_GROUP) },
	{ "group", "rollback", CHANGES, TOPIC_VMS, "restore an earlier version of a security group",
	  "group rollback shop/db --to 12", .operation = "group.rollback", OPERANDS(OPERAND_GROUP),
	  OPTIONS(OPTION_WAIT, OPTION_TO_VERSION, OPTION_IF_GROUP_VERSION, OPTION_DRY_RUN) },
	{ "group", "delete", CHANGES, TOPIC_VMS, "delete a security group that has no members", "group delete shop/db",
	  .operation = "group.delete", OPERANDS(OPERAND_GROUP),
	  OPTIONS(OPTION_WAIT, OPTION_IF_GROUP_VERSION, OPTION_DRY_RUN) },
	{ 0 },
};
// clang-format on
