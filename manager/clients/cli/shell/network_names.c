#include "manager/clients/cli/shell/network_names.h"

#include "common/tls/credentials.h"
#include "manager/clients/api/facts/defaults.h"

enum status cli_parse_network(const struct cli *cli, const char *text, struct network_name *ret_name)
{
	struct error err = {};
	if (network_json_parse_name(text, options_get(cli->options, "--tenant"), ret_name, &err) == 0)
		return STATUS_DONE;
	const bool is_option = strcmp(err.field, "tenant") == 0 || options_has(cli->options, "--network");
	cli_complain("%s%s", is_option ? "--" : "", err.text);
	return STATUS_USAGE;
}

int cli_default_tenant(struct cli *cli, const char **ret_tenant, struct error *err)
{
	const struct identity *who = &credentials_certificate(cli->credentials)->identity;
	return defaults_find_tenant(cli->client, who, &cli->state, ret_tenant, err);
}
