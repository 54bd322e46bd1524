#include "manager/clients/cli/vips/vip_reading.h"

#include "common/model/limits.h"
#include "manager/clients/cli/shell/call.h"
#include "manager/clients/cli/shell/member_names.h"
#include "manager/clients/cli/shell/page_walk.h"
#include "manager/clients/cli/shell/table.h"
#include "manager/clients/cli/vips/vip_view.h"

struct listing {
	json_t *args;
	bool is_verbose;
	uint32_t n;
	bool has_names;
	struct table *tables[2]; // without and with names: only the last page decides
};

// Returns the VIP's health. If it lacks the muxes' report of arrivals, later pages no longer request that report,
// because a mux that does not answer would delay each of them.
static json_t *take_health(const struct listing *l, const json_t *status)
{
	json_t *health = json_object_get(status, "health");
	if (json_object_get(health, "no_packets") == nullptr)
		json_object_del(l->args, "arrivals");
	return health;
}

static void print_document(json_t *vip, void *user)
{
	struct listing *l = user;
	json_t *health = take_health(l, json_object_get(vip, "status"));
	if (l->is_verbose)
		json_object_set_new(health, "no_packets", json_boolean(json_get_flag(health, "no_packets")));
	cli_print_item(json_incref(vip), l->n++, 0);
}

static void add_row(json_t *vip, void *user)
{
	struct listing *l = user;
	json_t *health = take_health(l, vip);
	if (json_get_flag(health, "no_packets"))
		json_object_set_new(health, "text", json_sprintf("%s, no packets yet", json_get_text(health, "text")));
	l->has_names |= json_given(vip, "name") != nullptr;
	for (int i = l->has_names; i < 2; i++)
		table_add_row(l->tables[i], vip);
}

static enum status print_table(struct cli *cli, struct listing *l)
{
	l->tables[0] = table_create("@VIP TENANT ENDPOINTS=ports <BACKENDS=n_dips <SNAT=n_snat_dips HEALTH=health.text");
	l->tables[1] =
		table_create("@VIP TENANT NAME ENDPOINTS=ports <BACKENDS=n_dips <SNAT=n_snat_dips HEALTH=health.text");
	const enum status status = cli_walk(cli, "vip.list", l->args, add_row, l);
	if (status == STATUS_DONE)
		table_print(l->tables[l->has_names], stdout);
	table_destroy(l->tables[0]);
	table_destroy(l->tables[1]);
	return status;
}

// A wrong option is reported even where no managers are given.
static bool check_filters(const char *owner, const char *selector)
{
	struct error err = {};
	if (owner != nullptr && (!label_is_word(owner) || strlen(owner) >= NAME_BYTES)) {
		cli_complain("--owner: " LABEL_WORD_RULE " (at most 63)");
		return false;
	}
	if (selector != nullptr && selector_parse(selector, &(struct selector){}, &err) != 0) {
		cli_complain("--selector: %s", err.text);
		return false;
	}
	return true;
}

enum status list_vips(struct cli *cli, const char *operand)
{
	const struct options *o = cli->options;
	if (!check_filters(options_get(o, "--owner"), options_get(o, "--selector")))
		return STATUS_USAGE;
	struct listing l = { .is_verbose = options_has(o, "--verbose") };
	l.args = json_pack("{s:b, s:b}", "brief", !o->is_json, "arrivals", !o->is_json || l.is_verbose);
	json_object_update(l.args, cli->args);
	if (!o->is_json)
		return print_table(cli, &l);
	const enum status status = cli_walk(cli, "vip.list", l.args, print_document, &l);
	if (status == STATUS_DONE) {
		cli_end_items(l.n, 0);
		putchar('\n');
	}
	return status;
}

// Scripts compare the JSON, so it has counters only on request.
static enum status get_status(struct cli *cli, json_t **ret_status)
{
	struct api_call call;
	const struct options *o = cli->options;
	const bool wants_traffic = !o->is_json || options_has(o, "--verbose");
	if (options_has(o, "--version") && json_get_number(cli->args, "version") == 0) {
		cli_complain("--version: versions start at 1");
		return STATUS_USAGE;
	}
	json_t *args = json_pack("{s:b, s:b, s:i}", "document", true, "traffic", wants_traffic, "max_dips",
	                         wants_traffic ? LIMIT_DIPS_PER_VIP : 0);
	json_object_update(args, cli->args);
	const enum status status = cli_try(cli, "vip.status", args, &call, ret_status);
	if (call.err.code != ERR_NOT_FOUND || options_has(o, "--version"))
		return call.err.code != 0 ? cli_report(&call.err) : status;
	cli_complain("%s; `anantactl vip list` shows those that are", member_names_in(call.err.text));
	return STATUS_REFUSED;
}

enum status show_vip(struct cli *cli, const char *operand)
{
	json_auto_t *result = nullptr;
	const enum status status = get_status(cli, &result);
	if (status != STATUS_DONE)
		return status;
	if (cli->options->is_json)
		cli_print_json(json_incref(json_object_get(result, "document")));
	else
		vip_view_print(result);
	return STATUS_DONE;
}
