#include "manager/clients/cli/site/cluster.h"

#include "common/base/scope.h"
#include "common/io/rpc/conn_source.h"
#include "manager/clients/cli/cluster/cluster_commands.h"
#include "manager/clients/cli/cluster/schema_raise.h"
#include "manager/clients/cli/shell/call.h"
#include "manager/clients/cli/shell/root_certificate.h"
#include "manager/config/config.h"

enum { ANSWER_MS = 2000, REQUEST_MS = 10000, CHANGE_MS = 30000 };

static int load_site_context(const char *tls_dir, struct cli *cli, struct error *err)
{
	static struct options options;
	struct context c;
	options.timeout_ms = ANSWER_MS;
	cli->options = &options;
	TRY(context_read(SITE_DIR, &c, err));
	TRY(manager_names_read(c.managers, &cli->names, err));
	for (; cli->n_managers < cli->names.n; cli->n_managers++)
		cli->managers[cli->n_managers] = cli->names.items[cli->n_managers];
	(void)root_certificate_refresh(tls_dir, &(struct error){}); // the managers then say why they refuse it
	return credentials_load(tls_dir, &cli->credentials, err);
}

void site_cluster_use_uplink(const struct site *s, bool uses_uplink)
{
	static const struct ip_addr any;
	if (uses_uplink)
		conn_set_default_sources(&s->addresses[0].prefix.addr, &s->addresses[1].prefix.addr);
	else
		conn_set_default_sources(&any, &any);
}

int site_cluster_connect(const char *tls_dir, struct cli *cli, struct error *err)
{
	TRY(load_site_context(tls_dir, cli, err));
	struct client_config config = { .n_managers = cli->n_managers,
		                            .credentials = cli->credentials,
		                            .timeout_ms = REQUEST_MS };
	memcpy(config.managers, cli->managers, sizeof config.managers);
	return client_create(&config, &cli->client, err);
}

int site_cluster_view(const char *tls_dir, const struct cluster_view **ret_view, struct error *err)
{
	static struct cluster_view view;
	SCOPED(cli_fini) struct cli cli = {};
	*ret_view = &view;
	TRY(load_site_context(tls_dir, &cli, err));
	if (cli_ask_managers(&cli, &view) != STATUS_DONE)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	return 0;
}

int site_cluster_connect_operator(struct cli *cli, struct error *err)
{
	static struct options options;
	TRY(load_site_context(SITE_OPERATOR_DIR, cli, err));
	options.timeout_ms = CHANGE_MS;
	cli->options = &options;
	cli->means_to_raise = true; // the operator has confirmed the whole plan
	const struct client_config config = cli_managers(cli);
	return client_create(&config, &cli->client, err);
}

int site_cluster_call(const char *operation, json_t *args, struct error *err)
{
	SCOPED(cli_fini) struct cli cli = {};
	struct api_call call = {};
	json_auto_t *result = nullptr;
	if (site_cluster_connect_operator(&cli, &call.err) == 0)
		(void)!cli_try(&cli, operation, json_incref(args), &call, &result); // with a client, call.err has any failure
	json_decref(args);
	*err = call.err;
	return err->code;
}

int site_cluster_send(struct change *change, struct error *err)
{
	SCOPED(cli_fini) struct cli cli = {};
	TRY(site_cluster_connect_operator(&cli, err));
	return schema_send_change(&cli, change, err);
}

int site_cluster_remove_manager(uint64_t id, struct error *err)
{
	SCOPED(cli_fini) struct cli cli = {};
	uint64_t leader;
	TRY(site_cluster_connect_operator(&cli, err));
	return member_take_out(&cli, id, &leader, err);
}

bool site_cluster_read_own(struct replica_info *ret_own)
{
	struct manager_config config;
	struct error err = {};
	const bool is_read = manager_config_read_file(site_roles[JOIN_MANAGER].config, &config, &err) == 0;
	*ret_own = is_read ? *manager_config_lookup(&config, config.id) : (struct replica_info){};
	return is_read;
}

uint64_t site_cluster_own_id(void)
{
	struct replica_info own;
	return site_cluster_read_own(&own) ? own.id : 0;
}

int site_cluster_ask_agent(struct message *ret_reply, struct error *err)
{
	return client_ask(nullptr, SITE_AGENT_SOCKET, ANSWER_MS, &(struct message){ .type = MESSAGE_STATUS_REQUEST },
	                  ret_reply, err);
}
