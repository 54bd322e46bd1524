// anantactl resolver ...: names for the members of private networks (docs/guides/names.md).
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/list_reader.h"
#include "common/io/os/program.h"
#include "common/model/objects/covered.h"
#include "common/model/value_text.h"
#include "manager/clients/cli/shell/change_report.h"
#include "manager/clients/cli/doctor/network.h"
#include "manager/clients/cli/resolver/feeder.h"
#include "manager/clients/cli/site/resolver_unit.h"
#include "manager/clients/cli/site/site.h"
#include "manager/clients/cli/shell/shared_rows.h"

#define UNIT_OPTIONS_BYTES (PATH_MAX + 2048)

// ---- addresses ----

static enum status read_addresses(const struct cli *cli, const char *name, struct resolver_addresses *list)
{
	const char *text = options_get(cli->options, name);
	*list = (struct resolver_addresses){};
	for (struct list_reader l = { .rest = text }; text != nullptr && list_next(&l);) {
		if (list->n == LIMIT_RESOLVERS) {
			cli_complain("%s: takes at most %d addresses", name, LIMIT_RESOLVERS);
			return STATUS_USAGE;
		}
		if (cli_parse_addr(name, l.item, &list->items[list->n++]) != STATUS_DONE)
			return STATUS_USAGE;
	}
	return STATUS_DONE;
}

static enum status read_options(const struct cli *cli, struct resolver_addresses *own,
                                struct resolver_addresses *upstream)
{
	const enum status status = read_addresses(cli, "--address", own);
	return status != STATUS_DONE ? status : read_addresses(cli, "--dns", upstream);
}

static void warn_of_routes(const struct cluster_settings *settings, const struct ip_addr *own)
{
	struct ip_addr source;
	for (uint32_t i = 0; i < settings->n_network_prefixes; i++) {
		const struct ip_prefix *prefix = &settings->network_prefixes[i];
		if (ip_addr_is_same_family(&prefix->addr, own) && !network_find_source(&prefix->addr, &source))
			cli_complain("warning: this machine has no route to %s, so it cannot answer the members there",
			             IP_PREFIX_TEXT(prefix));
	}
}

// Checks that the resolver's addresses are local. Without --address, it uses those of this machine's mux or host.
static enum status complete_addresses(struct cli *cli, struct resolver_addresses *own)
{
	const struct node_info *node;
	const enum status status = cli_query_both(cli, query_all(OBJECT_MUX, 0), query_all(OBJECT_HOST, 0));
	if (status != STATUS_DONE)
		return status;
	for (uint32_t i = 0; own->n == 0 && (node = store_node(&cli->state, i)) != nullptr; i++)
		if (resolver_address_is_local(&node->addr))
			*own =
				(struct resolver_addresses){ 1 + resolver_address_is_local(&node->addr6), { node->addr, node->addr6 } };
	for (uint32_t i = 0; i < own->n; i++) {
		if (!resolver_address_is_local(&own->items[i])) {
			cli_complain("--address: this machine does not have %s; run the command where the resolver is to run",
			             IP_ADDR_TEXT(&own->items[i]));
			return STATUS_USAGE;
		}
		warn_of_routes(&cli->state.settings, &own->items[i]);
	}
	if (own->n == 0)
		cli_complain("this machine runs no mux or agent, so give its address with --address");
	return own->n > 0 ? STATUS_DONE : STATUS_USAGE;
}

// ---- enable and disable ----

// Returns the first address of the list that the setting had before the change, or NULL if nothing was removed.
static const struct ip_addr *find_removed(const struct resolver_addresses *list, const json_t *result)
{
	const json_t *before = json_object_get(json_array_get(json_object_get(result, "changes"), 0), "from");
	for (uint32_t i = 0; i < list->n; i++)
		for (size_t k = 0; k < json_array_size(before); k++) {
			const struct ip_addr listed = json_get_addr(json_array_get(before, k), "address");
			if (ip_addr_equal(&listed, &list->items[i]))
				return &list->items[i];
		}
	return nullptr;
}

static enum status change_resolvers(struct cli *cli, const struct resolver_addresses *list, char sign)
{
	json_t *result;
	const enum status status = cli_call(cli, "settings.set", resolver_setting_make_args(list, sign, false), &result);
	if (status != STATUS_DONE)
		return status;
	// `enable` has started the unit, even if the setting had its address.
	const struct ip_addr *changed = sign == '+' ? list->items : find_removed(list, result);
	json_object_set_new(result, "resolver", json_from_addr(changed != nullptr ? changed : list->items));
	if (changed != nullptr)
		json_object_set_new(result, "result", json_string(sign == '+' ? "enabled" : "disabled"));
	return change_report(cli, "resolver", result);
}

static void append_option(char *options, const char *prefix, const char *value)
{
	const size_t n = strlen(options);
	text_format(options + n, UNIT_OPTIONS_BYTES - n, "%s%s", prefix, value);
}

// Starts the resolver's unit. A server's own context follows the site's managers. Any other context belongs to the
// caller, and the service cannot find it, so the unit gets --tls and --managers.
static int start_unit(const struct cli *cli, const struct resolver_addresses *own,
                      const struct resolver_addresses *upstream, struct error *err)
{
	char options[UNIT_OPTIONS_BYTES] = "";
	char text[PATH_MAX];
	for (uint32_t i = 0; i < own->n; i++)
		append_option(options, " --address ", ip_addr_format(&own->items[i], text));
	for (uint32_t i = 0; i < upstream->n; i++)
		append_option(options, " --dns ", ip_addr_format(&upstream->items[i], text));
	if (strcmp(cli_credentials_dir(cli), SITE_OPERATOR_DIR) == 0)
		return resolver_unit_enable(options, err);
	if (realpath(cli_credentials_dir(cli), text) == nullptr || strpbrk(text, " \t\n\"'\\%$") != nullptr)
		return error_set(err, ERR_INVALID, "--tls: a unit needs a path without spaces, quotes, %% or $");
	append_option(options, " --tls ", text);
	for (uint32_t i = 0; i < cli->n_managers; i++)
		append_option(options, i == 0 ? " --managers " : ",", cli->managers[i]);
	return resolver_unit_enable(options, err);
}

// The resolver runs before DHCP announces it, and only if the managers will accept it.
static enum status enable_resolver(struct cli *cli, const char *operand)
{
	struct resolver_addresses own;
	struct resolver_addresses upstream;
	struct error err = {};
	json_auto_t *plan = nullptr;
	enum status status = read_options(cli, &own, &upstream);
	if (status == STATUS_DONE)
		status = complete_addresses(cli, &own);
	if (status == STATUS_DONE)
		status = cli_call(cli, "settings.set", resolver_setting_make_args(&own, '+', true), &plan);
	if (status != STATUS_DONE)
		return status;
	if (unbound_check_installed(&err) != 0 || start_unit(cli, &own, &upstream, &err) != 0) {
		cli_complain("%s", err.text);
		return STATUS_REFUSED;
	}
	cli_fini(cli); // the connection has been idle meanwhile
	return change_resolvers(cli, &own, '+');
}

static enum status disable_resolver(struct cli *cli, const char *operand)
{
	struct resolver_addresses list;
	struct error err = {};
	enum status status = read_addresses(cli, "--address", &list);
	if (status == STATUS_DONE)
		status = cli_query(cli, query_all(OBJECT_CLUSTER, 0));
	if (status != STATUS_DONE)
		return status;
	const bool is_own = list.n == 0;
	if (is_own)
		list = resolver_setting_find_own(&cli->state.settings);
	if (list.n > 0)
		status = change_resolvers(cli, &list, '-');
	else
		cli_complain("the site lists no resolver on this machine; name another one with --address");
	if (status != STATUS_DONE || !is_own || resolver_unit_remove(&err) == 0)
		return status;
	cli_complain("%s", err.text);
	return STATUS_REFUSED;
}

// ---- list and run ----

static enum status list_resolvers(struct cli *cli, const char *operand)
{
	const enum status status = cli_query(cli, (struct query){ .kind = OBJECT_NETWORK, .limit = 1 });
	if (status != STATUS_DONE)
		return status;
	const uint32_t silent = client_last_page(cli->client)->silent_resolvers;
	json_t *rows = json_array();
	for (uint32_t i = 0; i < cli->state.settings.n_resolvers; i++)
		json_array_append_new(rows, json_pack("{s:o, s:s}", "address",
		                                      json_from_addr(&cli->state.settings.resolvers[i].address), "state",
		                                      (silent >> i & 1) != 0 ? "down" : "up"));
	cli_print_rows(cli, "ADDRESS STATE", rows);
	return STATUS_DONE;
}

static enum status run_resolver(struct cli *cli, const char *operand)
{
	struct resolver_addresses own;
	struct resolver_addresses upstream;
	struct error err = {};
	if (read_options(cli, &own, &upstream) != STATUS_DONE)
		return STATUS_USAGE;
	if (unbound_start(operand != nullptr ? operand : RESOLVER_DIR, &own, &upstream, &err) != 0) {
		cli_complain("%s", err.text);
		return STATUS_REFUSED;
	}
	program_tell_ready();
	feeder_run(cli, &own);
}

// clang-format off
#define OPTION_DNS_OF_RESOLVER \
	OPTION("--dns", "ADDRESS,...", VALUE_TEXT, \
	       "the resolvers for all other names (default: those of /etc/resolv.conf)", .is_list = true)

const struct command resolver_commands[] = {
	{ "resolver", "enable", CHANGES, TOPIC_VMS,
	  "start a resolver for private networks on this machine, and announce it by DHCP", "resolver enable",
	  .run = enable_resolver,
	  OPTIONS(OPTION_WAIT,
	          OPTION("--address", "ADDRESS,...", VALUE_TEXT, "the addresses of this machine at which it answers",
	                 .is_list = true),
	          OPTION_DNS_OF_RESOLVER) },
	{ "resolver", "disable", CHANGES, TOPIC_VMS, "stop announcing this machine's resolver, and remove it",
	  "resolver disable", .run = disable_resolver,
	  OPTIONS(OPTION_WAIT,
	          OPTION("--address", "ADDRESS,...", VALUE_TEXT,
	                 "only stop announcing these addresses, such as those of a lost machine", .is_list = true)) },
	{ "resolver", "list", READS, TOPIC_VMS, "list the site's resolvers", "resolver list", .run = list_resolvers },
	{ "resolver", "run", CHANGES, TOPIC_VMS, "run a resolver in the foreground, as the unit of `resolver enable` does",
	  "resolver run --address 192.0.2.11", .run = run_resolver, OPERANDS(OPTIONAL_OPERAND("DIRECTORY", VALUE_TEXT)),
	  OPTIONS(OPTION("--address", "ADDRESS,...", VALUE_TEXT, "the addresses of this machine at which it answers",
	                 .presence = REQUIRED, .is_list = true),
	          OPTION_DNS_OF_RESOLVER) },
	{ 0 },
};
// clang-format on
