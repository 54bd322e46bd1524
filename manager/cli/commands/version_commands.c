#include "manager/cli/commands/version_commands.h"

#include "manager/api/plan/blocked_endpoints.h"

static enum status report(struct cli *cli, const struct object_key *reviewed, const char *noun, const char *name,
                          const char *what, uint64_t version, json_t *warnings)
{
	json_t *result = json_pack("{s:s, s:s, s:I, s:o*}", noun, name, "result", what, "version", (json_int_t)version,
	                           "warnings", warnings);
	if (reviewed != NULL)
		blocked_endpoints_add(cli->client, *reviewed, result);
	return change_report(cli, noun, result);
}

enum status report_change(struct cli *cli, const char *noun, const char *name, const char *what, uint64_t version,
                          json_t *warnings)
{
	return report(cli, NULL, noun, name, what, version, warnings);
}

enum status report_reviewed(struct cli *cli, struct object_key changed, const char *name, const char *what,
                            uint64_t version, json_t *warnings)
{
	const char *noun = changed.kind == OBJECT_VIP ? "vip" : changed.kind == OBJECT_GROUP ? "group" : "dip";
	return report(cli, &changed, noun, name, what, version, warnings);
}

enum status read_number_option(struct cli *cli, option_set bit, uint64_t *ret_number)
{
	struct error err = { 0 };
	if (options_get_u64(cli->options, bit, ret_number, &err) == 0)
		return STATUS_DONE;
	cli_complain("%s", err.text);
	return STATUS_USAGE;
}
