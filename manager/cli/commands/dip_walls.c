#include "manager/cli/commands/dip_walls.h"

#include <string.h>

#include "common/base/memory.h"
#include "manager/cli/commands/schema_raise.h"
#include "manager/cli/commands/version_commands.h"
#include "manager/api/plan/plan.h"
#include "manager/cli/shell/table.h"

// ---- dip set ----

// "web,ssh"; "" is none.
static int read_groups(const char *text, const struct store *state, struct dip_policy *p, struct error *err)
{
	memory_free(p->groups);
	p->n_groups = 0;
	p->groups = memory_array(strlen(text), sizeof *p->groups);
	if (p->groups == NULL)
		return error_set(err, ERR_NO_MEMORY, "groups: out of memory");
	for (const char *at = text; *at != '\0';) {
		char name[NAME_BYTES];
		const size_t n = strcspn(at, ", ");
		if (!text_format(name, sizeof name, "%.*s", (int)n, at) || !text_is_name(name))
			return error_set(err, ERR_INVALID,
			                 "groups: must be names of the tenant's groups, like web,ssh, or \"\" for none");
		const struct ip_addr id = security_group_id(p->tenant, name);
		if (state != NULL && p->tenant[0] != '\0' && store_lookup_group(state, &id) == NULL)
			return error_set(err, ERR_NOT_FOUND, "groups: there is no group %s/%s", p->tenant, name);
		p->groups[p->n_groups++] = id;
		at += n + strspn(at + n, ", ");
	}
	return 0;
}

// The sentence of a failure begins with an option without its dashes.
static int read_policy(const struct options *o, const struct store *state, struct dip_policy *p, struct error *err)
{
	const char *tenant = options_get(o, OPTION_TENANT);
	const char *groups = options_get(o, OPTION_GROUPS);
	if (tenant != NULL && groups == NULL && p->n_groups > 0 && strcmp(tenant, p->tenant) != 0)
		return error_set(err, ERR_INVALID, "groups: is needed, since the DIP's groups are those of tenant \"%s\"",
		                 p->tenant);
	if (tenant != NULL && !text_copy(p->tenant, sizeof p->tenant, tenant))
		return error_set(err, ERR_INVALID, "tenant: must be 1 to 63 of A-Z a-z 0-9 . _ -");
	const int code = groups != NULL ? read_groups(groups, state, p, err) : 0;
	return code != 0 ? code : dip_policy_validate(p, err);
}

enum status dip_walls_read(struct cli *cli, const struct ip_addr *dip, const struct store *state,
                           struct change *ret_change)
{
	const struct dip_policy none = { .dip = *dip };
	const struct dip_policy *old = state != NULL ? store_lookup_policy(state, dip) : NULL;
	struct dip_policy *p = fields_clone(&dip_policy_record, old != NULL ? old : &none, sizeof *p);
	struct error err = { 0 };
	*ret_change = (struct change){ .key = object_key_of_addr(OBJECT_DIP_POLICY, dip), .policy = p };
	if (p == NULL) {
		cli_complain("out of memory");
		return STATUS_UNREACHABLE;
	}
	if (options_has(cli->options, OPTION_EGRESS_PPS) &&
	    read_number_option(cli, OPTION_EGRESS_PPS, &p->egress_pps) != STATUS_DONE)
		return STATUS_USAGE;
	if (options_has(cli->options, OPTION_EGRESS_BPS) &&
	    read_number_option(cli, OPTION_EGRESS_BPS, &p->egress_bps) != STATUS_DONE)
		return STATUS_USAGE;
	if (read_policy(cli->options, state, p, &err) != 0) {
		cli_complain("--%s", err.text);
		return err.code == ERR_NOT_FOUND ? STATUS_REFUSED : STATUS_USAGE;
	}
	if (fields_equal(&dip_policy_record, p, &none)) {
		object_destroy(OBJECT_DIP_POLICY, p);
		ret_change->policy = NULL;
		ret_change->is_delete = true;
	}
	return STATUS_DONE;
}

static enum status get_dip(struct cli *cli, const char *operand, const struct dip_info **ret_dip)
{
	struct ip_addr addr;
	const struct store *state = &cli->state;
	enum status status = cli_parse_addr("DIP", operand, &addr);
	if (status == STATUS_DONE)
		status = cli_query(cli, query_addr(OBJECT_DIP, QUERY_KEY, &addr, WITH_GROUPS));
	if (status != STATUS_DONE)
		return status;
	*ret_dip = store_lookup_address(state, &addr);
	if (*ret_dip != NULL)
		return STATUS_DONE;
	cli_complain("dip: %s is not attached", operand);
	return STATUS_REFUSED;
}

// A VM with groups in one family is still open in the other.
static json_t *warn_of_other_dips(const struct store *state, const struct dip_info *dip)
{
	char text[IP_ADDR_TEXT_BYTES];
	json_t *warnings = json_array();
	for (uint32_t i = 0; i < state->dips.n; i++) {
		const struct dip_info *other = store_dip(state, i);
		if (other == dip || strcmp(other->host, dip->host) != 0 || strcmp(other->interface, dip->interface) != 0)
			continue;
		const struct dip_policy *p = store_lookup_policy(state, &other->dip);
		if (p == NULL || p->n_groups == 0)
			json_array_append_new(
				warnings, json_sprintf("the VM's other DIP, %s, has no groups", ip_addr_format(&other->dip, text)));
	}
	return warnings;
}

// The groups that --groups names, and the other DIPs of the VM. Faults of the options are reported later.
static enum status get_context(struct cli *cli, const struct dip_info *dip)
{
	const char *tenant = options_get(cli->options, OPTION_TENANT);
	const char *groups = options_get(cli->options, OPTION_GROUPS);
	struct dip_policy p = { 0 };
	enum status status = cli_query_more(cli, query_name(OBJECT_DIP, QUERY_HOST, dip->host, WITH_POLICY));
	if (status != STATUS_DONE || groups == NULL)
		return status;
	(void)text_copy(p.tenant, sizeof p.tenant, tenant != NULL ? tenant : store_owner(&cli->state, &dip->dip));
	(void)read_groups(groups, NULL, &p, NULL);
	status = cli_query_more(
		cli, (struct query){ .kind = OBJECT_GROUP, .by = QUERY_KEY, .n_addrs = p.n_groups, .addrs = p.groups });
	memory_free(p.groups);
	return status;
}

enum status set_dip(struct cli *cli, const char *operand)
{
	char text[IP_ADDR_TEXT_BYTES];
	const struct dip_info *dip;
	struct change change;
	uint64_t version;
	bool is_unchanged;
	if (!options_has(cli->options, POLICY_OPTIONS)) {
		cli_complain("dip set: needs --tenant, --groups, --egress-pps or --egress-bps");
		return STATUS_USAGE;
	}
	enum status status = get_dip(cli, operand, &dip);
	if (status == STATUS_DONE)
		status = get_context(cli, dip);
	if (status != STATUS_DONE)
		return status;
	status = dip_walls_read(cli, &dip->dip, &cli->state, &change);
	const bool has_groups = change.policy != NULL && change.policy->n_groups > 0;
	if (status == STATUS_DONE)
		status = schema_submit(cli, &(struct change_list){ 1, 1, &change }, &version, &is_unchanged);
	struct lost_protections lost;
	protections_compare_policies(store_lookup_policy(&cli->state, &dip->dip), change.policy, &lost);
	change_fini(&change);
	if (status != STATUS_DONE)
		return status;
	return report_reviewed(cli, object_key_of_addr(OBJECT_DIP, &dip->dip), ip_addr_format(&dip->dip, text),
	                       is_unchanged ? "unchanged" : "set", version,
	                       plan_add_lost(has_groups ? warn_of_other_dips(&cli->state, dip) : json_array(), &lost));
}

// ---- dip show ----

void dip_walls_put(json_t *row, const struct store *state, const struct ip_addr *dip)
{
	const struct dip_policy *p = store_lookup_policy(state, dip);
	json_t *names = json_array();
	for (uint32_t i = 0; p != NULL && i < p->n_groups; i++) {
		const struct security_group *g = store_lookup_group(state, &p->groups[i]);
		size_t at = 0;
		if (g == NULL)
			continue;
		while (at < json_array_size(names) && strcmp(json_string_value(json_array_get(names, at)), g->name) < 0)
			at++;
		json_array_insert_new(names, at, json_string(g->name));
	}
	json_object_set_new(row, "tenant", p != NULL && p->tenant[0] != '\0' ? json_string(p->tenant) : json_null());
	json_object_set_new(row, "groups", names);
}

// Null: the host does not answer.
static json_t *make_refusals(const struct node_list *hosts, const struct ip_addr *dip)
{
	if (hosts->n == 0 || strcmp(hosts->items[0].state, "unreachable") == 0)
		return json_null();
	json_t *rows = json_array();
	for (uint32_t i = 0; i < hosts->items[0].n_refused; i++) {
		char protocol[TRAFFIC_TEXT_BYTES];
		const struct refusal *r = &hosts->items[0].refused[i];
		if (!ip_addr_equal(&r->dip, dip))
			continue;
		traffic_format_service(&(struct traffic){ .protocol = r->protocol }, protocol);
		json_array_append_new(
			rows, json_pack("{s:I, s:s, s:o, s:s, s:o, s:I, s:s}", "age_s", (json_int_t)(r->age_ms / 1000), "direction",
		                    rule_directions[r->direction].text, "remote", json_from_addr(&r->remote), "protocol",
		                    protocol, "port", r->port != 0 ? json_integer(r->port) : json_null(), "packets",
		                    (json_int_t)r->n_packets, "reason", r->reason));
	}
	return rows;
}

static json_t *make_limit(uint64_t own, uint64_t of_cluster)
{
	return own + of_cluster == 0 ? json_null() : json_integer((json_int_t)(own != 0 ? own : of_cluster));
}

static void print_line(const char *name, const json_t *value)
{
	printf("%-11s ", name);
	for (size_t i = 0; i < json_array_size(value); i++)
		printf("%s%s", i > 0 ? ", " : "", json_string_value(json_array_get(value, i)));
	if (json_is_integer(value))
		printf("%lld\n", json_integer_value(value));
	else
		puts(json_is_string(value) ? json_string_value(value) : json_array_size(value) > 0 ? "" : "-");
}

enum status show_dip(struct cli *cli, const char *operand)
{
	const struct dip_info *dip;
	struct error err = { 0 };
	const enum status status = get_dip(cli, operand, &dip);
	if (status != STATUS_DONE)
		return status;
	if (!dip->is_stopped && client_ask_interface(cli->client, dip->host, dip->interface, &cli->nodes, &err) != 0)
		return cli_report(&err);
	const struct dip_policy *p = store_lookup_policy(&cli->state, &dip->dip);
	json_t *refusals = dip->is_stopped ? json_array() : make_refusals(&cli->nodes, &dip->dip);
	json_t *document = json_pack("{s:o, s:s, s:s}", "dip", json_from_addr(&dip->dip), "vm", dip->vm, "host", dip->host);
	if (dip->is_stopped)
		json_object_set_new(document, "state", json_string("stopped"));
	dip_walls_put(document, &cli->state, &dip->dip);
	json_object_set_new(document, "egress_pps",
	                    make_limit(p != NULL ? p->egress_pps : 0, cli->state.settings.egress_pps));
	json_object_set_new(document, "egress_bps",
	                    make_limit(p != NULL ? p->egress_bps : 0, cli->state.settings.egress_bps));
	if (cli->options->is_json) {
		json_object_set_new(document, "refused", refusals);
		cli_print_json(document);
		return STATUS_DONE;
	}
	for (void *at = json_object_iter(document); at != NULL; at = json_object_iter_next(document, at))
		print_line(json_object_iter_key(at), json_object_iter_value(at));
	json_decref(document);
	if (json_array_size(refusals) > 0) {
		puts("\nrefused last:");
		table_print_rows("<AGE-S DIRECTION REMOTE PROTOCOL <PORT <PACKETS REASON", refusals);
		return STATUS_DONE;
	}
	printf("%-11s %s\n", "refused", json_is_null(refusals) ? "not known: the host does not answer" : "nothing");
	json_decref(refusals);
	return STATUS_DONE;
}
