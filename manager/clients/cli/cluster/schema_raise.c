#include "manager/clients/cli/cluster/schema_raise.h"

#include "common/base/scope.h"
#include "manager/clients/api/plan/submit.h"
#include "manager/clients/cli/shell/change_report.h"

static int send_submission(struct cli *cli, struct submission *s, struct error *err)
{
	const struct client_config managers = cli_managers(cli);
	struct api_call call = { .client = cli->client, .managers = &managers };
	return api_submit(&call, nullptr, s) == 0 ? 0 : error_copy(err, &call.err);
}

int schema_take_step(struct cli *cli, const struct schema_step *step, struct error *err)
{
	struct submission s = { .schema = *step, .terms.is_dry_run = cli->is_plan };
	return step->to != 0 ? send_submission(cli, &s, err) : 0;
}

int schema_raise(struct cli *cli, uint32_t *schema, bool *ret_is_raised, struct error *err)
{
	struct schema_step step;
	const struct client_config managers = cli_managers(cli);
	TRY(schema_step_up_to(&managers, *schema, &step, err));
	*ret_is_raised = step.to != 0;
	if (step.from < *schema)
		*schema = *ret_is_raised ? step.to : step.from;
	return schema_take_step(cli, &step, err);
}

int schema_send_change(struct cli *cli, struct change *change, struct error *err)
{
	return send_submission(cli, &(struct submission){ .changes = { 1, 1, change } }, err);
}

enum status schema_submit(struct cli *cli, const struct change_list *changes, uint64_t *ret_version,
                          bool *ret_is_unchanged)
{
	struct submission s = { .changes = *changes };
	struct error err = {};
	enum status status = cli_connect(cli);
	if (status == STATUS_DONE && send_submission(cli, &s, &err) != 0)
		status = cli_report(&err);
	*ret_version = s.version;
	*ret_is_unchanged = s.is_unchanged;
	if (status == STATUS_DONE)
		print_schema_raised(s.schema.to);
	return status;
}
