// anantactl pool ...
#include <string.h>

#include "common/base/list_reader.h"
#include "common/io/utc.h"
#include "common/model/typed_addr.h"
#include "manager/cli/changes/change_report.h"
#include "manager/cli/shell/table.h"

#define FIRST_ADDRESS_WORD 3 // after "pool", the verb and the name

static bool check_name(const char *name)
{
	if (name != NULL && text_is_name(name))
		return true;
	cli_complain("pool: NAME comes first, and must be 1 to 63 characters from A-Z a-z 0-9 . _ -");
	return false;
}

// ---- changes ----

static json_t *split_tenants(const char *text)
{
	json_t *list = json_array();
	for (struct list_reader l = { .rest = text }; list_next(&l);)
		json_array_append_new(list, cli_word(l.item));
	return list;
}

// NULL after a complaint.
static json_t *make_document(const struct options *o, const char *name)
{
	struct ip_addr addr;
	struct error err = { 0 };
	uint64_t rest_s = 0;
	if (typed_addr_parse(name, &addr, NULL) == 0) {
		cli_complain("pool: NAME comes first, got the address %s", name);
		return NULL;
	}
	if (options_get_number(o, OPTION_REST, 0, LIMIT_POOL_REST_S, &rest_s, &err) != 0) {
		cli_complain("pool: %s", err.text);
		return NULL;
	}
	json_t *addresses = o->n_operands > FIRST_ADDRESS_WORD ? json_array() : NULL;
	for (int i = FIRST_ADDRESS_WORD; i < o->n_operands; i++)
		json_array_append_new(addresses, cli_word(o->operands[i]));
	return json_pack("{s:o*, s:o*, s:o*}", "addresses", addresses, "tenants",
	                 options_has(o, OPTION_TENANTS) ? split_tenants(options_get(o, OPTION_TENANTS)) : NULL, "rest_s",
	                 options_has(o, OPTION_REST) ? json_integer((json_int_t)rest_s) : NULL);
}

static enum status put_pool(struct cli *cli, const char *name, bool is_new)
{
	struct api_call call;
	json_t *result;
	json_t *document = check_name(name) ? make_document(cli->options, name) : NULL;
	if (document == NULL)
		return STATUS_USAGE;
	json_t *args = json_pack("{s:s, s:o, s:o*}", "name", name, "document", document, "if_version",
	                         is_new ? json_integer(0) : NULL);
	const enum status status = cli_try(cli, is_new ? "pool.put" : "pool.set", args, &call, &result);
	if (status != STATUS_DONE)
		return status;
	if (error_reason(&call.err) == REASON_PRECONDITION)
		error_set(&call.err, ERR_CONFLICT, "pool: \"%s\" exists, and differs; `anantactl pool set` changes it", name);
	if (error_reason(&call.err) == REASON_BAD_REQUEST)
		error_prefix(&call.err, "pool: ");
	return result != NULL ? change_report(cli, "pool", result) : cli_report(&call.err);
}

static enum status create_pool(struct cli *cli, const char *operand)
{
	return put_pool(cli, operand, true);
}

static enum status set_pool(struct cli *cli, const char *operand)
{
	if (cli->options->n_operands > FIRST_ADDRESS_WORD || options_has(cli->options, OPTION_TENANTS | OPTION_REST))
		return put_pool(cli, operand, false);
	cli_complain("pool set: give NAME, and then addresses, --tenants or --rest");
	return STATUS_USAGE;
}

static enum status delete_pool(struct cli *cli, const char *operand)
{
	return check_name(operand) ? cli_change(cli, "pool.delete", json_pack("{s:s}", "name", operand), "pool")
	                           : STATUS_USAGE;
}

// ---- views ----

// A row for each family of each pool.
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
				if ((strchr(json_string_value(json_array_get(ranges, r)), ':') != NULL) == is_v6)
					json_array_append(json_object_get(row, "addresses"), json_array_get(ranges, r));
			if (json_integer_value(json_object_get(row, "size")) == ADDR_COUNT_MAX)
				json_object_update_new(row, json_pack("{s:s, s:s}", "size", "many", "free", "many"));
			json_array_append_new(rows, row);
		}
	}
	table_print_rows("POOL <SIZE <USED <RESTING <FREE <REST-S TENANTS ADDRESSES", rows);
}

static enum status list_pools(struct cli *cli, const char *operand)
{
	return cli_show(cli, "pool.list", json_object(), print_pools);
}

static enum status add_holders(struct cli *cli, const char *name, const char *state, json_t *holders)
{
	json_t *page = NULL;
	const enum status status =
		cli_call(cli, "pool.holders", json_pack("{s:s, s:s}", "name", name, "state", state), &page);
	json_array_extend(holders, json_object_get(page, "items"));
	json_decref(page);
	return status;
}

static enum status show_pool(struct cli *cli, const char *operand)
{
	json_t *pool = NULL;
	enum status status =
		check_name(operand) ? cli_call(cli, "pool.show", json_pack("{s:s}", "name", operand), &pool) : STATUS_USAGE;
	if (status != STATUS_DONE)
		return status;
	json_t *pools = json_pack("[o]", pool);
	json_t *holders = json_array();
	json_object_set_new(pool, "holders", holders);
	status = add_holders(cli, operand, "used", holders);
	if (status == STATUS_DONE)
		status = add_holders(cli, operand, "resting", holders);
	if (status == STATUS_DONE && cli->options->is_json) {
		cli_print_json(json_incref(pool));
	} else if (status == STATUS_DONE) {
		print_pools(pools);
		putchar('\n');
		table_print_rows("ADDRESS TENANT NAME STATE UNTIL", json_incref(holders));
	}
	json_decref(pools);
	return status;
}

const struct command pool_commands[] = {
	{ "pool", "create", "NAME ADDRESSES...", 0, OPTION_TENANTS | OPTION_REST,
	  "create a pool for VIPs from prefixes, ranges FIRST-LAST and single addresses",
	  "pool create public 203.0.113.64/26 2001:db8:f::/64", create_pool },
	{ "pool", "set", "NAME [ADDRESSES...]", 0, OPTION_TENANTS | OPTION_REST,
	  "replace a pool's addresses, tenants or rest time, and keep what is not given",
	  "pool set public --tenants shop,blog", set_pool },
	{ "pool", "list", NULL, 0, 0, "list the pools and their usage", "pool list", list_pools },
	{ "pool", "show", "NAME", 0, 0, "show a pool with its VIPs and resting addresses", "pool show public", show_pool },
	{ "pool", "delete", "NAME", 0, 0, "delete a pool that no VIP names", "pool delete public", delete_pool },
	{ 0 },
};
