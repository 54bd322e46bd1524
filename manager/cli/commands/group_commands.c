// anantactl group ...: security groups.
#include <inttypes.h>
#include <string.h>

#include "manager/cli/changes/change_report.h"
#include "manager/cli/commands/apply_commands.h"
#include "manager/cli/shell/table.h"
#include "manager/documents/group_json.h"

// The arguments that name the group, with --to and --version. NULL: it has complained.
static json_t *read_group(const struct cli *cli, const char *operand)
{
	struct ip_addr id;
	struct error err = { 0 };
	if (group_json_parse_name(operand, &id, &err) != 0) {
		cli_complain("%s", err.text);
		return NULL;
	}
	const size_t n = strcspn(operand, "/");
	json_t *args = json_pack("{s:s%, s:s}", "tenant", operand, n, "name", operand + n + 1);
	if (cli_put_number(cli, OPTION_TO, "to", args) != STATUS_DONE ||
	    cli_put_number(cli, OPTION_VERSION, "version", args) != STATUS_DONE)
		return NULL;
	return args;
}

static void print_groups(const json_t *groups)
{
	table_print_rows("TENANT GROUP <RULES <MEMBERS <REFUSED-IN <REFUSED-OUT", json_incref((json_t *)groups));
}

static enum status list_groups(struct cli *cli, const char *operand)
{
	return cli_show(cli, "group.list", json_pack("{s:o}", "tenant", cli_word(options_get(cli->options, OPTION_TENANT))),
	                print_groups);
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

static void print_group(const json_t *document)
{
	struct security_group *g = NULL;
	struct error err = { 0 };
	const json_t *status = json_object_get(document, "status");
	if (group_json_read((json_t *)document, "", &g, &err) == 0)
		print_rules(g);
	else
		cli_complain("warning: only `-o json` can show the rules: %s", err.text);
	security_group_destroy(g);
	if (status == NULL)
		return;
	printf("refused  %" PRIu64 " packets in, %" PRIu64 " out\n\n", json_get_number(status, "refused_in"),
	       json_get_number(status, "refused_out"));
	table_print_rows("DIP VM HOST", json_incref(json_object_get(status, "members")));
}

static enum status show_group(struct cli *cli, const char *operand)
{
	json_t *args = read_group(cli, operand);
	const char *operation = options_has(cli->options, OPTION_VERSION) ? "group.version" : "group.show";
	return args != NULL ? cli_show(cli, operation, args, print_group) : STATUS_USAGE;
}

static enum status show_history(struct cli *cli, const char *operand)
{
	json_t *args = read_group(cli, operand);
	return args != NULL ? cli_show_versions(cli, "group.versions", args) : STATUS_USAGE;
}

static enum status roll_back(struct cli *cli, const char *operand)
{
	json_t *args = read_group(cli, operand);
	return args != NULL ? cli_change(cli, "group.rollback", args, "group") : STATUS_USAGE;
}

static enum status delete_group(struct cli *cli, const char *operand)
{
	json_t *args = read_group(cli, operand);
	return args != NULL ? cli_change(cli, "group.delete", args, "group") : STATUS_USAGE;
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
