#include "manager/cli/commands/grant_commands.h"

#include <string.h>

#include "common/base/list_reader.h"
#include "common/base/memory.h"
#include "common/model/limits.h"
#include "common/model/schema.h"
#include "common/model/typed_addr.h"
#include "manager/api/facts/host_nodes.h"
#include "manager/audit/object_json.h"
#include "manager/cli/commands/schema_raise.h"
#include "manager/cli/changes/change_report.h"
#include "manager/api/plan/plan.h"
#include "manager/cli/commands/tenant_commands.h"
#include "manager/cli/shell/table.h"

#define GRANT_OPTIONS (HOST_GRANT_OPTIONS | OPTION_VIP_PREFIXES | OPTION_VERBS)

static enum status complain(const char *prefix, const struct error *err)
{
	cli_complain("%s%s", prefix, err->text);
	return STATUS_USAGE;
}

// Finishes the changes.
static enum status submit(struct cli *cli, struct change *items, uint32_t n, const char *noun, const char *name,
                          const char *what, json_t *warnings)
{
	uint64_t version;
	bool is_unchanged;
	const enum status status = schema_submit(cli, &(struct change_list){ n, n, items }, &version, &is_unchanged);
	for (uint32_t i = 0; i < n; i++)
		change_fini(&items[i]);
	if (status == STATUS_DONE)
		return report_change(cli, noun, name, is_unchanged ? "unchanged" : what, version, warnings);
	json_decref(warnings);
	return status;
}

// ---- lists in options: "a,b"; "" is none ----

int read_prefix_list(const char *option, const char *text, struct ip_prefix **list, uint32_t *n, struct error *err)
{
	if (text == NULL)
		return 0;
	memory_free(*list);
	*n = 0;
	*list = memory_array(list_count(text), sizeof **list);
	if (*list == NULL)
		return error_set(err, ERR_NO_MEMORY, "%s: out of memory", option);
	for (struct list_reader l = { .rest = text }; list_next(&l);)
		if (typed_prefix_parse(l.item, &(*list)[(*n)++], err) != 0)
			return error_prefix(err, "%s: ", option);
	return 0;
}

int read_tenant_list(const char *text, struct grant_tenant **list, uint32_t *n, struct error *err)
{
	if (text == NULL)
		return 0;
	memory_free(*list);
	*n = 0;
	*list = memory_array(list_count(text), sizeof **list);
	if (*list == NULL)
		return error_set(err, ERR_NO_MEMORY, "tenants: out of memory");
	for (struct list_reader l = { .rest = text }; list_next(&l);)
		if (!text_copy((*list)[(*n)++].name, NAME_BYTES, l.item))
			return error_set(err, ERR_INVALID, "tenants: a name has at most %d characters", NAME_BYTES - 1);
	return 0;
}

static int read_verbs(const char *text, struct grant *g, struct error *err)
{
	char words[FIELD_WORDS_BYTES];
	g->verbs = text != NULL ? 0 : g->verbs;
	for (struct list_reader l = { .rest = text }; text != NULL && list_next(&l);) {
		const struct field_word *verb = field_word_parse(grant_verbs, l.item);
		if (verb == NULL)
			return error_set(err, ERR_INVALID, "verbs: must be %s, got \"%s\"", field_words_format(grant_verbs, words),
			                 l.item);
		g->verbs |= (uint32_t)verb->value;
	}
	return 0;
}

// ---- grants ----

// What the options do not name stays as it is. A tenant's first grant has all verbs, and the tenant of its own name. The change is for
// change_fini also on failure.
static enum status read_grant(struct cli *cli, const struct identity *who, struct change *ret_change)
{
	const struct options *o = cli->options;
	const struct grant *old = store_lookup_grant(&cli->state, who);
	const struct grant none = { .id = identity_id(who), .who = *who };
	struct grant *g = fields_clone(&grant_record, old != NULL ? old : &none, sizeof *g);
	const bool is_new_tenant = old == NULL && who->role == IDENTITY_TENANT;
	struct error err = { 0 };
	*ret_change = (struct change){ .key = object_key_of_identity(OBJECT_GRANT, who), .grant = g };
	if (g == NULL) {
		cli_complain("out of memory");
		return STATUS_UNREACHABLE;
	}
	g->verbs = is_new_tenant ? GRANT_ALL_VERBS : g->verbs;
	const char *tenants = is_new_tenant && !options_has(o, OPTION_TENANTS) ? who->name : options_get(o, OPTION_TENANTS);
	if (options_get_limit(o, OPTION_MAX_DIPS, &g->max_dips, &err) != 0)
		return complain("", &err);
	if (read_prefix_list("prefixes", options_get(o, OPTION_PREFIXES), &g->dips, &g->n_dips, &err) != 0 ||
	    read_prefix_list("vip-prefixes", options_get(o, OPTION_VIP_PREFIXES), &g->vips, &g->n_vips, &err) != 0 ||
	    read_tenant_list(tenants, &g->tenants, &g->n_tenants, &err) != 0 ||
	    read_verbs(options_get(o, OPTION_VERBS), g, &err) != 0 || grant_validate(g, &err) != 0)
		return complain(strcmp(err.field, "role") == 0 ? "" : "--", &err);
	return STATUS_DONE;
}

static json_t *warn_of_open_ownership(const struct store *state, const struct identity *who)
{
	if (who->role != IDENTITY_AGENT || store_enforces_ownership(state))
		return NULL;
	return json_pack("[s]", NODES_OWNERSHIP_IS_OPEN);
}

static json_t *warn_of_grant(const struct store *state, const struct identity *who, const struct grant *after)
{
	struct lost_protections lost;
	protections_compare_grants(store_lookup_grant(state, who), after, &lost);
	if (lost.n > 0)
		return plan_add_lost(json_array(), &lost);
	return after != NULL ? warn_of_open_ownership(state, who) : NULL;
}

static enum status get_grant(struct cli *cli, const struct identity *who)
{
	const struct ip_addr id = identity_id(who);
	return cli_query(cli, query_addr(OBJECT_GRANT, QUERY_KEY, &id, 0));
}

static enum status set_grant(struct cli *cli, const char *operand)
{
	struct identity who;
	struct change change = { 0 };
	struct error err = { 0 };
	if (identity_parse(operand, &who, &err) != 0)
		return complain("", &err);
	enum status status = get_grant(cli, &who);
	if (status == STATUS_DONE)
		status = read_grant(cli, &who, &change);
	if (status == STATUS_DONE)
		return submit(cli, &change, 1, "grant", operand, "set", warn_of_grant(&cli->state, &who, change.grant));
	change_fini(&change);
	return status;
}

static enum status delete_grant(struct cli *cli, const char *operand)
{
	struct identity who;
	struct error err = { 0 };
	if (identity_parse(operand, &who, &err) != 0)
		return complain("", &err);
	struct change delete = { .key = object_key_of_identity(OBJECT_GRANT, &who), .is_delete = true };
	const enum status status = get_grant(cli, &who);
	if (status != STATUS_DONE)
		return status;
	return submit(cli, &delete, 1, "grant", operand, "deleted", warn_of_grant(&cli->state, &who, NULL));
}

static int compare_grants(const void *a, const void *b)
{
	const struct identity *x = &(*(const struct grant *const *)a)->who;
	const struct identity *y = &(*(const struct grant *const *)b)->who;
	return x->role != y->role ? (int)x->role - (int)y->role : strcmp(x->name, y->name);
}

static enum status list_grants(struct cli *cli, const char *operand)
{
	const enum status status = cli_query(cli, query_all(OBJECT_GRANT, 0));
	if (status != STATUS_DONE)
		return status;
	const uint32_t n = cli->state.grants.n;
	const void **grants = memory_array(n, sizeof *grants);
	if (grants == NULL)
		return cli_report(&(struct error){ .code = ERR_NO_MEMORY, .text = "out of memory" });
	for (uint32_t i = 0; i < n; i++)
		grants[i] = store_at(&cli->state.grants, i);
	qsort(grants, n, sizeof *grants, compare_grants);
	json_t *rows = json_array();
	for (uint32_t i = 0; i < n; i++)
		json_array_append_new(rows, object_json_of_grant(grants[i]));
	memory_free(grants);
	cli_print_rows(cli, "WHO TENANTS PREFIXES VIP-PREFIXES VERBS <MAX-DIPS", rows);
	return STATUS_DONE;
}

const struct command grant_commands[] = {
	{ "grant", "list", NULL, 0, 0, "list the rights of hosts, placers and tenants", "grant list", list_grants },
	{ "grant", "set", "ROLE/NAME", 0, GRANT_OPTIONS,
	  "grant rights to a tenant's certificate, or restrict a placer. Omitted options keep their values",
	  "grant set tenant/shop --vip-prefixes 203.0.113.0/28 --prefixes 10.1.0.0/16", set_grant },
	{ "grant", "delete", "ROLE/NAME", 0, 0, "delete a grant", "grant delete tenant/shop", delete_grant },
	{ "tenant", "list", NULL, 0, 0, "list the tenants with their usage and quotas", "tenant list", tenant_list_show },
	{ "tenant", "traffic", "[NAME]", 0, 0, "show the connections, packets and bytes of each tenant's VIPs",
	  "tenant traffic shop", tenant_traffic_show },
	{ "tenant", "set", "NAME", 0, QUOTA_OPTIONS, "set a tenant's quotas. The value \"none\" removes one",
	  "tenant set shop --max-vips 10 --max-ports 200000", tenant_quotas_set },
	{ 0 },
};
