#include "manager/cli/commands/schema_raise.h"

#include "manager/api/plan/submit.h"
#include "manager/cli/shell/change_report.h"

static enum status submit(struct cli *cli, struct submission *s)
{
	const enum status status = cli_connect(cli);
	const struct client_config managers = cli_managers(cli);
	struct api_call call = { .client = cli->client, .managers = &managers };
	return status != STATUS_DONE || api_submit(&call, NULL, s) == 0 ? status : cli_report(&call.err);
}

enum status schema_raise(struct cli *cli, uint32_t *schema, bool *ret_is_raised)
{
	struct submission s = { 0 };
	struct error err = { 0 };
	const enum status status = cli_read_managers(cli);
	if (status != STATUS_DONE)
		return status;
	const struct client_config managers = cli_managers(cli);
	if (schema_step_up_to(&managers, *schema, &s.schema, &err) != 0)
		return cli_report(&err);
	*ret_is_raised = s.schema.to != 0;
	if (s.schema.from < *schema)
		*schema = *ret_is_raised ? s.schema.to : s.schema.from;
	return *ret_is_raised ? submit(cli, &s) : STATUS_DONE;
}

enum status schema_submit(struct cli *cli, const struct change_list *changes, uint64_t *ret_version,
                          bool *ret_is_unchanged)
{
	struct submission s = { .changes = *changes };
	const enum status status = submit(cli, &s);
	*ret_version = s.version;
	*ret_is_unchanged = s.is_unchanged;
	if (status == STATUS_DONE)
		print_schema_raised(s.schema.to);
	return status;
}
