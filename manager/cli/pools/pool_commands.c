// anantactl pool ...
#include <string.h>

#include "common/io/utc.h"
#include "manager/audit/object_json.h"
#include "manager/cli/commands/grant_commands.h"
#include "manager/cli/commands/schema_raise.h"
#include "manager/cli/commands/version_commands.h"
#include "manager/cli/shell/table.h"

#define FIRST_ADDRESS_WORD 3 // after "pool", the verb and the name

// Into cli->state; *ret_pool is NULL if there is none.
static enum status get_pool(struct cli *cli, const char *name, bool must_exist, const struct pool **ret_pool)
{
	if (name == NULL || !text_is_name(name)) {
		cli_complain("pool: NAME comes first, and must be 1 to 63 of A-Z a-z 0-9 . _ -");
		return STATUS_USAGE;
	}
	const enum status status = cli_query(cli, query_name(OBJECT_POOL, QUERY_KEY, name, 0));
	if (status != STATUS_DONE)
		return status;
	*ret_pool = store_lookup_pool(&cli->state, name);
	if (client_has_everything(cli->client))
		cli_complain("pool: the leader knows no pools; upgrade all managers first");
	else if (*ret_pool == NULL && must_exist)
		cli_complain("pool: there is no pool \"%s\"; see `anantactl pool list`", name);
	else
		return STATUS_DONE;
	return STATUS_REFUSED;
}

// ---- changes ----

// What the command line does not name stays.
static int read_pool(const struct options *o, struct pool *pool, struct error *err)
{
	struct ip_addr addr;
	uint64_t rest_s = pool->rest_s;
	if (ip_addr_parse(pool->name, &addr, NULL) == 0)
		return error_set(err, ERR_INVALID, "NAME comes first, got the address %s", pool->name);
	if (o->n_operands > FIRST_ADDRESS_WORD)
		pool->n_ranges = 0;
	for (int i = FIRST_ADDRESS_WORD; i < o->n_operands; i++)
		if (pool_parse_ranges(pool, o->operands[i], err) != 0)
			return error_prefix(err, "addresses: ");
	if (options_has(o, OPTION_REST) && !utc_parse_seconds(options_get(o, OPTION_REST), LIMIT_POOL_REST_S, &rest_s))
		return error_set(err, ERR_INVALID, "--rest: must be like 0, 90s, 5m, 1h or 7d, and at most 30d, got \"%.40s\"",
		                 options_get(o, OPTION_REST));
	pool->rest_s = (uint32_t)rest_s;
	const int code = read_tenant_list(options_get(o, OPTION_TENANTS), &pool->tenants, &pool->n_tenants, err);
	return code != 0 ? code : pool_validate(pool, err);
}

static bool is_same(const struct pool *old, const struct pool *pool)
{
	struct pool plain = *old;
	plain.revision = pool->revision;
	memset(plain.usage, 0, sizeof plain.usage);
	return fields_equal(&pool_record, &plain, pool);
}

// The change is bound to the revision that it was made from, so that it never undoes another one.
static enum status put_pool(struct cli *cli, const char *name, bool is_new)
{
	uint64_t version = 0;
	bool is_unchanged = false;
	const struct pool *old;
	struct error err = { .text = "out of memory" };
	enum status status = get_pool(cli, name, !is_new, &old);
	if (status != STATUS_DONE)
		return status;
	struct pool fresh = { .rest_s = POOL_REST_DEFAULT_S };
	(void)text_copy(fresh.name, sizeof fresh.name, name);
	struct change put = { .key = object_key_of_name(OBJECT_POOL, name),
		                  .pool = fields_clone(&pool_record, is_new ? &fresh : old, sizeof fresh) };
	if (put.pool == NULL || read_pool(cli->options, put.pool, &err) != 0) {
		cli_complain("pool: %s", err.text);
		status = STATUS_USAGE;
	} else if (is_new && old != NULL && !is_same(old, put.pool)) {
		cli_complain("pool: \"%s\" exists, and differs; `anantactl pool set` changes it", name);
		status = STATUS_REFUSED;
	} else {
		put.pool->revision = old != NULL ? old->revision + 1 : 1;
		status = schema_submit(cli, &(struct change_list){ 1, 1, &put }, &version, &is_unchanged);
	}
	change_fini(&put);
	const char *what = is_new ? "created" : "changed";
	return status != STATUS_DONE ? status
	                             : report_change(cli, "pool", name, is_unchanged ? "unchanged" : what, version, NULL);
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
	const struct pool *pool;
	uint64_t version = 0;
	enum status status = get_pool(cli, operand, true, &pool);
	if (status == STATUS_DONE)
		status = cli_send_change(
			cli, &(struct change){ .key = object_key_of_name(OBJECT_POOL, operand), .is_delete = true }, &version);
	return status != STATUS_DONE ? status : report_change(cli, "pool", operand, "deleted", version, NULL);
}

// ---- views ----

static json_t *make_pool(const struct pool *pool)
{
	json_t *document = object_json_of_pool(pool);
	json_t *usage = json_array();
	for (int i = 0; i < 2; i++) {
		const struct pool_usage *u = &pool->usage[i];
		if (u->n_addrs > 0)
			json_array_append_new(usage, json_pack("{s:s, s:I, s:I, s:I, s:I, s:o}", "family", i == 0 ? "ipv4" : "ipv6",
			                                       "size", (json_int_t)u->n_addrs, "used", (json_int_t)u->n_used,
			                                       "resting", (json_int_t)u->n_resting, "free", (json_int_t)u->n_free,
			                                       "next_free", json_from_time(u->next_free_ms)));
	}
	json_object_set_new(document, "usage", usage);
	return document;
}

// A row for each family of each pool. Frees the pools.
static void print_pools(json_t *pools)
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
	json_decref(pools);
}

static enum status list_pools(struct cli *cli, const char *operand)
{
	const enum status status = cli_query(cli, query_all(OBJECT_POOL, 0));
	if (status != STATUS_DONE)
		return status;
	json_t *pools = json_array();
	for (uint32_t i = 0; i < cli->state.pools.n; i++)
		json_array_append_new(pools, make_pool(store_at(&cli->state.pools, i)));
	(cli->options->is_json ? cli_print_json : print_pools)(pools);
	return STATUS_DONE;
}

// `until_ms` is 0 for a VIP.
static json_t *make_holder(const struct ip_addr *addr, const char *tenant, const char *name, uint64_t until_ms)
{
	return json_pack("{s:o, s:s, s:s, s:s, s:o}", "address", json_from_addr(addr), "tenant", tenant, "name", name,
	                 "state", until_ms == 0 ? "used" : "resting", "until", json_from_time(until_ms));
}

// The leader's clock decides which rests are over.
static json_t *make_holders(const struct store *state, const struct pool *pool)
{
	json_t *rows = json_array();
	for (uint32_t i = 0; i < state->vips.n; i++) {
		const struct vip_config *vip = store_vip(state, i);
		json_array_append_new(rows, make_holder(&vip->vip, vip->tenant, vip->name, 0));
	}
	for (uint32_t i = 0; i < state->rests.n; i++) {
		const struct pool_rest *rest = store_at(&state->rests, i);
		const struct pool_usage *u = &pool->usage[!ip_addr_is_v4(&rest->addr)];
		if (u->n_resting > 0 && rest->until_ms >= u->next_free_ms)
			json_array_append_new(rows, make_holder(&rest->addr, rest->tenant, rest->name, rest->until_ms));
	}
	return rows;
}

static enum status show_pool(struct cli *cli, const char *operand)
{
	const struct pool *pool = NULL;
	enum status status = get_pool(cli, operand, true, &pool);
	if (status == STATUS_DONE)
		status = cli_query_more(cli, query_name(OBJECT_VIP, QUERY_POOL, operand, 0));
	if (status == STATUS_DONE)
		status = cli_query_more(cli, query_name(OBJECT_REST, QUERY_POOL, operand, 0));
	if (status != STATUS_DONE)
		return status;
	json_t *document = make_pool(pool);
	if (cli->options->is_json) {
		json_object_set_new(document, "holders", make_holders(&cli->state, pool));
		cli_print_json(document);
	} else {
		print_pools(json_pack("[o]", document));
		putchar('\n');
		table_print_rows("ADDRESS TENANT NAME STATE UNTIL", make_holders(&cli->state, pool));
	}
	return STATUS_DONE;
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
