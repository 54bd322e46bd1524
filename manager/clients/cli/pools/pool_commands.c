// anantactl pool ...
#include <string.h>

#include "common/io/os/utc.h"
#include "common/model/typed_addr.h"
#include "manager/clients/cli/pools/announce_options.h"
#include "manager/clients/cli/shell/change_report.h"
#include "manager/clients/cli/shell/binding.h"
#include "manager/clients/cli/shell/consent.h"
#include "manager/clients/cli/shell/document_edits.h"
#include "manager/clients/cli/shell/table.h"
#include "manager/clients/cli/shell/shared_rows.h"
#include "manager/clients/cli/vips/changes/apply_commands.h"

#define FIRST_ADDRESS_WORD 3 // after "pool", the verb and the name

static bool check_name(const char *name)
{
	if (name != nullptr && text_is_name(name))
		return true;
	cli_complain("pool: NAME comes first, and must be 1 to 63 characters from A-Z a-z 0-9 . _ -");
	return false;
}

// ---- changes ----

// Prints an error and returns NULL if an argument is wrong.
static json_t *make_document(const struct options *o, const char *name)
{
	struct ip_addr addr;
	struct error err = {};
	uint64_t rest_s = 0;
	json_t *announce = nullptr;
	if (typed_addr_parse(name, &addr, nullptr) == 0) {
		cli_complain("pool: NAME comes first, got the address %s", name);
		return nullptr;
	}
	if (options_get_number(o, "--rest", 0, LIMIT_POOL_REST_S, &rest_s, &err) != 0 ||
	    announce_options_read(o, &announce, &err) != 0) {
		cli_complain("pool: %s", err.text);
		return nullptr;
	}
	json_t *addresses = o->n_operands > FIRST_ADDRESS_WORD ? json_array() : nullptr;
	for (int i = FIRST_ADDRESS_WORD; i < o->n_operands; i++)
		json_array_append_new(addresses, cli_word(o->operands[i]));
	json_t *document = json_pack("{s:o*, s:o*, s:o*}", "addresses", addresses, "announce", announce, "rest_s",
	                             options_has(o, "--rest") ? json_integer((json_int_t)rest_s) : nullptr);
	cli_put_list(document, "tenants", options_get(o, "--tenants"));
	return document;
}

static enum status put_pool(struct cli *cli, const char *name, bool is_new)
{
	struct api_call call;
	json_t *result;
	json_t *document = check_name(name) ? make_document(cli->options, name) : nullptr;
	if (document == nullptr)
		return STATUS_USAGE;
	json_object_set_new(cli->args, "document", document);
	if (is_new)
		json_object_set_new(cli->args, "if_version", json_integer(0));
	else if (consent_can_ask()) // a script gets the warnings without the plan
		return edits_submit(cli, name);
	enum status status = cli_try(cli, cli->command->operation, json_copy(cli->args), &call, &result);
	if (status != STATUS_DONE)
		return status;
	if (error_reason(&call.err) == REASON_PRECONDITION)
		error_set(&call.err, ERR_CONFLICT, "pool: \"%s\" exists, and differs; `anantactl pool set` changes it", name);
	if (error_reason(&call.err) == REASON_BAD_REQUEST)
		error_prefix(&call.err, "pool: ");
	status = cli_conclude(cli, &call.err, &result);
	return result != nullptr ? change_report(cli, "pool", result) : status;
}

static enum status create_pool(struct cli *cli, const char *operand)
{
	return put_pool(cli, operand, true);
}

static bool has_assignment(const struct options *o)
{
	for (int i = FIRST_ADDRESS_WORD; i < o->n_operands; i++)
		if (strchr(o->operands[i], '=') != nullptr)
			return true;
	return false;
}

// Without --announce, the options for its details change the advertisements that the pool has.
static enum status set_pool(struct cli *cli, const char *operand)
{
	const struct options *o = cli->options;
	const bool has_details = options_has_any(o, "--muxes", "--interfaces", "--peers", "--communities");
	const bool replaces = options_has_any(o, "--tenants", "--rest", "--announce") ||
	                      (o->n_operands > FIRST_ADDRESS_WORD && !has_assignment(o));
	if (replaces && has_assignment(o)) {
		cli_complain("pool set: give either PATH=VALUE or --tenants, --rest and --announce, but not both");
		return STATUS_USAGE;
	}
	if (replaces)
		return put_pool(cli, operand, false);
	if (!has_details && !has_assignment(o)) {
		cli_complain("pool set: give NAME, and then PATH=VALUE, addresses, --tenants, --rest or --announce");
		return STATUS_USAGE;
	}
	if (!check_name(operand))
		return STATUS_USAGE;
	json_t *assignments = edits_list_assignments(cli);
	announce_options_assign(o, assignments);
	return edits_assign(cli, assignments);
}

// ---- views ----

// Prints a row for each address family of each pool.
static void print_pools(const json_t *pools)
{
	json_t *rows = json_array();
	for (size_t i = 0; i < json_array_size(pools); i++) {
		json_t *pool = json_array_get(pools, i);
		const json_t *usage = json_object_get(pool, "usage");
		const json_t *ranges = json_object_get(pool, "addresses");
		for (size_t k = 0; k < json_array_size(usage); k++) {
			json_t *row = json_pack("{s:[]}", "addresses");
			json_object_update_missing(row, pool);
			json_object_update(row, json_array_get(usage, k));
			const bool is_v6 = strcmp(json_string_value(json_object_get(row, "family")), "ipv6") == 0;
			for (size_t r = 0; r < json_array_size(ranges); r++)
				if ((strchr(json_string_value(json_array_get(ranges, r)), ':') != nullptr) == is_v6)
					json_array_append(json_object_get(row, "addresses"), json_array_get(ranges, r));
			if (json_integer_value(json_object_get(row, "size")) == ADDR_COUNT_MAX)
				json_object_update_new(row, json_pack("{s:s, s:s}", "size", "many", "free", "many"));
			json_array_append_new(rows, row);
		}
	}
	table_print_rows("POOL <SIZE <USED <RESTING <FREE <REST-S TENANTS ADDRESSES", rows);
}

static void print_advertisements(json_t *list)
{
	if (list == nullptr)
		return;
	table_print_rows("ANNOUNCE=by ?MUXES ?SELECTOR ?INTERFACES ?<WEIGHT ?PEERS ?COMMUNITIES ?<LOCAL-PREF ?<AGGREGATE4 "
	                 "?<AGGREGATE6",
	                 json_incref(list));
	putchar('\n');
}

static enum status add_holders(struct cli *cli, const char *name, const char *state, json_t *holders)
{
	json_auto_t *page = nullptr;
	const enum status status =
		cli_call(cli, "pool.holders", json_pack("{s:s, s:s}", "name", name, "state", state), &page);
	json_array_extend(holders, json_object_get(page, "items"));
	return status;
}

static void print_version(const json_t *pool)
{
	table_print_rows("POOL <REST-S TENANTS ADDRESSES", json_pack("[O]", pool));
	putchar('\n');
	print_advertisements(json_object_get(pool, "announce"));
}

static enum status show_pool(struct cli *cli, const char *operand)
{
	json_t *pool = nullptr;
	if (options_has(cli->options, "--version"))
		return edits_show(cli, operand);
	enum status status = check_name(operand) ? cli_perform(cli, "pool.show", &pool) : STATUS_USAGE;
	if (status != STATUS_DONE)
		return status;
	json_auto_t *pools = json_pack("[o]", pool);
	json_t *holders = json_array();
	json_object_set_new(pool, "holders", holders);
	status = add_holders(cli, operand, "used", holders);
	if (status != STATUS_DONE)
		return status;
	status = add_holders(cli, operand, "resting", holders);
	if (status != STATUS_DONE)
		return status;
	if (cli->options->is_json) {
		cli_print_json(json_incref(pool));
		return STATUS_DONE;
	}
	print_pools(pools);
	putchar('\n');
	print_advertisements(json_object_get(pool, "announce"));
	table_print_rows("ADDRESS TENANT NAME STATE UNTIL", json_incref(holders));
	return STATUS_DONE;
}

// clang-format off
#define OPERAND_POOL OPERAND("NAME", VALUE_TEXT, .argument = "name", .completion = OFFER_POOL)
#define OPTION_REST \
	OPTION("--rest", "DURATION", VALUE_NUMBER, \
	       "how long a freed address is kept from other names, like 90s, 1h or 7d (default: 5m)")
#define OPTION_TENANTS \
	OPTION("--tenants", "NAME,...", VALUE_TENANT, \
	       "the tenants that may use it, or \"*\" for all. With none, only operators use it, for any tenant", \
	       .is_list = true, .on_empty = EMPTY_CLEARS)

const struct command pool_commands[] = {
	{ "pool", "create", CHANGES, TOPIC_PUBLISH,
	  "create a pool for VIPs from prefixes, ranges FIRST-LAST and single addresses",
	  "pool create public 203.0.113.64/26 2001:db8:f::/64", .operation = "pool.put", .run = create_pool,
	  OPERANDS(OPERAND_POOL, OPERAND("ADDRESSES", VALUE_TEXT, .is_many = true)),
	  OPTIONS(OPTION_TENANTS, OPTION_REST, OPTIONS_ANNOUNCE, OPTION_WAIT, OPTION_DRY_RUN) },
	{ "pool", "set", CHANGES, TOPIC_PUBLISH,
	  "change single values of a pool, or replace its addresses, and keep the rest. --announce replaces all "
	  "advertisements", "pool set public tenants+=blog", .operation = "pool.set", .run = set_pool,
	  OPERANDS(OPERAND_POOL, OPTIONAL_OPERAND("PATH=VALUE|ADDRESSES", VALUE_TEXT, .is_many = true)),
	  OPTIONS(OPTION_TENANTS, OPTION_REST, OPTIONS_ANNOUNCE, OPTION_WAIT, OPTION_YES_TO_PLAN, OPTION_DRY_RUN) },
	{ "pool", "edit", CHANGES, TOPIC_PUBLISH, "edit a pool in $EDITOR, and see the plan before it is applied",
	  "pool edit public", .operation = "pool.put", .run = edits_open_editor, OPERANDS(OPERAND_POOL),
	  OPTIONS(OPTION_WAIT, OPTION_YES_TO_PLAN, OPTION_DRY_RUN) },
	{ "pool", "apply", CHANGES, TOPIC_PUBLISH, "create or replace pools from documents", "pool apply -f pools.yaml",
	  .run = apply_pools, OPTIONS(OPTION_FILE, OPTION_WAIT, OPTION_DRY_RUN) },
	{ "pool", "plan", PLANS, TOPIC_PUBLISH, "preview `pool apply`, and name the VIPs that it would cut off",
	  "pool plan -f pools.yaml", .run = apply_pools, OPTIONS(OPTION_FILE) },
	{ "pool", "list", READS, TOPIC_PUBLISH, "list the pools and their usage", "pool list", .operation = "pool.list",
	  .print = print_pools },
	{ "pool", "show", READS, TOPIC_PUBLISH, "show a pool with its VIPs and resting addresses", "pool show public",
	  .operation = "pool.show", .run = show_pool, .print = print_version, OPERANDS(OPERAND_POOL),
	  OPTIONS(OPTION_VERSION) },
	{ "pool", "history", READS, TOPIC_PUBLISH, "list a pool's versions and what each has changed",
	  "pool history public", .operation = "pool.versions", .run = edits_show_history, OPERANDS(OPERAND_POOL) },
	{ "pool", "rollback", CHANGES, TOPIC_PUBLISH, "restore an earlier version of a pool",
	  "pool rollback public --to 12", .operation = "pool.rollback", .run = edits_submit, OPERANDS(OPERAND_POOL),
	  OPTIONS(OPTION_WAIT, OPTION_TO_VERSION, OPTION_YES_TO_PLAN, OPTION_DRY_RUN,
	          OPTION("--if-version", "N", VALUE_NUMBER, "refuse unless the pool is at this version")) },
	{ "pool", "delete", CHANGES, TOPIC_PUBLISH, "delete a pool that no VIP names", "pool delete public",
	  .operation = "pool.delete", OPERANDS(OPERAND("NAME", VALUE_NAME, .argument = "name", .completion = OFFER_POOL)),
	  OPTIONS(OPTION_WAIT, OPTION_DRY_RUN) },
	{ 0 },
};
// clang-format on
