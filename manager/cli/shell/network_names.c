#include "manager/cli/shell/network_names.h"

#include "common/tls/credentials.h"
#include "manager/api/facts/defaults.h"
#include "manager/client/network_cache.h"

enum status cli_parse_network(const struct cli *cli, const char *text, struct network_name *ret_name)
{
	struct error err = { 0 };
	if (network_json_parse_name(text, options_get(cli->options, "--tenant"), ret_name, &err) == 0)
		return STATUS_DONE;
	const bool is_option = strcmp(err.field, "tenant") == 0 || options_has(cli->options, "--network");
	cli_complain("%s%s", is_option ? "--" : "", err.text);
	return STATUS_USAGE;
}

enum status cli_find_network(struct cli *cli, const char *text, struct network_name *ret_name)
{
	const struct network *n;
	struct error err = { 0 };
	enum status status = cli_parse_network(cli, text, ret_name);
	if (status != STATUS_DONE || ret_name->tenant[0] != '\0')
		return status;
	if (options_has(cli->options, "--agent-socket")) {
		cli_complain("--network: an agent cannot look up a network's tenant; add --tenant");
		return STATUS_USAGE;
	}
	status = cli_connect(cli);
	if (status != STATUS_DONE)
		return status;
	if (network_cache_find(cli->client, ret_name->name, "", &n, &err) != 0)
		return cli_report(&err);
	memcpy(ret_name->tenant, n->tenant, sizeof ret_name->tenant);
	return STATUS_DONE;
}

int cli_default_tenant(struct cli *cli, const char **ret_tenant, struct error *err)
{
	const struct identity *who = &credentials_certificate(cli->credentials)->identity;
	return defaults_find_tenant(cli->client, who, &cli->state, ret_tenant, err);
}
