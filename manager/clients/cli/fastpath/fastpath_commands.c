// anantactl fastpath ...: the switch of the cluster and of each VIP, and what comes of it.
#include "manager/clients/api/facts/host_nodes.h"
#include "manager/clients/cli/shell/ack_wait.h"
#include "manager/clients/cli/shell/binding.h"
#include "manager/clients/cli/shell/change_report.h"
#include "manager/clients/cli/shell/member_names.h"
#include "manager/clients/cli/fastpath/fastpath_show.h"
#include "manager/clients/cli/shell/shared_rows.h"

#define TRIES 5 // while others change the configuration

// What makes the switch of the cluster, or of a VIP (NULL: the cluster), what is wanted.
static int make_change(const struct store *state, const struct ip_addr *vip, bool is_on, struct change *ret_change)
{
	struct change put = { .key.kind = OBJECT_SETTINGS, .settings = state->settings };
	put.settings.fastpath_is_on = is_on;
	if (vip != NULL) {
		put = (struct change){ .key = object_key_of_addr(OBJECT_VIP, vip),
			                   .vip = vip_config_clone(store_lookup_vip(state, vip)) };
		if (put.vip == NULL)
			return ERR_NO_MEMORY;
		put.vip->avoids_fastpath = !is_on;
	}
	*ret_change = put;
	return 0;
}

// Nothing else is changed: the command holds only for the document that was looked at.
static int submit(struct cli *cli, const struct store *state, const struct ip_addr *vip, bool is_on,
                  uint64_t *ret_version, bool *ret_is_unchanged, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	struct change put;
	if (vip != NULL && store_lookup_vip(state, vip) == NULL)
		return error_set(err, ERR_NOT_FOUND, "vip: %s is not configured", ip_addr_format(vip, text));
	if (make_change(state, vip, is_on, &put) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	struct change_list changes = { .n = 1, .capacity = 1, .items = &put };
	struct command_terms terms = { .since_version = state->version, .reads.extent = READ_LISTED };
	int code = client_submit(cli->client, &changes, &terms, ret_version, ret_is_unchanged, err);
	change_fini(&put);
	return code;
}

static enum status turn(struct cli *cli, const struct ip_addr *vip, bool is_on, uint64_t *ret_version,
                        bool *ret_is_unchanged)
{
	struct error err = { .code = ERR_CONFLICT };
	for (uint32_t i = 0; err.code == ERR_CONFLICT && i < TRIES; i++) {
		const struct store *state = &cli->state;
		enum status status =
			cli_query(cli, vip != NULL ? query_addr(OBJECT_VIP, QUERY_KEY, vip, 0) : query_all(OBJECT_CLUSTER, 0));
		if (status != STATUS_DONE)
			return status;
		err = (struct error){ 0 };
		(void)submit(cli, state, vip, is_on, ret_version, ret_is_unchanged, &err);
	}
	return err.code == 0 ? STATUS_DONE : cli_report(&err);
}

static enum status turn_and_tell(struct cli *cli, bool is_on)
{
	const char *operand = options_get(cli->options, "--vip");
	const char *what = is_on ? "on" : "off";
	struct ip_addr vip;
	uint64_t version = 0;
	bool is_unchanged = false;
	enum status status = operand == NULL ? STATUS_DONE : cli_parse_addr("vip", operand, &vip);
	if (status == STATUS_DONE)
		status = turn(cli, operand == NULL ? NULL : &vip, is_on, &version, &is_unchanged);
	if (status != STATUS_DONE)
		return status;
	json_t *document = NULL;
	if (cli->options->is_json)
		document = json_pack("{s:s, s:s, s:I}", "of", operand == NULL ? "cluster" : operand, "fastpath", what,
		                     "version", (json_int_t)version);
	else
		printf("fastpath of %s is %s (version %llu)\n", operand == NULL ? "the site" : member_name_of(operand), what,
		       (unsigned long long)version);
	if (is_unchanged)
		change_report_unchanged(cli, document);
	status = ack_wait(cli, version, document);
	if (document != NULL)
		cli_print_json(document);
	return status;
}

static enum status turn_on(struct cli *cli, const char *operand)
{
	return turn_and_tell(cli, true);
}

static enum status turn_off(struct cli *cli, const char *operand)
{
	return turn_and_tell(cli, false);
}

static enum status show_fastpath(struct cli *cli, const char *operand)
{
	const struct store *state = &cli->state;
	const struct node_list *nodes = &cli->nodes;
	enum status status = cli_query(cli, query_all(OBJECT_VIP, 0));
	if (status == STATUS_DONE)
		status = cli_list_nodes(cli, ROLE_NONE, DETAIL_NONZERO);
	if (status != STATUS_DONE)
		return status;
	if (cli->options->is_json)
		cli_print_json(fastpath_show_json(state, nodes));
	else
		fastpath_show_text(state, nodes);
	uint32_t n_missing = 0;
	for (uint32_t i = 0; i < nodes->n; i++)
		n_missing += node_is_unreachable(&nodes->items[i]);
	return cli_report_missing(n_missing, "node");
}

// clang-format off
const struct command fastpath_commands[] = {
	{ "fastpath", "show", READS, TOPIC_VMS,
	  "show the share of each VIP's traffic that bypasses the muxes, and the results of offers", "fastpath show",
	  .run = show_fastpath },
	{ "fastpath", "on", CHANGES, TOPIC_VMS, "let connections between VIPs in fastpath.prefixes bypass the muxes",
	  "fastpath on --vip 203.0.113.10", .run = turn_on, OPTIONS(OPTION_VIP, OPTION_WAIT) },
	{ "fastpath", "off", CHANGES, TOPIC_VMS, "send connections through the muxes again, without breaking any",
	  "fastpath off --wait", .run = turn_off, OPTIONS(OPTION_VIP, OPTION_WAIT) },
	{ 0 },
};
// clang-format on
